//! One list or stream as the members of a `Together` would leave it. A stream counts as a list that is filled at the right end.

use alloc::collections::{BTreeSet, VecDeque};

use crate::command::{Keep, MessageAt, MessageRef, PublishRun};
use crate::data::id::Offset;
use crate::data::places::{End, TimedOffset};
use crate::data::row::share;
use crate::messages::store::MessageStore;
use crate::queue::Queue;
use crate::queue::capacity::Load;

pub(super) struct Draft<'a> {
    /// `None` if it does not exist yet.
    queue: Option<&'a Queue>,
    store: &'a MessageStore,
    pub(super) is_stream: bool,
    pub(super) is_predictable: bool,
    pub(super) length: u64,
    /// For each end, the sizes of the new messages there, the outermost last.
    pushed: [VecDeque<u64>; 2],
    /// For each end, the last stored message that a search from there has passed.
    passed: [Option<(End, Offset)>; 2],
    /// The stored messages that are removed.
    gone: BTreeSet<Offset>,
    /// The new messages that are not removed.
    coming: Load,
    /// The bytes of all removed messages, stored or new.
    pub(super) freed_bytes: u128,
}

impl<'a> Draft<'a> {
    /// `is_stream` is the kind that a missing queue gets.
    pub(super) fn new(
        queue: Option<&'a Queue>,
        store: &'a MessageStore,
        is_stream: bool,
        has_quota: bool,
    ) -> Self {
        let is_predictable =
            |queue: &Queue| (has_quota || queue.settings.has_limit()) && queue.gives_by_place();
        Self {
            queue,
            store,
            is_stream: queue.map_or(is_stream, Queue::is_stream),
            is_predictable: queue.map_or(has_quota, is_predictable),
            length: queue.map_or(0, |queue| match queue.kept {
                Some(kept) => store[kept].readable(),
                None => queue.group.ready.len(),
            }),
            pushed: Default::default(),
            passed: [None; 2],
            gone: BTreeSet::new(),
            coming: Load::default(),
            freed_bytes: 0,
        }
    }

    /// Whether it is a work queue that takes each push at the right, and each pop from the left.
    pub(super) fn has_fixed_ends(&self) -> bool {
        self.queue.is_some_and(|queue| queue.entrance().is_none())
    }

    pub(super) fn push(&mut self, end: End, run: &PublishRun) {
        self.add(run.count.into(), run.bytes);
        if self.is_predictable {
            let before = |count: u32| share(run.bytes, count, run.count);
            let sizes = (0..run.count).map(|nth| before(nth + 1) - before(nth));
            self.pushed[end as usize].extend(sizes);
        }
    }

    /// Counts new messages.
    pub(super) fn add(&mut self, messages: u64, bytes: u64) {
        let bytes = bytes.into();
        self.coming = self.coming.plus(Load { messages, bytes });
        self.length += messages;
    }

    /// Removes up to `count` messages at an end. Each takes one of `steps_left`.
    pub(super) fn take(&mut self, end: End, count: u64, steps_left: &mut usize) {
        for _ in 0..count.min(self.length) {
            self.is_predictable &= *steps_left > 0;
            if !self.is_predictable {
                return;
            }
            *steps_left -= 1;
            if let Some(bytes) = self.pushed[end as usize].pop_back() {
                self.remove_new(bytes);
            } else if let Some(offset) = self.outermost_stored(end) {
                self.remove_stored(offset, true);
            } else if let Some(bytes) = self.pushed[end.opposite() as usize].pop_front() {
                self.remove_new(bytes);
            }
        }
    }

    /// Removes an element, if it is there.
    pub(super) fn remove(&mut self, named: &MessageRef) {
        let (offset, message) = (named.offset, named.message);
        let is_element = |queue: &Queue| {
            let at = MessageAt {
                queue: queue.id,
                offset,
                message,
            };
            let ready = queue.group.ready.at_or_after(offset);
            ready.is_some_and(|(first, _)| first == offset) && queue.contains(self.store, &at)
        };
        if self.queue.is_some_and(is_element) {
            self.remove_stored(offset, true);
        }
    }

    /// Deletes a stream's message, if it is there. With `is_lenient` its bytes count as freed even behind an older message.
    pub(super) fn delete(&mut self, at: TimedOffset, is_lenient: bool) {
        let kept = self.queue.and_then(|queue| queue.kept);
        let found = kept.and_then(|kept| self.store[kept].locate(at.offset));
        if self.is_predictable && found.is_some_and(|it| it.at == at && it.body.is_some()) {
            let is_oldest = self.outermost_stored(End::Left) == Some(at.offset);
            self.remove_stored(at.offset, is_oldest || is_lenient);
        }
    }

    /// How many messages a trim of the stream cuts.
    pub(super) fn surplus(&self, keep: Keep) -> u64 {
        match (keep, self.queue.and_then(|queue| queue.kept)) {
            (Keep::Newest(count), _) => self.length.saturating_sub(count),
            (Keep::From(_), None) => 0,
            (Keep::From(place), Some(kept)) => {
                let below = self.store[kept].offset_from(place);
                let gone = self.gone.range(..below).count() as u64;
                self.store[kept].undeleted_below(below).saturating_sub(gone)
            }
        }
    }

    pub(super) fn is_overfull(&self) -> bool {
        let Some(queue) = self.queue.filter(|queue| queue.settings.has_limit()) else {
            return false;
        };
        let (mut held, mut gone) = (queue.held(self.store), Load::default());
        for offset in &self.gone {
            held = queue.take_from(held, self.store, *offset);
            gone = gone.plus(queue.load_of(self.store, *offset));
        }
        let grows = self.coming.messages > gone.messages || self.coming.bytes > gone.bytes;
        grows && !queue.has_capacity(held, self.coming, false)
    }

    fn outermost_stored(&mut self, end: End) -> Option<Offset> {
        let (queue, passed) = (self.queue?, &mut self.passed[end as usize]);
        loop {
            let (side, offset) = match queue.kept.map(|kept| &self.store[kept]) {
                Some(kept) => {
                    let from = passed.map_or(kept.first_offset, |(_, last)| last.plus(1));
                    let next = kept.undeleted(from..kept.readable_end(), false, 1).pop()?;
                    (end, next.at.offset)
                }
                None => {
                    let (side, next) = queue.elements_from(end, *passed, 1, self.store).pop()?;
                    (side, next.at.offset)
                }
            };
            if !self.gone.contains(&offset) {
                return Some(offset);
            }
            *passed = Some((side, offset));
        }
    }

    fn remove_stored(&mut self, offset: Offset, frees: bool) {
        if let Some(queue) = self.queue
            && self.gone.insert(offset)
        {
            self.length = self.length.saturating_sub(1);
            let messages = &self.store[queue.kept.unwrap_or(queue.source)];
            self.freed_bytes += if frees {
                messages.bytes_of(offset, 1)
            } else {
                0
            };
        }
    }

    fn remove_new(&mut self, bytes: u64) {
        self.length -= 1;
        self.coming.messages -= 1;
        self.coming.bytes -= u128::from(bytes);
        self.freed_bytes += u128::from(bytes);
    }
}

impl Queue {
    /// Whether a pop or a trim is sure to get the elements at its end.
    fn gives_by_place(&self) -> bool {
        let settings = &self.settings;
        self.group.sessions.is_empty()
            && !(settings.paused || settings.single_active_consumer)
            && settings.rate.is_none()
            && settings.delivery_delay_ms.is_none()
            && (self.is_stream() || self.group.ready.is_in_list_order())
    }
}
