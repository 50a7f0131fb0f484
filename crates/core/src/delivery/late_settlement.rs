//! Settlements that arrive after their lease has ended. They are accepted unless another consumer has received the message since, so that a
//! slow worker's job is not repeated. They are accepted even if the message was redelivered to the same worker in the meantime.

use crate::command::SettleKind;
use crate::context::ApplyContext;
use crate::data::failure::FailureKind;
use crate::data::history::DeathReason;
use crate::data::id::{Fence, Offset, QueueId, SessionId, saturating_u32};
use crate::data::limits::PRIORITY_DEFAULT;
use crate::data::outcome::SettleStatus;
use crate::data::row::LeaseRow;
use crate::data::status::{Exit, Output};
use crate::data::trace::{Happened, ReasonAt};
use crate::group::ConsumerGroup;
use crate::group::settled::fence_minus_offset;
use crate::queue::Queue;
use crate::queue::failures::{Cause, Delivery};
use crate::queue::retry::LastLease;
use crate::state::State;

/// A consumer's settlement of leases.
#[derive(Clone, Copy)]
pub(crate) struct Settlement<'a> {
    pub(crate) kind: SettleKind,
    /// The consumer's failure reason, as (text, location in the entry). See [`Cause`].
    pub(crate) reason: Option<(&'a str, ReasonAt)>,
    /// The result of an ack, or the traceback of a failure.
    pub(crate) output: Option<Output>,
}

impl<'a> Settlement<'a> {
    /// Converts the settlement to the cause of a failure of this kind.
    pub(crate) fn cause(self, kind: FailureKind) -> Cause<'a> {
        Cause {
            kind,
            reason: self.reason,
            traceback: self.output,
        }
    }
}

/// The most recent leases of a range of consecutive messages.
struct LastLeases {
    count: u64,
    fence_minus_offset: u64,
    /// The session that holds or last held the leases, if known.
    holder: Option<SessionId>,
    /// Whether the messages are still leased.
    are_held: bool,
}

impl State {
    /// Settles up to `max` neighbouring messages from `at` on that are not leased under the claimed fences. Returns how many, or `None`
    /// if the stale receipt changes nothing. `settler` is the session that had the claimed leases, if known.
    pub(crate) fn settle_late(
        &mut self,
        id: QueueId,
        at: Offset,
        max: u64,
        claimed: u64,
        settler: Option<SessionId>,
        settlement: Settlement<'_>,
    ) -> Option<u64> {
        let group = &self.queues.get(&id)?.group;
        let last = group.last_leases(at)?;
        let is_last = last.fence_minus_offset == claimed;
        let counts = is_last || last.is_of(settler, at, claimed);
        let count = last.count.min(max);
        match settlement.kind {
            SettleKind::Extend { .. } => None,
            // A late nack or release has nothing to do: the message is already back in the queue.
            SettleKind::Nack { .. } | SettleKind::Release { .. } => is_last.then_some(count),
            SettleKind::Ack | SettleKind::Reject if !counts => None,
            SettleKind::Reject if group.parked.get(at).is_some() => Some(1),
            SettleKind::Ack | SettleKind::Reject => {
                if last.are_held {
                    self.end_newer_leases(id, at, count, claimed);
                }
                self.remove_late(id, at, count, claimed, settlement)
            }
        }
    }

    /// Acknowledges or rejects messages that nobody holds. Returns how many.
    fn remove_late(
        &mut self,
        id: QueueId,
        at: Offset,
        max: u64,
        claimed: u64,
        settlement: Settlement<'_>,
    ) -> Option<u64> {
        let (queue, context) = self.change(id)?;
        let is_parked = queue.group.parked.get(at).is_some();
        let count = queue.take_out(at, max, context);
        if count == 0 {
            context.halt("a message that was leased before is in no state");
            return None;
        }
        if settlement.kind == SettleKind::Ack {
            context.trace_leases(id, at, count, Happened::Acknowledged);
            queue.depart(at, count, Exit::Acknowledged(settlement.output), context);
            let acknowledged = &mut queue.counters.acknowledged;
            *acknowledged = acknowledged.saturating_add(count);
        } else {
            let cause = settlement.cause(FailureKind::Rejected);
            queue.note_failure(at, count, Delivery::Ended, cause, context);
            self.reject_late(id, at, count, claimed);
        }
        let (queue, context) = self.change(id)?;
        let first_fence = Fence(claimed.wrapping_add(at.0));
        let group = &mut queue.group;
        group.remember_given_up(at, count, first_fence, context);
        if is_parked {
            self.recheck_parked(id);
        }
        Some(count)
    }

    /// Ends the leases of redelivered messages that the same consumer has just settled under older leases, and notifies that consumer. The
    /// messages become ready only until the caller removes them, so their priority does not matter.
    fn end_newer_leases(&mut self, id: QueueId, at: Offset, count: u64, claimed: u64) {
        let Some((queue, context)) = self.change(id) else {
            return;
        };
        let Some(start) = queue.group.lease_of(at).map(|(start, _)| *start) else {
            return;
        };
        let messages = saturating_u32(count);
        let Some(lease) = queue.end_leases(start, at, messages, context) else {
            return;
        };
        let last = LastLease {
            deliveries: lease.delivery_count,
            fence_minus_offset: claimed,
            was_deferred: false,
        };
        queue.remember_lease(at, count, last, context);
        let ready = &mut queue.group.ready;
        ready.put(at, count, PRIORITY_DEFAULT, false);
        self.tell_holder_lost(id, at, &lease);
    }

    /// Gives up messages after a late reject. The caller has already removed them from their state (ready, delayed, etc.).
    fn reject_late(&mut self, id: QueueId, first: Offset, count: u64, claimed: u64) {
        for offset in (0..count).map(|k| first.plus(k)) {
            let Some((queue, _)) = self.change(id) else {
                return;
            };
            let group = &mut queue.group;
            let last = LastLease {
                deliveries: group.returned.get(offset).unwrap_or(0),
                fence_minus_offset: claimed,
                was_deferred: false,
            };
            group.returned.remove(offset, offset.plus(1));
            group.left.remove(offset, offset.plus(1));
            self.give_up(id, offset, 1, Some(last), DeathReason::Rejected);
        }
    }
}

impl Queue {
    /// For a stale settlement of `at..end`, returns (status of the message at `at`, end of the range that shares this status).
    pub(crate) fn status_of_stale(
        &self,
        at: Offset,
        end: Offset,
        claimed: u64,
        context: &ApplyContext,
    ) -> (SettleStatus, Offset) {
        let (group, now) = (&self.group, context.lease_now);
        // Narrow the range to messages with matching last leases: only some of the messages may have been leased again.
        let end = group.leased_alike(at, end);
        let stream_end = context.messages[self.source].readable_end();
        if !self.is_group() || at >= stream_end {
            return group.status_of_stale(at, end, claimed, now);
        }
        // A group reports `LeaseLost` instead of `NotFound`: it cannot tell a message it never had from one removed by a seek or retention.
        match group.status_of_stale(at, end.min(stream_end), claimed, now) {
            (SettleStatus::NotFound, end) => (SettleStatus::LeaseLost, end),
            other => other,
        }
    }
}

impl ConsumerGroup {
    /// The lease range that contains `at`, as (first offset, lease), if it is valid and its fence minus offset equals `claimed`.
    pub(crate) fn current_lease(&self, at: Offset, claimed: u64) -> Option<(Offset, &LeaseRow)> {
        let (first, lease) = self.lease_of(at)?;
        let is_current = lease.first_fence >= self.first_fence()
            && fence_minus_offset(lease.first_fence, *first) == claimed;
        is_current.then_some((*first, lease))
    }

    /// The end of the prefix of `at..end` whose messages were last leased together, or were never leased.
    pub(crate) fn leased_alike(&self, at: Offset, end: Offset) -> Offset {
        let alike_until = match self.last_leases(at) {
            Some(last) => Some(at.plus(last.count)),
            None => self.left.at_or_after(at).map(|(next, _)| next),
        };
        alike_until.map_or(end, |alike_until| end.min(alike_until))
    }

    /// The most recent leases of the message at `at` and of the following messages leased with it. `None` if it was never leased.
    fn last_leases(&self, at: Offset) -> Option<LastLeases> {
        if let Some((first, lease)) = self.lease_of(at) {
            let end = first.plus(u64::from(lease.count));
            return Some(LastLeases {
                count: end.0.saturating_sub(at.0),
                fence_minus_offset: fence_minus_offset(lease.first_fence, *first),
                holder: lease.session,
                are_held: true,
            });
        }
        let (first, span) = self.left.at_or_after(at)?;
        if first != at {
            return None;
        }
        let (holder, together) = self.who_let_lapse(Fence(span.value.wrapping_add(at.0)));
        Some(LastLeases {
            count: span.count.min(together),
            fence_minus_offset: span.value,
            holder,
            are_held: false,
        })
    }
}

impl LastLeases {
    /// Whether these leases belong to `settler`, and are newer than the lease that it claims for the message at `at`.
    fn is_of(&self, settler: Option<SessionId>, at: Offset, claimed: u64) -> bool {
        let fence = claimed.wrapping_add(at.0);
        let last = self.fence_minus_offset.wrapping_add(at.0);
        settler.is_some() && settler == self.holder && (1..last).contains(&fence)
    }
}

#[cfg(test)]
mod tests {
    use std::vec;

    use crate::command::SettleKind;
    use crate::stories::script::*;
    use crate::*;

    #[test]
    fn what_no_lease_had_says_nothing_of_its_neighbours() {
        let mut script = Script::newest();
        script.run(create("q", QueueSettings::default()));
        script.run(attach("q", 1, 2));
        script.run(publish("q", 2));
        let told = script.settle_as(Some(1), vec![range(0, 2, 0, SettleKind::Ack)]);
        assert_eq!(told, vec!["0 LeaseLost"]);
        assert_eq!(script.queue("q").counters.acknowledged, 1);
    }

    #[test]
    fn a_late_ack_counts_beside_a_message_that_was_granted_again() {
        let mut script = Script::newest();
        script.run(create("q", QueueSettings::default()));
        script.run(publish("q", 2));
        script.receive("q", 2, "a");
        script.pass(limits::LEASE_MS_DEFAULT);
        script.receive("q", 1, "b");
        let delay_ms = Some(0);
        script.settle(vec![range(0, 1, 3, SettleKind::Nack { delay_ms })]);
        let late = range(0, 2, 1, SettleKind::Ack);
        assert_eq!(script.settle(vec![late]), vec!["0 LeaseLost"]);
        assert_eq!(script.counts("q"), [1, 0, 0, 0]);
    }

    #[test]
    fn a_late_ack_counts_beside_a_message_that_somebody_else_had() {
        let mut script = Script::newest();
        let settings = QueueSettings {
            retry_backoff: Some(RetryBackoff::NO_WAIT),
            ..QueueSettings::default()
        };
        script.run(create("q", settings));
        script.run(publish("q", 2));
        script.run(attach("q", 1, 2));
        script.run(prefetch(1, 0));
        script.pass(limits::LEASE_MS_DEFAULT);
        // Message 0 goes to a `Receive` call under fence 3, and message 1 goes back to the consumer under fence 4.
        script.receive("q", 1, "a");
        script.run(prefetch(1, 1));
        assert_eq!(script.events, vec!["s1 gets 1@4 x2"]);
        script.run(prefetch(1, 0));
        script.pass(limits::LEASE_MS_DEFAULT);
        let late = vec![range(0, 2, 1, SettleKind::Ack)];
        assert_eq!(script.settle_as(Some(1), late), vec!["0 LeaseLost"]);
        assert_eq!(script.counts("q"), [1, 0, 0, 0]);
    }
}
