//! What a command is parsed into.

use std::time::Duration;
use std::vec;

use ticketrail_broker::{
    Action, Answer, FoundMessages, GroupAction, Operation, Problem, Summary, Wanted,
};

use super::{Change, Scan, Search};
use crate::error::Error;
use crate::reply::Reply;

pub(crate) type Parsed = Result<Plan, Error>;
pub(crate) type Outcome = Result<Answer, Problem>;
type Finish = Box<dyn Fn(&mut Answers) -> Result<Reply, Error> + Send + Sync>;
type Continue = Box<dyn FnOnce(&mut Answers) -> Parsed + Send + Sync>;

/// How a command is performed. A transaction can have only steps and searches.
pub(crate) enum Plan {
    /// Together with its neighbours. Nearly all commands are this.
    Step(Step),
    /// Again and again, until it finds a message.
    Wait(Box<Wait>),
    /// After these operations, which end their entry, and whose answers decide the rest.
    After(Vec<Operation>, Continue),
    Search(Search),
    Scan(Scan),
    /// By deleting what pushes have created in these databases.
    Flush(Vec<u8>),
    Change(Box<Change>),
    Control(Control),
}

/// The commands that are not queued in a transaction.
#[derive(Clone, Copy)]
pub(crate) enum Control {
    Multi,
    Exec,
    Discard,
    Reset,
    Quit,
}

/// Operations, possibly none, and the way from their answers to a reply.
pub(crate) struct Step {
    pub(crate) operations: Vec<Operation>,
    finish: Finish,
}

/// A command that blocks.
pub(crate) struct Wait {
    /// Replies with a null while there is no message.
    pub(crate) attempt: Step,
    /// Takes the place of the first attempt if it is not the client's turn. It takes no message, but finds the same errors, and lets this
    /// node catch up. `None` if the attempt takes nothing either.
    pub(crate) probe: Option<Step>,
    pub(crate) wanted: Vec<Wanted>,
    /// `None` is for ever.
    pub(crate) timeout: Option<Duration>,
}

impl Plan {
    pub(super) fn step(
        operations: Vec<Operation>,
        finish: impl Fn(&mut Answers) -> Result<Reply, Error> + Send + Sync + 'static,
    ) -> Parsed {
        Ok(Self::Step(Step::new(operations, finish)))
    }

    /// A command that needs no operation. Its reply is made when it is written, so a pipeline holds only one at a time.
    pub(super) fn local(reply: impl Fn() -> Reply + Send + Sync + 'static) -> Parsed {
        Self::step(Vec::new(), move |_| Ok(reply()))
    }

    /// A command whose reply is the sum of its operations' counts.
    pub(super) fn count(operations: Vec<Operation>) -> Parsed {
        Ok(Self::Step(Step::count(operations)))
    }
}

impl Step {
    pub(super) fn new(
        operations: Vec<Operation>,
        finish: impl Fn(&mut Answers) -> Result<Reply, Error> + Send + Sync + 'static,
    ) -> Self {
        let finish = Box::new(finish);
        Self { operations, finish }
    }

    pub(super) fn count(operations: Vec<Operation>) -> Self {
        let length = operations.len();
        Self::new(operations, move |answers| {
            let counts = (0..length).map(|_| answers.count());
            counts.sum::<Result<_, _>>().map(Reply::count)
        })
    }

    /// Takes the answers of its operations, also those that the reply does not need.
    pub(crate) fn reply(&self, answers: &mut Answers) -> Result<Reply, Error> {
        let later = answers.0.len().saturating_sub(self.operations.len());
        let reply = (self.finish)(answers);
        while answers.0.len() > later {
            answers.0.next();
        }
        reply
    }
}

/// The answers of operations, in their order.
pub(crate) struct Answers(vec::IntoIter<Outcome>);

impl Answers {
    pub(crate) fn new(outcomes: Vec<Outcome>) -> Self {
        Self(outcomes.into_iter())
    }

    pub(crate) fn answer(&mut self) -> Result<Answer, Error> {
        Ok(self.0.next().ok_or(Error::WRONG_ANSWER)??)
    }

    /// `None` for a missing key, which most commands treat as an empty one.
    pub(crate) fn found(&mut self) -> Result<Option<Answer>, Error> {
        match self.answer() {
            Err(error) if error.is_missing_key() => Ok(None),
            answer => answer.map(Some),
        }
    }

    pub(crate) fn count(&mut self) -> Result<u64, Error> {
        match self.found()? {
            Some(Answer::Count(count)) => Ok(count),
            Some(_) => Err(Error::WRONG_ANSWER),
            None => Ok(0),
        }
    }

    pub(super) fn summary(&mut self) -> Result<Option<Summary>, Error> {
        match self.found()? {
            Some(Answer::Summary(summary)) => Ok(Some(summary)),
            Some(_) => Err(Error::WRONG_ANSWER),
            None => Ok(None),
        }
    }

    /// The length of a stream, or else of a list; 0 if it is missing.
    pub(super) fn length(&mut self, of_stream: bool) -> Result<u64, Error> {
        match self.summary()? {
            Some(summary) if summary.stream.is_some() != of_stream => Err(Error::WRONG_TYPE),
            summary => Ok(summary.map_or(0, |summary| summary.length)),
        }
    }

    pub(super) fn messages(&mut self) -> Result<Option<FoundMessages>, Error> {
        match self.found()? {
            Some(Answer::Messages(messages)) => Ok(Some(messages)),
            Some(_) => Err(Error::WRONG_ANSWER),
            None => Ok(None),
        }
    }
}

pub(super) fn on(name: impl Into<String>, action: Action) -> Operation {
    let name = name.into();
    Operation { name, action }
}

/// Whether an operation may change something.
pub(crate) fn writes(operation: &Operation) -> bool {
    !matches!(
        operation.action,
        Action::Summarize
            | Action::ReadList { .. }
            | Action::ReadStream { .. }
            | Action::ListGroups
            | Action::Group {
                action: GroupAction::ListConsumers | GroupAction::ListPending { .. },
                ..
            }
    )
}
