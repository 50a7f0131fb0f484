//! Granting: to consumers in turn, or once to a `Receive`.

use std::cmp::Reverse;

use ticketrail_core::command::Receive;
use ticketrail_core::command::{Command, SettleKind};
use ticketrail_core::event::Event;
use ticketrail_core::outcome::Outcome;
use ticketrail_core::{
    Fence, Grant, Happened, LeaseTime, Offset, QueueId, Recipient, SessionId, limits,
};

use super::state::{Attempt, Message, Model, Phase, Queue, Session};
use super::{Answer, normal::invalid};

/// What a consumer's turn is for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Turn {
    /// One message that is granted alone.
    Alone,
    /// Others, until such a one is next.
    UntilAlone,
    /// Others, although such a one is next: nobody could take it.
    PastAlone,
}

impl Model {
    /// Hands out whatever is ready, on every queue. Where nothing was touched, nothing happens.
    pub(super) fn deal_everywhere(&mut self) {
        self.deal(false);
    }

    /// Hands out after the first of the entry's `remaining` commands.
    pub(super) fn deal_after(&mut self, remaining: &[Command]) {
        let is_ack = |range: &ticketrail_core::command::SettleRange| range.kind == SettleKind::Ack;
        let is_routine = |command: &Command| match command {
            Command::Publish(c) => c.takes.is_none(),
            Command::Settle(c) => c.ranges.iter().all(is_ack),
            Command::SettleWithOutput(c) => self.version >= 5 && c.settle.ranges.iter().all(is_ack),
            _ => false,
        };
        let may_gather = remaining.len() > 1 && remaining[..2].iter().all(is_routine);
        self.deal(self.version >= 4 && may_gather);
    }

    fn gathers(&self, id: QueueId) -> bool {
        let queue = &self.queues[&id];
        let ready = queue.ready(false).len() + queue.ready(true).len();
        queue.stream.is_none()
            && queue.group.is_none()
            && !queue.settings.has_limit()
            && (ready as u64) < limits::GATHERED_MESSAGES_MAX
    }

    fn deal(&mut self, may_gather: bool) {
        let ids: Vec<QueueId> = self.queues.keys().copied().collect();
        loop {
            self.expire();
            for id in &ids {
                if may_gather && self.gathers(*id) {
                    continue;
                }
                let mut turns_left = 0;
                while self.deal_once(*id, &mut turns_left) {}
            }
            if !self.shed() {
                break;
            }
        }
    }

    /// One turn of one consumer; false when there is nothing to grant or nobody to take it.
    fn deal_once(&mut self, id: QueueId, turns_left: &mut usize) -> bool {
        self.choose_active(id);
        let queue = &self.queues[&id];
        if queue.settings.paused || queue.waits_for_others() || self.is_behind(queue) {
            self.keep_none_free(id);
            return false;
        }
        self.see_who_is_free(id);
        if self.queues[&id].deliveries_allowed() == 0 {
            self.slow_down(id);
            return false;
        }
        if self.left_to_hand_out(id) == 0 {
            return false;
        }
        if self.queues[&id].waits_for_keys() {
            self.reached("group waits for keys");
            return self.deal_followers(id);
        }
        let Some((session, alone)) = self.next_turn(id) else {
            return self.deal_followers(id);
        };
        if self.cut_for_group(id) || self.pass_over_all(id) {
            return true;
        }
        let mut turns_after = *turns_left;
        let most = self.most_of_turn(id, session, alone, &mut turns_after);
        let gets_any = !self
            .turn_of(id, session, self.kind_of_turn(id, alone), most)
            .is_empty();
        if gets_any && self.queues[&id].kept_free == Some(session) {
            self.reached("kept free, and got what is more urgent");
            self.end_kept_free(id);
        }
        // What it was kept free for comes next, and so before some of these.
        let kind = self.kind_of_turn(id, alone);
        let offsets = self.turn_of(id, session, kind, most);
        self.leave_line(session);
        if offsets.is_empty() {
            self.reached("no credit for the bytes of the next message");
            let session = self.sessions.get_mut(&session);
            session.expect("in line").is_full = true;
            return true;
        }
        *turns_left = turns_after;
        if alone && !self.queues[&id].held_by(session).is_empty() {
            self.reached("granted alone beside what its consumer holds");
        }
        let rest = |model: &Self, got: &[Grant]| model.turn_of(id, session, kind, most - got.len());
        self.deliver(session, (alone, most), rest);
        if alone && self.sessions[&session].mode.plain_turns {
            self.reached("granted alone in a plain turn");
            self.queue_mut(id).message_mut(offsets[0]).alone = false;
        } else if alone {
            self.reached("granted alone");
        }
        self.line_up(Some(session));
        true
    }

    /// Leases messages to a session as [`Self::lease_all`] does, and tells its owner.
    pub(super) fn deliver(
        &mut self,
        session: SessionId,
        (alone, most): (bool, usize),
        rest: impl Fn(&Self, &[Grant]) -> Vec<Offset>,
    ) {
        let Session {
            queue: id,
            owner,
            lease_ms,
            client,
            ..
        } = self.sessions[&session];
        let lease_ms = lease_ms.unwrap_or(self.queues[&id].settings.lease_ms);
        self.end_longer_renewal(session, lease_ms);
        let to = Recipient::Session { session, client };
        let grants = self.lease_all(id, (alone, most), lease_ms, to, rest);
        *self.handed_out.entry(id).or_default() += grants.len();
        for grant in grants {
            self.events.push(Event::Delivered {
                session,
                owner,
                grant,
            });
        }
    }

    /// How many messages a consumer may get in its turn.
    fn most_of_turn(
        &self,
        id: QueueId,
        session: SessionId,
        alone: bool,
        turns_left: &mut usize,
    ) -> usize {
        let queue = &self.queues[&id];
        let consumer = &self.sessions[&session];
        let rivals = queue.line.iter().filter(|other| **other != session);
        let rivals = rivals.map(|other| &self.sessions[other]);
        let rivals = rivals
            .filter(|r| r.lapsed.is_none() && r.priority >= consumer.priority)
            .count();
        let is_only_one = queue.settings.single_active_consumer || rivals == 0;
        let ready = queue.ready(false).len() + queue.ready(true).len();
        let ready = ready.min(queue.deliveries_allowed());
        let are_few = ready <= limits::ROUND_ROBIN_QUANTUM as usize;
        let most = match (alone, is_only_one) {
            (true, _) => 1,
            (false, true) => u32::MAX,
            (false, false) if self.version < 4 => limits::ROUND_ROBIN_QUANTUM,
            (false, false) if queue.group.is_some() && queue.ready(false)[0].key.is_some() => 1,
            (false, false) if consumer.mode.plain_turns && are_few => 1,
            (false, false) => {
                if *turns_left == 0 {
                    *turns_left = (rivals + 1).min(ready).min(self.left_to_hand_out(id));
                }
                let share = u32::try_from(ready.div_ceil(*turns_left));
                *turns_left -= 1;
                limits::ROUND_ROBIN_QUANTUM.min(share.expect("queues of tests are small"))
            }
        };
        let most = most.min(self.credit(queue, session)) as usize;
        let most = most.min(queue.deliveries_allowed());
        most.min(self.left_to_hand_out(id))
    }

    fn kind_of_turn(&self, id: QueueId, alone: bool) -> Turn {
        match (alone, self.queues[&id].is_alone_next()) {
            (true, _) => Turn::Alone,
            (false, true) => Turn::PastAlone,
            (false, false) => Turn::UntilAlone,
        }
    }

    /// What it gets: nothing if the next message does not fit beside what it holds.
    fn turn_of(&self, id: QueueId, session: SessionId, kind: Turn, most: usize) -> Vec<Offset> {
        let (queue, consumer) = (&self.queues[&id], &self.sessions[&session]);
        let mut held: Vec<&Message> = queue.messages.iter().collect();
        held.retain(|message| message.holder() == Some(session));
        let mut offsets = Vec::new();
        for message in self
            .grantable(id, kind == Turn::Alone)
            .into_iter()
            .take(most)
        {
            let ends = kind == Turn::UntilAlone && queue.is_alone_before(message);
            held.push(message);
            let bytes = held.iter().map(|m| u128::from(m.bytes)).sum::<u128>();
            let max = consumer.prefetch_bytes.map_or(u128::MAX, u128::from);
            if ends || (held.len() > 1 && bytes > max) {
                break;
            }
            offsets.push(message.offset);
        }
        offsets
    }

    /// What is ready and granted alone, or what is not, but for what a group passes over. It ends before an unloaded key.
    fn grantable(&self, id: QueueId, alone: bool) -> Vec<&Message> {
        let mut ready = self.queues[&id].ready(alone);
        ready.retain(|message| !self.is_stale(id, message));
        ready.into_iter().take_while(|m| !m.is_unloaded).collect()
    }

    /// One turn of somebody who has credit for `most`. `rest` says what it gets beyond what it has got. A group passes over what lies behind
    /// each message while credit is left, and that may change what comes next.
    fn lease_all(
        &mut self,
        id: QueueId,
        (alone, most): (bool, usize),
        lease_ms: u64,
        to: Recipient,
        rest: impl Fn(&Self, &[Grant]) -> Vec<Offset>,
    ) -> Vec<Grant> {
        let mut grants = Vec::new();
        let mut offsets = rest(self, &grants).into_iter();
        while let Some(offset) = offsets.next() {
            grants.push(self.lease(id, offset, lease_ms, to));
            // One that is granted alone is all of its turn.
            if grants.len() < most && self.pass_over(id, false) {
                offsets = rest(self, &grants).into_iter();
            }
        }
        if !grants.is_empty() {
            let queue = self.queue_mut(id);
            queue.alone_next = !alone && queue.has_ready(true);
        }
        grants
    }

    /// The messages of these grants.
    pub(super) fn granted(&self, id: QueueId, grants: &[Grant]) -> Vec<&Message> {
        let message = |grant: &Grant| self.queues[&id].message(grant.first_offset);
        grants.iter().filter_map(message).collect()
    }

    pub(super) fn lease(
        &mut self,
        id: QueueId,
        offset: Offset,
        lease_ms: u64,
        to: Recipient,
    ) -> Grant {
        let holder = match to {
            Recipient::Session { session, .. } => Some(session),
            Recipient::Receive { .. } => None,
        };
        let deadline = self.lease_now.plus_ms(lease_ms);
        let granted_at = Some(self.lease_now).filter(|now| self.is_careful() && now.0 > 0);
        let queue = self.queue_mut(id);
        queue.use_delivery();
        queue.pass(offset);
        let message = queue.message(offset).expect("the caller saw it here");
        let was_deferred = message.is_deferred();
        match was_deferred || queue.has_owner(message) {
            true => queue.message_mut(offset).place = None,
            false => queue.join_line(offset),
        }
        queue.message_mut(offset).was_deferred = was_deferred;
        queue.last_fence += 1;
        let fence = Fence(queue.last_fence);
        let message = queue.message_mut(offset);
        message.deliveries = message.deliveries.saturating_add(1);
        message.fence = Some(fence);
        message.granted_at = granted_at;
        message.phase = Phase::Leased { deadline, holder };
        let grant = message.grant(id).expect("just leased");
        queue.tally.granted += 1;
        if grant.delivery_count > 1 {
            queue.tally.redelivered += 1;
            self.reached("redelivery");
        } else if grant.delivered_before {
            self.reached("delivered before, but not counted");
        }
        self.hold_on(id, offset);
        let delivery_count = grant.delivery_count;
        self.trace(id, offset, Happened::Delivered { delivery_count, to });
        grant
    }

    pub(super) fn receive(&mut self, place: u32, c: &Receive) -> Answer {
        if !(1..=limits::RECEIVE_MESSAGES_MAX).contains(&c.max_messages) {
            return Err(invalid("max_messages"));
        }
        self.key_prefetch(c.key_prefetch)?;
        if c.lease_ms.is_some_and(|ms| ms > limits::LEASE_MS_MAX) {
            return Err(invalid("lease_ms"));
        }
        if !(1..=limits::ATTEMPT_ID_BYTES_MAX).contains(&c.attempt.len()) {
            return Err(invalid("attempt"));
        }
        if c.offsets.len() > c.max_messages as usize
            || c.lease_ms == Some(0) && !c.offsets.is_empty()
        {
            return Err(invalid("offsets"));
        }
        let queue = self.need_queue(&c.namespace, &c.queue)?;
        queue.need_leases()?;
        queue.refuse_others(None)?;
        if queue.group.is_some() && !c.offsets.is_empty() {
            return Err(invalid("offsets"));
        }
        let id = queue.id;
        self.use_queue(id);
        self.cut_for_group(id);
        let queue = &self.queues[&id];
        if let Some(attempt) = queue.attempts.iter().find(|a| self.recalls(a, &c.attempt)) {
            let grants = still_held(queue, attempt);
            self.reached("receive attempt asked again");
            return Ok(Outcome::Received { grants });
        }
        if !c.offsets.is_empty() {
            let grants = self.receive_named(id, place, c);
            return Ok(Outcome::Received { grants });
        }
        if !queue.is_receivable() {
            let grants = Vec::new();
            return Ok(Outcome::Received { grants });
        }
        let lease_ms = c.lease_ms.unwrap_or(queue.settings.lease_ms);
        let most = c.max_messages as usize;
        if lease_ms == 0 {
            let mut ready: Vec<&Message> = queue.messages.iter().collect();
            ready.retain(|m| m.is_ready() && !self.is_stale(id, m));
            ready.sort_by_key(|m| (Reverse(m.priority), m.offset));
            let shown = ready.iter().take(most).map(|m| show(m, id, self.lease_now));
            let grants: Vec<Grant> = shown.collect();
            if !grants.is_empty() {
                self.reached("receive that only looks");
            }
            return Ok(Outcome::Received { grants });
        }
        if self.is_behind(queue) {
            let grants = Vec::new();
            return Ok(Outcome::Received { grants });
        }
        self.pass_over_all(id);
        let queue = &self.queues[&id];
        if queue.waits_for_keys() {
            let grants = Vec::new();
            return Ok(Outcome::Received { grants });
        }
        let alone = queue.is_alone_next();
        let most = if alone { 1 } else { most };
        let most = most.min(queue.deliveries_allowed());
        let rest = |model: &Self, got: &[Grant]| model.answer_of(id, alone, most, got).0;
        if self.answer_of(id, alone, most, &[]).1 {
            self.reached("received what fits an answer");
        }
        let to = Recipient::Receive { place };
        let mut grants = self.lease_all(id, (alone, most), lease_ms, to, rest);
        if !grants.is_empty() {
            self.receive_followers(id, (place, c), most, &mut grants);
            self.remember_attempt(id, c, &grants);
        }
        Ok(Outcome::Received { grants })
    }

    /// What a `Receive` of up to `most` would lease if its answer had no limit on bytes.
    pub(super) fn unbounded_turn(&mut self, id: QueueId, most: usize, to: Recipient) -> Vec<Grant> {
        self.pass_over_all(id);
        let queue = &self.queues[&id];
        if queue.waits_for_keys() {
            return Vec::new();
        }
        let alone = queue.is_alone_next();
        let most = queue.deliveries_allowed().min(if alone { 1 } else { most });
        let rest = |model: &Self, got: &[Grant]| {
            let ready = model.grantable(id, alone).into_iter();
            let ready = ready.take_while(|m| alone || !model.queues[&id].is_alone_before(m));
            ready.take(most - got.len()).map(|m| m.offset).collect()
        };
        self.lease_all(id, (alone, most), limits::LEASE_MS_MAX, to, rest)
    }

    /// What a `Receive` gets beyond what it has got, and whether it would be more if the answer had room.
    fn answer_of(
        &self,
        id: QueueId,
        alone: bool,
        most: usize,
        got: &[Grant],
    ) -> (Vec<Offset>, bool) {
        let queue = &self.queues[&id];
        let ready = self.grantable(id, alone).into_iter();
        let ready = ready.take_while(|m| alone || !queue.is_alone_before(m));
        let all = self.granted(id, got).into_iter().chain(ready);
        let all: Vec<&Message> = all.take(most).collect();
        let fitting = match self.is_careful() {
            true => fitting(&all),
            false => all.len(),
        };
        let more = all[got.len()..fitting].iter().map(|m| m.offset);
        (more.collect(), fitting < all.len())
    }

    /// Is this the attempt of that id, and still remembered?
    pub(super) fn recalls(&self, attempt: &Attempt, id: &[u8]) -> bool {
        let until = attempt.at.plus_ms(limits::ATTEMPT_MEMORY_MS);
        attempt.id == id && self.lease_now < until
    }

    pub(super) fn remember_attempt(&mut self, id: QueueId, c: &Receive, grants: &[Grant]) {
        let at = self.lease_now;
        let client = c.client.filter(|_| self.is_careful());
        let queue = self.queue_mut(id);
        queue.attempts.retain(|a| a.id != c.attempt);
        let leases = grants.iter().map(|g| (g.first_offset, g.first_fence));
        queue.attempts.push(Attempt {
            id: c.attempt.clone(),
            at,
            client,
            leases: leases.collect(),
        });
        let too_many = queue.attempts.len().saturating_sub(limits::ATTEMPTS_MAX);
        queue.attempts.drain(..too_many);
    }
}

/// How many of these messages fit into one answer; the first one always does.
pub(super) fn fitting(messages: &[&Message]) -> usize {
    let mut bytes: u64 = 0;
    let fits = |message: &&&Message| {
        let more = message.bytes.saturating_add(limits::RECEIVE_MESSAGE_BYTES);
        bytes = bytes.saturating_add(more);
        bytes <= limits::RECEIVE_BYTES_MAX
    };
    let fitting = messages.iter().take_while(fits).count();
    fitting.max(messages.len().min(1))
}

fn still_held(queue: &Queue, attempt: &Attempt) -> Vec<Grant> {
    let leases = attempt.leases.iter();
    let grants = leases.filter_map(|(offset, fence)| {
        let grant = queue.message(*offset)?.grant(queue.id)?;
        (grant.first_fence == *fence).then_some(grant)
    });
    grants.collect()
}

/// A message as a lease of 0 ms shows it: as if granted, but nothing is held.
fn show(message: &Message, queue: QueueId, now: LeaseTime) -> Grant {
    Grant {
        queue,
        first_offset: message.offset,
        count: 1,
        first_fence: Fence(0),
        first_message_id: message.id,
        body: message.body,
        delivery_count: message.deliveries.saturating_add(1),
        delivered_before: message.deliveries > 0 || message.has_uncounted_delivery,
        deadline: now,
        published_at: message.published_at,
        deaths: message.history.deaths.clone(),
    }
}
