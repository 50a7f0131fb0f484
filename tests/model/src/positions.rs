//! Groups that have positions in partitions instead of messages.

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

impl Queue {
    pub(super) fn has_positions(&self) -> bool {
        !self.positions.is_empty()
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
        check_list("positions", c.positions.len())?;
        if c.positions
            .iter()
            .any(|it| it.metadata.len() > limits::POSITION_METADATA_BYTES_MAX)
        {
            return Err(invalid("positions.metadata"));
        }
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
        } else {
            self.create_group(&CreateGroup {
                namespace: namespace.clone(),
                stream: c.stream.clone(),
                group: name.clone(),
                start: StreamPosition::Latest,
                settings: QueueSettings {
                    idle_expiry_ms: c.idle_expiry_ms,
                    ..QueueSettings::default()
                },
            })?;
        }
        let id = self.need_queue(namespace, &full_name)?.id;
        for new in &c.positions {
            let passed = self.move_position(id, new, if self.version >= 5 { index } else { 0 });
            self.queue_mut(id).tally.acknowledged += passed;
        }
        if let Some(member) = self.committer(c) {
            member.connected_at = member.connected_at.max(c.connected_at);
        }
        Ok(Outcome::Done)
    }

    fn committer(&mut self, c: &CommitPositions) -> Option<&mut MemberRow> {
        self.memberships
            .get_mut(&c.group)?
            .members
            .get_mut(&c.member.as_ref()?.id)
    }

    /// Counts what is replayed, and answers how many messages the position has passed.
    fn move_position(&mut self, id: QueueId, new: &NewPosition, committed_at: u64) -> u64 {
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
        let (stream, before) = (queue.group.expect("it is a group").stream, queue.tally);
        let previous = self
            .first_unread(queue)
            .map_or(self.stream(stream).end, |m| m.offset);
        for partition in 0..self.queues[&stream].partition_count() {
            let new = NewPosition {
                partition,
                offset: self.stream(stream).in_partition(partition, offset),
                metadata: String::new(),
                epoch: None,
            };
            let passed = self.move_position(id, &new, 0);
            self.queue_mut(id).tally.skipped += passed;
        }
        let after = self.queues[&id].tally;
        Ok(Outcome::PositionMoved {
            offset,
            previous,
            replayed: after.replayed - before.replayed,
            skipped: after.skipped - before.skipped,
        })
    }

    pub(super) fn delete_positions(&mut self, c: &DeletePositions) -> Answer {
        check_list("partitions", c.partitions.len())?;
        let queue = self.need_queue(&c.group.namespace, &join_group(&c.stream, &c.group.name))?;
        queue.need_positions(true)?;
        let (id, lag) = (queue.id, self.lag_of_positions(queue));
        self.refuse_used(id)?;
        self.queue_mut(id)
            .positions
            .retain(|partition, _| !c.partitions.contains(partition));
        self.queue_mut(id).tally.skipped += lag - self.lag_of_positions(&self.queues[&id]);
        if !self.queues[&id].has_positions() {
            self.reached("group gone with its last position");
            self.remove_queue(id);
        }
        Ok(Outcome::Done)
    }

    pub(super) fn stream_of(&self, group: &Queue) -> &Stream {
        self.stream(group.group.expect("the caller saw a group").stream)
    }

    /// The stream's offsets of the messages from the positions on.
    fn unread<'a>(&'a self, queue: &'a Queue) -> impl Iterator<Item = &'a Offset> {
        queue
            .positions
            .iter()
            .flat_map(|(partition, it)| self.stream_of(queue).rest_of(*partition, it.offset))
    }

    pub(super) fn lag_of_positions(&self, queue: &Queue) -> u64 {
        self.unread(queue).count() as u64
    }

    pub(super) fn first_unread(&self, queue: &Queue) -> Option<&Message> {
        let first = *self.unread(queue).min()?;
        self.stream_of(queue).message(first)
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
