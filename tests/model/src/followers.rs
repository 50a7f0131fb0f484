//! Several messages of one key at once: who gets them, and how they come back.

use ticketrail_core::command::Receive;
use ticketrail_core::event::Event;
use ticketrail_core::outcome::Rejection;
use ticketrail_core::{Grant, KeyHash, Offset, QueueId, Recipient, SessionId, limits};

use super::deal::fitting;
use super::keys::LineRank;
use super::normal::invalid;
use super::settings::is_next_alone;
use super::state::{Message, Model, Session};

impl Model {
    /// The `key_prefetch` that holds for a command which asks for this one.
    pub(super) fn key_prefetch(&self, wanted: u32) -> Result<u32, Rejection> {
        if !(1..=limits::KEY_PREFETCH_MAX).contains(&wanted) {
            return Err(invalid("key_prefetch"));
        }
        Ok(if self.has_keys() { wanted } else { 1 })
    }

    /// The next message of a line, if that is open for a holder with this `key_prefetch`.
    fn next_follower(&self, id: QueueId, key: KeyHash, key_prefetch: u32) -> Option<&Message> {
        let queue = &self.queues[&id];
        let line = queue.line_of(key);
        let leased = line.iter().take_while(|m| m.is_leased()).count();
        let next = *line.get(leased)?;
        let is_open = (1..key_prefetch as usize).contains(&leased)
            && next.is_ready()
            && !is_next_alone(&queue.settings, next)
            && next.expires_at.is_none_or(|end| end > self.wall_now);
        is_open.then_some(next)
    }

    fn lease_follower(
        &mut self,
        id: QueueId,
        offset: Offset,
        lease_ms: u64,
        to: Recipient,
    ) -> Grant {
        let grant = self.lease(id, offset, lease_ms, to);
        let message = self.queue_mut(id).message_mut(offset);
        if message.place == Some(LineRank::Behind) {
            message.place = Some(LineRank::Follower(grant.first_fence.0));
        } else {
            self.reached("follower granted again");
        }
        grant
    }

    /// A queue has handed out all else. Whether its consumers got anything more.
    pub(super) fn deal_followers(&mut self, id: QueueId) -> bool {
        let queue = &self.queues[&id];
        let mut takers = queue.line.clone();
        takers.retain(|one| self.sessions[one].key_prefetch > 1 && queue.kept_free != Some(*one));
        takers.sort_unstable();
        let before = queue.last_fence;
        for session in takers {
            self.deal_followers_to(id, session);
            self.line_up(Some(session));
        }
        self.queues[&id].last_fence > before
    }

    fn deal_followers_to(&mut self, id: QueueId, session: SessionId) {
        let Session {
            owner,
            lease_ms,
            client,
            key_prefetch,
            ..
        } = self.sessions[&session];
        let queue = &self.queues[&id];
        let lease_ms = lease_ms.unwrap_or(queue.settings.lease_ms);
        let heads = queue.messages.iter();
        let heads = heads.filter(|m| m.holder() == Some(session) && m.is_head());
        let keys: Vec<KeyHash> = heads.filter_map(|m| m.key).collect();
        for key in keys {
            while let Some(next) = self.next_follower(id, key, key_prefetch) {
                if !self.may_get(id, session, next) {
                    return;
                }
                let (offset, to) = (next.offset, Recipient::Session { session, client });
                self.reached("follower granted to a consumer");
                self.end_longer_renewal(session, lease_ms);
                *self.handed_out.entry(id).or_default() += 1;
                let grant = self.lease_follower(id, offset, lease_ms, to);
                self.events.push(Event::Delivered {
                    session,
                    owner,
                    grant,
                });
            }
        }
    }

    /// Whether the credit, the bytes and the rate suffice for one more message.
    fn may_get(&self, id: QueueId, session: SessionId, next: &Message) -> bool {
        let queue = &self.queues[&id];
        let held = queue.messages.iter();
        let held = held.filter(|m| m.holder() == Some(session));
        let bytes: u128 = held.chain([next]).map(|m| u128::from(m.bytes)).sum();
        let bytes_max = self.sessions[&session].prefetch_bytes;
        self.credit(queue, session) > 0
            && bytes_max.is_none_or(|max| bytes <= u128::from(max))
            && queue.deliveries_allowed() > 0
            && self.left_to_hand_out(id) > 0
    }

    /// A `Receive` that may get `most` has got all else. It gets more of the same keys.
    pub(super) fn receive_followers(
        &mut self,
        id: QueueId,
        (place, c): (u32, &Receive),
        most: usize,
        grants: &mut Vec<Grant>,
    ) {
        let lease_ms = c.lease_ms.unwrap_or(self.queues[&id].settings.lease_ms);
        let heads = self.granted(id, grants).into_iter();
        let keys: Vec<KeyHash> = heads.filter_map(|m| m.key).collect();
        for key in keys {
            while let Some(next) = self.next_follower(id, key, c.key_prefetch) {
                let mut all = self.granted(id, grants);
                all.push(next);
                if all.len() > most || fitting(&all) < all.len() {
                    return;
                }
                let (offset, to) = (next.offset, Recipient::Receive { place });
                self.reached("follower received");
                grants.push(self.lease_follower(id, offset, lease_ms, to));
            }
        }
    }

    /// A lease is about to end without an ack. The leases behind it in its line end first; how many these are.
    pub(super) fn recall(&mut self, id: QueueId, offset: Offset) -> usize {
        let queue = &self.queues[&id];
        let key = queue.message(offset).and_then(|m| m.key);
        let line = key.map_or_else(Vec::new, |key| queue.line_of(key));
        let behind = line.into_iter().skip_while(|m| m.offset != offset).skip(1);
        let behind = behind.filter(|m| m.is_leased());
        let behind: Vec<_> = behind.map(|m| (m.offset, m.holder())).collect();
        for &(offset, holder) in &behind {
            self.reached("lease recalled");
            if let Some(session) = holder {
                self.tell_lost_one(session, offset);
            }
            self.release(id, offset, 0);
            self.end_lease(id, holder);
            self.line_up(holder);
        }
        behind.len()
    }

    /// A lease has ended. If its message stays a follower, nobody remembers it.
    pub(super) fn forget_lease_of_follower(&mut self, id: QueueId, offset: Offset) {
        let message = self.queue_mut(id).message_mut(offset);
        if matches!(message.place, Some(LineRank::Follower(_))) {
            message.fence = None;
        }
    }
}
