//! Deleting messages and changing their visibility, by their receipt handles.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use ticketrail_core::Right;
use ticketrail_proto::v1::{self, SettleKind, SettleOutcome};
use tokio::time::Instant;

use super::queue::{Queue, seconds};
use crate::context::Context;
use crate::error::{Error, Kind, Result, quoted};
use crate::limits::VISIBILITY_SECONDS;
use crate::wire::{Params, Writer};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Settling {
    Delete,
    ChangeVisibility,
}

pub(crate) async fn one(
    context: &Context<'_>,
    params: Params<'_>,
    settling: Settling,
) -> Result<()> {
    let queue = Queue::of(context, params, Right::Consume).await?;
    let item = item(context, &queue, params, settling).map_err(|error| match error.kind() {
        Kind::INVALID_RECEIPT => Error::new(error.kind(), "The input receipt handle is invalid."),
        _ => error,
    })?;
    let results = perform(context, &queue, vec![item], settling).await?;
    for result in results {
        finish(context, &queue, params, settling, result.outcome()).await?;
    }
    Ok(())
}

pub(crate) async fn batch(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
    settling: Settling,
) -> Result<()> {
    let (request_entry, result_entry) = match settling {
        Settling::Delete => (
            "DeleteMessageBatchRequestEntry",
            "DeleteMessageBatchResultEntry",
        ),
        Settling::ChangeVisibility => (
            "ChangeMessageVisibilityBatchRequestEntry",
            "ChangeMessageVisibilityBatchResultEntry",
        ),
    };
    let queue = Queue::of(context, params, Right::Consume).await?;
    let batch = params.batch("Entries", request_entry)?;
    let (mut items, mut results) = (Vec::new(), Vec::new());
    for &(id, entry) in &batch {
        results.push((
            id,
            item(context, &queue, entry, settling).map(|item| items.push(item)),
        ));
    }
    let settled = perform(context, &queue, items, settling).await?;
    let mut settled = settled.into_iter();
    for ((_, result), (_, entry)) in results.iter_mut().zip(&batch) {
        if result.is_ok()
            && let Some(settled) = settled.next()
        {
            *result = finish(context, &queue, *entry, settling, settled.outcome()).await;
        }
    }
    answer.batch_results((result_entry, "BatchResultErrorEntry"), results, |_, ()| {});
    Ok(())
}

/// A delivery's receipt. If the message can become a dead letter, a dot and the tracer follow, by which a delete still finds it.
pub(super) fn handle_of(context: &Context<'_>, queue: &Queue, delivery: &v1::Delivery) -> String {
    let mut handle = URL_SAFE_NO_PAD.encode(&delivery.receipt);
    if queue.outline.settings.dead_letter.is_some()
        && let Some(tracer) = context.broker.tracer(delivery)
    {
        handle.push('.');
        URL_SAFE_NO_PAD.encode_string(tracer, &mut handle);
    }
    handle
}

/// The receipt and the tracer of a handle. What is missing or unreadable is empty.
fn parts_of(handle: &str) -> [Vec<u8>; 2] {
    let (receipt, tracer) = handle.split_once('.').unwrap_or((handle, ""));
    [receipt, tracer].map(|part| URL_SAFE_NO_PAD.decode(part).unwrap_or_default())
}

/// Hides a message for this time from now on. With 0 it is ready at once, and its delivery counts.
pub(super) fn hiding(receipt: Bytes, time_seconds: u32) -> v1::SettleItem {
    let (time, item) = (
        Some(seconds(time_seconds)),
        v1::SettleItem {
            receipt,
            ..Default::default()
        },
    );
    match time_seconds {
        0 => v1::SettleItem {
            kind: SettleKind::Nack.into(),
            delay: time,
            ..item
        },
        _ => v1::SettleItem {
            kind: SettleKind::Extend.into(),
            lease_duration: time,
            ..item
        },
    }
}

pub(super) async fn settle(
    context: &Context<'_>,
    queue: &Queue,
    items: Vec<v1::SettleItem>,
    deadline: Instant,
) -> Result<Vec<v1::SettleResult>> {
    if items.is_empty() {
        return Ok(Vec::new());
    }
    let request = request(context, queue, items);
    Ok(context.broker.settle(&request, deadline).await?.results)
}

/// Settles for a client. The visibility that it has set must last, even if an earlier message of the group returns.
async fn perform(
    context: &Context<'_>,
    queue: &Queue,
    items: Vec<v1::SettleItem>,
    settling: Settling,
) -> Result<Vec<v1::SettleResult>> {
    if settling == Settling::Delete || !queue.is_fifo() || items.is_empty() {
        return settle(context, queue, items, context.deadline).await;
    }
    let request = request(context, queue, items);
    Ok(context
        .broker
        .reserve(&request, context.deadline)
        .await?
        .results)
}

fn request(context: &Context<'_>, queue: &Queue, items: Vec<v1::SettleItem>) -> v1::SettleRequest {
    v1::SettleRequest {
        namespace: context.namespace.to_owned(),
        queue: queue.store().to_owned(),
        items,
    }
}

fn item(
    context: &Context<'_>,
    queue: &Queue,
    params: Params<'_>,
    settling: Settling,
) -> Result<v1::SettleItem> {
    let handle = params.required("ReceiptHandle")?;
    let time = match settling {
        Settling::Delete => None,
        Settling::ChangeVisibility => {
            let time = params.integer("VisibilityTimeout", VISIBILITY_SECONDS)?;
            Some(time.ok_or_else(|| Error::missing("VisibilityTimeout"))?)
        }
    };
    let [receipt, _] = parts_of(handle);
    if !context
        .broker
        .accepts_receipt(context.namespace, queue.store(), &receipt)
    {
        let message = format!(
            "The input receipt handle \"{}\" is not a valid receipt handle.",
            quoted(handle)
        );
        return Err(Error::new(Kind::INVALID_RECEIPT, message));
    }
    Ok(match time {
        Some(time) => hiding(receipt.into(), time),
        None => v1::SettleItem {
            receipt: receipt.into(),
            kind: SettleKind::Ack.into(),
            ..Default::default()
        },
    })
}

/// Completes a settlement. Amazon moves a message to the dead-letter queue only at the next receive, so until then a delete counts.
async fn finish(
    context: &Context<'_>,
    queue: &Queue,
    params: Params<'_>,
    settling: Settling,
    outcome: SettleOutcome,
) -> Result<()> {
    let has_left = match outcome {
        SettleOutcome::NotFound | SettleOutcome::AlreadySettled => true,
        // A stream keeps the message, so a group may answer this. A FIFO queue then refuses the delete, which must change nothing.
        SettleOutcome::LeaseLost => queue.group.is_some() && !queue.is_fifo(),
        _ => false,
    };
    if settling == Settling::Delete && has_left {
        let [receipt, tracer] = parts_of(params.required("ReceiptHandle")?);
        if !tracer.is_empty() {
            let (broker, name) = (&context.broker, queue.consumed(context)?);
            broker
                .ack_dead_letter(name, &receipt, &tracer, context.deadline)
                .await?;
        }
    }
    judge(queue, params, settling, outcome)
}

/// What a client is told of a settlement. An old handle has changed nothing, whatever the answer.
fn judge(
    queue: &Queue,
    params: Params<'_>,
    settling: Settling,
    outcome: SettleOutcome,
) -> Result<()> {
    let why = match (settling, outcome) {
        (_, SettleOutcome::Ok) => return Ok(()),
        (Settling::Delete, SettleOutcome::LeaseLost) if queue.is_fifo() => {
            "The receipt handle has expired"
        }
        (Settling::Delete, _) => return Ok(()),
        // It has already returned, with an earlier message of its group.
        (Settling::ChangeVisibility, SettleOutcome::LeaseLost)
            if queue.is_fifo()
                && params.integer("VisibilityTimeout", VISIBILITY_SECONDS)? == Some(0) =>
        {
            return Ok(());
        }
        (Settling::ChangeVisibility, SettleOutcome::LeaseLost) => {
            let message = "The message is not in flight under this receipt handle: its visibility timeout has ended.";
            return Err(Error::new(Kind::NOT_IN_FLIGHT, message));
        }
        (Settling::ChangeVisibility, _) => {
            "Message does not exist or is not available for visibility timeout change"
        }
    };
    Err(Error::invalid_value(
        "ReceiptHandle",
        params.required("ReceiptHandle")?,
        why,
    ))
}
