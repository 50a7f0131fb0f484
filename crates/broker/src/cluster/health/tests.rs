use ticketrail_raft::Member;
use tokio::time::{Instant, advance};

use super::*;

const WELL: (bool, &str) = (true, "well");

/// The status of node 1 as a follower of node 2.
fn follower(committed: u64, held: u64) -> Status {
    Status {
        node_id: NodeId(1),
        leader: Some(NodeId(2)),
        leader_contact_ms_ago: Some(20),
        committed_index: Some(committed),
        last_log_index: Some(held),
        durable_index: Some(held),
        applied_index: Some(held),
        ..Status::default()
    }
}

/// The status of node 1 as the leader, whose only follower has acknowledged the entries up to `matched`.
fn leader(term: u64, written: u64, matched: u64) -> Status {
    let member = Member {
        voter: true,
        matched_index: Some(matched),
        ..Member::default()
    };
    Status {
        term,
        leader: Some(NodeId(1)),
        quorum_ack_ms_ago: Some(20),
        members: [(NodeId(1), member.clone()), (NodeId(2), member)].into(),
        applied_index: Some(matched),
        ..follower(matched, written)
    }
}

impl Observed {
    fn well() -> Self {
        let mut node = Self::default();
        node.reach.reached(0);
        assert_eq!(node.says(&follower(10, 10)), WELL);
        node
    }

    fn says(&mut self, status: &Status) -> (bool, &'static str) {
        let Health { serving, unhealthy } = self.health(status);
        (
            serving,
            unhealthy.map_or("well", |unhealthy| unhealthy.word()),
        )
    }

    /// Runs 100 health checks, and returns the results as (serving, health label), without consecutive duplicates.
    fn goes_through(&mut self, status: impl Fn(u64) -> Status) -> Vec<(bool, &'static str)> {
        let look = |look| {
            self.progress.note(&status(look));
            self.says(&status(look))
        };
        let mut said: Vec<_> = (0..100).map(look).collect();
        said.dedup();
        said
    }
}

#[test]
fn lag_is_a_time_and_not_a_count() {
    let said = |status: fn(u64) -> Status| Observed::well().goes_through(status);
    let busy = said(|look| follower(5_010 + 500 * look, 10 + 500 * look));
    assert_eq!(busy, [WELL]);
    assert_eq!(said(|_| follower(11, 10)), [WELL, (false, "stuck")]);
    let slow = said(|look| follower(10 + 2 * look, 10 + look));
    assert_eq!(slow, [WELL, (true, "lags")]);
    let applies_unsynced = said(|look| Status {
        durable_index: Some(10),
        ..follower(10 + look, 10 + look)
    });
    assert_eq!(applies_unsynced, [WELL, (true, "disk_hangs")]);
}

#[test]
fn who_was_away_is_not_well_before_it_has_what_it_missed() {
    let mut node = Observed::default();
    assert_eq!(node.says(&follower(10, 10)), (true, "catches_up"));
    node.reach.reached(0);
    let away = node.goes_through(|_| Status {
        leader_contact_ms_ago: Some(60_000),
        ..follower(10, 10)
    });
    assert_eq!(away, [(false, "no_majority")]);
    assert_eq!(node.says(&follower(11, 10)), (true, "catches_up"));
    assert_eq!(node.says(&follower(12, 11)), WELL);
}

#[test]
fn a_node_without_space_for_a_snapshot_says_how_much_is_missing() {
    let waits = Status {
        missing_space_bytes: Some((3 << 20) + 1),
        ..follower(5_000, 10)
    };
    let mut node = Observed::well();
    let said = node.goes_through(|_| waits.clone());
    assert_eq!(said.last(), Some(&(false, "lacks_space")));
    let why = node.health(&waits).unhealthy.map(|why| why.to_string());
    assert!(why.is_some_and(|why| why.starts_with("it needs 4 MiB more free disk space")));
}

#[test]
fn a_leader_judges_by_what_it_has_sent_in_its_own_term() {
    let mut node = Observed::well();
    let said = node.goes_through(|_| leader(1, 12, 10));
    assert_eq!(said, [WELL, (true, "commits_nothing")]);
    assert_eq!(node.progress.overdue_of(&leader(1, 20, 10), NodeId(2)), 2);
    assert_eq!(node.progress.overdue_of(&leader(2, 20, 0), NodeId(2)), 0);
}

#[tokio::test(start_paused = true)]
async fn one_leader_must_be_missed_often_and_for_long() {
    let (mut node, status) = (Observed::well(), follower(10, 10));
    for (leader, expected) in [(3, WELL), (2, WELL), (2, (false, "leader_unreachable"))] {
        let began = Instant::now();
        advance(PATIENCE).await;
        node.reach.missed(NodeId(leader), began, String::new());
        assert_eq!(node.says(&status), expected);
    }
    for (overdue, expected) in [(1, WELL), (1, (true, "unacknowledged")), (0, WELL)] {
        node.reach.reached(overdue);
        assert_eq!(node.says(&status), expected);
    }
}
