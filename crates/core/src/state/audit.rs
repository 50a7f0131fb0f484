//! The rows of the audit log. [`crate::Entry::acts`] describes how they are created.

use alloc::boxed::Box;

use crate::data::audit::{Act, AuditRow};
use crate::data::id::WallTime;
use crate::data::limits::AUDIT_ROWS_MAX;
use crate::data::version::USERS;
use crate::state::State;

impl State {
    /// The audit rows numbered below `before_number`, newest first. Pass `u64::MAX` to get all.
    pub fn audit(&self, before_number: u64) -> impl Iterator<Item = &AuditRow> {
        let before = |number: u64| self.audit.last_in(..number).map(|(_, row)| &**row);
        core::iter::successors(before(before_number), move |row| before(row.number))
    }

    /// The oldest row that is kept. Older ones were dropped unless its number is 1.
    #[must_use]
    pub fn oldest_audit(&self) -> Option<&AuditRow> {
        self.audit.first().map(|(_, row)| &**row)
    }

    /// Records a restore, after [`Self::take_over`]. A restore has no log entry, and at `now` the state's clock is still that of the
    /// backup. A state from before the audit log gets no row.
    pub fn audit_restore(&mut self, act: &Act, now: WallTime) {
        if self.has(USERS) {
            self.add_to_audit_at(act, now.max(self.context.wall_now));
        }
    }

    pub(crate) fn add_to_audit(&mut self, act: &Act) {
        self.add_to_audit_at(act, self.context.wall_now);
    }

    fn add_to_audit_at(&mut self, act: &Act, time: WallTime) {
        // Derive the next number from the newest row. That row is never dropped, so no separate counter needs to be stored.
        let newest = self.audit.last_in(..).map_or(0, |(number, _)| *number);
        let row = AuditRow {
            number: newest.saturating_add(1),
            time,
            act: act.shortened(),
        };
        self.audit.insert(row.number, Box::new(row));
        if self.audit.len() > AUDIT_ROWS_MAX
            && let Some(oldest) = self.oldest_audit().map(|row| row.number)
        {
            self.audit.remove(&oldest);
        }
    }
}
