//! Scripted scenes: what random commands reach too seldom, because it takes thousands of one kind.
//!
//! Each scene is compared entry by entry like everything else; its coverage counts.

mod fanout;
mod gaps;
mod letters;
mod memberships;
mod partitions;
mod parts;
mod programs;
mod rabbitmq;
mod redis;
mod reservations;
pub(super) mod stage;
mod statuses;
mod streams;
mod times;
mod transactional;

use ticketrail_core::command::{
    AttachConsumer, Command, CreateNamespace, DetachConsumer, Publish, SetQuota, Settle,
    SettleKind, SettleRange, Transact, UpdateQueue,
};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{
    DeduplicationHash, Fence, KeyHash, Offset, QueueChanges, QueueSettings, SessionId, limits,
};

use self::stage::{Stage, attach, dead_letters_to, owner};
pub use self::stage::{publish, receive};
use super::compare::{Difference, Script};
use super::coverage::Coverage;

/// What a scene reached, and its entries.
pub type Played = Result<(Coverage, Script), Difference>;

/// Plays a scene from the first entry to the last.
pub type Scene = fn() -> Played;

/// All scenes, by name.
pub const SCENES: &[(&str, Scene)] = &[
    ("recalled in a transaction", recalled_in_a_transaction),
    ("a transaction in a full queue", transaction_in_a_full_queue),
    (
        "leases that wait for a reserved one",
        reservations::two_wait_for_one,
    ),
    ("cuts and trims within batches", partitions::within_batches),
    ("more pieces than one row holds", partitions::many_pieces),
    ("an idle producer of batches", partitions::idle_producer),
    ("a group that waits for keys", partitions::waits_for_keys),
    (
        "ways back to unloaded keys",
        partitions::back_to_unloaded_keys,
    ),
    ("gaps in several rows of pieces", gaps::many_gaps),
    ("a long stream that gaps wear down", gaps::worn_down),
    ("a deleted message behind a gap", gaps::deleted_behind_a_gap),
    ("a parked message before a gap", gaps::parked_before_a_gap),
    ("tombstones over the quota", gaps::tombstones_over_the_quota),
    (
        "more transactions time out than one entry may abort",
        transactional::many_time_out,
    ),
    (
        "the last epochs of a transactional id",
        transactional::last_epochs,
    ),
    (
        "positions that wait for a transaction",
        transactional::pending_positions,
    ),
    (
        "the largest transaction",
        transactional::largest_transaction,
    ),
    ("the timeout of each phase", memberships::each_timeout),
    ("a static member", memberships::static_member),
    (
        "more members expire than one entry may visit",
        memberships::many_expire,
    ),
    (
        "a settle that cuts what it settles late",
        streams::cut_within_a_settle,
    ),
    ("all namespaces", all_namespaces),
    ("a quota of deduplication ids", quota_of_ids),
    (
        "a producer that goes far, and rests",
        programs::long_producer,
    ),
    ("queues that end in parts", programs::long_ends),
    ("a goodbye with many leases", programs::long_goodbye),
    (
        "a long answer to a request that comes again",
        programs::long_request,
    ),
    ("more leases end at once than one entry may fire", flood),
    (
        "a session that held more than one entry may expire",
        long_grace,
    ),
    ("more is parked than one entry may move", parked_flood),
    ("dead letters by the thousand", letters::many_letters),
    ("an undo after a recall", letters::undo_after_a_recall),
    (
        "a full queue behind a dead-letter exchange",
        letters::full_behind_an_exchange,
    ),
    ("as many jobs as there may be", letters::all_jobs),
    (
        "more expires at once than one entry lets go",
        times::many_ends,
    ),
    (
        "more is too much than one entry gives up",
        times::much_too_much,
    ),
    ("delays in many queues", times::many_queues),
    (
        "a queue's delay is removed while a key waits",
        times::removed_delay,
    ),
    ("many leases that an operator ends", letters::many_holders),
    ("a message that dies in many queues", many_deaths),
    ("more receive attempts than are remembered", many_attempts),
    ("memory that ends to the millisecond", exact_ends),
    ("more than one purge may remove", large_purge),
    (
        "a long job beside many messages that are granted alone",
        long_job,
    ),
    ("more copies than one publish may make", fanout::many_copies),
    (
        "more leases than one entry grants, or deletes",
        parts::many_leases,
    ),
    ("more bindings than one entry deletes", parts::many_bindings),
    (
        "more producers than one entry deletes",
        parts::many_producers,
    ),
    ("a few expire beside very many", parts::expiry_beside),
    ("a session that ends in parts", parts::large_session),
    ("letters go back to their group", streams::letters_go_back),
    (
        "what a group has parked goes round",
        streams::parked_go_round,
    ),
    (
        "parked messages are corrected for one group",
        streams::corrected_for_one_group,
    ),
    (
        "a group that is deleted in parts",
        streams::deleted_in_parts,
    ),
    (
        "more streams come of age than one entry cuts",
        streams::many_come_of_age,
    ),
    (
        "plain turns, also for what failed often",
        rabbitmq::plain_turns,
    ),
    (
        "a connection's queue that ends in parts",
        rabbitmq::owned_queue,
    ),
    (
        "an abandoned queue with dead letters",
        rabbitmq::letters_left_behind,
    ),
    ("a dead letter that keeps its new key", rabbitmq::second_hop),
    ("a full queue among others", rabbitmq::full_subscriber),
    ("many letters without a route", rabbitmq::unrouted_letters),
    ("an exchange that routes later", rabbitmq::delayed_exchange),
    ("an exchange with very many sources", rabbitmq::many_sources),
    ("empty lists", redis::empty_lists),
    ("a named consumer that leaves in parts", redis::long_leave),
    ("status records by the thousand", statuses::many_records),
    ("outputs at a quota", statuses::full_quota),
    ("a schedule that cannot publish", statuses::failing_schedule),
    (
        "a consumer that is kept free in vain",
        letters::kept_free_in_vain,
    ),
];

/// One queue uses the whole quota, and each further one half of what is left of the reserve.
fn quota_of_ids() -> Played {
    let mut stage = Stage::new()?;
    stage.one(Command::SetQuota(SetQuota {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        max_deduplication_ids: Some(40),
        ..SetQuota::default()
    }))?;
    for (name, expected) in [("first", 40), ("second", 5), ("third", 2)] {
        let queue = stage.queue(name, QueueSettings::default())?;
        let mut command = publish(name, 50, None);
        if let Command::Publish(c) = &mut command {
            c.atomic = false;
            c.deduplication_ids = (1..=50)
                .map(|id| Some(DeduplicationHash::new(id)))
                .collect();
        }
        stage.one(command)?;
        assert_eq!(stage.pair.model.queues[&queue].messages.len(), expected);
    }
    stage.end()
}

fn all_namespaces() -> Played {
    let mut stage = Stage::new()?;
    let names = (1..=limits::NAMESPACES_MAX).map(|n| format!("space {n}"));
    let commands: Vec<Command> = names
        .map(|namespace| Command::CreateNamespace(CreateNamespace { namespace }))
        .collect();
    let mut last = None;
    for some in commands.chunks(1_000) {
        last = stage.play(some.to_vec())?.pop();
    }
    let limit = limits::NAMESPACES_MAX as u64;
    let what = "namespaces";
    let refused = Outcome::Rejected(Rejection::TooMany { what, limit });
    assert_eq!(last, Some(refused), "the default namespace counts");
    stage.end()
}

fn flood() -> Played {
    let mut stage = Stage::new()?;
    let id = stage.queue("orders", dead_letters_to("dead", 2))?;
    stage.queue("dead", QueueSettings::default())?;
    for attempt in 0..3 {
        stage.publish("orders", 1_000)?;
        stage.receive("orders", 1_000, attempt)?;
    }
    stage.one(Command::AttachConsumer(attach("orders", 1, 1, 400)))?;
    stage.sleep(5_000)?;
    stage.settle_all(id, SettleKind::Ack)?;
    stage.end()
}

/// Many messages, then many that have no neighbours, ready or delayed; what comes after the first command
/// stays.
fn large_purge() -> Played {
    let mut stage = Stage::new()?;
    let id = stage.queue("orders", QueueSettings::default())?;
    let thousand = |_| publish("orders", 1_000, None);
    stage.play((0..21).map(thousand).collect())?;
    stage.purge("orders")?;
    for delay_ms in [None, Some(60_000)] {
        for attempt in 0..3 {
            stage.publish("orders", 1_000)?;
            stage.receive("orders", 1_000, attempt)?;
        }
        stage.settle_each(id, |k, _| match k % 2 {
            0 => SettleKind::Ack,
            _ => SettleKind::Nack { delay_ms },
        })?;
        stage.purge("orders")?;
    }
    stage.end()
}

/// A consumer with many leases is gone: they come back a thousand an entry, also to one who waits; the
/// consumer comes back in the middle of it and keeps the rest.
fn long_grace() -> Played {
    let mut stage = Stage::new()?;
    stage.queue("orders", QueueSettings::default())?;
    for _ in 0..4 {
        stage.publish("orders", 900)?;
    }
    let attach = |session: u128, connection, prefetch| {
        Command::AttachConsumer(AttachConsumer {
            lease_ms: Some(limits::LEASE_MS_MAX),
            ..attach("orders", session, connection, prefetch)
        })
    };
    let detach = |session: u128, connection| {
        Command::DetachConsumer(DetachConsumer {
            session: SessionId(session),
            owner: owner(connection),
            release: false,
            in_order: false,
        })
    };
    for (session, prefetch) in [(1, 3_500), (2, 300), (3, 40)] {
        stage.one(attach(session, 1, prefetch))?;
    }
    stage.one(detach(1, 1))?;
    stage.sleep(limits::SESSION_GRACE_MS)?;
    stage.play(Vec::new())?;
    stage.one(attach(1, 2, 3_500))?;
    stage.one(detach(1, 2))?;
    stage.sleep(limits::SESSION_GRACE_MS + 10_000)?;
    assert!(
        !stage.pair.model.sessions.contains_key(&SessionId(1)),
        "it ends at last"
    );
    stage.end()
}

fn parked_flood() -> Played {
    let mut stage = Stage::new()?;
    let id = stage.queue("orders", dead_letters_to("dead", 2))?;
    let paused = QueueChanges {
        paused: Some(true),
        ..QueueChanges::default()
    };
    for attempt in 0..3 {
        stage.publish("orders", 900)?;
        stage.receive("orders", 900, attempt)?;
    }
    stage.settle_all(id, SettleKind::Reject)?;
    stage.one(Command::UpdateQueue(UpdateQueue {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        queue: "orders".to_owned(),
        changes: paused,
        revision: Some(1),
    }))?;
    stage.queue("dead", dead_letters_to("dead", 1))?;
    for _ in 0..4 {
        stage.play(Vec::new())?;
    }
    assert!(
        stage.pair.model.queues[&id].messages.is_empty(),
        "all moved"
    );
    stage.end()
}

fn many_deaths() -> Played {
    const QUEUES: u64 = 20;
    let mut stage = Stage::new()?;
    let name = |n: u64| format!("queue {}", n % QUEUES);
    let mut ids = Vec::new();
    for n in 0..QUEUES {
        ids.push(stage.queue(&name(n), dead_letters_to(&name(n + 1), 1))?);
    }
    stage.publish(&name(0), 1)?;
    for round in 0..3 {
        for (n, id) in (0..).zip(&ids) {
            stage.receive(&name(n), 1, round)?;
            let kind = match round {
                1 => SettleKind::Nack { delay_ms: None },
                _ => SettleKind::Reject,
            };
            stage.settle_all(*id, kind)?;
            stage.sleep(7)?;
        }
    }
    let deaths = stage.pair.model.queues[&ids[0]].messages[0]
        .history
        .deaths
        .len();
    assert_eq!(deaths, limits::DEATHS_MAX, "history is full");
    stage.end()
}

fn many_attempts() -> Played {
    let mut stage = Stage::new()?;
    let id = stage.queue("orders", QueueSettings::default())?;
    let mut attempt = 0;
    for _ in 0..101 {
        stage.publish("orders", 100)?;
        let commands = (attempt..attempt + 100).map(|n| receive("orders", 1, n));
        stage.play(commands.collect())?;
        attempt += 100;
        if attempt % 5_000 != 0 {
            stage.settle_all(id, SettleKind::Ack)?;
        }
    }
    stage.publish("orders", 3)?;
    // The first is forgotten and gets a new message; the last is not.
    for attempt in [0, attempt - 1, attempt - limits::ATTEMPTS_MAX as u64 + 2] {
        stage.receive("orders", 1, attempt)?;
    }
    stage.end()
}

/// A consumer that never is free has a job for an hour. All others are done in little more than a minute.
fn long_job() -> Played {
    const JOB: Offset = Offset(30);
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        max_deliveries: Some(3),
        ..QueueSettings::default()
    };
    let id = stage.queue("orders", settings)?;
    stage.publish("orders", 30)?;
    stage.receive("orders", 30, 0)?;
    stage.settle_all(id, SettleKind::Nack { delay_ms: Some(0) })?;
    stage.publish("orders", 1)?;
    stage.one(Command::AttachConsumer(attach("orders", 1, 1, 20)))?;
    stage.publish("orders", 300)?;
    for _ in 0..100 {
        // The second core is restored in the middle of the wait.
        stage.play(Vec::new())?;
    }
    for _ in 0..80 {
        stage.sleep(1_000)?;
        stage.settle_each(id, |_, offset| match offset {
            JOB => SettleKind::Extend { lease_ms: 60_000 },
            _ => SettleKind::Ack,
        })?;
    }
    let left = stage.pair.model.queues[&id].messages.len();
    assert_eq!(left, 1, "all but the job are done");
    stage.end()
}

fn exact_ends() -> Played {
    let mut stage = Stage::new()?;
    let id = stage.queue("orders", QueueSettings::default())?;
    stage.sleep(3_007)?;
    stage.publish("orders", 9)?;
    stage.receive("orders", 1, 1)?;
    let fence = stage.pair.model.queues[&id].last_fence;
    stage.settle_all(id, SettleKind::Ack)?;
    let ack = Command::Settle(Settle {
        session: None,
        owner: None,
        ranges: vec![SettleRange {
            queue: id,
            first_offset: Offset(0),
            count: 1,
            first_fence: Fence(fence),
            kind: SettleKind::Ack,
            reason: None,
        }],
        reasons: Vec::new(),
    });
    let attempt_ends = stage.now + limits::ATTEMPT_MEMORY_MS;
    let settled_ends = limits::SETTLED_BUCKET_MS + limits::SETTLED_MEMORY_MS;
    let mut ends = [attempt_ends, settled_ends];
    ends.sort_unstable();
    for end in ends {
        stage.sleep(end - 2 - stage.now)?;
        for _ in 0..3 {
            // In the very entry that moves the clock: what it forgets, it forgets at its end.
            stage.now += 1;
            stage.play(vec![receive("orders", 1, 1), ack.clone()])?;
        }
    }
    stage.end()
}

/// A transaction's message takes the place of the one that it acknowledges.
fn transaction_in_a_full_queue() -> Played {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        max_messages: Some(1),
        ..QueueSettings::default()
    };
    let queue = stage.queue("jobs", settings)?;
    let job = publish("jobs", 1, None);
    stage.play(vec![
        job.clone(),
        Command::AttachConsumer(attach("jobs", 1, 1, 1)),
    ])?;
    let ack = SettleRange {
        queue,
        first_offset: Offset(0),
        count: 1,
        first_fence: Fence(1),
        kind: SettleKind::Ack,
        reason: None,
    };
    transact(
        &mut stage,
        vec![ack],
        job.publish().expect("it is one").clone(),
    )?;
    stage.end()
}

fn transact(
    stage: &mut Stage,
    ranges: Vec<SettleRange>,
    publish: Publish,
) -> Result<(), Difference> {
    let outcome = stage.one(Command::Transact(Transact {
        namespace: limits::DEFAULT_NAMESPACE.to_owned(),
        request: None,
        settle: Settle {
            session: None,
            owner: None,
            ranges,
            reasons: Vec::new(),
        },
        publish,
    }))?;
    assert!(matches!(outcome, Outcome::Transacted { .. }), "{outcome:?}");
    Ok(())
}

/// A transaction gives back the head of a key, and then the follower that this has recalled.
fn recalled_in_a_transaction() -> Played {
    let mut stage = Stage::new()?;
    let queue = stage.queue("jobs", QueueSettings::default())?;
    let mut keyed = publish("jobs", 2, None)
        .publish()
        .expect("it is one")
        .clone();
    keyed.keys = vec![Some(KeyHash::new(1)); 2];
    let consumer = AttachConsumer {
        key_prefetch: 2,
        ..attach("jobs", 1, 1, 2)
    };
    stage.play(vec![
        Command::Publish(keyed.clone()),
        Command::AttachConsumer(consumer),
    ])?;
    let release = |at| SettleRange {
        queue,
        first_offset: Offset(at),
        count: 1,
        first_fence: Fence(at + 1),
        kind: SettleKind::Release { delay_ms: 0 },
        reason: None,
    };
    transact(&mut stage, vec![release(0), release(1)], keyed)?;
    stage.end()
}
