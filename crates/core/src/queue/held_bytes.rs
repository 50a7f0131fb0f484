//! How many bytes a consumer holds. They are counted only for those that may hold so many.
//!
//! A consumer that has no room for the next message leaves the line in its turn, so that it holds nobody up, and comes back when
//! something that it holds ends.

use alloc::vec::Vec;

use crate::context::ApplyContext;
use crate::data::id::SessionId;
use crate::delivery::session::Session;
use crate::queue::Queue;
use crate::state::State;

impl State {
    /// Counts what consumers hold, for a state out of its rows.
    pub(crate) fn count_held_bytes(&mut self) {
        let sessions = self.context.sessions.iter();
        let bound = sessions.filter(|(_, session)| session.row.prefetch_bytes.is_some());
        let held: Vec<(SessionId, u128)> = bound
            .filter_map(|(id, session)| {
                let queue = self.queues.get(&session.row.queue)?;
                Some((*id, queue.bytes_held(session)))
            })
            .collect();
        for (id, bytes) in held {
            if let Some(session) = self.context.sessions.get_unmarked(&id) {
                session.held_bytes = bytes;
            }
        }
    }
}

impl Queue {
    /// Whether a consumer in line may hold the message that is next, too.
    pub(crate) fn next_fits(&self, id: SessionId, alone: bool, context: &ApplyContext) -> bool {
        let session = context.sessions.get(&id);
        let Some(session) = session.filter(|session| session.held > 0) else {
            return true;
        };
        let (Some(most), Some(next)) = (session.row.prefetch_bytes, self.group.ready.next(alone))
        else {
            return true;
        };
        session.held_bytes + self.messages.bytes_of(next.first, 1) <= u128::from(most)
    }

    /// Bytes of all that a consumer holds.
    pub(crate) fn bytes_held(&self, session: &Session) -> u128 {
        let leases = session.leases.iter();
        let leases = leases.filter_map(|first| Some((*first, self.group.leases.get(first)?)));
        leases
            .map(|(first, lease)| self.messages.bytes_of(first, lease.count))
            .sum()
    }
}
