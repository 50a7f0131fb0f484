//! Record batches: cuts in their middle, long indexes, and keys that come and go.

use ticketrail_core::command::*;
use ticketrail_core::limits::{DEFAULT_NAMESPACE, PIECE_CHUNK, SEQUENCE_MEMORY_MS};
use ticketrail_core::{
    JobTask, KeyHash, MessageId, Offset, Outcome, QueueChanges, QueueId, QueueSettings, Rejection,
    SessionId, UserId,
};

use super::super::compare::Difference;
use super::Played;
use super::stage::{Stage, attach, dead_letters_to, publish};
use super::streams::{STREAM, group, offsets, seek, with_stream};

/// The stream is the first queue of each scene.
pub(super) const STREAM_ID: QueueId = QueueId(1);

/// A stream that had one partition and no batch grows. Then a cut and trims end within batches.
pub(super) fn within_batches() -> Played {
    let mut stage = with_stream(Some(10))?;
    stage.publish(STREAM, 2)?;
    stage.play(vec![grow(2), produce(0, 6, false), produce(1, 6, false)])?;
    assert_eq!(kept(&mut stage)?, [(4, 8), (0, 6)]);
    for (start, messages, after) in [
        ((1, 3), 0, [(4, 8), (3, 6)]),
        ((0, 5), 1, [(5, 8), (3, 6)]),
        ((0, 99), 6, [(8, 8), (3, 6)]),
    ] {
        assert_eq!(
            stage.one(trim(start))?,
            Outcome::Purged {
                messages,
                rest: None
            }
        );
        assert_eq!(kept(&mut stage)?, after);
    }
    stage.end()
}

/// Two partitions have several rows of pieces each, with times that go up and down. Cuts and trims free the rows.
pub(super) fn many_pieces() -> Played {
    let mut stage = with_stream(Some(12 * PIECE_CHUNK as u64))?;
    stage.one(grow(2))?;
    for round in 0..10 {
        let batches = (0..PIECE_CHUNK as u32).map(|k| Produce {
            max_time_ms: i64::from((round * 7 % 10) * 100 + k * 37 % 101),
            ..batch(k % 2, 2)
        });
        stage.play(batches.map(Command::Produce).collect())?;
        kept(&mut stage)?;
    }
    for start in [(0, 767), (1, 768), (0, 1_025), (1, u64::MAX), (0, u64::MAX)] {
        stage.one(trim(start))?;
        kept(&mut stage)?;
    }
    stage.one(produce(1, 1, false))?;
    assert_eq!(kept(&mut stage)?, [(1_280, 1_280), (1_280, 1_281)]);
    stage.end()
}

/// A producer's last five batches are duplicates until the very moment at which it is forgotten. It then goes on, but a newer
/// producer must begin at 0.
pub(super) fn idle_producer() -> Played {
    let mut stage = with_stream(None)?;
    let by = |producer, first_sequence| {
        let sequence = BatchSequence {
            user: UserId::ANONYMOUS,
            producer,
            epoch: 0,
            first_sequence,
        };
        Command::Produce(Produce {
            sequence: Some(sequence),
            ..batch(0, 1)
        })
    };
    let numbered = |first_sequence| by(7, first_sequence);
    stage.play((0..6).map(numbered).collect())?;
    assert_eq!(
        stage.one(numbered(0))?,
        Outcome::Rejected(Rejection::OutOfSequence { expected: 6 })
    );
    for holidays in [SEQUENCE_MEMORY_MS - 1, SEQUENCE_MEMORY_MS] {
        stage.holidays = holidays;
        assert_eq!(
            stage.one(numbered(1))?,
            Outcome::Produced {
                offset: 1,
                duplicate: true
            }
        );
    }
    let newer = stage.pair.model.wall_now.0 << BatchSequence::SERIAL_BITS;
    assert_eq!(
        stage.one(by(newer, 6))?,
        Outcome::Rejected(Rejection::UnknownProducer)
    );
    // It would be a duplicate if its producer were remembered.
    assert_eq!(
        stage.one(numbered(1))?,
        Outcome::Produced {
            offset: 6,
            duplicate: false
        }
    );
    stage.end()
}

/// A consumer waits for keys twice. A load ends the first wait, and a cut the second.
pub(super) fn waits_for_keys() -> Played {
    let mut stage = with_stream(None)?;
    let (id, audit) = group(&mut stage, "audit", QueueSettings::default())?;
    let held = |stage: &Stage| stage.pair.model.queues[&id].held_by(SessionId(1));
    stage.one(Command::AttachConsumer(attach(&audit, 1, 1, 10)))?;
    stage.play(vec![produce(0, 4, true), produce(0, 1, false)])?;
    stage.pair.compare_rarely()?;
    assert!(held(&stage).is_empty());
    stage.one(load(0, &[1, 2]))?;
    assert_eq!(held(&stage), [0, 1].map(Offset));
    stage.settle_all(id, SettleKind::Ack)?;
    stage.one(trim((0, 3)))?;
    assert!(held(&stage).is_empty());
    stage.one(trim((0, 4)))?;
    assert_eq!(held(&stage), [Offset(4)]);
    stage.end()
}

/// The keys of dead letters are unloaded. A correction and a redrive bring theirs back, but after a seek the group has to wait.
pub(super) fn back_to_unloaded_keys() -> Played {
    let mut stage = with_stream(None)?;
    let dead = stage.queue("dead", QueueSettings::default())?;
    let (id, billing) = group(&mut stage, "billing", dead_letters_to("dead", 1))?;
    let unload = Command::UnloadKeys(UnloadKeys {
        stream: STREAM_ID,
        first: Offset(0),
        count: 2,
    });
    stage.play(vec![produce(0, 2, true), load(0, &[5, 5])])?;
    for attempt in 0..2 {
        stage.receive(&billing, 2, attempt)?;
        stage.one(unload.clone())?;
        stage.settle_all(id, SettleKind::Reject)?;
    }
    stage.one(unload.clone())?;
    for (key, after) in [(6, &[][..]), (5, &[0])] {
        let mut correction = publish(&billing, 1, None);
        if let Command::Publish(c) = &mut correction {
            c.keys = vec![Some(KeyHash::new(key))];
            c.takes = Some(Taken::Letter(MessageAt {
                queue: dead,
                offset: Offset(0),
                message: MessageId(1),
            }));
        }
        stage.one(correction)?;
        assert_eq!(offsets(&stage, id), after);
    }
    stage.job("dead", JobTask::Redrive { to: None })?;
    for (attempt, after) in [(2, &[1][..]), (3, &[])] {
        stage.receive(&billing, 2, attempt)?;
        stage.settle_all(id, SettleKind::Ack)?;
        assert_eq!(offsets(&stage, id), after, "one key, so one at a time");
    }
    stage.play(vec![unload, seek(&billing, 0)])?;
    let nothing = Outcome::Received { grants: Vec::new() };
    assert_eq!(stage.receive(&billing, 2, 4)?, nothing);
    stage.one(load(0, &[5, 5]))?;
    assert_ne!(stage.receive(&billing, 2, 5)?, nothing);
    stage.end()
}

/// Compares everything, and answers the starts and ends of two partitions.
fn kept(stage: &mut Stage) -> Result<[(u64, u64); 2], Difference> {
    stage.pair.compare_rarely()?;
    let stream = stage.pair.model.stream(STREAM_ID);
    Ok([0, 1]
        .map(|number| stream.partition(number))
        .map(|it| (it.start, it.end)))
}

pub(super) fn batch(partition: u32, count: u32) -> Produce {
    Produce {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        stream: STREAM.to_owned(),
        partition,
        count,
        bytes: 61 + u64::from(count) * 10,
        max_time_ms: 5,
        has_keys: false,
        lacks_key: false,
        only_tombstones: false,
        sequence: None,
        transaction: None,
    }
}

fn produce(partition: u32, count: u32, has_keys: bool) -> Command {
    Command::Produce(Produce {
        has_keys,
        ..batch(partition, count)
    })
}

pub(super) fn grow(partitions: u64) -> Command {
    update(QueueChanges {
        partitions: Some(Some(partitions)),
        ..QueueChanges::default()
    })
}

pub(super) fn update(changes: QueueChanges) -> Command {
    Command::UpdateQueue(UpdateQueue {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        queue: STREAM.to_owned(),
        changes,
        revision: None,
    })
}

pub(super) fn trim(start: (u32, u64)) -> Command {
    Command::TrimPartitions(TrimPartitions {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        stream: STREAM.to_owned(),
        starts: vec![start],
    })
}

fn load(first: u64, keys: &[u64]) -> Command {
    Command::LoadKeys(LoadKeys {
        stream: STREAM_ID,
        first: Offset(first),
        keys: keys.iter().map(|key| Some(KeyHash::new(*key))).collect(),
    })
}
