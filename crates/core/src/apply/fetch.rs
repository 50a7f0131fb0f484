//! `Fetch`.

use super::{Answer, check};
use crate::command::Fetch;
use crate::context::ApplyContext;
use crate::data::id::SessionId;
use crate::data::limits;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::row::Alone;
use crate::queue::Queue;
use crate::queue::credit::Credit;
use crate::state::State;

impl State {
    pub(super) fn fetch(&mut self, command: &Fetch) -> Answer {
        let session = self.connected_session(command.session, command.owner)?;
        let has_room = session.held < u64::from(limits::PREFETCH_MAX);
        check(has_room, "session", "hold fewer than 65,536 messages")?;
        let id = session.row.queue;
        self.cut_for_group(id);
        let (queue, context) = self.change(id).ok_or(Rejection::SessionNotFound)?;
        queue.note_use(context);
        let granted = queue.is_receivable(context)
            && queue.ready_count(&context.messages) > 0
            && !queue.is_behind(context)
            && queue.has_grantable(context)
            && deliver_one(queue, command.session, context).is_some();
        let ready = queue.ready_count(&context.messages);
        Ok(Outcome::Fetched { granted, ready })
    }
}

fn deliver_one(queue: &mut Queue, id: SessionId, context: &mut ApplyContext) -> Option<()> {
    let session = context.sessions.get(&id)?;
    let mut credit = Credit::for_one_more(queue.group.begin_receive(), session);
    let (row, becomes_full) = (session.row.clone(), session.credit() == 1);
    let deadline = queue.deadline_for(id, &row, context);
    let grant = queue.grant_front(&mut credit, deadline, Some(id), context)?;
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
