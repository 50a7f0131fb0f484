//! Explains mistakes in a command line for which clap's own message would mislead.

use std::ffi::OsString;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Command, Error};

use crate::failure::Failure;

/// Options that users know from other systems, and their equivalents here.
const ELSEWHERE: [(&str, &str); 16] = [
    (
        "--token",
        "no option accepts a password or token, because others could see it in `ps`: write --token-file FILE, or set TICKETRAIL_TOKEN",
    ),
    (
        "--password",
        "no option accepts a password or token, because others could see it in `ps`: log in with ticketrail login USER",
    ),
    ("--user", "log in with ticketrail login USER"),
    ("--json", "write --output json"),
    (
        "--key",
        "publish takes the routing key after the exchange: ticketrail publish --exchange NAME KEY BODY; for an ordering key, write \
         --group-key KEY",
    ),
    ("--dlq", "write --dead-letter QUEUE"),
    ("--dead-letter-queue", "write --dead-letter QUEUE"),
    (
        "--rate",
        "the rate limit is set on the queue, for all its consumers: ticketrail queue update QUEUE --rate N",
    ),
    ("--ttl", "messages have --ttl, and queues --message-ttl"),
    (
        "--expiration",
        "messages have --ttl, and queues --message-ttl",
    ),
    ("--deliver-at", "write --at TIME"),
    ("--max-length", "write --max-messages N"),
    ("--max-length-bytes", "write --max-bytes SIZE"),
    (
        "--expires",
        "messages have --ttl, and queues that nobody uses --idle-expiry",
    ),
    ("--message-group-id", "write --group-key KEY"),
    ("--session-id", "write --group-key KEY"),
];

/// Subcommands that users often guess, as (parent command, guessed verb, actual verb).
const VERBS: [(&str, &str, &str); 7] = [
    ("dead", "replay", "redrive"),
    ("dead", "retry", "redrive"),
    ("dead", "requeue", "redrive"),
    ("dead", "purge", "delete"),
    ("queue", "info", "show"),
    ("queue", "stats", "show"),
    ("queue", "status", "show"),
];

/// Verbs that users try after `ticketrail stream`, each with the `queue` command to use instead, since a stream is a queue.
const OF_A_STREAM: [(&str, &str); 6] = [
    ("create", "queue create NAME --kind stream"),
    ("list", "queue list"),
    ("show", "queue show NAME"),
    ("update", "queue update NAME"),
    ("purge", "queue purge NAME"),
    ("delete", "queue delete NAME"),
];

/// Top-level commands that users often guess, as (guess, actual command).
const FIRST_WORDS: [(&str, &str); 5] = [
    ("send", "publish"),
    ("search", "message search"),
    ("purge", "queue purge"),
    ("dlq", "dead"),
    ("list", "queue list"),
];

/// Improves the usage line and the tip of `error`, which clap returned when `command` failed to parse `words`.
pub(super) fn explained(error: Error, command: Command, words: &[OsString]) -> Error {
    if is_help(&error) {
        return error;
    }
    // Parse again without the variables of global and defaulted options: clap's usage line would show those options as required.
    let typed =
        command.mut_args(
            |arg| match arg.get_default_values().is_empty() && !arg.is_global_set() {
                true => arg,
                false => arg.env(None::<&str>),
            },
        );
    let again = typed.try_get_matches_from(words).err();
    let again = again.filter(|again| again.kind() == error.kind());
    elsewhere(again.unwrap_or(error))
}

/// Converts the error to a failure if the arguments ask for JSON. They did not parse, so the raw words are searched.
pub(super) fn for_programs(error: &Error, words: &[OsString]) -> Option<Failure> {
    let words = words.iter().take_while(|word| *word != "--");
    let words: Vec<&str> = words.filter_map(|word| word.to_str()).collect();
    let is_one = |word: &&str| ["--output=json", "-ojson", "-o=json"].contains(word);
    let are_two = |pair: &[&str]| matches!(pair, ["--output" | "-o", "json"]);
    let wants_json = words.iter().any(is_one) || words.windows(2).any(are_two);
    if !wants_json || is_help(error) {
        return None;
    }
    let text = error.to_string();
    let text = text.strip_prefix("error: ").unwrap_or(&text);
    let parts = text.split("\n\n").map(str::trim);
    let parts = parts.filter(|part| !part.starts_with("Usage:") && !part.starts_with("For more"));
    let parts: Vec<String> = parts.map(|part| part.replace("\n ", "")).collect();
    Some(Failure::Usage(parts.join("\n")))
}

fn is_help(error: &Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::DisplayHelp
            | ErrorKind::DisplayVersion
            | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
    )
}

/// For a name known from other systems, replaces clap's tip, which would suggest a similar name or a `--`.
fn elsewhere(mut error: Error) -> Error {
    let tip = match error.kind() {
        ErrorKind::UnknownArgument => option(&error),
        ErrorKind::InvalidSubcommand => verb(&error),
        _ => None,
    };
    if let Some(tip) = tip {
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::SuggestedSubcommand);
        let tips = ContextValue::StyledStrs(vec![tip.into()]);
        error.insert(ContextKind::Suggested, tips);
    }
    error
}

fn option(error: &Error) -> Option<String> {
    let wrong = error.get(ContextKind::InvalidArg)?.to_string();
    let usage = error.get(ContextKind::Usage).map(ToString::to_string);
    let is_of = |verb: &str| usage.as_ref().is_some_and(|usage| usage.contains(verb));
    if wrong.parse::<u64>().is_ok() && (is_of(" dead delete ") || is_of(" dead redrive ")) {
        return Some(format!("write --id {wrong}, or --offset {wrong}"));
    }
    let mut known = ELSEWHERE
        .iter()
        .filter(|(name, _)| *name != "--key" || is_of(" publish "));
    let (_, text) = known.find(|(name, _)| *name == wrong)?;
    Some((*text).to_owned())
}

fn verb(error: &Error) -> Option<String> {
    let wrong = error.get(ContextKind::InvalidSubcommand)?.to_string();
    let usage = error.get(ContextKind::Usage)?.to_string();
    let is_of = |noun: &str| usage.contains(&format!(" {noun} "));
    if let Some((_, verb)) = FIRST_WORDS.iter().find(|(name, _)| *name == wrong)
        && usage.contains("ticketrail [OPTIONS] <COMMAND>")
    {
        return Some(format!("write ticketrail {verb}"));
    }
    if let Some((_, verb)) = OF_A_STREAM.iter().find(|(name, _)| *name == wrong)
        && is_of("stream")
    {
        return Some(format!("a stream is a queue: write ticketrail {verb}"));
    }
    let mut known = VERBS.iter();
    let (noun, _, verb) = known.find(|(noun, name, _)| *name == wrong && is_of(noun))?;
    Some(format!("write ticketrail {noun} {verb}"))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;
    use crate::args::Arguments;

    #[test]
    fn words_of_other_systems_are_known() {
        for (line, told) in [
            ("ticketrail queue create q --ttl 5s", "--message-ttl"),
            ("ticketrail queue create q --max-length=5", "--max-messages"),
            ("ticketrail publish q x --session-id a", "--group-key KEY"),
            (
                "ticketrail queue create q --dlq dead",
                "--dead-letter QUEUE",
            ),
            (
                "ticketrail consume q --rate 5",
                "queue update QUEUE --rate N",
            ),
            ("ticketrail dead replay q", "ticketrail dead redrive"),
            ("ticketrail dead purge q", "ticketrail dead delete"),
            ("ticketrail queue info q", "ticketrail queue show"),
            (
                "ticketrail stream create s",
                "ticketrail queue create NAME --kind stream",
            ),
            ("ticketrail stream list", "ticketrail queue list"),
        ] {
            let words: Vec<OsString> = line.split(' ').map(OsString::from).collect();
            let error = Arguments::command().try_get_matches_from(&words);
            let error = explained(error.unwrap_err(), Arguments::command(), &words);
            let text = error.to_string();
            assert!(text.contains(told) && !text.contains("'-- "), "{text}");
            assert!(!text.contains("similar"), "{text}");
        }
    }
}
