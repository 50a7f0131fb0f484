//! Any command of compaction, and any progress of it.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use ticketrail_core::command::*;
use ticketrail_core::*;

pub(super) fn command() -> BoxedStrategy<Command> {
    let range = any::<(u32, u64, u32)>().prop_map(|(partition, offset, count)| RecordRange {
        partition,
        offset,
        count,
    });
    let cause = select(&[RemovalCause::Compaction, RemovalCause::Retention][..]);
    let remove = (any::<u64>(), cause, vec(range, 0..4)).prop_map(|(stream, cause, ranges)| {
        Command::RemoveRecords(RemoveRecords {
            stream: QueueId(stream),
            cause,
            ranges,
        })
    });
    let note = any::<(u64, u64, Option<u64>, bool)>();
    let note = note.prop_map(|(stream, below, revisited, has_leftovers)| {
        Command::NoteCompaction(NoteCompaction {
            stream: QueueId(stream),
            below: Offset(below),
            revisited: revisited.map(WallTime),
            has_leftovers,
        })
    });
    prop_oneof![remove, note].boxed()
}

/// Often the default, which is not stored.
pub(super) fn compacted() -> BoxedStrategy<Compacted> {
    let parts = any::<(u64, Option<u64>, Option<(u64, u64)>)>();
    let compacted = parts.prop_map(|(below, at, revisit)| Compacted {
        below: Offset(below),
        at: at.map(WallTime),
        revisit: revisit.map(|(below, at)| (Offset(below), WallTime(at))),
    });
    prop_oneof![Just(Compacted::default()), compacted].boxed()
}
