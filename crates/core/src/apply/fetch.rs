//! `Fetch`.

use super::{Answer, check};
use crate::command::Fetch;
use crate::context::ApplyContext;
use crate::data::id::{Offset, SessionId};
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::Alone;
use crate::group::turns::Turn;
use crate::queue::Queue;
use crate::queue::credit::Credit;
use crate::state::State;

impl State {
    pub(super) fn fetch(&mut self, command: &Fetch) -> Answer {
        let session = self.connected_session(command.session, command.owner)?;
        let (id, offsets) = (session.row.queue, &command.offsets);
        let key = session.row.mode.key;
        let has_room = session.held + offsets.len().max(1) as u64 <= limits::PREFETCH_MAX.into();
        check(has_room, "session", "hold fewer than 65,536 messages")?;
        let is_group = self.queues.get(&id).is_some_and(|it| it.is_group());
        let most = if is_group {
            0
        } else {
            limits::FETCH_OFFSETS_MAX
        };
        let must = "be at most 256, and none for a group";
        check(offsets.len() <= most, "offsets", must)?;
        self.cut_for_group(id);
        let (queue, context) = self.change(id).ok_or(Rejection::SessionNotFound)?;
        queue.note_use(context);
        let mut granted = false;
        let named = offsets.iter().copied().map(Some);
        for at in named.chain(offsets.is_empty().then_some(None)) {
            let may_get = match key {
                Some(key) => {
                    at.is_some_and(|at| queue.is_next_of(key, at))
                        && queue.grants_by_offset(context)
                }
                None => {
                    queue.is_receivable(context)
                        && queue.ready_count(&context.messages) > 0
                        && !queue.is_behind(context)
                        && queue.has_grantable(context)
                        && at.is_none_or(|at| queue.is_grantable(at))
                }
            };
            granted |= may_get && deliver_one(queue, command.session, at, context).is_some();
        }
        let ready = queue.ready_count(&context.messages);
        Ok(Outcome::Fetched { granted, ready })
    }
}

/// Delivers the message `at` an offset, or else the next one.
fn deliver_one(
    queue: &mut Queue,
    id: SessionId,
    at: Option<Offset>,
    context: &mut ApplyContext,
) -> Option<()> {
    let session = context.sessions.get(&id)?;
    let turn = match at {
        Some(_) => Turn::OUT_OF_ORDER,
        None => queue.group.begin_receive(),
    };
    let mut credit = Credit::for_one_more(turn, session);
    let (row, becomes_full) = (session.row.clone(), session.credit() == 1);
    let deadline = queue.deadline_for(id, &row, context);
    let grant = match at {
        Some(at) => queue.grant_at(at, &mut credit, deadline, Some(id), context)?,
        None => queue.grant_front(&mut credit, deadline, Some(id), context)?,
    };
    queue.deliver(id, &row, grant, &credit, context);
    if becomes_full {
        queue.group.leave_line(id, context);
    }
    // Only a session's latest lease can hold it up, and that is now this one.
    if row.alone == Alone::Holds {
        queue.group.end_alone(id, context);
    }
    Some(())
}
