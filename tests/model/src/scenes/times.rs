//! More of what happens by itself than one entry may do.

use ticketrail_core::command::{CancelDelayed, Command, Publish, PublishRun, Timing, UpdateQueue};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{KeyHash, MessageId, Overflow, QueueChanges, QueueSettings, limits};

use super::super::normal::invalid;
use super::Played;
use super::stage::{Stage, publish};

/// Messages expire by the thousand, and others become ready; meanwhile nobody gets any of their queue.
pub(super) fn many_ends() -> Played {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        message_ttl_ms: Some(1_000),
        ..QueueSettings::default()
    };
    let id = stage.queue("orders", settings)?;
    let later = Timing {
        delay_ms: 1_000,
        ..Timing::default()
    };
    let many = vec![publish("orders", 1_000, None); 3];
    stage.play(many)?;
    stage.play(vec![delayed("orders", 1_000, later); 3])?;
    stage.now += 1_000;
    for attempt in 0..8 {
        stage.receive("orders", 10, attempt)?;
    }
    stage.sleep(3_000)?;
    let left = stage.pair.model.queues[&id].messages.len();
    assert!(left <= 80, "only what somebody holds is there");
    stage.end()
}

fn delayed(queue: &str, count: u32, timing: Timing) -> Command {
    Command::Publish(Publish {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        producer: None,
        atomic: true,
        runs: vec![PublishRun {
            exchange: String::new(),
            routing_key: queue.to_owned(),
            priority: limits::PRIORITY_DEFAULT,
            count,
            bytes: 10,
            mandatory: true,
            timing,
            options: Default::default(),
        }],
        takes: None,
        request: None,
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: ticketrail_core::UserId::ANONYMOUS,
    })
}

/// A small queue gets many times what one entry gives up.
pub(super) fn much_too_much() -> Played {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        max_messages: Some(10),
        overflow: Overflow::DropHead,
        ..QueueSettings::default()
    };
    let id = stage.queue("orders", settings)?;
    let entry = limits::SHED_PER_ENTRY_MAX / 1_000 + 2;
    stage.play(vec![publish("orders", 1_000, None); entry])?;
    let left = |stage: &Stage| stage.pair.model.queues[&id].messages.len();
    assert!(left(&stage) > 10, "some are left for the next entry");
    stage.play(Vec::new())?;
    assert_eq!(left(&stage), 10);
    stage.end()
}

/// A delayed message is searched for in so many queues and no more.
pub(super) fn many_queues() -> Played {
    let mut stage = Stage::new()?;
    let later = Timing {
        delay_ms: 60_000,
        ..Timing::default()
    };
    let cancel = |id| {
        Command::CancelDelayed(CancelDelayed {
            namespace: limits::DEFAULT_NAMESPACE.to_owned(),
            queue: None,
            messages: vec![MessageId(id)],
        })
    };
    for k in 0..=limits::CANCEL_QUEUES_MAX {
        let name = format!("queue {k}");
        stage.queue(&name, QueueSettings::default())?;
        stage.one(delayed(&name, 1, later))?;
    }
    let Outcome::Rejected(Rejection::InvalidField { field, .. }) = stage.one(cancel(3))? else {
        panic!("too many queues");
    };
    assert_eq!(
        Rejection::InvalidField { field, must: "" },
        invalid("queue")
    );
    stage.end()
}

/// More messages of a key are due than one entry makes ready, and those published meanwhile still wait behind them.
pub(super) fn removed_delay() -> Played {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        delivery_delay_ms: Some(1_000),
        ..QueueSettings::default()
    };
    let id = stage.queue("orders", settings)?;
    let keyed = |count: u32| {
        let mut command = publish("orders", count, None);
        if let Command::Publish(publish) = &mut command {
            publish.keys = vec![Some(KeyHash::new(7)); count as usize];
        }
        command
    };
    stage.play(vec![
        keyed(1_000);
        limits::EXPIRIES_PER_ENTRY_MAX / 1_000 + 1
    ])?;
    stage.one(Command::UpdateQueue(UpdateQueue {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        queue: "orders".to_owned(),
        changes: QueueChanges {
            delivery_delay_ms: Some(None),
            ..QueueChanges::default()
        },
        revision: None,
    }))?;
    stage.now += 1_000;
    stage.one(keyed(1))?;
    let newest = stage.pair.model.queues[&id].messages.last();
    assert!(newest.is_some_and(|message| !message.is_ready()));
    stage.one(keyed(1))?;
    stage.end()
}
