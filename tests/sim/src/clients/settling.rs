//! What a client does with what it holds.

use ticketrail_broker::internals::{Delivery, FailureReasons, Settled, settle_leases};
use ticketrail_broker::{Problem, Urgency};
use ticketrail_core::command::{SettleKind, SettleRange};
use tokio::time::Instant;

use super::{Client, Told, WORK_ID};
use crate::handle::Handle;

/// Tokens that are kept to be tried again.
const OLD_MAX: usize = 32;

/// What a client holds, and what it held.
#[derive(Default)]
pub(super) struct Held {
    pub(super) now: Vec<Delivery>,
    old: Vec<SettleRange>,
}

impl Client {
    /// Settles what is held, most of it as done; now and then an old token, too.
    pub(super) async fn settle(&mut self, held: &mut Held) {
        let deliveries = std::mem::take(&mut held.now);
        let mut ranges = Vec::new();
        let mut kept = Vec::new();
        for delivery in &deliveries {
            let kind = self.kind();
            // What is rejected in the work queue becomes a dead letter.
            let removes = match kind {
                SettleKind::Ack => true,
                SettleKind::Reject => delivery.queue != WORK_ID,
                _ => false,
            };
            if removes {
                self.history
                    .may_be_gone(delivery.message_id, delivery.queue);
            }
            if matches!(kind, SettleKind::Extend { .. }) {
                kept.push(delivery.clone());
            }
            ranges.push(SettleRange {
                queue: delivery.queue,
                first_offset: delivery.offset,
                count: 1,
                first_fence: delivery.fence,
                kind,
                reason: None,
            });
        }
        let fresh = ranges.len();
        if !held.old.is_empty() && self.dice.percent(10) {
            let place = self.dice.below(held.old.len() as u64) as usize;
            ranges.push(held.old[place].clone());
            self.history.count(|counts| counts.stale_settles += 1);
        }
        if ranges.is_empty() {
            return;
        }
        let settled = self.settle_ranges(ranges.clone()).await;
        held.now.extend(kept);
        held.old.extend(ranges.iter().take(fresh).cloned());
        let surplus = held.old.len().saturating_sub(OLD_MAX);
        held.old.drain(..surplus);
        let Some(settled) = settled else { return };
        for (place, (range, delivery)) in ranges.iter().zip(&deliveries).enumerate() {
            let refused = settled
                .exceptions
                .iter()
                .any(|exception| exception.range as usize == place);
            if range.kind == SettleKind::Ack && !refused {
                self.history
                    .acked(delivery.message_id, delivery.queue, delivery.fence);
            }
        }
    }

    /// Works on the first one that is held, for some time, and settles it.
    pub(super) async fn work_on_first(&mut self, held: &mut Held) {
        if held.now.is_empty() {
            return;
        }
        let others = held.now.split_off(1);
        self.pause(100, 900).await;
        self.settle(held).await;
        held.now.extend(others);
    }

    /// Acknowledges it all.
    pub(super) async fn acknowledge(&mut self, deliveries: Vec<Delivery>) {
        let ack = |delivery: &Delivery| SettleRange {
            queue: delivery.queue,
            first_offset: delivery.offset,
            count: 1,
            first_fence: delivery.fence,
            kind: SettleKind::Ack,
            reason: None,
        };
        let ranges: Vec<SettleRange> = deliveries.iter().map(ack).collect();
        if !ranges.is_empty() {
            self.settle_ranges(ranges).await;
        }
    }

    /// Repeats itself until it is known what became of it.
    async fn settle_ranges(&mut self, ranges: Vec<SettleRange>) -> Option<Settled> {
        for _ in 0..4 {
            let again = ranges.clone();
            let urgency = match self.dice.percent(50) {
                true => Urgency::WithOthers,
                false => Urgency::Now,
            };
            let told = self
                .call(|broker, deadline| settle(broker, again, urgency, deadline))
                .await;
            match told {
                Told::Done(settled) => {
                    self.history.confirmed_entry(settled.position.index);
                    return Some(settled);
                }
                Told::Refused(_) | Told::Unknown => self.pause(1, 100).await,
            }
        }
        None
    }

    fn kind(&mut self) -> SettleKind {
        match self.dice.below(100) {
            0..=7 => SettleKind::Nack {
                delay_ms: Some(self.dice.below(500)),
            },
            8..=12 => SettleKind::Release { delay_ms: 0 },
            13..=16 => SettleKind::Extend {
                lease_ms: self.dice.between(100, 6_000),
            },
            17..=18 => SettleKind::Reject,
            _ => SettleKind::Ack,
        }
    }
}

/// Gives most failures a reason. Offset and fence choose it, so messages share reasons, and a message that fails again gets another one.
async fn settle(
    broker: Handle,
    mut ranges: Vec<SettleRange>,
    urgency: Urgency,
    deadline: Instant,
) -> Result<Settled, Problem> {
    let mut reasons = FailureReasons::default();
    for range in &mut ranges {
        if matches!(range.kind, SettleKind::Nack { .. } | SettleKind::Reject) {
            range.reason = reasons.add(&match range.first_fence.0 % 4 {
                0 => String::new(),
                1 => "the database is down".to_owned(),
                2 => format!("order {} is unknown", range.first_offset),
                _ => "longer than what is kept: ".repeat(20),
            });
        }
    }
    settle_leases(&broker, ranges, &reasons, urgency, deadline).await
}
