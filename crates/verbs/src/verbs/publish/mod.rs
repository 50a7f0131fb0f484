//! `ticketrail publish`: one message, or a stream of them from real input (`bulk`).

mod bulk;
mod changed;
mod correction;
mod delayed;
mod input;
mod keys;
mod resume_advice;
mod resume_check;
mod wait;

use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal};
use std::path::Path;

use bytes::Bytes;
use serde_json::{Value, json};
use ticketrail_client::{Error, Message, Publication, Published, Reason};
use ticketrail_views::text::units::count_of;

use crate::args::Publish;
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::process::signals;
use crate::records::{Records, Split};
use crate::show::{self, quoted};

/// Advises using `--idempotent` from the start next time. Adding it only to a retry would not deduplicate what was already sent.
const SAFE_WITH_NAME: &str =
    "with --idempotent NAME from the beginning it would be safe to run the same command again";

pub(super) async fn run(context: &Context, args: Publish) -> Result {
    let args = delayed::with_due(context, args).await?;
    let split = split(&args);
    if split != Split::Whole {
        if args.body.as_ref().is_some_and(|body| body != "-") {
            let text = "--lines, --whole-lines, --stanzas and --separator split a file or standard input, not a BODY";
            return Err(Failure::Usage(text.to_owned()));
        }
        if args.keys.deduplication_id.is_some() {
            let text = "with one --deduplication-id only the first message would be stored: give --deduplication-id-field";
            return Err(Failure::Usage(text.to_owned()));
        }
        let records = Records::new(open(&args)?, split).growing(args.whole_lines);
        return bulk::publish(context, &args, records).await;
    }
    if args.skip > 0 {
        let text =
            "--skip needs an input with several messages: give --lines, --stanzas or --separator";
        return Err(Failure::Usage(text.to_owned()));
    }
    if args.waiting.wait {
        wait::check(context, &args.key).await?;
    }
    let body = whole(&args)?;
    if args.idempotent.is_none() {
        return publish_one(context, &args, body).await;
    }
    let input = Box::new(io::Cursor::new(body));
    bulk::publish(context, &args, Records::new(input, split)).await
}

/// The body of a single message: the `BODY` argument, or else the entire input.
fn whole(args: &Publish) -> Result<Bytes> {
    if args.tombstone {
        return Ok(Bytes::new());
    }
    if let Some(body) = args.body.as_ref().filter(|body| *body != "-") {
        return Ok(Bytes::copy_from_slice(body.as_bytes()));
    }
    let mut records = Records::new(open(args)?, Split::Whole);
    let read = records.next().transpose();
    let record = read.map_err(|error| Failure::local(source(args), error))?;
    let body = record.map(|record| record.body).unwrap_or_default();
    if body.is_empty() && args.body.is_none() && args.file.is_none() {
        let text = "nothing came from standard input; for an empty message give '' as the BODY";
        return Err(Failure::Usage(format!("{text}{}", with_key(args))));
    }
    Ok(body)
}

/// For the error about a missing body: how the single argument was interpreted, if an exchange is named.
fn with_key(args: &Publish) -> String {
    let Some(exchange) = args.exchange.as_deref() else {
        return String::new();
    };
    format!(
        "\n  `{}` was taken for the routing key; if it is the BODY: ticketrail publish --exchange {} '' {}",
        args.key,
        quoted(exchange),
        quoted(&args.key)
    )
}

async fn publish_one(context: &Context, args: &Publish, body: Bytes) -> Result {
    if let Err(lack) = keys::check(&args.keys, &body) {
        return Err(Failure::Refused(format!("{} {lack}", source(args))));
    }
    let answer = tokio::select! {
        answer = context.client.publish([publication(args, body)]) => answer,
        by = signals::stop_signal() => {
            let unsure = "stopped; the message may or may not be stored: check before you publish it again";
            let text = format!("{unsure}\n  {SAFE_WITH_NAME}");
            return Err(Failure::Stopped { by, text });
        }
    };
    let published = match answer {
        Ok(published) => published.into_iter().next().unwrap_or_default(),
        Err(error) if error.is_outcome_unknown() => {
            return Err(Failure::from(error).hint(SAFE_WITH_NAME));
        }
        Err(error) => return Err(explained(args, error)),
    };
    let mut object = destination_json(args);
    object["message_id"] = published.message_id.into();
    object["queues"] = published.queues.into();
    object["duplicate"] = published.duplicate.into();
    object["position"] = published.position.map_or(
        Value::Null,
        |position| json!({ "index": position.index, "place": position.place }),
    );
    if args.waiting.wait {
        context.show.note(&stored(args, &published));
        return wait::finish(context, args, published.message_id, object).await;
    }
    context.done(&stored(args, &published), &object)?;
    if is_deduplicated(keys::has_ids(&args.keys), &published) {
        tell_deduplicated(context, args, 1);
        return Ok(());
    }
    let mut ids = delayed::Waiting::default();
    ids.add(&published);
    delayed::tell(context, args, &ids);
    Ok(())
}

/// Whether `published` refers to an earlier message with the same deduplication id. Any other duplicate comes from this command's retry.
fn is_deduplicated(has_ids: bool, published: &Published) -> bool {
    has_ids && published.duplicate && published.queues == 0
}

/// Reports deduplicated messages: a user who publishes an id again may think that this changes the earlier message.
fn tell_deduplicated(context: &Context, args: &Publish, count: u64) {
    if count == 0 || context.show.is_json() {
        return;
    }
    let time = if delayed::is_any(args) {
        " and delivery time"
    } else {
        ""
    };
    show::remark(&format!(
        "the new body{time} of a duplicate {} not stored: a new message needs another deduplication id",
        if time.is_empty() { "is" } else { "are" }
    ));
}

fn stored(args: &Publish, published: &Published) -> String {
    let (id, queues) = (published.message_id, published.queues);
    let ready = delayed::in_words(args);
    match &args.exchange {
        _ if is_deduplicated(keys::has_ids(&args.keys), published) => {
            format!("message {id} had been stored before")
        }
        None => format!("message {id} stored in `{}`{ready}", args.key),
        Some(exchange) if queues == 0 => {
            format!("message {id} reached no queue through `{exchange}`, and was dropped")
        }
        Some(exchange) => format!(
            "message {id} stored in {} through `{exchange}`{ready}",
            count_of(queues.into(), "queue")
        ),
    }
}

/// The destination of the messages, for JSON output.
fn destination_json(args: &Publish) -> Value {
    match &args.exchange {
        None => json!({ "queue": args.key }),
        Some(exchange) => json!({ "exchange": exchange, "routing_key": args.key }),
    }
}

/// Converts a publish error. If an exchange could not route the message, adds a command that explains why.
fn explained(args: &Publish, error: Error) -> Failure {
    if error.is(Reason::KeyRequired) {
        let hint = "add --group-key KEY, or for lines of JSON --group-key-field FIELD";
        return Failure::from(error).hint(hint);
    }
    let is_unroutable = error.is(Reason::Unroutable);
    let failure = Failure::from(error);
    match &args.exchange {
        Some(exchange) if is_unroutable => failure.hint(format!(
            "see why: ticketrail route explain {} {}{}",
            quoted(exchange),
            quoted(&args.key),
            headers_typed(args)
        )),
        _ => failure,
    }
}

/// The headers as options.
fn headers_typed(args: &Publish) -> String {
    let headers = args.headers.iter();
    let typed =
        headers.map(|(key, value)| format!(" --header {}", quoted(&format!("{key}={value}"))));
    typed.collect()
}

/// The name of the input, for people.
fn source(args: &Publish) -> String {
    match (&args.body, &args.file) {
        (Some(body), _) if body != "-" => "the BODY".to_owned(),
        (_, Some(path)) if path != Path::new("-") => path.display().to_string(),
        _ => "standard input".to_owned(),
    }
}

fn is_standard_input(args: &Publish) -> bool {
    let is_file = |path: &Path| path != Path::new("-");
    args.body.as_ref().is_none_or(|body| body == "-") && !args.file.as_deref().is_some_and(is_file)
}

fn split(args: &Publish) -> Split {
    match &args.split.separator {
        Some(separator) => Split::Separator(separator.0.clone()),
        None if args.split.stanzas => Split::Stanzas,
        None if args.split.lines || args.whole_lines => Split::Lines,
        None => Split::Whole,
    }
}

fn open(args: &Publish) -> Result<Box<dyn BufRead + Send>> {
    match args.file.as_deref() {
        Some(path) if path != Path::new("-") => {
            let file = File::open(path).map_err(|error| Failure::local(path.display(), error))?;
            Ok(Box::new(BufReader::with_capacity(256 * 1024, file)))
        }
        named => {
            let asked = named.is_some() || args.body.is_some();
            if !asked && io::stdin().is_terminal() {
                let text = "nothing to publish: give a BODY, --file FILE, or `-` to type it";
                return Err(Failure::Usage(format!("{text}{}", with_key(args))));
            }
            Ok(Box::new(BufReader::with_capacity(256 * 1024, io::stdin())))
        }
    }
}

fn publication(args: &Publish, body: Bytes) -> Publication {
    let message = match &args.keys.group_key {
        Some(key) if args.tombstone => Message::tombstone(key),
        _ => Message::new(body),
    };
    let mut message = keys::add(&args.keys, message);
    for (key, value) in &args.headers {
        message = message.header(key, value.as_str());
    }
    if let Some(content_type) = &args.content_type {
        message = message.content_type(content_type);
    }
    if let Some(queue) = &args.reply_to {
        message = message.reply_to(queue);
    }
    if let Some(id) = &args.correlation_id {
        message = message.correlation_id(id);
    }
    if let Some(priority) = args.priority {
        message = message.priority(priority);
    }
    if let Some(ttl) = args.ttl {
        message = message.ttl(ttl);
    }
    if let Some(delay) = args.delay {
        message = message.delay(delay);
    }
    if let Some((time, _)) = args.due {
        message = message.deliver_at(time);
    }
    let Some(exchange) = &args.exchange else {
        return Publication::to_queue(&args.key, message);
    };
    let publication = Publication::to_exchange(exchange, &args.key, message);
    match args.optional {
        true => publication.optional(),
        false => publication,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Args, Command, FromArgMatches};
    use ticketrail_client::proto::PublishItem;

    fn args(line: &str) -> Publish {
        let command = Publish::augment_args(Command::new("publish").no_binary_name(true));
        let matches = command.try_get_matches_from(line.split_whitespace());
        Publish::from_arg_matches(&matches.unwrap()).unwrap()
    }

    #[test]
    fn the_first_word_is_a_queue_or_the_key_of_an_exchange() {
        for (line, exchange, key, priority, mandatory) in [
            ("jobs x", "", "jobs", None, true),
            ("jobs x --priority 9", "", "jobs", Some(9), true),
            (
                "--exchange logs kern.error x",
                "logs",
                "kern.error",
                None,
                true,
            ),
            ("--exchange logs a x --optional", "logs", "a", None, false),
        ] {
            let item = PublishItem::from(publication(&args(line), Bytes::from_static(b"x")));
            let properties = item.message.and_then(|message| message.properties);
            let found = (
                item.exchange.as_str(),
                item.routing_key.as_str(),
                properties.and_then(|properties| properties.priority),
                item.mandatory,
            );
            assert_eq!(found, (exchange, key, priority, mandatory), "{line}");
        }
    }

    #[test]
    fn one_word_for_an_exchange_may_have_been_the_body() {
        let mut one = args("--exchange prices coffee");
        one.key = "coffee is 4".to_owned();
        let command = "ticketrail publish --exchange prices '' 'coffee is 4'";
        assert!(with_key(&one).ends_with(command), "{}", with_key(&one));
        assert_eq!(with_key(&args("coffee")), "");
    }

    #[test]
    fn it_says_how_many_queues_an_exchange_reached() {
        let told = |line: &str, queues| {
            let published = Published {
                message_id: 7,
                queues,
                ..Default::default()
            };
            let mut args = args(line);
            let clock = ticketrail_client::Clock::showing(std::time::UNIX_EPOCH);
            args.due = args.at.map(|at| (at.meant(clock.now()), clock));
            stored(&args, &published)
        };
        assert_eq!(told("jobs x", 1), "message 7 stored in `jobs`");
        let logs = "--exchange logs kern.error x";
        let text = "message 7 stored in 2 queues through `logs`";
        assert_eq!(told(logs, 2), text);
        assert!(told(logs, 0).contains("reached no queue"));
        let text = "message 7 stored in `jobs`, ready in 5m";
        assert_eq!(told("jobs x --delay 5m --ttl 1h", 1), text);
        let at = told("jobs x --at 2100-01-31T12:00", 1);
        assert!(at.contains(", at 2100-01-31T12:00:00"), "{at}");
    }
}
