//! The commands that work on lists and streams alike.

use std::time::Duration;

use bytes::Bytes;
use ticketrail_broker::{Action, Operation, Summary};
use ticketrail_core::command::ExpireWhen;

use super::arguments::{Arguments, now};
use super::glob::Glob;
use super::plan::{Parsed, Plan, on};
use crate::error::{Error, quoted};
use crate::limits::{DATABASES, SCANNED_NAMES_MAX};
use crate::reply::Reply;

/// The names that `SCAN` looks at without `COUNT`. Redis's 10 would cost a round trip to the leader for each ten.
const SCANNED_DEFAULT: usize = 100;

/// A walk over the names of a database.
pub(crate) struct Scan {
    pub(crate) listing: Listing,
    pattern: Option<Glob>,
    kind: Option<Bytes>,
}

/// What a [`Scan`] replies with.
#[derive(Clone, Copy)]
pub(crate) enum Listing {
    /// The matches among `count` names behind the cursor `after`, and the next cursor.
    Page { after: u64, count: usize },
    /// All matches.
    Names,
    /// Their number.
    Count,
}

impl Scan {
    fn plan(listing: Listing, pattern: Option<Glob>, kind: Option<Bytes>) -> Parsed {
        Ok(Plan::Scan(Self {
            listing,
            pattern,
            kind,
        }))
    }

    pub(crate) fn matches(&self, name: &str, summary: &Summary) -> bool {
        let is_its_kind = |kind: &Bytes| kind.eq_ignore_ascii_case(kind_of(summary).as_bytes());
        self.kind.as_ref().is_none_or(is_its_kind)
            && self.pattern.as_ref().is_none_or(|it| it.matches(name))
    }
}

pub(super) fn length(arguments: &mut Arguments<'_>, of_stream: bool) -> Parsed {
    Plan::step(on_all(arguments, Action::Summarize)?, move |answers| {
        answers.length(of_stream).map(Reply::count)
    })
}

pub(super) fn delete(arguments: &mut Arguments<'_>) -> Parsed {
    Plan::count(on_all(arguments, Action::Delete)?)
}

pub(super) fn exists(arguments: &mut Arguments<'_>) -> Parsed {
    let keys = arguments.rest.len();
    Plan::step(on_all(arguments, Action::Summarize)?, move |answers| {
        let found = (0..keys).map(|_| Ok(u64::from(answers.summary()?.is_some())));
        found.sum::<Result<_, _>>().map(Reply::count)
    })
}

pub(super) fn kind(arguments: &mut Arguments<'_>) -> Parsed {
    Plan::step(on_all(arguments, Action::Summarize)?, |answers| {
        let summary = answers.summary()?;
        Ok(Reply::Status(summary.as_ref().map_or("none", kind_of)))
    })
}

pub(super) fn expire(arguments: &mut Arguments<'_>, unit_ms: i64, is_absolute: bool) -> Parsed {
    let (name, time) = (arguments.name()?, arguments.integer());
    let (is_conditional, when) = (arguments.has_more(), conditions(arguments)?);
    let now_ms = now().as_millis() as i64;
    let base_ms = if is_absolute { 0 } else { now_ms };
    let Some(at_ms) = (time?.checked_mul(unit_ms)).and_then(|ms| ms.checked_add(base_ms)) else {
        return Err(Error::invalid(format_args!(
            "invalid expire time in '{}' command",
            arguments.command
        )));
    };
    let left = Duration::from_millis(at_ms.saturating_sub(now_ms).max(0) as u64);
    let after = Some(left);
    let expire = vec![on(&name, Action::Expire { after, when })];
    match (left.is_zero(), is_conditional) {
        (false, _) => Plan::count(expire),
        (true, false) => Plan::count(vec![on(name, Action::ExpireNow)]),
        // The key goes only at the end of the entry, and would take along what later commands have added.
        (true, true) => Ok(Plan::After(
            expire,
            Box::new(|answers| {
                let count = answers.count()?;
                Plan::local(move || Reply::count(count))
            }),
        )),
    }
}

pub(super) fn persist(arguments: &mut Arguments<'_>) -> Parsed {
    let when = ExpireWhen {
        unset: false,
        later: true,
        sooner: false,
    };
    Plan::count(on_all(arguments, Action::Expire { after: None, when })?)
}

pub(super) fn time_to_live(arguments: &mut Arguments<'_>, unit_ms: u64) -> Parsed {
    Plan::step(on_all(arguments, Action::Summarize)?, move |answers| {
        Ok(match answers.summary()?.map(|it| it.expires_in) {
            None => Reply::Integer(-2),
            Some(None) => Reply::Integer(-1),
            Some(Some(left)) => Reply::count((left.as_millis() as u64 + unit_ms / 2) / unit_ms),
        })
    })
}

pub(super) fn list(arguments: &mut Arguments<'_>) -> Parsed {
    Scan::plan(Listing::Names, Some(Glob::new(arguments.word()?)?), None)
}

pub(super) fn count(_: &mut Arguments<'_>) -> Parsed {
    Scan::plan(Listing::Count, None, None)
}

pub(super) fn scan(arguments: &mut Arguments<'_>) -> Parsed {
    let after = String::from_utf8_lossy(arguments.word()?).parse();
    let after = after.map_err(|_| Error::invalid("invalid cursor"))?;
    let (mut count, mut pattern, mut kind) = (SCANNED_DEFAULT, None, None);
    while arguments.has_more() {
        if arguments.option("count", 1) {
            count = match arguments.integer()? {
                ..1 => return Err(Error::SYNTAX),
                count => (count as usize).min(SCANNED_NAMES_MAX),
            };
        } else if arguments.option("match", 1) {
            pattern = Some(Glob::new(arguments.word()?)?);
        } else if arguments.option("type", 1) {
            kind = Some(arguments.word()?.clone());
        } else {
            return Err(Error::SYNTAX);
        }
    }
    Scan::plan(Listing::Page { after, count }, pattern, kind)
}

pub(super) fn flush(arguments: &mut Arguments<'_>, is_for_all: bool) -> Parsed {
    // Both only say when Redis frees the memory.
    _ = arguments.flag("sync") || arguments.flag("async");
    arguments.end()?;
    if !arguments.session.settings.allow_flush {
        return Err(Error::unsupported(format_args!(
            "{} is turned off; delete keys with DEL, or set `redis.allow_flush` on the nodes",
            arguments.command.to_uppercase()
        )));
    }
    Ok(Plan::Flush(match is_for_all {
        true => (0..DATABASES).collect(),
        false => vec![arguments.session.database],
    }))
}

/// The action for each key of a command whose arguments are all keys.
fn on_all(arguments: &mut Arguments<'_>, action: Action) -> Result<Vec<Operation>, Error> {
    let names = arguments.names(arguments.rest.len())?;
    Ok(names.into_iter().map(|it| on(it, action.clone())).collect())
}

fn kind_of(summary: &Summary) -> &'static str {
    match summary.stream {
        Some(_) => "stream",
        None => "list",
    }
}

fn conditions(arguments: &mut Arguments<'_>) -> Result<ExpireWhen, Error> {
    const FLAGS: [&str; 4] = ["nx", "xx", "gt", "lt"];
    let mut given = [false; FLAGS.len()];
    while arguments.has_more() {
        let Some(place) = FLAGS.iter().position(|flag| arguments.flag(flag)) else {
            let option = quoted(arguments.word()?);
            return Err(Error::invalid(format_args!("Unsupported option {option}")));
        };
        given[place] = true;
    }
    let conflict = match given {
        [true, xx, gt, lt] if xx || gt || lt => "NX and XX, GT or LT",
        [_, _, true, true] => "GT and LT",
        [nx, xx, gt, lt] => {
            return Ok(ExpireWhen {
                unset: !xx && !gt,
                later: !nx && !lt,
                sooner: !nx && !gt,
            });
        }
    };
    Err(Error::invalid(format_args!(
        "{conflict} options at the same time are not compatible"
    )))
}
