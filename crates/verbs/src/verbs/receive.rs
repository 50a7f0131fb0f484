//! `ticketrail receive` and `ticketrail settle`: leases without a connection that holds them.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use serde_json::json;
use ticketrail_client::proto::{PeekRequest, Right};
use ticketrail_client::{
    Delivery, Error, MessageState, QueueSettings, Receipt, SettleOutcome, Settlement, Wanted,
};
use ticketrail_views::text::units::{plural, show_count};

use super::queue;
use crate::args::{Receive, Settle, SettleHow};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::invocation::rights::may_here;
use crate::queues::fate::{Failed, Fates};
use crate::queues::source::Source;
use crate::show::output::{Output, too_slow};
use crate::show::{self, message};

/// The shortest time that the reader has to take a message, where its lease is shorter.
const PATIENCE_MIN: Duration = Duration::from_secs(1);
/// How many messages are looked up at a time.
const PEEK_PAGE: u32 = 200;

pub(super) async fn receive(context: &Context, args: Receive) -> Result {
    let source = Source::given(&args.queue, &args.in_group);
    let mut wanted = Wanted::up_to(args.count)
        .group(&source.group)
        .name(&args.name)
        .wait(args.wait)
        .max_batch_wait(args.batch_wait);
    if let Some(lease) = args.lease {
        wanted = wanted.lease(lease);
    }
    if let Some(messages) = args.key_prefetch {
        wanted = wanted.key_prefetch(messages);
    }
    let deliveries = context.client.receive(&args.queue, wanted).await?;
    if deliveries.is_empty() && !context.show.is_json() {
        show::remark(&why_nothing(context, &source).await);
    }
    if args.ack && !deliveries.is_empty() {
        return print_and_acknowledge(context, &args, &deliveries).await;
    }
    for delivery in &deliveries {
        let text = printed(context, &args, delivery);
        context.show.body(&text, is_only(&args))?;
    }
    Ok(())
}

async fn why_nothing(context: &Context, source: &Source) -> String {
    let calls = source.calls(&context.client);
    let (is_paused, stats) = tokio::join!(queue::is_paused(context, source), calls.stats());
    if is_paused {
        return queue::paused(source);
    }
    let all_wait = queue::keys::all_wait(context, source, &stats.unwrap_or_default());
    all_wait.unwrap_or_else(|| format!("nothing is ready in {source}"))
}

/// A receipt as `receive` prints it.
pub(super) fn receipt(text: &str) -> Result<Receipt> {
    message::parse_receipt(text)
        .ok_or_else(|| Failure::Usage(format!("`{text}` is not a receipt of `receive`")))
}

fn printed(context: &Context, args: &Receive, delivery: &Delivery) -> Vec<u8> {
    message::printed(delivery, (context.show, args.raw), message::delivery_block)
}

/// Whether the output is exactly one body and nothing else.
fn is_only(args: &Receive) -> bool {
    args.raw && args.count == 1
}

/// Acknowledges the messages that reach the reader, and releases the rest without counting their deliveries.
async fn print_and_acknowledge(
    context: &Context,
    args: &Receive,
    deliveries: &[Delivery],
) -> Result {
    let mut output = Output::standard(is_only(args))?;
    let mut arrived = 0;
    let is_leased = args.lease.is_none_or(|lease| !lease.is_zero());
    let all_printed = deliveries.iter().try_for_each(|delivery| {
        let left = delivery.lease_remaining();
        if is_leased && left.is_zero() {
            // Another consumer may have the message by now.
            return Err(too_slow());
        }
        output.deliver(&printed(context, args, delivery), left.max(PATIENCE_MIN))?;
        arrived += 1;
        io::Result::Ok(())
    });
    let items = deliveries.iter().enumerate().map(|(place, delivery)| {
        let settlement = match place < arrived {
            true => Settlement::Ack,
            false => Settlement::Release,
        };
        (delivery.receipt().clone(), settlement)
    });
    let outcomes = context.client.settle(&args.queue, items).await?;
    let settled = |outcomes: &[SettleOutcome]| {
        let settled = outcomes.iter().filter(|outcome| is_settled(**outcome));
        settled.count() as u64
    };
    let (acknowledged, given_back) = outcomes.split_at(arrived.min(outcomes.len()));
    show::remark(&acknowledged_text(
        settled(acknowledged),
        settled(given_back),
    ));
    all_settled(&outcomes)?;
    Ok(all_printed?)
}

/// What became of messages that were to be printed and acknowledged.
pub(super) fn acknowledged_text(acknowledged: u64, given_back: u64) -> String {
    let text = format!(
        "{} message{} acknowledged",
        show_count(acknowledged),
        plural(acknowledged)
    );
    match given_back {
        0 => text,
        _ => format!("{text}, {} released", show_count(given_back)),
    }
}

pub(super) async fn settle(context: &Context, args: Settle) -> Result {
    let receipts = args.receipts.iter().map(|text| receipt(text));
    let receipts: Vec<Receipt> = receipts.collect::<Result<_>>()?;
    let source = Source::given(&args.queue, &args.in_group);
    let settings = match args.how.nack || args.how.reject {
        // The settings only add detail to the output; settling goes ahead without them.
        true => source.get(&context.client).await.ok(),
        false => None,
    };
    // The cluster can derive the group from a receipt, but we cannot.
    let settings = settings.filter(|queue| queue.stream.is_none());
    let settings = settings.and_then(|queue| queue.settings);
    let failures = match &settings {
        Some(settings) => failures(context, &args, settings, &receipts).await,
        None => Vec::new(),
    };
    let settlement = settlement(&args.how, args.delay);
    let reason = args.reason.as_deref().unwrap_or_default();
    let items = receipts
        .into_iter()
        .map(|receipt| (receipt, settlement, reason));
    let outcomes = match context.client.settle_because(&args.queue, items).await {
        Err(error)
            if error
                .field()
                .is_some_and(|field| field.ends_with(".receipt")) =>
        {
            // The receipt belongs to another queue, so check whether the named queue exists at all.
            context.client.get_queue(&args.queue).await?;
            return Err(error.into());
        }
        outcomes => outcomes?,
    };
    for (text, outcome) in args.receipts.iter().zip(&outcomes) {
        let object = json!({ "receipt": text, "outcome": outcome_word(*outcome) });
        context.show.done(outcome_sentence(*outcome), &object)?;
    }
    if let Some(settings) = settings {
        let done = failures.into_iter().zip(&outcomes);
        let done = done.filter(|(_, outcome)| **outcome == SettleOutcome::Ok);
        let fates = Fates::new(&context.client, &source, settings);
        tell_given_up(&fates, done.filter_map(|(failed, _)| failed)).await;
    }
    all_settled(&outcomes)
}

/// How the work on the message of each receipt fails, where that is known. Asked before it is settled: afterwards nothing
/// leads from the receipt to the message.
async fn failures(
    context: &Context,
    args: &Settle,
    settings: &QueueSettings,
    receipts: &[Receipt],
) -> Vec<Option<Failed>> {
    if args.how.reject {
        return vec![Some(Failed::Rejected); receipts.len()];
    }
    if settings.max_deliveries.unwrap_or(0) == 0 {
        return Vec::new();
    }
    let source = Source::given(&args.queue, &args.in_group);
    if !may_here(&context.client, Right::Peek, &source.queue, &source.group).await {
        return Vec::new();
    }
    let counts = delivery_counts(context, &source, receipts).await;
    let counts = counts.unwrap_or_default().into_iter();
    let failed = |delivery_count| Failed::Nacked { delivery_count };
    counts.map(|count| count.map(failed)).collect()
}

/// The delivery count of each of these messages that is still leased.
async fn delivery_counts(
    context: &Context,
    source: &Source,
    receipts: &[Receipt],
) -> Result<Vec<Option<u32>>, Error> {
    // Receipts are opaque to other programs. This program is released together with the nodes that issue them, and skips any
    // that it cannot decode.
    let offset = |receipt: &Receipt| {
        let read = ticketrail_proto::receipt::Receipt::unchecked_offset(receipt.as_bytes());
        read.map(|offset| offset.0)
    };
    let offsets: Vec<Option<u64>> = receipts.iter().map(offset).collect();
    let mut left: BTreeSet<u64> = offsets.iter().flatten().copied().collect();
    let mut counts = BTreeMap::new();
    // Messages that were received together are mostly adjacent, so one page covers many.
    while let Some(first) = left.pop_first() {
        let request = PeekRequest {
            states: vec![MessageState::InFlight.into()],
            from_offset: first,
            page_size: Some(PEEK_PAGE),
            without_bodies: true,
            ..source.peek()
        };
        for peeked in context.client.peek(request).await?.messages {
            left.remove(&peeked.offset);
            counts.insert(peeked.offset, peeked.delivery_count);
        }
    }
    let count = |offset: &Option<u64>| counts.get(offset.as_ref()?).copied();
    Ok(offsets.iter().map(count).collect())
}

/// Reports where given-up messages went, with one line per destination.
async fn tell_given_up(fates: &Fates, failures: impl Iterator<Item = Failed>) {
    let mut told: BTreeMap<String, u64> = BTreeMap::new();
    for failed in failures {
        if let Some(fate) = fates.given_up(failed, None).await {
            *told.entry(fate).or_default() += 1;
        }
    }
    for (fate, count) in told {
        let messages = format!("{} message{}", show_count(count), plural(count));
        show::remark(&format!("{messages} {fate}"));
    }
}

/// Fails unless every settlement succeeded.
fn all_settled(outcomes: &[SettleOutcome]) -> Result {
    let lost = outcomes
        .iter()
        .filter(|outcome| !is_settled(**outcome))
        .count();
    if lost == 0 {
        return Ok(());
    }
    Err(Failure::Refused(format!(
        "{lost} of {} could not be settled: the lease had ended, and the message may be delivered again",
        outcomes.len()
    )))
}

pub(super) fn is_settled(outcome: SettleOutcome) -> bool {
    matches!(outcome, SettleOutcome::Ok | SettleOutcome::AlreadySettled)
}

fn outcome_word(outcome: SettleOutcome) -> &'static str {
    match outcome {
        SettleOutcome::Unspecified => "unknown",
        SettleOutcome::Ok => "ok",
        SettleOutcome::AlreadySettled => "already_settled",
        SettleOutcome::LeaseLost => "lease_lost",
        SettleOutcome::NotFound => "not_found",
        SettleOutcome::Invalid => "invalid",
    }
}

fn outcome_sentence(outcome: SettleOutcome) -> &'static str {
    match outcome {
        SettleOutcome::Unspecified => "unknown",
        SettleOutcome::Ok => "done",
        SettleOutcome::AlreadySettled => "done before; nothing changed",
        SettleOutcome::LeaseLost => {
            "lease lost: the message may be with someone else; nothing changed"
        }
        SettleOutcome::NotFound => "no such message any more; nothing changed",
        SettleOutcome::Invalid => "refused; nothing changed",
    }
}

fn settlement(how: &SettleHow, delay: Option<std::time::Duration>) -> Settlement {
    match how.extend {
        Some(lease) => Settlement::Extend(lease),
        None if how.ack => Settlement::Ack,
        None if how.nack => Settlement::Nack(delay),
        None if how.reject => Settlement::Reject,
        None => delay.map_or(Settlement::Release, Settlement::ReleaseAfter),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_not_acknowledged_is_told_where_there_is_any() {
        assert_eq!(acknowledged_text(1, 0), "1 message acknowledged");
        let text = "1,200 messages acknowledged, 3 released";
        assert_eq!(acknowledged_text(1_200, 3), text);
    }

    #[test]
    fn what_was_settled_before_counts_as_settled_and_a_lost_lease_does_not() {
        assert!(all_settled(&[SettleOutcome::Ok, SettleOutcome::AlreadySettled]).is_ok());
        let failure = all_settled(&[SettleOutcome::Ok, SettleOutcome::LeaseLost]).unwrap_err();
        assert_eq!(failure.exit_code(), 1);
        assert!(failure.lines()[0].contains("1 of 2"));
    }
}
