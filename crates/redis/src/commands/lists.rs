//! Pushes, pops and reads of lists.

use std::time::Duration;

use bytes::Bytes;
use ticketrail_broker::{Action, Answer, FoundMessages, Operation, Wanted};
use ticketrail_core::End;
use ticketrail_proto::v1;

use super::arguments::{Arguments, timeout};
use super::plan::{Answers, Parsed, Plan, Step, Wait, on};
use crate::error::Error;
use crate::limits::ELEMENTS_MAX;
use crate::reply::{Form, Reply};

pub(super) fn push(arguments: &mut Arguments<'_>, end: End, create: bool) -> Parsed {
    let name = arguments.name()?;
    let message = |body: &Bytes| v1::Message {
        body: body.clone(),
        ..v1::Message::default()
    };
    let push = Action::Push {
        end: Some(end),
        messages: arguments.rest.iter().map(message).collect(),
        create,
        trim: None,
    };
    Plan::step(vec![on(name, push)], move |answers| {
        match answers.answer() {
            Ok(Answer::Pushed { length, .. }) => Ok(Reply::count(length)),
            Ok(_) => Err(Error::WRONG_ANSWER),
            Err(error) if error.is_missing_key() && !create => Ok(Reply::Integer(0)),
            Err(error) => Err(error),
        }
    })
}

pub(super) fn pop(arguments: &mut Arguments<'_>, end: End) -> Parsed {
    let names = arguments.names(1)?;
    let count = match arguments.rest.len() {
        0 => return Plan::step(vec![pop_from(&names, end, 1, None)], one_element),
        1 => arguments.at_least(0, "value is out of range, must be positive")?,
        _ => return Err(Error::arity(arguments.command)),
    };
    if count == 0 {
        return Plan::step(summarize(&names), |answers| {
            Ok(match answers.length(false)? {
                0 => Reply::NullArray,
                _ => Reply::array([]),
            })
        });
    }
    Plan::step(vec![pop_from(&names, end, count, None)], |answers| {
        let all = |(_, messages)| Reply::all(Some(messages), Form::Element);
        Ok(popped(answers)?.map_or(Reply::NullArray, all))
    })
}

pub(super) fn blocking_pop(arguments: &mut Arguments<'_>, end: End) -> Parsed {
    let names = arguments.names(arguments.rest.len() - 1)?;
    let timeout = seconds(arguments.word()?)?;
    let attempt = named_pop(pop_from(&names, end, 1, None), Reply::first);
    block(arguments, attempt, names, timeout)
}

pub(super) fn pop_many(arguments: &mut Arguments<'_>, blocks: bool) -> Parsed {
    let timeout = blocks.then(|| arguments.word()).transpose()?;
    let lists = arguments.at_least(1, "numkeys should be greater than 0")?;
    let names = arguments.names(lists as usize)?;
    let end = end(arguments)?;
    let count = match arguments.option("count", 1) {
        true => arguments.at_least(1, "count should be greater than 0")?,
        false => 1,
    };
    arguments.end()?;
    let attempt = named_pop(pop_from(&names, end, count, None), Reply::all);
    match timeout {
        Some(timeout) => block(arguments, attempt, names, seconds(timeout)?),
        None => Ok(Plan::Step(attempt)),
    }
}

/// `LMOVE`, or with `ends` given `RPOPLPUSH`. Their blocking forms have one more argument.
pub(super) fn move_one(arguments: &mut Arguments<'_>, ends: Option<(End, End)>) -> Parsed {
    let (names, target) = (arguments.names(1)?, arguments.name()?);
    let (from, to) = match ends {
        Some(ends) => ends,
        None => (end(arguments)?, end(arguments)?),
    };
    let pop = pop_from(&names, from, 1, Some((target, to)));
    let attempt = Step::new(vec![pop], one_element);
    match arguments.rest {
        [timeout] => block(arguments, attempt, names, seconds(timeout)?),
        _ => Ok(Plan::Step(attempt)),
    }
}

pub(super) fn range(arguments: &mut Arguments<'_>) -> Parsed {
    let (name, start, stop) = name_and_places(arguments)?;
    let read = on(name, Action::ReadList { start, stop });
    Plan::step(vec![read], |answers| {
        Ok(Reply::all(answers.messages()?, Form::Element))
    })
}

pub(super) fn index(arguments: &mut Arguments<'_>) -> Parsed {
    let (name, start) = (arguments.name()?, arguments.integer()?);
    let read = on(name, Action::ReadList { start, stop: start });
    Plan::step(vec![read], |answers| {
        Ok(Reply::first(answers.messages()?, Form::Element))
    })
}

pub(super) fn trim(arguments: &mut Arguments<'_>) -> Parsed {
    let (name, start, stop) = name_and_places(arguments)?;
    let trim = on(name, Action::TrimList { start, stop });
    Plan::step(vec![trim], |answers| answers.count().map(|_| Reply::OK))
}

pub(super) fn change_in_the_middle(arguments: &mut Arguments<'_>) -> Parsed {
    Err(Error::unsupported(format_args!(
        "{} is not supported: a list is a queue here, which cannot be changed in the middle; use LREM, and push the new element",
        arguments.command.to_uppercase()
    )))
}

fn name_and_places(arguments: &mut Arguments<'_>) -> Result<(String, i64, i64), Error> {
    let name = arguments.name()?;
    Ok((name, arguments.integer()?, arguments.integer()?))
}

fn end(arguments: &mut Arguments<'_>) -> Result<End, Error> {
    match () {
        () if arguments.flag("left") => Ok(End::Left),
        () if arguments.flag("right") => Ok(End::Right),
        () => Err(Error::SYNTAX),
    }
}

fn seconds(word: &[u8]) -> Result<Option<Duration>, Error> {
    let seconds = str::from_utf8(word).ok().and_then(|it| it.parse().ok());
    match seconds.map(|seconds: f64| (seconds * 1e3).ceil()) {
        Some(ms) if ms < i64::MAX as f64 => timeout(ms as i64),
        // Redis says so, since its number overflows.
        Some(ms) if !ms.is_nan() => timeout(-1),
        _ => Err(Error::invalid("timeout is not a float or out of range")),
    }
}

fn pop_from(names: &[String], end: End, count: i64, to: Option<(String, End)>) -> Operation {
    let (first, others) = names.split_first().expect("each pop names a list");
    let pop = Action::Pop {
        others: others.to_vec(),
        end,
        count: count.min(ELEMENTS_MAX.into()) as u32,
        to,
    };
    on(first, pop)
}

fn summarize(names: &[String]) -> Vec<Operation> {
    names.iter().map(|it| on(it, Action::Summarize)).collect()
}

/// A pop whose reply begins with the name of the list.
fn named_pop(pop: Operation, elements: fn(Option<FoundMessages>, Form) -> Reply) -> Step {
    Step::new(vec![pop], move |answers| {
        Ok(popped(answers)?.map_or(Reply::NullArray, |(name, found)| {
            Reply::array([Reply::text(name), elements(Some(found), Form::Element)])
        }))
    })
}

fn one_element(answers: &mut Answers) -> Result<Reply, Error> {
    let messages = popped(answers)?.map(|(_, messages)| messages);
    Ok(Reply::first(messages, Form::Element))
}

/// The list and its elements, if there were any.
fn popped(answers: &mut Answers) -> Result<Option<(String, FoundMessages)>, Error> {
    match answers.found()? {
        Some(Answer::Popped { name, messages }) => {
            Ok((!messages.located().is_empty()).then_some((name, messages)))
        }
        Some(_) => Err(Error::WRONG_ANSWER),
        None => Ok(None),
    }
}

fn block(
    arguments: &Arguments<'_>,
    attempt: Step,
    names: Vec<String>,
    timeout: Option<Duration>,
) -> Parsed {
    if arguments.is_queued {
        return Ok(Plan::Step(attempt));
    }
    let lists = names.len();
    let probe = Step::new(summarize(&names), move |answers| {
        for _ in 0..lists {
            match answers.length(false) {
                // A pop does not need the right to watch, and the wait checks its own.
                Err(error) if error.is_denial() => {}
                length => _ = length?,
            }
        }
        Ok(Reply::NullArray)
    });
    Ok(Plan::Wait(Box::new(Wait {
        attempt,
        probe: Some(probe),
        wanted: names.into_iter().map(Wanted::Element).collect(),
        timeout,
    })))
}
