//! Pages of namespaces, queues and exchanges, with their labels.

use std::collections::BTreeMap;

use prost::Message;
use ticketrail_core::Labels;
use ticketrail_proto::{public, v1};

use crate::input::limits::{ANSWER_BYTES_MAX, FIELD_BYTES};
use crate::input::valid::PageSize;

/// Bytes reserved in a page for everything but its items: enough for a page token with the longest possible name.
const BESIDE_ITEMS_BYTES: usize = 512;

/// A part of a list that is sorted by name. It fits into an answer.
#[derive(Debug)]
pub struct Page<T> {
    /// The items.
    pub items: Vec<T>,
    /// The name after which the next page begins; none on the last page.
    pub next_after: Option<String>,
}

/// An item of an answer that has a name and labels.
pub(super) trait Item: Message {
    fn name_and_labels(&mut self) -> (&str, &mut BTreeMap<String, String>);
}

impl Item for v1::Namespace {
    fn name_and_labels(&mut self) -> (&str, &mut BTreeMap<String, String>) {
        (&self.name, &mut self.labels)
    }
}

impl Item for v1::Queue {
    fn name_and_labels(&mut self) -> (&str, &mut BTreeMap<String, String>) {
        (&self.name, &mut self.labels)
    }
}

impl Item for v1::Exchange {
    fn name_and_labels(&mut self) -> (&str, &mut BTreeMap<String, String>) {
        (&self.name, &mut self.labels)
    }
}

/// An item read from the state, with its labels. The labels are copied into the item later, after the state lock is released.
pub(super) struct Found<T>(pub(super) T, pub(super) Labels);

impl<T: Item> Found<T> {
    /// Returns the item with all its labels.
    pub(super) fn whole(self) -> T {
        self.with("")
    }

    fn with(self, label_prefix: &str) -> T {
        let Self(mut item, labels) = self;
        *item.name_and_labels().1 = public::labels(&labels, label_prefix);
        item
    }
}

/// The first `size` items, or as many as an answer holds.
pub(super) fn page<T: Item>(found: Vec<Found<T>>, size: PageSize, label_prefix: &str) -> Page<T> {
    let count = found.len();
    let mut bytes_left = ANSWER_BYTES_MAX - BESIDE_ITEMS_BYTES;
    let fitting = found.into_iter().take(size.get()).map_while(|found| {
        let item = found.with(label_prefix);
        bytes_left = bytes_left.checked_sub(item.encoded_len() + FIELD_BYTES)?;
        Some(item)
    });
    let mut page: Vec<T> = fitting.collect();
    let more = page.len() < count;
    let last = page.last_mut().filter(|_| more);
    let next_after = last.map(|last| last.name_and_labels().0.to_owned());
    Page {
        items: page,
        next_after,
    }
}
