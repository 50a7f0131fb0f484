//! Streams and their groups, held against the model.

use ticketrail_core::command::{Command, Entry};
use ticketrail_core::{
    GroupView, MessageState, Offset, Outcome, Peeked, QueueView, StreamView, WallTime, split_group,
};

use super::super::normal;
use super::super::state::{Model, Queue};
use super::views::peeked;
use super::{Difference, Pair, equal, equal_in};

impl Model {
    pub(super) fn stream_view(&self, queue: &Queue) -> Option<StreamView> {
        let stream = queue.stream.as_ref()?;
        let (end, held) = (
            stream.readable_end(),
            &stream.kept[stream.readable().len()..],
        );
        Some(StreamView {
            first_offset: stream.first,
            end_offset: end,
            first_time: stream.kept.first().map(|m| m.published_at),
            last_time: stream.kept.last().map(|m| m.published_at),
            bytes: u64::try_from(stream.bytes()).unwrap_or(u64::MAX),
            deleted: end.0 - stream.first.0 - queue.undeleted().count() as u64,
            held_back: held.len() as u64,
            held_since: held.first().map(|m| m.published_at),
            aborted: stream.aborted,
            compacted: stream.compacted,
            groups: self.groups_of(queue.id).len() as u64,
        })
    }
}

impl Pair {
    /// What a stream keeps, and where a group reads.
    pub(super) fn compare_ends(
        &self,
        queue: &Queue,
        view: &QueueView<'_>,
    ) -> Result<(), Difference> {
        let stream = self.model.stream_view(queue);
        equal_in(|| format!("stream {}", queue.id), &stream, &view.stream)?;
        let unread = self.model.first_unread(queue);
        let by_positions = queue
            .has_positions()
            .then(|| unread.map_or(queue.end(), |m| m.offset));
        let group = queue.group.map(|group| GroupView {
            stream: group.stream,
            next_offset: by_positions.unwrap_or(group.position),
            oldest_pending_offset: by_positions.unwrap_or(queue.oldest_pending_offset()),
            lag: queue.pending().count() as u64 + self.model.lag_of_positions(queue),
            oldest_pending_time: queue.pending().next().or(unread).map(|m| m.published_at),
            has_positions: queue.has_positions(),
        });
        equal_in(|| format!("group {}", queue.id), &group, &view.group)
    }

    /// Before an entry: whoever asks what one of its seeks or removals would do now is told what it does.
    pub(super) fn compare_previews(&self, entry: &Entry) -> Result<(), Difference> {
        for command in &entry.commands {
            if let Command::RemoveRecords(c) = command {
                self.compare_removal(c)?;
            }
            if let Command::SeekGroup(c) = command {
                let model = self.model.clone().seek_group(c);
                let core = self.core.preview_seek(c);
                let [model, core] = [model, core]
                    .map(|answer| normal::outcome(&answer.unwrap_or_else(Outcome::Rejected)));
                equal_in(|| format!("preview of {c:?}"), &model, &core)?;
            }
        }
        Ok(())
    }

    /// The messages of a stream, by offset and by time, and its groups. `delayed` are those that have no offset yet.
    pub(super) fn compare_stream(
        &self,
        queue: &Queue,
        delayed: &[Peeked],
    ) -> Result<(), Difference> {
        let (model, stream) = (&self.model, self.model.stream(queue.id));
        let kept = stream
            .readable()
            .iter()
            .filter(|m| !model.is_past_age(queue, m));
        let kept = kept.map(|message| Peeked {
            state: MessageState::Kept,
            ..peeked(model, queue, message)
        });
        let kept: Vec<Peeked> = kept.collect();
        let peek = |state, from, most| self.core.peek(queue.id, state, from, most);
        equal("kept", &kept, &peek(None, Offset(0), usize::MAX))?;
        let waiting = peek(Some(MessageState::Delayed), Offset(0), usize::MAX);
        equal("delayed in a stream", delayed, &waiting)?;
        let page: Vec<Peeked> = kept.iter().skip(kept.len() / 2).take(3).cloned().collect();
        let from = page.first().map_or(stream.end, |first| first.offset);
        equal("page", &page, &peek(Some(MessageState::Kept), from, 3))?;

        let times = page.iter().map(|m| m.published_at).chain(stream.last_cut);
        for time in times
            .flat_map(|at| [at, at.plus_ms(1)])
            .chain([WallTime(0)])
        {
            let core = self
                .core
                .offset_at_time(&queue.namespace, &queue.name, time);
            let what = || format!("offset at {time:?}");
            equal_in(what, &stream.offset_at(time), &core)?;
        }

        let groups = model.groups_of(queue.id);
        let core = self.core.groups(&queue.namespace, Some(&queue.name), None);
        equal("groups", &groups, &core.map(|view| view.id).collect())?;
        let names = groups.iter().map(|id| &model.queues[id].name);
        let names: Vec<&str> = names.filter_map(|name| split_group(name).1).collect();
        let core = self.core.group_names(&queue.namespace, &queue.name);
        equal("names of groups", &names, &core.collect())
    }
}
