//! The schedules of a cluster, with indexes by which an idle schedule costs no work.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use core::ops::Bound::{Excluded, Unbounded};

use super::State;
use crate::collections::tally::Tally;
use crate::collections::tracked::Tracked;
use crate::data::id::WallTime;
use crate::data::outcome::Rejection;
use crate::data::schedule::{ScheduleName, ScheduleRow};

/// All schedules.
#[derive(Default)]
pub(crate) struct Schedules {
    pub(crate) rows: Tracked<ScheduleName, Box<ScheduleRow>>,
    /// The schedules that are not paused, by their next occurrence.
    due: BTreeSet<(WallTime, ScheduleName)>,
    /// The schedules whose last attempt to publish failed.
    failing: BTreeSet<ScheduleName>,
    paused: usize,
    /// The bytes of all their messages.
    pub(crate) message_bytes: Tally,
}

impl Schedules {
    /// Adds or replaces a schedule.
    pub(crate) fn put(&mut self, name: &ScheduleName, row: Box<ScheduleRow>) {
        self.index(name, &row);
        self.rows.insert(name.clone(), row);
    }

    /// Removes a schedule. To change one, take it and put it back.
    pub(crate) fn take(&mut self, name: &ScheduleName) -> Option<Box<ScheduleRow>> {
        let row = self.rows.remove(name)?;
        if let Some(due) = row.due() {
            self.due.remove(&(due, name.clone()));
        }
        self.failing.remove(name);
        self.paused -= usize::from(row.paused);
        self.message_bytes
            .take(&name.namespace, row.settings.message.len());
        Some(row)
    }

    /// Loads a stored row. Returns false if the name is taken.
    pub(crate) fn load(&mut self, name: ScheduleName, row: Box<ScheduleRow>) -> bool {
        self.index(&name, &row);
        self.rows.load(name, row)
    }

    fn index(&mut self, name: &ScheduleName, row: &ScheduleRow) {
        self.due.extend(row.due().map(|due| (due, name.clone())));
        self.failing.extend(row.failure().map(|_| name.clone()));
        self.paused += usize::from(row.paused);
        self.message_bytes
            .add(&name.namespace, row.settings.message.len());
    }
}

impl State {
    /// Finds a schedule by its name.
    ///
    /// # Errors
    /// `NamespaceNotFound`; `ScheduleNotFound`.
    pub fn schedule(&self, name: &ScheduleName) -> Result<&ScheduleRow, Rejection> {
        self.find_namespace(&name.namespace)?;
        let row = self.schedules.rows.get(name).map(Box::as_ref);
        row.ok_or_else(|| Rejection::ScheduleNotFound {
            schedule: name.clone(),
        })
    }

    /// The schedules of a namespace whose names come after `after`, by name. An empty `after` lists all.
    pub fn schedules<'a>(
        &'a self,
        namespace: &'a str,
        after: &str,
    ) -> impl Iterator<Item = (&'a ScheduleName, &'a ScheduleRow)> + use<'a> {
        let from = Excluded(ScheduleName::new(namespace, after));
        let rows = self.schedules.rows.range((from, Unbounded));
        let rows = rows.take_while(move |(name, _)| &*name.namespace == namespace);
        rows.map(|(name, row)| (name, &**row))
    }

    /// The schedules that are not paused, with their next occurrences, the earliest first.
    pub fn schedules_by_time(&self) -> impl Iterator<Item = &(WallTime, ScheduleName)> {
        self.schedules.due.iter()
    }

    /// The schedules that have a [`ScheduleRow::failure`], by name.
    pub fn failing_schedules(&self) -> impl ExactSizeIterator<Item = &ScheduleName> {
        self.schedules.failing.iter()
    }

    /// Returns (the number of all schedules, the number of paused ones).
    #[must_use]
    pub fn schedule_counts(&self) -> (usize, usize) {
        (self.schedules.rows.len(), self.schedules.paused)
    }

    /// Adds `more` (negative for removals) to a namespace's count of schedules. Returns false if there is no such namespace.
    pub(crate) fn count_schedules(&mut self, namespace: &str, more: i64) -> bool {
        let namespace = self.namespaces.get_unmarked(namespace);
        namespace.is_some_and(|namespace| {
            namespace.schedules = namespace.schedules.saturating_add_signed(more);
            true
        })
    }
}
