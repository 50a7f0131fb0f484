//! `ticketrail transact`: settlements and messages, all or nothing.

use serde_json::json;
use ticketrail_client::{Error, Message, RefusedItem, Settlement, Transacted, Transaction};
use ticketrail_views::text::units::count_of;

use super::receive::receipt;
use crate::args::Transact;
use crate::failure::{Effect, Failure, Result, for_people};
use crate::invocation::Context;
use crate::show::quoted;

/// A receipt as it was typed, with its option.
struct Settled<'a> {
    option: &'static str,
    receipt: &'a str,
    how: Settlement,
}

pub(super) async fn run(context: &Context, args: Transact) -> Result {
    let random = || format!("{:032x}", rand::random::<u128>());
    let request_id = args.request_id.clone().unwrap_or_else(random);
    let mut transaction = Transaction::new().request_id(&request_id);
    for settled in settlements(&args) {
        transaction = transaction.settle(&receipt(settled.receipt)?, settled.how);
    }
    for (queue, body) in messages(&args) {
        let mut message = Message::from(body);
        if let Some(key) = &args.group_key {
            message = message.group_key(key);
        }
        if let Some(delay) = args.delay {
            message = message.delay(delay);
        }
        transaction = transaction.publish_to(queue, message);
    }
    let done = context.client.transact(transaction).await;
    let done = done.map_err(|error| explained(&args, &request_id, error))?;
    let stored = messages(&args).zip(&done.published);
    let stored = stored.map(
        |((queue, _), published)| json!({ "queue": queue, "message_id": published.message_id }),
    );
    let object = json!({
        "settled": settlements(&args).count(),
        "published": stored.collect::<Vec<_>>(),
        "duplicate": done.duplicate,
        "request_id": request_id,
    });
    context.done(&in_words(&args, &done), &object)
}

/// The settlements, in their order in the transaction.
fn settlements(args: &Transact) -> impl Iterator<Item = Settled<'_>> {
    let options = [
        ("--ack", &args.ack, Settlement::Ack),
        ("--nack", &args.nack, Settlement::Nack(None)),
        ("--reject", &args.reject, Settlement::Reject),
        ("--release", &args.release, Settlement::Release),
    ];
    options.into_iter().flat_map(|(option, receipts, how)| {
        receipts.iter().map(move |receipt| Settled {
            option,
            receipt,
            how,
        })
    })
}

/// The queue and the body of each message.
fn messages(args: &Transact) -> impl Iterator<Item = (&str, &str)> {
    let words = args.publish.iter().map(String::as_str);
    words.clone().step_by(2).zip(words.skip(1).step_by(2))
}

fn in_words(args: &Transact, done: &Transacted) -> String {
    let mut lines = Vec::new();
    if done.duplicate {
        lines.push("this transaction had been done before; nothing changed now".to_owned());
    }
    let settled = settlements(args).count() as u64;
    if settled > 0 {
        lines.push(format!("{} settled", count_of(settled, "message")));
    }
    let stored = messages(args).zip(&done.published);
    lines.extend(stored.map(|((queue, _), published)| {
        format!("message {} stored in `{queue}`", published.message_id)
    }));
    lines.join("\n")
}

/// Converts a transaction's error, adding a line for each refused item.
fn explained(args: &Transact, request_id: &str, error: Error) -> Failure {
    let settled = error.refused_settlements().iter().filter_map(|item| {
        let settled = settlements(args).nth(item.index)?;
        Some(line(settled.option, settled.receipt, item))
    });
    let published = error.refused_publications().iter().filter_map(|item| {
        let (queue, _) = messages(args).nth(item.index)?;
        Some(line("--publish", queue, item))
    });
    let mut hints: Vec<String> = settled.chain(published).collect();
    let effect = match args.request_id {
        Some(_) => Effect::Repeatable,
        None => Effect::LookFirst,
    };
    if error.is_outcome_unknown() && args.request_id.is_none() {
        hints.push(format!(
            "for 5 minutes it is safe to run the same command with --request-id {request_id}"
        ));
    }
    Failure::from(error).with_effect(effect).hints(hints)
}

fn line(option: &str, value: &str, item: &RefusedItem) -> String {
    let (value, reason) = (quoted(value), item.error.reason());
    match for_people(&item.error) {
        "" => format!("{option} {value}: {reason}"),
        sentence => format!("{option} {value}: {sentence} ({reason})"),
    }
}
