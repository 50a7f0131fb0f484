//! `RemoveRecords` and `NoteCompaction`. The tests are in `stories/compaction.rs`.

use alloc::vec::Vec;

use super::trim::counted;
use super::{Answer, check};
use crate::command::{NoteCompaction, RecordRange, RemovalCause, RemoveRecords};
use crate::data::id::{Offset, QueueId};
use crate::data::limits::{REMOVED_RANGES_MAX, REMOVED_RECORDS_MAX};
use crate::data::outcome::Outcome;
use crate::data::row::Counters;
use crate::messages::gaps::PiecePart;
use crate::messages::store::Source;
use crate::state::State;

impl State {
    pub(super) fn remove_records(&mut self, command: &RemoveRecords) -> Answer {
        let (id, ranges) = (command.stream, &command.ranges);
        let follows = |one: &RecordRange, next: &RecordRange| {
            (one.partition, end_of(one)) <= (next.partition, next.offset)
        };
        let offsets = ranges.iter().map(|range| u64::from(range.count));
        check(
            (1..=REMOVED_RANGES_MAX).contains(&ranges.len())
                && ranges.is_sorted_by(follows)
                && offsets.clone().all(|count| count > 0)
                && offsets.sum::<u64>() <= REMOVED_RECORDS_MAX.into(),
            "ranges",
            "be 1 to 2,000 that ascend, with up to 50,000 offsets",
        )?;
        let Some((kept, parts)) = self.removable(command) else {
            return Ok(counted(0));
        };
        let removed = parts.iter().map(|part| part.count).sum();
        let counter: fn(&mut Counters) -> &mut u64 = match command.cause {
            RemovalCause::Compaction => |it| &mut it.compacted,
            RemovalCause::Retention => |it| &mut it.cut,
        };
        let losing = self.groups_that_lose(id, &parts);
        // They must account for the stream as it was before.
        for (group, _) in &losing {
            self.change(*group);
        }
        let Some((stream, context)) = self.change(id) else {
            return Ok(counted(0));
        };
        if removed > 0 {
            match context.messages.remove(kept, parts) {
                Ok(count) => *counter(&mut stream.counters) += count,
                Err(reason) => context.halt(reason),
            }
        }
        for (group, count) in losing {
            // `change` would let the group pass the new gaps before it has counted them.
            if let Some(group) = self.queues.get_mut(&group) {
                *counter(&mut group.counters) += count;
                group.add_gaps(count, &self.context.messages);
            }
        }
        let Some((stream, context)) = self.change(id) else {
            return Ok(counted(removed));
        };
        if removed > 0 {
            stream.note_readable(kept, context);
        }
        if command.cause == RemovalCause::Retention {
            for range in ranges {
                context.messages[kept].trim(range.partition, end_of(range));
            }
            stream.cut_gap(kept, context);
        }
        Ok(counted(removed))
    }

    /// How many messages the command would remove now.
    #[must_use]
    pub fn would_remove(&self, command: &RemoveRecords) -> u64 {
        let parts = self.removable(command).into_iter().flat_map(|it| it.1);
        parts.map(|part| part.count).sum()
    }

    pub(super) fn note_compaction(&mut self, command: &NoteCompaction) -> Outcome {
        let now = self.context.wall_now;
        if let Some(kept) = self.queues.get(&command.stream).and_then(|it| it.kept) {
            let messages = &mut self.context.messages[kept];
            let below = command.below.min(messages.readable_end());
            if let Some(stream) = messages.stream.as_deref_mut() {
                let done = &mut stream.compacted;
                (done.below, done.at) = (done.below.max(below), Some(now));
                done.revisit = done
                    .revisit
                    .filter(|(_, since)| Some(*since) != command.revisited)
                    .or(command.has_leftovers.then_some((done.below, now)));
            }
            self.context.dirty.insert(command.stream);
        }
        Outcome::Done
    }

    /// The messages that the command removes, in the order of their stream; `None` if it does nothing at all.
    fn removable(&self, command: &RemoveRecords) -> Option<(Source, Vec<PiecePart>)> {
        let stream = self.queues.get(&command.stream)?;
        let (kept, settings) = (stream.kept?, &stream.settings);
        let messages = &self.context.messages[kept];
        let end = match command.cause {
            RemovalCause::Compaction if settings.compact => {
                let lag_ms = settings.min_compaction_lag_ms.unwrap_or(0);
                messages.older_than(lag_ms, self.context.wall_now)
            }
            RemovalCause::Retention if settings.max_partition_bytes.is_some() => {
                messages.readable_end()
            }
            _ => return None,
        };
        let named = command.ranges.iter();
        let named = named.flat_map(|it| messages.parts(it.partition, it.offset, end_of(it)));
        let mut parts: Vec<_> = named
            .filter_map(|(_, part)| part.within(messages.first_offset..end))
            .collect();
        parts.sort_unstable_by_key(|part| part.first);
        for group in self.groups_of(command.stream) {
            if group.group.seeking().is_some() {
                return None;
            }
            group.keep_unfinished(&mut parts);
        }
        Some((kept, parts))
    }

    /// The groups that have not reached all of these messages, each with the number that it has not.
    fn groups_that_lose(&self, stream: QueueId, parts: &[PiecePart]) -> Vec<(QueueId, u64)> {
        let sums = parts.iter().rev().scan(0, |sum, part| {
            *sum += part.count;
            Some((part.end(), *sum, part.count))
        });
        let from_the_end: Vec<(Offset, u64, u64)> = sums.collect();
        let losing = self.groups_of(stream).filter_map(|group| {
            let cursor = group.group.cursor_row().filter(|it| !it.has_positions)?;
            let ahead = from_the_end.partition_point(|(end, ..)| *end > cursor.position);
            let (end, sum, count) = from_the_end[ahead.checked_sub(1)?];
            Some((
                group.id,
                sum - count.saturating_sub(end.0 - cursor.position.0),
            ))
        });
        losing.collect()
    }
}

fn end_of(range: &RecordRange) -> u64 {
    range.offset.saturating_add(range.count.into())
}
