//! `EndLeases`.

use alloc::vec::Vec;

use super::Answer;
use crate::command::{EndLeases, Holder};
use crate::context::ApplyContext;
use crate::data::id::{Offset, QueueId};
use crate::data::limits;
use crate::data::outcome::Outcome;
use crate::data::version::CAREFUL_DELIVERY;
use crate::queue::Queue;
use crate::state::State;

impl State {
    pub(super) fn end_leases_of(&mut self, command: &EndLeases) -> Answer {
        let id = self.find_consumed(&command.namespace, &command.queue)?;
        let (messages, more) = self.end_leases_below(id, command.holder.as_ref(), Offset(u64::MAX));
        Ok(Outcome::LeasesEnded { messages, more })
    }

    /// Ends the leases of `holder` (or of everyone) below an offset, up to one command's limit. Returns how many, and whether some remain.
    pub(super) fn end_leases_below(
        &mut self,
        id: QueueId,
        holder: Option<&Holder>,
        below: Offset,
    ) -> (u64, bool) {
        let held = |state: &Self| {
            let queue = state.queues.get(&id);
            let mut held =
                queue.map_or_else(Vec::new, |queue| queue.held_by(holder, &state.context));
            held.retain(|(first, _)| *first < below);
            held
        };
        let mut messages = 0;
        for (first, count) in held(self) {
            let left = (limits::LEASES_ENDED_MAX as u64).saturating_sub(messages);
            let end = first.plus(left.min(count.into())).min(below);
            messages += self.take_from_holder(id, first, end, left) as u64;
        }
        // List the leases afresh to see if any remain, since ending a lease also ends the later leases of its key.
        (messages, !held(self).is_empty())
    }

    /// Ends the leases in `first..end`, and the later leases of their keys, until `enough` have ended. Returns how many ended.
    /// The messages return to the queue, and these deliveries are not counted.
    fn take_from_holder(&mut self, id: QueueId, first: Offset, end: Offset, enough: u64) -> usize {
        let (mut at, mut ended) = (first, 0);
        while (ended as u64) < enough
            && let Some(next) = self.recall_for(id, at, end, None)
            && let Some((queue, context)) = self.change(id)
            && let Some(lease) = queue.end_leases(next.start, next.first, next.count, context)
        {
            if let Some(holder) = lease.session
                && context.has(CAREFUL_DELIVERY)
            {
                queue.group.note_lapse(holder, &lease, context);
            }
            queue.take_back(next.first, &lease, 0, context);
            self.tell_holder_lost(id, next.first, &lease);
            (at, ended) = (next.end(), ended + next.with_recalled());
        }
        ended
    }
}

impl Queue {
    /// The leases of `holder` (or of everyone) as (first offset, count), in queue order. Cut off just above what one command can end.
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
