//! Commands that wait for their outcome, keyed by their correlation number.

use std::collections::BTreeMap;
use std::sync::Arc;

use ticketrail_core::{Outcome, Position, State};
use tokio::sync::oneshot;

use super::witness::Witness;

/// How a command that was handed to the log ended, as far as this node can know.
#[derive(Debug)]
pub(crate) enum Answer {
    /// The command was applied.
    Applied(AppliedCommand),
    /// The command was not applied and never will be: it was refused before it was proposed, or the leader's term ended
    /// without committing it.
    Lost,
    /// The outcome is unknown: a snapshot replaced entries that may have contained the command.
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AppliedCommand {
    pub(crate) position: Position,
    pub(crate) outcome: Outcome,
}

/// The commands that wait for their outcome. A waiter is only removed with an answer, or when its call no longer waits.
#[derive(Default)]
pub(crate) struct Waiters {
    by_correlation: BTreeMap<u64, Waiter>,
    /// Term of the last applied entry.
    applied_term: u64,
}

struct Waiter {
    stage: Stage,
    answer: oneshot::Sender<Answer>,
    /// Set if the command is the last of several that stay together.
    witness: Option<Arc<dyn Witness>>,
}

/// Where a waiting command is.
enum Stage {
    /// Still queued on this node, so certainly not proposed.
    Queued,
    /// Handed to the leader of this term.
    Handed { term: u64 },
}

impl Waiters {
    pub(crate) fn len(&self) -> usize {
        self.by_correlation.len()
    }

    /// Adds a waiter for a command that has not been sent to the leader yet.
    pub(crate) fn wait(
        &mut self,
        correlation: u64,
        witness: Option<Arc<dyn Witness>>,
    ) -> oneshot::Receiver<Answer> {
        let (answer, receiver) = oneshot::channel();
        let stage = Stage::Queued;
        let waiter = Waiter {
            stage,
            answer,
            witness,
        };
        self.by_correlation.insert(correlation, waiter);
        receiver
    }

    pub(crate) fn witness(&self, correlation: u64) -> Option<&Arc<dyn Witness>> {
        self.by_correlation.get(&correlation)?.witness.as_ref()
    }

    /// Answers a command that was applied. `outcomes` are those of its entry up to its own.
    pub(crate) fn complete(
        &mut self,
        correlation: u64,
        index: u64,
        outcomes: &[Outcome],
        state: &State,
    ) {
        let Some(waiter) = self.by_correlation.remove(&correlation) else {
            return;
        };
        let place = outcomes.len() - 1;
        if let Some(witness) = &waiter.witness {
            witness.applied(
                state,
                &outcomes[outcomes.len().saturating_sub(witness.commands())..],
            );
        }
        let position = Position {
            index,
            place: place as u32,
        };
        let outcome = outcomes[place].clone();
        let _ = waiter
            .answer
            .send(Answer::Applied(AppliedCommand { position, outcome }));
    }

    /// Removes a waiter. Returns `true` if its command had not been sent to the leader yet.
    pub(crate) fn give_up(&mut self, correlation: u64) -> bool {
        let waiter = self.by_correlation.remove(&correlation);
        waiter.is_some_and(|waiter| matches!(waiter.stage, Stage::Queued))
    }

    /// Records that a command is about to be sent to the leader of `term`. Returns `false` if it must not be sent: either its call no longer
    /// waits, or that term has ended, in which case the call gets `Answer::Lost`.
    pub(crate) fn hand_over(&mut self, correlation: u64, term: u64) -> bool {
        let is_withdrawn = self.witness(correlation).is_some_and(|it| !it.is_wanted());
        if self.applied_term > term || is_withdrawn {
            self.answer(correlation, Answer::Lost);
            return false;
        }
        let waiter = self.by_correlation.get_mut(&correlation);
        waiter
            .map(|waiter| waiter.stage = Stage::Handed { term })
            .is_some()
    }

    /// Sends the answer to the waiter with this correlation number, if it is still waiting.
    pub(crate) fn answer(&mut self, correlation: u64, answer: Answer) {
        if let Some(waiter) = self.by_correlation.remove(&correlation) {
            // An error means that the call ended meanwhile: nobody to tell.
            let _ = waiter.answer.send(answer);
        }
    }

    /// Records that an entry of `term` was applied. Terms only grow along the log, so commands still waiting from older terms are lost.
    pub(crate) fn applied(&mut self, term: u64) {
        if term > self.applied_term {
            self.applied_term = term;
            self.end(|handed| handed < term, || Answer::Lost);
        }
    }

    /// Records a snapshot that ends in `term`. It may contain commands that were handed over up to that term, so their outcome is unknown.
    /// All other commands keep waiting.
    pub(crate) fn replaced(&mut self, term: u64) {
        self.applied_term = self.applied_term.max(term);
        self.end(|handed| handed <= term, || Answer::Unknown);
    }

    /// Answers the waiters whose commands went to a leader in a term for which `is_over` is true.
    fn end(&mut self, is_over: impl Fn(u64) -> bool, answer: impl Fn() -> Answer) {
        let over =
            |waiter: &Waiter| matches!(waiter.stage, Stage::Handed { term } if is_over(term));
        let waiters = self.by_correlation.iter();
        let ended: Vec<u64> = waiters
            .filter(|(_, waiter)| over(waiter))
            .map(|(correlation, _)| *correlation)
            .collect();
        for correlation in ended {
            self.answer(correlation, answer());
        }
    }
}
