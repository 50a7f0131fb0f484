//! What the core of a [`Pair`] goes through beside its entries: restarts, and years before the first one.

use std::collections::BTreeMap;

use ticketrail_core::row::{Row, RowKey};
use ticketrail_core::{LeaseTime, MessageId, State, WallTime};
use ticketrail_proto::stored::{decode_row, decode_row_key, encode_row, encode_row_key};

use super::{Difference, Pair, equal, equal_in};

/// The second core is restored anew after so many entries.
const RESTORE_EVERY: usize = 97;
/// Scenes build up their large states in so many entries.
const SCENE_ENTRIES: usize = 40;

/// How a core lives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Life {
    /// It runs from the first entry on. A second one beside it is restored now and then.
    Steady,
    /// The same, and the second one is restored after each of the first entries, too.
    Scene,
    /// It is restored from its rows after each entry, and goes on with the next one.
    Restarting,
    /// As `Steady`, in a cluster so old that its lease time and its message ids are about to outgrow 32 bits.
    Old,
}

impl Life {
    /// That of a random episode.
    #[must_use]
    pub fn of_seed(seed: u64) -> Self {
        match seed % 14 {
            1 => Self::Restarting,
            2..=4 => Self::Old,
            _ => Self::Steady,
        }
    }
}

impl Pair {
    /// Before the first entry of such a life.
    #[must_use]
    pub fn living(life: Life) -> Self {
        let mut pair = Self {
            life,
            ..Self::new()
        };
        if life == Life::Old {
            pair.age();
        }
        pair
    }

    fn age(&mut self) {
        let model = &mut self.model;
        model.lease_now = LeaseTime((1 << 32) - 3_000);
        model.wall_now = WallTime(2_200_000_000_000);
        model.last_message = (1 << 32) - 100;
        let mut rows = self.core.rows();
        for (_, row) in &mut rows {
            if let Row::Meta(meta) = row {
                (meta.lease_now, meta.wall_now) = (model.lease_now, model.wall_now);
                meta.next_message_id = MessageId(model.last_message + 1);
            }
        }
        for core in [&mut self.core, &mut self.restored] {
            *core = State::restore(rows.clone()).expect("an empty state");
        }
    }

    /// What follows an entry.
    pub(super) fn live_on(&mut self) -> Result<(), Difference> {
        match self.life {
            Life::Restarting => {
                self.restore()?;
                std::mem::swap(&mut self.core, &mut self.restored);
                Ok(())
            }
            Life::Scene if self.entries <= SCENE_ENTRIES => self.restore(),
            _ if self.entries.is_multiple_of(RESTORE_EVERY) => self.restore(),
            _ => {
                // A checkpoint may be taken in parts, with entries between them.
                if (self.entries / RESTORE_EVERY).is_multiple_of(2) {
                    self.store(self.entries % 8);
                }
                Ok(())
            }
        }
    }

    /// Stores up to so many changed rows.
    fn store(&mut self, rows_max: usize) {
        let stored = &mut self.rows;
        self.core.drain_some_changes(rows_max, |key, row| {
            // By way of their bytes, as on a disk.
            let key = decode_row_key(&encode_row_key(&key)).expect("a key reads back");
            match row.map(|row| decode_row(&encode_row(&row)).expect("a row reads back")) {
                Some(row) => drop(stored.insert(key, row)),
                None => drop(stored.remove(&key)),
            }
        });
    }

    /// The net changes add up to the rows; a core made of them goes on as if nothing happened.
    fn restore(&mut self) -> Result<(), Difference> {
        self.store(usize::MAX);
        let rows: BTreeMap<RowKey, Row> = self.core.rows().into_iter().collect();
        for (key, row) in &rows {
            equal_in(|| format!("row {key:?}"), &Some(row), &self.rows.get(key))?;
        }
        for key in self.rows.keys() {
            equal(
                "stale row",
                &None,
                &(!rows.contains_key(key)).then_some(key),
            )?;
        }
        self.coverage.add("check", "rows accumulated", 1);
        let restored = State::restore(self.rows.clone());
        self.restored = restored.map_err(|error| format!("not restored: {error:?}"))?;
        equal("digest", &self.core.digest(), &self.restored.digest())?;
        let again: BTreeMap<RowKey, Row> = self.restored.rows().into_iter().collect();
        equal("rows of the restored core", &rows, &again)?;
        self.coverage.add("check", "restored and went on", 1);
        Ok(())
    }
}
