//! Messages that leave the middle of a stream. Each leaves the stream's list and every group at once, and a gap is just an offset without one.

use ticketrail_core::command::{NoteCompaction, RecordRange, RemovalCause, RemoveRecords};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::row::Counters;
use ticketrail_core::{Offset, QueueId, limits};

use super::state::{Model, Queue};
use super::{Answer, normal::invalid};

impl Model {
    pub(super) fn remove_records(&mut self, c: &RemoveRecords) -> Answer {
        check_ranges(&c.ranges)?;
        let (id, removable) = (c.stream, self.removable(c));
        let offsets = removable.as_deref().unwrap_or_default();
        for offset in offsets {
            self.remove_record(id, *offset, c.cause);
        }
        if !offsets.is_empty() {
            self.queue_mut(id).became_ready = true;
            self.cut(id);
        }
        if removable.is_some() && c.cause == RemovalCause::Retention {
            for range in &c.ranges {
                self.trim_partition(id, range.partition, end_of(range));
            }
            self.cut_first_gap(id);
        }
        Ok(Outcome::Purged {
            messages: offsets.len() as u64,
            rest: None,
        })
    }

    /// The stream's offsets of the messages that the command removes; none if it does nothing at all.
    pub(super) fn removable(&self, c: &RemoveRecords) -> Option<Vec<Offset>> {
        let queue = self.queues.get(&c.stream)?;
        let (stream, settings) = (queue.stream.as_ref()?, &queue.settings);
        let age_ms = match c.cause {
            RemovalCause::Compaction if settings.compact => settings.min_compaction_lag_ms,
            RemovalCause::Retention if settings.max_partition_bytes.is_some() => None,
            _ => return None,
        };
        let groups = self.groups_of(c.stream);
        let is_unfinished = |at| groups.iter().any(|id| self.queues[id].has_reached(at));
        let named = c.ranges.iter();
        let named = named.flat_map(|it| stream.records(it.partition, it.offset..end_of(it)));
        let old = named.filter(|(_, m)| m.has_age(age_ms.unwrap_or(0), self.wall_now));
        let offsets = old.map(|(_, m)| m.offset);
        let free = offsets.filter(|at| *at < stream.readable_end() && !is_unfinished(*at));
        Some(free.collect())
    }

    fn remove_record(&mut self, id: QueueId, offset: Offset, cause: RemovalCause) {
        let count = |tally: &mut Counters| match cause {
            RemovalCause::Compaction => tally.compacted += 1,
            RemovalCause::Retention => tally.cut += 1,
        };
        let stream = self.stream_mut(id);
        stream.kept.retain(|m| m.offset != offset);
        if stream.deleted.remove(&offset) {
            self.reached("deleted message removed");
        } else {
            count(&mut self.queue_mut(id).tally);
            self.reached(match cause {
                RemovalCause::Compaction => "removed by compaction",
                RemovalCause::Retention => "removed from a large partition",
            });
        }
        for group in self.groups_of(id) {
            let queue = self.queue_mut(group);
            if queue.message(offset).is_some() {
                queue.take(offset);
                queue.pass_gap();
                count(&mut queue.tally);
                self.reached("removed before a group read it");
            }
        }
    }

    fn cut_first_gap(&mut self, id: QueueId) {
        let stream = self.stream_mut(id);
        let next = stream.find(|_| true);
        if std::mem::replace(&mut stream.first, next) < next {
            self.reached("gap cut");
        }
        self.cut_deleted(id);
    }

    pub(super) fn note_compaction(&mut self, c: &NoteCompaction) -> Outcome {
        let queue = self.queues.get_mut(&c.stream);
        let Some(stream) = queue.and_then(|queue| queue.stream.as_mut()) else {
            return Outcome::Done;
        };
        let below = c.below.min(stream.readable_end());
        let done = &mut stream.compacted;
        done.below = done.below.max(below);
        done.at = Some(self.wall_now);
        if done.revisit.map(|(_, since)| since) == c.revisited {
            done.revisit = None;
        }
        if done.revisit.is_none() && c.has_leftovers {
            done.revisit = Some((done.below, self.wall_now));
        }
        Outcome::Done
    }
}

impl Queue {
    /// Whether a group has this message before its position.
    pub(super) fn has_reached(&self, offset: Offset) -> bool {
        self.group.is_some_and(|group| offset < group.position) && self.message(offset).is_some()
    }

    /// A group's position moves to its next message, or to the readable end.
    pub(super) fn pass_gap(&mut self) {
        if let Some(group) = &mut self.group {
            let next = self.messages.iter().find(|m| m.offset >= group.position);
            group.position = next.map_or(Offset(self.next_offset), |m| m.offset);
        }
    }
}

pub(super) fn check_ranges(ranges: &[RecordRange]) -> Result<(), Rejection> {
    let ascend = ranges.windows(2).all(|two| {
        two[0].partition < two[1].partition
            || two[0].partition == two[1].partition && end_of(&two[0]) <= two[1].offset
    });
    let offsets: u64 = ranges.iter().map(|it| u64::from(it.count)).sum();
    let is_valid = (1..=limits::REMOVED_RANGES_MAX).contains(&ranges.len())
        && ranges.iter().all(|it| it.count > 0)
        && offsets <= limits::REMOVED_RECORDS_MAX.into();
    match ascend && is_valid {
        true => Ok(()),
        false => Err(invalid("ranges")),
    }
}

fn end_of(range: &RecordRange) -> u64 {
    range.offset.saturating_add(range.count.into())
}
