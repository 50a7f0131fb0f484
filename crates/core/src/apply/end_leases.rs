//! `EndLeases`.

use alloc::vec::Vec;

use super::Answer;
use crate::command::{EndLeases, Holder};
use crate::context::ApplyContext;
use crate::data::id::{Offset, QueueId, saturating_u32};
use crate::data::limits;
use crate::data::outcome::Outcome;
use crate::data::version::CAREFUL_DELIVERY;
use crate::queue::Queue;
use crate::state::State;

impl State {
    pub(super) fn end_leases_of(&mut self, command: &EndLeases) -> Answer {
        let id = self.find_queue(&command.namespace, &command.queue)?;
        let (queue, holder) = (self.queues.get(&id), command.holder.as_ref());
        let held = queue.map_or_else(Vec::new, |queue| queue.held_by(holder, &self.context));
        let mut left = limits::LEASES_ENDED_MAX as u64;
        let mut more = false;
        for (first, count) in held {
            let some = saturating_u32(left.min(u64::from(count)));
            more |= some < count;
            if some > 0 {
                self.take_from_holder(id, first, some);
                left -= u64::from(some);
            }
        }
        let messages = limits::LEASES_ENDED_MAX as u64 - left;
        Ok(Outcome::LeasesEnded { messages, more })
    }

    /// Ends neighbouring leases of one range. The messages go back, not counted.
    fn take_from_holder(&mut self, id: QueueId, first: Offset, count: u32) {
        let Some((queue, context)) = self.change(id) else {
            return;
        };
        let Some(start) = queue.group.lease_of(first).map(|(start, _)| *start) else {
            return;
        };
        let Some(lease) = queue.end_leases(start, first, count, context) else {
            return;
        };
        if let Some(holder) = lease.session
            && context.has(CAREFUL_DELIVERY)
        {
            queue.group.note_lapse(holder, &lease, context);
        }
        queue.take_back(first, &lease, 0, context);
        if let Some(holder) = lease.session
            && let Some(owner) = context.sessions.get(&holder).map(|s| s.row.owner)
        {
            self.tell_lost(holder, owner, id, first, count);
        }
    }
}

impl Queue {
    /// Neighbouring leases of a holder, or of everybody, in the order of the queue: all, or more than one command ends.
    fn held_by(&self, holder: Option<&Holder>, context: &ApplyContext) -> Vec<(Offset, u32)> {
        let group = &self.group;
        let most = limits::LEASES_ENDED_MAX + 1;
        match holder {
            None => {
                let leases = group.leases.iter();
                let held = leases.map(|(first, lease)| (*first, lease.count));
                held.take(most).collect()
            }
            Some(Holder::Session(id)) => {
                let session = context.sessions.get(id);
                let session = session.filter(|session| session.row.queue == self.id);
                let leases = session.into_iter().flat_map(|session| &session.leases);
                let held =
                    leases.filter_map(|first| Some((*first, group.leases.get(first)?.count)));
                held.take(most).collect()
            }
            Some(Holder::Attempt(id)) => {
                let number = group.attempts_by_id.get(id);
                let attempt = number.and_then(|number| group.attempts.get(number));
                let mut held = Vec::new();
                if let Some(attempt) = attempt {
                    group.each_held(attempt, |first, part| held.push((first, part.count)));
                }
                held.sort_unstable();
                held.truncate(most);
                held
            }
        }
    }
}
