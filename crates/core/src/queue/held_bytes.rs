//! Tracks how many bytes each consumer holds, for consumers that have a byte limit.
//!
//! If the next message would exceed a consumer's limit, the consumer leaves the waiting line, so that it does not block others. It rejoins
//! when one of its leases ends.

use crate::context::ApplyContext;
use crate::context::session::Session;
use crate::data::id::{Offset, SessionId};
use crate::messages::store::MessageStore;
use crate::queue::Queue;

impl Queue {
    /// Whether the next ready message fits within the consumer's byte limit.
    pub(crate) fn next_fits(&self, id: SessionId, alone: bool, context: &ApplyContext) -> bool {
        let session = context.sessions.get(&id);
        let Some(session) = session.filter(|session| session.row.prefetch_bytes.is_some()) else {
            return true;
        };
        let next = self.group.ready.next(alone);
        next.is_none_or(|next| self.fits(session, next.first, &context.messages))
    }

    /// Whether the message at `at` fits within the session's byte limit. Any message fits if the session holds none.
    pub(super) fn fits(&self, session: &Session, at: Offset, store: &MessageStore) -> bool {
        let most = session.row.prefetch_bytes.filter(|_| session.held > 0);
        most.is_none_or(|most| {
            session.held_bytes + store[self.source].bytes_of(at, 1) <= u128::from(most)
        })
    }

    /// The total bytes of the messages leased to a session.
    pub(crate) fn bytes_held(&self, store: &MessageStore, session: &Session) -> u128 {
        let leases = session.leases.iter();
        let leases = leases.filter_map(|first| Some((*first, self.group.leases.get(first)?)));
        leases
            .map(|(first, lease)| store[self.source].bytes_of(first, lease.count))
            .sum()
    }

    /// Sets how much a connected consumer may hold from now on.
    pub(crate) fn set_prefetch(
        &mut self,
        id: SessionId,
        prefetch: u32,
        prefetch_bytes: Option<u64>,
        context: &mut ApplyContext,
    ) {
        let Some(session) = context.sessions.get_mut(&id) else {
            return;
        };
        session.row.prefetch = session.row.mode.prefetch(prefetch);
        let were_counted = session.row.prefetch_bytes.is_some();
        session.row.prefetch_bytes = prefetch_bytes;
        session.held_bytes = match prefetch_bytes {
            Some(_) if were_counted => session.held_bytes,
            Some(_) => self.bytes_held(&context.messages, session),
            None => 0,
        };
        let group = &mut self.group;
        if session.credit() == 0 {
            group.leave_line(id, context);
        }
        group.join_line(id, context);
    }
}
