//! The commands on a stream's entries that need no group and do not block.

use std::ops::RangeInclusive;

use ticketrail_broker::{Action, Answer, Operation};
use ticketrail_core::TimedOffset;
use ticketrail_core::command::Keep;
use ticketrail_proto::error::Reason;

use super::arguments::Arguments;
use super::ids;
use super::plan::{Parsed, Plan, on};
use crate::entry;
use crate::error::Error;
use crate::reply::{Form, Reply};

pub(super) const NO_KEY: Error = Error::fixed("ERR no such key", Reason::QueueNotFound);

pub(super) fn add(arguments: &mut Arguments<'_>) -> Parsed {
    let name = arguments.name()?;
    let (mut create, mut trimming) = (true, Trimming::default());
    loop {
        if arguments.flag("nomkstream") {
            create = false;
        } else if !trimming.take(arguments)? {
            break;
        }
    }
    let own_id = match arguments.rest.split_off_first().map(|id| &id[..]) {
        None | Some(b"*") => None,
        Some(id) => Some((ids::exact(id.strip_suffix(b"-*").unwrap_or(id))?, id)),
    };
    let (trim, fields) = (trimming.finish()?, arguments.rest);
    if fields.is_empty() || !fields.len().is_multiple_of(2) {
        return Err(Error::arity("xadd"));
    }
    match own_id {
        Some((ids::FIRST, id)) if !id.ends_with(b"*") => {
            let sentence = "The ID specified in XADD must be greater than 0-0";
            return Err(Error::invalid(sentence));
        }
        Some((_, b"0-1")) if create && fields.iter().all(|it| it.is_empty()) => {
            return create_empty(name);
        }
        Some(_) => return Err(own_ids("an ID other than `*`")),
        None => {}
    }
    let push = Action::Push {
        end: None,
        messages: vec![entry::to_message(fields)?],
        create,
        trim,
    };
    Plan::step(vec![on(name, push)], move |answers| {
        match answers.answer() {
            Ok(Answer::Pushed { first, .. }) => Ok(Reply::Id(first)),
            Ok(_) => Err(Error::WRONG_ANSWER),
            Err(error) if error.is_missing_key() && !create => Ok(Reply::Null),
            Err(error) => Err(error),
        }
    })
}

/// walrus creates a stream by adding the entry `0-1` without any content, and deletes that at once.
fn create_empty(name: String) -> Parsed {
    let push = Action::Push {
        end: None,
        messages: Vec::new(),
        create: true,
        trim: None,
    };
    Plan::step(vec![on(name, push)], |answers| match answers.answer()? {
        Answer::Pushed { first, .. } if first.offset.0 == 0 => {
            Ok(Reply::Id(ids::after(ids::FIRST)))
        }
        _ => Err(Error::invalid(
            "The ID specified in XADD is equal or smaller than the target stream top item",
        )),
    })
}

pub(super) fn set_id(_: &mut Arguments<'_>) -> Parsed {
    Err(own_ids("XSETID"))
}

pub(super) fn trim(arguments: &mut Arguments<'_>) -> Parsed {
    let (name, mut trimming) = (arguments.name()?, Trimming::default());
    while trimming.take(arguments)? {}
    arguments.end()?;
    let (keep, limit) = trimming.finish()?.ok_or(Error::SYNTAX)?;
    Plan::count(vec![on(name, Action::TrimStream { keep, limit })])
}

pub(super) fn delete(arguments: &mut Arguments<'_>) -> Parsed {
    let name = arguments.name()?;
    let delete = Action::DeleteFromStream(ids::all_exact(arguments.rest)?);
    Plan::count(vec![on(name, delete)])
}

pub(super) fn range(arguments: &mut Arguments<'_>, is_reversed: bool) -> Parsed {
    let (name, from, to) = (arguments.name()?, arguments.word()?, arguments.word()?);
    let range = match is_reversed {
        true => ids::range(to, from)?,
        false => ids::range(from, to)?,
    };
    let mut count = None;
    while arguments.option("count", 1) {
        count = Some(arguments.integer()?.max(0) as u64);
    }
    arguments.end()?;
    if count == Some(0) {
        return Plan::step(vec![read(name, ids::NONE, false, Some(1))], |answers| {
            let exists = answers.messages()?;
            Ok(exists.map_or(Reply::array([]), |_| Reply::NullArray))
        });
    }
    Plan::step(vec![read(name, range, is_reversed, count)], |answers| {
        Ok(Reply::all(answers.messages()?, Form::Entry))
    })
}

/// `XINFO STREAM`. Clients need all of Redis's fields, so those that mean nothing here are there, with zeros.
pub(super) fn describe(arguments: &mut Arguments<'_>) -> Parsed {
    let name = arguments.name()?;
    if arguments.flag("full") {
        return Err(Error::unsupported(
            "XINFO STREAM FULL is not supported; use XINFO GROUPS, XPENDING and XRANGE",
        ));
    }
    arguments.end_of_subcommand()?;
    let one = |is_reversed| read(&name, ids::ALL, is_reversed, Some(1));
    let operations = vec![on(&name, Action::Summarize), one(false), one(true)];
    Plan::step(operations, |answers| {
        let summary = answers.summary()?.ok_or(NO_KEY)?;
        let stream = summary.stream.ok_or(Error::WRONG_TYPE)?;
        let (first, last) = (answers.messages()?, answers.messages()?);
        let first_id = first.as_ref().and_then(|it| Some(it.located().first()?.at));
        let id = |id: Option<TimedOffset>| Reply::Id(id.unwrap_or(ids::FIRST));
        Ok(Reply::Map(vec![
            ("length", Reply::count(summary.length)),
            ("radix-tree-keys", Reply::Integer(0)),
            ("radix-tree-nodes", Reply::Integer(0)),
            ("last-generated-id", id(stream.last)),
            ("max-deleted-entry-id", id(None)),
            ("entries-added", Reply::count(stream.added)),
            ("recorded-first-entry-id", id(first_id)),
            ("groups", Reply::count(stream.groups)),
            ("first-entry", Reply::first(first, Form::Entry)),
            ("last-entry", Reply::first(last, Form::Entry)),
        ]))
    })
}

pub(super) fn read(
    name: impl Into<String>,
    range: RangeInclusive<TimedOffset>,
    is_reversed: bool,
    count: Option<u64>,
) -> Operation {
    let read = Action::ReadStream {
        range,
        is_reversed,
        count,
    };
    on(name, read)
}

fn own_ids(what: &str) -> Error {
    Error::unsupported(format_args!(
        "{what} is not supported: an entry's ID is its time and offset here; add entries with `*`, and put your own ID into a field"
    ))
}

/// The options with which `XADD` and `XTRIM` cut a stream.
#[derive(Default)]
struct Trimming {
    keep: Option<Keep>,
    /// `~` allows a trim to cut less. Ours are always exact, so it only allows `LIMIT`.
    is_approximate: bool,
    limit: Option<u64>,
}

impl Trimming {
    /// Takes the next option, if it is one of these.
    fn take(&mut self, arguments: &mut Arguments<'_>) -> Result<bool, Error> {
        if arguments.option("limit", 1) {
            self.limit = Some(not_negative(arguments, "LIMIT")?);
            return Ok(true);
        }
        let by_length = arguments.option("maxlen", 1);
        if !by_length && !arguments.option("minid", 1) {
            return Ok(false);
        }
        if self.keep.is_some() {
            return Err(Error::invalid(
                "syntax error, MAXLEN and MINID options at the same time are not compatible",
            ));
        }
        self.is_approximate = !arguments.option("=", 1) && arguments.option("~", 1);
        self.keep = Some(match by_length {
            true => Keep::Newest(not_negative(arguments, "MAXLEN")?),
            false => Keep::From(ids::exact(arguments.word()?)?),
        });
        Ok(true)
    }

    /// What stays, and how many entries may be cut.
    fn finish(&self) -> Result<Option<(Keep, u64)>, Error> {
        let lacks = match (self.keep, self.limit) {
            (None, Some(1..)) => "specifying a trimming strategy",
            (_, Some(_)) if !self.is_approximate => "the special ~ option",
            (keep, limit) => {
                let limit = limit.filter(|limit| *limit > 0).unwrap_or(u64::MAX);
                return Ok(keep.map(|keep| (keep, limit)));
            }
        };
        Err(Error::invalid(format_args!(
            "syntax error, LIMIT cannot be used without {lacks}"
        )))
    }
}

fn not_negative(arguments: &mut Arguments<'_>, option: &str) -> Result<u64, Error> {
    u64::try_from(arguments.integer()?)
        .map_err(|_| Error::invalid(format_args!("The {option} argument must be >= 0.")))
}
