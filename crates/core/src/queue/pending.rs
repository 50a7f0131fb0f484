//! What named consumers do with the messages of their group. `command/named_consumers.rs` has the rules.

use alloc::vec::Vec;

use crate::command::{Among, Claim, Deliveries};
use crate::context::ApplyContext;
use crate::data::failure::FailureKind;
use crate::data::grant::Grant;
use crate::data::id::{BodyRef, LeaseTime, MessageId, Offset, SessionId, saturating_u32};
use crate::data::limits::{DELETED_PER_COMMAND_MAX, LEASE_MS_MAX};
use crate::data::places::{Located, TimedOffset};
use crate::data::row::LeaseRow;
use crate::data::trace::{Happened, Recipient};
use crate::data::version::FAILED_CLAIMS;
use crate::group::failed::Record;
use crate::messages::runs::RunReader;
use crate::queue::Queue;
use crate::queue::credit::Credit;
use crate::queue::failures::{Cause, Delivery};

/// How many leased messages a claim looks at for each that it may return, as in Redis.
const LOOKS_PER_CLAIM: usize = 10;

impl Queue {
    pub(crate) fn read_as(
        &mut self,
        session: SessionId,
        count: u32,
        acknowledge: bool,
        context: &mut ApplyContext,
    ) -> Vec<Located> {
        let (now, mut messages) = (context.lease_now, Vec::new());
        while let left @ 1.. = u64::from(count) - messages.len() as u64
            && self.is_receivable(context)
            && self.ready_count(&context.messages) > 0
            && !self.is_behind(context)
            && self.has_grantable(context)
        {
            let mut credit = Credit::of(self.group.begin_receive(), left.min(self.allowed(now)));
            let (deadline, mut grants) = (now.plus_ms(LEASE_MS_MAX), Vec::new());
            while let Some(grant) = self.grant_front(&mut credit, deadline, Some(session), context)
            {
                self.note_granted(&grant, session, &mut messages, context);
                grants.push((grant.first_offset, grant.count));
            }
            if grants.is_empty() {
                break;
            }
            for (first, count) in grants.into_iter().filter(|_| acknowledge) {
                self.acknowledge(first, count, context);
            }
        }
        messages
    }

    pub(crate) fn reread(
        &mut self,
        session: SessionId,
        from: TimedOffset,
        count: u32,
        context: &mut ApplyContext,
    ) -> Vec<Located> {
        let pending = self.pending_of(session, from, count as usize, context);
        let mut messages = Vec::new();
        for (offset, lease) in pending {
            match context.messages[self.source].locate(offset) {
                Some(gone) if gone.body.is_none() => messages.push(gone),
                _ => {
                    let new = (lease.delivery_count.saturating_add(1), context.lease_now);
                    self.lease_anew(offset, session, new, &mut messages, context);
                }
            }
        }
        messages
    }

    /// Returns the messages of the answer, and where a further claim would begin.
    pub(crate) fn claim(
        &mut self,
        session: SessionId,
        claim: &Claim,
        context: &mut ApplyContext,
    ) -> (Vec<Located>, Option<TimedOffset>) {
        let mut messages = Vec::new();
        let (from, count) = match claim.among {
            Among::From { from, count } => (from, count as usize),
            Among::Messages(ref places) => {
                for place in places {
                    self.claim_one(*place, session, claim, &mut messages, context);
                }
                return (messages, None);
            }
        };
        let (stream, looks) = (&context.messages[self.source], count * LOOKS_PER_CLAIM);
        let leased = self.leased_from(None, from, context).take(looks + 1);
        let places = leased.filter_map(|(offset, _)| Some(stream.locate(offset)?.at));
        for (looked, place) in places.collect::<Vec<_>>().into_iter().enumerate() {
            if looked == looks || messages.len() == count {
                return (messages, Some(place));
            }
            self.claim_one(place, session, claim, &mut messages, context);
        }
        (messages, None)
    }

    /// Returns how many of the messages were pending.
    pub(crate) fn acknowledge_pending(
        &mut self,
        mut places: &[TimedOffset],
        context: &mut ApplyContext,
    ) -> u64 {
        let mut acknowledged = 0;
        while let Some(first) = places.first().map(|place| place.offset) {
            // Clients acknowledge what they have read together, so most calls end one range of leases.
            let pending = self.pending_lease(first, context);
            let end = pending.map_or(first, |(start, lease)| start.plus(lease.count.into()));
            let mut runs = RunReader::new(&context.messages[self.source]);
            let neighbours = places.iter().zip(first.0..end.0);
            let count = neighbours.take_while(|(place, offset)| {
                let run = runs.at(Offset(*offset));
                place.offset.0 == *offset && run.is_some_and(|run| run.1.published_at == place.time)
            });
            let count = count.count();
            if count > 0 {
                self.acknowledge(first, saturating_u32(count as u64), context);
            }
            acknowledged += count as u64;
            places = &places[count.max(1)..];
        }
        acknowledged
    }

    /// Gives up as many of a consumer's pending messages as one command may. Returns how many, and whether more are left.
    pub(crate) fn skip_pending(
        &mut self,
        session: SessionId,
        context: &mut ApplyContext,
    ) -> (u64, bool) {
        let most = DELETED_PER_COMMAND_MAX;
        let pending = self.pending_of(session, TimedOffset::default(), most + 1, context);
        for (offset, _) in pending.iter().take(most) {
            let skipped = self.give_up_pending(*offset, context);
            self.counters.skipped = self.counters.skipped.saturating_add(skipped);
        }
        (pending.len().min(most) as u64, pending.len() > most)
    }

    fn pending_of(
        &self,
        session: SessionId,
        from: TimedOffset,
        max: usize,
        context: &ApplyContext,
    ) -> Vec<(Offset, LeaseRow)> {
        let leased = self.leased_from(Some(session), from, context);
        let pending = leased.filter(|(_, lease)| self.pending_for(lease, context).is_some());
        pending.take(max).collect()
    }

    /// The range of leases that has this pending message, and its first offset.
    fn pending_lease(&self, at: Offset, context: &ApplyContext) -> Option<(Offset, LeaseRow)> {
        let (start, lease) = self.group.lease_of(at)?;
        self.pending_for(lease, context).map(|_| (*start, *lease))
    }

    fn claim_one(
        &mut self,
        place: TimedOffset,
        session: SessionId,
        claim: &Claim,
        messages: &mut Vec<Located>,
        context: &mut ApplyContext,
    ) {
        let Some((_, lease)) = self.pending_lease(place.offset, context) else {
            return;
        };
        let found = context.messages[self.source].locate(place.offset);
        let Some(found) = found.filter(|found| found.at == place) else {
            return;
        };
        let now = context.lease_now;
        if found.body.is_none() {
            let expired = self.give_up_pending(place.offset, context);
            self.counters.expired = self.counters.expired.saturating_add(expired);
            messages.push(found);
        } else if now.0.saturating_sub(lease.granted_at.0) >= claim.idle_ms_min {
            let deliveries = match claim.deliveries {
                Deliveries::OneMore => lease.delivery_count.saturating_add(1),
                Deliveries::Same => lease.delivery_count,
                Deliveries::Exactly(count) => count.max(1),
            };
            let new = (deliveries, LeaseTime(now.0.saturating_sub(claim.idle_ms)));
            self.lease_anew(place.offset, session, new, messages, context);
        }
    }

    /// Replaces the lease of a message. The message stays leased, so its key's order and its stream's hold on it are not touched.
    fn lease_anew(
        &mut self,
        at: Offset,
        session: SessionId,
        (delivery_count, granted_at): (u32, LeaseTime),
        messages: &mut Vec<Located>,
        context: &mut ApplyContext,
    ) {
        let start = self.start_of_lease(at);
        let Some(former) = self.group.end_leases(start, at, 1, &|_| 0, context) else {
            return;
        };
        if context.has(FAILED_CLAIMS) && delivery_count > former.delivery_count {
            let delivery = Delivery::Retried(former.delivery_count);
            let cause = Cause::silent(FailureKind::LeaseExpired);
            self.note_failure(at, 1, delivery, cause, context);
        }
        let lease = LeaseRow {
            count: 1,
            first_fence: self.group.next_fence,
            session: Some(session),
            deadline: context.lease_now.plus_ms(LEASE_MS_MAX),
            delivery_count,
            was_released: delivery_count == 1,
            reservation: Default::default(),
            granted_at,
            was_deferred: false,
        };
        self.group.lease(at, lease, context);
        // The nacks so far say nothing about the new delivery count.
        let unanswered = None;
        self.change_failures(at, at.plus(1), context, |record| {
            Some(Record {
                unanswered,
                ..record
            })
        });
        let counters = &mut self.counters;
        counters.granted = counters.granted.saturating_add(1);
        counters.redelivered = counters.redelivered.saturating_add(1);
        let (store, mut grants) = (&context.messages, Vec::new());
        let mut runs = RunReader::new(&store[self.source]);
        self.tell(store, &mut runs, at, &lease, &mut grants);
        for grant in grants {
            self.note_granted(&grant, session, messages, context);
        }
    }

    /// Traces a grant, and adds its messages to an answer.
    fn note_granted(
        &self,
        grant: &Grant,
        session: SessionId,
        messages: &mut Vec<Located>,
        context: &mut ApplyContext,
    ) {
        let client = None;
        context.trace_grant(grant, Recipient::Session { session, client });
        // A corrected message has a later time of its own, but keeps its place in the stream.
        let stored = context.messages[self.source].get(grant.first_offset);
        let time = stored.map_or(grant.published_at, |stored| stored.published_at);
        messages.extend((0..grant.count).map(|k| Located {
            at: TimedOffset {
                time,
                offset: grant.first_offset.plus(k.into()),
            },
            id: MessageId(grant.first_message_id.0.saturating_add(k.into())),
            body: Some(BodyRef {
                item: grant.body.item.saturating_add(k),
                ..grant.body
            }),
        }));
    }

    /// Acknowledges neighbouring messages of one range of leases.
    fn acknowledge(&mut self, first: Offset, count: u32, context: &mut ApplyContext) {
        let start = self.start_of_lease(first);
        if self.end_leases(start, first, count, context).is_some() {
            let count = u64::from(count);
            context.trace_leases(self.id, first, count, Happened::Acknowledged);
            self.forget(first, count, context);
            self.counters.acknowledged = self.counters.acknowledged.saturating_add(count);
        }
    }

    /// Removes a leased message from the group. Returns 1 if the caller must count it, and 0 if it is counted as cut.
    fn give_up_pending(&mut self, at: Offset, context: &mut ApplyContext) -> u64 {
        let ended = self.end_leases(self.start_of_lease(at), at, 1, context);
        if ended.is_none() || self.drop_cut(at, 1, context) == 1 {
            return 0;
        }
        self.forget(at, 1, context);
        1
    }

    /// Where the range of leases begins that has this message. Without one, ending the lease halts the entry.
    fn start_of_lease(&self, at: Offset) -> Offset {
        self.group.lease_of(at).map_or(at, |(start, _)| *start)
    }
}
