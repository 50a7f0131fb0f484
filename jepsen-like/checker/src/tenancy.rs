//! Who had a namespace that comes and goes, and when. Only an empty namespace can be deleted, so a queue keeps it on its shard.

use std::collections::BTreeMap;

use crate::history::{Action, Micros, Operation};
use crate::index::Index;

/// The life of one queue in such a namespace.
pub(crate) struct Tenancy<'a> {
    pub(crate) namespace: &'a str,
    pub(crate) declaration: &'a Operation,
    /// The start of its drain, after which it may be deleted.
    until: Micros,
    /// The publishes whose answers show which shard has stored them, the earliest first.
    pub(crate) confirms: Vec<&'a Operation>,
}

impl<'a> Tenancy<'a> {
    /// All of them, by their queues.
    pub(crate) fn all(index: &Index<'a>) -> BTreeMap<&'a str, Self> {
        let mut all = BTreeMap::new();
        for declaration in index.operations {
            if let Action::Declare { queue, rules } = &declaration.action
                && let Some(namespace) = &rules.namespace
            {
                let known = &index.queues[queue.as_str()];
                let messages = known.messages.values();
                let publishes = messages.flat_map(|message| &message.publishes);
                let stored = publishes.filter(|(publish, item)| publish.is_ok() && item.id != 0);
                let mut confirms = Vec::from_iter(stored.map(|(publish, _)| *publish));
                confirms.sort_by_key(|publish| (publish.end, publish.line));
                confirms.dedup_by_key(|publish| publish.line);
                let drained = known.drained.as_ref();
                let tenancy = Self {
                    namespace,
                    declaration,
                    until: drained.map_or(Micros::MAX, |it| it.operation.start),
                    confirms,
                };
                all.insert(queue.as_str(), tenancy);
            }
        }
        all
    }

    /// Whether the queue has certainly existed during the whole call.
    pub(crate) fn covers(&self, call: &Operation) -> bool {
        self.declaration.end <= call.start && call.end <= self.until
    }
}

/// Whether some namespace has stored messages on more than one shard.
pub(crate) fn has_changed_shards(index: &Index) -> bool {
    let mut shards = BTreeMap::new();
    Tenancy::all(index).values().any(|tenancy| {
        let mut confirms = tenancy.confirms.iter();
        confirms.any(|it| *shards.entry(tenancy.namespace).or_insert(it.shard) != it.shard)
    })
}
