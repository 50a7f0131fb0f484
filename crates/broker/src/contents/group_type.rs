//! Tells groups that lease from those with positions, in calls that the state machine does not check because they write nothing.

use ticketrail_core::{QueueView, Rejection, split_group};
use ticketrail_proto::error::Problem;

/// Whether this is a group of Kafka's consumers.
pub(crate) fn has_positions(view: &QueueView<'_>) -> bool {
    view.group.is_some_and(|group| group.has_positions)
}

/// Refuses a group with positions, which would otherwise look like an empty group that leases.
pub(crate) fn refuse_positions(view: &QueueView<'_>) -> Result<(), Problem> {
    match split_group(view.name) {
        (stream, Some(group)) if has_positions(view) => {
            Err(Problem::from(&Rejection::WrongGroupType {
                stream: stream.into(),
                group: group.into(),
                has_positions: true,
            }))
        }
        _ => Ok(()),
    }
}
