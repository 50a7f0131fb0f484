//! Keeps back the commands that would do harm because their client has left.
//!
//! A pop would take messages that nobody gets. A deletion that comes late would remove what was pushed since, at another node. Redis has
//! neither problem after a pause, since no other server went on without it. Pushes and acks always run.

use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use ticketrail_broker::{Action, GroupAction, Operation};
use ticketrail_core::command::ConsumerAction;
use tokio::time::{Instant, sleep};

use crate::limits::{AFTER_STALL, PULSE_EVERY, STALL_MIN};

/// What a command needs of its client, from the least to the most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Risk {
    None,
    /// It must not run long after its client has left.
    Deletion,
    /// It must not run once its client has left.
    Pop,
}

impl Risk {
    /// The risk of operations that are performed all or not at all.
    pub(super) fn of<'a>(operations: impl IntoIterator<Item = &'a Operation>) -> Self {
        let (mut risk, mut reads) = (Self::None, false);
        for Operation { action, .. } in operations {
            reads |= matches!(action, Action::ReadList { .. } | Action::ReadStream { .. });
            risk = risk.max(Self::of_action(action));
        }
        // `LRANGE` and `LTRIM` in a transaction are a pop.
        match risk {
            Self::Deletion if reads => Self::Pop,
            risk => risk,
        }
    }

    fn of_action(action: &Action) -> Self {
        match action {
            Action::Pop { .. } => Self::Pop,
            Action::Delete
            | Action::ExpireNow
            | Action::Expire { after: Some(_), .. }
            | Action::TrimList { .. }
            | Action::Remove(_)
            | Action::TrimStream { .. }
            | Action::DeleteFromStream(_) => Self::Deletion,
            Action::Group { action, .. } => match action {
                GroupAction::Delete | GroupAction::Seek(_) => Self::Deletion,
                GroupAction::As { action, .. } => match action {
                    ConsumerAction::Join => Self::None,
                    ConsumerAction::Leave => Self::Deletion,
                    _ => Self::Pop,
                },
                _ => Self::None,
            },
            _ => Self::None,
        }
    }
}

/// Notices that this node has stood still.
#[derive(Debug, Default)]
pub(super) struct Pulse(Mutex<Beats>);

#[derive(Debug, Default)]
struct Beats {
    last: Option<Instant>,
    /// When the last stall ended.
    thawed: Option<Instant>,
}

impl Pulse {
    /// Never ends.
    pub(super) async fn run(&self) {
        loop {
            self.beat();
            sleep(PULSE_EVERY).await;
        }
    }

    /// Returns when the last stall ended. A connection may run before [`Self::run`] does after a stall, so it beats, too.
    fn beat(&self) -> Option<Instant> {
        let mut beats = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let now = Instant::now();
        if beats
            .last
            .replace(now)
            .is_some_and(|last| now - last > STALL_MIN)
        {
            beats.thawed = Some(now);
        }
        beats.thawed
    }
}

/// Whether a connection's client is still there.
pub(super) struct Presence {
    pulse: Arc<Pulse>,
    /// When this node saw that it had left.
    left_at: OnceLock<Instant>,
}

impl Presence {
    pub(super) fn new(pulse: &Arc<Pulse>) -> Arc<Self> {
        Arc::new(Self {
            pulse: Arc::clone(pulse),
            left_at: OnceLock::new(),
        })
    }

    pub(super) fn note_left(&self) {
        self.left_at.get_or_init(Instant::now);
    }

    /// The highest risk of the commands that may still run, if they have waited `since` then.
    pub(super) fn risk_max(&self, since: Instant) -> Risk {
        let Some(&left_at) = self.left_at.get() else {
            return Risk::Pop;
        };
        // The client may have left at any time during a stall.
        let is_after_stall = self
            .pulse
            .beat()
            .is_some_and(|at| left_at < at + AFTER_STALL);
        match is_after_stall || since.elapsed() > STALL_MIN {
            true => Risk::None,
            false => Risk::Deletion,
        }
    }
}
