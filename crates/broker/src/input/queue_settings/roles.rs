//! Which settings apply to a work queue, a stream and a consumer group. A setting that does not apply is refused, and named in the error.

use ticketrail_core::settings::{QueueKind, Role, Setting};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;

use super::Checked;

/// The public names of a stream's retention settings.
pub(super) const RETENTION: [&str; 6] = [
    "max_age",
    "max_bytes",
    "max_messages",
    "max_partition_bytes",
    "compact",
    "keep_forever",
];

/// Fails at the first of these settings that does not apply to the role (work queue, stream or group).
pub(super) fn check_role<'a>(role: Role, names: impl IntoIterator<Item = &'a str>) -> Checked<()> {
    let Some(name) = names.into_iter().find(|name| !has(role, name)) else {
        return Ok(());
    };
    let must = advice(role, name);
    Err(Problem::invalid_field(format!("settings.{name}"), must))
}

fn has(role: Role, name: &str) -> bool {
    match (role, name) {
        // Two special cases: the state machine has no `keep_forever` setting, and a stream may state its only deduplication mode.
        (Role::Stream, "keep_forever" | "deduplication") => true,
        _ => Setting::from_public_name(name).is_some_and(|setting| setting.applies_to(role)),
    }
}

/// Why a role does not have a setting, and what to use instead.
fn advice(role: Role, name: &str) -> &'static str {
    match (role, name) {
        (Role::WorkQueue, "max_age") => {
            "absent for a work queue: use `message_ttl`, or create a queue of the kind STREAM"
        }
        (Role::WorkQueue, "keep_forever") => {
            "absent for a work queue, which deletes acknowledged messages: create a queue of the kind STREAM"
        }
        (Role::WorkQueue | Role::Group, "partitions" | "max_partition_bytes") => {
            "absent here: only a stream has partitions"
        }
        (
            Role::WorkQueue | Role::Group,
            "compact" | "min_compaction_lag" | "max_compaction_lag" | "tombstone_retention",
        ) => "absent here: only a stream can be compacted, so choose that kind",
        (Role::WorkQueue, _) => "absent for a work queue",
        (Role::Stream, "message_ttl") => {
            "absent for a stream: `max_age` says how long it keeps messages"
        }
        (Role::Stream, "overflow") => {
            "absent for a stream, which always deletes its oldest messages"
        }
        (Role::Stream, "idle_expiry") => {
            "absent for a stream, which stays until it is deleted; its groups may have it"
        }
        (Role::Stream | Role::Group, "delivery_delay") => {
            "absent for a stream and its groups: give each message a `delay`"
        }
        (Role::Stream, _) if !has(Role::Group, name) => "absent for a stream",
        (Role::Stream, _) => "absent for a stream: set it on each of its groups",
        (
            Role::Group,
            "max_age" | "max_bytes" | "max_messages" | "keep_forever" | "message_ttl" | "overflow",
        ) => "absent for a group: the retention of its stream says what is kept",
        (Role::Group, "deduplication" | "deduplication_window") => {
            "absent for a group: its stream drops duplicates when they are published"
        }
        (Role::Group, _) => "absent for a group",
    }
}

/// Parses the `kind` field; `None` if it is unspecified.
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

/// Refuses a `kind` setting on a consumer group, which is neither a work queue nor a stream.
pub(super) fn check_no_kind(kind: Option<QueueKind>) -> Checked<()> {
    match kind {
        None => Ok(()),
        Some(_) => Err(Problem::invalid_field(
            "settings.kind",
            "absent for a group",
        )),
    }
}

/// Requires either a retention limit or `keep_forever`, not both. An unlimited stream eventually fills the disk, so it must be explicit.
/// A stream `is_cleaned` if it has `compact` or `max_partition_bytes`, and then needs neither.
pub(super) fn check_retention(
    has_limit: bool,
    is_cleaned: bool,
    keep_forever: bool,
) -> Checked<()> {
    match (has_limit, keep_forever) {
        (true, true) => {
            let must = "false together with `max_age`, `max_bytes` or `max_messages`";
            Err(Problem::invalid_field("settings.keep_forever", must))
        }
        (false, false) if !is_cleaned => {
            let must = "true for a stream without a limit: set its retention with `max_age`, `max_bytes` or `max_messages`, or confirm that it keeps everything";
            Err(Problem::invalid_field("settings.keep_forever", must))
        }
        _ => Ok(()),
    }
}
