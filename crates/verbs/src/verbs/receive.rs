//! `ticketrail receive` and `ticketrail settle`: leases without a connection that holds them.

use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use serde_json::json;
use ticketrail_client::{
    Bytes, Delivery, FateKind, IntoJobResult, JobResult, RESULT_BYTES_MAX, Receipt, SettleOutcome,
    Settled, Settlement, Wanted,
};
use ticketrail_views::text::units::{count_of, show_count};

use super::queue;
use crate::args::{Receive, Settle, SettleHow};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::queues::fate::{Whereabouts, list_held_keys};
use crate::queues::source::Source;
use crate::records::read_whole;
use crate::show::output::{Output, too_slow};
use crate::show::{self, message};

/// The minimum time that the reader of standard output gets to read a message, even if less of its lease remains.
const PATIENCE_MIN: Duration = Duration::from_secs(1);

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
    let (found, stats) = tokio::join!(source.get(&context.client), calls.stats());
    if found.is_ok_and(|queue| queue.paused) {
        return queue::paused(source);
    }
    let all_wait = queue::keys::all_wait(context, source, &stats.unwrap_or_default());
    all_wait.unwrap_or_else(|| format!("nothing is ready in {source}"))
}

/// A receipt as `receive` prints it.
pub(super) fn receipt(text: &str) -> Result<Receipt> {
    message::parse_receipt(text)
        .ok_or_else(|| Failure::Usage(format!("`{text}` is not a receipt from `receive`")))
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
            // The lease has expired, so do not print the message: another consumer may have it by now.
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
    let text = format!("{} acknowledged", count_of(acknowledged, "message"));
    match given_back {
        0 => text,
        _ => format!("{text}, {} released", show_count(given_back)),
    }
}

pub(super) async fn settle(context: &Context, args: Settle) -> Result {
    let receipts = args.receipts.iter().map(|text| receipt(text));
    let receipts: Vec<Receipt> = receipts.collect::<Result<_>>()?;
    let result = match &args.result_file {
        Some(path) => Some(read_whole(path, RESULT_BYTES_MAX)?),
        None => args.result.clone().map(Bytes::from),
    };
    if let Some(body) = result {
        return ack_with_result(context, &args, &receipts, body).await;
    }
    let settlement = settlement(&args.how, args.delay);
    let reason = args.reason.as_deref().unwrap_or_default();
    let items = receipts
        .into_iter()
        .map(|receipt| (receipt, settlement, reason));
    let answers = match context.client.settle_with_fates(&args.queue, items).await {
        Err(error)
            if error
                .field()
                .is_some_and(|field| field.ends_with(".receipt")) =>
        {
            // The receipt belongs to another queue, so check whether the named queue exists at all.
            context.client.get_queue(&args.queue).await?;
            return Err(error.into());
        }
        answers => answers?,
    };
    let outcomes: Vec<_> = answers.iter().map(|answer| answer.outcome).collect();
    report_outcomes(context, &args, &outcomes)?;
    report_given_up(context, &args, &answers).await;
    all_settled(&outcomes)
}

async fn ack_with_result(
    context: &Context,
    args: &Settle,
    receipts: &[Receipt],
    body: Bytes,
) -> Result {
    let [receipt] = receipts else {
        let text = "a result belongs to one message: give one receipt";
        return Err(Failure::Usage(text.to_owned()));
    };
    let acknowledged = context.client.ack_with_result(receipt, result_of(body));
    let outcome = acknowledged.await.map_err(|error| {
        let hint =
            "the message is not acknowledged: settle it again, if need be without the result";
        let hint = (!error.is_outcome_unknown()).then_some(hint);
        Failure::from(error).hints(hint)
    })?;
    report_outcomes(context, args, &[outcome])?;
    all_settled(&[outcome])
}

/// A result from the shell. It is marked as text if it is UTF-8.
pub(super) fn result_of(body: Bytes) -> Option<JobResult> {
    match std::str::from_utf8(&body) {
        Ok(text) => text.into_job_result(),
        Err(_) => body.into_job_result(),
    }
}

fn report_outcomes(context: &Context, args: &Settle, outcomes: &[SettleOutcome]) -> Result {
    for (text, outcome) in args.receipts.iter().zip(outcomes) {
        let object = json!({ "receipt": text, "outcome": outcome_word(*outcome) });
        context.done(outcome_sentence(*outcome), &object)?;
    }
    Ok(())
}

/// Reports where given-up messages went, with one line per destination.
async fn report_given_up(context: &Context, args: &Settle, answers: &[Settled]) {
    let source = Source::given(&args.queue, &args.in_group);
    let whereabouts = Whereabouts::new(&context.client);
    let mut counts: BTreeMap<String, u64> = BTreeMap::new();
    for fate in answers.iter().filter_map(|answer| answer.fate.as_ref()) {
        let place = match fate.kind() {
            FateKind::Held => Some(format!(
                "one with an ordering key is parked, and blocks its key: {}",
                list_held_keys(&source)
            )),
            FateKind::Cancelled => {
                context
                    .show
                    .note("a message that was cancelled is now deleted");
                None
            }
            _ => whereabouts.of(&source, fate).await,
        };
        if let Some(place) = place {
            *counts.entry(place).or_default() += 1;
        }
    }
    // Print nothing for a stream: the report would have to name the group, which only the cluster can derive from a receipt.
    if counts.is_empty()
        || !source
            .get(&context.client)
            .await
            .is_ok_and(|queue| queue.stream.is_none())
    {
        return;
    }
    let how = if args.how.reject {
        "rejected"
    } else {
        "failed permanently"
    };
    for (place, count) in counts {
        show::remark(&format!("{} {how}: {place}", count_of(count, "message")));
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
        "{lost} of {} could not be settled: the lease had ended, and the message may be redelivered",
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
