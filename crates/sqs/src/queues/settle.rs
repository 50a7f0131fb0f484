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
    let results = settle(context, &queue, vec![item], context.deadline).await?;
    results
        .iter()
        .try_for_each(|result| judge(&queue, params, settling, result.outcome()))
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
    let settled = settle(context, &queue, items, context.deadline).await?;
    let valid = results
        .iter_mut()
        .zip(&batch)
        .filter(|((_, result), _)| result.is_ok());
    for (((_, result), (_, entry)), settled) in valid.zip(settled) {
        *result = judge(&queue, *entry, settling, settled.outcome());
    }
    answer.batch_results((result_entry, "BatchResultErrorEntry"), results, |_, ()| {});
    Ok(())
}

pub(super) fn handle_of(receipt: &[u8]) -> String {
    URL_SAFE_NO_PAD.encode(receipt)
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
    let request = v1::SettleRequest {
        namespace: context.namespace.to_owned(),
        queue: queue.name.clone(),
        items,
    };
    Ok(context.broker.settle(&request, deadline).await?.results)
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
    let receipt = URL_SAFE_NO_PAD.decode(handle).unwrap_or_default();
    if !context
        .broker
        .accepts_receipt(context.namespace, &queue.name, &receipt)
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
