//! The consumer groups of streams: their lists, and what a seek would do.

use crate::command::{SeekGroup, StreamPosition};
use crate::data::group_name::split_group;
use crate::data::id::Offset;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::view::QueueView;
use crate::messages::store::Source;
use crate::state::State;

impl State {
    /// The consumer groups of `stream`, or of the whole namespace, sorted by stream and name. Starts after `after`, a name from `join_group`.
    pub fn groups<'a>(
        &'a self,
        namespace: &str,
        stream: Option<&str>,
        after: Option<&str>,
    ) -> impl Iterator<Item = QueueView<'a>> + use<'a> {
        let named = self.named_groups(namespace, stream, after);
        named.filter_map(|(_, id)| self.queue_by_id(id))
    }

    /// The names of a stream's groups, without the stream prefix, ascending. Much cheaper than `groups`.
    pub fn group_names<'a>(
        &'a self,
        namespace: &str,
        stream: &str,
    ) -> impl Iterator<Item = &'a str> + use<'a> {
        let named = self.named_groups(namespace, Some(stream), None);
        named.filter_map(|(name, _)| split_group(name).1)
    }

    /// How many groups all streams have. They are among the [`State::queue_count`].
    #[must_use]
    pub fn group_count(&self) -> usize {
        self.group_count
    }

    /// Returns what a seek would answer now, without seeking. It scans only the messages below the new position that the group has passed
    /// but not finished.
    ///
    /// # Errors
    /// The rejections that the command would get.
    pub fn preview_seek(&self, seek: &SeekGroup) -> Result<Outcome, Rejection> {
        self.plan_seek(seek).map(|(outcome, _)| outcome)
    }

    /// The answer to a seek, and the offset below which it keeps the group's messages.
    pub(crate) fn plan_seek(
        &self,
        seek: &SeekGroup,
    ) -> Result<(Outcome, Option<Offset>), Rejection> {
        let not_a_group = Rejection::InvalidField {
            field: "name",
            must: "be that of a group",
        };
        let queue = self
            .queues
            .get(&self.find_queue(&seek.namespace, &seek.name)?);
        let Some(queue) = queue.filter(|queue| queue.is_group()) else {
            return Err(not_a_group);
        };
        let (to, context) = (self.offset_of(queue.source, seek.to)?, &self.context);
        if queue.has_positions() {
            queue.check_unused(context)?;
            return Ok((queue.preview_seek_of_positions(to, context), None));
        }
        let kept_below = match seek.keeps_pending {
            true => queue.kept_by_seek(to, context)?,
            false => None,
        };
        let outcome = queue.preview_seek(to, kept_below, context);
        Ok((outcome.ok_or(not_a_group)?, kept_below))
    }

    /// Resolves a stream position to an offset. Fails if it is outside the retained range.
    pub(crate) fn offset_of(&self, kept: Source, at: StreamPosition) -> Result<Offset, Rejection> {
        let kept = &self.context.messages[kept];
        let (first_offset, end_offset) = (kept.first_offset, kept.readable_end());
        match at {
            StreamPosition::Earliest => Ok(first_offset),
            StreamPosition::Latest => Ok(end_offset),
            StreamPosition::From(place) => Ok(kept.offset_from(place)),
            StreamPosition::Offset(at) if (first_offset..=end_offset).contains(&at) => Ok(at),
            StreamPosition::Offset(_) => Err(Rejection::PositionOutOfRange {
                first_offset,
                end_offset,
            }),
        }
    }
}
