//! What a consumer group remembers of receive attempts, so that a lost answer can be asked for again.

use alloc::vec::Vec;
use core::net::SocketAddr;

use crate::context::ApplyContext;
use crate::context::timer::Cleanup;
use crate::data::grant::Grant;
use crate::data::id::{Fence, LeaseTime, Offset, saturating_u32};
use crate::data::limits::{ATTEMPT_MEMORY_MS, ATTEMPTS_MAX};
use crate::data::row::{AttemptRange, AttemptRow, LeaseRow};
use crate::data::version::DEAD_LETTERS;
use crate::group::ConsumerGroup;
use crate::group::settled::fence_minus_offset;

/// When an attempt is forgotten, unless one of its leases is still held then.
pub(crate) fn forgotten_at(attempt: &AttemptRow) -> LeaseTime {
    answered_until(attempt).max(attempt.held_until)
}

/// Until when a retry of the attempt gets the remembered answer.
fn answered_until(attempt: &AttemptRow) -> LeaseTime {
    attempt.answered_at.plus_ms(ATTEMPT_MEMORY_MS)
}

impl ConsumerGroup {
    /// Looks up a receive attempt by id. `None` if it is unknown or has expired.
    pub(crate) fn attempt(&self, id: &[u8], now: LeaseTime) -> Option<&AttemptRow> {
        let attempt = self.attempts.get(self.attempts_by_id.get(id)?)?;
        (answered_until(attempt) > now).then_some(attempt)
    }

    /// Remembers the grants of a receive attempt, and evicts the oldest attempts beyond `ATTEMPTS_MAX`.
    pub(crate) fn remember_attempt(
        &mut self,
        id: Vec<u8>,
        client: Option<SocketAddr>,
        grants: &[Grant],
        context: &mut ApplyContext,
    ) {
        if let Some(number) = self.attempts_by_id.get(&id).copied() {
            self.forget_attempt(number, context);
        }
        let mut leases: Vec<AttemptRange> = Vec::new();
        for grant in grants {
            add_range(&mut leases, grant);
        }
        let attempt = AttemptRow {
            id: id.clone(),
            answered_at: context.lease_now,
            held_until: LeaseTime(0),
            client: client.filter(|_| context.has(DEAD_LETTERS)),
            leases,
        };
        let number = self.next_attempt;
        self.next_attempt = number.saturating_add(1);
        let forget = (forgotten_at(&attempt), Cleanup::Attempt(self.queue, number));
        context.cleanups.insert(forget);
        self.attempts_by_id.insert(id, number);
        self.attempts.insert(number, attempt);
        while self.attempts.len() > ATTEMPTS_MAX
            && let Some((number, _)) = self.attempts.first()
        {
            self.forget_attempt(*number, context);
        }
    }

    pub(crate) fn forget_attempt(&mut self, number: u64, context: &mut ApplyContext) {
        if let Some(attempt) = self.attempts.remove(&number) {
            let forget = (forgotten_at(&attempt), Cleanup::Attempt(self.queue, number));
            context.cleanups.remove(&forget);
            self.attempts_by_id.remove(&attempt.id);
        }
    }

    /// Visits the leases of an attempt that are still held under the same fence, as parts of their lease ranges.
    pub(crate) fn each_held(&self, attempt: &AttemptRow, mut each: impl FnMut(Offset, &LeaseRow)) {
        for range in &attempt.leases {
            let end = range.first_offset.plus(u64::from(range.count));
            let mut at = range.first_offset;
            while let Some((first, _)) = self.leased_at_or_after(at)
                && first < end
                && let Some(lease) = self.leases.get(&first)
            {
                if fence_minus_offset(lease.first_fence, first)
                    == fence_minus_offset(range.first_fence, range.first_offset)
                {
                    let (from, part) = part_of(first, lease, (at, end));
                    each(from, &part);
                }
                at = first.plus(u64::from(lease.count));
            }
        }
    }

    /// Keeps an attempt that is about to be forgotten while any of its leases is held: an operator may want to know the holder.
    /// Returns false if the attempt is not kept.
    pub(crate) fn keep_attempt(&mut self, number: u64, context: &mut ApplyContext) -> bool {
        let Some(attempt) = self.attempts.get(&number) else {
            return false;
        };
        let mut until = LeaseTime(0);
        self.each_held(attempt, |_, lease| until = until.max(lease.deadline));
        if until <= context.lease_now || !context.has(DEAD_LETTERS) {
            return false;
        }
        let queue = self.queue;
        let forget = |attempt: &AttemptRow| {
            let cleanup = Cleanup::Attempt(queue, number);
            (forgotten_at(attempt), cleanup)
        };
        context.cleanups.remove(&forget(attempt));
        if let Some(attempt) = self.attempts.get_mut(&number) {
            attempt.held_until = until;
            context.cleanups.insert(forget(attempt));
        }
        true
    }
}

/// Clips the lease range that starts at `first` to `from..end`. Returns (new first offset, clipped lease).
fn part_of(first: Offset, lease: &LeaseRow, (from, end): (Offset, Offset)) -> (Offset, LeaseRow) {
    let from = from.max(first);
    let end = end.min(first.plus(u64::from(lease.count)));
    let skip = from.0.saturating_sub(first.0);
    let part = LeaseRow {
        count: saturating_u32(end.0.saturating_sub(from.0)),
        first_fence: Fence(lease.first_fence.0.saturating_add(skip)),
        ..*lease
    };
    (from, part)
}

/// Adds a grant, merging it with the range right before it.
fn add_range(ranges: &mut Vec<AttemptRange>, grant: &Grant) {
    let first = grant.first_offset;
    if let Some(last) = ranges.last_mut()
        && last.first_offset.plus(u64::from(last.count)) == first
        && fence_minus_offset(last.first_fence, last.first_offset)
            == fence_minus_offset(grant.first_fence, first)
        && let Some(count) = last.count.checked_add(grant.count)
    {
        last.count = count;
        return;
    }
    ranges.push(AttemptRange {
        first_offset: first,
        count: grant.count,
        first_fence: grant.first_fence,
    });
}
