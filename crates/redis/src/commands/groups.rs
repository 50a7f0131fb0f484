//! `XGROUP`, and the parts of `XINFO` that are about groups.

use ticketrail_broker::{Action, Answer, ConsumerSummary, GroupAction, GroupSummary, Operation};
use ticketrail_core::command::ConsumerAction;
use ticketrail_core::{StreamPosition, TimedOffset};
use ticketrail_proto::error::Reason;

use super::arguments::Arguments;
use super::ids;
use super::plan::{Answers, Parsed, Plan, on};
use super::streams::NO_KEY;
use crate::error::Error;
use crate::reply::Reply;

const KEY_REQUIRED: Error = Error::fixed(
    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty \
     stream automatically.",
    Reason::QueueNotFound,
);
const GROUP_EXISTS: Error = Error::fixed(
    "BUSYGROUP Consumer Group name already exists",
    Reason::AlreadyExists,
);

/// The names of a consumer group and its stream.
#[derive(Clone)]
pub(super) struct Group {
    pub(super) stream: String,
    pub(super) name: String,
}

impl Group {
    pub(super) fn take(arguments: &mut Arguments<'_>) -> Result<Self, Error> {
        let (stream, name) = (arguments.name()?, arguments.name()?);
        Ok(Self { stream, name })
    }

    pub(super) fn on(&self, action: GroupAction) -> Operation {
        let group = self.name.clone();
        on(&self.stream, Action::Group { group, action })
    }

    pub(super) fn acting(&self, consumer: impl Into<String>, action: ConsumerAction) -> Operation {
        let consumer = consumer.into();
        self.on(GroupAction::As { consumer, action })
    }

    /// The next answer, for a command that has one error for a missing stream and a missing group. `detail` ends that error.
    pub(super) fn answer(&self, answers: &mut Answers, detail: &str) -> Result<Answer, Error> {
        let Self { stream, name } = self;
        match answers.answer() {
            Err(error) if error.is_missing_key() || error.is(Reason::GroupNotFound) => Err(error
                .reworded(format!(
                    "NOGROUP No such key '{stream}' or consumer group '{name}'{detail}"
                ))),
            answer => answer,
        }
    }

    /// The next answer, for a command that has another error for a missing stream.
    fn answer_or(&self, answers: &mut Answers, no_stream: Error) -> Result<Answer, Error> {
        let Self { stream, name } = self;
        match answers.found() {
            Err(error) if error.is(Reason::GroupNotFound) => Err(error.reworded(format!(
                "NOGROUP No such consumer group '{name}' for key name '{stream}'"
            ))),
            found => found?.ok_or(no_stream),
        }
    }
}

pub(super) fn create(arguments: &mut Arguments<'_>) -> Parsed {
    let (group, start) = (Group::take(arguments)?, arguments.word()?);
    let makes_stream = arguments.flag("mkstream");
    end_without_entries_read(arguments)?;
    let mut operations = vec![group.on(GroupAction::Create(position(start, ids::exact)?))];
    if makes_stream {
        let create = Action::Push {
            end: None,
            messages: Vec::new(),
            create: true,
            trim: None,
        };
        operations.insert(0, on(&group.stream, create));
    }
    Plan::step(operations, move |answers| {
        if makes_stream {
            answers.answer()?;
        }
        match group.answer_or(answers, KEY_REQUIRED)? {
            Answer::Count(0) => Err(GROUP_EXISTS),
            _ => Ok(Reply::OK),
        }
    })
}

pub(super) fn seek(arguments: &mut Arguments<'_>) -> Parsed {
    let (group, to) = (Group::take(arguments)?, arguments.word()?);
    end_without_entries_read(arguments)?;
    let seek = group.on(GroupAction::Seek(position(to, ids::place)?));
    Plan::step(vec![seek], move |answers| {
        group.answer_or(answers, KEY_REQUIRED).map(|_| Reply::OK)
    })
}

pub(super) fn destroy(arguments: &mut Arguments<'_>) -> Parsed {
    let delete = Group::take(arguments)?.on(GroupAction::Delete);
    Plan::step(vec![delete], |answers| match answers.found() {
        Err(error) if error.is(Reason::GroupNotFound) => Ok(Reply::Integer(0)),
        found => found?.map(|_| Reply::Integer(1)).ok_or(KEY_REQUIRED),
    })
}

pub(super) fn create_consumer(arguments: &mut Arguments<'_>) -> Parsed {
    change_consumer(arguments, ConsumerAction::Join)
}

pub(super) fn delete_consumer(arguments: &mut Arguments<'_>) -> Parsed {
    change_consumer(arguments, ConsumerAction::Leave)
}

pub(super) fn list(arguments: &mut Arguments<'_>) -> Parsed {
    let list = on(arguments.name()?, Action::ListGroups);
    Plan::step(vec![list], |answers| {
        match answers.found()?.ok_or(NO_KEY)? {
            Answer::Groups(groups) => Ok(Reply::array(groups.into_iter().map(group_reply))),
            _ => Err(Error::WRONG_ANSWER),
        }
    })
}

pub(super) fn list_consumers(arguments: &mut Arguments<'_>) -> Parsed {
    let group = Group::take(arguments)?;
    Plan::step(vec![group.on(GroupAction::ListConsumers)], move |answers| {
        let Answer::Consumers { consumers, .. } = group.answer_or(answers, NO_KEY)? else {
            return Err(Error::WRONG_ANSWER);
        };
        Ok(Reply::array(consumers.into_iter().map(consumer_reply)))
    })
}

fn change_consumer(arguments: &mut Arguments<'_>, action: ConsumerAction) -> Parsed {
    let group = Group::take(arguments)?;
    let change = group.acting(arguments.name()?, action);
    Plan::step(vec![change], move |answers| {
        match group.answer_or(answers, KEY_REQUIRED)? {
            Answer::Held { created, .. } => Ok(Reply::Integer(created.into())),
            Answer::Count(pending) => Ok(Reply::count(pending)),
            _ => Err(Error::WRONG_ANSWER),
        }
    })
}

/// The position of a group that has delivered everything up to this id.
fn position(
    word: &[u8],
    parse: fn(&[u8]) -> Result<TimedOffset, Error>,
) -> Result<StreamPosition, Error> {
    match word {
        b"$" => Ok(StreamPosition::Latest),
        id => Ok(StreamPosition::From(ids::after(parse(id)?))),
    }
}

fn end_without_entries_read(arguments: &mut Arguments<'_>) -> Result<(), Error> {
    if arguments.option("entriesread", 1) {
        return Err(Error::unsupported(
            "ENTRIESREAD is not supported: a group's lag is always known here; leave it out",
        ));
    }
    arguments.end_of_subcommand()
}

fn group_reply(group: GroupSummary) -> Reply {
    let last = group.last_delivered;
    let read = last.map_or(Reply::Null, |last| Reply::count(last.offset.0 + 1));
    Reply::Map(vec![
        ("name", Reply::text(group.name)),
        ("consumers", Reply::count(group.consumers)),
        ("pending", Reply::count(group.pending)),
        ("last-delivered-id", Reply::Id(last.unwrap_or(ids::FIRST))),
        ("entries-read", read),
        ("lag", Reply::count(group.ready)),
    ])
}

fn consumer_reply(consumer: ConsumerSummary) -> Reply {
    Reply::Map(vec![
        ("name", Reply::text(consumer.name)),
        ("pending", Reply::count(consumer.pending)),
        ("idle", Reply::count(consumer.idle.as_millis() as u64)),
    ])
}
