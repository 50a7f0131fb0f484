//! The commands on a group's pending entries.

use std::time::Duration;

use ticketrail_broker::{Answer, ConsumerSummary, GroupAction, PendingMessage};
use ticketrail_core::TimedOffset;
use ticketrail_core::command::{Among, Claim, ConsumerAction, Deliveries};
use ticketrail_proto::error::Reason;

use super::arguments::{Arguments, now};
use super::groups::Group;
use super::ids;
use super::plan::{Parsed, Plan};
use crate::error::{Error, quoted};
use crate::limits::ELEMENTS_MAX;
use crate::reply::{Form, Reply};

/// The entries that `XAUTOCLAIM` takes without `COUNT`.
const CLAIMED_DEFAULT: i64 = 100;

pub(super) fn acknowledge(arguments: &mut Arguments<'_>) -> Parsed {
    let group = Group::take(arguments)?;
    let acknowledge = group.on(GroupAction::Acknowledge(ids::all_exact(arguments.rest)?));
    Plan::step(vec![acknowledge], |answers| match answers.count() {
        Err(error) if error.is(Reason::GroupNotFound) => Ok(Reply::Integer(0)),
        count => count.map(Reply::count),
    })
}

pub(super) fn pending(arguments: &mut Arguments<'_>) -> Parsed {
    let group = Group::take(arguments)?;
    if !arguments.has_more() {
        return summarize_pending(group);
    }
    let idle_ms = match arguments.option("idle", 2) {
        true => arguments.integer()?.max(0) as u64,
        false => 0,
    };
    let (first, last) = (arguments.word()?, arguments.word()?);
    let (count, range) = (arguments.integer()?, ids::range(first, last)?);
    let list = GroupAction::ListPending {
        range: if count > 0 { range } else { ids::NONE },
        consumer: arguments.has_more().then(|| arguments.name()).transpose()?,
        idle_min: Duration::from_millis(idle_ms),
        count: count.max(1) as u64,
    };
    arguments.end()?;
    Plan::step(vec![group.on(list)], move |answers| {
        match group.answer(answers, "")? {
            Answer::Pending(pending) => Ok(Reply::array(pending.into_iter().map(pending_reply))),
            _ => Err(Error::WRONG_ANSWER),
        }
    })
}

pub(super) fn claim(arguments: &mut Arguments<'_>) -> Parsed {
    let (group, consumer) = (Group::take(arguments)?, arguments.name()?);
    let number = |arguments: &mut Arguments<'_>, what: &str| {
        let invalid = |_| Error::invalid(format_args!("Invalid {what} argument for XCLAIM"));
        arguments.integer().map_err(invalid)
    };
    let idle_ms_min = number(arguments, "min-idle-time")?.max(0) as u64;
    let named = arguments.rest.iter().map_while(|id| ids::exact(id).ok());
    let mut named: Vec<_> = named.collect();
    arguments.words(named.len())?;
    if named.is_empty() {
        named.push(TimedOffset::MAX);
    }
    let (mut idle_ms, mut deliveries, mut ids_only) = (0, None, false);
    while arguments.has_more() {
        if arguments.flag("justid") {
            ids_only = true;
        } else if arguments.option("idle", 1) {
            idle_ms = number(arguments, "IDLE option")?;
        } else if arguments.option("time", 1) {
            idle_ms = (now().as_millis() as i64).saturating_sub(number(arguments, "TIME option")?);
        } else if arguments.option("retrycount", 1) {
            let count = number(arguments, "RETRYCOUNT option")?;
            deliveries = (count >= 0).then(|| count.try_into().unwrap_or(u32::MAX));
        } else if arguments.flag("force") || arguments.option("lastid", 1) {
            return Err(Error::unsupported(
                "FORCE and LASTID are not supported: only an entry that is pending can be claimed; move the group with XGROUP SETID",
            ));
        } else {
            return Err(Error::invalid(format_args!(
                "Unrecognized XCLAIM option '{}'",
                quoted(arguments.word()?)
            )));
        }
    }
    let claim = Claim {
        among: Among::Messages(named),
        idle_ms_min,
        idle_ms: idle_ms.max(0) as u64,
        deliveries: deliveries.map_or(counted(ids_only), Deliveries::Exactly),
    };
    plan_claim(group, consumer, claim, ids_only)
}

/// `XAUTOCLAIM`.
pub(super) fn claim_any(arguments: &mut Arguments<'_>) -> Parsed {
    let (group, consumer) = (Group::take(arguments)?, arguments.name()?);
    let idle_ms = arguments.at_least(i64::MIN, "Invalid min-idle-time argument for XAUTOCLAIM")?;
    let from = ids::start(arguments.word()?)?;
    let (mut count, mut ids_only) = (CLAIMED_DEFAULT, false);
    while arguments.has_more() {
        if arguments.option("count", 1) {
            count = arguments.at_least(1, "COUNT must be > 0")?;
        } else if arguments.flag("justid") {
            ids_only = true;
        } else {
            return Err(Error::SYNTAX);
        }
    }
    let count = count.min(ELEMENTS_MAX.into()) as u32;
    let claim = Claim {
        among: Among::From { from, count },
        idle_ms_min: idle_ms.max(0) as u64,
        idle_ms: 0,
        deliveries: counted(ids_only),
    };
    plan_claim(group, consumer, claim, ids_only)
}

/// A claim that returns only ids delivers nothing.
fn counted(ids_only: bool) -> Deliveries {
    match ids_only {
        true => Deliveries::Same,
        false => Deliveries::OneMore,
    }
}

fn plan_claim(group: Group, consumer: String, claim: Claim, ids_only: bool) -> Parsed {
    let has_cursor = matches!(claim.among, Among::From { .. });
    let claim = group.acting(consumer, ConsumerAction::Claim(claim));
    Plan::step(vec![claim], move |answers| {
        let Answer::Held { messages, next, .. } = group.answer(answers, "")? else {
            return Err(Error::WRONG_ANSWER);
        };
        let ids_of = |deleted: bool| {
            let located = messages.located().iter();
            let chosen = located.filter(|it| it.body.is_none() == deleted);
            Reply::array(chosen.map(|it| Reply::Id(it.at)))
        };
        let deleted = ids_of(true);
        let claimed = match ids_only {
            true => ids_of(false),
            false => Reply::all(Some(messages), Form::Entry),
        };
        Ok(match has_cursor {
            true => Reply::array([Reply::Id(next.unwrap_or(ids::FIRST)), claimed, deleted]),
            false => claimed,
        })
    })
}

fn summarize_pending(group: Group) -> Parsed {
    Plan::step(vec![group.on(GroupAction::ListConsumers)], move |answers| {
        let Answer::Consumers { consumers, pending } = group.answer(answers, "")? else {
            return Err(Error::WRONG_ANSWER);
        };
        let Some(pending) = pending else {
            let nothing = [Reply::count(0), Reply::Null, Reply::Null, Reply::NullArray];
            return Ok(Reply::array(nothing));
        };
        let holder =
            |it: ConsumerSummary| Reply::array([it.name, it.pending.to_string()].map(Reply::text));
        Ok(Reply::array([
            Reply::count(consumers.iter().map(|it| it.pending).sum()),
            Reply::Id(*pending.start()),
            Reply::Id(*pending.end()),
            Reply::array(
                consumers
                    .into_iter()
                    .filter(|it| it.pending > 0)
                    .map(holder),
            ),
        ]))
    })
}

fn pending_reply(pending: PendingMessage) -> Reply {
    Reply::array([
        Reply::Id(pending.at),
        Reply::text(pending.consumer),
        Reply::count(pending.idle.as_millis() as u64),
        Reply::Integer(pending.deliveries.into()),
    ])
}
