//! Consumers that have a name and no connection, and their pending messages.

use ticketrail_core::command::{
    AcknowledgePending, Among, AsConsumer, Claim, ConsumerAction, Deliveries,
};
use ticketrail_core::event::SessionEnd;
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::row::Named;
use ticketrail_core::version::RELEASE_0_5_0;
use ticketrail_core::{
    FailureKind, Fence, Happened, LeaseTime, Located, Offset, Owner, Position, QueueId, Recipient,
    SessionId, SessionMode, TimedOffset, UserId, join_group, limits,
};

use super::Answer;
use super::lists::check_count;
use super::queues::check_length;
use super::state::{Message, Model, Phase, Session};

impl Model {
    pub(super) fn act_as_consumer(&mut self, position: Position, c: &AsConsumer) -> Answer {
        check(c)?;
        let id = self.need_group(&c.namespace, &c.stream, &c.group)?;
        let is_it = |one: &SessionId| self.named.get(one).is_some_and(|n| *n.name == c.consumer);
        let known = self.sessions_on(id).into_iter().find(is_it);
        let created = known.is_none() && c.action != ConsumerAction::Leave;
        let new = SessionId(u128::from(position.index) << 32 | u128::from(position.place));
        if created && self.sessions.contains_key(&new) {
            let (what, limit) = ("sessions", limits::SESSIONS_MAX as u64);
            return Err(Rejection::TooMany { what, limit });
        }
        if created && self.version < 5 {
            self.check_one_more_session(&c.namespace)?;
        }
        self.use_queue(id);
        self.cut_for_group(id);
        let session = known.unwrap_or(new);
        if created {
            self.sessions.insert(session, passive_session(id));
        }
        if created || !matches!(c.action, ConsumerAction::Join | ConsumerAction::Leave) {
            let (name, seen_at) = (c.consumer.as_str().into(), self.lease_now);
            self.named.insert(session, Named { name, seen_at });
        }
        let (messages, next) = match c.action {
            ConsumerAction::Leave => return Ok(self.leave(id, known)),
            ConsumerAction::Join => (Vec::new(), None),
            ConsumerAction::Read { count, acknowledge } => {
                (self.read(id, session, count as usize, acknowledge), None)
            }
            ConsumerAction::Reread { from, count } => {
                (self.reread(id, session, from, count as usize), None)
            }
            ConsumerAction::Claim(ref claim) => self.claim(id, session, claim),
        };
        let is_needed = match c.action {
            ConsumerAction::Read { .. } | ConsumerAction::Claim(_) => {
                messages.iter().any(|m| m.body.is_some())
            }
            ConsumerAction::Reread { from, .. } => from < TimedOffset::MAX,
            ConsumerAction::Join | ConsumerAction::Leave => true,
        };
        let stays = is_needed || self.version < 5;
        if created && !stays {
            self.sessions.remove(&session);
            self.named.remove(&session);
        }
        Ok(Outcome::Held {
            created: created && stays,
            messages,
            next,
        })
    }

    pub(super) fn acknowledge_pending(&mut self, c: &AcknowledgePending) -> Answer {
        check_count("messages", c.messages.len())?;
        let id = self.need_group(&c.namespace, &c.stream, &c.group)?;
        let mut messages = 0;
        for at in &c.messages {
            if self.pending_at(id, *at).is_some() {
                self.reached("pending message acknowledged");
                self.acknowledge_named(id, at.offset);
                messages += 1;
            }
        }
        Ok(Outcome::Purged {
            messages,
            rest: None,
        })
    }

    pub(super) fn is_pending(&self, message: &Message) -> bool {
        message
            .holder()
            .is_some_and(|one| self.named.contains_key(&one))
    }

    fn pending_at(&self, id: QueueId, at: TimedOffset) -> Option<&Message> {
        let message = self.queues[&id].message(at.offset);
        message.filter(|m| m.timed_offset() == at && self.is_pending(m))
    }

    fn need_group(&self, namespace: &str, stream: &str, group: &str) -> Result<QueueId, Rejection> {
        self.need_named_stream(namespace, stream)?;
        let queue = self.need_queue(namespace, &join_group(stream, group))?;
        queue.need_leases()?;
        Ok(queue.id)
    }

    fn leave(&mut self, id: QueueId, session: Option<SessionId>) -> Outcome {
        let held = session.map_or_else(Vec::new, |one| self.queues[&id].held_by(one));
        let part = &held[..held.len().min(limits::DELETED_PER_COMMAND_MAX)];
        for &offset in part {
            self.reached("pending message gone with its consumer");
            let is_cut = self.is_cut(id, offset);
            let tally = &mut self.queue_mut(id).tally;
            *if is_cut {
                &mut tally.cut
            } else {
                &mut tally.skipped
            } += 1;
            self.remove_pending(id, offset);
        }
        let (messages, bindings) = (part.len() as u64, 0);
        if part.len() < held.len() {
            self.reached("named consumer leaves in parts");
            return Outcome::PartlyDeleted { messages, bindings };
        }
        if let Some(session) = session {
            self.forget_session(session, SessionEnd::Closed);
        }
        Outcome::Deleted { messages, bindings }
    }

    fn read(
        &mut self,
        id: QueueId,
        session: SessionId,
        count: usize,
        acknowledge: bool,
    ) -> Vec<Located> {
        let (mut read, client) = (Vec::new(), None);
        while read.len() < count && self.queues[&id].is_receivable() {
            let grants = self.unbounded_turn(
                id,
                count - read.len(),
                Recipient::Session { session, client },
            );
            if grants.is_empty() {
                break;
            }
            self.reached(match read.is_empty() {
                true => "read by name",
                false => "read by name in several turns",
            });
            read.extend(self.granted(id, &grants).iter().map(|m| m.located()));
            for grant in grants.iter().filter(|_| acknowledge) {
                self.acknowledge_named(id, grant.first_offset);
            }
        }
        read
    }

    fn reread(
        &mut self,
        id: QueueId,
        session: SessionId,
        from: TimedOffset,
        count: usize,
    ) -> Vec<Located> {
        let own = self.queues[&id].messages.iter();
        let own = own.filter(|m| m.holder() == Some(session) && m.timed_offset() >= from);
        let own: Vec<Located> = own.take(count).map(|m| self.shown(id, m)).collect();
        for message in own.iter().filter(|m| m.body.is_some()) {
            self.reached("pending message read again");
            self.lease_anew(id, message.at.offset, session, (0, Deliveries::OneMore));
        }
        own
    }

    fn claim(
        &mut self,
        id: QueueId,
        session: SessionId,
        c: &Claim,
    ) -> (Vec<Located>, Option<TimedOffset>) {
        let (from, count) = match c.among {
            Among::From { from, count } => (from, count as usize),
            Among::Messages(ref all) => {
                let claimed = all
                    .iter()
                    .filter_map(|at| self.claim_one(id, *at, session, c));
                return (claimed.collect(), None);
            }
        };
        let leased = self.queues[&id].messages.iter().filter(|m| m.is_leased());
        let leased: Vec<TimedOffset> = leased
            .map(Message::timed_offset)
            .filter(|at| *at >= from)
            .collect();
        let mut claimed = Vec::new();
        for (looked_at, at) in leased.into_iter().enumerate() {
            if claimed.len() == count || looked_at == 10 * count {
                self.reached("claim that leaves a rest");
                return (claimed, Some(at));
            }
            claimed.extend(self.claim_one(id, at, session, c));
        }
        (claimed, None)
    }

    fn claim_one(
        &mut self,
        id: QueueId,
        at: TimedOffset,
        session: SessionId,
        c: &Claim,
    ) -> Option<Located> {
        let message = self.pending_at(id, at)?;
        let shown = self.shown(id, message);
        let idle_ms = self.lease_now.0 - message.granted_at.unwrap_or_default().0;
        if shown.body.is_none() {
            let is_cut = self.is_cut(id, at.offset);
            self.reached(match is_cut {
                true => "claim meets a cut message",
                false => "claim meets a deleted message",
            });
            let tally = &mut self.queue_mut(id).tally;
            *if is_cut {
                &mut tally.cut
            } else {
                &mut tally.expired
            } += 1;
            self.remove_pending(id, at.offset);
        } else if idle_ms >= c.idle_ms_min {
            self.reached("claimed");
            self.lease_anew(id, at.offset, session, (c.idle_ms, c.deliveries));
        } else {
            return None;
        }
        Some(shown)
    }

    fn lease_anew(
        &mut self,
        id: QueueId,
        offset: Offset,
        session: SessionId,
        (idle_ms, deliveries): (u64, Deliveries),
    ) {
        let before = self.queue_mut(id).message_mut(offset).deliveries;
        let delivery_count = match deliveries {
            Deliveries::OneMore => before.saturating_add(1),
            Deliveries::Same => before,
            Deliveries::Exactly(count) => count.max(1),
        };
        if self.version >= RELEASE_0_5_0 && delivery_count > before {
            self.count_failure(id, offset, FailureKind::LeaseExpired, &None);
        }
        let now = self.lease_now;
        let queue = self.queue_mut(id);
        queue.tally.granted += 1;
        queue.tally.redelivered += 1;
        queue.last_fence += 1;
        let fence = Fence(queue.last_fence);
        let message = queue.message_mut(offset);
        let (deadline, holder) = (now.plus_ms(limits::LEASE_MS_MAX), Some(session));
        (message.deliveries, message.fence) = (delivery_count, Some(fence));
        (message.has_uncounted_delivery, message.nacks) = (true, 0);
        message.phase = Phase::Leased { deadline, holder };
        message.granted_at = Some(LeaseTime(now.0.saturating_sub(idle_ms))).filter(|at| at.0 > 0);
        self.hold_on(id, offset);
        let to = Recipient::Session {
            session,
            client: None,
        };
        self.trace(id, offset, Happened::Delivered { delivery_count, to });
    }

    /// A message of a group as the answers show it.
    fn shown(&self, id: QueueId, message: &Message) -> Located {
        let is_gone = self.is_cut(id, message.offset) || self.is_deleted(id, message.offset);
        let body = (!is_gone).then_some(message.body);
        Located {
            body,
            ..message.located()
        }
    }

    fn acknowledge_named(&mut self, id: QueueId, offset: Offset) {
        self.trace(id, offset, Happened::Acknowledged);
        self.queue_mut(id).tally.acknowledged += 1;
        self.remove_pending(id, offset);
    }

    fn remove_pending(&mut self, id: QueueId, offset: Offset) {
        let holder = self.queue_mut(id).take(offset).holder();
        self.end_lease(id, holder);
    }
}

fn check(c: &AsConsumer) -> Result<(), Rejection> {
    // Unlike other names, it may have the reserved prefix.
    let has_controls = c.consumer.chars().any(char::is_control);
    check_length("consumer", if has_controls { "" } else { &c.consumer })?;
    match c.action {
        ConsumerAction::Join | ConsumerAction::Leave => Ok(()),
        ConsumerAction::Read { count, .. }
        | ConsumerAction::Reread { count, .. }
        | ConsumerAction::Claim(Claim {
            among: Among::From { count, .. },
            ..
        }) => check_count("count", count as usize),
        ConsumerAction::Claim(Claim {
            among: Among::Messages(ref all),
            ..
        }) => check_count("messages", all.len()),
    }
}

fn passive_session(queue: QueueId) -> Session {
    Session {
        queue,
        owner: Owner::default(),
        grace: None,
        in_order: false,
        prefetch: 0,
        prefetch_bytes: None,
        key_prefetch: 1,
        is_full: false,
        priority: 0,
        lease_ms: Some(limits::LEASE_MS_MAX),
        renewed: None,
        lapsed: None,
        client: None,
        user: UserId::ANONYMOUS,
        mode: SessionMode {
            passive: true,
            ..SessionMode::default()
        },
    }
}
