//! The stored forms of `SettleWithOutput`, `ReportProgress` and `CancelMessage`.

use bytes::Bytes;
use ticketrail_core::command::{CancelMessage, ReportProgress, SettleWithOutput};
use ticketrail_core::{Fence, Offset, QueueId};

use super::settle::{settle, settle_from};
use crate::store;
use crate::stored::error::{DecodeError, required};
use crate::stored::parts::{message_at, message_at_from, progress, progress_from};

pub(super) fn output(command: &SettleWithOutput, messages: &[Bytes]) -> store::SettleWithOutput {
    store::SettleWithOutput {
        settle: Some(settle(&command.settle)),
        bytes: command.bytes,
        result_dropped: command.result_dropped,
        messages: messages.to_vec(),
    }
}

pub(super) fn output_from(
    stored: store::SettleWithOutput,
) -> Result<SettleWithOutput, DecodeError> {
    Ok(SettleWithOutput {
        settle: settle_from(required(stored.settle, "SettleWithOutput.settle")?)?,
        bytes: stored.bytes,
        result_dropped: stored.result_dropped,
    })
}

pub(super) fn report(command: &ReportProgress) -> store::ReportProgress {
    store::ReportProgress {
        queue_id: command.queue.0,
        offset: command.offset.0,
        fence: command.fence.0,
        progress: Some(progress(&command.progress)),
    }
}

pub(super) fn report_from(stored: store::ReportProgress) -> Result<ReportProgress, DecodeError> {
    Ok(ReportProgress {
        queue: QueueId(stored.queue_id),
        offset: Offset(stored.offset),
        fence: Fence(stored.fence),
        progress: progress_from(required(stored.progress, "ReportProgress.progress")?),
    })
}

pub(super) fn cancel(command: &CancelMessage) -> store::CancelMessage {
    let at = Some(message_at(command.at));
    store::CancelMessage { at }
}

pub(super) fn cancel_from(stored: store::CancelMessage) -> Result<CancelMessage, DecodeError> {
    let at = message_at_from(required(stored.at, "CancelMessage.at")?);
    Ok(CancelMessage { at })
}
