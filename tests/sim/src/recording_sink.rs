//! What a node's replica tells its broker, heard by the history first.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use ticketrail_core::State;
use ticketrail_raft::{AppliedEntry, AppliedSink, Observer, Origin, Replaced};

use super::history::History;

/// Hears what one life of a node applies, before its broker does.
pub(crate) struct RecordingSink {
    pub(crate) node: u64,
    pub(crate) history: Arc<History>,
    pub(crate) broker: Arc<dyn AppliedSink>,
    pub(crate) last: Mutex<Option<u64>>,
    /// Where the last snapshot ends that was installed.
    pub(crate) installed: Arc<AtomicU64>,
}

impl AppliedSink for RecordingSink {
    fn observer(&self, origins: &[Option<Origin>]) -> Option<Observer> {
        self.broker.observer(origins)
    }

    fn applied(&self, state: &State, applied: AppliedEntry<'_>) {
        let last = {
            let mut last = self.last.lock().expect("no panic under this lock");
            last.replace(applied.index)
        };
        if last.is_some_and(|last| last + 1 != applied.index) {
            let what = format!("n{} applied {} after {last:?}", self.node, applied.index);
            self.history.violation(what);
        }
        self.history.applied(self.node, state, &applied);
        self.broker.applied(state, applied);
    }

    fn polls(&self) -> bool {
        self.broker.polls()
    }

    fn replaced(&self, state: &State, replaced: Replaced) {
        *self.last.lock().expect("no panic under this lock") = Some(replaced.index);
        self.installed.store(replaced.index, Ordering::Relaxed);
        self.history.installed(self.node, state, replaced);
        self.broker.replaced(state, replaced);
    }
}
