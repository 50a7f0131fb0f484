//! Order by key, in a work queue and in each group of a stream. This file has the rules and the lines; `queue/keys.rs` moves the messages.
//!
//! # Lines
//!
//! 1. Each *busy* key has a *line* of messages. The first one is its *head*. Then come its *followers*, in the order in which they
//!    became followers (rule 9). Then come all others, by offset.
//! 2. A message *joins* its line when it becomes ready and is not in it: by a publish, at the end of its publish delay, as a dead letter,
//!    or by a move or a redrive. It is the head if the key was free. It never displaces a head or a follower.
//! 3. A message *leaves* its line when it leaves the queue, or is parked and not held. The next one in the line is the head then. So a key
//!    stays busy while its head is ready, leased, held, or waits for a retry.
//! 4. A ready message that is in a line but is not its head waits *aside*. Turns and `Receive` skip it, so the head alone decides when a
//!    key is served. Otherwise it is an ordinary ready message: it is counted and shown, and can expire or be purged, moved, deleted or
//!    evicted. If all ready messages wait aside, a `Receive` returns nothing, even without a lease. A step of a purge ends after the first
//!    consecutive messages that have a key.
//! 5. A ready message that becomes the head counts as having become ready. Whether it is granted alone is decided then.
//!
//! # Holding
//!
//! 6. With [`crate::OnKeyFailure::Hold`], a head or follower that is given up for a reject or for its last delivery is parked and *held*,
//!    whatever the dead-letter target and `on_reject` say. The same applies when an undo parks it again. A held message stays in its line.
//!    It never goes to the dead-letter target by itself, and other parked messages go as if it were not there. It does not prevent the
//!    deletion of an idle queue.
//! 7. A held message that is redriven in its queue is ready, in its place in the line. If a publish takes it out of a work queue, the first
//!    message of that publish that is ready there with the same key gets its place in the line.
//!
//! # Several of a key at once
//!
//! 8. The leased messages of a line are always its first ones, and have one holder. A line is *open* for that holder while it holds fewer
//!    of them than its `key_prefetch`, and the next message is ready, unexpired and not to be granted alone. No line is open while the
//!    queue has [`crate::data::limits::LEASED_FOLLOWERS_MAX`] leased followers.
//! 9. The next message of an open line is granted only from credit that is left after all other grants. It becomes a follower.
//!    - After the hand-out of a queue that is not paused or otherwise stopped, the waiting consumers that are not kept free are served by
//!      id. Each gets messages from its open lines, by the offsets of their heads, until its credit, its bytes or the rate run out. It
//!      keeps its place among the waiting consumers while it has credit.
//!    - After its other grants, a `Receive` gets messages from the lines whose heads it just got, in that order.
//!
//! A session keeps the `key_prefetch` of its first attach. If that is above 1, a later attach lists its leases in fence order.
//! 10. Just before a lease ends otherwise than by an ack, a seek or the queue's deletion, the leases behind it in its line are *recalled*, in
//!     the order of the line: released without a delay, not counted, and told as lost. Commands and timers end leases one by one, so what was
//!     recalled is not leased any more when its turn comes. Recalled leases count as ended by that command or timer, but are no lapses.
//!     A lease does not expire while one behind it is [reserved](crate::row::Reservation). From version 5 on, a reject recalls nothing if the
//!     lease is a [bound](crate::SessionMode::bound) session's and the message will not be held.
//! 11. The last lease of a message that stays a follower is not remembered: a late settlement of any kind says `LeaseLost`. For a message
//!     with a key, the older lease of a consumer that has got it again counts only if that consumer's `key_prefetch` is 1.
//!
//! A key with an [owner](crate::SessionMode::key), a [deferred](crate::command::SettleKind::DEFER) message and a queue with `ignore_keys`
//! have rules of their own.
//!
//! # In a group of a stream
//!
//! 12. A message of the tail (see `cursor.rs`) is in no line. If its key is free, it becomes the head when it is granted. If it is next and
//!     its key is busy, it is put aside and the group's position moves past it. This is checked whenever the group skips expired messages,
//!     after the expiry. A message that waits aside in a group expires only once it is the head and next to be granted.
//! 13. A cut message leaves its line when it is swept, or when its lease ends. A seek frees all keys at once, and held messages before its
//!     goal stay as ordinary parked ones.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use core::ops::Bound;

use crate::collections::on_demand::Empty;
use crate::collections::spans::Spans;
use crate::data::id::{KeyHash, Offset, SessionId};
use crate::group::aside::Aside;

/// A queue's per-key message order. Only `places` is stored; the rest is derived from it and from the messages' keys and states.
#[derive(Default)]
pub(crate) struct Keys {
    /// Orders the followers (messages leased behind an earlier one of their key). Offset plus value, modulo 2^64, is the fence of the
    /// follower's first grant, which ascends within a key.
    pub(crate) places: Spans<u64>,
    lines: BTreeMap<KeyHash, Line>,
    /// For each key, its followers in order: the messages that were granted behind the key's first message.
    followers: BTreeMap<KeyHash, VecDeque<Offset>>,
    /// How many messages are currently leased behind an earlier message of their key.
    pub(crate) leased_followers: u64,
    /// The ready messages that wait behind an earlier message of their key, including followers that are ready again.
    aside: Aside,
    /// The keys that are blocked because their first message is parked.
    pub(crate) held: BTreeSet<KeyHash>,
    /// The keys whose current consumer may take another message, as (consumer, offset of the key's first message). May contain stale items.
    pub(crate) open: BTreeSet<(SessionId, Offset)>,
    /// The consumers that have credit and an item in `open`. May contain stale items.
    pub(crate) to_serve: BTreeSet<SessionId>,
}

/// The state of one key that has pending messages.
#[derive(Clone, Copy)]
pub(crate) struct Line {
    pub(crate) head: Offset,
    /// How many of the key's ready messages wait behind `head`.
    pub(crate) waiting: u64,
}

/// Stands in for the head of a key that has an owner.
pub(crate) const OWNER: Offset = Offset(u64::MAX);

impl Empty for Keys {
    const EMPTY: &'static Self = &Self::new();
}

impl Keys {
    const fn new() -> Self {
        Self {
            places: Spans::new(),
            lines: BTreeMap::new(),
            followers: BTreeMap::new(),
            leased_followers: 0,
            aside: Aside::new(),
            held: BTreeSet::new(),
            open: BTreeSet::new(),
            to_serve: BTreeSet::new(),
        }
    }

    /// How many keys have pending messages.
    pub(crate) fn len(&self) -> u64 {
        self.lines.len() as u64
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lines.is_empty()
    }

    pub(crate) fn line(&self, key: KeyHash) -> Option<Line> {
        self.lines.get(&key).copied()
    }

    /// Returns the offset of the key's first message. If the key has no messages, `head` becomes its first.
    pub(crate) fn head_or(&mut self, key: KeyHash, head: Offset) -> Offset {
        let line = Line { head, waiting: 0 };
        self.lines.entry(key).or_insert(line).head
    }

    pub(crate) fn has_owner(&self, key: KeyHash) -> bool {
        self.line(key).is_some_and(|line| line.head == OWNER)
    }

    /// Puts the owner in the place of the key's head, and makes its followers ordinary messages of the line.
    pub(crate) fn give_to_owner(&mut self, key: KeyHash) {
        for at in self.followers.remove(&key).unwrap_or_default() {
            self.places.remove(at, at.plus(1));
        }
        let waiting = self.line(key).map_or(0, |line| line.waiting);
        let head = OWNER;
        self.lines.insert(key, Line { head, waiting });
    }

    /// Promotes and returns a key's next message after its first one has left; `None` if there is none. Does not remove it from `aside`.
    pub(crate) fn advance(&mut self, key: KeyHash) -> Option<Offset> {
        self.held.remove(&key);
        let follower = self.followers_of(key).front().copied();
        let next = follower.or_else(|| Some(self.first_aside(key, Offset(0))?.0));
        if let Some(follower) = follower {
            self.remove_follower(key, follower);
        }
        match (next, self.lines.get_mut(&key)) {
            (Some(next), Some(line)) => line.head = next,
            _ => drop(self.lines.remove(&key)),
        }
        next
    }

    /// Frees all keys. The caller empties `places`, in steps.
    pub(crate) fn free_all(&mut self) {
        *self = Self {
            places: core::mem::take(&mut self.places),
            ..Self::new()
        };
    }

    /// Updates `leased_followers` and `open` after the leases of `first..end` have ended.
    pub(crate) fn note_ended(&mut self, holder: Option<SessionId>, first: Offset, end: Offset) {
        let mut from = first;
        while let Some((at, span)) = self.places.at_or_after(from).filter(|(at, _)| *at < end) {
            from = at.plus(span.count);
            let count = from.min(end).0 - at.0;
            self.leased_followers = self.leased_followers.saturating_sub(count);
        }
        if let Some(id) = holder {
            self.close(id, first, end);
        }
    }

    /// The total number of followers: messages that were granted behind an earlier message of their key.
    pub(crate) fn followers(&self) -> u64 {
        self.places.len()
    }

    pub(crate) fn followers_of(&self, key: KeyHash) -> &VecDeque<Offset> {
        const NONE: &VecDeque<Offset> = &VecDeque::new();
        self.followers.get(&key).unwrap_or(NONE)
    }

    pub(crate) fn is_follower(&self, at: Offset) -> bool {
        self.places.get(at).is_some()
    }

    /// Appends the message at `at` to the key's followers. The caller must update `places`.
    pub(crate) fn push_follower(&mut self, key: KeyHash, at: Offset) {
        self.followers.entry(key).or_default().push_back(at);
    }

    /// Inserts `at` right after `leaving` in the key's order, so that it takes that position once `leaving` is removed.
    pub(crate) fn succeed(&mut self, key: KeyHash, leaving: Offset, at: Offset) {
        let followers = self.followers.entry(key).or_default();
        let found = followers.iter().position(|follower| *follower == leaving);
        followers.insert(found.map_or(0, |k| k + 1), at);
        let value = self.places.get(leaving).unwrap_or(0);
        let place = value.wrapping_add(leaving.0);
        self.places.insert(at, 1, place.wrapping_sub(at.0));
    }

    pub(crate) fn remove_follower(&mut self, key: KeyHash, at: Offset) {
        self.places.remove(at, at.plus(1));
        if let Some(followers) = self.followers.get_mut(&key)
            && let Some(k) = followers.iter().position(|follower| *follower == at)
        {
            followers.remove(k);
            if followers.is_empty() {
                self.followers.remove(&key);
            }
        }
    }

    /// The first range of the key's waiting messages at or after `at`, as (first offset, count).
    pub(crate) fn first_aside(&self, key: KeyHash, at: Offset) -> Option<(Offset, u64)> {
        self.aside.at_or_after(key, at)
    }

    pub(crate) fn is_aside(&self, key: KeyHash, at: Offset) -> bool {
        self.aside.contains(key, at)
    }

    /// Records that `first..end` wait behind an earlier message of `key`. Returns false if the key has no pending message.
    pub(crate) fn add_aside(&mut self, key: KeyHash, first: Offset, end: Offset) -> bool {
        let Some(line) = self.lines.get_mut(&key) else {
            return false;
        };
        line.waiting += end.0 - first.0;
        self.aside.insert(key, first, end);
        true
    }

    /// Removes `first..end` from the key's waiting messages. They must be all present or all absent; returns false if they are absent.
    pub(crate) fn remove_aside(&mut self, key: KeyHash, first: Offset, end: Offset) -> bool {
        if !self.aside.remove(key, first, end) {
            return false;
        }
        if let Some(line) = self.lines.get_mut(&key) {
            line.waiting = line.waiting.saturating_sub(end.0 - first.0);
        }
        true
    }

    /// The first key after `after` that has waiting messages or is blocked by a parked message.
    pub(crate) fn next_waiting(&self, after: Option<KeyHash>) -> Option<KeyHash> {
        let from = after.map_or(Bound::Unbounded, Bound::Excluded);
        let aside = self.aside.next_key(after);
        let held = self.held.range((from, Bound::Unbounded)).next().copied();
        aside.into_iter().chain(held).min()
    }

    /// Finds a key of which consumer `id` may be able to take more messages. Returns the lowest head offset of such a key, from `from` on.
    pub(crate) fn first_open(&self, id: SessionId, from: Offset) -> Option<Offset> {
        let (holder, head) = self.open.range((id, from)..).next()?;
        (*holder == id).then_some(*head)
    }

    /// Removes consumer `id`'s items from `open` for the keys whose first message is in `first..end`.
    pub(crate) fn close(&mut self, id: SessionId, first: Offset, end: Offset) {
        while let Some(head) = self.first_open(id, first).filter(|head| *head < end) {
            self.open.remove(&(id, head));
        }
    }

    /// Called when a consumer may have regained credit. Adds it to `to_serve` if it may take more messages of a key that it holds.
    pub(crate) fn note_credit(&mut self, id: SessionId) {
        if self.first_open(id, Offset(0)).is_some() {
            self.to_serve.insert(id);
        }
    }
}
