//! Any command for a consumer group, and any part of a row that describes a stream or a group.

use proptest::prelude::*;
use ticketrail_core::command::*;
use ticketrail_core::row::{CursorRow, StreamRow};
use ticketrail_core::*;

use super::{compaction, name, redis, settings};

fn position() -> impl Strategy<Value = StreamPosition> {
    prop_oneof![
        Just(StreamPosition::Earliest),
        Just(StreamPosition::Latest),
        Just(StreamPosition::Offset(Offset(0))),
        any::<u64>().prop_map(|offset| StreamPosition::Offset(Offset(offset))),
        redis::place().prop_map(StreamPosition::From),
    ]
}

pub(super) fn command() -> impl Strategy<Value = Command> {
    let create = (name(), name(), name(), position(), settings());
    prop_oneof![
        create.prop_map(|(namespace, stream, group, start, settings)| {
            Command::CreateGroup(CreateGroup {
                namespace,
                stream,
                group,
                start,
                settings,
            })
        }),
        (name(), name(), position(), any::<bool>()).prop_map(
            |(namespace, name, to, keeps_pending)| {
                Command::SeekGroup(SeekGroup {
                    namespace,
                    name,
                    to,
                    keeps_pending,
                })
            }
        ),
    ]
}

pub(super) fn stream() -> impl Strategy<Value = StreamRow> {
    let parts = (
        any::<[u64; 4]>(),
        any::<Option<u64>>(),
        compaction::compacted(),
    );
    parts.prop_map(
        |([first, end, freed, aborted], time, compacted)| StreamRow {
            first_offset: Offset(first),
            end_offset: Offset(end),
            freed_below: Offset(freed),
            last_cut_time: time.map(WallTime),
            aborted,
            compacted,
        },
    )
}

pub(super) fn cursor() -> impl Strategy<Value = CursorRow> {
    any::<([u64; 9], Option<u64>, bool)>().prop_map(|(n, seeking, has_positions)| CursorRow {
        stream: QueueId(n[0]),
        position: Offset(n[1]),
        seen_end: Offset(n[2]),
        seen_aborted: n[7],
        gaps: n[8],
        cut_below: Offset(n[3]),
        first_fence: Fence(n[4]),
        seeking: seeking.map(Offset),
        kept_below: Offset(n[6]),
        key_wait: [KeyWait::No, KeyWait::Waiting, KeyWait::Loaded][(n[5] % 3) as usize],
        has_positions,
    })
}
