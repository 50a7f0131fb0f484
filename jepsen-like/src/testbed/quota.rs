//! A full quota of bytes for the namespace of a shard's workloads.

use anyhow::{Result, anyhow};
use ticketrail_proto::v1::{
    CreateQueueRequest, Message, PublishItem, PublishRequest, SetQuotaRequest,
};
use ticketrail_tests::cluster::{READY_WITHIN, Refused, secs, until, within};

use super::Machines;
use crate::shard::Shard;

/// It is above any batch of the workloads, since a batch that is larger than the whole quota is refused for good.
const QUOTA_BYTES: u64 = 4 << 20;
/// The queue whose messages fill it. Nobody consumes them.
const BALLAST: &str = "ballast";
const BALLAST_MESSAGE_BYTES: u64 = 512 << 10;

#[allow(clippy::result_large_err, reason = "the error is the harness's")]
impl Machines {
    /// Needs a majority. The next repair lifts the quota.
    pub(crate) async fn fill_quota(&mut self, shard: Shard) {
        if self.with_ballast.insert(shard) {
            until("a queue", READY_WITHIN, async || {
                self.create_ballast(shard).await
            })
            .await;
            for _ in 0..QUOTA_BYTES / BALLAST_MESSAGE_BYTES {
                until("ballast", READY_WITHIN, async || {
                    self.add_ballast(shard).await
                })
                .await;
            }
        }
        self.with_quota.insert(shard);
        until("a quota", READY_WITHIN, async || {
            self.set_quota(shard, QUOTA_BYTES).await
        })
        .await;
    }

    pub(super) async fn lift_quota(&mut self, shard: Shard) -> Result<()> {
        if self.with_quota.contains(&shard) {
            self.set_quota(shard, 0).await?;
            self.with_quota.remove(&shard);
        }
        Ok(())
    }

    async fn create_ballast(&self, shard: Shard) -> Result<(), Refused> {
        let request = CreateQueueRequest {
            namespace: shard.namespace().to_owned(),
            name: BALLAST.to_owned(),
            ..CreateQueueRequest::default()
        };
        let mut node = self.cluster.on(self.staying(shard)[0]);
        let answer = node.topology.create_queue(within(secs(5), request)).await;
        answer.map(drop).map_err(|status| Refused::from(&status))
    }

    async fn add_ballast(&self, shard: Shard) -> Result<(), Refused> {
        let message = Message {
            body: vec![0; BALLAST_MESSAGE_BYTES as usize].into(),
            ..Message::default()
        };
        let item = PublishItem {
            routing_key: BALLAST.to_owned(),
            message: Some(message),
            ..PublishItem::default()
        };
        let request = PublishRequest {
            namespace: shard.namespace().to_owned(),
            items: vec![item],
            ..PublishRequest::default()
        };
        let mut node = self.cluster.on(self.staying(shard)[0]);
        let answer = node.publisher.publish(within(secs(5), request)).await;
        answer.map(drop).map_err(|status| Refused::from(&status))
    }

    async fn set_quota(&self, shard: Shard, bytes: u64) -> Result<()> {
        let request = SetQuotaRequest {
            namespace: shard.namespace().to_owned(),
            max_bytes: Some(bytes),
            ..SetQuotaRequest::default()
        };
        let mut node = self.cluster.on(self.staying(shard)[0]);
        let answer = node.topology.set_quota(within(secs(5), request)).await;
        answer
            .map(drop)
            .map_err(|status| anyhow!("the quota is not changed: {}", Refused::from(&status)))
    }
}
