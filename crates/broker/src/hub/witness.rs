//! How a call follows its commands that stay together, while their entry is applied.

use std::mem;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use ticketrail_core::{Outcome, State};
use ticketrail_raft::{Observer, Origin};

use super::Hub;
use super::lines::Ticket;
use crate::runtime::lock;

/// Follows several commands of one call. It is called with the state locked, and only for the attempt that is applied.
pub(crate) trait Witness: Send + Sync {
    /// The number of the commands.
    fn commands(&self) -> usize;

    /// Whether it needs [`Self::between`].
    fn reads(&self) -> bool {
        false
    }

    /// The waiter in whose turn the commands are sent.
    fn ticket(&self) -> Option<Ticket> {
        None
    }

    /// Whether the commands may still be sent to the leader. This one is called without the state.
    fn is_wanted(&self) -> bool {
        true
    }

    /// Sees the state after the first `done` commands, for each `done` from none to all.
    fn between(&self, _state: &State, _done: usize) {}

    /// Gets the outcomes, and the state after their entry.
    fn applied(&self, state: &State, outcomes: &[Outcome]);
}

/// A witness that only keeps the outcomes.
pub(crate) struct Outcomes {
    commands: usize,
    kept: Mutex<Vec<Outcome>>,
}

impl Outcomes {
    pub(crate) fn of(commands: usize) -> Self {
        let kept = Mutex::default();
        Self { commands, kept }
    }

    pub(crate) fn take(&self) -> Vec<Outcome> {
        mem::take(&mut lock(&self.kept))
    }
}

impl Witness for Outcomes {
    fn commands(&self) -> usize {
        self.commands
    }

    fn applied(&self, _: &State, outcomes: &[Outcome]) {
        *lock(&self.kept) = outcomes.to_vec();
    }
}

/// While this exists, the hub looks for witnesses that read. Otherwise an entry costs it one atomic load.
pub(crate) struct Observing<'a>(&'a AtomicUsize);

impl Drop for Observing<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Release);
    }
}

impl Hub {
    /// Call this before the commands of a witness that reads are sent.
    pub(crate) fn observe(&self) -> Observing<'_> {
        self.observing.fetch_add(1, Ordering::Release);
        Observing(&self.observing)
    }

    pub(super) fn observer_of(&self, origins: &[Option<Origin>]) -> Option<Observer> {
        if self.observing.load(Ordering::Acquire) == 0 {
            return None;
        }
        let waiters = lock(&self.waiters);
        let reading = self.own(origins).filter_map(|(last, correlation)| {
            let witness = waiters.witness(correlation).filter(|one| one.reads())?;
            let first = (last + 1).checked_sub(witness.commands())?;
            Some((first..=last + 1, Arc::clone(witness)))
        });
        let reading: Vec<_> = reading.collect();
        if reading.is_empty() {
            return None;
        }
        Some(Box::new(move |place, state| {
            let place = place as usize;
            // Two witnesses see the place where one call ends and the next begins.
            let over = reading.partition_point(|(places, _)| *places.end() < place);
            let rest = reading[over..].iter();
            for (places, witness) in rest.take_while(|(places, _)| places.contains(&place)) {
                witness.between(state, place - places.start());
            }
        }))
    }
}
