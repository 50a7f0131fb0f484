//! Counts the live messages and their bytes per bucket of log indexes, and records the messages that move between queues during a
//! survey (a scan for live bodies). A message that is in several queues counts once, until it has left all of them.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use crate::collections::spans::Spans;
use crate::data::id::{BodyRef, MessageId, Offset, saturating_u32};
use crate::data::limits;
use crate::data::row::share;
use crate::data::view::LiveBodies;
use crate::messages::runs::EntryPart;

/// The number and bytes of live messages for each bucket of log indexes.
#[derive(Default)]
pub(crate) struct LiveCounts {
    buckets: BTreeMap<u64, LiveBodies>,
    /// The number of queues that contain each shared message, by message id.
    copies: Spans<u32>,
    /// The bodies of the messages that moved between queues since the survey began; `None` if no survey is running, or too many moved.
    moved: Option<Vec<BodyRef>>,
}

impl LiveCounts {
    /// Counts messages that were added to a queue.
    pub(crate) fn add(&mut self, part: &EntryPart) {
        match part.shared {
            None => self.count(part.index, part.messages, part.bytes),
            Some(first) => self.change_copies(part, first, |copies| copies.saturating_add(1)),
        }
    }

    /// Stops counting messages that a queue has removed.
    pub(crate) fn sub(&mut self, part: &EntryPart) {
        match part.shared {
            None => self.uncount(part.index, part.messages, part.bytes),
            Some(first) => self.change_copies(part, first, |copies| copies.saturating_sub(1)),
        }
    }

    /// Updates how many queues have these messages. The live counts change only with the first copy and the last.
    fn change_copies(&mut self, part: &EntryPart, first: MessageId, change: fn(u32) -> u32) {
        let first = first.0;
        let end = first.saturating_add(part.messages);
        let bytes_before = |at: u64| share(part.bytes, at.saturating_sub(first), part.messages);
        let mut at = first;
        while at < end {
            let (copies, Offset(stop)) = self.copies.alike(Offset(at), Offset(end));
            let copies = copies.unwrap_or(0);
            let changed = change(copies);
            if copies > 0 {
                self.copies.remove(Offset(at), Offset(stop));
            }
            if changed > 0 {
                self.copies.insert(Offset(at), stop - at, changed);
            }
            let bytes = bytes_before(stop).saturating_sub(bytes_before(at));
            match (copies, changed) {
                (0, 1..) => self.count(part.index, stop - at, bytes),
                (1.., 0) => self.uncount(part.index, stop - at, bytes),
                _ => {}
            }
            at = stop;
        }
    }

    /// Returns (how many queues contain message `first`, how many consecutive ids from `first` share that count, up to `max`).
    pub(crate) fn copies(&self, first: MessageId, max: u32) -> (u32, u32) {
        match self.copies.at_or_after(Offset(first.0)) {
            Some((at, span)) if at.0 == first.0 => {
                (span.value, saturating_u32(span.count).min(max))
            }
            _ => (1, max),
        }
    }

    fn count(&mut self, index: u64, messages: u64, bytes: u64) {
        let bucket = index / limits::BODY_BUCKET_INDEXES;
        let live = self.buckets.entry(bucket).or_default();
        live.messages = live.messages.saturating_add(messages);
        live.bytes = live.bytes.saturating_add(bytes);
    }

    fn uncount(&mut self, index: u64, messages: u64, bytes: u64) {
        let bucket = index / limits::BODY_BUCKET_INDEXES;
        if let Some(live) = self.buckets.get_mut(&bucket) {
            live.messages = live.messages.saturating_sub(messages);
            live.bytes = live.bytes.saturating_sub(bytes);
            if live.messages == 0 {
                self.buckets.remove(&bucket);
            }
        }
    }

    /// Counts the live messages in a limited number of buckets of an index range. Also returns where to continue.
    pub(crate) fn live_in(
        &self,
        first_index: u64,
        last_index: u64,
        buckets_max: usize,
    ) -> (LiveBodies, Option<u64>) {
        let mut sum = LiveBodies::default();
        if first_index > last_index {
            return (sum, None);
        }
        let first = first_index / limits::BODY_BUCKET_INDEXES;
        let last = last_index / limits::BODY_BUCKET_INDEXES;
        let mut buckets = self.buckets.range(first..=last);
        for (_, live) in buckets.by_ref().take(buckets_max) {
            sum.messages = sum.messages.saturating_add(live.messages);
            sum.bytes = sum.bytes.saturating_add(live.bytes);
        }
        let next = buckets.next();
        let next = next.map(|(bucket, _)| bucket.saturating_mul(limits::BODY_BUCKET_INDEXES));
        (sum, next)
    }

    /// Starts recording the messages that move between queues.
    pub(crate) fn watch_moves(&mut self) {
        self.moved = Some(Vec::new());
    }

    /// Records that a message moved between queues, if moves are being watched.
    pub(crate) fn note_move(&mut self, body: BodyRef) {
        if let Some(moved) = &mut self.moved {
            moved.push(body);
            if moved.len() > limits::SURVEY_MOVES_MAX {
                self.moved = None;
            }
        }
    }

    /// Takes the bodies of the messages that moved; `None` if moves were not watched the whole time.
    pub(crate) fn take_moves(&mut self) -> Option<Vec<BodyRef>> {
        self.moved.take()
    }

    pub(crate) fn any_live(&self, first_index: u64, last_index: u64) -> bool {
        let first = first_index / limits::BODY_BUCKET_INDEXES;
        let last = last_index / limits::BODY_BUCKET_INDEXES;
        first_index <= last_index && self.buckets.range(first..=last).next().is_some()
    }

    /// The first and last index of each run of buckets with live messages, ascending.
    pub(crate) fn live_runs(&self) -> Vec<(u64, u64)> {
        let mut runs: Vec<(u64, u64)> = Vec::new();
        for bucket in self.buckets.keys() {
            let first = bucket.saturating_mul(limits::BODY_BUCKET_INDEXES);
            let last = first.saturating_add(limits::BODY_BUCKET_INDEXES - 1);
            match runs.last_mut() {
                Some((_, end)) if *end != u64::MAX && *end + 1 == first => *end = last,
                _ => runs.push((first, last)),
            }
        }
        runs
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::id::Position;

    fn part(index: u64, messages: u64, bytes: u64) -> EntryPart {
        EntryPart {
            index,
            messages,
            bytes,
            shared: None,
        }
    }

    #[test]
    fn what_several_queues_have_counts_once_until_the_last_one_is_done() {
        let shared = |first, messages| EntryPart {
            shared: Some(MessageId(first)),
            ..part(7, messages, 10 * messages)
        };
        let mut bodies = LiveCounts::default();
        let live = |bodies: &LiveCounts| {
            let (live, _) = bodies.live_in(0, 100, usize::MAX);
            (live.messages, live.bytes)
        };
        for _ in 0..3 {
            bodies.add(&shared(100, 10));
        }
        assert_eq!(live(&bodies), (10, 100));
        assert_eq!(bodies.copies(MessageId(105), 9), (3, 5));
        bodies.sub(&shared(100, 10));
        bodies.sub(&shared(100, 4));
        bodies.sub(&shared(102, 8));
        assert_eq!(live(&bodies), (8, 80));
        bodies.sub(&shared(100, 2));
        bodies.sub(&shared(104, 6));
        assert!(!bodies.any_live(0, 100));
        assert_eq!(bodies.copies.len(), 0);
    }

    #[test]
    fn bodies_live_as_long_as_a_message_refers_to_them() {
        let mut bodies = LiveCounts::default();
        bodies.add(&part(100, 3, 30));
        bodies.add(&part(101, 1, 5));
        assert!(bodies.any_live(90, 110));
        assert!(!bodies.any_live(0, 63));
        assert!(!bodies.any_live(110, 90));
        let live = LiveBodies {
            messages: 4,
            bytes: 35,
        };
        assert_eq!(bodies.live_in(0, u64::MAX, usize::MAX), (live, None));
        bodies.sub(&part(100, 3, 30));
        assert!(bodies.any_live(64, 127));
        bodies.sub(&part(101, 1, 5));
        assert!(!bodies.any_live(0, u64::MAX));
        assert!(bodies.live_runs().is_empty());
    }

    #[test]
    fn live_bodies_are_counted_a_few_buckets_at_a_time() {
        let mut bodies = LiveCounts::default();
        for index in [5, 64, 700] {
            bodies.add(&part(index, 1, 10));
        }
        let of = |messages| LiveBodies {
            messages,
            bytes: 10 * messages,
        };
        assert_eq!(bodies.live_in(0, 1_000, 2), (of(2), Some(640)));
        assert_eq!(bodies.live_in(640, 1_000, 2), (of(1), None));
        assert_eq!(bodies.live_in(0, 100, 2), (of(2), None));
    }

    #[test]
    fn neighbouring_buckets_are_one_run() {
        let mut bodies = LiveCounts::default();
        for index in [5, 64, 100, 700, u64::MAX] {
            bodies.add(&part(index, 1, 1));
        }
        let last = (u64::MAX - 63, u64::MAX);
        assert_eq!(bodies.live_runs(), [(0, 127), (640, 703), last]);
    }

    #[test]
    fn a_survey_that_misses_moves_says_so() {
        let body = BodyRef {
            position: Position { index: 1, place: 0 },
            item: 0,
        };
        let mut bodies = LiveCounts::default();
        bodies.note_move(body);
        assert_eq!(bodies.take_moves(), None);
        bodies.watch_moves();
        for _ in 0..limits::SURVEY_MOVES_MAX {
            bodies.note_move(body);
        }
        assert_eq!(
            bodies.take_moves().map(|moved| moved.len()),
            Some(limits::SURVEY_MOVES_MAX)
        );
        bodies.watch_moves();
        for _ in 0..=limits::SURVEY_MOVES_MAX {
            bodies.note_move(body);
        }
        assert_eq!(bodies.take_moves(), None);
    }
}
