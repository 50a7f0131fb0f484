//! What fell due: one timer after the other, the oldest first.

use ticketrail_core::{FailureKind, LeaseTime, Offset, QueueId, SessionId, WallTime, limits};

use super::state::{Model, Phase};

/// One thing that happens by itself. Of several that are due at the same moment, the smaller goes
/// first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Timer {
    /// The lease of a message ends.
    Lease(QueueId, Offset),
    /// The delay of a message ends.
    Delay(QueueId, Offset),
    /// A session did not come back.
    Grace(SessionId),
    /// A consumer is not kept free any longer.
    KeptFree(QueueId),
    /// A queue that grants no faster than it may has a delivery again.
    Rate(QueueId),
}

impl Model {
    pub(super) fn fire_timers(&mut self) {
        let mut fired = 0;
        while let Some(timer) = self.next_due() {
            if fired >= limits::EXPIRIES_PER_ENTRY_MAX {
                self.reached("more was due than one entry may fire");
                break;
            }
            if let Timer::Lease(queue, offset) = timer
                && self.renew_bound(queue, offset)
            {
                continue;
            }
            let most = limits::EXPIRIES_PER_ENTRY_MAX - fired;
            fired += self.fire(timer, most).max(1);
            self.deal_everywhere();
        }
        while let Some((_, queue, offset)) = self.next_scheduled() {
            if fired >= limits::EXPIRIES_PER_ENTRY_MAX {
                self.reached("more had waited for its time than one entry may let go");
                break;
            }
            self.reached("time has come");
            self.end_wait(queue, offset);
            self.came_at_last(queue);
            self.deal_everywhere();
            fired += 1;
        }
        while let Some((queue, offset)) = self.next_parked() {
            if fired >= limits::EXPIRIES_PER_ENTRY_MAX {
                self.reached("more was parked than one entry may move");
                break;
            }
            self.unpark(queue, offset);
            self.deal_everywhere();
            fired += 1;
        }
        while fired < limits::EXPIRIES_PER_ENTRY_MAX
            && let Some(queue) = self.next_unused()
        {
            // What is left of it, and others, wait for the next entry.
            fired += self.end_unused(queue).max(1);
            self.deal_everywhere();
        }
        self.end_idle_producers();
    }

    fn next_due(&self) -> Option<Timer> {
        let now = self.lease_now;
        let all = self.timers().filter(|(due, _)| *due <= now);
        all.min().map(|(_, timer)| timer)
    }

    /// The queue whose time to end has been over for the longest.
    fn next_unused(&self) -> Option<QueueId> {
        let all = self.queues.values();
        let all = all.filter_map(|q| Some((self.unused_at(q)?, q.id)));
        let over = all.filter(|(end, _)| *end <= self.lease_now);
        over.min().map(|(_, id)| id)
    }

    /// When the next timer is due; now, if that has passed or something is left to do.
    pub fn next_deadline(&self) -> Option<LeaseTime> {
        let goes_on = self.queues.keys().any(|id| self.left_to_hand_out(*id) == 0);
        let goes_on = goes_on || self.next_unbound().is_some();
        if self.next_parked().is_some() || self.has_to_shed() || goes_on {
            return Some(self.lease_now);
        }
        let left_ms = |at: WallTime| at.0.saturating_sub(self.wall_now.0);
        let on_the_wall = self
            .next_time()
            .map(|at| self.lease_now.plus_ms(left_ms(at)));
        let timers = self
            .timers()
            .map(|(due, _)| due)
            .filter(|due| *due != LeaseTime::NEVER);
        let unused = self.queues.values().filter_map(|q| self.unused_at(q));
        let others = on_the_wall.into_iter().chain(self.next_window_end());
        let others = others.chain(self.next_group_timer().map(|(due, ..)| due));
        let others = others.chain(self.open_transactions().first().map(|(due, _)| *due));
        let next = timers.chain(unused).chain(others).min();
        next.map(|due| due.max(self.lease_now))
    }

    fn timers(&self) -> impl Iterator<Item = (LeaseTime, Timer)> {
        let messages = self.queues.values().flat_map(|queue| {
            queue.messages.iter().filter_map(|m| match m.phase {
                Phase::Leased { deadline, .. } => {
                    Some((deadline, Timer::Lease(queue.id, m.offset)))
                }
                Phase::Delayed { due } => Some((due, Timer::Delay(queue.id, m.offset))),
                Phase::Ready | Phase::Scheduled { .. } | Phase::Parked { .. } => None,
            })
        });
        let graces = self.sessions.iter();
        let graces = graces.filter_map(|(id, s)| Some((s.grace?, Timer::Grace(*id))));
        let kept_free = self.queues.values().filter(|q| q.kept_free.is_some());
        let kept_free = kept_free.filter_map(|q| Some((q.kept_free_until?, Timer::KeptFree(q.id))));
        let slow = self.queues.values();
        let slow = slow.filter_map(|q| Some((q.slowed_until?, Timer::Rate(q.id))));
        messages.chain(graces).chain(kept_free).chain(slow)
    }

    /// Fires a timer; how many messages that was.
    fn fire(&mut self, timer: Timer, most: usize) -> usize {
        match timer {
            Timer::Lease(queue, offset) => {
                if self.wait_for_reserved(queue, offset) {
                    return 1;
                }
                self.reached("lease expired");
                let recalled = self.recall(queue, offset);
                let message = self.queues[&queue].message(offset).expect("just listed");
                let (holder, fence) = (message.holder(), message.fence);
                if let Some(session) = holder {
                    self.tell_lost_one(session, offset);
                }
                self.queue_mut(queue).tally.leases_expired += 1;
                self.fail(
                    queue,
                    offset,
                    (FailureKind::LeaseExpired, &None),
                    None,
                    None,
                );
                self.end_lease(queue, holder);
                self.line_up(holder);
                if let (Some(session), Some(fence), true) = (holder, fence, self.is_careful()) {
                    self.lapse(session, fence);
                    self.hand_over(queue, session);
                }
                return 1 + recalled;
            }
            Timer::Delay(queue, offset) => {
                self.reached("delay ended");
                self.make_ready(queue, offset);
                self.came_at_last(queue);
            }
            Timer::Grace(session) => return self.end_grace(session, most),
            Timer::KeptFree(queue) => {
                self.reached("kept free in vain");
                let until = self.queues[&queue].kept_free_until;
                self.keep_none_free(queue);
                self.queue_mut(queue).kept_free_until = until;
            }
            Timer::Rate(queue) => {
                self.reached("a delivery that its rate allows again");
                let queue = self.queue_mut(queue);
                queue.slowed_until = None;
                queue.became_ready = true;
            }
        }
        1
    }
}
