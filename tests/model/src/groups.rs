//! Consumer groups: work queues that have a copy of each message of their stream, under its offset there.

use ticketrail_core::command::{CreateGroup, SeekGroup};
use ticketrail_core::event::Event;
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{Fence, Offset, QueueId, join_group};

use super::queues::queue_answer;
use super::settings::check_group_settings;
use super::state::{Message, Model, Phase, Queue};
use super::{Answer, normal::invalid};

/// What a group has beside what a work queue has.
#[derive(Clone, Copy, Debug)]
pub struct Group {
    /// Its stream.
    pub stream: QueueId,
    /// Behind the last message that it granted, passed over, skipped, or lost to a cut, and behind a gap that begins there.
    pub position: Offset,
    /// Leases before this one are older than its last seek.
    pub first_fence: Fence,
    /// It has positions in partitions instead of messages, though perhaps none yet.
    pub has_positions: bool,
}

impl Model {
    pub(super) fn create_group(&mut self, c: &CreateGroup) -> Answer {
        self.check_queue_name("stream", &c.stream)?;
        self.check_queue_name("group", &c.group)?;
        check_group_settings(&c.stream, &c.settings, self.version)?;
        let stream = self.need_stream(&c.namespace, &c.stream)?;
        let name = join_group(&c.stream, &c.group);
        if let Some(there) = self.queue(&c.namespace, &name) {
            there.need_leases()?;
            return self.declare_again(there.id, &c.settings);
        }
        let position = self.stream(stream).offset(c.start)?;
        self.check_one_more_queue(&c.namespace)?;
        let id = self.add_queue(&c.namespace, &name, c.settings.clone());
        let queue = self.queue_mut(id);
        queue.next_offset = position.0;
        queue.group = Some(Group {
            stream,
            position,
            first_fence: Fence(1),
            has_positions: false,
        });
        self.catch_up(id);
        Ok(queue_answer(&self.queues[&id], true))
    }

    /// A group gets a copy of each message that has become readable.
    pub(super) fn catch_up(&mut self, id: QueueId) {
        let queue = &self.queues[&id];
        let stream = self.stream_of(queue);
        let is_new = |m: &&Message| m.offset.0 >= queue.next_offset && !queue.has_positions();
        let mut new = Vec::from_iter(stream.readable().iter().rev().take_while(is_new).cloned());
        new.reverse();
        let end = stream.readable_end();
        let queue = self.queue_mut(id);
        queue.tally.published += new.len() as u64;
        queue.messages.extend(new);
        queue.next_offset = end.0;
        queue.pass_gap();
    }

    pub(super) fn need_stream(&self, namespace: &str, name: &str) -> Result<QueueId, Rejection> {
        let queue = self.need_target(namespace, name)?;
        match queue.stream {
            Some(_) => Ok(queue.id),
            None => Err(Rejection::NotAStream {
                namespace: namespace.to_owned(),
                queue: name.to_owned(),
            }),
        }
    }

    /// The groups of a stream, by their names.
    pub(super) fn groups_of(&self, stream: QueueId) -> Vec<QueueId> {
        let is_its = |queue: &&Queue| queue.group.is_some_and(|group| group.stream == stream);
        let mut groups: Vec<&Queue> = self.queues.values().filter(is_its).collect();
        groups.sort_by_key(|queue| &queue.name);
        groups.iter().map(|queue| queue.id).collect()
    }

    pub(super) fn seek_group(&mut self, c: &SeekGroup) -> Answer {
        let queue = self.need_queue(&c.namespace, &c.name)?;
        let group = queue.group.ok_or_else(|| invalid("name"))?;
        let offset = self.stream(group.stream).offset(c.to)?;
        if queue.has_positions() {
            return self.seek_positions(queue.id, offset);
        }
        let (id, previous) = (queue.id, queue.oldest_pending_offset());
        let kept_below = self.kept_by_seek(queue, c)?;
        let mut from_there = self.stream(group.stream).readable().to_vec();
        from_there.retain(|m| m.offset >= offset);
        let done = from_there.iter();
        let replayed = done.filter(|m| queue.message(m.offset).is_none()).count() as u64;
        self.events.push(Event::PositionMoved { queue: id });
        let skipped = self.clear_for_seek(id, kept_below.unwrap_or_default(), offset);
        if replayed > 0 {
            self.reached("replayed by a seek");
        }
        self.use_queue(id);
        let queue = self.queue_mut(id);
        queue.messages.extend(from_there);
        queue.tally.replayed += replayed;
        queue.tally.skipped += skipped;
        queue.became_ready = true;
        queue.group = Some(Group {
            position: offset,
            first_fence: kept_below.map_or(Fence(queue.last_fence + 1), |_| group.first_fence),
            ..group
        });
        queue.pass_gap();
        Ok(Outcome::PositionMoved {
            offset,
            previous,
            replayed,
            skipped,
        })
    }

    /// The offset below which a seek leaves the messages of a group; none for an ordinary seek.
    pub(super) fn kept_by_seek(
        &self,
        queue: &Queue,
        c: &SeekGroup,
    ) -> Result<Option<Offset>, Rejection> {
        let Some(group) = queue.group.filter(|_| c.keeps_pending && self.version >= 5) else {
            return Ok(None);
        };
        let to = self.stream(group.stream).offset(c.to).unwrap_or_default();
        let end = to.min(group.position);
        let has_busy_key = queue
            .messages
            .iter()
            .any(|m| m.key.is_some_and(|key| queue.is_busy(key)));
        if has_busy_key && queue.pending().any(|m| m.offset < end) {
            return Err(invalid("name"));
        }
        Ok((!has_busy_key).then_some(end))
    }

    /// Takes all out of a group but what is kept, or is parked before its new position; how many that skips.
    fn clear_for_seek(&mut self, id: QueueId, kept_below: Offset, to: Offset) -> u64 {
        let mut skipped = 0;
        for message in self.queues[&id].messages.clone() {
            let (offset, holder) = (message.offset, message.holder());
            if message.is_parked() && offset < to {
                self.reached(match message.holds_key() {
                    true => "key freed by a seek",
                    false => "parked before a seek, and behind it",
                });
                self.queue_mut(id).message_mut(offset).place = None;
                continue;
            }
            if offset < kept_below {
                self.reached("kept by a seek");
                self.queue_mut(id).message_mut(offset).alone &= !message.is_ready();
                continue;
            }
            if let Some(session) = holder {
                self.reached("lease ended by a seek");
                self.tell_lost_one(session, offset);
            }
            if !self.drop_if_cut(id, offset) {
                self.queue_mut(id).take(offset);
                skipped += u64::from(offset < to);
            }
            if matches!(message.phase, Phase::Leased { .. }) {
                self.end_lease(id, holder);
                self.line_up(holder);
            }
        }
        if skipped > 0 {
            self.reached("skipped by a seek");
        }
        skipped
    }

    /// The stream cuts a message. Its group keeps it only as long as it is leased.
    pub(super) fn lose_to_cut(&mut self, id: QueueId, offset: Offset) {
        let queue = self.queue_mut(id);
        let was_passed = queue.group.is_some_and(|group| offset < group.position);
        queue.pass(offset);
        let place = match queue.message(offset).map(|m| m.phase) {
            None => return,
            Some(Phase::Leased { .. }) => return self.reached("cut while it is leased"),
            Some(Phase::Parked { .. }) => "cut while it is parked",
            Some(_) if was_passed => "cut before its retry",
            Some(_) => "cut before a group read it",
        };
        queue.became_ready |= queue.take(offset).is_ready() && was_passed;
        queue.tally.cut += 1;
        self.reached(place);
    }

    /// Whether a group has a message that its stream has cut.
    pub(super) fn is_cut(&self, id: QueueId, offset: Offset) -> bool {
        let group = self.queues[&id].group;
        group.is_some_and(|group| offset < self.stream(group.stream).first)
    }

    /// A lease ends without an ack. Whether its message was cut meanwhile, and so is gone now.
    pub(super) fn drop_if_cut(&mut self, id: QueueId, offset: Offset) -> bool {
        if !self.is_cut(id, offset) {
            return false;
        }
        self.reached("cut, and not acknowledged");
        let queue = self.queue_mut(id);
        queue.take(offset);
        queue.tally.cut += 1;
        true
    }

    /// Whether a message of a group has outlived its own time to live.
    pub(super) fn is_stale(&self, id: QueueId, message: &Message) -> bool {
        let is_over = message.expires_at.is_some_and(|end| end <= self.wall_now);
        is_over && self.queues[&id].group.is_some()
    }

    /// A group passes over such messages at the front of those that are granted alone, or of the others. What it meets there behind a busy
    /// key goes aside. Whether there were any.
    pub(super) fn pass_over(&mut self, id: QueueId, alone: bool) -> bool {
        if self.queues[&id].group.is_none() {
            return false;
        }
        let mut any = false;
        while let Some(&next) = self.queues[&id].ready(alone).first() {
            let (offset, is_stale) = (next.offset, self.is_stale(id, next));
            let in_tail = next.key.filter(|_| next.place.is_none());
            if is_stale {
                self.reached("passed over by a group");
                let queue = self.queue_mut(id);
                queue.take(offset);
                queue.tally.expired += 1;
            } else if in_tail.is_some_and(|key| self.queues[&id].is_busy(key)) {
                self.reached("put aside by a group");
                self.queue_mut(id).join_line(offset);
            } else {
                break;
            }
            self.queue_mut(id).pass(offset);
            any = true;
        }
        any
    }

    /// The same for both kinds.
    pub(super) fn pass_over_all(&mut self, id: QueueId) -> bool {
        let any_alone = self.pass_over(id, true);
        self.pass_over(id, false) || any_alone
    }

    /// What the stream has at the place that a group's dead letter came from, if the letter can go back there.
    pub(super) fn old_place(&self, id: QueueId, letter: &Message) -> Option<Message> {
        let queue = &self.queues[&id];
        let (group, offset) = (queue.group?, letter.history.deaths.last()?.offset?);
        let mut kept = self.stream(group.stream).message(offset)?.clone();
        if kept.is_unloaded {
            (kept.key, kept.is_unloaded) = (letter.key, false);
        }
        let is_free =
            !queue.has_positions() && offset < group.position && queue.message(offset).is_none();
        let is_alike = (kept.published_at, kept.key) == (letter.published_at, letter.key);
        let is_it = kept.id == letter.id || self.version >= 4 && kept.id < letter.id && is_alike;
        (is_free && is_it && !self.is_stale(id, &kept)).then_some(kept)
    }

    /// A dead letter is ready again at that place.
    pub(super) fn return_to_group(&mut self, id: QueueId, place: Message, letter: Message) {
        self.reached("sent back to its group");
        self.load_key_of_letter(id, &place);
        let offset = place.offset;
        self.queue_mut(id).put_back(Message {
            id: letter.id,
            body: letter.body,
            corrected: (letter.id != place.id).then_some((place.body, letter.bytes)),
            history: letter.history,
            failures: letter.failures,
            set_aside: letter.set_aside,
            ..place
        });
        self.make_ready(id, offset);
    }
}

impl Queue {
    /// A group's position is behind this message from now on.
    pub(super) fn pass(&mut self, offset: Offset) {
        if let Some(group) = &mut self.group {
            group.position = group.position.max(offset.plus(1));
        }
        self.pass_gap();
    }

    /// What a group is not done with.
    pub(super) fn pending(&self) -> impl Iterator<Item = &Message> {
        self.messages.iter().filter(|m| !m.is_parked())
    }

    /// The first of these, or its position.
    pub(super) fn oldest_pending_offset(&self) -> Offset {
        let position = self.group.map(|group| group.position);
        let first = self.pending().next().map(|m| m.offset);
        first.or(position).unwrap_or_default()
    }
}
