//! The settings for keys and deduplication ids, as clients give them.

use ticketrail_core::{Deduplication, OnKeyFailure, QueueKind, limits as core};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::{self, DeduplicationMode, KeyFailurePolicy};

use super::{Checked, millis};

const WINDOW: &str = "settings.deduplication_window";

pub(super) fn on_key_failure(wire: &v1::QueueSettings) -> Checked<OnKeyFailure> {
    match KeyFailurePolicy::try_from(wire.on_key_failure) {
        Ok(KeyFailurePolicy::Unspecified | KeyFailurePolicy::GoOn) => Ok(OnKeyFailure::GoOn),
        Ok(KeyFailurePolicy::Hold) => Ok(OnKeyFailure::Hold),
        Err(_) => {
            let must = format!("GO_ON or HOLD, it is {}", wire.on_key_failure);
            Err(Problem::invalid_field("settings.on_key_failure", must))
        }
    }
}

pub(super) fn deduplication(wire: &v1::QueueSettings) -> Checked<Deduplication> {
    match DeduplicationMode::try_from(wire.deduplication) {
        Ok(DeduplicationMode::Unspecified | DeduplicationMode::Window) => Ok(Deduplication::Window),
        Ok(DeduplicationMode::UntilDone) => Ok(Deduplication::UntilDone),
        Err(_) => {
            let must = format!("WINDOW or UNTIL_DONE, it is {}", wire.deduplication);
            Err(Problem::invalid_field("settings.deduplication", must))
        }
    }
}

pub(super) fn window(wire: &v1::QueueSettings) -> Checked<Option<u64>> {
    let bounds = core::DEDUPLICATION_WINDOW_MS_MIN..=core::DEDUPLICATION_WINDOW_MS_MAX;
    millis(wire.deduplication_window.as_ref(), bounds, WINDOW)
}

/// Refuses a mode that this kind of queue cannot have, and a window that the mode would ignore.
pub(super) fn check_window(kind: QueueKind, mode: Deduplication, has_window: bool) -> Checked<()> {
    match (kind, mode) {
        (QueueKind::Stream, Deduplication::UntilDone) => {
            let must = "WINDOW for a stream, whose messages are never done: each group reads them";
            Err(Problem::invalid_field("settings.deduplication", must))
        }
        (QueueKind::Work, Deduplication::UntilDone) if has_window => {
            let must = "absent together with UNTIL_DONE, which remembers an id for as long as its message is not done";
            Err(Problem::invalid_field(WINDOW, must))
        }
        _ => Ok(()),
    }
}
