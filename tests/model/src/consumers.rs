//! Consumers: attaching, moving, losing the connection, ending.

use ticketrail_core::command::{
    AdmitNode, AttachConsumer, DetachConsumer, NodeBooted, RetireNode, SessionsLost, SetPrefetch,
};
use ticketrail_core::event::{Event, SessionEnd};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{FailureKind, Grant, Offset, Owner, QueueId, SessionId, limits};

use super::state::{Message, Model, Session};
use super::{Answer, normal::invalid};

fn check_bytes(bytes: Option<u64>) -> Result<(), Rejection> {
    match bytes {
        Some(0) => Err(invalid("prefetch_bytes")),
        _ => Ok(()),
    }
}

impl Model {
    pub(super) fn attach(&mut self, c: &AttachConsumer) -> Answer {
        let least = u32::from(!c.mode.bound && !c.mode.passive);
        if !(least..=limits::PREFETCH_MAX).contains(&c.prefetch) {
            return Err(invalid("prefetch"));
        }
        check_bytes(c.prefetch_bytes)?;
        let key_prefetch = self.key_prefetch(c.key_prefetch)?;
        let leases = 1..=limits::LEASE_MS_MAX;
        if c.lease_ms.is_some_and(|ms| !leases.contains(&ms)) {
            return Err(invalid("lease_ms"));
        }
        let highest = limits::CONSUMER_PRIORITY_MAX;
        if !(-highest..=highest).contains(&c.priority) {
            return Err(invalid("priority"));
        }
        let known = self.sessions.get(&c.session);
        if known.is_some_and(|session| session.user != c.user)
            || self.named.contains_key(&c.session)
        {
            self.reached("session of another user");
            return Err(Rejection::SessionNotFound);
        }
        let (prefetch_bytes, priority) = match self.has_priorities() {
            true => (c.prefetch_bytes, c.priority),
            false => (None, 0),
        };
        let resumed = self.sessions.contains_key(&c.session);
        let exclusive = c.exclusive && !resumed && self.serves_programs();
        if !exclusive {
            let queue = self.need_queue(&c.namespace, &c.queue)?;
            queue.need_leases()?;
            self.admit(queue.id, c)?;
        }
        let key = c.mode.key.filter(|_| !resumed);
        if let Some(key) = key {
            self.check_ownable(c, key, exclusive)?;
        }
        if !resumed {
            self.check_one_more_session(&c.namespace)?;
        }
        if exclusive {
            self.make_exclusive(c)?;
        }
        let queue = self.need_queue(&c.namespace, &c.queue)?.id;
        if resumed {
            self.move_session(queue, c)?;
        }
        let before = self.sessions.get(&c.session).copied();
        let mode = before.map_or(c.mode, |before| before.mode);
        match resumed || mode.passive {
            true => self.use_queue(queue),
            false => self.keep_queue(queue),
        }
        if before.is_some_and(|before| before.priority != priority) {
            self.leave_line(c.session);
        }
        let session = Session {
            queue,
            owner: c.owner,
            grace: None,
            in_order: false,
            prefetch: if mode.passive { 0 } else { c.prefetch },
            prefetch_bytes,
            key_prefetch: before.map_or(key_prefetch, |s| s.key_prefetch),
            is_full: false,
            priority,
            lease_ms: c.lease_ms,
            renewed: before.and_then(|s| s.renewed),
            lapsed: before.and_then(|s| s.lapsed),
            client: c.client.filter(|_| self.is_careful()),
            user: c.user,
            mode,
        };
        self.sessions.insert(c.session, session);
        if let Some(key) = key {
            self.own(queue, key);
        }
        self.line_up(Some(c.session));
        let held = self.grants_held(c.session);
        Ok(Outcome::Attached {
            queue,
            resumed,
            held,
        })
    }

    /// What a session holds: in queue order, or as it got it if it may have several messages of a key.
    pub(super) fn grants_held(&self, id: SessionId) -> Vec<Grant> {
        let Session {
            queue,
            key_prefetch,
            ..
        } = self.sessions[&id];
        let held = self.queues[&queue].messages.iter();
        let held = held.filter(|m| m.holder() == Some(id));
        let mut held: Vec<Grant> = held.filter_map(|m| m.grant(queue)).collect();
        if key_prefetch > 1 {
            held.sort_by_key(|grant| grant.first_fence);
        }
        held
    }

    fn move_session(&mut self, queue: QueueId, c: &AttachConsumer) -> Result<(), Rejection> {
        let before = self.sessions[&c.session];
        if before.queue != queue {
            return Err(invalid("queue"));
        }
        let same_process = before.owner.node == c.owner.node && before.owner.boot == c.owner.boot;
        if same_process && c.owner.connection < before.owner.connection {
            self.reached("late attach of an older connection");
            return Err(Rejection::SessionNotFound);
        }
        if before.mode.bound && self.connected(c.session, c.owner).is_err() {
            self.reached("bound session not resumed");
            return Err(Rejection::SessionNotFound);
        }
        if before.owner != c.owner {
            self.events.push(Event::SessionMoved {
                session: c.session,
                from: before.owner,
            });
        }
        if before.grace.is_some() {
            self.reached("session came back within its grace");
        }
        Ok(())
    }

    /// The session, if this very connection serves it.
    pub(super) fn owned(&self, session: SessionId, owner: Owner) -> Result<Session, Rejection> {
        let found = self.sessions.get(&session).copied();
        let found = found.filter(|s| s.owner == owner);
        found.ok_or(Rejection::SessionNotFound)
    }

    /// The same, unless it is a named consumer.
    fn served(&self, session: SessionId, owner: Owner) -> Result<Session, Rejection> {
        match self.named.contains_key(&session) {
            true => Err(Rejection::SessionNotFound),
            false => self.owned(session, owner),
        }
    }

    /// The same, if that connection is not lost.
    pub(super) fn connected(&self, session: SessionId, owner: Owner) -> Result<Session, Rejection> {
        let found = Some(self.served(session, owner)?).filter(|s| s.grace.is_none());
        found.ok_or(Rejection::SessionNotFound)
    }

    pub(super) fn set_prefetch(&mut self, c: &SetPrefetch) -> Answer {
        if c.prefetch > limits::PREFETCH_MAX {
            return Err(invalid("prefetch"));
        }
        check_bytes(c.prefetch_bytes)?;
        let mut session = self.connected(c.session, c.owner)?;
        let turns_passive = c.passive && !session.mode.passive;
        session.mode.passive |= c.passive;
        session.prefetch = if session.mode.passive { 0 } else { c.prefetch };
        session.prefetch_bytes = c.prefetch_bytes.filter(|_| self.has_priorities());
        session.is_full = false;
        self.sessions.insert(c.session, session);
        self.line_up(Some(c.session));
        if turns_passive {
            self.reached("consumer turned passive");
            self.end_active(c.session);
            self.lose_consumer(session.queue);
        }
        Ok(Outcome::Done)
    }

    pub(super) fn detach(&mut self, c: &DetachConsumer) -> Answer {
        self.served(c.session, c.owner)?;
        if c.release && self.give_back_part(c.session, None) {
            return Ok(Outcome::PartlyDeleted {
                messages: 0,
                bindings: 0,
            });
        }
        if c.release {
            self.give_back(c.session);
            self.forget_session(c.session, SessionEnd::Closed);
        } else {
            let in_order = c.in_order && self.serves_programs();
            self.start_grace(c.session, in_order);
        }
        Ok(Outcome::Done)
    }

    pub(super) fn node_booted(&mut self, c: &NodeBooted) -> Answer {
        let gone = |owner: Owner| owner.node == c.node && owner.boot != c.boot;
        self.start_grace_of(gone);
        Ok(Outcome::Done)
    }

    pub(super) fn sessions_lost(&mut self, c: &SessionsLost) -> Answer {
        let gone = |owner: Owner| owner.node == c.node && owner.boot == c.boot;
        self.start_grace_of(gone);
        Ok(Outcome::Done)
    }

    pub(super) fn admit_node(&mut self, c: &AdmitNode) -> Answer {
        if c.node.0 == 0 {
            return Err(invalid("node"));
        }
        let there = self.nodes.get(&c.node).copied();
        match there {
            Some(Some(disk)) if disk == c.disk => {}
            Some(disk) => {
                return Err(Rejection::NodeIdUsed {
                    node: c.node,
                    retired: disk.is_none(),
                });
            }
            None => drop(self.nodes.insert(c.node, Some(c.disk))),
        }
        Ok(Outcome::Done)
    }

    pub(super) fn retire_node(&mut self, c: &RetireNode) -> Answer {
        if c.node.0 == 0 {
            return Err(invalid("node"));
        }
        self.nodes.insert(c.node, None);
        self.start_grace_of(|owner| owner.node == c.node);
        Ok(Outcome::Done)
    }

    fn start_grace_of(&mut self, gone: impl Fn(Owner) -> bool) {
        let all = self.sessions.iter();
        let lost = all.filter(|(id, session)| gone(session.owner) && !self.named.contains_key(id));
        let lost: Vec<SessionId> = lost.map(|(id, _)| *id).collect();
        for session in lost {
            self.start_grace(session, false);
        }
    }

    /// The connection is gone; a grace that runs already keeps its end.
    fn start_grace(&mut self, session: SessionId, in_order: bool) {
        let mut end = self.lease_now;
        match self.sessions[&session].mode.bound {
            true => self.reached("bound session lost its connection"),
            false => end = end.plus_ms(limits::SESSION_GRACE_MS),
        }
        let lost = self.sessions.get_mut(&session).expect("just seen");
        if lost.grace.is_none() {
            (lost.grace, lost.in_order) = (Some(end), in_order);
        }
        self.line_up(Some(session));
    }

    pub(super) fn sessions_on(&self, queue: QueueId) -> Vec<SessionId> {
        let all = self.sessions.iter();
        let on = all.filter(|(_, session)| session.queue == queue);
        on.map(|(id, _)| *id).collect()
    }

    /// Tells the owner which leases a session loses now.
    pub(super) fn tell_lost(&mut self, session: SessionId) {
        let queue = self.sessions[&session].queue;
        for offset in self.queues[&queue].held_by(session) {
            self.tell_lost_one(session, offset);
        }
    }

    pub(super) fn tell_lost_one(&mut self, session: SessionId, first_offset: Offset) {
        let Session { queue, owner, .. } = self.sessions[&session];
        self.events.push(Event::LeasesLost {
            session,
            owner,
            queue,
            first_offset,
            count: 1,
        });
    }

    /// What it held goes back as if it had never been granted, and it is told so.
    pub(super) fn give_back(&mut self, session: SessionId) {
        let id = self.sessions[&session].queue;
        for offset in self.queues[&id].held_by(session) {
            self.give_back_one(session, offset);
        }
    }

    /// The same for one message, unless that was recalled. How many leases ended.
    pub(super) fn give_back_one(&mut self, session: SessionId, offset: Offset) -> usize {
        let id = self.sessions[&session].queue;
        if !self.queues[&id]
            .message(offset)
            .is_some_and(Message::is_leased)
        {
            return 0;
        }
        let recalled = self.recall(id, offset);
        self.tell_lost_one(session, offset);
        self.release(id, offset, 0);
        self.end_lease(id, Some(session));
        1 + recalled
    }

    /// The grace is over: what it held goes back as failed, so much at once at most; then it ends.
    /// How much went back, as far as that counts.
    pub(super) fn end_grace(&mut self, session: SessionId, most: usize) -> usize {
        let queue = self.sessions[&session].queue;
        if self.sessions[&session].in_order {
            let held = self.queues[&queue].held_by(session).len();
            let begun = self.queues[&queue].first_held(session);
            if self.give_back_part(session, begun) {
                return most;
            }
            if let Some(offset) = begun {
                self.fail_one(session, offset);
            }
            if !self.queues[&queue].held_by(session).is_empty() {
                self.reached("not begun before a goodbye");
            }
            self.give_back(session);
            self.forget_session(session, SessionEnd::GraceOver);
            return held.min(most);
        }
        let mut back = 0;
        for offset in self.queues[&queue].held_by(session) {
            if back < most {
                back += self.fail_one(session, offset);
            }
        }
        if self.queues[&queue].held_by(session).is_empty() {
            self.forget_session(session, SessionEnd::GraceOver);
        } else {
            self.reached("a session held more than one entry may expire");
        }
        back
    }

    /// A session that ends had begun this message, as far as anybody knows, unless that was recalled. How many leases ended.
    fn fail_one(&mut self, session: SessionId, offset: Offset) -> usize {
        let queue = self.sessions[&session].queue;
        if !self.queues[&queue]
            .message(offset)
            .is_some_and(Message::is_leased)
        {
            return 0;
        }
        let recalled = self.recall(queue, offset);
        self.tell_lost_one(session, offset);
        self.queue_mut(queue).tally.leases_expired += 1;
        self.fail(
            queue,
            offset,
            (FailureKind::ConsumerLost, &None),
            None,
            None,
        );
        self.end_lease(queue, Some(session));
        1 + recalled
    }

    pub(super) fn forget_session(&mut self, session: SessionId, why: SessionEnd) {
        self.leave_line(session);
        self.end_active(session);
        self.named.remove(&session);
        let gone = self.sessions.remove(&session).expect("just seen");
        if let Some(key) = gone.mode.key {
            let queue = self.queue_mut(gone.queue);
            queue.owned.retain(|owned| *owned != key);
            queue.move_up(key);
        }
        if !gone.mode.passive {
            self.lose_consumer(gone.queue);
        }
        if self.queues[&gone.queue].exclusive == Some(session) {
            self.lose_owner(gone.queue);
        }
        self.events.push(Event::SessionEnded {
            session,
            owner: gone.owner,
            why,
        });
    }
}
