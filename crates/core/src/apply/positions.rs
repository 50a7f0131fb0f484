//! `CommitPositions`, `DeletePositions`, and the seek of a group with positions. The tests are in `stories/positions.rs`.

use super::{Answer, check, check_places};
use crate::command::{CommitPositions, DeletePositions, NewPosition};
use crate::data::group_name::join_group;
use crate::data::id::{Offset, QueueId};
use crate::data::limits::POSITION_METADATA_BYTES_MAX;
use crate::data::membership::MemberRefusal;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::{Counters, CursorRow};
use crate::data::settings::QueueSettings;
use crate::data::version::ORDERED_COMMITS;
use crate::state::State;

impl State {
    pub(super) fn commit_positions(&mut self, index: u64, command: &CommitPositions) -> Answer {
        let (group, positions) = (&command.group, &command.positions);
        self.check_queue_name("group", &group.name)?;
        check_positions(positions)?;
        self.context
            .memberships
            .check_commit(group, command.member.as_ref())?;
        let partitions = positions.iter().map(|new| new.partition);
        let (stream, _) = self.find_partitions(&group.namespace, &command.stream, partitions)?;
        let name = join_group(&command.stream, &group.name);
        let found = self.find_queue(&group.namespace, &name).ok();
        if found.is_some_and(|id| self.is_overtaken(id, command)) {
            return Err(MemberRefusal::OldConnection.into());
        }
        self.check_room_for(stream, found.unwrap_or(self.next_queue), positions)?;
        let id = self.group_with_positions(
            &group.namespace,
            &command.stream,
            &group.name,
            command.idle_expiry_ms,
        )?;
        let index = if self.has(ORDERED_COMMITS) { index } else { 0 };
        self.set_positions(id, positions, index, |counters| &mut counters.acknowledged);
        if let Some(member) = &command.member {
            self.context
                .memberships
                .note_connection(group, &member.id, command.connected_at);
        }
        Ok(Outcome::Done)
    }

    pub(super) fn delete_positions(&mut self, command: &DeletePositions) -> Answer {
        check_places("partitions", command.partitions.len())?;
        let name = join_group(&command.stream, &command.group.name);
        let id = self.of_group_type(self.find_queue(&command.group.namespace, &name)?, true)?;
        self.queues
            .get(&id)
            .map_or(Ok(()), |queue| queue.check_unused(&self.context))?;
        if let Some((queue, context)) = self.change(id) {
            for partition in &command.partitions {
                let passed = queue.set_position(*partition, None, context);
                queue.counters.skipped = queue.counters.skipped.saturating_add(passed);
            }
        }
        self.remove_without_positions(id);
        Ok(Outcome::Done)
    }

    pub(super) fn seek_positions(&mut self, id: QueueId, to: Offset) -> Result<(), Rejection> {
        let Some(queue) = self.queues.get(&id) else {
            return Ok(());
        };
        let partitions = self.partition_count(self.context.messages[queue.source].owner);
        let positions = queue.positions_at(to, partitions, &self.context);
        self.check_room_for(queue.own_stream(), id, &positions)?;
        self.set_positions(id, &positions, 0, |counters| &mut counters.skipped);
        Ok(())
    }

    /// Finds a stream's group with positions, or creates it.
    pub(super) fn group_with_positions(
        &mut self,
        namespace: &str,
        stream: &str,
        group: &str,
        idle_expiry_ms: Option<u64>,
    ) -> Result<QueueId, Rejection> {
        let name = join_group(stream, group);
        if let Ok(id) = self.find_queue(namespace, &name) {
            return self.of_group_type(id, true);
        }
        let settings = settings_of_positions(idle_expiry_ms);
        self.check_group_settings(stream, &settings)?;
        let (stream, source) = self.find_stream(namespace, stream)?;
        let cursor = CursorRow {
            stream,
            has_positions: true,
            ..CursorRow::default()
        };
        self.add_group(namespace, &name, settings, cursor, source)
    }

    /// Whether a commit might undo one that was sent later.
    fn is_overtaken(&self, id: QueueId, commit: &CommitPositions) -> bool {
        // Kafka's clients reset a position by committing a negative offset.
        let is_reset = |offset: u64| offset.cast_signed() < 0 && self.has(ORDERED_COMMITS);
        let mut undone = commit.positions.iter().filter_map(|new| {
            self.position(id, new.partition).filter(|old| {
                new.offset < old.offset || is_reset(new.offset) && new.offset != old.offset
            })
        });
        let all = &self.context.memberships;
        match &commit.member {
            Some(member) => {
                undone.next().is_some()
                    && all.has_newer_connection(&commit.group, &member.id, commit.connected_at)
            }
            None => undone.any(|old| old.committed_at > commit.connected_at),
        }
    }

    /// `counter` chooses what the passed messages count as.
    pub(super) fn set_positions(
        &mut self,
        id: QueueId,
        positions: &[NewPosition],
        committed_at: u64,
        counter: fn(&mut Counters) -> &mut u64,
    ) {
        if let Some((queue, context)) = self.change(id) {
            for new in positions {
                let passed = queue.set_position(new.partition, Some((new, committed_at)), context);
                let counter = counter(&mut queue.counters);
                *counter = counter.saturating_add(passed);
            }
            queue.note_use(context);
        }
    }

    fn check_room_for(
        &self,
        stream: QueueId,
        id: QueueId,
        positions: &[NewPosition],
    ) -> Result<(), Rejection> {
        self.check_position_growth(stream, self.position_growth(id, positions), 0)
    }

    /// By how much a group's positions grow, without those that shrink.
    pub(super) fn position_growth(&self, id: QueueId, positions: &[NewPosition]) -> usize {
        let growth = positions.iter().map(|new| {
            let old = self.position(id, new.partition);
            let before = old.map_or(0, |old| self.position_size(&old.metadata));
            self.position_size(&new.metadata).saturating_sub(before)
        });
        growth.sum()
    }
}

pub(super) fn check_positions(positions: &[NewPosition]) -> Result<(), Rejection> {
    check_places("positions", positions.len())?;
    let is_short = |new: &NewPosition| new.metadata.len() <= POSITION_METADATA_BYTES_MAX;
    check(
        positions.iter().all(is_short),
        "positions.metadata",
        "be up to 4,096 bytes",
    )
}

pub(super) fn settings_of_positions(idle_expiry_ms: Option<u64>) -> QueueSettings {
    QueueSettings {
        idle_expiry_ms,
        ..QueueSettings::default()
    }
}
