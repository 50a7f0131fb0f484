//! The sessions of a queue, and which of them count as consumers.

use crate::data::id::SessionId;
use crate::data::row::SessionRow;
use crate::data::session_mode::SessionMode;
use crate::group::ConsumerGroup;

impl ConsumerGroup {
    /// Whether a new session of this mode may join the queue's consumers.
    pub(crate) fn admits(&self, mode: SessionMode) -> bool {
        mode.passive || self.consumers == 0 || !(mode.sole || self.has_sole)
    }

    pub(crate) fn add_session(&mut self, id: SessionId, row: &SessionRow) {
        self.sessions.insert(id);
        if !row.mode.passive {
            self.consumers += 1;
            self.has_sole = row.mode.sole;
        }
        if let (Some(named), Some(cursor)) = (&row.named, &mut self.cursor) {
            cursor.named.insert(named.name.clone(), id);
        }
    }

    pub(crate) fn remove_session(&mut self, id: SessionId, row: &SessionRow) {
        self.sessions.remove(&id);
        if !row.mode.passive {
            self.remove_consumer(id);
        }
        if let (Some(named), Some(cursor)) = (&row.named, &mut self.cursor) {
            cursor.named.remove(&named.name);
        }
    }

    /// The session of the named consumer with this name.
    pub(crate) fn named(&self, name: &str) -> Option<SessionId> {
        self.cursor.as_ref()?.named.get(name).copied()
    }

    /// Notes that a consumer has ended or turned passive.
    pub(crate) fn remove_consumer(&mut self, id: SessionId) {
        self.consumers = self.consumers.saturating_sub(1);
        self.has_sole = false;
        if self.active.as_deref() == Some(&id) {
            self.active = None;
            self.became_ready = true;
        }
    }
}
