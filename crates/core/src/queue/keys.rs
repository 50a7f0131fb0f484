//! Order by key: how messages join and leave the lines of their keys. `group/keys.rs` has the rules, and `followers` grants several of a key.
//!
//! A message joins in [`Queue::make_ready`], or in a group when the position passes it. It leaves in [`Queue::forget`] and [`Queue::park`].

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use crate::context::ApplyContext;
use crate::data::history::DeathReason;
use crate::data::id::{KeyHash, Offset, saturating_u32};
use crate::data::limits::SPAN_CHUNK;
use crate::data::settings::OnKeyFailure;
use crate::group::ready::Next;
use crate::messages::keys::KeyPart;
use crate::messages::store::MessageStore;
use crate::queue::Queue;

/// The place in its line of a held message that was deleted for another one. The line waits until it is filled.
#[derive(Clone, Copy)]
pub(crate) struct KeptPlace {
    key: KeyHash,
    held: Offset,
    /// The queue's next offset at the time of the deletion.
    next_offset: Offset,
}

impl Queue {
    /// How many keys are busy.
    pub(crate) fn key_count(&self) -> u64 {
        self.group.keys.len()
    }

    pub(crate) fn key_of(&self, store: &MessageStore, at: Offset) -> Option<KeyHash> {
        store[self.source].keys.get(at)
    }

    pub(crate) fn has_key(&self, key: KeyHash) -> bool {
        self.group.keys.line(key).is_some()
    }

    /// How many messages are in the line of a key; 0 if it is free.
    pub(crate) fn messages_of_key(&self, key: KeyHash) -> u64 {
        let keys = &self.group.keys;
        let followers = keys.followers_of(key).iter();
        let others = followers.filter(|at| !keys.is_aside(key, **at)).count() as u64;
        keys.line(key).map_or(0, |line| 1 + line.waiting + others)
    }

    /// Whether a message that is given up for this reason is held.
    pub(crate) fn holds(&self, store: &MessageStore, at: Offset, reason: DeathReason) -> bool {
        let keys = &self.group.keys;
        let line = || keys.line(self.key_of(store, at)?);
        self.settings.on_key_failure == OnKeyFailure::Hold
            && reason.is_by_consumer()
            && line().is_some_and(|line| line.head == at || keys.is_follower(at))
    }

    /// Makes messages ready that are in no state and may have keys. Heads and messages without a key can be granted; others wait aside.
    pub(super) fn join_lines(
        &mut self,
        first: Offset,
        end: Offset,
        alone: bool,
        context: &ApplyContext,
    ) {
        let (store, mut at) = (&context.messages, first);
        while let Some(part) = store[self.source].key_part(at, end) {
            self.put_ready(store, at, part.first, alone);
            let head = self.group.keys.head_or(part.key, part.first);
            if (part.first..part.end).contains(&head) {
                self.group.keys.held.remove(&part.key);
                self.put_ready(store, head, head.plus(1), alone);
                self.put_aside(store, part.key, part.first, head);
                self.put_aside(store, part.key, head.plus(1), part.end);
            } else {
                self.put_aside(store, part.key, part.first, part.end);
                self.note_open(head, context);
            }
            at = part.end;
        }
        self.put_ready(store, at, end, alone);
    }

    /// Adds `first..end` to the grantable messages, each at its priority.
    pub(super) fn put_ready(
        &mut self,
        store: &MessageStore,
        first: Offset,
        end: Offset,
        alone: bool,
    ) {
        let ready = &mut self.group.ready;
        store[self.source].each_priority(first, end.0 - first.0, |priority, first, count| {
            ready.put(first, count, priority, alone);
        });
    }

    fn put_aside(&mut self, store: &MessageStore, key: KeyHash, first: Offset, end: Offset) {
        if first < end {
            self.group.keys.add_aside(key, first, end);
            let ready = &mut self.group.ready;
            store[self.source].each_priority(first, end.0 - first.0, |priority, first, count| {
                ready.put_aside(first, count, priority);
            });
        }
    }

    /// Takes messages out of their state as the consumer group does ([`crate::group::ConsumerGroup::take_out`]).
    pub(crate) fn take_out(&mut self, at: Offset, max: u64, context: &mut ApplyContext) -> u64 {
        let count = self.group.take_out(at, max, context);
        if !self.group.keys.is_empty() {
            for part in context.messages[self.source].key_parts(at, at.plus(count)) {
                self.group.keys.remove_aside(part.key, part.first, part.end);
            }
        }
        count
    }

    /// Takes messages that are in no state out of their lines, if they are in any.
    #[inline]
    pub(super) fn leave_lines(&mut self, first: Offset, end: Offset, context: &ApplyContext) {
        if self.group.keys.is_empty() {
            return;
        }
        let (messages, end) = (&context.messages[self.source], self.before_tail(end));
        // Followers first, or one of them might become a head.
        while let Some((at, _)) = self.group.keys.places.at_or_after(first)
            && let Some(key) = messages.keys.get(at).filter(|_| at < end)
        {
            self.group.keys.remove_follower(key, at);
        }
        for part in messages.key_parts(first, end) {
            self.after_leaving(part, context);
        }
    }

    /// Messages have left a line: if its head was among them, the next one is the head.
    fn after_leaving(&mut self, part: KeyPart, context: &ApplyContext) {
        let Some(line) = self.group.keys.line(part.key) else {
            return;
        };
        if !(part.first..part.end).contains(&line.head) {
            return self.note_open(line.head, context);
        }
        let Some(head) = self.group.keys.advance(part.key) else {
            return;
        };
        let (group, end) = (&mut self.group, head.plus(1));
        if group.keys.remove_aside(part.key, head, end) {
            group.ready.remove(head, end);
            group.became_ready = true;
            let deliveries = group.returned.get(head).unwrap_or(0);
            let (alone, _) = self.isolation(head, end, deliveries, context);
            self.put_ready(&context.messages, head, end, alone);
        } else if group.parked.is_held(head) {
            group.keys.held.insert(part.key);
        } else if group.lease_of(head).is_some() {
            group.keys.leased_followers = group.keys.leased_followers.saturating_sub(1);
            self.note_open(head, context);
        }
    }

    /// Reserves the place of a held message in its key's line, before a publish replaces it. `None` if it is not held, or in a group.
    pub(crate) fn keep_place(
        &mut self,
        held: Offset,
        store: &mut MessageStore,
    ) -> Option<KeptPlace> {
        let is_held = self.is_work_queue() && self.group.parked.is_held(held);
        let key = self.key_of(store, held).filter(|_| is_held)?;
        let messages = &mut store[self.source];
        messages.keys.remove(held, held.plus(1));
        Some(KeptPlace {
            key,
            held,
            next_offset: messages.next_offset,
        })
    }

    /// Gives a kept place to the first message that has joined the line since, or lets the line go on without it.
    pub(crate) fn fill_place(&mut self, place: KeptPlace, context: &ApplyContext) {
        let (key, first, keys) = (place.key, place.held, &mut self.group.keys);
        if let Some((successor, _)) = keys.first_aside(key, place.next_offset) {
            keys.succeed(key, first, successor);
        }
        keys.remove_follower(key, first);
        let end = first.plus(1);
        self.after_leaving(KeyPart { key, first, end }, context);
    }

    /// This offset, or the position of a group if that is lower.
    pub(super) fn before_tail(&self, end: Offset) -> Offset {
        let cursor = self.group.cursor.as_deref();
        cursor.map_or(end, |cursor| end.min(cursor.row.position))
    }

    /// The neighbours at the beginning of a group's tail, if they are next, have not expired, and their key is busy.
    pub(super) fn busy_in_tail(&self, next: Next, context: &ApplyContext) -> Option<KeyPart> {
        if self.group.keys.is_empty() || next.first < self.group.cursor_row()?.position {
            return None;
        }
        let (messages, first) = (&context.messages[self.source], next.first);
        let part = messages.key_part(first, first.plus(next.count))?;
        if part.first != first || self.group.keys.line(part.key).is_none() {
            return None;
        }
        if messages.stream_expiries().len() == 0 {
            return Some(part);
        }
        // Each of them may expire at a time of its own.
        let most = saturating_u32((part.end.0 - first.0).min(SPAN_CHUNK));
        let end = first.plus(self.unexpired(first, most, context).into());
        (first < end).then_some(KeyPart { end, ..part })
    }

    /// Moves a group's position past neighbours whose key is busy. They wait aside from now on.
    pub(super) fn pass_busy(&mut self, part: KeyPart, context: &ApplyContext) {
        self.group.ready.take_next(part.end.0 - part.first.0, false);
        self.group.pass(part.end);
        self.join_lines(part.first, part.end, false, context);
    }

    /// How many of a group's next `max` messages can be granted before one whose key is busy, counting the keys of this grant.
    pub(super) fn with_free_keys(&self, store: &MessageStore, first: Offset, max: u32) -> u32 {
        let (end, mut seen) = (first.plus(max.into()), BTreeSet::new());
        for part in store[self.source].key_parts(first.max(self.before_tail(end)), end) {
            let before = saturating_u32(part.first.0 - first.0);
            if self.group.keys.line(part.key).is_some() || !seen.insert(part.key) {
                return before;
            }
            if part.end > part.first.plus(1) {
                return before + 1;
            }
        }
        max
    }

    /// Records the just leased messages `first..end` as the heads of their keys. Those from a group's tail had no line before.
    pub(super) fn note_heads(&mut self, first: Offset, end: Offset, context: &ApplyContext) {
        for part in context.messages[self.source].key_parts(first, end) {
            self.group.keys.head_or(part.key, part.first);
            self.note_open(part.first, context);
        }
    }

    /// Charges the entry's sweep budget, which must be above 0, for forgetting `first..end`. Returns the end of the part that it covers.
    pub(super) fn charge_sweep(
        &self,
        first: Offset,
        end: Offset,
        context: &mut ApplyContext,
    ) -> Offset {
        let (mut end, mut lines) = (end, 0);
        if !self.group.keys.is_empty() {
            for part in context.messages[self.source].key_parts(first, self.before_tail(end)) {
                if lines == context.sweep_left {
                    end = part.first;
                    break;
                }
                lines += 1;
            }
        }
        let end = self.group.charge_sweep(first, end, &mut context.sweep_left);
        context.sweep_left = context.sweep_left.saturating_sub(lines.saturating_sub(1));
        end
    }

    /// Builds the lines after a restore. False if the rows contradict each other.
    pub(crate) fn derive_lines(&mut self, context: &ApplyContext) -> bool {
        let (messages, group) = (&context.messages[self.source], &self.group);
        if group.seeking().is_some() {
            return true;
        }
        if !messages.has_keys() {
            return group.ready.aside_len() + group.parked.held_len() + group.keys.followers() == 0;
        }
        let mut begun: Vec<KeyPart> = Vec::new();
        group.each_begun(|first, count| {
            begun.extend(messages.key_parts(first, self.before_tail(first.plus(count))));
        });
        for part in begun {
            for at in (part.first.0..part.end.0).map(Offset) {
                if self.group.keys.is_follower(at) {
                    continue;
                }
                if self.group.keys.head_or(part.key, at) != at {
                    return false;
                }
                if self.group.parked.is_held(at) {
                    self.group.keys.held.insert(part.key);
                }
                self.note_open(at, context);
            }
        }
        self.derive_aside(&context.messages) && self.derive_followers(&context.messages)
    }

    fn derive_aside(&mut self, store: &MessageStore) -> bool {
        let (group, mut in_lines) = (&mut self.group, 0);
        for (first, count) in group.ready.aside() {
            for part in store[self.source].key_parts(first, first.plus(count)) {
                if group.keys.add_aside(part.key, part.first, part.end) {
                    in_lines += part.end.0 - part.first.0;
                }
            }
        }
        in_lines == group.ready.aside_len()
    }

    fn derive_followers(&mut self, store: &MessageStore) -> bool {
        let mut followers = Vec::new();
        for (first, span) in self.group.keys.places.iter() {
            for at in (0..span.count).map(|k| first.plus(k)) {
                let key = self.key_of(store, at).filter(|_| self.group.contains(at));
                let Some(key) = key.filter(|key| self.group.keys.line(*key).is_some()) else {
                    return false;
                };
                followers.push((span.value.wrapping_add(at.0), key, at));
            }
        }
        followers.sort_unstable();
        for (_, key, at) in followers {
            self.group.keys.push_follower(key, at);
            self.group.keys.leased_followers += u64::from(self.group.lease_of(at).is_some());
        }
        true
    }
}
