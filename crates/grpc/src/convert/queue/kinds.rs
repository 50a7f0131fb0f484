//! Which settings a work queue, a stream and a consumer group have. One that would do nothing is refused by its name.

use ticketrail_core::{QueueKind, QueueSettings};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;

use super::Checked;

/// The kind of object that settings belong to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    WorkQueue,
    Stream,
    Group,
}

impl From<QueueKind> for Kind {
    fn from(kind: QueueKind) -> Self {
        match kind {
            QueueKind::Work => Self::WorkQueue,
            QueueKind::Stream => Self::Stream,
        }
    }
}

impl Kind {
    /// Refuses the first of these settings that this kind does not have.
    pub(super) fn check<'a>(self, names: impl IntoIterator<Item = &'a str>) -> Checked<()> {
        let refuse = |name| {
            let must = self.lacks(name)?;
            Some(Problem::invalid_field(format!("settings.{name}"), must))
        };
        names.into_iter().find_map(refuse).map_or(Ok(()), Err)
    }

    /// Why this kind does not have a setting, and what to use instead; none if it has it.
    fn lacks(self, name: &str) -> Option<&'static str> {
        Some(match (self, name) {
            (Self::WorkQueue, "max_age") => {
                "absent for a work queue: use `message_ttl`, or create a queue of the kind STREAM"
            }
            (Self::WorkQueue, "keep_forever") => {
                "absent for a work queue, which forgets what is acknowledged: create a queue of the kind STREAM"
            }
            (Self::WorkQueue, _) => return None,
            (Self::Stream, "max_age" | "max_bytes" | "max_messages" | "keep_forever") => {
                return None;
            }
            (Self::Stream, "deduplication" | "deduplication_window") => return None,
            (Self::Stream, "message_ttl") => {
                "absent for a stream: `max_age` says how long it keeps messages"
            }
            (Self::Stream, "overflow") => {
                "absent for a stream, which always cuts its oldest messages"
            }
            (Self::Stream, "idle_expiry") => {
                "absent for a stream, which stays until it is deleted; its groups may have it"
            }
            (Self::Stream, _) => "absent for a stream: set it on each of its groups",
            (
                Self::Group,
                "max_age" | "max_bytes" | "max_messages" | "keep_forever" | "message_ttl"
                | "overflow",
            ) => "absent for a group: the retention of its stream says what is kept",
            (Self::Group, "deduplication" | "deduplication_window") => {
                "absent for a group: its stream leaves duplicates out when they are published"
            }
            (Self::Group, _) => return None,
        })
    }
}

/// The names of the settings that have a value.
pub(super) fn given(wire: &v1::QueueSettings) -> impl Iterator<Item = &'static str> {
    let settings = [
        ("lease_duration", wire.lease_duration.is_some()),
        ("max_deliveries", wire.max_deliveries.is_some()),
        ("retry_backoff", wire.retry_backoff.is_some()),
        ("dead_letter", wire.dead_letter.is_some()),
        ("on_reject", wire.on_reject != 0),
        ("message_ttl", wire.message_ttl.is_some()),
        ("idle_expiry", wire.idle_expiry.is_some()),
        ("max_messages", wire.max_messages.is_some()),
        ("max_bytes", wire.max_bytes.is_some()),
        ("overflow", wire.overflow != 0),
        ("messages_per_second", wire.messages_per_second.is_some()),
        ("single_active_consumer", wire.single_active_consumer),
        ("max_age", wire.max_age.is_some()),
        ("keep_forever", wire.keep_forever),
        ("on_key_failure", wire.on_key_failure != 0),
        ("deduplication", wire.deduplication != 0),
        ("deduplication_window", wire.deduplication_window.is_some()),
    ];
    settings
        .into_iter()
        .filter_map(|(name, is_set)| is_set.then_some(name))
}

/// The field `kind`; none if it is left open.
pub(super) fn kind(wire: &v1::QueueSettings) -> Checked<Option<QueueKind>> {
    match v1::QueueKind::try_from(wire.kind) {
        Ok(v1::QueueKind::Unspecified) => Ok(None),
        Ok(v1::QueueKind::Work) => Ok(Some(QueueKind::Work)),
        Ok(v1::QueueKind::Stream) => Ok(Some(QueueKind::Stream)),
        Err(_) => {
            let must = format!("WORK or STREAM, it is {}", wire.kind);
            Err(Problem::invalid_field("settings.kind", must))
        }
    }
}

/// A group is neither kind of queue.
pub(super) fn check_no_kind(kind: Option<QueueKind>) -> Checked<()> {
    match kind {
        None => Ok(()),
        Some(_) => Err(Problem::invalid_field(
            "settings.kind",
            "absent for a group",
        )),
    }
}

/// Whether a stream ever cuts messages.
pub(super) fn has_limit(stream: &QueueSettings) -> bool {
    stream.max_age_ms.is_some() || stream.max_bytes.is_some() || stream.max_messages.is_some()
}

/// A stream without a limit fills the disk in the end, so its owner must ask for that by name.
pub(super) fn check_retention(has_limit: bool, keep_forever: bool) -> Checked<()> {
    match (has_limit, keep_forever) {
        (true, true) => {
            let must = "false together with `max_age`, `max_bytes` or `max_messages`";
            Err(Problem::invalid_field("settings.keep_forever", must))
        }
        (false, false) => {
            let must = "true for a stream without a limit: say what it keeps with `max_age`, `max_bytes` or `max_messages`, or that it keeps everything";
            Err(Problem::invalid_field("settings.keep_forever", must))
        }
        _ => Ok(()),
    }
}
