//! The stored forms of `SettleWithOutput`, `ReportProgress` and `CancelMessage`.

use bytes::Bytes;
use ticketrail_core::command::{CancelMessage, ReportProgress, SettleWithOutput};

use super::settle::{settle, settle_from};
use crate::store;
use crate::stored::error::{DecodeError, required};
use crate::stored::field::{Decoded, Field, convert};

convert! {
    struct ReportProgress => store::ReportProgress { queue => queue_id, offset, fence, progress }
    struct CancelMessage => store::CancelMessage { at }
}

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
