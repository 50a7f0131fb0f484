//! Leases that no earlier message of their key recalls. [`Reservation`] has the rules.

use alloc::vec::Vec;

use crate::command::SettleKind;
use crate::context::ApplyContext;
use crate::data::id::{LeaseTime, Offset};
use crate::data::row::{LeaseRow, Reservation};
use crate::queue::Queue;

impl Queue {
    /// What a `Reserve` of this kind makes of the lease at `at`.
    pub(crate) fn reservation_by(
        &self,
        kind: SettleKind,
        at: Offset,
        context: &ApplyContext,
    ) -> Reservation {
        let line = self.received_line(at, context);
        let mut before = line.iter().take_while(|(other, _)| *other != at);
        match kind {
            _ if line.is_empty() => Reservation::None,
            SettleKind::Extend { .. } => Reservation::Reserved,
            SettleKind::Nack { delay_ms: Some(0) }
                if before.any(|(_, lease)| lease.reservation == Reservation::Overdue)
                    || self.must_wait(at, context) =>
            {
                Reservation::Overdue
            }
            _ => Reservation::None,
        }
    }

    /// Whether a reserved lease behind the one at `at` has time left.
    pub(crate) fn must_wait(&self, at: Offset, context: &ApplyContext) -> bool {
        self.group.keys.followers() > 0 && {
            let line = self.received_line(at, context);
            let mut behind = line.iter().skip_while(|(other, _)| *other != at).skip(1);
            behind.any(|(_, lease)| {
                lease.reservation == Reservation::Reserved && lease.deadline > context.lease_now
            })
        }
    }

    /// Gives the lease at `at` a reservation, and perhaps a deadline. The overdue leases of its line follow.
    pub(crate) fn set_reservation(
        &mut self,
        at: Offset,
        reservation: Reservation,
        deadline: Option<LeaseTime>,
        context: &mut ApplyContext,
    ) {
        let present = self.group.lease_of(at).map(|(_, lease)| lease.deadline);
        let deadline = deadline.or(present).unwrap_or(context.lease_now);
        self.group.change_lease(at, reservation, deadline, context);
        let mut latest = context.lease_now;
        for (at, lease) in self.received_line(at, context).into_iter().rev() {
            match lease.reservation {
                Reservation::Reserved => latest = latest.max(lease.deadline),
                Reservation::Overdue if lease.deadline != latest => {
                    (self.group).change_lease(at, Reservation::Overdue, latest, context);
                }
                Reservation::Overdue | Reservation::None => {}
            }
        }
    }

    /// The leases in the line of the message at `at`, in their order. Empty unless that lease can have a reservation.
    fn received_line(&self, at: Offset, context: &ApplyContext) -> Vec<(Offset, LeaseRow)> {
        let lease = |at| Some((at, *self.group.lease_of(at)?.1));
        let is_received =
            lease(at).is_some_and(|(_, lease)| lease.session.is_none()) && !self.was_deferred(at);
        let key = self.key_of(&context.messages, at);
        let Some(key) = key.filter(|_| is_received && self.is_work_queue()) else {
            return Vec::new();
        };
        let keys = &self.group.keys;
        let head = keys.line(key).map(|line| line.head);
        let line = head
            .into_iter()
            .chain(keys.followers_of(key).iter().copied());
        line.map_while(lease).collect()
    }
}
