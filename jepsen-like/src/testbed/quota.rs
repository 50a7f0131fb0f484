//! A full quota of bytes for the namespace of all workloads.

use std::mem;

use anyhow::{Result, anyhow};
use ticketrail_proto::v1::{Message, PublishItem, PublishRequest, SetQuotaRequest};
use ticketrail_tests::cluster::{READY_WITHIN, Refused, secs, until, within};

use super::Machines;

/// It is above any batch of the workloads, since a batch that is larger than the whole quota is refused for good.
const QUOTA_BYTES: u64 = 4 << 20;
/// The queue whose messages fill it. Nobody consumes them.
const BALLAST: &str = "ballast";
const BALLAST_MESSAGE_BYTES: u64 = 512 << 10;

impl Machines {
    /// Needs a majority. The next repair lifts the quota.
    pub(crate) async fn fill_quota(&mut self) {
        if !mem::replace(&mut self.has_ballast, true) {
            self.cluster.queue(BALLAST).create().await;
            for _ in 0..QUOTA_BYTES / BALLAST_MESSAGE_BYTES {
                until("ballast", READY_WITHIN, async || self.add_ballast().await).await;
            }
        }
        self.has_quota = true;
        until("a quota", READY_WITHIN, async || {
            self.set_quota(QUOTA_BYTES).await
        })
        .await;
    }

    pub(super) async fn lift_quota(&mut self) -> Result<()> {
        if self.has_quota {
            self.set_quota(0).await?;
            self.has_quota = false;
        }
        Ok(())
    }

    async fn add_ballast(&self) -> Result<(), Refused> {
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
            items: vec![item],
            ..PublishRequest::default()
        };
        let mut node = self.cluster.on(self.staying()[0]);
        let answer = node.publisher.publish(within(secs(5), request)).await;
        answer.map(drop).map_err(|status| Refused::from(&status))
    }

    async fn set_quota(&self, bytes: u64) -> Result<()> {
        let request = SetQuotaRequest {
            namespace: "default".to_owned(),
            max_bytes: Some(bytes),
            ..SetQuotaRequest::default()
        };
        let mut node = self.cluster.on(self.staying()[0]);
        let answer = node.topology.set_quota(within(secs(5), request)).await;
        answer
            .map(drop)
            .map_err(|status| anyhow!("the quota is not changed: {}", Refused::from(&status)))
    }
}
