//! Tracks the total bytes of each namespace, in a counter called its *meter*. All queues of the namespace update it.
//!
//! Meters run even without a quota. That costs one addition when messages come or go, but setting a quota need not scan a million queues.

use alloc::vec::Vec;

use super::Messages;
use super::store::{MessageStore, Source};
use crate::data::id::saturating_u32;

/// An index into [`Meters`]. It differs between nodes, so it is never stored.
#[derive(Clone, Copy)]
pub(crate) struct Meter(u32);

/// The byte counters of all namespaces.
#[derive(Default)]
pub(crate) struct Meters {
    /// The byte count of each meter. Never shrinks, so every `Meter` that was handed out stays in bounds.
    bytes: Vec<u128>,
    /// Closed meters, available for reuse. Their counts are 0.
    free: Vec<Meter>,
}

impl Meters {
    pub(crate) fn open(&mut self) -> Meter {
        self.free.pop().unwrap_or_else(|| {
            self.bytes.push(0);
            Meter(saturating_u32(self.bytes.len() as u64 - 1))
        })
    }

    /// Frees a meter to which nothing is connected any more.
    pub(crate) fn close(&mut self, meter: Option<Meter>) {
        self.free.extend(meter);
    }

    pub(crate) fn bytes(&self, meter: Option<Meter>) -> u128 {
        meter.map_or(0, |meter| self.bytes[meter.0 as usize])
    }

    /// Updates a meter for messages whose total size has changed from `before` to `after` bytes.
    #[inline]
    pub(super) fn change(&mut self, meter: Option<Meter>, before: u128, after: u128) {
        if let Some(bytes) = meter.and_then(|meter| self.bytes.get_mut(meter.0 as usize)) {
            *bytes = bytes.wrapping_add(after).wrapping_sub(before);
        }
    }
}

impl Messages {
    /// The bytes that the meter counts for these messages. Cut messages do not count, though they are freed later.
    #[inline]
    pub(super) fn weight(&self) -> u128 {
        let stream = self.stream.as_deref();
        let own = self.bytes + u128::from(self.output_bytes);
        stream.map_or(own, |stream| stream.totals.bytes())
    }
}

impl MessageStore {
    /// Counts the bytes of `source` on `meter`, from now until the source is closed.
    pub(crate) fn connect(&mut self, source: Source, meter: Meter) {
        self[source].meter = Some(meter);
        self.meters.change(Some(meter), 0, self[source].weight());
    }
}
