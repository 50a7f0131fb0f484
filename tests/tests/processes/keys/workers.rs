//! The workers of one queue or group. Half of them use Consume, and half Receive.
//!
//! They are careless: each settles its messages in the order in which they came, also those behind one that it has failed, and those
//! whose leases have ended. Only the cluster keeps the order.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::join_all;
use ticketrail_core::QueueId;
use ticketrail_proto::receipt::Receipt;
use ticketrail_proto::v1::consume_response::Frame;
use ticketrail_proto::v1::{
    ConsumeOpen, Delivery, QueueSettings, QueueStats, ReceiveRequest, RetryBackoff, SettleKind,
};
use ticketrail_tests::cluster::consumer::{open, range, settle};
use ticketrail_tests::cluster::streams::EARLIEST;
use ticketrail_tests::cluster::users::{clients, number};
use ticketrail_tests::cluster::{
    Clients, Cluster, Consumer, Refused, duration, invites_retry, millis, secs, within,
};
use tokio::time::sleep;
use tonic::Status;

/// Leases are meant to end here. Nothing is asserted about when they do.
const LEASE: Duration = secs(2);
const HANG: Duration = millis(2_300);
const RETRY_AFTER: Duration = millis(10);
const PREFETCH: u32 = 8;
/// Of so many jobs one fails, one hangs, and one crashes its worker.
const FAILS_EVERY: u64 = 17;
const HANGS_EVERY: u64 = 211;
const CRASHES_EVERY: u64 = 149;

pub(super) struct Workers<'a> {
    cluster: &'a Cluster,
    queue: &'static str,
    /// Empty for a work queue.
    group: &'static str,
    pub(super) key_prefetch: u32,
    jobs: Cell<u64>,
    receipts: RefCell<Vec<Receipt>>,
}

impl<'a> Workers<'a> {
    /// Creates the queue. It gives up on nothing.
    pub(super) async fn of_queue(
        cluster: &'a Cluster,
        queue: &'static str,
        key_prefetch: u32,
    ) -> Self {
        let spec = cluster.queue(queue).lease(LEASE).max_deliveries(0);
        spec.retry_after(RETRY_AFTER).create().await;
        Self::new(cluster, queue, "", key_prefetch)
    }

    /// Creates the group, with the same settings.
    pub(super) async fn of_group(
        cluster: &'a Cluster,
        stream: &'static str,
        group: &'static str,
        key_prefetch: u32,
    ) -> Self {
        let settings = QueueSettings {
            lease_duration: Some(duration(LEASE)),
            max_deliveries: Some(0),
            retry_backoff: Some(RetryBackoff {
                base: Some(duration(RETRY_AFTER)),
                factor: Some(1.0),
                ..RetryBackoff::default()
            }),
            ..QueueSettings::default()
        };
        let creating = cluster.create_group_with(stream, group, EARLIEST, settings);
        creating.await;
        Self::new(cluster, stream, group, key_prefetch)
    }

    fn new(
        cluster: &'a Cluster,
        queue: &'static str,
        group: &'static str,
        key_prefetch: u32,
    ) -> Self {
        Self {
            cluster,
            queue,
            group,
            key_prefetch,
            jobs: Cell::default(),
            receipts: RefCell::default(),
        }
    }

    pub(super) fn name(&self) -> String {
        match self.group {
            "" => format!("queue `{}`", self.queue),
            group => format!("group `{group}`"),
        }
    }

    pub(super) async fn stats(&self) -> QueueStats {
        match self.group {
            "" => self.cluster.stats(self.queue).await,
            group => self.cluster.group(self.queue, group).await.stats.unwrap(),
        }
    }

    /// The id of the queue or group in the log.
    pub(super) fn queue_id(&self) -> QueueId {
        self.receipts.borrow()[0].queue
    }

    /// Runs so many workers, for ever. One that has crashed, or lost its node, starts anew at the next node.
    pub(super) async fn work(&self, count: usize) {
        let ids = self.cluster.ids();
        let workers = (0..count).zip(ids.iter().cycle()).map(async |(nth, id)| {
            for node in clients(self.cluster, *id).iter().cycle() {
                let ended = match nth % 2 {
                    0 => self.consume(node).await,
                    _ => self.poll(node).await,
                };
                if let Err(status) = ended {
                    assert!(invites_retry(&status), "{}", Refused::from(&status));
                }
                sleep(millis(20)).await;
            }
        });
        join_all(workers).await;
    }

    async fn consume(&self, node: &Clients) -> Result<(), Status> {
        let open = ConsumeOpen {
            group: self.group.to_owned(),
            prefetch: Some(PREFETCH),
            key_prefetch: Some(self.key_prefetch),
            ..open(self.queue)
        };
        let mut consumer = Consumer::open(node, open).await?;
        while let Some(frame) = consumer.frame().await? {
            let Frame::Deliveries(frame) = frame else {
                continue;
            };
            for delivery in &frame.deliveries {
                let Some(kind) = self.handle(delivery).await else {
                    return Ok(());
                };
                let id = delivery.delivery_id;
                consumer.settle(vec![range(id, id, kind)]).await?;
            }
        }
        Ok(())
    }

    async fn poll(&self, node: &Clients) -> Result<(), Status> {
        let request = ReceiveRequest {
            queue: self.queue.to_owned(),
            group: self.group.to_owned(),
            max_messages: Some(PREFETCH),
            key_prefetch: Some(self.key_prefetch),
            wait: Some(duration(secs(1))),
            ..ReceiveRequest::default()
        };
        let mut consumer = node.consumer.clone();
        loop {
            let answer = consumer.receive(within(secs(10), request.clone())).await?;
            for delivery in answer.into_inner().deliveries {
                let Some(kind) = self.handle(&delivery).await else {
                    return Ok(());
                };
                settle(node, self.queue, &[delivery.receipt], kind).await?;
            }
        }
    }

    /// Does a job, and says how to settle it. None if the worker crashes.
    async fn handle(&self, delivery: &Delivery) -> Option<SettleKind> {
        assert_eq!(number(delivery) as u64, delivery.offset);
        let receipt = Receipt::decode(self.cluster.cluster_id(), &delivery.receipt);
        self.receipts.borrow_mut().push(receipt.unwrap());
        let job = self.jobs.get() + 1;
        self.jobs.set(job);
        let is_nth = |every: u64| job.is_multiple_of(every);
        sleep(if is_nth(HANGS_EVERY) { HANG } else { millis(2) }).await;
        match is_nth(FAILS_EVERY) {
            _ if is_nth(CRASHES_EVERY) => None,
            true => Some(SettleKind::Nack),
            false => Some(SettleKind::Ack),
        }
    }

    /// Fences grow with each delivery. So no message may have a higher fence than a message of its key that is `key_prefetch` or more
    /// places behind it.
    pub(super) fn assert_fences_follow_the_order(&self, key_of: &[usize]) {
        let mut lengths = BTreeMap::<usize, u32>::new();
        let place_in_key = |key: &usize| {
            let length = lengths.entry(*key).or_default();
            *length += 1;
            *length
        };
        let places: Vec<u32> = key_of.iter().map(place_in_key).collect();
        let mut receipts = self.receipts.borrow_mut();
        receipts.sort_by_key(|receipt| (receipt.fence, receipt.offset));
        let mut farthest = BTreeMap::<usize, u32>::new();
        for receipt in receipts.iter() {
            let offset = usize::try_from(receipt.offset.0).unwrap();
            let farthest = farthest.entry(key_of[offset]).or_default();
            *farthest = places[offset].max(*farthest);
            let is_in_order = *farthest - places[offset] < self.key_prefetch;
            assert!(is_in_order, "{}: {receipt:?} came late", self.name());
        }
    }
}
