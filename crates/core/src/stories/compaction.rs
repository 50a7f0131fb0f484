//! Messages are removed from the middle of a stream, and leave gaps. When that is due is tested in `compaction_due`.

use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::stories::groups::{catch_up, delete, of_first};
use crate::stories::partitions::*;
use crate::stories::positions::commit;
use crate::stories::script::*;
use crate::stories::streams::*;
use crate::*;

pub(super) const STREAM: QueueId = QueueId(1);

pub(super) fn compacted() -> QueueSettings {
    QueueSettings {
        compact: true,
        ..for_ever()
    }
}

/// Each range is a partition, an offset and a count.
fn removal(cause: RemovalCause, ranges: &[(u32, u64, u32)]) -> Command {
    let ranges = ranges
        .iter()
        .map(|&(partition, offset, count)| RecordRange {
            partition,
            offset,
            count,
        });
    Command::RemoveRecords(RemoveRecords {
        stream: STREAM,
        cause,
        ranges: ranges.collect(),
    })
}

/// The group `g` before one batch of a compacted stream.
fn group_before(count: u32) -> Script {
    let mut script = Script::with_stream(compacted(), &["g"]);
    script.produce(batch(0, count));
    script
}

impl Script {
    /// Returns how many messages were removed.
    pub(super) fn compact(&mut self, ranges: &[(u32, u64, u32)]) -> u64 {
        match self.run(removal(RemovalCause::Compaction, ranges)) {
            Outcome::Purged { messages, .. } => messages,
            other => panic!("{other:?}"),
        }
    }

    /// The offsets at which readers find a message of `s`.
    pub(super) fn offsets(&self) -> Vec<u64> {
        let peeked = self.state.peek(STREAM, None, Offset(0), usize::MAX);
        peeked.iter().map(|it| it.offset.0).collect()
    }

    /// Many commands in one entry, of which none may be refused.
    pub(super) fn run_all(&mut self, commands: impl IntoIterator<Item = Command>) {
        let stamps = Stamps {
            lease_now: self.state.lease_now(),
            wall_now: self.state.wall_now(),
        };
        for outcome in self.entry(stamps, commands.into_iter().collect()) {
            assert!(!matches!(outcome, Outcome::Rejected(_)), "{outcome:?}");
        }
    }
}

#[test]
fn a_removal_frees_bodies_and_moves_no_offset() {
    let mut script = topic(2, compacted());
    script.produce(batch(0, 4));
    script.produce(batch(1, 4));
    assert_eq!(script.compact(&[(0, 0, 1), (0, 2, 1), (1, 2, 99)]), 4);
    assert_eq!(script.events, ["q1 ready"]);
    assert_eq!(script.offsets(), [1, 3, 4, 5]);
    assert_eq!(script.partitions(), [(0, 4), (0, 4)]);
    let QueueView {
        counters, bytes, ..
    } = script.queue("s");
    assert_eq!((counters.compacted, bytes), (4, 100));
    assert_eq!((script.kept(), script.live()), ((0, 8), 4));

    assert_eq!(script.compact(&[(0, 2, 1), (7, 0, 1)]), 0);
    assert!(script.events.is_empty());
    assert_eq!(script.produce(batch(1, 1)), 4);
}

#[test]
fn a_batch_that_lost_a_record_is_no_longer_intact() {
    let mut script = topic(1, compacted());
    script.produce(batch(0, 3));
    script.produce(batch(0, 2));
    script.compact(&[(0, 1, 1)]);
    let runs = script.state.partition_runs(STREAM, 0, 0..5, u64::MAX, 9);
    let told = |it: &PartitionRun| (it.offset, it.count, it.body.unwrap().item, it.is_intact);
    assert_eq!(
        Vec::from_iter(runs.iter().map(told)),
        [(0, 1, 0, false), (2, 1, 2, false), (3, 2, 0, true)]
    );
}

#[test]
fn ranges_must_ascend_and_be_bounded() {
    let mut script = group_before(9);
    let too_many = Vec::from_iter((0..=limits::REMOVED_RANGES_MAX as u64).map(|k| (0, k, 1)));
    for ranges in [
        &[][..],
        &[(0, 0, 0)],
        &[(0, 0, 2), (0, 1, 1)],
        &[(1, 0, 1), (0, 1, 1)],
        &[(0, 0, limits::REMOVED_RECORDS_MAX), (1, 0, 1)],
        &too_many,
    ] {
        assert!(matches!(
            script.refused(removal(RemovalCause::Compaction, ranges)),
            Rejection::InvalidField {
                field: "ranges",
                ..
            }
        ));
    }
}

#[test]
fn a_removal_needs_its_stream_and_the_setting_of_its_cause() {
    let mut script = group_before(2);
    script.run(removal(RemovalCause::Retention, &[(0, 0, 1)]));
    let changes = QueueChanges {
        compact: Some(false),
        ..QueueChanges::default()
    };
    script.run(update("s", changes));
    assert_eq!(script.compact(&[(0, 0, 1)]), 0);
    assert_eq!(script.offsets(), [0, 1]);
    script.run(delete("s"));
    assert_eq!(script.compact(&[(0, 0, 1)]), 0);
}

#[test]
fn a_message_stays_until_its_minimum_lag_is_over() {
    let settings = QueueSettings {
        min_compaction_lag_ms: Some(500),
        ..compacted()
    };
    let mut script = topic(1, settings);
    script.produce(batch(0, 2));
    script.pass(499);
    script.produce(batch(0, 2));
    assert_eq!(script.compact(&[(0, 0, 4)]), 0);
    script.pass(1);
    assert_eq!(script.compact(&[(0, 0, 4)]), 2);
}

#[test]
fn a_group_keeps_what_it_has_begun_and_counts_what_it_had_not_reached() {
    let mut script = group_before(6);
    assert_eq!(script.read("g", 3), [0, 1, 2]);
    let nack = SettleKind::Nack { delay_ms: Some(0) };
    script.settle(vec![
        of_first(0, 1, 1, SettleKind::Ack),
        of_first(1, 1, 2, nack),
    ]);
    assert_eq!(script.compact(&[(0, 0, 5)]), 3);
    assert_eq!(script.offsets(), [1, 2, 5]);
    let view = script.queue(&of_s("g"));
    let group = view.group.unwrap();
    assert_eq!(
        (view.counters.compacted, group.lag, group.next_offset),
        (2, 3, Offset(5))
    );
    assert_eq!(script.read("g", 9), [1, 5]);
}

#[test]
fn a_group_counts_a_gap_at_its_position_beside_an_older_one() {
    let mut script = group_before(6);
    script.compact(&[(0, 3, 1)]);
    script.compact(&[(0, 0, 2)]);
    assert_eq!(script.queue(&of_s("g")).counters.compacted, 3);
    assert_eq!(script.read("g", 9), [2, 4, 5]);
}

#[test]
fn a_gap_at_the_end_is_no_lag() {
    let mut script = topic(1, compacted());
    script.produce(batch(0, 6));
    script.run(commit(None, 0, 2));
    script.run(group("h", StreamPosition::Earliest, impatient()));
    script.compact(&[(0, 0, 1), (0, 3, 3)]);
    let lags = |it: &Script| ["g", "h"].map(|name| it.queue(&of_s(name)).group.unwrap().lag);
    assert_eq!(lags(&script), [1, 2]);
    script.run(commit(None, 0, 3));
    script.work(&of_s("h"), 2, SettleKind::Ack, "");
    assert_eq!(lags(&script), [0, 0]);
}

#[test]
fn a_search_by_time_finds_the_message_behind_a_gap() {
    let mut script = topic(1, compacted());
    for max_time_ms in [0, 100, 200] {
        script.produce(Produce {
            max_time_ms,
            ..batch(0, 2)
        });
        script.pass(100);
    }
    script.compact(&[(0, 2, 2)]);
    let state = &script.state;
    assert_eq!(
        state.offset_at_time("default", "s", WallTime(50)),
        Ok(Offset(4))
    );
    assert_eq!(state.partition_offset_at_time(STREAM, 0, 0, 50), Some(4));
}

#[test]
fn retention_counts_no_gap_and_ends_behind_the_last_message_that_it_cuts() {
    let settings = QueueSettings {
        max_messages: Some(6),
        ..compacted()
    };
    let mut script = Script::with_stream(settings, &["g"]);
    script.produce(batch(0, 6));
    script.compact(&[(0, 0, 2), (0, 3, 2)]);
    script.produce(batch(0, 4));
    assert_eq!(script.kept(), (0, 10));
    script.produce(batch(0, 1));
    assert_eq!(
        (script.kept(), script.partitions()),
        ((3, 11), vec![(3, 11)])
    );
    assert_eq!(script.queue(&of_s("g")).counters.cut, 1);
}

#[test]
fn a_partition_loses_its_oldest_messages_beside_a_quiet_one() {
    let settings = QueueSettings {
        max_partition_bytes: Some(100),
        ..for_ever()
    };
    let mut script = topic(2, settings);
    for partition in [1, 0, 0, 1] {
        script.produce(batch(partition, 2));
    }
    script.run(removal(RemovalCause::Retention, &[(0, 0, 2)]));
    assert_eq!(script.partitions(), [(2, 4), (0, 4)]);
    assert_eq!((script.kept(), script.live()), ((0, 8), 6));
    script.run(removal(RemovalCause::Retention, &[(1, 0, 2)]));
    assert_eq!((script.kept(), script.queue("s").counters.cut), ((4, 8), 4));
}

#[test]
fn a_record_needs_a_key_and_a_full_quota_takes_some_tombstones() {
    let mut script = topic(1, compacted());
    let keyless = Command::Produce(Produce {
        lacks_key: true,
        ..batch(0, 1)
    });
    let stream = "s".into();
    assert_eq!(script.refused(keyless), Rejection::KeyRequired { stream });

    script.run(super::quotas::set(None, Some(200), None));
    let tombstones = Produce {
        only_tombstones: true,
        ..batch(0, 1)
    };
    script.produce(batch(0, 1));
    script.produce(batch(0, 1));
    let is_full = |script: &mut Script, batch| {
        let rejection = script.refused(Command::Produce(batch));
        matches!(rejection, Rejection::QuotaFull { .. })
    };
    assert!(is_full(&mut script, batch(0, 1)));
    script.produce(tombstones.clone());
    assert!(is_full(&mut script, tombstones));
    assert_eq!(script.compact(&[(0, 0, 2)]), 2);
    script.produce(batch(0, 1));
}

#[test]
fn a_long_seek_passes_over_gaps_and_holds_removals_off() {
    let mut script = group_before(6_000);
    let every_other = Vec::from_iter((0..2_000).map(|k| (0, 2 * k, 1)));
    script.compact(&every_other);
    while !script.read("g", 500).is_empty() {}
    script.run(seek("g", 1_000));
    assert_eq!(script.compact(&[(0, 5_999, 1)]), 0);
    script.restart();
    assert!(catch_up(&mut script) > 0);
    let view = script.queue(&of_s("g"));
    assert_eq!(
        (view.ready, view.counters.skipped, view.counters.cut),
        (3_500, 500, 0)
    );
    assert_eq!(script.read("g", 2), [1_001, 1_003]);
    assert_eq!(script.compact(&[(0, 5_999, 1)]), 1);
}

#[test]
fn a_long_cut_frees_its_messages_and_its_gaps() {
    let mut script = Script::with_stream(compacted(), &["g"]);
    let count = 4 * limits::FREED_RUNS_MAX as u64;
    script.run_all((0..2 * count).map(|_| Command::Produce(batch(0, 1))));
    script.compact(&Vec::from_iter((0..count).map(|k| (0, 2 * k, 1))));
    script.run(purge("s", false));
    assert!(script.offsets().is_empty() && script.live() > 0);
    script.restart();
    assert!(catch_up(&mut script) > 1);
    assert_eq!(script.live(), 0);
    assert_eq!(script.queue(&of_s("g")).counters.cut, count);
    let rows = script.state.rows();
    assert!(!rows.iter().any(|it| matches!(it.0, RowKey::GapSpans(..))));
}

#[test]
fn the_rows_follow_the_live_messages_beside_an_old_one() {
    let mut script = topic(2, compacted());
    script.produce(batch(0, 1));
    let mut rows = Vec::new();
    for round in 0..40_u64 {
        script.run_all((0..200).map(|k| Command::Produce(batch(k % 2, 3))));
        // All but the first message, and the last of each partition.
        let from = (300 * round).saturating_sub(1);
        let count = (300 * (round + 1) - 1 - from) as u32;
        script.compact(&[(0, from + 1, count), (1, from, count)]);
        assert_eq!(script.live(), 3);
        rows.push(script.state.rows().len());
    }
    assert!(rows.iter().all(|count| *count <= rows[0] + 4), "{rows:?}");
    assert_eq!(script.offsets()[0], 0);
}
