//! The sessions of a queue, and which of them count as consumers.

use crate::data::id::SessionId;
use crate::data::session_mode::SessionMode;
use crate::group::ConsumerGroup;

impl ConsumerGroup {
    /// Whether a new session of this mode may join the queue's consumers.
    pub(crate) fn admits(&self, mode: SessionMode) -> bool {
        mode.passive || self.consumers == 0 || !(mode.sole || self.has_sole)
    }

    pub(crate) fn add_session(&mut self, id: SessionId, mode: SessionMode) {
        self.sessions.insert(id);
        if !mode.passive {
            self.consumers += 1;
            self.has_sole = mode.sole;
        }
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
