//! Consumers that poll, and streaming consumers.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::mem;

use bytes::Bytes;
use rand::RngExt as _;
use rand::rngs::StdRng;
use ticketrail_checker::history::{Action, CORRUPT, Delivery, Micros, SettleKind, Settlement};
use ticketrail_proto::v1::consume_response::Frame;
use ticketrail_proto::v1::{
    self, ConsumeOpen, ReceiveRequest, SettleItem, SettleOutcome, SettleRequest,
};
use ticketrail_tests::cluster::consumer::range;
use ticketrail_tests::cluster::{Consumer, NodeId, duration, millis};
use tokio::time::{sleep, timeout};

use super::queue::LEASE;
use super::{CALL_TIMEOUT, Call, Client, Source, body, rpc};

/// The part of a lease that a client relies on, counted from before its request. The rest allows for clocks of different speed.
const SAFE_LEASE: Micros = LEASE.as_micros() as Micros * 95 / 100;
const PREFETCH: u32 = 64;

/// How a consumer settles a message. With `None` it lets the lease expire.
pub(crate) type Policy = fn(&mut StdRng) -> Option<SettleKind>;

/// The [`Policy`] of a consumer that never fails.
pub(crate) fn acknowledge(_: &mut StdRng) -> Option<SettleKind> {
    Some(SettleKind::Ack)
}

pub(crate) struct Lease {
    queue: String,
    delivery: Delivery,
    delivery_id: u64,
    receipt: Bytes,
}

/// One connection of a streaming consumer.
struct Subscription<'a> {
    source: &'a Source,
    consumer: Consumer,
    node: NodeId,
    session_start: Micros,
    unsettled: Vec<Lease>,
}

impl Client {
    /// Receives and settles until the run is over. Each batch takes `work_ms` on average.
    pub(crate) async fn poll(mut self, source: Source, work_ms: u64, policy: Policy) {
        while self.is_running() {
            let leases = self.receive(&source, PREFETCH).await;
            if self.is_loading() {
                self.pace(work_ms).await;
            }
            self.settle(&source, &leases, policy).await;
        }
    }

    /// Leases up to `max` messages. A lost answer is requested again with the same attempt id.
    pub(crate) async fn receive(&mut self, source: &Source, max: u32) -> Vec<Lease> {
        let request = ReceiveRequest {
            queue: source.queue.to_owned(),
            group: source.group.clone(),
            max_messages: Some(max),
            wait: Some(duration(millis(300))),
            receive_attempt_id: self.context.unique().to_string(),
            ..ReceiveRequest::default()
        };
        let start = self.context.now();
        loop {
            // A retry may return what the first attempt has leased.
            let call = Call {
                start,
                ..rpc!(self, consumer.receive, request)
            };
            let deliveries = call
                .result
                .as_ref()
                .map_or(&[][..], |answer| &answer.deliveries);
            let leases = self.record_deliveries(&call, source, deliveries, start + SAFE_LEASE);
            if call.result.is_ok() || !self.is_running() {
                return leases;
            }
        }
    }

    /// Repeats the settlements until they are answered.
    pub(crate) async fn settle(&mut self, source: &Source, leases: &[Lease], policy: Policy) {
        let chosen = leases
            .iter()
            .filter_map(|lease| Some(lease.settlement(self.choose(policy)?)));
        let (mut settlements, items): (Vec<_>, _) = chosen.unzip();
        let request = SettleRequest {
            queue: source.queue.to_owned(),
            items,
            ..SettleRequest::default()
        };
        while !settlements.is_empty() && self.is_running() {
            let call = rpc!(self, consumer.settle, request);
            let results = call.result.iter().flat_map(|answer| &answer.results);
            for (settlement, result) in settlements.iter_mut().zip(results) {
                settlement.refused = is_refusal(result.outcome());
            }
            self.record(&call, Action::Settle(settlements.clone()));
            if call.result.is_ok() {
                return;
            }
        }
    }

    /// Consumes over `Consume` streams until the run is over. Now and then it vanishes with unsettled messages.
    pub(crate) async fn subscribe(mut self, source: Source, policy: Policy) {
        let mut resumable = None;
        while self.is_running() {
            let (session_id, session_start) = resumable
                .take()
                .unwrap_or((Bytes::new(), self.context.now()));
            let open = ConsumeOpen {
                namespace: self.namespace.clone(),
                queue: source.queue.to_owned(),
                group: source.group.clone(),
                prefetch: Some(PREFETCH),
                session_id,
                ..ConsumeOpen::default()
            };
            let call = self
                .call(|node| async move { Consumer::open(&node, open).await })
                .await;
            let Ok(consumer) = call.result else { continue };
            let session = (consumer.opened.session_id.clone(), session_start);
            let subscription = Subscription {
                source: &source,
                consumer,
                node: call.node,
                session_start,
                unsettled: Vec::new(),
            };
            resumable = self.work(subscription, policy).await.err().map(|_| session);
        }
    }

    async fn work(
        &mut self,
        mut subscription: Subscription<'_>,
        policy: Policy,
    ) -> Result<(), String> {
        while self.is_running() {
            if subscription.unsettled.is_empty() {
                self.next_frame(&mut subscription).await?;
            } else if self.pace(40).await && self.rng.random_bool(0.01) {
                sleep(LEASE.mul_f64(self.rng.random_range(0.0..1.5))).await;
                break;
            } else {
                self.settle_frame(&mut subscription, policy).await?;
            }
        }
        Ok(())
    }

    async fn settle_frame(
        &mut self,
        subscription: &mut Subscription<'_>,
        policy: Policy,
    ) -> Result<(), String> {
        let chosen = mem::take(&mut subscription.unsettled)
            .into_iter()
            .filter_map(|lease| {
                let (settlement, item) = lease.settlement(self.choose(policy)?);
                Some((
                    settlement,
                    range(lease.delivery_id, lease.delivery_id, item.kind()),
                ))
            });
        let (mut settlements, ranges): (Vec<_>, Vec<_>) = chosen.unzip();
        if ranges.is_empty() {
            return Ok(());
        }
        let start = self.context.now();
        // If the stream has broken, the next frame reports it.
        let _ = subscription.consumer.settle(ranges.clone()).await;
        let result = loop {
            match self.next_frame(subscription).await {
                Ok(Frame::Settled(settled)) => break Ok(settled.exceptions),
                Ok(_) => {}
                Err(why) => break Err(why),
            }
        };
        for (settlement, range) in settlements.iter_mut().zip(ranges) {
            settlement.refused = result.iter().flatten().any(|exception| {
                let ids = exception.first_delivery_id..=exception.last_delivery_id;
                ids.contains(&range.first_delivery_id) && is_refusal(exception.outcome())
            });
        }
        let call = Call {
            node: subscription.node,
            start,
            end: self.context.now(),
            result,
        };
        self.record(&call, Action::Settle(settlements));
        call.result.map(drop)
    }

    /// The reason with which a stream ends says nothing about the frames in flight. So every error here is an unknown outcome.
    async fn next_frame(&self, subscription: &mut Subscription<'_>) -> Result<Frame, String> {
        let frame = timeout(CALL_TIMEOUT, subscription.consumer.frame()).await;
        let frame = frame
            .map_err(|_| "no answer")?
            .ok()
            .flatten()
            .ok_or("broken stream")?;
        if let Frame::Deliveries(frame) = &frame {
            let call = Call {
                node: subscription.node,
                start: subscription.session_start,
                end: self.context.now(),
                result: Ok(()),
            };
            let leases = self.record_deliveries(&call, subscription.source, &frame.deliveries, 0);
            subscription.unsettled.extend(leases);
        }
        Ok(frame)
    }

    fn choose(&mut self, policy: Policy) -> Option<SettleKind> {
        if self.is_loading() {
            policy(&mut self.rng)
        } else {
            Some(SettleKind::Ack)
        }
    }

    fn record_deliveries<T>(
        &self,
        call: &Call<T>,
        source: &Source,
        all: &[v1::Delivery],
        until: Micros,
    ) -> Vec<Lease> {
        let lease = |one: &v1::Delivery| Lease {
            queue: source.to_string(),
            delivery: Delivery {
                count: one.delivery_count,
                lease: BuildHasherDefault::<DefaultHasher>::new().hash_one(&one.receipt) >> 32,
                until,
                ..delivery(one.message.as_ref(), one.message_id, one.offset)
            },
            delivery_id: one.delivery_id,
            receipt: one.receipt.clone(),
        };
        let leases: Vec<_> = all.iter().map(lease).collect();
        let deliveries = leases.iter().map(|lease| lease.delivery).collect();
        self.record(
            call,
            Action::Receive {
                queue: source.to_string(),
                deliveries,
            },
        );
        leases
    }
}

impl Lease {
    /// Its settlement as the history has it, and as the API takes it.
    pub(super) fn settlement(&self, kind: SettleKind) -> (Settlement, SettleItem) {
        let mut item = SettleItem {
            receipt: self.receipt.clone(),
            ..SettleItem::default()
        };
        item.set_kind(match kind {
            SettleKind::Ack => v1::SettleKind::Ack,
            SettleKind::Nack => v1::SettleKind::Nack,
            SettleKind::Release => v1::SettleKind::Release,
            SettleKind::Reject => v1::SettleKind::Reject,
        });
        let Delivery { value, lease, .. } = self.delivery;
        (
            Settlement {
                queue: self.queue.clone(),
                value,
                lease,
                kind,
                result: None,
                refused: false,
            },
            item,
        )
    }
}

/// A message as the history has it, without a lease.
pub(crate) fn delivery(message: Option<&v1::Message>, id: u64, offset: u64) -> Delivery {
    let value = message.map_or(CORRUPT, |message| body::decode(&message.body));
    Delivery {
        value,
        id,
        offset: Some(offset),
        ..Delivery::default()
    }
}

pub(super) fn is_refusal(outcome: SettleOutcome) -> bool {
    !matches!(outcome, SettleOutcome::Ok | SettleOutcome::AlreadySettled)
}
