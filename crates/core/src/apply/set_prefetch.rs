//! `SetPrefetch`.

use super::{Answer, check};
use crate::command::SetPrefetch;
use crate::context::session::Session;
use crate::data::id::{Owner, SessionId};
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::version::PRIORITIES;
use crate::state::State;

impl State {
    pub(super) fn set_prefetch(&mut self, command: &SetPrefetch) -> Answer {
        check(
            command.prefetch <= limits::PREFETCH_MAX,
            "prefetch",
            "be 0 to 65,536",
        )?;
        check_prefetch_bytes(command.prefetch_bytes)?;
        let row = self
            .connected_session(command.session, command.owner)?
            .row
            .clone();
        let prefetch_bytes = command.prefetch_bytes.filter(|_| self.has(PRIORITIES));
        if let Some((queue, context)) = self.change(row.queue) {
            let (id, prefetch) = (command.session, command.prefetch);
            if command.passive
                && !row.mode.passive
                && let Some(session) = context.sessions.get_mut(&id)
            {
                session.row.mode.passive = true;
                queue.group.remove_consumer(id);
                queue.note_departure(row.mode, context);
            }
            queue.set_prefetch(id, prefetch, prefetch_bytes, context);
        }
        Ok(Outcome::Done)
    }

    /// Finds a session that `owner` serves now.
    pub(super) fn connected_session(
        &self,
        id: SessionId,
        owner: Owner,
    ) -> Result<&Session, Rejection> {
        let there = self.context.sessions.get(&id);
        there
            .filter(|session| session.connected() && session.is_served_by(owner))
            .ok_or(Rejection::SessionNotFound)
    }
}

pub(super) fn check_prefetch_bytes(bytes: Option<u64>) -> Result<(), Rejection> {
    check(bytes != Some(0), "prefetch_bytes", "be at least 1")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::stories::script::*;
    use crate::*;
    use std::vec;

    fn prefetch(prefetch: u32) -> Command {
        Command::SetPrefetch(SetPrefetch {
            session: SessionId(1),
            owner: owner(1),
            prefetch,
            prefetch_bytes: None,
            passive: false,
        })
    }

    #[test]
    fn lets_more_in_or_nothing_more() {
        let mut script = Script::with_queues(&["q"]);
        script.run(attach("q", 1, 1));
        script.run(publish("q", 4));
        assert_eq!(script.run(prefetch(3)), Outcome::Done);
        assert_eq!(script.events, vec!["s1 gets 1-2@2 x1"]);
        script.run(prefetch(0));
        script.settle(vec![range(0, 3, 1, crate::command::SettleKind::Ack)]);
        assert_eq!(script.counts("q"), [1, 0, 0, 0]);
        script.run(prefetch(1));
        assert_eq!(script.events, vec!["s1 gets 3@4 x1"]);
    }

    #[test]
    fn needs_the_connection_that_serves_the_session() {
        let mut script = Script::with_queues(&["q"]);
        assert_eq!(script.refused(prefetch(1)), Rejection::SessionNotFound);
        script.run(attach("q", 1, 1));
        let rejection = script.refused(prefetch(limits::PREFETCH_MAX + 1));
        assert!(matches!(
            rejection,
            Rejection::InvalidField {
                field: "prefetch",
                ..
            }
        ));
        script.run(detach(1, false));
        assert_eq!(script.refused(prefetch(1)), Rejection::SessionNotFound);
    }
}
