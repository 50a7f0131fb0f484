//! The sizes of bodies, for the limits of a queue that counts them instead of whole messages. Other queues pay nothing for it.

use super::Messages;
use crate::collections::on_demand::Empty;
use crate::collections::spans::Spans;
use crate::data::id::{Offset, saturating_u32};

/// The messages whose body size is known.
#[derive(Default)]
pub(crate) struct BodySizes {
    pub(crate) spans: Spans<u32>,
    /// The sums of their stored sizes and of their bodies. Derived.
    sums: Sums,
}

#[derive(Clone, Copy, Default)]
struct Sums {
    stored: u128,
    bodies: u128,
}

impl Empty for BodySizes {
    const EMPTY: &'static Self = &Self {
        spans: Spans::new(),
        sums: Sums {
            stored: 0,
            bodies: 0,
        },
    };
}

impl Messages {
    /// The bytes of all messages, as limits count them.
    pub(crate) fn counted_bytes(&self) -> u128 {
        let Sums { stored, bodies } = self.body_sizes.sums;
        self.bytes.saturating_sub(stored) + bodies
    }

    /// The bytes of neighbouring messages, as limits count them.
    pub(crate) fn counted_bytes_of(&self, first: Offset, count: u32) -> u128 {
        let Sums { stored, bodies } = self.sums_in(first, first.plus(count.into()));
        self.bytes_of(first, count).saturating_sub(stored) + bodies
    }

    /// Notes the body size of neighbouring messages that have just been appended.
    pub(crate) fn set_body_size(&mut self, first: Offset, count: u32, bytes: u32) {
        let stored = self.bytes_of(first, count);
        let sizes = &mut *self.body_sizes;
        sizes.spans.insert(first, count.into(), bytes);
        sizes.sums.stored += stored;
        sizes.sums.bodies += u128::from(bytes) * u128::from(count);
    }

    /// Forgets the body sizes of messages, which must still be in the store.
    pub(super) fn forget_body_sizes(&mut self, first: Offset, end: Offset) {
        if self.body_sizes.spans.len() > 0 {
            let gone = self.sums_in(first, end);
            let BodySizes { spans, sums } = &mut *self.body_sizes;
            spans.remove(first, end);
            sums.stored = sums.stored.saturating_sub(gone.stored);
            sums.bodies = sums.bodies.saturating_sub(gone.bodies);
        }
    }

    /// Derives the sums after a restore.
    pub(crate) fn sum_body_sizes(&mut self) {
        if self.body_sizes.spans.len() > 0 {
            self.body_sizes.sums = self.sums_in(Offset(0), self.next_offset);
        }
    }

    fn sums_in(&self, mut from: Offset, end: Offset) -> Sums {
        let mut sums = Sums::default();
        while from < end
            && let Some((first, span)) = self.body_sizes.spans.at_or_after(from)
            && first < end
        {
            let count = saturating_u32(span.count.min(end.0 - first.0));
            sums.stored += self.bytes_of(first, count);
            sums.bodies += u128::from(span.value) * u128::from(count);
            from = first.plus(count.into());
        }
        sums
    }
}
