//! Leases that the earlier ones of their key wait for.

use ticketrail_core::command::{Settle, SettleKind};
use ticketrail_core::row::Reservation;
use ticketrail_core::{Fence, LeaseTime, Offset, QueueId};

use super::Answer;
use super::state::{Model, Phase};

/// A lease in a line.
struct Lease {
    offset: Offset,
    fence: Fence,
    deadline: LeaseTime,
    reservation: Reservation,
}

impl Model {
    pub(super) fn reserve(&mut self, command: u32, c: &Settle) -> Answer {
        self.is_reserving = true;
        let answer = self.settle(command, c);
        self.is_reserving = false;
        answer
    }

    /// A current lease is about to be settled. True if that is all that happens to it.
    pub(super) fn settle_reservation(&mut self, id: QueueId, at: Offset, kind: SettleKind) -> bool {
        let line = self.leases_in_line(id, at);
        let Some(place) = line.iter().position(|lease| lease.offset == at) else {
            return false;
        };
        let mut before = line[..place].iter();
        let waits = before.any(|lease| lease.reservation == Reservation::Overdue)
            || self.has_time_left(&line[place + 1..]);
        match kind {
            SettleKind::Extend { lease_ms } if self.is_reserving => {
                self.set_deadline(id, at, self.lease_now.plus_ms(lease_ms));
                self.queue_mut(id).message_mut(at).alone = false;
                self.mark(id, &line[place], Reservation::Reserved);
            }
            SettleKind::Nack { delay_ms: Some(0) } if self.is_reserving && waits => {
                self.reached("a nack waits for a reserved lease");
                self.mark(id, &line[place], Reservation::Overdue);
            }
            _ => {
                if line[place].reservation != Reservation::None {
                    self.mark(id, &line[place], Reservation::None);
                }
                return false;
            }
        }
        true
    }

    /// A lease is about to expire. True if it becomes overdue instead.
    pub(super) fn wait_for_reserved(&mut self, id: QueueId, at: Offset) -> bool {
        let line = self.leases_in_line(id, at);
        let place = line.iter().position(|lease| lease.offset == at);
        let Some(place) = place.filter(|place| self.has_time_left(&line[place + 1..])) else {
            return false;
        };
        self.reached("an expiry waits for a reserved lease");
        self.mark(id, &line[place], Reservation::Overdue);
        true
    }

    fn has_time_left(&self, leases: &[Lease]) -> bool {
        latest_reserved(leases) > Some(self.lease_now)
    }

    fn mark(&mut self, id: QueueId, lease: &Lease, reservation: Reservation) {
        self.reservations.insert((id, lease.fence), reservation);
        let line = self.leases_in_line(id, lease.offset);
        for (place, lease) in line.iter().enumerate() {
            if lease.reservation == Reservation::Overdue {
                let latest = latest_reserved(&line[place + 1..]).unwrap_or(self.lease_now);
                self.set_deadline(id, lease.offset, latest.max(self.lease_now));
            }
        }
    }

    fn set_deadline(&mut self, id: QueueId, at: Offset, deadline: LeaseTime) {
        let holder = None;
        self.queue_mut(id).message_mut(at).phase = Phase::Leased { deadline, holder };
    }

    /// The leases that a `Receive` has in the line of a work queue's message.
    fn leases_in_line(&self, id: QueueId, at: Offset) -> Vec<Lease> {
        let queue = &self.queues[&id];
        let in_line = queue.message(at).filter(|message| !message.was_deferred);
        let key = in_line.and_then(|message| message.key);
        let key = key.filter(|_| queue.group.is_none());
        let line = key.map_or_else(Vec::new, |key| queue.line_of(key));
        let leases = line.into_iter().filter_map(|message| {
            let Phase::Leased {
                deadline,
                holder: None,
            } = message.phase
            else {
                return None;
            };
            let fence = message.fence?;
            let reservation = self.reservations.get(&(id, fence));
            Some(Lease {
                offset: message.offset,
                fence,
                deadline,
                reservation: reservation.copied().unwrap_or_default(),
            })
        });
        leases.collect()
    }
}

fn latest_reserved(leases: &[Lease]) -> Option<LeaseTime> {
    let reserved = leases.iter();
    let reserved = reserved.filter(|lease| lease.reservation == Reservation::Reserved);
    reserved.map(|lease| lease.deadline).max()
}
