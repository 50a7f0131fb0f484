//! Streams: what they keep, and what they cut. Each of their groups gets a copy of every message as soon as it is readable.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::command::{DeleteFromStream, Keep, TrimStream};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{
    Compacted, History, Offset, QueueId, StreamPosition, TransactionalId, WallTime, limits,
};

use super::Answer;
use super::lists::check_count;
use super::partitions::{Batch, Partition};
use super::state::{Message, Model, Phase, Queue};

/// What a stream has beside its delayed messages, which wait as in a work queue.
#[derive(Clone, Debug, Default)]
pub struct Stream {
    /// What it keeps, by offset. Deleted and uncommitted messages are among them.
    pub kept: Vec<Message>,
    /// Which of these are deleted.
    pub deleted: BTreeSet<Offset>,
    /// The records of open transactions.
    pub(super) uncommitted: BTreeMap<Offset, TransactionalId>,
    /// How many records aborts have removed.
    pub(super) aborted: u64,
    pub(super) compacted: Compacted,
    /// The first offset that is not cut.
    pub(super) first: Offset,
    /// Offset of the next message.
    pub end: Offset,
    /// The time of the last message that was cut.
    pub last_cut: Option<WallTime>,
    /// The partitions that ever had a message.
    pub(super) partitions: BTreeMap<u32, Partition>,
    /// All record batches that it ever got.
    pub(super) batches: Vec<Batch>,
}

impl Stream {
    pub(super) fn readable_end(&self) -> Offset {
        *self.uncommitted.keys().next().unwrap_or(&self.end)
    }

    /// The messages before the readable end.
    pub(super) fn readable(&self) -> &[Message] {
        let end = self.readable_end();
        &self.kept[..self.kept.partition_point(|m| m.offset < end)]
    }

    /// The first readable message that is wanted, or the readable end.
    pub(super) fn find(&self, is_wanted: impl Fn(&Message) -> bool) -> Offset {
        let first = self.readable().iter().find(|m| is_wanted(m));
        first.map_or(self.readable_end(), |m| m.offset)
    }

    pub(super) fn bytes(&self) -> u128 {
        self.kept.iter().map(|m| u128::from(m.bytes)).sum()
    }

    pub(super) fn message(&self, offset: Offset) -> Option<&Message> {
        let place = self.kept.binary_search_by_key(&offset, |m| m.offset);
        place.ok().map(|place| &self.kept[place])
    }

    pub(super) fn offset(&self, position: StreamPosition) -> Result<Offset, Rejection> {
        match position {
            StreamPosition::Earliest => Ok(self.first),
            StreamPosition::Latest => Ok(self.readable_end()),
            StreamPosition::Offset(at) if (self.first..=self.readable_end()).contains(&at) => {
                Ok(at)
            }
            StreamPosition::Offset(_) => Err(self.out_of_range()),
            StreamPosition::From(at) => Ok(self.find(|m| m.timed_offset() >= at)),
        }
    }

    /// The first message of that time or a later one, or the readable end.
    pub(super) fn offset_at(&self, time: WallTime) -> Result<Offset, Rejection> {
        if self.last_cut >= Some(time) {
            return Err(self.out_of_range());
        }
        Ok(self.find(|m| m.published_at >= time))
    }

    fn out_of_range(&self) -> Rejection {
        Rejection::PositionOutOfRange {
            first_offset: self.first,
            end_offset: self.readable_end(),
        }
    }
}

impl Queue {
    /// What it keeps, which is nothing unless it is a stream.
    pub fn kept(&self) -> &[Message] {
        self.stream.as_ref().map_or(&[], |stream| &stream.kept)
    }

    pub(super) fn readable(&self) -> &[Message] {
        self.stream.as_ref().map_or(&[], Stream::readable)
    }

    /// What its readers can get.
    pub(super) fn undeleted(&self) -> impl Iterator<Item = &Message> {
        let is_deleted = |m: &Message| self.stream.iter().any(|s| s.deleted.contains(&m.offset));
        self.readable().iter().filter(move |m| !is_deleted(m))
    }

    /// How many messages it has, kept or in any other state.
    pub(super) fn size(&self) -> usize {
        let deleted = self
            .stream
            .as_ref()
            .map_or(0, |stream| stream.deleted.len());
        self.messages.len() + self.kept().len() - deleted
    }

    /// The offset of the next message that comes, unless that is delayed in a stream.
    pub(super) fn end(&self) -> Offset {
        let stream = self.stream.as_ref();
        stream.map_or(Offset(self.next_offset), |stream| stream.end)
    }

    /// When its oldest message is past its age.
    pub(super) fn next_cut(&self) -> Option<WallTime> {
        let oldest = self.readable().first()?;
        Some(oldest.published_at.plus_ms(self.settings.max_age_ms?))
    }

    /// When it wants an entry for that: at once if an entry has left it over.
    pub(super) fn next_tick(&self, now: WallTime) -> Option<WallTime> {
        let due = self.next_cut()?;
        if due <= now {
            return Some(now);
        }
        let tick = due.0.div_ceil(limits::AGE_TICK_MS);
        Some(WallTime(tick.saturating_mul(limits::AGE_TICK_MS)))
    }

    /// Refuses a stream what only its groups can do.
    pub(super) fn refuse_stream(&self) -> Result<(), Rejection> {
        match self.stream {
            None => Ok(()),
            Some(_) => Err(Rejection::GroupRequired {
                namespace: self.namespace.clone(),
                stream: self.name.clone(),
            }),
        }
    }

    /// Which limit its oldest message has to go for.
    fn passed_limit(&self, now: WallTime) -> Option<&'static str> {
        let (stream, settings) = (self.stream.as_ref()?, &self.settings);
        let count = stream.kept.len() as u64;
        let is_too_large = |max| count > 1 && stream.bytes() > u128::from(max);
        let oldest = stream.readable().first()?;
        if settings
            .max_age_ms
            .is_some_and(|age| oldest.has_age(age, now))
        {
            Some("cut by age")
        } else if settings.max_messages.is_some_and(|max| count > max) {
            Some("cut by count")
        } else {
            let is_passed = settings.max_bytes.is_some_and(is_too_large);
            is_passed.then_some("cut by bytes")
        }
    }
}

impl Message {
    /// By a difference, since a sum would saturate at the end of time, where no message gets older.
    pub(super) fn has_age(&self, age_ms: u64, now: WallTime) -> bool {
        now.0.saturating_sub(self.published_at.0) >= age_ms
    }
}

impl Model {
    pub(super) fn stream(&self, id: QueueId) -> &Stream {
        let stream = self.queues[&id].stream.as_ref();
        stream.expect("the caller saw a stream")
    }

    pub(super) fn stream_mut(&mut self, id: QueueId) -> &mut Stream {
        let stream = self.queue_mut(id).stream.as_mut();
        stream.expect("the caller saw a stream")
    }

    /// A message gets its offset.
    pub(super) fn add_to_stream(&mut self, id: QueueId, message: Message) {
        if !message.history.deaths.is_empty() {
            self.reached("dead letter into a stream");
        }
        let message = Message {
            offset: self.stream(id).end,
            priority: limits::PRIORITY_DEFAULT,
            published_priority: limits::PRIORITY_DEFAULT,
            published_at: self.wall_now,
            deliveries: 0,
            has_uncounted_delivery: false,
            was_deferred: false,
            history: History {
                deaths: message.history.deaths,
                ..History::default()
            },
            failures: None,
            set_aside: None,
            is_failing: false,
            fence: None,
            granted_at: None,
            alone: false,
            phase: Phase::Ready,
            ..message
        };
        self.place(id, &message);
        let stream = self.stream_mut(id);
        stream.end = stream.end.plus(1);
        stream.kept.push(message);
        self.show_to_readers(id);
    }

    /// The readable end may have moved.
    pub(super) fn show_to_readers(&mut self, id: QueueId) {
        for group in self.groups_of(id) {
            self.catch_up(group);
        }
        self.queue_mut(id).became_ready = true;
        self.cut(id);
    }

    /// The time of a message has come that was published with a delay.
    pub(super) fn end_wait(&mut self, id: QueueId, offset: Offset) {
        if self.queues[&id].stream.is_none() {
            return self.make_ready(id, offset);
        }
        self.reached("delayed message gets its offset");
        let message = self.queue_mut(id).take(offset);
        self.add_to_stream(id, message);
    }

    /// So many streams cut by age when an entry begins, those first that are due for the longest.
    pub(super) fn cut_by_age(&mut self) {
        let all = self.queues.values();
        let all = all.filter_map(|queue| Some((queue.next_cut()?, queue.id)));
        let mut due: Vec<_> = all.filter(|(at, _)| *at <= self.wall_now).collect();
        due.sort_unstable();
        if due.len() > limits::AGED_STREAMS_PER_ENTRY_MAX {
            self.reached("more streams came of age than one entry may cut");
        }
        for (_, id) in due.into_iter().take(limits::AGED_STREAMS_PER_ENTRY_MAX) {
            self.cut(id);
        }
    }

    /// A group is about to grant. Whether its stream was left over, and is cut now.
    pub(super) fn cut_for_group(&mut self, id: QueueId) -> bool {
        let stream = self.queues[&id].group.map(|group| group.stream);
        let is_due = |id: &QueueId| self.queues[id].passed_limit(self.wall_now).is_some();
        let Some(stream) = stream.filter(is_due) else {
            return false;
        };
        self.reached("cut by age out of turn");
        self.cut(stream);
        true
    }

    /// Whether a stream or a group has a message only because its cut by age waits for a later entry. Nobody is shown it.
    pub(super) fn is_past_age(&self, queue: &Queue, message: &Message) -> bool {
        let stream = queue.group.map_or(queue.id, |group| group.stream);
        let age = self.queues[&stream].settings.max_age_ms;
        let is_leased = matches!(message.phase, Phase::Leased { .. });
        !is_leased && age.is_some_and(|age| message.has_age(age, self.wall_now))
    }

    /// A stream cuts what is beyond its limits.
    pub(super) fn cut(&mut self, id: QueueId) {
        while let Some(limit) = self.queues[&id].passed_limit(self.wall_now) {
            self.reached(limit);
            let count = self.cut_one(id);
            self.queue_mut(id).tally.cut += count;
            self.cut_deleted(id);
        }
    }

    /// Cuts the readable messages that a queue keeps below an offset; how many of them were not deleted.
    pub(super) fn purge_below(&mut self, id: QueueId, end: Offset, place: &'static str) -> u64 {
        let mut count = 0;
        while self.queues[&id]
            .readable()
            .first()
            .is_some_and(|m| m.offset < end)
        {
            self.reached(place);
            count += self.cut_one(id);
            self.cut_deleted(id);
        }
        self.queue_mut(id).tally.purged += count;
        count
    }

    pub(super) fn trim_stream(&mut self, c: &TrimStream) -> Answer {
        let id = self.need_named_stream(&c.namespace, &c.stream)?;
        let all = self.queues[&id].undeleted();
        let surplus = match c.keep {
            Keep::Newest(count) => (all.count() as u64).saturating_sub(count),
            Keep::From(at) => all.filter(|m| m.timed_offset() < at).count() as u64,
        };
        let cut = self.queues[&id]
            .undeleted()
            .take(surplus.min(c.limit) as usize);
        let end = cut.last().map_or(Offset(0), |m| m.offset.plus(1));
        let messages = self.purge_below(id, end, "cut by a trim");
        Ok(Outcome::Purged {
            messages,
            rest: None,
        })
    }

    pub(super) fn delete_from_stream(&mut self, c: &DeleteFromStream) -> Answer {
        check_count("messages", c.messages.len())?;
        let id = self.need_named_stream(&c.namespace, &c.stream)?;
        let named = self.queues[&id]
            .undeleted()
            .filter(|m| c.messages.contains(&m.timed_offset()));
        let named: Vec<Offset> = named.map(|m| m.offset).collect();
        let messages = named.len() as u64;
        for offset in &named {
            self.change_copies(id, *offset, |m| m.expires_at = Some(WallTime(0)));
        }
        self.stream_mut(id).deleted.extend(named);
        self.queue_mut(id).tally.moved += messages;
        self.cut_deleted(id);
        Ok(Outcome::Purged {
            messages,
            rest: None,
        })
    }

    /// Whether a stream, or the stream of a group, keeps a deleted message there.
    pub(super) fn is_deleted(&self, id: QueueId, offset: Offset) -> bool {
        let stream = &self.queues[&self.queues[&id].group.map_or(id, |group| group.stream)].stream;
        stream
            .as_ref()
            .is_some_and(|stream| stream.deleted.contains(&offset))
    }

    pub(super) fn cut_deleted(&mut self, id: QueueId) {
        while self.is_deleted(id, self.stream(id).first) {
            self.reached("cut because it is deleted");
            self.cut_one(id);
        }
    }

    /// Cuts the oldest message and the gap before it. Answers 1, or 0 for a deleted one.
    fn cut_one(&mut self, id: QueueId) -> u64 {
        let stream = self.stream_mut(id);
        let oldest = stream.kept.remove(0);
        let was_deleted = stream.deleted.remove(&oldest.offset);
        stream.first = oldest.offset.plus(1);
        stream.last_cut = Some(oldest.published_at);
        self.cut_from_partition(id, oldest.offset);
        for group in self.groups_of(id) {
            let was_granted = self.queues[&group]
                .message(oldest.offset)
                .is_some_and(|m| m.fence.is_some());
            match &mut self.cut_meanwhile {
                Some(later) if was_granted => later.push((group, oldest.offset)),
                _ => self.lose_to_cut(group, oldest.offset),
            }
        }
        (!was_deleted).into()
    }
}
