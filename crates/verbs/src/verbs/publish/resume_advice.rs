//! Errors of a bulk publish: where it stopped, and how to resume.

use std::io;

use ticketrail_client::{Error, Reason};
use ticketrail_views::text::units::show_count;
use tokio::signal::unix::SignalKind;

use super::bulk::Tally;
use super::input::InputPosition;
use super::{SAFE_WITH_NAME, explained, source, split};
use crate::args::Publish;
use crate::failure::{Effect, Failure};
use crate::records::Split;
use crate::show::option::option;

/// Why a message was refused, and what to do.
pub(super) fn refused(args: &Publish, place: InputPosition, error: Error) -> Failure {
    let is_fenced = error.is(Reason::ProducerFenced);
    let is_deleted = error.is(Reason::UnknownProducer);
    let is_unknown = error.is_outcome_unknown();
    // `NotYet` does not mean that the message is wrong: the cluster will accept the field after its upgrade.
    let is_wrong = error.field().is_some() && !error.is(Reason::NotYet);
    // If the bad field came from an option, it affects every message, so do not advise correcting this one.
    let is_option = error.field().and_then(option).is_some();
    let failure = explained(args, error);
    let failure = match split(args) {
        Split::Whole => failure,
        _ => failure.hint(format!("it stopped at {}", place.in_words(args))),
    };
    let failure = match &args.idempotent {
        Some(name) if is_fenced => {
            failure.hint(format!("another process is now publishing as `{name}`"))
        }
        Some(name) if is_deleted => failure.hint(format!(
            "somebody deleted the name `{name}`: the same command would publish all of it again"
        )),
        _ if is_wrong && is_option => failure,
        Some(_) if is_wrong => failure.hint(
            "correct that message in the input, and run the same command again: nothing is stored twice",
        ),
        _ if is_wrong => failure.hint("correct that message: no server accepts it as it is"),
        Some(_) if is_unknown => failure.with_effect(Effect::Repeatable),
        Some(_) => failure.hint("run the same command again to continue: nothing is stored twice"),
        None if is_unknown => failure.hint(SAFE_WITH_NAME),
        None => failure,
    };
    let stored = place.number - 1;
    match args.idempotent.is_none() && !is_unknown && stored > args.skip {
        true => failure.hint(go_on(stored)).with_effect(Effect::Partly),
        false => failure,
    }
}

/// The error for an input that became unreadable after `read` messages.
pub(super) fn unreadable(args: &Publish, read: u64, error: &io::Error) -> Failure {
    let mut lines = vec![format!("{}: {error}", source(args))];
    if split(args) != Split::Whole
        && !args.whole_lines
        && error.kind() == io::ErrorKind::InvalidData
    {
        lines.push("if it is still being written, give --whole-lines".to_owned());
    }
    match &args.idempotent {
        Some(_) => lines.push(
            "when it can be read, run the same command again: nothing is stored twice".to_owned(),
        ),
        None if read > args.skip => lines.push(go_on(read)),
        None => {}
    }
    Failure::Local(lines.join("\n  "))
}

/// The error for a message whose body lacks the JSON field for its key or its deduplication id.
pub(super) fn lacks_field(args: &Publish, place: InputPosition, lack: &str) -> Failure {
    let mut lines = vec![format!("{} {lack}", place.in_words(args))];
    match &args.idempotent {
        Some(_) => lines.push(
            "correct that message in the input, and run the same command again: nothing is stored twice".to_owned(),
        ),
        None if place.number - 1 > args.skip => lines.push(go_on(place.number - 1)),
        None => {}
    }
    Failure::Refused(lines.join("\n  "))
}

/// The remark that the last message was left out because it is still being written, and how to publish it.
pub(super) fn left_out(args: &Publish, place: InputPosition) -> String {
    let skip = match &args.idempotent {
        None if place.number - 1 > args.skip => format!(" with --skip {}", place.number - 1),
        _ => String::new(),
    };
    // --whole-lines alone implies --lines, without which the whole input would be one message.
    let finished = match split(args) == Split::Lines && !args.split.lines {
        true => "with --lines instead of --whole-lines",
        false => "without --whole-lines",
    };
    format!(
        "{} is incomplete and was skipped: run the same command{skip} later, or {finished} if the input is finished",
        place.in_words(args)
    )
}

/// How to publish the rest of an input after `stored` messages.
fn go_on(stored: u64) -> String {
    format!(
        "the messages before it are stored: to continue, run the same command with --skip {stored}"
    )
}

/// The error after a signal: how far publishing got, and how to resume.
pub(super) fn stopped(args: &Publish, by: SignalKind, tally: &Tally) -> Failure {
    let spot = match tally.last {
        Some(place) => format!("behind {}", place.in_words(args)),
        None => "before a new message was stored".to_owned(),
    };
    let unsure = match tally.unconfirmed {
        0 => String::new(),
        count => format!("; {} more may or may not be stored", show_count(count)),
    };
    let go_on = match (&args.idempotent, tally.last) {
        (Some(_), _) => {
            "run the same command again to continue: nothing is stored twice".to_owned()
        }
        (None, Some(last)) => format!(
            "to continue after that, run the same command with --skip {}; {SAFE_WITH_NAME}",
            last.number
        ),
        (None, None) => SAFE_WITH_NAME.to_owned(),
    };
    let text = format!("stopped {spot}{unsure}\n  {go_on}");
    Failure::Stopped { by, text }
}
