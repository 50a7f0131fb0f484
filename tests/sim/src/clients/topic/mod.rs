//! Clients of a topic, which is a stream with partitions: two producers of batches, its owner, three members of a group with positions,
//! and the worker of a group that leases.
//!
//! The stream gets its first messages once the cluster knows streams, which may be long before it knows partitions.

mod member;
mod owner;
pub(super) mod producer;
mod reading;
mod worker;

use std::future::Future;

use futures::FutureExt;
use futures::future::{join_all, select};
use ticketrail_broker::{PartitionRef, Problem};
use ticketrail_core::{GroupName, GroupPhase, Right};
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::Client;
use crate::handle::Handle;

/// Theirs alone.
pub(crate) const NAMESPACE: &str = "topics";
/// The stream's name.
pub(crate) const TOPIC: &str = "clicks";
/// The topic grows to so many partitions.
pub(crate) const PARTITIONS_MAX: u32 = 4;
/// The group that leases.
const WORKERS: &str = "workers";
/// The instance name of each member. One is static.
const INSTANCES: [Option<&str>; 3] = [None, None, Some("static")];

/// The group with positions.
pub(crate) fn readers() -> GroupName {
    GroupName::new(NAMESPACE, "readers")
}

/// Works until the clients are told to stop, the group with members is stable, and both groups have caught up.
pub(crate) fn run(client: &mut dyn FnMut() -> Client) -> impl Future<Output = ()> + Send + use<> {
    let mut owner = client();
    let producers =
        [true, false].map(|is_idempotent| producer::run(client(), is_idempotent).boxed());
    let mut consumers = vec![worker::run(client()).boxed()];
    consumers.extend(
        INSTANCES.map(|instance| member::run(client(), instance.map(str::to_owned)).boxed()),
    );
    async move {
        owner.create_topic().await;
        let work = async move {
            futures::future::join(owner::run(&mut owner), join_all(producers)).await;
            while !owner.have_groups_caught_up().await {
                owner.pause(50, 100).await;
            }
        };
        select(work.boxed(), join_all(consumers)).await;
    }
}

fn partition_ref(partition: u32) -> PartitionRef<'static> {
    PartitionRef {
        namespace: NAMESPACE,
        stream: TOPIC,
        partition,
    }
}

impl Client {
    /// Like [`Self::until_answered`], and often on another node than the last call.
    pub(super) async fn on_any_node<T, F>(
        &mut self,
        make: impl FnOnce(Handle, Instant) -> F + Clone,
    ) -> T
    where
        T: Send + 'static,
        F: Future<Output = Result<T, Problem>> + Send + 'static,
    {
        if self.dice.percent(20) {
            self.node = None;
        }
        self.until_answered(move |broker, by| make.clone()(broker, by))
            .await
    }

    fn partition_count(&self) -> u32 {
        self.history.topic(|topic| topic.partition_count)
    }

    fn some_partition(&mut self) -> u32 {
        let count = self.partition_count();
        self.dice.below(count.into()) as u32
    }

    /// A message that nobody made before. Most have a key.
    fn click(&mut self) -> v1::Message {
        self.made += 1;
        let group_key = match self.dice.below(12) {
            0 | 1 => String::new(),
            key => format!("key-{key}"),
        };
        v1::Message {
            body: format!("{}-{}", self.id, self.made).into(),
            properties: Some(v1::Properties {
                group_key,
                ..v1::Properties::default()
            }),
            ..v1::Message::default()
        }
    }

    async fn have_groups_caught_up(&mut self) -> bool {
        let described = self.on_any_node(|broker, by| async move {
            let groups = broker.groups_with_members(by).await?;
            groups.describe(&readers(), Right::Watch)
        });
        let is_stable = described.await.is_some_and(|it| {
            it.group.phase == GroupPhase::Stable && it.members.len() == INSTANCES.len()
        });
        let positions = self.read_positions().await;
        self.history.topic(|topic| {
            let ends = topic.partitions.iter().map(|partition| partition.end());
            is_stable && topic.keys.is_done() && positions.into_values().eq(ends)
        })
    }
}
