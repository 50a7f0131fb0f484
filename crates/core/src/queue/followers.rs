//! Grants several messages of one key to one holder: rules 8 to 11 of `group/keys.rs`. `delivery/recall.rs` takes them back.

use alloc::vec::Vec;

use crate::context::ApplyContext;
use crate::data::grant::Grant;
use crate::data::id::{KeyHash, LeaseTime, Offset, SessionId};
use crate::data::limits::LEASED_FOLLOWERS_MAX;
use crate::data::row::Alone;
use crate::data::settings::OnKeyFailure;
use crate::data::version::REJECTS_WITHOUT_RECALL;
use crate::group::settled::fence_minus_offset;
use crate::group::turns::Turn;
use crate::messages::store::MessageStore;
use crate::queue::Queue;
use crate::queue::credit::Credit;

/// The further messages of a key that can be granted to the holder of the key's first message.
enum AvailableFollowers {
    /// No message is available until the key's messages or their states change.
    Nothing,
    /// The key's next message must be delivered alone, so it is not available. A change of settings may lift that.
    NextIsAlone,
    Next(Followers),
}

/// Consecutive waiting messages of one key that can be granted next to the key's current holder.
#[derive(Clone, Copy)]
struct Followers {
    key: KeyHash,
    first: Offset,
    count: u64,
}

impl Queue {
    /// Called when the key whose first message is `head` has changed. Notes that its holder may now be able to take more of its messages.
    pub(super) fn note_open(&mut self, head: Offset, context: &ApplyContext) {
        let holder = self.group.lease_of(head);
        if let Some(id) = holder.and_then(|(_, lease)| lease.session)
            && key_prefetch_of(id, context) > 1
        {
            self.group.keys.open.insert((id, head));
            self.group.keys.to_serve.insert(id);
        }
    }

    /// Gives waiting consumers further messages of the keys that they hold. Returns false if the group's stream must apply retention first.
    #[inline]
    pub(super) fn hand_out_followers(&mut self, context: &mut ApplyContext) -> bool {
        let mut next = self.group.keys.to_serve.first().copied();
        while let Some(id) = next
            && self.allowed(context.lease_now) > 0
            && self.left_to_hand_out(context) > 0
            && self.followers_left() > 0
        {
            if !self.serve_lines(id, context) {
                return false;
            }
            let session = context.sessions.get(&id);
            let is_in_line = session.is_some_and(|session| session.row.turn.is_some());
            let keys = &mut self.group.keys;
            if !is_in_line || keys.first_open(id, Offset(0)).is_none() {
                keys.to_serve.remove(&id);
            }
            next = keys.to_serve.range(id..).copied().find(|other| *other > id);
        }
        true
    }

    fn serve_lines(&mut self, id: SessionId, context: &mut ApplyContext) -> bool {
        let mut from = Offset(0);
        while context.broken.is_none()
            && let Some(head) = self.group.keys.first_open(id, from)
            && let Some(session) = context.sessions.get(&id)
            && session.row.turn.is_some()
            && session.row.alone == Alone::No
        {
            let mut credit = Credit::of_consumer(Turn::OUT_OF_ORDER, session);
            self.limit_turn(&mut credit, context);
            let followers = match self.behind(head, session.row.key_prefetch, context) {
                AvailableFollowers::Next(followers) => followers,
                AvailableFollowers::Nothing => {
                    self.group.keys.close(id, head, head.plus(1));
                    continue;
                }
                AvailableFollowers::NextIsAlone => {
                    from = head.plus(1);
                    continue;
                }
            };
            let fits = self.fits(session, followers.first, &context.messages);
            if credit.messages.min(self.followers_left()) == 0 || !fits {
                break;
            }
            if self.overdue_stream(context).is_some() {
                return false;
            }
            let row = session.row.clone();
            let deadline = self.deadline_for(id, &row, context);
            let granted = self.grant_followers(followers, &mut credit, deadline, Some(id), context);
            let Some(grant) = granted else {
                break;
            };
            self.deliver(id, &row, grant, &credit, context);
            if context.sessions.get(&id).is_some_and(|s| s.credit() == 0) {
                self.group.leave_line(id, context);
            }
            // Called for its side effect: if the rate limit is exhausted, it sets a timer to resume deliveries.
            self.may_grant(context);
        }
        true
    }

    /// Grants a `Receive` further messages of the keys that it just got in `heads`, up to `key_prefetch` per key.
    pub(crate) fn grant_behind(
        &mut self,
        heads: &[Grant],
        key_prefetch: u32,
        credit: &mut Credit,
        context: &mut ApplyContext,
    ) -> Vec<Grant> {
        let mut grants = Vec::new();
        for granted in heads.iter().filter(|_| key_prefetch > 1) {
            for head in (0..granted.count).map(|k| granted.first_offset.plus(k.into())) {
                while let AvailableFollowers::Next(followers) =
                    self.behind(head, key_prefetch, context)
                {
                    match self.grant_followers(followers, credit, granted.deadline, None, context) {
                        Some(grant) => grants.push(grant),
                        None => return grants,
                    }
                }
            }
        }
        grants
    }

    /// The messages of the same key that the holder of the leased `head` can get next.
    fn behind(
        &self,
        head: Offset,
        key_prefetch: u32,
        context: &ApplyContext,
    ) -> AvailableFollowers {
        let Some(key) = self.key_of(&context.messages, head) else {
            return AvailableFollowers::Nothing;
        };
        let (keys, leased) = (&self.group.keys, self.leased_followers(key));
        let room = u64::from(key_prefetch).saturating_sub(1 + leased as u64);
        let next = match keys.followers_of(key).get(leased) {
            Some(at) => keys.is_aside(key, *at).then_some((*at, 1)),
            None => keys.first_aside(key, Offset(0)),
        };
        let next = next.filter(|(first, _)| room > 0 && self.expired_at(*first, context) == 0);
        let Some((first, count)) = next else {
            return AvailableFollowers::Nothing;
        };
        let deliveries = self.group.returned.get(first).unwrap_or(0);
        let (alone, end) = self.isolation(first, first.plus(count), deliveries, context);
        if alone {
            return AvailableFollowers::NextIsAlone;
        }
        let count = room.min(end.0 - first.0);
        AvailableFollowers::Next(Followers { key, first, count })
    }

    /// How many messages are leased behind the key's first message. They always form a prefix of `followers_of(key)`.
    fn leased_followers(&self, key: KeyHash) -> usize {
        let followers = self.group.keys.followers_of(key);
        let is_leased = |at: &Offset| self.group.lease_of(*at).is_some();
        match followers.back().is_some_and(is_leased) {
            true => followers.len(),
            false => followers.partition_point(is_leased),
        }
    }

    /// How many more messages the queue may lease behind an earlier message of the same key.
    fn followers_left(&self) -> u64 {
        LEASED_FOLLOWERS_MAX.saturating_sub(self.group.keys.leased_followers)
    }

    fn grant_followers(
        &mut self,
        Followers { key, first, count }: Followers,
        credit: &mut Credit,
        deadline: LeaseTime,
        session: Option<SessionId>,
        context: &mut ApplyContext,
    ) -> Option<Grant> {
        let count = count.min(credit.messages).min(self.followers_left());
        if count == 0 {
            return None;
        }
        let (grant, lease) = self.next_grant(first, count, credit, deadline, session, context)?;
        let (count, keys) = (u64::from(lease.count), &mut self.group.keys);
        keys.remove_aside(key, first, first.plus(count));
        keys.leased_followers += count;
        if !keys.is_follower(first) {
            let place = fence_minus_offset(lease.first_fence, first);
            keys.places.insert(first, count, place);
            (0..count).for_each(|k| keys.push_follower(key, first.plus(k)));
        }
        self.group.ready.remove(first, first.plus(count));
        self.begin_lease(first, lease, context);
        Some(grant)
    }

    /// The leased messages that follow the leased message at `at` in its key's order.
    pub(crate) fn leased_behind(&self, store: &MessageStore, at: Offset) -> Vec<Offset> {
        let Some(key) = self.key_of(store, at).filter(|_| !self.was_deferred(at)) else {
            return Vec::new();
        };
        let followers = self.group.keys.followers_of(key);
        let found = followers.iter().position(|follower| *follower == at);
        let leased = followers.iter().take(self.leased_followers(key));
        leased.skip(found.map_or(0, |k| k + 1)).copied().collect()
    }

    /// Whether a reject of the lease at `at` leaves the leases behind it. A bound session's protocol cannot take a delivery back.
    pub(crate) fn rejects_without_recall(&self, at: Offset, context: &ApplyContext) -> bool {
        let holder = self.group.lease_of(at).and_then(|(_, lease)| lease.session);
        let session = holder.and_then(|id| context.sessions.get(&id));
        context.has(REJECTS_WITHOUT_RECALL)
            && self.settings.on_key_failure == OnKeyFailure::GoOn
            && session.is_some_and(|session| session.row.mode.bound)
    }

    /// Returns `settler` if it may settle the message at `at` under an older lease, and how many of `max` messages share that result. It may
    /// not if the message has a key and the session's `key_prefetch` is above 1, since the older lease may have been revoked.
    pub(crate) fn late_settler(
        &self,
        at: Offset,
        max: u64,
        settler: Option<SessionId>,
        context: &ApplyContext,
    ) -> (Option<SessionId>, u64) {
        let has_several = settler.is_some_and(|id| key_prefetch_of(id, context) > 1);
        let part = context.messages[self.source].key_part(at, at.plus(max));
        match part.filter(|_| has_several) {
            Some(part) if part.first == at => (None, part.end.0 - at.0),
            Some(part) => (settler, part.first.0 - at.0),
            None => (settler, max),
        }
    }
}

fn key_prefetch_of(id: SessionId, context: &ApplyContext) -> u32 {
    let session = context.sessions.get(&id);
    session.map_or(1, |session| session.row.key_prefetch)
}
