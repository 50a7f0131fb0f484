//! Exchanges decide which queues a message goes to. `route` follows a message from exchange to exchange. `index` finds the bindings
//! that take it; each type that needs more than a map has a file of its own, and so have filters. The types themselves are in `data/exchange.rs`.

mod edges;
mod filter_index;
mod headers;
mod index;
mod message;
mod route;
mod topic;

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use self::filter_index::{FilterIndex, Indexed};
use self::index::BindingIndex;
use crate::collections::tracked::Tracked;
use crate::data::digest;
use crate::data::id::ExchangeId;
use crate::data::row::{BindingRow, ExchangeRow, RouteTarget};
use crate::filters::Budget;

pub(crate) use edges::Edges;
pub(crate) use message::LazyMessage;
pub(crate) use route::{Routed, route};
pub(crate) use topic::wrong_pattern;

/// An exchange, and its bindings by their numbers.
pub(crate) struct Exchange {
    pub(crate) row: ExchangeRow,
    pub(crate) bindings: Tracked<u64, BindingRow>,
    /// Each binding is in one of the two indexes.
    index: BindingIndex,
    filter_index: FilterIndex,
    /// The numbers of the bindings that have a filter.
    pub(crate) filtered: BTreeSet<u64>,
    /// Pairs of (content hash, binding number), to find an identical binding quickly.
    hashes: BTreeSet<(u64, u64)>,
}

impl Exchange {
    pub(crate) fn new(row: ExchangeRow) -> Self {
        Self {
            index: BindingIndex::new(row.kind),
            filter_index: FilterIndex::default(),
            filtered: BTreeSet::new(),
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
        match Indexed::of(self.row.kind, &binding.rule) {
            Some(indexed) => self.filter_index.add(number, indexed),
            None => self.index.add(number, &binding.rule),
        }
        if binding.rule.filter.is_some() {
            self.filtered.insert(number);
        }
        self.hashes.insert((hash_of(binding), number));
    }

    pub(crate) fn remove(&mut self, number: u64) -> Option<BindingRow> {
        let binding = self.bindings.remove(&number)?;
        match Indexed::of(self.row.kind, &binding.rule) {
            Some(indexed) => self.filter_index.remove(number, indexed),
            None => self.index.remove(number, &binding.rule),
        }
        self.filtered.remove(&number);
        self.hashes.remove(&(hash_of(&binding), number));
        Some(binding)
    }

    /// Tells the number and the target of each binding that takes a message, the oldest first. Each costs a hop. `None` if the budget is used up.
    fn each_taking(
        &self,
        key: &str,
        message: &mut LazyMessage<'_>,
        budget: &mut Budget,
        mut tell: impl FnMut(u64, RouteTarget),
    ) -> Option<()> {
        let by_value = match self.filter_index.is_empty() {
            true => Vec::new(),
            false => self.filter_index.candidates(message, budget)?,
        };
        let mut by_value = by_value.into_iter().peekable();
        let mut offer = |number, message: &mut LazyMessage<'_>| {
            let binding = self.bindings.get(&number)?;
            if let Some(filter) = &binding.rule.filter
                && !filter.passes(message.fields(filter.fields(), budget)?, budget)?
            {
                return Some(());
            }
            tell(number, binding.to);
            budget.hops(1)
        };
        (self.index).each(&self.bindings, key, message, &mut |number, message| {
            while let Some(older) = by_value.next_if(|other| *other < number) {
                offer(older, message)?;
            }
            offer(number, message)
        })?;
        by_value.try_for_each(|number| offer(number, message))
    }

    /// Some of the bindings for which only their filter decides whether they take a message: at least the oldest `limit`.
    pub(crate) fn decided_by_filter(
        &self,
        key: &str,
        message: &mut LazyMessage<'_>,
        limit: usize,
    ) -> BTreeSet<u64> {
        let mut found = BTreeSet::new();
        (self.index).each(&self.bindings, key, message, &mut |number, _| {
            found.extend(self.filtered.get(&number));
            (found.len() < limit).then_some(())
        });
        let is_indexed = |number: &&u64| {
            let binding = self.bindings.get(number);
            binding.is_some_and(|it| Indexed::of(self.row.kind, &it.rule).is_some())
        };
        found.extend(self.filtered.iter().take(limit).filter(is_indexed));
        found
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
    let filter = binding.rule.filter.as_ref();
    let hash = filter.map_or(hash, |it| digest::bytes(hash, it.text().as_bytes()));
    binding.rule.headers.iter().fold(hash, |hash, header| {
        let hash = digest::bytes(hash, header.name.as_bytes());
        match &header.value {
            Some(value) => digest::bytes(hash, value),
            None => digest::word(hash, u64::MAX),
        }
    })
}
