//! Exchanges decide which queues a message goes to. `route` follows a message from exchange to exchange. `index` finds the bindings
//! that take it; each type that needs more than a map has a file of its own. The types themselves are in `data/exchange.rs`.

mod edges;
mod headers;
mod index;
mod route;
mod topic;

use alloc::collections::BTreeSet;

use self::index::BindingIndex;
use crate::collections::tracked::Tracked;
use crate::data::digest;
use crate::data::id::ExchangeId;
use crate::data::row::{BindingRow, ExchangeRow, RouteTarget};

pub(crate) use edges::Edges;
pub(crate) use route::{LazyHeaders, Routed, route};
pub(crate) use topic::wrong_pattern;

/// An exchange, and its bindings by their numbers.
pub(crate) struct Exchange {
    pub(crate) row: ExchangeRow,
    pub(crate) bindings: Tracked<u64, BindingRow>,
    index: BindingIndex,
    /// Pairs of (content hash, binding number), to find an identical binding quickly.
    hashes: BTreeSet<(u64, u64)>,
}

impl Exchange {
    pub(crate) fn new(row: ExchangeRow) -> Self {
        Self {
            index: BindingIndex::new(row.kind),
            row,
            bindings: Tracked::default(),
            hashes: BTreeSet::new(),
        }
    }

    /// The number of a binding that is equal to this one.
    pub(crate) fn find(&self, binding: &BindingRow) -> Option<u64> {
        let hash = hash_of(binding);
        let alike = self.hashes.range((hash, 0)..=(hash, u64::MAX));
        let mut numbers = alike.map(|(_, number)| *number);
        numbers.find(|number| self.bindings.get(number) == Some(binding))
    }

    /// Adds a new binding, and returns its number.
    pub(crate) fn add(&mut self, binding: BindingRow) -> u64 {
        let number = self.row.next_binding;
        self.row.next_binding = number.saturating_add(1);
        self.note(number, &binding);
        self.bindings.insert(number, binding);
        number
    }

    fn note(&mut self, number: u64, binding: &BindingRow) {
        self.index.add(number, &binding.rule);
        self.hashes.insert((hash_of(binding), number));
    }

    pub(crate) fn remove(&mut self, number: u64) -> Option<BindingRow> {
        let binding = self.bindings.remove(&number)?;
        self.index.remove(number, &binding.rule);
        self.hashes.remove(&(hash_of(&binding), number));
        Some(binding)
    }

    /// Loads a stored binding. Returns false if it is invalid.
    pub(crate) fn load(&mut self, number: u64, binding: BindingRow) -> bool {
        if number >= self.row.next_binding || self.find(&binding).is_some() {
            return false;
        }
        self.note(number, &binding);
        self.bindings.load(number, binding)
    }
}

fn hash_of(binding: &BindingRow) -> u64 {
    let (kind, id) = match binding.to {
        RouteTarget::Queue(id) => (0, id.0),
        RouteTarget::Exchange(ExchangeId(id)) => (1, id),
    };
    let hash = digest::word(digest::word(kind, id), u64::from(binding.rule.any));
    let hash = digest::bytes(hash, binding.rule.key.as_bytes());
    binding.rule.headers.iter().fold(hash, |hash, header| {
        let hash = digest::bytes(hash, header.name.as_bytes());
        match &header.value {
            Some(value) => digest::bytes(hash, value),
            None => digest::word(hash, u64::MAX),
        }
    })
}
