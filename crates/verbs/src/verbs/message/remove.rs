//! `ticketrail message delete` and `message move`: each shows the messages, asks, and takes exactly those out of their queue.

use std::collections::BTreeSet;

use serde_json::json;
use ticketrail_client::proto::{
    DeleteMessagesRequest, MessageReference, MoveMessagesRequest, PeekRequest, RemovalOutcome,
};
use ticketrail_client::{MessageFilter, MessageState};
use ticketrail_views::json::message::removal;
use ticketrail_views::text::units::show_count;

use super::{Context, messages};
use crate::args::{Ids, WhichMessages};
use crate::failure::{Effect, Failure, Result};
use crate::invocation::consent;
use crate::queues::loss::{self, Loss};
use crate::queues::source::{ADD_GROUP, Source};
use crate::show::{self, message, name, quoted};
use crate::verbs::cancel::listed;
use crate::verbs::queue::each_message;

/// One filter has at most this many ids and offsets, and one call this many messages.
const MESSAGES_MAX: u32 = 1_000;
/// This many messages are shown before the question.
const SHOWN_MAX: usize = 20;

/// The result of looking up the messages that the user selected.
#[derive(Debug, Default)]
struct Selection {
    found: Vec<MessageReference>,
    /// Table rows for the first few messages found, as `queue peek` shows them.
    rows: Vec<[String; 7]>,
    /// The ids that no message of the queue has.
    missing: Vec<u64>,
    /// How many of those found are ready, delayed or parked.
    removable: u64,
}

/// Moves the messages to the queue `to`, or deletes them if `to` is `None`.
pub(super) async fn run(
    context: &Context,
    which: &WhichMessages,
    to: Option<&str>,
    yes: bool,
) -> Result {
    let source = &Source::given(&which.queue, &which.in_group);
    let chosen = choose(context, source, which, to).await;
    let chosen = chosen.map_err(|failure| failure.with_effect(Effect::Nothing))?;
    let mut outcomes = Vec::new();
    if !chosen.found.is_empty() {
        if !yes {
            ask(context, &chosen, source, to).await?;
        }
        outcomes = remove(context, source, to, chosen.found.clone()).await?;
    }
    let found = chosen.found.iter().zip(outcomes);
    let found = found.map(|(one, outcome)| (one.message_id, Some(one.offset), outcome));
    let missing = chosen.missing.iter();
    let missing = missing.map(|id| (*id, None, RemovalOutcome::NotFound));
    let all: Vec<_> = found.chain(missing).collect();
    let ids_with = |wanted| {
        let with = all.iter().filter(|(.., outcome)| *outcome == wanted);
        with.map(|(id, ..)| *id).collect::<Vec<u64>>()
    };
    let done = ids_with(RemovalOutcome::Ok).len();
    if context.show.is_json() {
        for (id, offset, outcome) in &all {
            let mut object = json!({
                "queue": source.queue, "message_id": id, "offset": offset, "to_queue": to, "outcome": removal(*outcome),
            });
            if let Some(group) = &which.in_group.group {
                object["group"] = group.as_str().into();
            }
            context.show.json(&object)?;
        }
    } else if done > 0 {
        let count = messages(done as u64);
        context.show.line(&match to {
            Some(to) => format!("{count} moved from {source} to `{}`", name(to)),
            None => format!("{count} deleted from {source}"),
        })?;
    }
    match all.len() - done {
        0 => Ok(()),
        left => Err(refusal(left as u64, source, to, ids_with)),
    }
}

/// Shows what `message delete` would delete.
pub(super) async fn dry_run(context: &Context, which: &WhichMessages) -> Result {
    let source = &Source::given(&which.queue, &which.in_group);
    let chosen = choose(context, source, which, None).await?;
    show_chosen(context, &chosen);
    loss::dry_run(context, &[Loss::chosen(source, chosen.removable)])
}

async fn choose(
    context: &Context,
    source: &Source,
    which: &WhichMessages,
    to: Option<&str>,
) -> Result<Selection> {
    let too_many = || {
        let most = show_count(MESSAGES_MAX.into());
        Failure::Usage(format!("at most {most} messages can be selected at a time"))
    };
    let ids = Ids::each(&which.ids, MESSAGES_MAX.into()).ok_or_else(too_many)?;
    let offsets = Ids::each(&which.offsets, MESSAGES_MAX.into()).ok_or_else(too_many)?;
    if let Some(to) = to {
        if to == which.queue {
            let text = "--to names the queue that contains the messages: name another one";
            return Err(Failure::Usage(text.to_owned()));
        }
        // Check that the target queue exists before asking the user to confirm the move.
        context.client.get_queue(to).await?;
    }
    let mut missing: BTreeSet<u64> = ids.iter().copied().collect();
    let request = PeekRequest {
        filter: Some(MessageFilter {
            message_ids: ids,
            offsets,
            ..MessageFilter::default()
        }),
        ..source.peek()
    };
    let clock = context.clock().await?;
    let mut chosen = Selection::default();
    let bar = show::spinner().inspect(|bar| bar.set_message("looking for the messages"));
    let looked = each_message(context, request, MESSAGES_MAX + 1, |peeked| {
        let (offset, message_id) = (peeked.offset, peeked.message_id);
        if peeked.state() == MessageState::Kept {
            return Err(Failure::Refused(format!(
                "{source} is a stream, which keeps each message; one of its groups can skip it\n  {ADD_GROUP}"
            )));
        }
        chosen.removable += u64::from(peeked.state() != MessageState::InFlight);
        missing.remove(&message_id);
        chosen.found.push(MessageReference { offset, message_id });
        if chosen.rows.len() < SHOWN_MAX {
            chosen.rows.push(message::peeked_row(peeked, true, clock));
        }
        Ok(())
    })
    .await;
    if let Some(bar) = bar {
        bar.finish_and_clear();
    }
    looked?;
    if chosen.found.len() > MESSAGES_MAX as usize {
        return Err(too_many());
    }
    chosen.missing = missing.into_iter().collect();
    Ok(chosen)
}

/// Shows the messages and asks for confirmation. A script needs `--yes` to delete, but not to move, which loses nothing.
async fn ask(context: &Context, chosen: &Selection, source: &Source, to: Option<&str>) -> Result {
    if to.is_some() && !consent::can_ask() {
        return Ok(());
    }
    show_chosen(context, chosen);
    let count = messages(chosen.found.len() as u64);
    let what = format!("{count} in {source}");
    let agrees = match to {
        Some(to) => consent::ask(context, format!("move {what} to `{}`?", name(to))).await?,
        None => consent::to_delete(context, what).await?,
    };
    match agrees {
        true => Ok(()),
        false => Err(Failure::Refused(format!("nothing was {}", done_word(to)))),
    }
}

fn show_chosen(context: &Context, chosen: &Selection) {
    if context.show.is_json() || chosen.rows.is_empty() {
        return;
    }
    let mut table = show::table(&message::PEEKED_TITLES);
    table.add_rows(chosen.rows.clone());
    show::remark(&show::lines(&table));
    if let more @ 1.. = chosen.found.len() - chosen.rows.len() {
        show::remark(&format!("and {} more", show_count(more as u64)));
    }
}

async fn remove(
    context: &Context,
    source: &Source,
    to: Option<&str>,
    messages: Vec<MessageReference>,
) -> Result<Vec<RemovalOutcome>> {
    let (client, Source { queue, group }) = (&context.client, source.clone());
    let Some(to) = to else {
        let request = DeleteMessagesRequest {
            queue,
            group,
            messages,
            ..DeleteMessagesRequest::default()
        };
        return Ok(client.delete_messages(request).await?.outcomes().collect());
    };
    let request = MoveMessagesRequest {
        queue,
        group,
        messages,
        to_queue: to.to_owned(),
        ..MoveMessagesRequest::default()
    };
    Ok(client.move_messages(request).await?.outcomes().collect())
}

/// Says why `left` messages were not taken, and what to do: one line for each cause.
fn refusal(
    left: u64,
    source: &Source,
    to: Option<&str>,
    ids_with: impl Fn(RemovalOutcome) -> Vec<u64>,
) -> Failure {
    let mut text = format!("{} could not be {}", messages(left), done_word(to));
    let mut add = |outcome, line: &dyn Fn(&str, u64) -> String| {
        let ids = ids_with(outcome);
        if let Some(first) = ids.first() {
            text += &format!("\n  {}", line(&listed(&ids), *first));
        }
    };
    add(RemovalOutcome::NotFound, &|ids, first| {
        format!("not in {source}: {ids}; see why: ticketrail message events {first}")
    });
    add(RemovalOutcome::InFlight, &|ids, _| {
        let queue = source.typed();
        format!("leased by a consumer: {ids}; see by whom: ticketrail lease list {queue}")
    });
    add(RemovalOutcome::TargetFull, &|ids, _| {
        let to = quoted(to.unwrap_or_default());
        format!("the target is full: {ids}; see its limits: ticketrail queue show {to}")
    });
    Failure::Refused(text)
}

fn done_word(to: Option<&str>) -> &'static str {
    to.map_or("deleted", |_| "moved")
}
