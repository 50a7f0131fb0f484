//! `ticketrail cancel`: removes delayed messages before they are due.

use std::collections::BTreeMap;

use serde_json::json;
use ticketrail_client::proto::{PeekRequest, Right};
use ticketrail_client::{MessageFilter, MessageState, Reason};
use ticketrail_views::text::units::{count_of, plural, show_count};

use super::queue::{each_message, list_with_stats};
use crate::args::{Cancel, Ids};
use crate::failure::{Effect, Failure, Result};
use crate::invocation::rights::OwnRights;
use crate::invocation::{Context, consent};
use crate::queues::loss::{self, Contents, Loss};
use crate::queues::source::Source;
use crate::show::{self, name};

/// The maximum number of messages that one command cancels; more are probably a typo.
const CANCELLED_MAX: u64 = 1_000_000;
/// The maximum number of ids that are listed individually.
const TOLD_MAX: usize = 20;
/// The maximum number of messages whose copies are looked up, which is the most ids that fit in one filter.
const SOUGHT_MAX: usize = 1_000;

pub(super) async fn run(context: &Context, args: Cancel) -> Result {
    let wanted = Ids::each(&args.ids, CANCELLED_MAX).ok_or_else(|| {
        let most = show_count(CANCELLED_MAX);
        Failure::Usage(format!("one command can cancel at most {most} messages"))
    })?;
    let count = wanted.len();
    let queue = args.queue.as_deref();
    if loss::needs_forecast(args.consent) {
        let losses = forecast(context, &args, &wanted).await;
        let losses = losses.map_err(|failure| failure.with_effect(Effect::Nothing))?;
        if !loss::confirm(context, args.consent, &losses).await? {
            return Ok(());
        }
    } else if queue.is_none() {
        let copies = copies(context, &wanted[..count.min(SOUGHT_MAX)]).await;
        let copies = copies.map_err(|failure| failure.with_effect(Effect::Nothing))?;
        if !copies.is_empty() {
            show::remark(&in_several(&copies, count));
            let question = "cancel them in all of these queues?".to_owned();
            // Prompt only at a terminal: existing scripts rely on cancelling all copies without confirmation.
            if !args.consent.yes && consent::can_ask() && !consent::ask(context, question).await? {
                return Err(Failure::Refused("nothing was cancelled".to_owned()));
            }
        }
    }
    let missing = context.client.cancel_delayed(queue, wanted).await?;
    let cancelled = count.saturating_sub(missing.len()) as u64;
    let sentence = format!("{} cancelled", count_of(cancelled, "message"));
    let object = json!({ "cancelled": cancelled, "missing": missing });
    context.done(&sentence, &object)?;
    match missing.is_empty() {
        true => Ok(()),
        false => {
            let place =
                queue.map_or_else(String::new, |queue| format!("queue `{}` of ", name(queue)));
            let namespace = name(&context.global.namespace);
            Err(Failure::Refused(format!(
                "{}\n  only {place}namespace `{namespace}` was searched: messages that wait elsewhere are not cancelled",
                too_late(&missing)
            )))
        }
    }
}

/// Finds the messages among `ids` that are delayed in more than one queue, and maps each id to those queues.
async fn copies(context: &Context, ids: &[u64]) -> Result<BTreeMap<u64, Vec<String>>> {
    let mut copies: BTreeMap<u64, Vec<String>> = BTreeMap::new();
    let queues = queues_with_delays(context).await?;
    if queues.len() < 2 {
        return Ok(copies);
    }
    let rights = OwnRights::ask(&context.client).await;
    for queue in queues {
        if rights.may(Right::Peek, &context.global.namespace, &queue, "") {
            for id in delayed_in(context, &queue, ids).await? {
                copies.entry(id).or_default().push(queue.clone());
            }
        }
    }
    copies.retain(|_, queues| queues.len() > 1);
    Ok(copies)
}

async fn forecast(context: &Context, args: &Cancel, ids: &[u64]) -> Result<Vec<Loss>> {
    let queues = match &args.queue {
        Some(queue) => vec![queue.clone()],
        None => queues_with_delays(context).await?,
    };
    let (rights, mut losses) = (OwnRights::ask(&context.client).await, Vec::new());
    for queue in queues {
        let (sought, unchecked) = ids.split_at(ids.len().min(SOUGHT_MAX));
        let (found, unchecked) =
            match rights.may(Right::Peek, &context.global.namespace, &queue, "") {
                true => (
                    delayed_in(context, &queue, sought).await?.len(),
                    unchecked.len(),
                ),
                false => (0, ids.len()),
            };
        let source = Source::from(queue.as_str());
        let contents = Contents::before(context, &source, args.consent).await?;
        losses.extend(contents.map(|contents| contents.cancelled(found as u64, unchecked as u64)));
    }
    Ok(losses)
}

/// Returns the subset of `ids` that can be cancelled in `queue`.
async fn delayed_in(context: &Context, queue: &str, ids: &[u64]) -> Result<Vec<u64>> {
    let request = PeekRequest {
        queue: queue.to_owned(),
        states: vec![MessageState::Delayed.into()],
        without_bodies: true,
        filter: Some(MessageFilter {
            message_ids: ids.to_vec(),
            ..MessageFilter::default()
        }),
        ..PeekRequest::default()
    };
    let (most, mut found) = (u32::try_from(ids.len()).unwrap_or(u32::MAX), Vec::new());
    let looked = each_message(context, request, most, |message| {
        // Skip messages that were delivered before: they are waiting for a retry, and cannot be cancelled.
        if message.delivery_count == 0 {
            found.push(message.message_id);
        }
        Ok(())
    });
    match looked.await {
        // The queue was deleted after it was listed.
        Err(Failure::Cluster { error, .. }) if error.is(Reason::QueueNotFound) => Ok(Vec::new()),
        looked => looked.map(|_| found),
    }
}

async fn queues_with_delays(context: &Context) -> Result<Vec<String>> {
    let mut queues = list_with_stats(context).await?;
    queues.retain(|queue| queue.stats.is_none_or(|stats| stats.delayed > 0));
    Ok(queues.into_iter().map(|queue| queue.name).collect())
}

/// Builds a warning that lists, per queue, the messages with copies in several queues. `named` is the total number to cancel.
fn in_several(copies: &BTreeMap<u64, Vec<String>>, named: usize) -> String {
    let mut by_queue: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
    for (id, queues) in copies {
        for queue in queues {
            by_queue.entry(queue).or_default().push(*id);
        }
    }
    let lines = by_queue.iter().map(|(queue, ids)| {
        let messages = plural(ids.len() as u64);
        format!("\n  `{}`: message{messages} {}", name(queue), listed(ids))
    });
    let mut text =
        "copies wait in several queues, and all are selected; --queue chooses one".to_owned();
    text.extend(lines);
    if named > SOUGHT_MAX {
        let sought = show_count(SOUGHT_MAX as u64);
        text += &format!("\n  only the first {sought} messages were looked for");
    }
    text
}

pub(super) fn listed(ids: &[u64]) -> String {
    let told = ids.iter().take(TOLD_MAX).map(ToString::to_string);
    let mut told: Vec<String> = told.collect();
    if ids.len() > TOLD_MAX {
        told.push("...".to_owned());
    }
    told.join(", ")
}

fn too_late(missing: &[u64]) -> String {
    let count = missing.len() as u64;
    let were = if count == 1 { "it was" } else { "they were" };
    format!(
        "it is too late for {}, or {were} cancelled before, or never delayed: {}",
        count_of(count, "message"),
        listed(missing)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_comes_too_late_is_named() {
        let text = "it is too late for 1 message, or it was cancelled before, or never delayed: 7";
        assert_eq!(too_late(&[7]), text);
        let many: Vec<u64> = (1..=30).collect();
        assert!(too_late(&many).ends_with(" 19, 20, ..."));
    }
}
