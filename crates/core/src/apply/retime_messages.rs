//! `RetimeMessages`.

use super::{Answer, check_places};
use crate::command::RetimeMessages;
use crate::context::ApplyContext;
use crate::data::id::{Offset, WallTime};
use crate::data::outcome::Outcome;
use crate::queue::Queue;
use crate::state::State;

impl State {
    pub(super) fn retime_messages(&mut self, command: &RetimeMessages) -> Answer {
        check_places("count", command.count as usize)?;
        let id = self.find_work_queue(&command.namespace, &command.queue)?.id;
        if let Some((queue, context)) = self.change(id) {
            let next_offset = context.messages[queue.source].next_offset;
            let end = next_offset.min(command.first.plus(command.count.into()));
            for at in (command.first.0..end.0).map(Offset) {
                if let Some(expiry) = queue.retimed(at, command.raised_from_ms, context) {
                    context.messages.remove_expiry(queue.source, at, at.plus(1));
                    context.messages.set_expiry(queue.source, at, 1, expiry);
                }
            }
            // Wake any waiting `Receive`: it got nothing while the queue had expired messages.
            queue.group.became_ready = true;
        }
        Ok(Outcome::Done)
    }
}

impl Queue {
    /// The new expiry of the message at `at`; `None` if there is no message, or it keeps its expiry.
    fn retimed(
        &self,
        at: Offset,
        raised_from_ms: Option<u64>,
        context: &ApplyContext,
    ) -> Option<WallTime> {
        let store = &context.messages;
        let message = self
            .has_offset(store, at)
            .then(|| self.message(store, at))??;
        let first_ready = self.group.scheduled.get(at).unwrap_or(message.published_at);
        // The time of a redrive is not stored.
        let moved = self
            .history(store, at)
            .and_then(|history| match history.redriven_by {
                Some(_) => Some(context.wall_now),
                None => history.deaths.last().map(|death| death.last_time),
            });
        let new = self.expires_at(None, moved.unwrap_or(first_ready))?;
        let old = store[self.source].expires_at(at);
        let changes = match raised_from_ms {
            Some(ms) => old.is_some_and(|old| (first_ready.plus_ms(ms)..new).contains(&old)),
            None => old.is_none_or(|old| old > new),
        };
        changes.then_some(new)
    }
}
