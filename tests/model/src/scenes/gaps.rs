//! Gaps in streams: the indexes of long ones, deleted messages beside them, and what a compacted stream accepts.

use ticketrail_core::command::*;
use ticketrail_core::limits::{DEFAULT_NAMESPACE, PIECE_CHUNK};
use ticketrail_core::{
    KeyHash, Offset, OnKeyFailure, OnReject, Outcome, QueueChanges, QueueSettings, Rejection,
};

use super::super::compare::Difference;
use super::super::dice::Dice;
use super::Played;
use super::partitions::{STREAM_ID, batch, grow, trim, update};
use super::stage::{Stage, publish};
use super::streams::{STREAM, group, offsets, seek, with_stream};
use super::transactional::Writer;

/// Each of two partitions gets so many batches, which fill several rows of pieces and pass several marks of the stream.
const BATCHES: u32 = 3 * PIECE_CHUNK as u32 + 16;

/// Removals split the rows of pieces and runs, merge them, and drop whole ones. Then each kind of retention cuts across the gaps.
pub(super) fn many_gaps() -> Played {
    let mut stage = with_gaps()?;
    let (id, audit) = group(&mut stage, "audit", QueueSettings::default())?;
    fill(&mut stage, BATCHES, |_, batch| batch)?;
    stage.receive(&audit, 7, 0)?;
    let end = 3 * u64::from(BATCHES);
    let middles = (0..end / 3).map(|k| (0, 3 * k + 1, 1));
    let most = (2..end / 30).map(|k| (0, 30 * k, 28));
    for ranges in [
        middles.collect(),
        vec![(1, 300, 500)],
        most.collect(),
        vec![(0, 350, 450), (1, end - 200, 200)],
    ] {
        remove(&mut stage, RemovalCause::Compaction, &ranges)?;
    }
    stage.settle_all(id, SettleKind::Ack)?;
    fill(&mut stage, BATCHES / 2, |_, batch| batch)?;
    remove(&mut stage, RemovalCause::Retention, &[(0, 0, 500)])?;
    stage.play(vec![seek(&audit, 2_000), seek(&audit, 400)])?;
    for (max_messages, max_bytes, max_age_ms) in [
        (Some(1_500), None, None),
        (None, Some(33_000), None),
        (None, None, Some(1_000)),
    ] {
        let before = stage.pair.model.stream(STREAM_ID).kept.len();
        stage.one(update(QueueChanges {
            max_messages: Some(max_messages),
            max_bytes: Some(max_bytes),
            max_age_ms: Some(max_age_ms),
            ..QueueChanges::default()
        }))?;
        stage.pair.compare_rarely()?;
        assert!((1..before).contains(&stage.pair.model.stream(STREAM_ID).kept.len()));
    }
    let all = [0, 1].map(|partition| (partition, 0, 10_000));
    remove(&mut stage, RemovalCause::Compaction, &all)?;
    assert_eq!(offsets(&stage, id), [0; 0]);
    fill(&mut stage, 2, |_, batch| batch)?;
    stage.end()
}

/// Two transactions take turns with plain batches, and one is aborted. Random removals, trims and new batches then wear the stream down.
pub(super) fn worn_down() -> Played {
    let mut stage = with_gaps()?;
    let mut writers = [
        Writer::begin(&mut stage, "aborts")?,
        Writer::begin(&mut stage, "commits")?,
    ];
    let (_, audit) = group(&mut stage, "audit", QueueSettings::default())?;
    fill(&mut stage, BATCHES, |k, batch| {
        match writers.get_mut(k as usize / 2 % 3) {
            Some(writer) => writer.sign(batch),
            None => batch,
        }
    })?;
    for (writer, commits) in writers.iter_mut().zip([false, true]) {
        stage.one(writer.end(commits))?;
        stage.pair.compare_rarely()?;
    }
    assert_eq!(stage.pair.model.stream(STREAM_ID).aborted, 804);
    let mut dice = Dice::new(1);
    for round in 0..16 {
        let partition = dice.below(2) as u32;
        let kept = stage.pair.model.stream(STREAM_ID).partition(partition);
        let (from, step) = (dice.between(kept.start, kept.end), dice.between(2, 200));
        let ranges = (0..dice.between(1, 9)).map(|k| (partition, from + k * step, step as u32 - 1));
        remove(
            &mut stage,
            RemovalCause::Compaction,
            &Vec::from_iter(ranges),
        )?;
        stage.receive(&audit, 30, round)?;
        stage.one(trim((partition, kept.start + dice.below(250))))?;
        fill(&mut stage, dice.below(20) as u32, |_, batch| batch)?;
    }
    stage.end()
}

/// A deleted message behind a gap stays until the gap is cut.
pub(super) fn deleted_behind_a_gap() -> Played {
    let mut stage = with_gaps()?;
    stage.one(Command::Produce(batch(0, 5)))?;
    remove(&mut stage, RemovalCause::Compaction, &[(0, 0, 1)])?;
    let kept = &stage.pair.model.stream(STREAM_ID).kept;
    stage.one(Command::DeleteFromStream(DeleteFromStream {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        stream: STREAM.to_owned(),
        messages: vec![kept[0].timed_offset(), kept[2].timed_offset()],
    }))?;
    remove(&mut stage, RemovalCause::Compaction, &[(0, 3, 1)])?;
    assert_eq!(stage.pair.model.stream(STREAM_ID).first, Offset(0));
    remove(&mut stage, RemovalCause::Retention, &[(1, 0, 1)])?;
    assert_eq!(stage.pair.model.stream(STREAM_ID).first, Offset(2));
    stage.end()
}

/// A parked message holds its key and is spared by compaction, also after a seek into a gap has freed the key.
pub(super) fn parked_before_a_gap() -> Played {
    let mut stage = with_gaps()?;
    let settings = QueueSettings {
        on_reject: OnReject::Park,
        on_key_failure: OnKeyFailure::Hold,
        ..QueueSettings::default()
    };
    let (id, audit) = group(&mut stage, "audit", settings)?;
    let mut keyed = publish(STREAM, 4, None);
    if let Command::Publish(c) = &mut keyed {
        c.keys = [2, 4, 4, 2].map(|key| Some(KeyHash::new(key))).into();
    }
    stage.one(keyed)?;
    stage.receive(&audit, 1, 0)?;
    stage.settle_all(id, SettleKind::Reject)?;
    remove(&mut stage, RemovalCause::Compaction, &[(0, 0, 3)])?;
    stage.one(seek(&audit, 2))?;
    remove(&mut stage, RemovalCause::Compaction, &[(0, 0, 3)])?;
    assert_eq!(offsets(&stage, id), [0, 3]);
    stage.receive(&audit, 1, 1)?;
    assert!(stage.pair.model.queues[&id].messages[1].is_leased());
    stage.end()
}

/// A compacted stream refuses messages without keys, and takes tombstones when its quota is full.
pub(super) fn tombstones_over_the_quota() -> Played {
    let mut stage = with_gaps()?;
    stage.one(Command::Produce(batch(0, 14)))?;
    stage.one(Command::SetQuota(SetQuota {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        max_bytes: Some(200),
        max_queues: None,
        max_routes: None,
        max_deduplication_ids: None,
    }))?;
    for (lacks_key, only_tombstones) in [(true, true), (false, false), (false, true)] {
        let mut tombstone = publish(STREAM, 1, None);
        if let Command::Publish(c) = &mut tombstone {
            c.keys = vec![(!lacks_key).then(|| KeyHash::new(1))];
            if only_tombstones {
                c.runs[0].options.allowance = Allowance::HalfIfCompacted;
            }
        }
        let batch = Command::Produce(Produce {
            lacks_key,
            only_tombstones,
            ..batch(0, 1)
        });
        let outcomes = stage.play(vec![tombstone, batch])?;
        let is_refused = matches!(
            outcomes[1],
            Outcome::Rejected(Rejection::KeyRequired { .. })
        );
        assert_eq!(is_refused, lacks_key);
    }
    assert_eq!(stage.pair.model.stream(STREAM_ID).end, Offset(16));
    stage.end()
}

fn with_gaps() -> Result<Stage, Difference> {
    let mut stage = with_stream(None)?;
    let cleaning = update(QueueChanges {
        compact: Some(true),
        max_partition_bytes: Some(Some(1)),
        ..QueueChanges::default()
    });
    stage.play(vec![grow(2), cleaning])?;
    Ok(stage)
}

/// Gives both partitions so many batches of three records, in entries that are some time apart.
fn fill(
    stage: &mut Stage,
    batches: u32,
    mut change: impl FnMut(u32, Produce) -> Produce,
) -> Result<(), Difference> {
    let all = (0..2 * batches).map(|k| {
        let batch = Produce {
            max_time_ms: i64::from(k * 37 % 1_009),
            ..batch(k % 2, 3)
        };
        Command::Produce(change(k, batch))
    });
    for some in Vec::from_iter(all).chunks(100) {
        stage.now += 400;
        stage.play(some.to_vec())?;
    }
    stage.pair.compare_rarely()
}

/// Removes ranges, each a partition, an offset and a count, and compares everything.
fn remove(
    stage: &mut Stage,
    cause: RemovalCause,
    ranges: &[(u32, u64, u32)],
) -> Result<(), Difference> {
    let ranges = ranges
        .iter()
        .map(|&(partition, offset, count)| RecordRange {
            partition,
            offset,
            count,
        });
    let outcome = stage.one(Command::RemoveRecords(RemoveRecords {
        stream: STREAM_ID,
        cause,
        ranges: ranges.collect(),
    }))?;
    assert!(matches!(outcome, Outcome::Purged { .. }), "{outcome:?}");
    stage.pair.compare_rarely()
}
