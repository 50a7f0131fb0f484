//! Whom the stream belongs to: moves a group, changes the retention, purges, sends dead letters back, and has a group for a while.

use ticketrail_broker::{JobRequest, MessageFilter};
use ticketrail_core::{JobTask, QueueChanges, join_group};
use ticketrail_proto::error::Reason;

use super::{Client, GROUPS, LETTERS, NAMESPACE, STREAM, group_settings};
use crate::handle::Handle;
use crate::names;

/// A group that nobody works in.
const IDLE: &str = "idle";

pub(super) async fn run(mut client: Client) {
    while !client.stopped() {
        client.pause(100, 900).await;
        match client.dice.below(20) {
            0..=6 => client.seek().await,
            7..=10 => client.change_retention().await,
            11 if client.network.has_bucket() && client.dice.percent(80) => {}
            11 => client.purge_stream().await,
            12..=14 => client.send_back().await,
            15..=18 => client.create_idle_group().await,
            _ => client.delete_idle_group().await,
        }
    }
}

impl Client {
    async fn seek(&mut self) {
        let to = self.some_position();
        let sought = self.ask(
            |broker, by| async move {
                broker
                    .seek_group(names::group(NAMESPACE, STREAM, GROUPS[1]), to, false, by)
                    .await
            },
            &[Reason::PositionOutOfRange],
        );
        if let Some(position) = sought.await.and_then(|sought| sought.position) {
            self.history.confirmed_entry(position.index);
        }
    }

    async fn change_retention(&mut self) {
        let factor = self.retention_factor();
        let mut limit = |least, most| {
            let limit = self.dice.between(least, most) * factor;
            Some(self.dice.percent(50).then_some(limit))
        };
        let changes = QueueChanges {
            max_age_ms: limit(1_000, 6_000),
            max_messages: limit(10, 80),
            max_bytes: limit(500, 3_000),
            ..QueueChanges::default()
        };
        let change = |broker: Handle, by| async move {
            broker
                .update_queue(
                    names::queue(NAMESPACE, STREAM),
                    broker.valid(changes),
                    None,
                    by,
                )
                .await
        };
        self.ask(change, &[]).await;
    }

    async fn purge_stream(&mut self) {
        self.ask(
            |broker, by| async move {
                broker
                    .purge_queue(names::name(NAMESPACE, STREAM), false, by)
                    .await
            },
            &[],
        )
        .await;
    }

    /// The dead letters of one group, or what the other has parked.
    async fn send_back(&mut self) {
        let queue = match self.dice.percent(70) {
            true => LETTERS.to_owned(),
            false => join_group(STREAM, GROUPS[1]),
        };
        let (task, all) = (JobTask::Redrive { to: None }, MessageFilter::default());
        self.ask(
            |broker, by| async move {
                broker
                    .start_job(
                        names::queue(NAMESPACE, &queue),
                        broker.valid(JobRequest { task, rate: None }),
                        &all,
                        by,
                    )
                    .await
            },
            &[],
        )
        .await;
    }

    async fn create_idle_group(&mut self) {
        let (start, settings) = (self.some_position(), group_settings(IDLE));
        self.ask(
            |broker, by| async move {
                broker
                    .create_group(
                        names::group(NAMESPACE, STREAM, IDLE),
                        start,
                        broker.valid(settings),
                        by,
                    )
                    .await
            },
            &[Reason::PositionOutOfRange],
        )
        .await;
    }

    async fn delete_idle_group(&mut self) {
        let name = join_group(STREAM, IDLE);
        self.ask(
            |broker, by| async move {
                broker
                    .delete_queue(names::queue(NAMESPACE, &name), false, by)
                    .await
            },
            &[Reason::GroupNotFound],
        )
        .await;
    }
}
