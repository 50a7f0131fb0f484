//! What the nodes tell of a trouble, read without the rules.
//!
//! Nodes measure some things only every few seconds, and mend others by themselves. So the test waits for these signs, and then asks the
//! rules once.

use super::timeline::{Look, Series};

const MIB: f64 = (1 << 20) as f64;

/// Whether two looks show the trouble of an alert. Most troubles are there as soon as their calls are answered, and need no sign.
pub(super) fn show(alert: &str, first: &Look, last: &Look) -> bool {
    let on_a_node = |shows: &dyn Fn(&Series) -> bool| last.told().any(shows);
    let has = |name| on_a_node(&|told| sum(told, name, "") > 0.0);
    let grew = |name, label, least: f64| {
        last.nodes.iter().any(|(id, told)| {
            let both = first.nodes[id].as_ref().zip(told.as_ref());
            both.is_some_and(|(from, to)| sum(to, name, label) - sum(from, name, label) >= least)
        })
    };
    let losses = "ticketrail_queue_recent_losses";
    match alert {
        "TicketrailExpired" => grew(losses, "\"expired\"", 1.0),
        "TicketrailGivenUp" => grew(losses, "\"dead_lettered\"", 1.0),
        "TicketrailReplicaLag" => grew("ticketrail_raft_peer_lag_entries", "", 3.0),
        "TicketrailLeaderChanges" => grew("ticketrail_raft_leader_changes_total", "", 1.0),
        "TicketrailNodeHandshakesFail" => {
            grew("ticketrail_tls_handshake_failures_total", "\"nodes\"", 1.0)
        }
        "TicketrailDiskFillsSoon" => grew("ticketrail_bound_used", "\"disk\"", MIB),
        "TicketrailDiskFull" => on_a_node(&|told| free_share(told) < 0.05),
        "TicketrailDiskWasFull" => has("ticketrail_disk_recoveries_total"),
        "TicketrailPublishesBlocked" => has("ticketrail_publishes_blocked"),
        "TicketrailBodiesNotCompacted" => on_a_node(&|told| bodies_share(told) > 1.25),
        "TicketrailArchiveFailing" => has("ticketrail_archive_failing"),
        "TicketrailClockAlarm" => has("ticketrail_clock_alarm"),
        "TicketrailClockOff" => on_a_node(&is_clock_off),
        "TicketrailNotWell" => on_a_node(&|told| sum(told, "ticketrail_ready", "") == 0.0),
        "TicketrailDiverged" => has("ticketrail_digests_differ_total"),
        "TicketrailStateReplaced" => has("ticketrail_state_replaced"),
        _ => true,
    }
}

/// What a node still tells of a trouble that was mended.
pub(super) fn left(told: &Series) -> Option<&'static str> {
    let counted = [
        ("ticketrail_clock_alarm", ""),
        ("ticketrail_raft_went_on_without", ""),
        ("ticketrail_raft_peer_overdue_entries", ""),
        ("ticketrail_publishes_blocked", ""),
        ("ticketrail_plain_connections", "\"nodes\""),
        ("ticketrail_dead_letter_jobs", "\"waiting\""),
        ("ticketrail_schedule_failing", ""),
        ("ticketrail_bound_used", "\"consumers\""),
    ];
    let counted = counted.map(|(name, label)| (name, sum(told, name, label) > 0.0));
    let others = [
        ("a clock that is off", is_clock_off(told)),
        ("a disk with little space", free_share(told) < 0.15),
        ("too many bodies", bodies_share(told) > 1.25),
    ];
    let mut all = counted.into_iter().chain(others);
    all.find_map(|(what, is_left)| is_left.then_some(what))
}

/// The values of a metric whose labels contain this text.
fn values(told: &Series, name: &str, label: &str) -> impl Iterator<Item = f64> {
    told.iter().filter_map(move |(series, value)| {
        let (metric, labels) = series.split_once('{').unwrap_or((series, ""));
        (metric == name && labels.contains(label)).then_some(*value)
    })
}

fn sum(told: &Series, name: &str, label: &str) -> f64 {
    values(told, name, label).sum()
}

fn is_clock_off(told: &Series) -> bool {
    values(told, "ticketrail_clock_ahead_seconds", "").any(|ahead| ahead.abs() > 2.0)
}

fn free_share(told: &Series) -> f64 {
    sum(told, "ticketrail_disk_free_bytes", "") / sum(told, "ticketrail_disk_size_bytes", "")
}

/// Live and dead bodies, as a share of what there may be.
fn bodies_share(told: &Series) -> f64 {
    let bodies = sum(told, "ticketrail_log_folder_bytes", "_bodies\"");
    bodies / sum(told, "ticketrail_bodies_bytes_max", "")
}
