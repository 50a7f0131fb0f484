//! Exchanges: which queues a message goes to. `route` answers that for whatever is on its way; how an exchange chooses among its
//! bindings is in `index`, one file for each type that needs more than a map.

mod edges;
mod headers;
mod index;
mod route;
mod topic;

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;

pub use crate::view::explain_route::{RouteExplanation, RouteStep};
pub(crate) use edges::Arrows;
pub(crate) use route::Asked;
pub use route::{Headers, MessageHeaders};
pub(crate) use topic::wrong_pattern;

use self::index::BindingIndex;
use crate::collections::tracked::Tracked;
use crate::data::digest;
use crate::data::id::ExchangeId;
use crate::data::row::{BindingRow, ExchangeRow, RouteTarget};

/// How an exchange chooses among its bindings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ExchangeType {
    /// Those whose key is the message's.
    #[default]
    Direct,
    /// All of them.
    Fanout,
    /// Those whose pattern fits the message's key: words between dots, where `*` is any one and `#` any number of them. An empty key
    /// has no word.
    Topic,
    /// Those whose header values the message has.
    Headers,
}

/// What an owner chooses for an exchange.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExchangeSettings {
    /// How it chooses among its bindings.
    pub kind: ExchangeType,
    /// Name of the exchange that gets what none of its bindings takes; `None` = nobody does.
    pub alternate_exchange: Option<String>,
}

/// A rule by which an exchange sends messages on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Binding {
    /// Name of the exchange.
    pub exchange: String,
    /// Where they go.
    pub to: Destination,
    /// Which ones.
    pub rule: BindingRule,
}

/// Where a binding leads to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Destination {
    /// To the queue of this name.
    Queue(String),
    /// To the exchange of this name.
    Exchange(String),
}

/// Which messages a binding takes.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct BindingRule {
    /// The key, up to [`crate::data::limits::ROUTING_KEY_BYTES_MAX`] bytes; on a topic exchange a pattern, which has at least one word, and
    /// neither an empty word nor `*` or `#` as a part of one. Other types than these two do not look at it.
    pub key: String,
    /// On a headers exchange, and only there: 1..=[`crate::data::limits::BINDING_HEADERS_MAX`] of them, each name once and none empty. Kept in
    /// the order of their names.
    pub headers: Vec<HeaderMatch>,
    /// One of these is enough.
    pub any: bool,
}

/// A header that a message must have.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct HeaderMatch {
    /// Its name.
    pub name: String,
    /// The bytes of its typed value; `None` = whatever that is.
    pub value: Option<Vec<u8>>,
}

/// An exchange, and its bindings by their numbers.
pub(crate) struct Exchange {
    pub(crate) row: ExchangeRow,
    pub(crate) bindings: Tracked<u64, BindingRow>,
    index: BindingIndex,
    /// By a hash of what they are, so that one that is there is found among many.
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

    /// Adds a binding that is not there, and tells its number.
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

    /// Puts in a stored binding. False if it cannot be.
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
