//! Checks the value that a client gives for one setting.

use ticketrail_core::settings::{
    Deduplication, OnKeyFailure, OnReject, Overflow, QueueKind, QueueSettings, Setting,
};
use ticketrail_proto::error::Problem;
use ticketrail_proto::settings::{Scalar, scalar};
use ticketrail_proto::v1::{self, DeduplicationMode, KeyFailurePolicy};

use super::Checked;
use super::backoff::backoff;
use super::rate::rate;
use super::target::dead_letter;
use crate::input::check::millis;

/// Checks one setting, and writes it to `into`. An absent one gets its default. `into.rabbitmq_rules` widens what is valid.
pub(super) fn read(
    wire: &v1::QueueSettings,
    setting: Setting,
    into: &mut QueueSettings,
) -> Checked<()> {
    let (path, rabbitmq_rules) = (setting.descriptor().public_path, into.rabbitmq_rules);
    match setting {
        Setting::MaxDeliveries => into.max_deliveries = wire.max_deliveries,
        Setting::RetryBackoff => {
            into.retry_backoff = wire.retry_backoff.as_ref().map(backoff).transpose()?;
        }
        Setting::DeadLetter => {
            let given = wire.dead_letter.as_ref();
            into.dead_letter = given
                .map(|given| dead_letter(given, rabbitmq_rules))
                .transpose()?;
        }
        Setting::OnReject => into.on_reject = on_reject(wire)?,
        Setting::Overflow => into.overflow = overflow(wire)?,
        Setting::Rate => into.rate = rate(wire.messages_per_second, path)?,
        Setting::OnKeyFailure => into.on_key_failure = on_key_failure(wire)?,
        Setting::Deduplication => into.deduplication = deduplication(wire)?,
        _ => into.set_number(setting, number(wire, setting, rabbitmq_rules)?),
    }
    Ok(())
}

/// Reads a numeric setting, and checks it against its bounds.
fn number(
    wire: &v1::QueueSettings,
    setting: Setting,
    rabbitmq_rules: bool,
) -> Checked<Option<u64>> {
    let row = setting.descriptor();
    let Some((given, bounds)) = scalar(wire, setting).zip(setting.bounds(rabbitmq_rules)) else {
        return Ok(None);
    };
    match given {
        Scalar::Duration(span) => millis(Some(&span), bounds.range(), row.public_path),
        Scalar::Number(number) if bounds.range().contains(&number) => Ok(Some(number)),
        Scalar::Number(_) => {
            let must = match bounds.max {
                u64::MAX => format!("{} or more, or absent", bounds.min),
                max => format!("{}..{max}, or absent", bounds.min),
            };
            Err(Problem::invalid_field(row.public_path, must))
        }
    }
}

fn on_reject(wire: &v1::QueueSettings) -> Checked<OnReject> {
    match v1::RejectPolicy::try_from(wire.on_reject) {
        Ok(v1::RejectPolicy::Unspecified | v1::RejectPolicy::Drop) => Ok(OnReject::Drop),
        Ok(v1::RejectPolicy::Park) => Ok(OnReject::Park),
        Err(_) => {
            let must = format!("DROP or PARK, it is {}", wire.on_reject);
            Err(Problem::invalid_field("settings.on_reject", must))
        }
    }
}

fn overflow(wire: &v1::QueueSettings) -> Checked<Overflow> {
    match v1::OverflowPolicy::try_from(wire.overflow) {
        Ok(v1::OverflowPolicy::Unspecified | v1::OverflowPolicy::RejectPublish) => {
            Ok(Overflow::RejectPublish)
        }
        Ok(v1::OverflowPolicy::DropHead) => Ok(Overflow::DropHead),
        Ok(v1::OverflowPolicy::DeadLetterHead) => Ok(Overflow::DeadLetterHead),
        Err(_) => {
            let must = format!(
                "REJECT_PUBLISH, DROP_HEAD or DEAD_LETTER_HEAD, it is {}",
                wire.overflow
            );
            Err(Problem::invalid_field("settings.overflow", must))
        }
    }
}

fn on_key_failure(wire: &v1::QueueSettings) -> Checked<OnKeyFailure> {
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

/// Refuses a deduplication mode that this kind of queue does not support, and a window that the mode would ignore.
pub(super) fn check_window(kind: QueueKind, mode: Deduplication, has_window: bool) -> Checked<()> {
    match (kind, mode) {
        (QueueKind::Stream, Deduplication::UntilDone) => {
            let must = "WINDOW for a stream, whose messages are never done: each group reads them";
            Err(Problem::invalid_field("settings.deduplication", must))
        }
        (QueueKind::Work, Deduplication::UntilDone) if has_window => {
            let must = "absent together with UNTIL_DONE, which remembers an id for as long as its message is not done";
            Err(Problem::invalid_field(
                "settings.deduplication_window",
                must,
            ))
        }
        _ => Ok(()),
    }
}
