//! A partition has one owner in each generation of a group. No commit of an older generation is accepted, and a confirmed position never
//! goes back, since the members only read forward.

use std::collections::BTreeMap;

use super::Violation;

/// The next offset to read, by partition.
pub type Positions = BTreeMap<u32, u64>;

/// One group with members.
#[derive(Default)]
pub struct Generations {
    /// The newest generation in the log.
    pub newest: u32,
    /// A read that begins now must find at least these positions.
    pub confirmed: Positions,
    /// Clients, by generation and partition.
    owners: BTreeMap<(u32, u32), u64>,
}

impl Generations {
    /// A client was told that it owns a partition.
    ///
    /// # Errors
    /// Another one was told so, too.
    pub fn assigned(
        &mut self,
        generation: u32,
        partition: u32,
        client: u64,
    ) -> Result<(), Violation> {
        match *self.owners.entry((generation, partition)).or_insert(client) {
            first if first == client => Ok(()),
            first => Err(format!(
                "c{first} and c{client} both own partition {partition} in generation {generation}"
            )),
        }
    }

    /// A commit was accepted. `newest` is [`Self::newest`] from before the call began.
    ///
    /// # Errors
    /// Its generation was over.
    pub fn committed(
        &mut self,
        generation: u32,
        newest: u32,
        positions: &Positions,
    ) -> Result<(), Violation> {
        if generation < newest {
            return Err(format!(
                "a commit of generation {generation} is accepted in generation {newest}"
            ));
        }
        for (partition, offset) in positions {
            let confirmed = self.confirmed.entry(*partition).or_default();
            *confirmed = (*confirmed).max(*offset);
        }
        Ok(())
    }
}

/// Compares the positions that were found with those that had been confirmed before.
///
/// # Errors
/// One is missing or older.
pub fn positions_kept(confirmed: &Positions, found: &Positions) -> Result<(), Violation> {
    match confirmed
        .iter()
        .all(|(partition, offset)| found.get(partition) >= Some(offset))
    {
        true => Ok(()),
        false => Err(format!(
            "the positions are {found:?}, after {confirmed:?} were confirmed"
        )),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn two_owners_a_stale_commit_and_a_lost_position_are_told() {
        let mut group = Generations::default();
        group.assigned(1, 0, 7).unwrap();
        group.assigned(2, 0, 8).unwrap();
        assert!(group.assigned(2, 0, 7).is_err());
        assert!(group.committed(1, 2, &[(0, 5)].into()).is_err());
        group.committed(2, 2, &[(0, 5)].into()).unwrap();
        positions_kept(&group.confirmed, &[(0, 5)].into()).unwrap();
        assert!(positions_kept(&group.confirmed, &[(0, 4)].into()).is_err());
        assert!(positions_kept(&group.confirmed, &[(1, 5)].into()).is_err());
    }
}
