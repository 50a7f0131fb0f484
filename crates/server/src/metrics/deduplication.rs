//! How many deduplication ids the cluster remembers, whose they are, and how many it may remember.

use std::cmp::Reverse;

use ticketrail_core::limits::NAMESPACE_DEDUPLICATION_IDS_MAX;
use ticketrail_core::{Cap, State};

use super::names as n;
use super::text::Text;
use crate::limits;

/// The number of remembered deduplication ids, in total and by namespace.
#[derive(Debug, Default)]
pub(super) struct DeduplicationIds {
    all: u64,
    max: u64,
    /// The counts of the namespaces that have the most ids.
    largest: Vec<(String, u64)>,
}

impl DeduplicationIds {
    pub(super) fn of(state: &State) -> Self {
        let mut largest: Vec<_> = state.deduplication_ids_by_namespace().collect();
        largest.sort_by_key(|(_, ids)| Reverse(*ids));
        largest.truncate(limits::DEDUPLICATING_NAMESPACES_SHOWN_MAX);
        let owned = |(namespace, ids): (&str, u64)| (namespace.to_owned(), ids);
        Self {
            all: state.deduplication_ids(),
            max: state.limit_of(Cap::DeduplicationIds),
            largest: largest.into_iter().map(owned).collect(),
        }
    }

    pub(super) fn write(&self, text: &mut Text) {
        text.one(&n::DEDUPLICATION_IDS, self.all);
        let scopes = [
            ("cluster", self.max),
            ("namespace", NAMESPACE_DEDUPLICATION_IDS_MAX),
        ];
        text.each(&n::DEDUPLICATION_IDS_MAX, scopes);
        let largest = self.largest.iter().cloned();
        text.each(&n::NAMESPACE_DEDUPLICATION_IDS, largest);
    }
}
