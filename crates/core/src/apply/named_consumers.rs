//! `AsConsumer` and `AcknowledgePending`. The tests are in `stories/named_consumers.rs`.

use alloc::sync::Arc;
use alloc::vec::Vec;

use super::trim::counted;
use super::{Answer, check_client_name, check_places};
use crate::command::{AcknowledgePending, Among, AsConsumer, ConsumerAction};
use crate::context::session::Session;
use crate::data::cap::Cap;
use crate::data::event::SessionEnd;
use crate::data::group_name::join_group;
use crate::data::id::{Owner, Position, QueueId, SessionId, UserId};
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::places::{Located, TimedOffset};
use crate::data::row::{Alone, Named, SessionRow};
use crate::data::session_mode::SessionMode;
use crate::data::version::CONSUMER_NAMES;
use crate::state::State;

impl State {
    pub(super) fn as_consumer(&mut self, at: Position, command: &AsConsumer) -> Answer {
        check_action(command)?;
        let id = self.find_group(&command.namespace, &command.stream, &command.group)?;
        let known = self.queues.get(&id);
        let known = known.and_then(|queue| queue.group.named(&command.consumer));
        let session = match (known, &command.action) {
            (_, ConsumerAction::Leave) => return Ok(self.leave(id, known)),
            (Some(session), _) => session,
            (None, _) => self.add_named(at, id, command)?,
        };
        self.use_group(id);
        let (queue, context) = self.change(id).ok_or(Rejection::SessionNotFound)?;
        let (messages, next) = match &command.action {
            ConsumerAction::Join | ConsumerAction::Leave => (Vec::new(), None),
            &ConsumerAction::Read { count, acknowledge } => {
                (queue.read_as(session, count, acknowledge, context), None)
            }
            &ConsumerAction::Reread { from, count } => {
                (queue.reread(session, from, count, context), None)
            }
            ConsumerAction::Claim(claim) => queue.claim(session, claim, context),
        };
        let is_taken_back = known.is_none()
            && context.has(CONSUMER_NAMES)
            && !needs_name(&command.action, &messages);
        let counts = &mut context.session_counts;
        if is_taken_back {
            if let Some(gone) = context.sessions.remove(&session) {
                queue.group.remove_session(session, &gone.row);
                counts.remove(&queue.namespace, session, &gone.row);
            }
        } else if command.action != ConsumerAction::Join
            && let Some(seen) = context.sessions.get_mut(&session)
        {
            // A named consumer gets leases only here. `ConsumerGroup::note_end` notes when it has lost the last one.
            counts.set_idle(session, &seen.row, false);
            if let Some(named) = &mut seen.row.named {
                named.seen_at = context.lease_now;
            }
            counts.set_idle(session, &seen.row, seen.held == 0);
        }
        let created = known.is_none() && !is_taken_back;
        if created {
            self.forget_an_idle_name(session);
        }
        Ok(Outcome::Held {
            created,
            messages,
            next,
        })
    }

    pub(super) fn acknowledge_pending(&mut self, command: &AcknowledgePending) -> Answer {
        check_places("messages", command.messages.len())?;
        let id = self.find_group(&command.namespace, &command.stream, &command.group)?;
        let (queue, context) = self.change(id).ok_or(Rejection::SessionNotFound)?;
        Ok(counted(
            queue.acknowledge_pending(&command.messages, context),
        ))
    }

    /// Idle names make room, so only the others count as used.
    pub(super) fn check_room_for_names(
        &self,
        namespace: &str,
        more: usize,
    ) -> Result<(), Rejection> {
        let counts = &self.context.session_counts;
        let busy = counts
            .names
            .total()
            .saturating_sub(counts.idle_names.len() as u64);
        self.check_fit(Cap::ConsumerNames, busy, more, || {
            counts.names.of(namespace)
        })
    }

    /// Makes up for a new name that exceeds the cap.
    fn forget_an_idle_name(&mut self, new: SessionId) {
        let counts = &self.context.session_counts;
        if !self.has(CONSUMER_NAMES) || counts.names.total() <= Cap::ConsumerNames.max() {
            return;
        }
        let oldest = counts
            .idle_names
            .iter()
            .map(|(_, id)| *id)
            .find(|id| *id != new);
        if let Some(oldest) = oldest {
            self.end_session(oldest, SessionEnd::Closed, true);
        }
    }

    fn find_group(&self, namespace: &str, stream: &str, group: &str) -> Result<QueueId, Rejection> {
        self.find_kept(namespace, stream)?;
        self.of_group_type(
            self.find_queue(namespace, &join_group(stream, group))?,
            false,
        )
    }

    fn use_group(&mut self, id: QueueId) {
        if let Some((queue, context)) = self.change(id) {
            queue.note_use(context);
        }
        self.cut_for_group(id);
    }

    fn add_named(
        &mut self,
        at: Position,
        queue: QueueId,
        command: &AsConsumer,
    ) -> Result<SessionId, Rejection> {
        let id = SessionId((u128::from(at.index) << 32) + u128::from(at.place));
        if self.context.sessions.get(&id).is_some() {
            let (what, limit) = (Cap::Sessions.name(), Cap::Sessions.max());
            return Err(Rejection::TooMany { what, limit });
        }
        if !self.has(CONSUMER_NAMES) {
            self.check_session_count(&command.namespace)?;
        } else if !self.context.is_admitted {
            self.check_room_for_names(&command.namespace, 1)?;
        }
        let row = SessionRow {
            queue,
            owner: Owner::default(),
            prefetch: 0,
            key_prefetch: 1,
            prefetch_bytes: None,
            priority: 0,
            lease_ms: Some(limits::LEASE_MS_MAX),
            turn: None,
            grace_until: None,
            renewal: None,
            lapse: None,
            alone: Alone::No,
            client: None,
            left_in_order: false,
            user: UserId::ANONYMOUS,
            mode: SessionMode {
                passive: true,
                ..SessionMode::default()
            },
            named: Some(Named {
                name: Arc::from(command.consumer.as_str()),
                seen_at: self.context.lease_now,
            }),
        };
        if let Some((queue, context)) = self.change(queue) {
            queue.group.add_session(id, &row);
            context.session_counts.add(&queue.namespace, id, &row);
            context.sessions.insert(id, Session::new(row));
        }
        Ok(id)
    }

    fn leave(&mut self, id: QueueId, session: Option<SessionId>) -> Outcome {
        self.use_group(id);
        let (mut messages, bindings) = (0, 0);
        if let Some(session) = session
            && let Some((queue, context)) = self.change(id)
        {
            let has_more;
            (messages, has_more) = queue.skip_pending(session, context);
            if has_more {
                return Outcome::PartlyDeleted { messages, bindings };
            }
            self.end_session(session, SessionEnd::Closed, true);
        }
        Outcome::Deleted { messages, bindings }
    }
}

/// Whether an action with this answer creates its consumer in Redis 7.0.
fn needs_name(action: &ConsumerAction, messages: &[Located]) -> bool {
    match action {
        ConsumerAction::Join | ConsumerAction::Leave => true,
        ConsumerAction::Reread { from, .. } => *from != TimedOffset::MAX,
        ConsumerAction::Read { .. } | ConsumerAction::Claim(_) => {
            messages.iter().any(|it| it.body.is_some())
        }
    }
}

fn check_action(command: &AsConsumer) -> Result<(), Rejection> {
    check_client_name("consumer", &command.consumer)?;
    match &command.action {
        ConsumerAction::Join | ConsumerAction::Leave => Ok(()),
        ConsumerAction::Read { count, .. } | ConsumerAction::Reread { count, .. } => {
            check_places("count", *count as usize)
        }
        ConsumerAction::Claim(claim) => match &claim.among {
            Among::Messages(messages) => check_places("messages", messages.len()),
            Among::From { count, .. } => check_places("count", *count as usize),
        },
    }
}
