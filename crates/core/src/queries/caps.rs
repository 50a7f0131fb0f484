//! How much of each cap of the cluster is used, and who holds the most.

use alloc::string::String;
use alloc::vec::{IntoIter, Vec};

use crate::data::cap::Cap;
use crate::data::limits;
use crate::state::State;
use crate::state::caps::Counts;

/// The use of something that all namespaces share.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CapView {
    /// What is limited. The name of a size begins with `bytes`.
    pub name: &'static str,
    /// How much there is. The reserve may take it above the limit.
    pub used: u64,
    /// The limit, without its reserve.
    pub limit: u64,
    /// Up to [`limits::HOLDERS_TOLD_MAX`], the largest first. Empty if the state does not know who holds it.
    pub holders: Vec<CapHolder>,
}

/// One of those that hold the most of a cap.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CapHolder {
    /// The namespace.
    pub namespace: String,
    /// The stream, if streams share the cap; otherwise empty.
    pub stream: String,
    /// How much it holds.
    pub used: u64,
}

impl State {
    /// Each [`Cap`], and then the limits whose rows do not know their namespace. It looks at every namespace.
    #[must_use]
    pub fn caps(&self) -> Vec<CapView> {
        let unshared = |name, used: u64, limit: usize| CapView {
            name,
            used,
            limit: limit as u64,
            holders: Vec::new(),
        };
        let mut all = Vec::from(Cap::ALL.map(|cap| self.cap_view(cap)));
        all.extend([
            unshared(
                "requests",
                self.requests.count(self.wall_now()),
                limits::REQUESTS_MAX,
            ),
            unshared(
                "transactions",
                self.count_transactions(),
                limits::TRANSACTIONS_MAX,
            ),
            unshared(
                "bytes of failure reasons",
                self.context.reasons.bytes as u64,
                limits::ALL_REASONS_BYTES_MAX,
            ),
            unshared(
                "producers of partitions",
                self.sequences.rows.len() as u64,
                limits::SEQUENCES_MAX,
            ),
        ]);
        all
    }

    fn cap_view(&self, cap: Cap) -> CapView {
        let (used, holders) = match self.counts_of(cap) {
            Counts::Tally(tally) => (tally.total(), largest_namespaces(tally.holders())),
            Counts::Fresh(tally) => (tally.total(), largest_namespaces(tally.holders())),
            Counts::InNamespaces(used, part) => {
                let all = self.namespaces.iter();
                let all = all.map(|(name, namespace)| (name.as_str(), part(namespace) as u64));
                (used as u64, largest_namespaces(all))
            }
            Counts::ByStream(tally) => {
                let holders = largest(tally.holders()).filter_map(|(id, used)| {
                    let stream = self.queues.get(id)?;
                    Some(holder(&stream.namespace, &stream.name, used))
                });
                (tally.total(), holders.collect())
            }
        };
        CapView {
            name: cap.name(),
            used,
            limit: self.limit_of(cap),
            holders,
        }
    }
}

fn holder(namespace: &str, stream: &str, used: u64) -> CapHolder {
    CapHolder {
        namespace: namespace.into(),
        stream: stream.into(),
        used,
    }
}

fn largest_namespaces<'a>(all: impl Iterator<Item = (&'a str, u64)>) -> Vec<CapHolder> {
    let holders = largest(all).map(|(name, used)| holder(name, "", used));
    holders.collect()
}

/// Those that hold the most, the largest first; equal ones keep their order. The state is locked meanwhile, so the rest is not sorted.
fn largest<K>(all: impl Iterator<Item = (K, u64)>) -> IntoIter<(K, u64)> {
    let mut chosen: Vec<(K, u64)> = Vec::new();
    for (key, used) in all.filter(|(_, used)| *used > 0) {
        let place = chosen.partition_point(|(_, other)| *other >= used);
        if place < limits::HOLDERS_TOLD_MAX {
            chosen.insert(place, (key, used));
            chosen.truncate(limits::HOLDERS_TOLD_MAX);
        }
    }
    chosen.into_iter()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_largest_holders_are_chosen() {
        let all = "abcdefgh".chars().zip([1, 4, 0, 2, 9, 4, 3, 2]);
        let chosen: String = largest(all).map(|(name, _)| name).collect();
        assert_eq!(chosen, "ebfgd");
    }
}
