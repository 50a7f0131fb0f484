//! `TrimList`, `TrimStream` and `DeleteFromStream`. The tests are in `stories/lists.rs`.

use alloc::vec::Vec;

use super::{Answer, check, check_places};
use crate::command::{DeleteFromStream, Keep, TrimList, TrimStream};
use crate::data::limits::TRIMMED_PER_COMMAND_MAX;
use crate::data::outcome::Outcome;
use crate::data::places::End;
use crate::queue::places::ALL_OFFSETS;
use crate::state::State;

impl State {
    pub(super) fn trim_list(&mut self, command: &TrimList) -> Answer {
        let queue = self.find_work_queue(&command.namespace, &command.queue)?;
        let length = queue.group.ready.len();
        let places = command.kept(length);
        let messages = length - (places.end - places.start);
        let is_in_bounds = messages <= TRIMMED_PER_COMMAND_MAX || self.context.is_admitted;
        check(is_in_bounds, "start", "remove at most 100,000 elements")?;
        let (kept, mut ranges) = (queue.offsets_at(places), Vec::new());
        for (side, kept) in [End::Left, End::Right].into_iter().zip(kept) {
            for offsets in [ALL_OFFSETS.start..kept.start, kept.end..ALL_OFFSETS.end] {
                ranges.extend(queue.ready_in(side, offsets, false));
            }
        }
        ranges.sort_unstable_by_key(|range| range.start);
        if let Some((queue, context)) = self.change(queue.id) {
            for mut range in ranges {
                // A message with a key changes the state of the one behind it, so a range may go in parts.
                while !range.is_empty() && context.broken.is_none() {
                    let count = queue.purge_part(range.start, range.end, true, context);
                    range.start = range.start.plus(count);
                }
            }
            queue.counters.purged = queue.counters.purged.saturating_add(messages);
        }
        Ok(counted(messages))
    }

    pub(super) fn trim_stream(&mut self, command: &TrimStream) -> Answer {
        let (id, kept) = self.find_kept(&command.namespace, &command.stream)?;
        let stream = &self.context.messages[kept];
        let count = match command.keep {
            Keep::Newest(count) => stream.readable().saturating_sub(count),
            Keep::From(place) => stream.undeleted_below(stream.offset_from(place)),
        };
        let below = stream.offset_behind(count.min(command.limit));
        let changed = self.change(id);
        let messages = changed.map(|(queue, context)| queue.purge_below(below, context));
        Ok(counted(messages.unwrap_or(0)))
    }

    pub(super) fn delete_from_stream(&mut self, command: &DeleteFromStream) -> Answer {
        check_places("messages", command.messages.len())?;
        let (id, kept) = self.find_kept(&command.namespace, &command.stream)?;
        let mut messages = 0;
        if let Some((queue, context)) = self.change(id) {
            for at in &command.messages {
                messages += u64::from(context.messages[kept].delete(*at));
            }
            queue.counters.moved = queue.counters.moved.saturating_add(messages);
            queue.purge_below(context.messages[kept].first_offset, context);
        }
        Ok(counted(messages))
    }
}

/// The answer that is only a number of messages.
pub(super) fn counted(messages: u64) -> Outcome {
    let rest = None;
    Outcome::Purged { messages, rest }
}
