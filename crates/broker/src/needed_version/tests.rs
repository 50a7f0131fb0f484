use prost::Message as _;
use ticketrail_core::command::{
    CancelDelayed, CreateQueue, DeleteQueue, DeleteUser, MessageAt, OpenProducer, Produce, Publish,
    PublishRun, SetQuota, Settle, StartJob, Taken, Timing, Transact, UpdateQueue,
};
use ticketrail_core::{
    DeadLetter, DeduplicationHash, JobTask, KeyHash, MessageId, Offset, OnReject, Overflow,
    ProducerId, QueueChanges, QueueId, QueueKind, QueueSettings, Rate, RetryBackoff, UserId,
    WallTime, join_group,
};
use ticketrail_proto::v1;

use super::commands::of_command;
use super::needs::since;
use super::*;

fn create(settings: QueueSettings) -> Needs {
    of_command(&Command::CreateQueue(CreateQueue {
        namespace: "default".to_owned(),
        queue: "q".to_owned(),
        settings,
    }))
}

fn update(changes: QueueChanges) -> Needs {
    of_command(&Command::UpdateQueue(UpdateQueue {
        namespace: "default".to_owned(),
        queue: "q".to_owned(),
        changes,
        revision: None,
    }))
}

fn word(needed: Needs) -> Option<&'static str> {
    assert_ne!(needed, Needs::NOTHING);
    needed.check(1).err().map(|_| needed.what)
}

#[test]
fn what_release_0_1_0_knows_needs_nothing() {
    let known = QueueSettings {
        max_deliveries: Some(3),
        retry_backoff: Some(RetryBackoff::NO_WAIT),
        ..QueueSettings::default()
    };
    assert_eq!(create(known), Needs::NOTHING);
    let known = QueueChanges {
        paused: Some(true),
        on_reject: Some(OnReject::Drop),
        ..QueueChanges::default()
    };
    assert_eq!(update(known), Needs::NOTHING);
}

#[test]
fn a_publish_needs_what_one_of_its_messages_uses() {
    let run = |exchange: &str, priority, timing| PublishRun {
        exchange: exchange.to_owned(),
        routing_key: "q".to_owned(),
        priority,
        count: 1,
        bytes: 1,
        mandatory: false,
        timing,
        options: Default::default(),
    };
    let none = Timing::default();
    let publish = |last, takes| {
        of_command(&Command::Publish(Publish {
            namespace: "default".to_owned(),
            producer: None,
            atomic: false,
            runs: vec![run("", 4, none), last],
            takes,
            request: None,
            keys: Vec::new(),
            deduplication_ids: Vec::new(),
            publisher: UserId::ANONYMOUS,
        }))
    };
    assert_eq!(publish(run("", 4, none), None), Needs::NOTHING);
    let ttl = Timing {
        ttl_ms: Some(1),
        ..none
    };
    let delay = Timing {
        delay_ms: 1,
        ..none
    };
    let deliver_at = Timing {
        deliver_at: Some(WallTime(0)),
        ..none
    };
    for (last, expected) in [
        (run("logs", 4, none), "`exchange`"),
        (run("", 9, none), "`message.properties.priority`"),
        (run("", 4, ttl), "`message.properties.ttl`"),
        (run("", 4, delay), "`message.properties.delay`"),
        (run("", 4, deliver_at), "`message.properties.deliver_at`"),
    ] {
        assert_eq!(word(publish(last, None)), Some(expected));
    }
    let letter = MessageAt {
        queue: QueueId(1),
        offset: Offset(0),
        message: MessageId(1),
    };
    let needed = |taken| publish(run("", 4, none), Some(taken));
    assert_eq!(needed(Taken::Letter(letter)).required, 2);
    assert_eq!(
        needed(Taken::Message(letter)),
        since(3, "replacing a message")
    );
}

#[test]
fn a_job_that_chooses_by_failures_needs_a_leader_that_reads_them() {
    type Set = fn(&mut v1::MessageFilter);
    let table: [(Set, &str); 3] = [
        (
            |f| f.push_failure_kinds(v1::FailureKind::Nacked),
            "`filter.failure_kinds`",
        ),
        (
            |f| f.failure_reason = Some(String::new()),
            "`filter.failure_reason`",
        ),
        (
            |f| f.failure_pattern = Some(String::new()),
            "`filter.failure_pattern`",
        ),
    ];
    for (set, name) in table {
        let mut filter = v1::MessageFilter::default();
        set(&mut filter);
        let start = Command::StartJob(StartJob {
            namespace: "default".to_owned(),
            queue: "q".to_owned(),
            task: JobTask::Delete,
            filter: filter.encode_to_vec(),
            rate: None,
        });
        assert_eq!(of_command(&start), since(3, name));
    }
}

#[test]
fn each_newer_setting_is_named_where_it_is_set_and_where_it_is_changed() {
    type Set = fn(&mut QueueSettings, &mut QueueChanges);
    let table: [(Set, &str); 6] = [
        (
            |s, c| (s.message_ttl_ms, c.message_ttl_ms) = (Some(1), Some(Some(1))),
            "`settings.message_ttl`",
        ),
        (
            |s, c| (s.max_messages, c.max_messages) = (Some(1), Some(Some(1))),
            "`settings.max_messages`",
        ),
        (
            |s, c| (s.max_bytes, c.max_bytes) = (Some(1), Some(Some(1))),
            "`settings.max_bytes`",
        ),
        (
            |s, c| (s.overflow, c.overflow) = (Overflow::DropHead, Some(Overflow::DropHead)),
            "`settings.overflow`",
        ),
        (
            |s, c| (s.rate, c.rate) = (Some(Rate(1)), Some(Some(Rate(1)))),
            "`settings.messages_per_second`",
        ),
        (
            |s, c| {
                let target = DeadLetter {
                    exchange: "x".to_owned(),
                    routing_key: None,
                };
                s.dead_letter = Some(target.clone());
                c.dead_letter = Some(Some(target));
            },
            "`settings.dead_letter.exchange`",
        ),
    ];
    for (set, name) in table {
        let (mut settings, mut changes) = (QueueSettings::default(), QueueChanges::default());
        set(&mut settings, &mut changes);
        assert_eq!(word(create(settings)), Some(name));
        assert_eq!(word(update(changes)), Some(name));
    }
    // Clearing a setting needs no newer version.
    let taken_back = QueueChanges {
        max_messages: Some(None),
        dead_letter: Some(None),
        overflow: Some(Overflow::RejectPublish),
        ..QueueChanges::default()
    };
    assert_eq!(update(taken_back), Needs::NOTHING);
}

#[test]
fn what_it_does_not_know_is_named() {
    let parks = QueueSettings {
        on_reject: OnReject::Park,
        ..QueueSettings::default()
    };
    assert_eq!(word(create(parks)), Some("`settings.on_reject`"));
    let at_once = QueueChanges {
        retry_backoff: Some(Some(RetryBackoff::DEFAULT)),
        ..QueueChanges::default()
    };
    let found = word(update(at_once));
    assert_eq!(found, Some("`settings.retry_backoff.first_at_once`"));
    let alone = QueueSettings {
        single_active_consumer: true,
        ..QueueSettings::default()
    };
    let found = word(create(alone));
    assert_eq!(found, Some("`settings.single_active_consumer`"));
    let cancel = Command::CancelDelayed(CancelDelayed {
        namespace: "default".to_owned(),
        queue: None,
        messages: vec![MessageId(1)],
    });
    assert_eq!(word(of_command(&cancel)), Some("the end of a delay"));
}

#[test]
fn streams_and_the_names_of_groups_wait_for_version_3() {
    let stream = QueueSettings {
        kind: QueueKind::Stream,
        max_age_ms: Some(1_000),
        max_bytes: Some(1),
        ..QueueSettings::default()
    };
    assert_eq!(create(stream), since(3, "`settings.kind` STREAM"));
    let delete = |queue| {
        of_command(&Command::DeleteQueue(DeleteQueue {
            namespace: "default".to_owned(),
            queue,
            if_empty: false,
            if_unused: false,
            ignores_leased: false,
        }))
    };
    assert_eq!(delete("events".to_owned()), Needs::NOTHING);
    let group = delete(join_group("events", "billing"));
    assert_eq!(group, since(3, "a consumer group"));
}

#[test]
fn what_is_left_open_waits_a_moment_and_is_never_refused() {
    assert_eq!(word(create(QueueSettings::default())), None);
    let to_default = QueueChanges {
        max_deliveries: Some(None),
        ..QueueChanges::default()
    };
    assert_eq!(word(update(to_default)), None);
}

#[test]
fn the_newest_part_decides_wherever_it_stands() {
    let (old, new) = (since(2, "`old`"), since(3, "`new`"));
    for both in [old.and(new), new.and(old)] {
        assert_eq!(both, new);
        assert!(both.check(2).is_err() && both.check(3).is_ok());
    }
    let waits = old.and(Needs::prefers(3));
    assert_eq!((waits.required, waits.preferred), (2, 3));
}

#[test]
fn keys_ids_and_transactions_are_refused_by_name() {
    let plain = Publish {
        namespace: "default".to_owned(),
        producer: None,
        atomic: true,
        runs: Vec::new(),
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
        takes: None,
        request: None,
    };
    let keyed = Publish {
        keys: vec![Some(KeyHash::new(7))],
        ..plain.clone()
    };
    let unique = Publish {
        deduplication_ids: vec![Some(DeduplicationHash::new(7))],
        ..plain.clone()
    };
    let transact = Transact {
        namespace: "default".to_owned(),
        request: None,
        settle: Settle {
            session: None,
            owner: None,
            ranges: Vec::new(),
            reasons: Vec::new(),
        },
        publish: plain,
    };
    for (command, what) in [
        (Command::Publish(keyed), "`message.properties.group_key`"),
        (
            Command::Publish(unique),
            "`message.properties.deduplication_id`",
        ),
        (Command::Transact(transact), "a transaction"),
    ] {
        assert_eq!(of_command(&command), since(3, what));
    }
}

#[test]
fn a_batch_needs_version_5_only_for_its_new_fields() {
    let produce = |lacks_key, only_tombstones, transaction: Option<&str>| {
        of_command(&Command::Produce(Produce {
            namespace: "default".to_owned(),
            stream: "events".to_owned(),
            partition: 0,
            count: 1,
            bytes: 70,
            max_time_ms: 0,
            has_keys: true,
            lacks_key,
            only_tombstones,
            sequence: None,
            transaction: transaction.map(|name| ticketrail_core::command::InTransaction {
                name: name.into(),
                sent_after: 0,
            }),
        }))
    };
    assert_eq!(produce(false, false, None).required, 4);
    assert_eq!(produce(true, false, None), since(5, "compaction"));
    assert_eq!(produce(false, true, None), since(5, "compaction"));
    let in_transaction = produce(true, false, Some("billing"));
    assert_eq!(in_transaction, since(5, "a transactional producer"));
}

#[test]
fn users_and_quotas_need_version_3_and_anonymous_needs_nothing() {
    let open = |user| {
        Command::OpenProducer(OpenProducer {
            namespace: "default".to_owned(),
            name: None,
            fresh_id: ProducerId(1),
            expected: None,
            user,
            may_take_over: true,
        })
    };
    assert_eq!(of_command(&open(UserId::ANONYMOUS)), Needs::NOTHING);
    let name = "billing".to_owned();
    for (command, what) in [
        (open(UserId(1)), "a user"),
        (Command::DeleteUser(DeleteUser { name }), "a user"),
        (Command::SetQuota(SetQuota::default()), "a quota"),
        (Command::Note, "the audit log"),
    ] {
        assert_eq!(of_command(&command), since(3, what));
    }
}
