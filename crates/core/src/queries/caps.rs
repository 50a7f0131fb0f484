//! How much of each cap of the cluster is used, and who holds the most.

use alloc::string::String;
use alloc::vec::Vec;
use core::cmp::Reverse;

use crate::collections::tally::Tally;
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
            Counts::Tally(tally) => by_namespace(tally),
            Counts::Fresh(tally) => by_namespace(&tally),
            Counts::InNamespaces(used, part) => {
                let all = self.namespaces.iter();
                let all = all.map(|(name, namespace)| (name.as_str(), "", part(namespace) as u64));
                (used as u64, largest(all))
            }
            Counts::ByStream(tally) => {
                let all = tally.holders().filter_map(|(id, used)| {
                    let stream = self.queues.get(id)?;
                    Some((&*stream.namespace, &*stream.name, used))
                });
                (tally.total(), largest(all))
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

fn by_namespace(tally: &Tally) -> (u64, Vec<CapHolder>) {
    let all = tally.holders().map(|(name, used)| (name, "", used));
    (tally.total(), largest(all))
}

/// Each item is a namespace, a stream and an amount.
fn largest<'a>(all: impl Iterator<Item = (&'a str, &'a str, u64)>) -> Vec<CapHolder> {
    let mut all: Vec<_> = all.filter(|(.., used)| *used > 0).collect();
    all.sort_by_key(|(.., used)| Reverse(*used));
    let first = all.into_iter().take(limits::HOLDERS_TOLD_MAX);
    let holders = first.map(|(namespace, stream, used)| CapHolder {
        namespace: namespace.into(),
        stream: stream.into(),
        used,
    });
    holders.collect()
}
