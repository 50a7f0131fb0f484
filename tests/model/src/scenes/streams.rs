//! Streams and groups: dead letters on their long ways back, and what takes several entries.

use ticketrail_core::command::{
    CreateGroup, CreateQueue, DeleteQueue, MessageAt, SeekGroup, Settle, SettleKind, SettleRange,
    Taken,
};
use ticketrail_core::limits::{
    AGED_STREAMS_PER_ENTRY_MAX, DEFAULT_NAMESPACE, DELETED_PER_COMMAND_MAX,
};
use ticketrail_core::{
    Command, DeadLetter, Fence, JobTask, MessageId, Offset, OnReject, Outcome, QueueId, QueueKind,
    QueueSettings, StreamPosition, join_group,
};

use super::super::compare::Difference;
use super::Played;
use super::parts::parts;
use super::stage::{Stage, attach, dead_letters_to, publish, receive};

pub(super) const STREAM: &str = "events";

/// Of six letters two are cut and one is replayed meanwhile. The other three go back, and an undo fetches them again.
pub(super) fn letters_go_back() -> Played {
    let mut stage = with_stream(Some(6))?;
    let dead = stage.queue("dead", QueueSettings::default())?;
    let (id, billing) = group(&mut stage, "billing", dead_letters_to("dead", 1))?;
    stage.publish(STREAM, 6)?;
    stage.receive(&billing, 6, 0)?;
    stage.settle_all(id, SettleKind::Reject)?;
    stage.publish(STREAM, 2)?;
    stage.one(seek(&billing, 5))?;
    let job = stage.job("dead", JobTask::Redrive { to: None })?;
    assert_eq!(offsets(&stage, id), [2, 3, 4, 5, 6, 7]);
    assert_eq!(offsets(&stage, dead), [0, 1, 5]);
    stage.job("dead", JobTask::Undo { job })?;
    assert_eq!(offsets(&stage, id), [5, 6, 7]);
    stage.end()
}

/// A dead letter makes a full stream cut a message, and the same command settles that message late.
pub(super) fn cut_within_a_settle() -> Played {
    let mut stage = with_stream(Some(1))?;
    let jobs = stage.queue("jobs", dead_letters_to(STREAM, 1))?;
    let (id, audit) = group(&mut stage, "audit", QueueSettings::default())?;
    let release = SettleKind::Release { delay_ms: 0 };
    stage.publish(STREAM, 1)?;
    stage.publish("jobs", 3)?;
    stage.receive("jobs", 3, 0)?;
    for (round, late) in (0..).zip([release, SettleKind::Ack, SettleKind::Reject]) {
        stage.receive(&audit, 1, round)?;
        stage.settle_all(id, release)?;
        let range = |queue, kind| SettleRange {
            queue,
            first_offset: Offset(round),
            count: 1,
            first_fence: Fence(round + 1),
            kind,
            reason: None,
        };
        let outcome = stage.one(Command::Settle(Settle {
            session: None,
            owner: None,
            ranges: vec![range(jobs, SettleKind::Reject), range(id, late)],
            reasons: Vec::new(),
        }))?;
        assert!(matches!(outcome, Outcome::Settled { exceptions, .. } if exceptions.is_empty()));
    }
    assert_eq!(offsets(&stage, id), [3]);
    stage.end()
}

/// What a group has parked is sent to a queue. An undo parks it again, unless it was cut meanwhile.
pub(super) fn parked_go_round() -> Played {
    let mut stage = with_stream(Some(3))?;
    let aside = stage.queue("aside", QueueSettings::default())?;
    let settings = QueueSettings {
        on_reject: OnReject::Park,
        ..QueueSettings::default()
    };
    let (id, audit) = group(&mut stage, "audit", settings)?;
    stage.publish(STREAM, 3)?;
    stage.receive(&audit, 3, 0)?;
    stage.settle_all(id, SettleKind::Reject)?;
    let to = Some(DeadLetter::queue("aside"));
    let job = stage.job(&audit, JobTask::Redrive { to })?;
    stage.publish(STREAM, 1)?;
    stage.job(&audit, JobTask::Undo { job })?;
    assert_eq!(offsets(&stage, aside), [0]);
    stage.one(seek(&audit, 4))?;
    assert_eq!(offsets(&stage, id), [1, 2], "parked ones stay");
    stage.publish(STREAM, 1)?;
    assert_eq!(offsets(&stage, id), [2, 4], "until they are cut");
    stage.end()
}

/// Three parked messages are corrected for their group. One is cut while it is leased, one leaves as a dead letter, and one is replayed.
pub(super) fn corrected_for_one_group() -> Played {
    let mut stage = with_stream(Some(3))?;
    let aside = stage.queue("aside", QueueSettings::default())?;
    let settings = QueueSettings {
        on_reject: OnReject::Park,
        ..QueueSettings::default()
    };
    let (id, audit) = group(&mut stage, "audit", settings)?;
    stage.publish(STREAM, 3)?;
    stage.receive(&audit, 3, 0)?;
    stage.settle_all(id, SettleKind::Reject)?;
    let correct = |stage: &mut Stage, offset: u64| {
        let mut correction = publish(&audit, 1, None);
        if let Command::Publish(c) = &mut correction {
            c.runs[0].bytes = 77;
            c.takes = Some(Taken::Letter(MessageAt {
                queue: id,
                offset: Offset(offset),
                message: MessageId(offset + 1),
            }));
        }
        let outcome = stage.one(correction)?;
        assert!(matches!(outcome, Outcome::Published { .. }), "{outcome:?}");
        Ok::<_, Difference>(())
    };
    correct(&mut stage, 0)?;
    correct(&mut stage, 1)?;
    stage.receive(&audit, 2, 1)?;
    stage.publish(STREAM, 1)?;
    stage.settle_all(id, SettleKind::Reject)?;
    correct(&mut stage, 2)?;
    let to = Some(DeadLetter::queue("aside"));
    stage.job(&audit, JobTask::Redrive { to })?;
    assert_eq!(offsets(&stage, aside), [0]);
    let job = stage.job("aside", JobTask::Redrive { to: None })?;
    assert_eq!(offsets(&stage, id), [1, 2, 3], "a correction goes back");
    stage.job("aside", JobTask::Undo { job })?;
    stage.one(seek(&audit, 1))?;
    assert_eq!(offsets(&stage, id), [1, 2, 3]);
    stage.end()
}

/// The second of two groups has more leases than one command deletes.
pub(super) fn deleted_in_parts() -> Played {
    let mut stage = with_stream(None)?;
    for name in ["a", "b"] {
        group(&mut stage, name, QueueSettings::default())?;
    }
    stage.play(vec![
        publish(STREAM, 501, None);
        DELETED_PER_COMMAND_MAX / 500
    ])?;
    let consumer = attach(&join_group(STREAM, "b"), 1, 1, 9_000);
    stage.one(Command::AttachConsumer(consumer))?;
    let delete = Command::DeleteQueue(DeleteQueue {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        queue: STREAM.to_owned(),
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    });
    assert_eq!(parts(&mut stage, &delete)?, 2);
    stage.end()
}

/// The last three streams are left over. A consumer and a `Receive` have two of them cut out of turn, and the next entry cuts the third.
pub(super) fn many_come_of_age() -> Played {
    let mut stage = Stage::new()?;
    let names = (0..AGED_STREAMS_PER_ENTRY_MAX + 3).map(|n| format!("stream {n}"));
    let names: Vec<String> = names.collect();
    let create = |name: &String| {
        Command::CreateQueue(CreateQueue {
            namespace: DEFAULT_NAMESPACE.to_owned(),
            queue: name.clone(),
            settings: QueueSettings {
                kind: QueueKind::Stream,
                max_age_ms: Some(1_000),
                ..QueueSettings::default()
            },
        })
    };
    stage.play(names.iter().map(create).collect())?;
    let late = &names[AGED_STREAMS_PER_ENTRY_MAX..];
    let groups = late.iter().map(|name| create_group(name, "a"));
    stage.play(groups.map(Command::CreateGroup).collect())?;
    stage.play(names.iter().map(|name| publish(name, 1, None)).collect())?;
    stage.now += 500;
    stage.play(late.iter().map(|name| publish(name, 1, None)).collect())?;
    stage.now += 500;
    stage.play(vec![
        Command::AttachConsumer(attach(&join_group(&late[0], "a"), 1, 1, 9)),
        receive(&join_group(&late[1], "a"), 9, 0),
    ])?;
    let kept = |stage: &Stage| -> usize {
        let queues = stage.pair.model.queues.values();
        queues.map(|queue| queue.kept().len()).sum()
    };
    assert_eq!(kept(&stage), 4, "one old message is left");
    stage.play(Vec::new())?;
    assert_eq!(kept(&stage), 3);
    stage.end()
}

pub(super) fn with_stream(max_messages: Option<u64>) -> Result<Stage, Difference> {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        kind: QueueKind::Stream,
        max_messages,
        ..QueueSettings::default()
    };
    stage.queue(STREAM, settings)?;
    Ok(stage)
}

/// Makes a group; its id and its joined name.
pub(super) fn group(
    stage: &mut Stage,
    name: &str,
    settings: QueueSettings,
) -> Result<(QueueId, String), Difference> {
    let created = stage.one(Command::CreateGroup(CreateGroup {
        settings,
        ..create_group(STREAM, name)
    }))?;
    match created {
        Outcome::Queue { id, .. } => Ok((id, join_group(STREAM, name))),
        other => Err(format!("group `{name}` not made: {other:?}")),
    }
}

fn create_group(stream: &str, name: &str) -> CreateGroup {
    CreateGroup {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        stream: stream.to_owned(),
        group: name.to_owned(),
        start: StreamPosition::Earliest,
        settings: QueueSettings::default(),
    }
}

pub(super) fn seek(name: &str, offset: u64) -> Command {
    Command::SeekGroup(SeekGroup {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        name: name.to_owned(),
        to: StreamPosition::Offset(Offset(offset)),
        keeps_pending: false,
    })
}

pub(super) fn offsets(stage: &Stage, id: QueueId) -> Vec<u64> {
    let messages = stage.pair.model.queues[&id].messages.iter();
    messages.map(|message| message.offset.0).collect()
}
