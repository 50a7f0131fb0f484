//! Collects the changes for one checkpoint in parts. Applying entries is blocked while a part is copied, but not while it is encoded.
//!
//! A row that changes between two parts is collected again, and the later copy wins. So the result is the state at the time of the last part.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::limits::ROWS_PER_HOLD;
use ticketrail_core::{Row, RowKey, State, digest};
use ticketrail_proto::stored::{encode_row, encode_row_key};
use ticketrail_storage::checkpoint::Changes;

/// The part size grows by one row per this many rows collected, so that collection finishes however fast the state changes.
const GROWS_EVERY: usize = 64;

/// Collects the changes for one checkpoint from the state, part by part.
#[derive(Default)]
pub(crate) struct ChangeCollector {
    /// Whether the collector started with all rows of a state, and not only with changes.
    pub(crate) is_whole: bool,
    /// Rows that were taken from the state and are not encoded yet.
    part: Vec<(RowKey, Option<Row>)>,
    /// The first version of each row.
    first: Changes,
    /// Hashes of the keys in `first`.
    seen: BTreeSet<u64>,
    /// The latest version of rows that may already be in `first`.
    again: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
    taken: usize,
}

impl ChangeCollector {
    /// A collector for a full rewrite. `first` holds all rows of the state, as of the last time that its changes were drained.
    pub(crate) fn whole(first: Changes) -> Self {
        Self {
            is_whole: true,
            first,
            ..Self::default()
        }
    }

    /// Takes the next part. Returns whether it is the last one.
    pub(crate) fn take(&mut self, state: &mut State) -> bool {
        let rows_max = ROWS_PER_HOLD + self.taken / GROWS_EVERY;
        state.drain_some_changes(rows_max, |key, row| self.part.push((key, row)))
    }

    /// Encodes what was taken.
    pub(crate) fn encode(&mut self) {
        self.taken += self.part.len();
        for (key, row) in self.part.drain(..) {
            let (key, row) = (encode_row_key(&key), row.as_ref().map(encode_row));
            if !self.is_whole && self.seen.insert(digest::bytes(0, &key)) {
                self.first.push(&key, row.as_deref());
            } else if self.again.insert(key, row).is_some() {
                // A row that keeps changing takes up room in every part, so the parts must grow faster.
                self.taken += GROWS_EVERY / 4;
            }
        }
    }

    /// All changes, each key once.
    pub(crate) fn finish(mut self) -> Changes {
        self.encode();
        if self.again.is_empty() {
            return self.first;
        }
        let once = self
            .first
            .iter()
            .filter(|(key, _)| !self.again.contains_key(*key));
        let again = self
            .again
            .iter()
            .map(|(key, row)| (key.as_slice(), row.as_deref()));
        once.chain(again).collect()
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::command::{Bootstrap, CreateQueue, UpdateQueue};
    use ticketrail_core::{Command, Entry, QueueChanges, QueueSettings, Stamps};

    use super::*;
    use crate::state::rows;

    fn apply(state: &mut State, commands: impl IntoIterator<Item = Command>) {
        let entry = Entry {
            stamps: Stamps::default(),
            commands: commands.into_iter().collect(),
            acts: Vec::new(),
        };
        state.apply(state.applied_index() + 1, &entry, &()).unwrap();
    }

    #[test]
    fn parts_add_up_to_the_state_though_more_changes_between_them_than_one_takes() {
        let names = || (0..ROWS_PER_HOLD + 500).map(|n| n.to_string());
        let create = |queue| {
            Command::CreateQueue(CreateQueue {
                namespace: "default".into(),
                queue,
                settings: QueueSettings::default(),
            })
        };
        let update = |queue, lease_ms| {
            Command::UpdateQueue(UpdateQueue {
                namespace: "default".into(),
                queue,
                changes: QueueChanges {
                    lease_ms,
                    ..QueueChanges::default()
                },
                revision: None,
            })
        };
        for is_whole in [false, true] {
            let mut state = State::new();
            apply(
                &mut state,
                [Command::Bootstrap(Bootstrap {
                    cluster_id: 1,
                    hash_seed: 1,
                })],
            );
            let mut gathering = ChangeCollector::default();
            if is_whole {
                state.drain_changes(|_, _| {});
                gathering = ChangeCollector::whole(rows::as_changes(rows::encode_all(&state)));
            }
            apply(&mut state, names().map(create));
            let mut parts = 1;
            while !gathering.take(&mut state) {
                gathering.encode();
                apply(&mut state, names().map(|queue| update(queue, Some(parts))));
                parts += 1;
            }
            assert!((2..10).contains(&parts), "{parts}");
            let all = [
                gathering.finish(),
                rows::as_changes(rows::encode_all(&state)),
            ];
            let [gathered, there] = all.each_ref().map(|changes| {
                let mut rows: Vec<_> = changes.iter().collect();
                rows.sort_unstable();
                rows
            });
            assert!(gathered == there);
        }
    }
}
