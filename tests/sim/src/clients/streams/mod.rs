//! Clients of a stream in a third namespace: one publishes, one reads without a group, one owns it, and each group has a worker.
//!
//! They begin once the cluster knows streams. No message of theirs expires, and no group gives one up unless its worker rejects it.

mod owner;
mod publisher;
mod reader;
mod worker;

use std::future::Future;

use futures::FutureExt;
use futures::future::join_all;
use ticketrail_broker::{Problem, StartPosition, Valid};
use ticketrail_core::{DeadLetter, OnReject, QueueKind, QueueSettings, StreamPosition, WallTime};
use ticketrail_proto::error::Reason;
use tokio::time::Instant;

use super::super::network::Wall;
use super::{Client, Told, plain_settings};
use crate::handle::Handle;
use crate::names;

/// Theirs alone.
pub(crate) const NAMESPACE: &str = "streams";
/// Called like an exchange of the others.
pub(crate) const STREAM: &str = "events";
/// No message has more.
pub(crate) const MESSAGE_BYTES_MAX: u64 = 100;
/// The groups that have workers. The first is never moved and has a dead-letter queue; the other parks what is rejected.
const GROUPS: [&str; 2] = ["billing", "search"];
/// The dead-letter queue.
const LETTERS: &str = "letters";

/// Works until the clients are told to stop, the cluster knows streams, and each group with a worker has caught up.
pub(crate) fn run(client: &mut dyn FnMut() -> Client) -> impl Future<Output = ()> + Send + use<> {
    let (mut owner, publisher, reader) = (client(), client(), client());
    let workers = GROUPS.map(|group| worker::run(client(), group).boxed());
    async move {
        while !owner.history.has_streams() {
            owner.pause(50, 100).await;
        }
        owner.declare_stream().await;
        let others = [
            owner::run(owner).boxed(),
            publisher::run(publisher).boxed(),
            reader::run(reader).boxed(),
        ];
        join_all(others.into_iter().chain(workers)).await;
    }
}

/// What fails comes again at once, however often.
fn group_settings(group: &str) -> QueueSettings {
    QueueSettings {
        lease_ms: 1_500,
        dead_letter: (group == GROUPS[0]).then(|| DeadLetter::queue(LETTERS)),
        on_reject: OnReject::Park,
        ..plain_settings()
    }
}

impl Client {
    async fn declare_stream(&mut self) {
        let settings = QueueSettings {
            kind: QueueKind::Stream,
            max_age_ms: Some(self.dice.between(2_000, 8_000) * self.retention_factor()),
            ..QueueSettings::default()
        };
        let declare = |broker: Handle, by| async move {
            broker
                .create_namespace(names::namespace(NAMESPACE), Valid::no_labels(), by)
                .await?;
            broker
                .create_queue(
                    names::name(NAMESPACE, STREAM),
                    broker.valid(settings),
                    Valid::no_labels(),
                    by,
                )
                .await?;
            let plain = plain_settings();
            broker
                .create_queue(
                    names::name(NAMESPACE, LETTERS),
                    broker.valid(plain),
                    Valid::no_labels(),
                    by,
                )
                .await?;
            for group in GROUPS {
                let (start, settings) = (
                    StartPosition::At(StreamPosition::Earliest),
                    group_settings(group),
                );
                broker
                    .create_group(
                        names::group(NAMESPACE, STREAM, group),
                        start,
                        broker.valid(settings),
                        by,
                    )
                    .await?;
            }
            Ok(())
        };
        while self.ask(declare.clone(), &[]).await.is_none() {
            self.pause(5, 100).await;
        }
    }

    /// Asks a node. A refusal must be one of these, or one that trouble explains.
    async fn ask<T, F>(
        &mut self,
        make: impl FnOnce(Handle, Instant) -> F,
        refusals: &[Reason],
    ) -> Option<T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Problem>> + Send + 'static,
    {
        const MIXED_UP: [Reason; 8] = [
            Reason::AlreadyExists,
            Reason::InvalidField,
            Reason::NamespaceNotFound,
            Reason::QueueNotFound,
            Reason::GroupNotFound,
            Reason::GroupRequired,
            Reason::NotAStream,
            Reason::PositionOutOfRange,
        ];
        match self.call(make).await {
            Told::Done(done) => return Some(done),
            Told::Refused(problem) if refusals.contains(&problem.reason()) => {}
            Told::Refused(problem) if MIXED_UP.contains(&problem.reason()) => {
                let told = format!(
                    "c{} is refused what it asks of a stream: {problem}",
                    self.id
                );
                self.history.violation(told);
            }
            Told::Refused(_) | Told::Unknown => {}
        }
        None
    }

    /// With an archive, messages stay for long enough to leave the disks.
    fn retention_factor(&self) -> u64 {
        if self.network.has_bucket() { 8 } else { 1 }
    }

    /// An end of the stream, or a time of the last seconds, which may be cut.
    fn some_position(&mut self) -> StartPosition {
        let now = Wall::EPOCH_MS + self.history.now_ms();
        let last_ms = 2_000 * self.retention_factor();
        match self.dice.below(4) {
            0 => StartPosition::At(StreamPosition::Earliest),
            1 => StartPosition::At(StreamPosition::Latest),
            _ => StartPosition::Time(WallTime(now - self.dice.below(last_ms))),
        }
    }
}
