//! The roles and states of nodes.

pub(crate) use ticketrail_views::json::node::role;
use ticketrail_views::overview::NodeState;
use ticketrail_views::text::units::show_bytes;

pub(crate) fn state(state: &NodeState) -> String {
    match state {
        NodeState::Up => "up".to_owned(),
        NodeState::Fetching(progress) => format!(
            "up, fetches a snapshot: {} of {}",
            show_bytes(progress.bytes_done),
            show_bytes(progress.bytes_total)
        ),
        NodeState::Down(error) => format!("down ({})", error.reason().to_lowercase()),
        NodeState::Silent => "does not answer".to_owned(),
        NodeState::NotAsked => "not asked: not among the endpoints".to_owned(),
        _ => "unknown".to_owned(),
    }
}

/// A node's state for a table, which has no space for the reason.
pub(crate) fn state_cell(how: &NodeState, why_not_well: Option<&str>) -> String {
    match (how, why_not_well) {
        (NodeState::Up, Some(_)) => "up, not well".to_owned(),
        _ => state(how),
    }
}

pub(crate) fn not_well(node_id: u64, why: &str) -> String {
    format!("node {node_id} is not well: {why}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::Error;
    use ticketrail_client::proto::{Refusal, SnapshotProgress};

    #[test]
    fn how_a_node_is_is_told_in_words() {
        let refused = Refusal {
            reason: "CONNECT_FAILED".to_owned(),
            ..Default::default()
        };
        let half = SnapshotProgress {
            bytes_done: 1_024,
            bytes_total: 2_048,
        };
        for (how, expected) in [
            (NodeState::Up, "up"),
            (
                NodeState::Fetching(half),
                "up, fetches a snapshot: 1.0 KiB of 2.0 KiB",
            ),
            (
                NodeState::Down(Error::from(&refused)),
                "down (connect_failed)",
            ),
            (NodeState::Silent, "does not answer"),
            (NodeState::NotAsked, "not asked: not among the endpoints"),
        ] {
            assert_eq!(state(&how), expected);
        }
    }
}
