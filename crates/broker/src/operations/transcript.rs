//! Takes down what a call needs of its entry, while this node applies it: the reads between the commands, the outcomes, and the messages
//! that have left the state.

use std::ops::Range;
use std::sync::{Arc, Mutex};

use ticketrail_core::{Outcome, Rejection, State};

use super::found::FoundMessages;
use super::reads::Reader;
use super::types::{Action, Answer, GroupAction, IsWanted, Operation, Terms};
use crate::bodies::Bodies;
use crate::hub::lines::Ticket;
use crate::hub::witness::Witness;
use crate::runtime::lock;

/// An operation that has passed its checks.
pub(super) struct Step {
    pub(super) operation: Operation,
    /// Its commands, among those of the call.
    pub(super) commands: Range<usize>,
}

impl Step {
    /// Whether it reads the state before its commands. The commands for any queue say too little about lists.
    fn reads(&self) -> bool {
        match &self.operation.action {
            _ if self.commands.is_empty() => true,
            Action::Delete => true,
            Action::Group { action, .. } => {
                matches!(
                    action,
                    GroupAction::Create(_) | GroupAction::Delete | GroupAction::Seek(_)
                )
            }
            _ => false,
        }
    }
}

/// The witness of one call.
pub(super) struct Transcript {
    pub(super) steps: Vec<Step>,
    commands: usize,
    reads: bool,
    /// The source of messages that are taken, as opposed to browsed.
    bodies: Arc<Bodies>,
    ticket: Option<Ticket>,
    is_wanted: Option<IsWanted>,
    noted: Mutex<(Reader, Noted)>,
}

/// What has been taken down.
#[derive(Default)]
pub(super) struct Noted {
    /// For each step that has begun: what it has read, or the messages that it has taken.
    pub(super) answers: Vec<Option<Result<Answer, Rejection>>>,
    /// The outcome of each command.
    pub(super) outcomes: Vec<Outcome>,
}

impl Transcript {
    /// `commands` counts those of the steps, and any between them.
    pub(super) fn new(
        steps: Vec<Step>,
        commands: usize,
        reader: Reader,
        bodies: Arc<Bodies>,
        terms: &Terms<'_>,
    ) -> Self {
        Self {
            reads: steps.iter().any(Step::reads),
            steps,
            commands,
            bodies,
            ticket: terms.turn.map(|turn| turn.ticket),
            is_wanted: terms.is_wanted.clone(),
            noted: Mutex::new((reader, Noted::default())),
        }
    }

    pub(super) fn take(&self) -> Noted {
        std::mem::take(&mut lock(&self.noted).1)
    }

    /// The answer of a command that has taken messages, whose bodies may be dead by now.
    fn taken(&self, state: &State, operation: &Operation, outcome: &Outcome) -> Option<Answer> {
        let found = |messages| FoundMessages::new(&self.bodies, state, messages);
        match (outcome, &operation.action) {
            (Outcome::Popped { queue, messages }, Action::Pop { others, .. }) => {
                let other = (*queue as usize)
                    .checked_sub(1)
                    .and_then(|nth| others.get(nth));
                Some(Answer::Popped {
                    name: other.unwrap_or(&operation.name).clone(),
                    messages: found(messages),
                })
            }
            (
                Outcome::Held {
                    created,
                    messages,
                    next,
                },
                _,
            ) => Some(Answer::Held {
                created: *created,
                messages: found(messages),
                next: *next,
            }),
            _ => None,
        }
    }
}

impl Witness for Transcript {
    fn commands(&self) -> usize {
        self.commands
    }

    fn reads(&self) -> bool {
        self.reads
    }

    fn ticket(&self) -> Option<Ticket> {
        self.ticket
    }

    fn is_wanted(&self) -> bool {
        self.is_wanted.as_ref().is_none_or(|is_wanted| is_wanted())
    }

    fn between(&self, state: &State, done: usize) {
        let (reader, Noted { answers, .. }) = &mut *lock(&self.noted);
        while let Some(step) = self.steps.get(answers.len())
            && step.commands.start <= done
        {
            answers.push(step.reads().then(|| reader.read(state, &step.operation)));
        }
    }

    fn applied(&self, state: &State, outcomes: &[Outcome]) {
        let (_, noted) = &mut *lock(&self.noted);
        noted.answers.resize_with(self.steps.len(), || None);
        noted.outcomes = outcomes.to_vec();
        for (step, answer) in self.steps.iter().zip(&mut noted.answers) {
            if let Some([outcome]) = outcomes.get(step.commands.clone())
                && let Some(taken) = self.taken(state, &step.operation, outcome)
            {
                *answer = Some(Ok(taken));
            }
        }
    }
}
