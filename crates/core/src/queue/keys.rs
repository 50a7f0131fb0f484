//! Maintains each key's *line*: its pending messages, in order. `group/keys.rs` has the rules; `followers` leases several of a key at once.
//!
//! A message joins in [`Queue::make_ready`], or when a group's position passes it. It leaves in [`Queue::forget`] and [`Queue::park`].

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

/// A position in a key's order, reserved for the replacement of a deleted parked message. The key stays blocked until `fill_place`.
#[derive(Clone, Copy)]
pub(crate) struct KeptPlace {
    key: KeyHash,
    held: Offset,
    /// The queue's next offset at the time of the deletion.
    next_offset: Offset,
}

impl Queue {
    /// How many keys have pending messages.
    pub(crate) fn key_count(&self) -> u64 {
        self.group.keys.len()
    }

    pub(crate) fn key_of(&self, store: &MessageStore, at: Offset) -> Option<KeyHash> {
        store[self.source].key_at(at)
    }

    /// Whether any of its messages may be in a line.
    pub(super) fn has_lines(&self, store: &MessageStore) -> bool {
        store[self.source].has_keys() && !self.settings.ignore_keys
    }

    pub(crate) fn has_key(&self, key: KeyHash) -> bool {
        self.group.keys.line(key).is_some()
    }

    /// How many pending messages a key has.
    pub(crate) fn messages_of_key(&self, key: KeyHash) -> u64 {
        let keys = &self.group.keys;
        let followers = keys.followers_of(key).iter();
        let others = followers.filter(|at| !keys.is_aside(key, **at)).count() as u64;
        keys.line(key).map_or(0, |line| 1 + line.waiting + others)
    }

    /// Whether the message at `at`, if given up for `reason`, is parked so that it blocks its key (`OnKeyFailure::Hold`).
    pub(crate) fn holds(&self, store: &MessageStore, at: Offset, reason: DeathReason) -> bool {
        let keys = &self.group.keys;
        let line = || keys.line(self.key_of(store, at)?);
        self.settings.on_key_failure == OnKeyFailure::Hold
            && reason.is_by_consumer()
            && line().is_some_and(|line| line.head == at || keys.is_follower(at))
    }

    /// Makes `first..end`, which have no delivery state, ready. Keyless messages and each key's first become deliverable; the rest wait.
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
            ready.put(first, count, priority.level, alone);
        });
    }

    pub(super) fn put_aside(
        &mut self,
        store: &MessageStore,
        key: KeyHash,
        first: Offset,
        end: Offset,
    ) {
        if first < end {
            self.group.keys.add_aside(key, first, end);
            let ready = &mut self.group.ready;
            store[self.source].each_priority(first, end.0 - first.0, |priority, first, count| {
                ready.put_aside(first, count, priority.level);
            });
        }
    }

    /// Calls [`crate::group::ConsumerGroup::take_out`], and also removes the messages from the index of those that wait for their key.
    pub(crate) fn take_out(&mut self, at: Offset, max: u64, context: &mut ApplyContext) -> u64 {
        let waiting = self.group.waiting();
        let count = self.group.take_out(at, max, context);
        self.sub_unready(&context.messages, at, waiting - self.group.waiting());
        if !self.group.keys.is_empty() {
            for part in context.messages[self.source].key_parts(at, at.plus(count)) {
                self.group.keys.remove_aside(part.key, part.first, part.end);
            }
        }
        count
    }

    /// Removes `first..end` from the order of their keys, if any. The caller has already removed them from their delivery state.
    #[inline]
    pub(super) fn leave_lines(&mut self, first: Offset, end: Offset, context: &ApplyContext) {
        if self.group.keys.is_empty() {
            return;
        }
        let (messages, end) = (&context.messages[self.source], self.before_tail(end));
        // Remove the followers before the heads, or a follower that is leaving could be promoted to head of its key.
        while let Some((at, _)) = self.group.keys.places.at_or_after(first)
            && let Some(key) = messages.key_at(at).filter(|_| at < end)
        {
            self.group.keys.remove_follower(key, at);
        }
        for part in messages.key_parts(first, end) {
            self.after_leaving(part, context);
        }
    }

    /// Updates a key after the messages in `part` have left. If they included its first message, the next one is promoted.
    fn after_leaving(&mut self, part: KeyPart, context: &ApplyContext) {
        let Some(line) = self.group.keys.line(part.key) else {
            return;
        };
        match (part.first..part.end).contains(&line.head) {
            true => self.promote_next(part.key, context),
            false => self.note_open(line.head, context),
        }
    }

    /// Makes the key's next message its head, or frees the key.
    pub(crate) fn promote_next(&mut self, key: KeyHash, context: &ApplyContext) {
        let Some(head) = self.group.keys.advance(key) else {
            return;
        };
        let (group, end) = (&mut self.group, head.plus(1));
        if group.keys.remove_aside(key, head, end) {
            group.ready.remove(head, end);
            group.became_ready = true;
            let deliveries = group.returned.get(head).unwrap_or(0);
            let (alone, _) = self.isolation(head, end, deliveries, context);
            self.put_ready(&context.messages, head, end, alone);
        } else if group.parked.is_held(head) {
            group.keys.held.insert(key);
        } else if group.lease_of(head).is_some() {
            group.keys.leased_followers = group.keys.leased_followers.saturating_sub(1);
            self.note_open(head, context);
        }
    }

    /// Reserves the position of a parked message that blocks its key, before a publish replaces it. `None` for other messages, and in a group.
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

    /// Gives a reserved position to the key's first message that arrived after the reservation. If there is none, drops the reservation.
    pub(crate) fn fill_place(&mut self, place: KeptPlace, context: &ApplyContext) {
        let (key, first, keys) = (place.key, place.held, &mut self.group.keys);
        if let Some((successor, _)) = keys.first_aside(key, place.next_offset) {
            keys.succeed(key, first, successor);
        }
        keys.remove_follower(key, first);
        let end = first.plus(1);
        self.after_leaving(KeyPart { key, first, end }, context);
    }

    /// Clamps `end` to a consumer group's read position. Other queues return `end` unchanged.
    pub(super) fn before_tail(&self, end: Offset) -> Offset {
        let cursor = self.group.cursor.as_deref();
        cursor.map_or(end, |cursor| end.min(cursor.row.position))
    }

    /// The leading messages of `next`, if the group has not read them yet, they have not expired, and they must wait for their key.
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
        // Stop at the first expired message. Bound the scan, since every message may have a different expiry time.
        let most = saturating_u32((part.end.0 - first.0).min(SPAN_CHUNK));
        let end = first.plus(self.unexpired(first, most, context).into());
        (first < end).then_some(KeyPart { end, ..part })
    }

    /// Moves a group's position past the messages in `part`, and queues them behind the earlier messages of their key.
    pub(super) fn pass_busy(&mut self, part: KeyPart, context: &ApplyContext) {
        self.group.ready.take_next(part.end.0 - part.first.0, false);
        self.group.pass(part.end);
        self.join_lines(part.first, part.end, false, context);
    }

    /// How many of a group's next `max` messages can be granted before one whose key is in use, including by an earlier message of this grant.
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

    /// Records each newly leased message in `first..end` as the first of its key. A group does not track the keys of unread messages.
    pub(super) fn note_heads(&mut self, first: Offset, end: Offset, context: &ApplyContext) {
        if !self.has_lines(&context.messages) {
            return;
        }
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

    /// Rebuilds each key's message order after a restore. Returns false if the rows are inconsistent.
    pub(crate) fn derive_lines(&mut self, context: &ApplyContext) -> bool {
        let sessions = self.group.sessions.iter();
        let owned = sessions.filter_map(|id| context.sessions.get(id)?.row.mode.key);
        for key in Vec::from_iter(owned) {
            self.group.keys.give_to_owner(key);
        }
        let (messages, group) = (&context.messages[self.source], &self.group);
        if group.seeking().is_some() {
            return true;
        }
        if !self.has_lines(&context.messages) {
            return group.ready.aside_len() + group.parked.held_len() + group.keys.followers() == 0;
        }
        let mut begun: Vec<KeyPart> = Vec::new();
        group.each_begun(|first, count| {
            begun.extend(messages.key_parts(first, self.before_tail(first.plus(count))));
        });
        for part in begun {
            for at in (part.first.0..part.end.0).map(Offset) {
                if self.group.keys.is_follower(at) || self.group.keys.has_owner(part.key) {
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
