//! The bytes of several queues together: a namespace has a *meter*, to which the messages of its queues are connected.
//!
//! Meters run with or without a quota. That costs one addition where messages come or go, and setting a quota need not visit a million queues.

use alloc::vec::Vec;

use super::Messages;
use super::store::{MessageStore, Source};
use crate::data::id::saturating_u32;

/// A place among the [`Meters`]. It differs between nodes, so it is in no row.
#[derive(Clone, Copy)]
pub(crate) struct Meter(u32);

/// The byte counters of all namespaces.
#[derive(Default)]
pub(crate) struct Meters {
    /// Never shrinks, so every meter that was given out is in bounds.
    bytes: Vec<u128>,
    /// Meters that were closed, and show 0.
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
        stream.map_or(self.bytes, |stream| stream.kept_bytes())
    }
}

impl MessageStore {
    /// Counts these messages on a meter, until their source is closed.
    pub(crate) fn connect(&mut self, source: Source, meter: Meter) {
        self[source].meter = Some(meter);
        self.meters.change(Some(meter), 0, self[source].weight());
    }
}
