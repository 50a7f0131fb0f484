//! A consumer group that has positions in partitions instead of messages. [`crate::command::CommitPositions`] has the rules.
//!
//! Its cursor never moves, so the code for leases sees an empty group. Its lag is computed when somebody looks.

use alloc::string::String;
use alloc::vec::Vec;

use super::Queue;
use crate::command::NewPosition;
use crate::context::ApplyContext;
use crate::data::group_name::split_group;
use crate::data::id::{Offset, QueueId};
use crate::data::limits::PAGES_PER_HOLD;
use crate::data::membership::GroupName;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::partitions::{PartitionView, PositionRow};
use crate::data::view::{GroupView, QueueView};

impl Queue {
    #[inline]
    pub(crate) fn has_positions(&self) -> bool {
        self.group
            .cursor
            .as_deref()
            .is_some_and(|cursor| cursor.row.has_positions)
    }

    /// The stream of a group; for any other queue, its own id.
    pub(crate) fn own_stream(&self) -> QueueId {
        let cursor = self.group.cursor.as_deref();
        cursor.map_or(self.id, |cursor| cursor.row.stream)
    }

    /// Fails unless the queue is of the kind that a command needs.
    pub(crate) fn check_group_type(&self, needs_positions: bool) -> Result<(), Rejection> {
        if self.has_positions() == needs_positions {
            return Ok(());
        }
        let (stream, group) = split_group(&self.name);
        Err(Rejection::WrongGroupType {
            stream: stream.into(),
            group: group.unwrap_or_default().into(),
            has_positions: !needs_positions,
        })
    }

    /// The number of sessions that consume or, for a group with positions, of the members that subscribe to its stream.
    pub(crate) fn consumers(&self, context: &ApplyContext) -> u64 {
        if !self.has_positions() {
            return self.group.consumers.into();
        }
        let (stream, group) = split_group(&self.name);
        let members = context
            .memberships
            .members_of(&GroupName::new(&self.namespace, group.unwrap_or_default()));
        members
            .filter(|(_, member)| member.profile.streams.iter().any(|name| name == stream))
            .count() as u64
    }

    pub(crate) fn check_unused(&self, context: &ApplyContext) -> Result<(), Rejection> {
        match self.consumers(context) {
            0 => Ok(()),
            consumers => Err(Rejection::QueueInUse {
                queue: self.name.clone().into(),
                consumers,
            }),
        }
    }

    /// Sets a position with its `committed_at`, or removes it. Returns how many messages the group has passed by that, which the caller must count.
    pub(crate) fn set_position(
        &mut self,
        partition: u32,
        new: Option<(&NewPosition, u64)>,
        context: &mut ApplyContext,
    ) -> u64 {
        let PartitionView { start, end, .. } = context.messages[self.source].partition(partition);
        let row = new.map(|(new, committed_at)| PositionRow {
            offset: new.offset,
            metadata: new.metadata.clone(),
            cut_from: new.offset.max(start),
            epoch: new.epoch,
            committed_at,
        });
        let Some(old) = context
            .positions
            .set(self.own_stream(), (self.id, partition), row)
        else {
            return 0;
        };
        let [from, to] = [old.offset, new.map_or(end, |(new, _)| new.offset)]
            .map(|offset| offset.max(start).min(end));
        let counters = &mut self.counters;
        counters.cut = counters
            .cut
            .saturating_add(start.saturating_sub(old.cut_from));
        counters.replayed = counters.replayed.saturating_add(from.saturating_sub(to));
        to.saturating_sub(from)
    }

    /// The positions of a seek to an offset of the stream.
    pub(crate) fn positions_at(
        &self,
        to: Offset,
        partitions: u32,
        context: &ApplyContext,
    ) -> Vec<NewPosition> {
        let stream = &context.messages[self.source];
        let position = |partition| NewPosition {
            partition,
            offset: stream.partition_offset(partition, to),
            metadata: String::new(),
            epoch: None,
        };
        (0..partitions).map(position).collect()
    }

    pub(crate) fn preview_seek_of_positions(&self, to: Offset, context: &ApplyContext) -> Outcome {
        let stream = &context.messages[self.source];
        let (mut replayed, mut skipped) = (0, 0);
        for (partition, row) in context.positions.of(self.id) {
            let PartitionView { start, end, .. } = stream.partition(partition);
            let (from, to) = (
                row.offset.max(start).min(end),
                stream.partition_offset(partition, to),
            );
            replayed += stream.count_in_partition(partition, to, from);
            skipped += stream.count_in_partition(partition, from, to);
        }
        let previous = self
            .view(context)
            .group
            .map_or(to, |group| group.next_offset);
        Outcome::PositionMoved {
            offset: to,
            previous,
            replayed,
            skipped,
        }
    }

    /// Fills in the view of a group with positions, which so far shows an empty group.
    pub(super) fn view_with_positions<'a>(
        &self,
        view: QueueView<'a>,
        context: &ApplyContext,
    ) -> QueueView<'a> {
        let stream = &context.messages[self.source];
        let (mut counters, mut lag, mut oldest) = (self.counters, 0, None);
        let (mut offsets_ahead, mut pages) = (0_u64, 0);
        for (partition, row) in context.positions.of(self.id) {
            let PartitionView {
                start, stable_end, ..
            } = stream.partition(partition);
            let from = row.offset.max(start);
            let ahead = stream.count_in_partition(partition, from, stable_end);
            lag += ahead;
            offsets_ahead += stable_end.saturating_sub(from);
            counters.cut = counters
                .cut
                .saturating_add(start.saturating_sub(row.cut_from));
            if ahead > 0 {
                // A view of many partitions reads few pages, and takes each other position for its page's beginning.
                let page = stream.page_begin(partition, from);
                pages += usize::from(page.is_some());
                let at = page.filter(|_| pages > PAGES_PER_HOLD);
                let at = at.or_else(|| stream.stream_offset(partition, from));
                oldest = oldest.into_iter().chain(at).min();
            }
        }
        let oldest = oldest.unwrap_or(stream.readable_end());
        let accounted_for = [counters.acknowledged, counters.cut, counters.skipped]
            .into_iter()
            .fold(offsets_ahead, u64::saturating_add);
        // A position may have gone back over records that a transaction still holds back. They count once they can be read.
        counters.replayed = counters.replayed.min(accounted_for);
        counters.published = accounted_for - counters.replayed;
        let oldest_time = stream
            .get(oldest)
            .filter(|_| lag > 0)
            .map(|message| message.published_at);
        let group = view.group.map(|group| GroupView {
            next_offset: oldest,
            oldest_pending_offset: oldest,
            lag,
            oldest_pending_time: oldest_time,
            ..group
        });
        QueueView {
            counters,
            ready: lag,
            consumers: self.consumers(context),
            oldest_ready: oldest_time,
            receivable: false,
            group,
            ..view
        }
    }
}
