//! Counts the live messages and their bytes per bucket of log indexes, and records the messages that move between queues during a
//! survey (a scan for live bodies). A message that is in several queues counts once, until it has left all of them.

use alloc::collections::BTreeMap;
use alloc::collections::btree_map::Entry;
use alloc::vec::Vec;

use crate::collections::spans::Spans;
use crate::data::id::{BodyRef, MessageId, Offset, saturating_u32};
use crate::data::limits;
use crate::data::pages::PageRow;
use crate::data::row::share;
use crate::data::view::LiveBodies;
use crate::messages::runs::EntryPart;

/// The number and bytes of live messages for each bucket of log indexes.
#[derive(Default)]
pub(crate) struct LiveCounts {
    buckets: BTreeMap<u64, Bucket>,
    /// The messages of pages, by the first and the last bucket that may have them. They count as spread evenly over these, and once for each stream.
    paged: BTreeMap<(u64, u64), LiveBodies>,
    pub(crate) pages: u64,
    /// The number of queues that contain each shared message, by message id.
    copies: Spans<u32>,
    /// For each [`Surveyor`], the bodies that moved between queues since its survey began; `None` if none is running, or too many moved.
    moved: [Option<Vec<BodyRef>>; 2],
}

#[derive(Default)]
struct Bucket {
    all: LiveBodies,
    /// Those that are kept by anything but a stream, once for each queue.
    queued: LiveBodies,
}

/// What refers to a body.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeptBy {
    Stream,
    /// Also a stream's delayed messages, corrections, pages and results.
    Queue,
}

/// The task that a survey is for. Each may have one under way.
#[derive(Clone, Copy, Debug)]
pub enum Surveyor {
    /// The compaction of a node's files.
    Compaction,
    /// The archive.
    Archive,
}

impl LiveCounts {
    /// Counts messages that were added to a queue.
    pub(crate) fn add(&mut self, part: &EntryPart, by: KeptBy) {
        let Some(first) = part.shared else {
            let bucket = self.bucket(part.index);
            bucket.all.add(part.messages, part.bytes);
            return bucket.queue(part, by, LiveBodies::add);
        };
        self.change_copies(part, first, |copies| copies.saturating_add(1));
        self.bucket(part.index).queue(part, by, LiveBodies::add);
    }

    /// Stops counting messages that a queue has removed.
    pub(crate) fn sub(&mut self, part: &EntryPart, by: KeptBy) {
        if let Some(first) = part.shared {
            self.change_copies(part, first, |copies| copies.saturating_sub(1));
        }
        let Entry::Occupied(mut bucket) = self.buckets.entry(bucket_of(part.index)) else {
            return;
        };
        if part.shared.is_none() {
            bucket.get_mut().all.sub(part.messages, part.bytes);
        }
        bucket.get_mut().queue(part, by, LiveBodies::sub);
        if bucket.get().all.messages == 0 {
            bucket.remove();
        }
    }

    /// Counts a page's own body, and those of its messages.
    pub(crate) fn add_page(&mut self, row: &PageRow) {
        self.pages += 1;
        self.add(&EntryPart::of_page(&row.stored), KeptBy::Queue);
        for it in &row.bodies {
            let key = (bucket_of(it.first_index), bucket_of(it.last_index));
            self.paged
                .entry(key)
                .or_default()
                .add(it.messages, it.bytes);
        }
    }

    /// Undoes `add_page`.
    pub(crate) fn sub_page(&mut self, row: &PageRow) {
        self.pages -= 1;
        self.sub(&EntryPart::of_page(&row.stored), KeptBy::Queue);
        for it in &row.bodies {
            let key = (bucket_of(it.first_index), bucket_of(it.last_index));
            if let Entry::Occupied(mut sum) = self.paged.entry(key) {
                sum.get_mut().sub(it.messages, it.bytes);
                if sum.get().messages == 0 {
                    sum.remove();
                }
            }
        }
    }

    /// The ranges of buckets with messages of pages that reach into `first..=last`, each cut to that, with its share.
    fn paged_in(&self, first: u64, last: u64) -> impl Iterator<Item = ((u64, u64), LiveBodies)> {
        let near = self
            .paged
            .range((first - first % bucket_of(limits::PAGED_BODIES_INDEXES), 0)..);
        let near = near.take_while(move |((from, _), _)| *from <= last && first <= last);
        near.filter(move |((_, to), _)| *to >= first)
            .map(move |(&(from, to), sum)| {
                let cut = (from.max(first), to.min(last));
                let part = |all| {
                    share(all, cut.1 + 1 - from, to + 1 - from)
                        - share(all, cut.0 - from, to + 1 - from)
                };
                // Where any message may be, at least one counts.
                let (messages, bytes) = (part(sum.messages).max(1), part(sum.bytes));
                (cut, LiveBodies { messages, bytes })
            })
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
                (0, 1..) => self.bucket(part.index).all.add(stop - at, bytes),
                (1.., 0) => self.bucket(part.index).all.sub(stop - at, bytes),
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

    fn bucket(&mut self, index: u64) -> &mut Bucket {
        self.buckets.entry(bucket_of(index)).or_default()
    }

    /// Counts the live messages in a limited number of buckets of an index range. Also returns where to continue.
    pub(crate) fn live_in(
        &self,
        first_index: u64,
        last_index: u64,
        buckets_max: usize,
        streams_from: u64,
    ) -> (LiveBodies, Option<u64>) {
        let mut sum = LiveBodies::default();
        if first_index > last_index {
            return (sum, None);
        }
        let (first, last) = (bucket_of(first_index), bucket_of(last_index));
        let paged = |last| self.paged_in(first.max(bucket_of(streams_from)), last);
        let next = self
            .buckets
            .range(first..=last)
            .nth(buckets_max)
            .map(|(number, _)| *number);
        let next_paged = paged(next.unwrap_or(last))
            .map(|((from, _), _)| from)
            .filter(|from| *from > first);
        let next = next_paged
            .skip(buckets_max.saturating_sub(1))
            .chain(next)
            .next();
        let Some(counted_to) = next.map_or(Some(last), |next| {
            next.checked_sub(1).filter(|it| *it >= first)
        }) else {
            return (sum, Some(first_index));
        };
        let buckets = self.buckets.range(first..=counted_to);
        let buckets = buckets.map(|(number, bucket)| bucket.counted(*number, streams_from));
        for live in buckets.chain(paged(counted_to).map(|(_, live)| live)) {
            sum.add(live.messages, live.bytes);
        }
        (
            sum,
            next.map(|bucket| bucket.saturating_mul(limits::BODY_BUCKET_INDEXES)),
        )
    }

    /// Starts recording the messages that move between queues.
    pub(crate) fn watch_moves(&mut self, surveyor: Surveyor) {
        self.moved[surveyor as usize] = Some(Vec::new());
    }

    /// Records that a message moved between queues, if moves are being watched.
    pub(crate) fn note_move(&mut self, body: BodyRef) {
        for watched in &mut self.moved {
            watched.take_if(|moved| {
                moved.push(body);
                moved.len() > limits::SURVEY_MOVES_MAX
            });
        }
    }

    /// Takes the bodies of the messages that moved; `None` if moves were not watched the whole time.
    pub(crate) fn take_moves(&mut self, surveyor: Surveyor) -> Option<Vec<BodyRef>> {
        self.moved[surveyor as usize].take()
    }

    pub(crate) fn any_live(&self, first_index: u64, last_index: u64, streams_from: u64) -> bool {
        let is_live =
            |(number, it): (&u64, &Bucket)| it.counted(*number, streams_from).messages > 0;
        let numbers = bucket_of(first_index)..=bucket_of(last_index);
        let mut paged = self.paged_in(
            bucket_of(first_index.max(streams_from)),
            bucket_of(last_index),
        );
        first_index <= last_index
            && (self.buckets.range(numbers).any(is_live) || paged.next().is_some())
    }

    /// The first and last index of each run of buckets with live messages, ascending.
    pub(crate) fn live_runs(&self, streams_from: u64) -> Vec<(u64, u64)> {
        let mut runs: Vec<(u64, u64)> = Vec::new();
        let live = self
            .buckets
            .iter()
            .filter(|(number, it)| it.counted(**number, streams_from).messages > 0);
        let mut live = live.map(|(number, _)| (*number, *number)).peekable();
        let mut paged = self
            .paged_in(bucket_of(streams_from), bucket_of(u64::MAX))
            .map(|(range, _)| range)
            .peekable();
        while let Some((from, to)) = paged
            .next_if(|it| live.peek().is_none_or(|next| it < next))
            .or_else(|| live.next())
        {
            let first = from * limits::BODY_BUCKET_INDEXES;
            let last = to * limits::BODY_BUCKET_INDEXES + (limits::BODY_BUCKET_INDEXES - 1);
            match runs.last_mut() {
                Some((_, end)) if end.saturating_add(1) >= first => *end = last.max(*end),
                _ => runs.push((first, last)),
            }
        }
        runs
    }
}

impl Bucket {
    fn queue(&mut self, part: &EntryPart, by: KeptBy, change: fn(&mut LiveBodies, u64, u64)) {
        if by == KeptBy::Queue {
            change(&mut self.queued, part.messages, part.bytes);
        }
    }

    /// What counts of the bucket with this number, if the messages of streams count only from the entry `streams_from` on.
    fn counted(&self, number: u64, streams_from: u64) -> LiveBodies {
        match number < bucket_of(streams_from) {
            true => LiveBodies {
                messages: self.queued.messages.min(self.all.messages),
                bytes: self.queued.bytes.min(self.all.bytes),
            },
            false => self.all,
        }
    }
}

impl LiveBodies {
    fn add(&mut self, messages: u64, bytes: u64) {
        self.messages = self.messages.saturating_add(messages);
        self.bytes = self.bytes.saturating_add(bytes);
    }

    fn sub(&mut self, messages: u64, bytes: u64) {
        self.messages = self.messages.saturating_sub(messages);
        self.bytes = self.bytes.saturating_sub(bytes);
    }
}

fn bucket_of(index: u64) -> u64 {
    index / limits::BODY_BUCKET_INDEXES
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
            let (live, _) = bodies.live_in(0, 100, usize::MAX, 0);
            (live.messages, live.bytes)
        };
        for _ in 0..3 {
            bodies.add(&shared(100, 10), KeptBy::Queue);
        }
        assert_eq!(live(&bodies), (10, 100));
        assert_eq!(bodies.copies(MessageId(105), 9), (3, 5));
        bodies.sub(&shared(100, 10), KeptBy::Queue);
        bodies.sub(&shared(100, 4), KeptBy::Queue);
        bodies.sub(&shared(102, 8), KeptBy::Queue);
        assert_eq!(live(&bodies), (8, 80));
        bodies.sub(&shared(100, 2), KeptBy::Queue);
        bodies.sub(&shared(104, 6), KeptBy::Queue);
        assert!(!bodies.any_live(0, 100, 0));
        assert_eq!(bodies.copies.len(), 0);
    }

    #[test]
    fn bodies_live_as_long_as_a_message_refers_to_them() {
        let mut bodies = LiveCounts::default();
        bodies.add(&part(100, 3, 30), KeptBy::Queue);
        bodies.add(&part(101, 1, 5), KeptBy::Queue);
        assert!(bodies.any_live(90, 110, 0));
        assert!(!bodies.any_live(0, 63, 0));
        assert!(!bodies.any_live(110, 90, 0));
        let live = LiveBodies {
            messages: 4,
            bytes: 35,
        };
        assert_eq!(bodies.live_in(0, u64::MAX, usize::MAX, 0), (live, None));
        bodies.sub(&part(100, 3, 30), KeptBy::Queue);
        assert!(bodies.any_live(64, 127, 0));
        bodies.sub(&part(101, 1, 5), KeptBy::Queue);
        assert!(!bodies.any_live(0, u64::MAX, 0));
        assert!(bodies.live_runs(0).is_empty());
    }

    #[test]
    fn live_bodies_are_counted_a_few_buckets_at_a_time() {
        let mut bodies = LiveCounts::default();
        for index in [5, 64, 700] {
            bodies.add(&part(index, 1, 10), KeptBy::Queue);
        }
        let of = |messages| LiveBodies {
            messages,
            bytes: 10 * messages,
        };
        assert_eq!(bodies.live_in(0, 1_000, 2, 0), (of(2), Some(640)));
        assert_eq!(bodies.live_in(640, 1_000, 2, 0), (of(1), None));
        assert_eq!(bodies.live_in(0, 100, 2, 0), (of(2), None));
    }

    #[test]
    fn a_body_that_a_stream_shares_with_a_queue_counts_as_queued_until_that_is_done() {
        let shared = EntryPart {
            shared: Some(MessageId(1)),
            ..part(7, 2, 20)
        };
        let mut bodies = LiveCounts::default();
        bodies.add(&shared, KeptBy::Stream);
        bodies.add(&shared, KeptBy::Queue);
        bodies.add(&part(70, 1, 5), KeptBy::Stream);
        assert_eq!(bodies.live_runs(128), [(0, 63)]);
        bodies.sub(&shared, KeptBy::Queue);
        assert_eq!(bodies.live_runs(128), []);
        assert_eq!(bodies.live_runs(127), [(64, 127)]);
        assert_eq!(bodies.live_runs(0), [(0, 127)]);
    }

    #[test]
    fn neighbouring_buckets_are_one_run() {
        let mut bodies = LiveCounts::default();
        for index in [5, 64, 100, 700, u64::MAX] {
            bodies.add(&part(index, 1, 1), KeptBy::Queue);
        }
        let last = (u64::MAX - 63, u64::MAX);
        assert_eq!(bodies.live_runs(0), [(0, 127), (640, 703), last]);
    }

    #[test]
    fn a_survey_that_misses_moves_says_so() {
        let body = BodyRef {
            position: Position { index: 1, place: 0 },
            item: 0,
        };
        let mut bodies = LiveCounts::default();
        bodies.note_move(body);
        assert_eq!(bodies.take_moves(Surveyor::Compaction), None);
        bodies.watch_moves(Surveyor::Compaction);
        for _ in 0..limits::SURVEY_MOVES_MAX {
            bodies.note_move(body);
        }
        assert_eq!(
            bodies
                .take_moves(Surveyor::Compaction)
                .map(|moved| moved.len()),
            Some(limits::SURVEY_MOVES_MAX)
        );
        bodies.watch_moves(Surveyor::Compaction);
        for _ in 0..=limits::SURVEY_MOVES_MAX {
            bodies.note_move(body);
        }
        assert_eq!(bodies.take_moves(Surveyor::Compaction), None);
    }
}
