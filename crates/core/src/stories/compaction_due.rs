//! When a compaction is due, and what the stream remembers of the last one. Each batch here is one record of 100 bytes.

use crate::command::*;
use crate::limits::{
    COMPACTION_HEAD_BYTES, COMPACTION_HEAD_MS, COMPACTION_HEAD_MS_MIN,
    TOMBSTONE_RETENTION_MS_DEFAULT,
};
use crate::stories::compaction::*;
use crate::stories::partitions::*;
use crate::stories::script::*;
use crate::stories::streams::*;
use crate::*;

fn with_records(count: usize, settings: QueueSettings) -> Script {
    let mut script = topic(1, settings);
    script.add_records(count);
    script
}

impl Script {
    fn add_records(&mut self, count: usize) {
        self.run_all((0..count).map(|_| Command::Produce(batch(0, 1))));
    }

    /// The offsets that are to be compacted at a time.
    fn due(&self, now_ms: u64) -> Option<(u64, u64)> {
        let due = self.state.due_compaction(STREAM, WallTime(now_ms))?;
        Some((due.from.0, due.below.0))
    }

    fn note(&mut self, below: u64, revisited: Option<u64>, has_leftovers: bool) -> Compacted {
        self.run(Command::NoteCompaction(NoteCompaction {
            stream: STREAM,
            below: Offset(below),
            revisited: revisited.map(WallTime),
            has_leftovers,
        }));
        self.queue("s").stream.unwrap().compacted
    }
}

#[test]
fn the_head_is_left_alone_between_the_two_lags() {
    let long_ms = 2 * COMPACTION_HEAD_MS;
    for (min_compaction_lag_ms, max_compaction_lag_ms, due_ms) in [
        (None, None, COMPACTION_HEAD_MS),
        (None, Some(100), 100),
        (Some(long_ms), None, long_ms),
    ] {
        let settings = QueueSettings {
            min_compaction_lag_ms,
            max_compaction_lag_ms,
            ..compacted()
        };
        let script = with_records(2, settings);
        assert_eq!(script.due(due_ms - 1), None);
        assert_eq!(script.due(due_ms), Some((0, 2)));
        let late = script.state.due_compaction(STREAM, WallTime(due_ms + 9));
        assert_eq!(late.unwrap().since, WallTime(due_ms));
    }
    assert_eq!(with_records(2, for_ever()).due(long_ms), None);
}

#[test]
fn the_head_is_bounded_in_bytes() {
    let mut script = with_records(2, compacted());
    script.produce(Produce {
        bytes: COMPACTION_HEAD_BYTES,
        ..batch(0, 1)
    });
    assert_eq!(script.due(COMPACTION_HEAD_MS_MIN - 1), None);
    assert_eq!(script.due(COMPACTION_HEAD_MS_MIN), Some((0, 2)));
}

#[test]
fn a_compaction_waits_for_as_many_bytes_as_it_reads_again_or_for_the_maximum_lag() {
    let max_lag_ms = 2 * COMPACTION_HEAD_MS;
    let settings = QueueSettings {
        max_compaction_lag_ms: Some(max_lag_ms),
        ..compacted()
    };
    let mut script = with_records(5, settings);
    script.note(3, None, false);
    assert_eq!(script.due(max_lag_ms - 1), None);
    assert_eq!(script.due(max_lag_ms), Some((3, 5)));
    script.add_records(1);
    assert_eq!(script.due(COMPACTION_HEAD_MS), Some((3, 6)));
    script.note(6, None, false);
    assert_eq!(script.due(max_lag_ms), None);
}

#[test]
fn a_nearly_full_quota_does_not_wait() {
    let mut script = with_records(8, compacted());
    script.run(super::quotas::set(None, Some(1_000), None));
    script.note(8, None, false);
    assert_eq!(script.due(COMPACTION_HEAD_MS_MIN), None);
    script.add_records(1);
    assert_eq!(script.due(COMPACTION_HEAD_MS_MIN), Some((8, 9)));
}

#[test]
fn tombstones_are_revisited_after_their_retention() {
    let mut script = with_records(4, compacted());
    script.pass(10);
    let first = Some((Offset(2), WallTime(10)));
    assert_eq!(script.note(2, None, true).revisit, first);
    script.pass(10);
    // Later tombstones must not put the first ones off.
    assert_eq!(script.note(4, None, true).revisit, first);
    let due_ms = 10 + TOMBSTONE_RETENTION_MS_DEFAULT;
    assert_eq!(script.due(due_ms - 1), None);
    let due = script.state.due_compaction(STREAM, WallTime(due_ms));
    assert_eq!(
        due.map(|it| (it.from, it.revisit)),
        Some((Offset(0), first))
    );

    let second = Some((Offset(4), WallTime(20)));
    assert_eq!(script.note(4, Some(10), true).revisit, second);
    // A deposed leader tells the first revisit again.
    assert_eq!(script.note(4, Some(10), false).revisit, second);
    assert_eq!(script.note(4, Some(20), false).revisit, None);
}

#[test]
fn the_compacted_offset_neither_goes_back_nor_passes_the_end() {
    let mut script = with_records(4, compacted());
    assert_eq!(script.note(99, None, false).below, Offset(4));
    script.pass(7);
    let done = script.note(1, None, false);
    assert_eq!((done.below, done.at), (Offset(4), Some(WallTime(7))));
}
