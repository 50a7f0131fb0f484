//! What programs leave behind: long memories, and queues that end by themselves.

use ticketrail_core::command::{
    AttachConsumer, Command, DetachConsumer, OpenProducer, ProducerPast, ProducerSequence, Publish,
    PublishRequest,
};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{ProducerId, QueueId, QueueSettings, SessionId, UserId, limits};

use super::Played;
use super::stage::{Stage, attach, owner, publish};

/// Memory ends for what was stored long ago, and after a rest for all but landmarks. Two rests are as one.
pub(super) fn long_producer() -> Played {
    let mut stage = Stage::new()?;
    stage.queue("orders", QueueSettings::default())?;
    let open = |fresh_id, expected| {
        Command::OpenProducer(OpenProducer {
            namespace: limits::DEFAULT_NAMESPACE.to_owned(),
            name: Some("importer".to_owned()),
            fresh_id: ProducerId(fresh_id),
            expected: Some(expected),
            user: UserId::ANONYMOUS,
            may_take_over: false,
        })
    };
    stage.one(open(5, ProducerPast::New))?;
    let claim = |epoch, first_sequence: u64, count: u64, salt| ProducerSequence {
        id: ProducerId(5),
        epoch,
        first_sequence,
        digests: (0..count).map(|k| first_sequence + k + salt).collect(),
        former_digests: Vec::new(),
        user: UserId::ANONYMOUS,
    };
    for first in (1..=3_001).step_by(1_000) {
        stage.one(publish("orders", 1_000, Some(claim(1, first, 1_000, 0))))?;
    }
    let mut last = 4_000;
    for epoch in 1..=4 {
        let oldest_known = last - limits::PRODUCER_WINDOW_MAX as u64 + 1;
        for first in [
            1,
            4,
            999,
            oldest_known - 2,
            oldest_known - 1,
            oldest_known,
            last - 5,
        ] {
            for salt in [0, 1] {
                stage.one(publish("orders", 10, Some(claim(epoch, first, 10, salt))))?;
            }
        }
        last = stage.pair.model.producers[&ProducerId(5)].last_sequence;
        stage.holidays += limits::PRODUCER_IDLE_MS + limits::PRODUCER_USE_STEP_MS;
        stage.sleep(1)?;
        stage.one(open(5 + u128::from(epoch), ProducerPast::Known))?;
    }
    stage.end()
}

/// Deletes what nobody uses, as much as one entry may. Who comes in the middle of it keeps the rest, unless that was another one's.
pub(super) fn long_ends() -> Played {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        idle_expiry_ms: Some(1_000),
        ..QueueSettings::default()
    };
    let unused = stage.queue("orders", settings)?;
    let exclusive = AttachConsumer {
        exclusive: true,
        ..attach("tr.exclusive.1", 1, 1, 10)
    };
    let attached = stage.one(Command::AttachConsumer(exclusive.clone()))?;
    let Outcome::Attached { queue: own, .. } = attached else {
        panic!("not attached: {attached:?}");
    };
    let left = |stage: &Stage, id: QueueId| {
        let queue = stage.pair.model.queues.get(&id);
        queue.map(|queue| queue.messages.len() as u64)
    };
    let thousands = limits::PURGE_MESSAGES_MAX / 1_000 + 3;
    for queue in ["orders", "tr.exclusive.1"] {
        let thousand = |_| publish(queue, 1_000, None);
        stage.play((0..thousands).map(thousand).collect())?;
    }
    stage.one(Command::DetachConsumer(DetachConsumer {
        session: SessionId(1),
        owner: owner(1),
        release: true,
        in_order: false,
    }))?;
    assert_eq!(left(&stage, own), Some(3_000), "the first part");
    let back = AttachConsumer {
        exclusive: false,
        ..exclusive
    };
    let refused = stage.one(Command::AttachConsumer(back))?;
    let is_refused = |outcome| {
        matches!(
            outcome,
            Outcome::Rejected(Rejection::QueueIsExclusive { .. })
        )
    };
    assert!(is_refused(refused), "its session has ended");
    assert_eq!(left(&stage, own), None, "the last part");
    stage.sleep(1_000)?;
    assert_eq!(left(&stage, unused), Some(3_000), "the first part");
    stage.receive("orders", 10, 1)?;
    assert_eq!(left(&stage, unused), Some(3_000), "somebody came");
    stage.sleep(limits::LEASE_MS_DEFAULT + 1_000)?;
    assert_eq!(left(&stage, unused), None, "nobody came back");
    stage.end()
}

/// Whoever says goodbye has begun one message, however many it holds.
pub(super) fn long_goodbye() -> Played {
    let mut stage = Stage::new()?;
    let id = stage.queue("orders", QueueSettings::default())?;
    for _ in 0..3 {
        stage.publish("orders", 900)?;
    }
    stage.one(Command::AttachConsumer(attach("orders", 1, 1, 2_500)))?;
    stage.one(Command::DetachConsumer(DetachConsumer {
        session: SessionId(1),
        owner: owner(1),
        release: false,
        in_order: true,
    }))?;
    stage.sleep(limits::SESSION_GRACE_MS)?;
    let messages = stage.pair.model.queues[&id].messages.iter();
    let failed = messages.filter(|message| message.deliveries > 0);
    assert_eq!(failed.count(), 1, "the first one");
    stage.end()
}

/// Many messages that reach queues and none by turns are told again as they were, and later stored anew.
pub(super) fn long_request() -> Played {
    let mut stage = Stage::new()?;
    stage.queue("orders", QueueSettings::default())?;
    let Command::Publish(one) = publish("orders", 1, None) else {
        unreachable!("a publish is one");
    };
    let mut nowhere = one.runs[0].clone();
    nowhere.routing_key.clear();
    nowhere.mandatory = false;
    let runs = [one.runs[0].clone(), nowhere];
    let asked = |id, digest| {
        Command::Publish(Publish {
            runs: runs.iter().cycle().take(1_000).cloned().collect(),
            request: Some(PublishRequest { id, digest }),
            ..one.clone()
        })
    };
    let requests = 2 * u128::from(limits::REQUEST_CHUNK);
    for id in 0..3 {
        stage.play(vec![asked(id, 1), asked(id, 1), asked(id, 2)])?;
    }
    let mut short = Vec::new();
    for id in 3..requests {
        let Command::Publish(mut publish) = asked(id, 1) else {
            unreachable!("a publish is one");
        };
        publish.runs.truncate(2);
        short.push(Command::Publish(publish));
    }
    stage.play(short.clone())?;
    // A state that was restored with several chunks puts the next one behind them.
    stage.play(vec![asked(requests, 1), asked(requests, 1)])?;
    stage.play(short.clone())?;
    stage.sleep(limits::REQUEST_MEMORY_MS - 1)?;
    stage.play(short.clone())?;
    stage.sleep(1)?;
    stage.play(short)?;
    stage.one(asked(1, 2))?;
    stage.end()
}
