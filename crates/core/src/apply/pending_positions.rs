//! `AddPositions`, and what a commit does with them. The tests are in `stories/transactional.rs`.

use alloc::vec::Vec;

use super::positions::{check_positions, settings_of_positions};
use super::{Answer, check_cap, check_places};
use crate::command::{AddPositions, NewPosition};
use crate::data::cap::Cap;
use crate::data::group_name::join_group;
use crate::data::id::QueueId;
use crate::data::limits::TRANSACTION_PARTITIONS_MAX;
use crate::data::membership::GroupName;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::partitions::position_cost;
use crate::data::transactional::{OpenTransaction, PendingPosition, TransactionalRefusal};
use crate::state::State;

impl State {
    pub(super) fn add_positions(&mut self, index: u64, command: &AddPositions) -> Answer {
        let (id, namespace) = (&command.id, &command.id.namespace);
        self.check_queue_name("group", &command.group)?;
        check_places("positions", command.positions.values().map(Vec::len).sum())?;
        for positions in command.positions.values() {
            check_positions(positions)?;
        }
        let row = self.transactionals.of(id, command.producer)?;
        let Some(request) = command.origin.after(row.last_positions, index)? else {
            return Ok(Outcome::Done);
        };
        let open = row.open().ok_or(TransactionalRefusal::NotOpen)?;
        if !open.takes_positions {
            return Err(TransactionalRefusal::NotAdded.into());
        }
        if let Some(member) = &command.member {
            let group = GroupName::new(namespace, &command.group);
            self.context.memberships.current(&group, member)?;
        }
        self.check_room_for_pending(command, open)?;
        let mut pending = Vec::new();
        for (stream, positions) in &command.positions {
            let group = self.group_with_positions(
                namespace,
                stream,
                &command.group,
                command.idle_expiry_ms,
            )?;
            if let Some((queue, context)) = self.change(group) {
                queue.note_use(context);
            }
            pending.extend(positions.iter().map(|new| {
                let position = PendingPosition {
                    offset: new.offset,
                    metadata: new.metadata.clone(),
                    epoch: new.epoch,
                    added_at: index,
                };
                ((group, new.partition), position)
            }));
        }
        self.transactionals.change(id, |row| {
            row.last_positions = request;
            if let Some(transaction) = &mut row.transaction {
                transaction.awaits_positions = false;
                transaction.positions.extend(pending);
            }
        });
        Ok(Outcome::Done)
    }

    pub(super) fn set_pending_position(
        &mut self,
        group: QueueId,
        partition: u32,
        pending: PendingPosition,
    ) {
        let old = self.position(group, partition);
        if old.is_none_or(|old| old.committed_at <= pending.added_at) {
            let new = NewPosition {
                partition,
                offset: pending.offset,
                metadata: pending.metadata,
                epoch: pending.epoch,
            };
            self.set_positions(group, &[new], pending.added_at, |it| &mut it.acknowledged);
        }
    }

    fn check_room_for_pending(
        &self,
        command: &AddPositions,
        open: &OpenTransaction,
    ) -> Result<(), Rejection> {
        let namespace = &command.id.namespace;
        let (mut elsewhere, mut new_groups, mut count, mut growth) =
            (0, 0, open.positions.len(), 0);
        for (name, positions) in &command.positions {
            let partitions = positions.iter().map(|new| new.partition);
            let (stream, _) = self.find_partitions(namespace, name, partitions)?;
            let found = self.find_queue(namespace, &join_group(name, &command.group));
            let group = *found.as_ref().unwrap_or(&self.next_queue);
            let more = self.position_growth(group, positions);
            self.check_position_growth(stream, more, elsewhere)?;
            elsewhere += more;
            match found {
                Ok(group) => drop(self.of_group_type(group, true)?),
                Err(_) => {
                    self.check_group_settings(
                        name,
                        &settings_of_positions(command.idle_expiry_ms),
                    )?;
                    new_groups += 1;
                }
            }
            for new in positions {
                let old = open.positions.get(&(group, new.partition));
                count += usize::from(old.is_none());
                growth += position_cost(&new.metadata)
                    .saturating_sub(old.map_or(0, |old| position_cost(&old.metadata)));
            }
        }
        if new_groups > 0 {
            self.check_share(Cap::Queues, namespace, new_groups)?;
            self.check_queue_quota_after(namespace, new_groups as u64 - 1)?;
        }
        let what = "positions of one transaction";
        check_cap(what, count.saturating_sub(1), TRANSACTION_PARTITIONS_MAX)?;
        self.check_share(Cap::TransactionBytes, namespace, growth)
    }
}
