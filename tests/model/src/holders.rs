//! Who holds what, and how an operator ends that.

use ticketrail_core::command::{EndLeases, Holder};
use ticketrail_core::outcome::Outcome;
use ticketrail_core::{HolderView, LeaseTime, Offset, QueueId, limits};

use super::Answer;
use super::state::{Attempt, Message, Model, Phase, Queue};

impl Model {
    pub(super) fn end_leases(&mut self, c: &EndLeases) -> Answer {
        let queue = self.need_queue(&c.namespace, &c.queue)?;
        queue.need_leases()?;
        let held = queue.messages.iter().filter(|m| {
            let is_held = matches!(m.phase, Phase::Leased { .. });
            is_held && (c.holder.is_none() || queue.who_holds(m) == c.holder)
        });
        let (messages, more) = self.take_from_holders(queue.id, held.map(|m| m.offset).collect());
        Ok(Outcome::LeasesEnded { messages, more })
    }

    /// Ends as many of these leases as one command may. Returns how many, and whether some remain.
    pub(super) fn take_from_holders(&mut self, id: QueueId, held: Vec<Offset>) -> (u64, bool) {
        let (mut ended, mut more) = (0, false);
        for offset in held {
            let Some(message) = self.queues[&id].message(offset).filter(|m| m.is_leased()) else {
                continue;
            };
            let (holder, fence) = (message.holder(), message.fence);
            if ended >= limits::LEASES_ENDED_MAX {
                self.reached("more leases than an operator ends at once");
                more = true;
                break;
            }
            self.reached("lease ended by an operator");
            ended += 1 + self.recall(id, offset);
            if let Some(session) = holder {
                self.tell_lost_one(session, offset);
            }
            self.release(id, offset, 0);
            self.end_lease(id, holder);
            self.line_up(holder);
            if let (Some(session), Some(fence), true) = (holder, fence, self.is_careful()) {
                self.lapse(session, fence);
                self.hand_over(id, session);
            }
        }
        (ended as u64, more)
    }

    /// Version 1 forgets an attempt after its time even while something is held that it got.
    pub(super) fn forget_attempts(&mut self) {
        if self.is_careful() {
            return;
        }
        let now = self.lease_now;
        for queue in self.queues.values_mut() {
            let is_known = |a: &Attempt| now < a.at.plus_ms(limits::ATTEMPT_MEMORY_MS);
            queue.attempts.retain(is_known);
        }
    }

    /// Who holds messages of a queue, as operators see it.
    pub(super) fn holders(&self, queue: &Queue) -> Vec<HolderView> {
        let mut holders: Vec<HolderView> = Vec::new();
        for message in &queue.messages {
            let Phase::Leased { deadline, .. } = message.phase else {
                continue;
            };
            let holder = queue.who_holds(message);
            let client = match &holder {
                Some(Holder::Session(id)) => self.sessions[id].client,
                Some(Holder::Attempt(id)) => {
                    let mut attempts = queue.attempts.iter();
                    attempts.find(|a| a.id == *id).and_then(|a| a.client)
                }
                None => None,
            };
            let named = message.holder().and_then(|id| self.named.get(&id));
            let known = holders.iter().position(|there| there.holder == holder);
            let place = known.unwrap_or_else(|| {
                holders.push(HolderView {
                    holder,
                    name: named.map(|named| named.name.clone()),
                    client,
                    messages: 0,
                    since: None,
                    until: LeaseTime(0),
                });
                holders.len() - 1
            });
            let view = &mut holders[place];
            view.messages += 1;
            view.since = view.since.into_iter().chain(message.granted_at).min();
            view.until = view.until.max(deadline);
        }
        holders
    }
}

impl Queue {
    /// Who holds a message that is leased; none if that was an attempt to receive that is forgotten.
    fn who_holds(&self, message: &Message) -> Option<Holder> {
        if let Some(session) = message.holder() {
            return Some(Holder::Session(session));
        }
        let got = |a: &&Attempt| {
            a.leases
                .contains(&(message.offset, message.fence.unwrap_or_default()))
        };
        let attempt = self.attempts.iter().find(got)?;
        Some(Holder::Attempt(attempt.id.clone()))
    }
}
