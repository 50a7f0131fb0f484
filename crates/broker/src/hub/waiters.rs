//! Commands that wait for their outcome, by the number that they carry.

use std::collections::BTreeMap;

use ticketrail_core::{Outcome, Position};
use tokio::sync::oneshot;

/// How a command that was handed to the log ended, as far as this node can know.
#[derive(Debug)]
pub(crate) enum Answer {
    /// It was applied.
    Applied(AppliedCommand),
    /// It was not and never will be: it was refused before it was proposed, or its term ended
    /// without it.
    Lost,
    /// A snapshot took the place of entries that it may have been in.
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
}

/// Where a waiting command is.
enum Stage {
    /// In the route's queue: surely not proposed.
    Queued,
    /// Handed to the leader of this term.
    Handed { term: u64 },
}

impl Waiters {
    pub(crate) fn len(&self) -> usize {
        self.by_correlation.len()
    }

    /// Adds a waiter whose command is in the route's queue.
    pub(crate) fn wait(&mut self, correlation: u64) -> oneshot::Receiver<Answer> {
        let (answer, receiver) = oneshot::channel();
        let stage = Stage::Queued;
        let waiter = Waiter { stage, answer };
        self.by_correlation.insert(correlation, waiter);
        receiver
    }

    /// Removes a waiter. Returns whether the command was still in the route's queue.
    pub(crate) fn give_up(&mut self, correlation: u64) -> bool {
        let waiter = self.by_correlation.remove(&correlation);
        waiter.is_some_and(|waiter| matches!(waiter.stage, Stage::Queued))
    }

    /// The command is about to be handed to the leader of `term`; `false`: nobody waits, or that term
    /// is over here and it was answered so.
    pub(crate) fn hand_over(&mut self, correlation: u64, term: u64) -> bool {
        if self.applied_term > term {
            self.answer(correlation, Answer::Lost);
            return false;
        }
        let waiter = self.by_correlation.get_mut(&correlation);
        waiter
            .map(|waiter| waiter.stage = Stage::Handed { term })
            .is_some()
    }

    /// Answers one, if it still waits.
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
