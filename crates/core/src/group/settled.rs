//! A consumer group's record of recently settled messages, and the status that it returns for stale receipts.

use crate::context::ApplyContext;
use crate::context::timer::Cleanup;
use crate::data::id::{Fence, LeaseTime, Offset};
use crate::data::limits::{SETTLED_BUCKET_MS, SETTLED_MEMORY_MS};
use crate::data::outcome::SettleStatus;
use crate::data::version::CAREFUL_DELIVERY;
use crate::group::ConsumerGroup;

/// When a bucket is forgotten: [`SETTLED_MEMORY_MS`] after its end.
pub(crate) fn forgotten_at(bucket: u64) -> LeaseTime {
    let end = bucket.saturating_add(1).saturating_mul(SETTLED_BUCKET_MS);
    LeaseTime(end).plus_ms(SETTLED_MEMORY_MS)
}

/// Fence minus offset, wrapping. The value is the same for all messages of a lease range, so it can be stored once per range.
pub(crate) fn fence_minus_offset(fence: Fence, offset: Offset) -> u64 {
    fence.0.wrapping_sub(offset.0)
}

impl ConsumerGroup {
    /// Remembers that `count` messages were finally settled: message `first + k` under the fence `first_fence + k`.
    pub(crate) fn remember_settled(
        &mut self,
        first: Offset,
        count: u64,
        first_fence: Fence,
        context: &mut ApplyContext,
    ) {
        let bucket = context.lease_now.0 / SETTLED_BUCKET_MS;
        let settled = self.settled.entry(bucket).or_default();
        if settled.len() == 0 {
            let forget = (forgotten_at(bucket), Cleanup::Settled(self.queue, bucket));
            context.cleanups.insert(forget);
        }
        if self.cursor.is_some() {
            // Drop any earlier record: a stream's message can be settled again after a seek or a redrive.
            settled.remove(first, first.plus(count));
        }
        settled.insert(first, count, fence_minus_offset(first_fence, first));
    }

    /// Remembers given-up messages as settled, except parked ones (version 1 includes those).
    pub(crate) fn remember_given_up(
        &mut self,
        first: Offset,
        count: u64,
        first_fence: Fence,
        context: &mut ApplyContext,
    ) {
        let end = first.plus(count);
        let mut at = first;
        while at < end {
            let parked = self.parked.first_in(at..end);
            let parked = parked.filter(|_| context.has(CAREFUL_DELIVERY));
            let stop = parked.map_or(end, |(offset, _)| offset);
            let count = stop.0.saturating_sub(at.0);
            if count > 0 {
                let skipped = at.0.saturating_sub(first.0);
                let fence = Fence(first_fence.0.saturating_add(skipped));
                self.remember_settled(at, count, fence, context);
            }
            at = stop.plus(1);
        }
    }

    /// For a stale settlement of `from..end`, returns (status of the message at `from`, end of the range known to share this status).
    pub(crate) fn status_of_stale(
        &self,
        from: Offset,
        mut end: Offset,
        claimed: u64,
        now: LeaseTime,
    ) -> (SettleStatus, Offset) {
        let mut status = SettleStatus::NotFound;
        let mut see = |first: Offset, count: u64, there: SettleStatus| {
            if first > from {
                end = end.min(first);
            } else {
                end = end.min(first.plus(count));
                status = there;
            }
        };
        if let Some((first, count)) = self.ready.at_or_after(from) {
            see(first, count, SettleStatus::LeaseLost);
        }
        if let Some((first, span)) = self.delayed.at_or_after(from) {
            see(first, span.count, SettleStatus::LeaseLost);
        }
        if let Some((first, count, _)) = self.scheduled.at_or_after(from) {
            see(first, count, SettleStatus::LeaseLost);
        }
        if let Some((first, _)) = self.parked.first_in(from..) {
            see(first, 1, SettleStatus::LeaseLost);
        }
        if let Some((first, count)) = self.leased_at_or_after(from) {
            see(first, count, SettleStatus::LeaseLost);
        }
        // Check the settled records last, so that they take precedence: a rejected message can be both parked and settled.
        for (bucket, settled) in self.settled.iter() {
            if forgotten_at(*bucket) > now
                && let Some((first, span)) = settled.at_or_after(from)
            {
                let status = if span.value == claimed {
                    SettleStatus::AlreadySettled
                } else {
                    SettleStatus::LeaseLost
                };
                see(first, span.count, status);
            }
        }
        (status, end)
    }

    /// Removes up to `max` spans of a bucket. Returns how many, and whether the bucket is now empty.
    pub(crate) fn forget_settled(&mut self, bucket: u64, max: usize) -> (usize, bool) {
        let Some(settled) = self.settled.get_mut(&bucket) else {
            return (0, true);
        };
        for done in 0..max {
            let Some((first, span)) = settled.first() else {
                return (done, true);
            };
            settled.remove(first, first.plus(span.count));
        }
        (max, settled.len() == 0)
    }
}
