//! Groups that have positions in partitions instead of messages.

use std::ops::Range;

use ticketrail_core::command::{CommitPositions, CreateGroup, DeletePositions, NewPosition};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{
    GroupName, MemberRefusal, MemberRow, Offset, PositionRow, QueueId, QueueSettings,
    StreamPosition, join_group, limits, split_group,
};

use super::partitions::check_list;
use super::state::{Message, Model, Queue};
use super::streams::Stream;
use super::{Answer, normal::invalid};

pub(super) fn check_positions(positions: &[NewPosition]) -> Result<(), Rejection> {
    check_list("positions", positions.len())?;
    let is_long = |it: &NewPosition| it.metadata.len() > limits::POSITION_METADATA_BYTES_MAX;
    match positions.iter().any(is_long) {
        true => Err(invalid("positions.metadata")),
        false => Ok(()),
    }
}

pub(super) fn settings_of_positions(idle_expiry_ms: Option<u64>) -> QueueSettings {
    QueueSettings {
        idle_expiry_ms,
        ..QueueSettings::default()
    }
}

impl Queue {
    pub(super) fn has_positions(&self) -> bool {
        self.group.is_some_and(|group| group.has_positions)
    }

    /// Refuses a stream, and a group with positions.
    pub(super) fn need_leases(&self) -> Result<(), Rejection> {
        self.refuse_stream()?;
        self.need_positions(false)
    }

    pub(super) fn need_positions(&self, wanted: bool) -> Result<(), Rejection> {
        match split_group(&self.name) {
            (stream, Some(group)) if self.has_positions() != wanted => {
                Err(Rejection::WrongGroupType {
                    stream: stream.to_owned(),
                    group: group.to_owned(),
                    has_positions: !wanted,
                })
            }
            _ => Ok(()),
        }
    }
}

impl Model {
    pub(super) fn commit_positions(&mut self, index: u64, c: &CommitPositions) -> Answer {
        let GroupName { namespace, name } = &c.group;
        self.check_queue_name("group", name)?;
        check_positions(&c.positions)?;
        self.check_commit(&c.group, c.member.as_ref())?;
        self.need_partitions(
            namespace,
            &c.stream,
            c.positions.iter().map(|it| it.partition),
        )?;
        let full_name = join_group(&c.stream, name);
        let is_old = self
            .committer(c)
            .is_some_and(|it| it.connected_at > c.connected_at);
        if let Some(there) = self.queue(namespace, &full_name) {
            there.need_positions(true)?;
            let is_overtaken = |new: &NewPosition| {
                there.positions.get(&new.partition).is_some_and(|old| {
                    let is_negative = self.version >= 5 && new.offset >= 1 << 63;
                    (new.offset < old.offset || is_negative && new.offset != old.offset)
                        && (is_old || c.member.is_none() && old.committed_at > c.connected_at)
                })
            };
            if c.positions.iter().any(is_overtaken) {
                return Err(MemberRefusal::OldConnection.into());
            }
        }
        let id = self.group_with_positions(&c.group, &c.stream, c.idle_expiry_ms)?;
        for new in &c.positions {
            let passed = self.move_position(id, new, if self.version >= 5 { index } else { 0 });
            self.queue_mut(id).tally.acknowledged += passed;
        }
        if let Some(member) = self.committer(c) {
            member.connected_at = member.connected_at.max(c.connected_at);
        }
        Ok(Outcome::Done)
    }

    /// Creates the group if it is missing.
    pub(super) fn group_with_positions(
        &mut self,
        group: &GroupName,
        stream: &str,
        idle_expiry_ms: Option<u64>,
    ) -> Result<QueueId, Rejection> {
        if let Some(there) = self.queue(&group.namespace, &join_group(stream, &group.name)) {
            return Ok(there.id);
        }
        self.create_group(&CreateGroup {
            namespace: group.namespace.clone(),
            stream: stream.to_owned(),
            group: group.name.clone(),
            start: StreamPosition::Latest,
            settings: settings_of_positions(idle_expiry_ms),
        })?;
        let id = QueueId(self.last_queue);
        let group = self.queue_mut(id).group.as_mut();
        group.expect("it was just made").has_positions = true;
        Ok(id)
    }

    fn committer(&mut self, c: &CommitPositions) -> Option<&mut MemberRow> {
        self.memberships
            .get_mut(&c.group)?
            .members
            .get_mut(&c.member.as_ref()?.id)
    }

    /// Counts what is replayed, and answers how many offsets the position has passed.
    pub(super) fn move_position(
        &mut self,
        id: QueueId,
        new: &NewPosition,
        committed_at: u64,
    ) -> u64 {
        let (partition, offset) = (new.partition, new.offset);
        let kept = self.stream_of(&self.queues[&id]).partition(partition);
        let row = PositionRow {
            offset,
            metadata: new.metadata.clone(),
            epoch: new.epoch,
            committed_at,
            cut_from: offset.max(kept.start),
        };
        self.use_queue(id);
        let queue = self.queue_mut(id);
        let old = queue
            .positions
            .insert(partition, row)
            .map_or(offset, |old| old.offset);
        let [from, to] = [old, offset].map(|it| it.clamp(kept.start, kept.end));
        queue.tally.replayed += from.saturating_sub(to);
        to.saturating_sub(from)
    }

    pub(super) fn seek_positions(&mut self, id: QueueId, offset: Offset) -> Answer {
        self.refuse_used(id)?;
        self.reached("positions moved by a seek");
        let queue = &self.queues[&id];
        let stream = queue.group.expect("it is a group").stream;
        let previous = self.first_unread(queue).map_or(queue.end(), |m| m.offset);
        let (mut replayed, mut skipped) = (0, 0);
        for partition in 0..self.queues[&stream].partition_count() {
            let kept = self.stream(stream);
            let new = NewPosition {
                partition,
                offset: kept.in_partition(partition, offset),
                metadata: String::new(),
                epoch: None,
            };
            if let Some(old) = self.queues[&id].positions.get(&partition) {
                replayed += kept.untrimmed(partition, new.offset..old.offset).count() as u64;
                skipped += kept.untrimmed(partition, old.offset..new.offset).count() as u64;
            }
            let passed = self.move_position(id, &new, 0);
            self.queue_mut(id).tally.skipped += passed;
        }
        Ok(Outcome::PositionMoved {
            offset,
            previous,
            replayed,
            skipped,
        })
    }

    pub(super) fn delete_positions(&mut self, c: &DeletePositions) -> Answer {
        check_list("partitions", c.partitions.len())?;
        let queue = self.need_queue(&c.group.namespace, &join_group(&c.stream, &c.group.name))?;
        queue.need_positions(true)?;
        let id = queue.id;
        self.refuse_used(id)?;
        for partition in &c.partitions {
            let kept = self.stream_of(&self.queues[&id]).partition(*partition);
            let queue = self.queue_mut(id);
            if let Some(old) = queue.positions.remove(partition) {
                queue.tally.skipped += kept.end - old.offset.clamp(kept.start, kept.end);
            }
        }
        if self.remove_without_positions(id) {
            self.reached("group gone with its last position");
        }
        Ok(Outcome::Done)
    }

    /// Deletes a group that has no position, set or pending. Whether it did.
    pub(super) fn remove_without_positions(&mut self, id: QueueId) -> bool {
        let has_none = self.queues[&id].positions.is_empty() && !self.has_pending(id, None);
        if has_none {
            self.remove_queue(id);
        }
        has_none
    }

    pub(super) fn stream_of(&self, group: &Queue) -> &Stream {
        self.stream(group.group.expect("the caller saw a group").stream)
    }

    /// The offsets from each position to its partition's stable end.
    pub(super) fn ahead_of<'a>(
        &'a self,
        queue: &'a Queue,
    ) -> impl Iterator<Item = (u32, Range<u64>)> {
        queue.positions.iter().map(|(number, it)| {
            let kept = self.stream_of(queue).partition(*number);
            (
                *number,
                it.offset.clamp(kept.start, kept.stable_end)..kept.stable_end,
            )
        })
    }

    /// The messages there.
    fn unread<'a>(&'a self, queue: &'a Queue) -> impl Iterator<Item = &'a Message> {
        let ahead = self.ahead_of(queue);
        let records = ahead.flat_map(|(number, at)| self.stream_of(queue).records(number, at));
        records.map(|(_, m)| m)
    }

    pub(super) fn lag_of_positions(&self, queue: &Queue) -> u64 {
        self.unread(queue).count() as u64
    }

    pub(super) fn first_unread<'a>(&'a self, queue: &'a Queue) -> Option<&'a Message> {
        self.unread(queue).min_by_key(|m| m.offset)
    }

    /// The consumers of any queue. Those of a group with positions are the members that subscribe to its stream.
    pub(super) fn consumer_count(&self, queue: &Queue) -> u64 {
        let (true, (stream, Some(name))) = (queue.has_positions(), split_group(&queue.name)) else {
            return self.consumers(queue.id).len() as u64;
        };
        let group = self
            .memberships
            .get(&GroupName::new(&queue.namespace, name));
        let members = group.iter().flat_map(|group| group.members.values());
        members
            .filter(|m| m.profile.streams.iter().any(|it| it == stream))
            .count() as u64
    }
}
