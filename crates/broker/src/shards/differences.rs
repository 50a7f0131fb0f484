//! Compares the catalog with a copy by the hashes of their rows. So `main` keeps no history of its changes.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use ticketrail_core::command::{CopyCatalog, Placed};
use ticketrail_core::shard::{CatalogRow, ShardId};
use ticketrail_core::{Row, RowKey, Secret, State, UserRow, WallTime};
use ticketrail_proto::peer::KnownCatalog;
use ticketrail_proto::stored::{decode_row_key, encode_row, encode_row_key};
use xxhash_rust::xxh3::xxh3_64;

/// One command has no further row once it has this much.
const COPY_BYTES: usize = 256 << 10;

/// The catalog of one state, with the hash of each row.
pub(crate) struct Rows {
    head: CatalogRow,
    rows: Vec<Hashed>,
}

struct Hashed {
    key: RowKey,
    row: Row,
    key_bytes: Bytes,
    hash: u64,
    size: usize,
}

/// What is taken under the state's lock, to be hashed without it.
pub(super) type Taken = (CatalogRow, Vec<(RowKey, Row)>);

pub(super) fn take(state: &State) -> Taken {
    let users = state.users("");
    let users = users.map(|it| (RowKey::User(it.id), Row::User(copy_of(it, state))));
    let placements = state.placements();
    let placements =
        placements.map(|(name, it)| (RowKey::Placement(name.to_owned()), Row::Placement(it)));
    let head = state.catalog().cloned().unwrap_or_default();
    (head, users.chain(placements).collect())
}

impl Rows {
    pub(super) fn of((head, rows): Taken) -> Self {
        let hashed = |(key, row)| {
            let (key_bytes, encoded) = (Bytes::from(encode_row_key(&key)), encode_row(&row));
            Hashed {
                hash: xxh3_64(&encoded),
                size: key_bytes.len() + encoded.len(),
                key,
                row,
                key_bytes,
            }
        };
        let rows = rows.into_iter().map(hashed).collect();
        Self { head, rows }
    }

    pub(super) fn revision(&self) -> u64 {
        self.head.revision
    }

    pub(super) fn into_known(self) -> KnownCatalog {
        let hashed = self.rows.into_iter().map(|it| (it.key_bytes, it.hash));
        let (keys, hashes) = hashed.unzip();
        KnownCatalog {
            copies: self.head.copies,
            keys,
            hashes,
        }
    }

    /// The next command for a shard that has `known`.
    pub(super) fn copy_for(&self, own: ShardId, known: KnownCatalog) -> CopyCatalog {
        let mut unseen = BTreeMap::from_iter(known.keys.into_iter().zip(known.hashes));
        let mut copy = CopyCatalog {
            copies: known.copies,
            own,
            shards: self.head.shards.clone(),
            ..CopyCatalog::default()
        };
        let mut changed = Vec::new();
        for it in &self.rows {
            if unseen.remove(&it.key_bytes) != Some(it.hash) {
                changed.push((it.key.clone(), Some(it.row.clone()), it.size));
            }
        }
        // Removals come first, since they take permissions away.
        let gone = unseen.keys();
        let gone = gone.filter_map(|key| Some((decode_row_key(key).ok()?, None, key.len())));
        let mut bytes = 0;
        for (key, row, size) in gone.chain(changed) {
            if bytes >= COPY_BYTES {
                return copy;
            }
            bytes += size;
            match (key, row) {
                (_, Some(Row::User(user))) => copy.users.push(user),
                (RowKey::User(id), _) => copy.removed_users.push(id),
                (RowKey::Placement(namespace), Some(Row::Placement(placement))) => {
                    copy.placed.push(Placed {
                        namespace,
                        placement,
                    });
                }
                (RowKey::Placement(namespace), _) => copy.released.push(namespace),
                _ => {}
            }
        }
        copy.revision = Some(self.head.revision);
        copy
    }
}

/// A revoked secret ends at `main`'s time, which the clocks of another shard may not have reached.
fn copy_of(user: &Arc<UserRow>, state: &State) -> Arc<UserRow> {
    let has_ended = |it: &Secret| it.has_ended(state.wall_now());
    let mut user = Arc::clone(user);
    if state.own_shard() == ShardId::MAIN && user.secrets.iter().any(has_ended) {
        let secrets = Arc::make_mut(&mut user).secrets.iter_mut();
        secrets
            .filter(|it| has_ended(it))
            .for_each(|it| it.ends_at = Some(WallTime(1)));
    }
    user
}

#[cfg(test)]
mod tests {
    use ticketrail_core::command::{
        Bootstrap, ChangeCatalog, CreateNamespace, DeleteNamespace, SetVersion,
    };
    use ticketrail_core::shard::Shard;
    use ticketrail_core::{Command, Entry, Outcome, STATE_VERSION};

    use super::*;
    use crate::shards::change;

    fn apply(state: &mut State, command: Command) {
        let entry = Entry {
            stamps: Default::default(),
            commands: vec![command],
            acts: Vec::new(),
        };
        let effects = state.apply(state.applied_index() + 1, &entry, &()).unwrap();
        assert_eq!(effects.outcomes, [Outcome::Done]);
    }

    fn founded(cluster_id: u128) -> State {
        let (mut state, hash_seed, version) = (State::new(), 1, STATE_VERSION);
        let bootstrap = Bootstrap {
            cluster_id,
            hash_seed,
        };
        apply(&mut state, Command::Bootstrap(bootstrap));
        apply(&mut state, Command::SetVersion(SetVersion { version }));
        state
    }

    /// Returns how many commands it took.
    fn copy_all(main: &State, shard: &mut State) -> usize {
        let mut count = 0;
        while shard.catalog().map(|it| it.revision) != main.catalog().map(|it| it.revision) {
            let copy =
                Rows::of(take(main)).copy_for(ShardId(1), Rows::of(take(shard)).into_known());
            apply(shard, change(ChangeCatalog::Copy(copy)));
            count += 1;
        }
        assert_eq!(
            BTreeMap::from_iter(shard.placements()),
            BTreeMap::from_iter(main.placements())
        );
        count
    }

    #[test]
    fn a_large_catalog_is_copied_in_parts_and_a_change_in_one() {
        let (mut main, mut shard) = (founded(1), founded(2));
        let (name, cluster_id) = ("events".to_owned(), 2);
        let added = Shard {
            name,
            cluster_id,
            ..Shard::default()
        };
        apply(&mut main, change(ChangeCatalog::Add(added)));
        let first = CopyCatalog {
            own: ShardId(1),
            ..CopyCatalog::default()
        };
        apply(&mut shard, change(ChangeCatalog::Copy(first)));
        for namespace in (0..2_500).map(|number| format!("{number:0250}")) {
            apply(
                &mut main,
                Command::CreateNamespace(CreateNamespace { namespace }),
            );
        }
        assert_eq!(copy_all(&main, &mut shard), 3);
        let namespace = format!("{:0250}", 7);
        apply(
            &mut main,
            Command::DeleteNamespace(DeleteNamespace { namespace }),
        );
        assert_eq!(copy_all(&main, &mut shard), 1);
    }
}
