//! Commands with any values in any field: no sense, but no panic either.

use ticketrail_core::command::{
    AdmitNode, AttachConsumer, Bootstrap, ChangePolicies, Command, CreateNamespace, CreateQueue,
    DeleteNamespace, DeleteProducer, DeleteQueue, DetachConsumer, Entry, NodeBooted, OpenProducer,
    PageIndex, ProducerPast, ProducerSequence, Publish, PublishRequest, PublishRun, PurgeQueue,
    PurgeRest, Receive, RetimeMessages, RetireNode, SessionsLost, SetPrefetch, SetTlsPolicy,
    SetVersion, Settle, SettleKind, SettleRange, Stamps, UpdateQueue,
};
use ticketrail_core::{
    BootId, DiskId, Fence, LeaseTime, NodeId, Offset, OnReject, Owner, PageKey, PageKind,
    ProducerId, QueueChanges, QueueId, QueueKind, QueueSettings, RetryBackoff, STATE_VERSION,
    SessionId, SessionMode, UserId, WallTime, join_group, limits,
};

use super::super::dice::Dice;
use super::{
    policies, tls, wild_kafka, wild_keys, wild_labels, wild_letters, wild_rabbitmq, wild_redis,
    wild_routing, wild_statuses, wild_streams, wild_transactional, wild_users,
};

/// An entry in which every field is drawn for itself.
pub fn entry(dice: &mut Dice, version: u32) -> Entry {
    let stamps = Stamps {
        lease_now: LeaseTime(number(dice)),
        // Rarely far: wall time never comes back.
        wall_now: WallTime(if dice.one_in(500) { number(dice) } else { 0 }),
    };
    let mut commands: Vec<Command> = (0..dice.below(4)).map(|_| command(dice)).collect();
    commands.retain(|command| version >= 2 || !wild_letters::is_new(command));
    if version >= ticketrail_core::version::RABBITMQ_RULES {
        for command in &mut commands {
            wild_rabbitmq::change(dice, command);
        }
    }
    if version >= ticketrail_core::version::RUN_OPTIONS {
        let names = ["a", "b", ""].map(String::from);
        for command in &mut commands {
            super::run_options::add_named(dice, &names, &names, command);
        }
    }
    if version >= ticketrail_core::version::LISTS_AND_NAMES {
        wild_redis::add_to(dice, &mut commands);
    }
    if version >= ticketrail_core::version::STATUSES {
        wild_statuses::add_to(dice, &mut commands);
    }
    if version >= ticketrail_core::version::PARTITIONS {
        commands.extend(dice.maybe(2, wild_kafka::command));
    }
    if version >= ticketrail_core::version::RELEASE_0_5_0 {
        commands.extend(dice.maybe(8, |dice| Command::Reserve(settle(dice))));
        commands.extend(dice.maybe(8, |dice| {
            Command::RetimeMessages(RetimeMessages {
                namespace: name(dice),
                queue: name(dice),
                first: Offset(number(dice)),
                count: small(dice),
                raised_from_ms: dice.maybe(2, number),
            })
        }));
    }
    if version >= ticketrail_core::version::TRANSACTIONAL_PRODUCERS {
        wild_transactional::add_to(dice, &mut commands);
    }
    if version >= ticketrail_core::version::POLICIES {
        commands.extend(dice.maybe(16, change_policies));
    }
    if version >= ticketrail_core::version::LABELS {
        let labelled = commands.into_iter().map(|c| wild_labels::perhaps(dice, c));
        commands = labelled.collect();
    }
    let acts = Vec::new();
    let mut entry = Entry {
        stamps,
        commands,
        acts,
    };
    if version >= ticketrail_core::version::USERS {
        wild_users::add_to(dice, &mut entry);
    }
    entry
}

/// Policies have few names and short patterns, so that they stay below their caps.
fn change_policies(dice: &mut Dice) -> Command {
    let values = settings(dice);
    let mut policy = policies::policy(dice, &values);
    match dice.below(8) {
        0 => policy.name = dice.pick(&["", "\u{0}", "tr."]).to_string(),
        1 => policy.settings = changes(dice),
        2 => policy.labels = wild_labels::labels(dice),
        _ => {}
    }
    Command::ChangePolicies(ChangePolicies {
        namespace: name(dice),
        set: vec![policy],
        remove: vec![policies::name(dice)],
    })
}

/// Mostly tiny, so that things meet; otherwise on an edge, or anything.
pub(super) fn number(dice: &mut Dice) -> u64 {
    match dice.below(20) {
        0 => u64::MAX - dice.below(3),
        1 => i64::MAX as u64 + dice.below(3),
        2 => u64::from(u32::MAX) + dice.below(3),
        3 => 1 << dice.below(64),
        4 => dice.bits(),
        _ => dice.below(4),
    }
}

pub(super) fn small(dice: &mut Dice) -> u32 {
    u32::try_from(number(dice)).unwrap_or(u32::MAX)
}

pub(super) fn coin(dice: &mut Dice) -> bool {
    dice.one_in(2)
}

pub(super) fn name(dice: &mut Dice) -> String {
    match dice.below(15) {
        0 => String::new(),
        1 => "\u{0}".to_owned(),
        2 => dice.pick(&["tr.", limits::EXCLUSIVE_PREFIX]).to_string(),
        3 => "n".repeat(usize::try_from(dice.below(600)).expect("small")),
        4 => "é".repeat(usize::try_from(dice.below(300)).expect("small")),
        5 => char::from_u32(small(dice)).map_or_else(String::new, String::from),
        6 | 7 => "a".to_owned(),
        8 | 9 => "b".to_owned(),
        10 => join_group("a", "b"),
        11 => {
            let names = ["", "a", "b", "a\u{1f}b"];
            join_group(dice.pick::<&str>(&names), dice.pick::<&str>(&names))
        }
        _ => "default".to_owned(),
    }
}

fn owner(dice: &mut Dice) -> Owner {
    Owner {
        node: NodeId(number(dice)),
        boot: BootId(number(dice)),
        connection: number(dice),
    }
}

fn backoff(dice: &mut Dice) -> RetryBackoff {
    RetryBackoff {
        base_ms: number(dice),
        factor_percent: if coin(dice) { 100 } else { small(dice) },
        max_ms: number(dice),
        jitter_percent: small(dice),
        first_at_once: coin(dice),
    }
}

fn on_reject(dice: &mut Dice) -> OnReject {
    match coin(dice) {
        true => OnReject::Park,
        false => OnReject::Drop,
    }
}

#[allow(clippy::needless_update, reason = "a new setting keeps its default")]
pub(super) fn settings(dice: &mut Dice) -> QueueSettings {
    QueueSettings {
        kind: match dice.one_in(12) {
            true => QueueKind::Stream,
            false => QueueKind::Work,
        },
        max_age_ms: dice.maybe(12, wild_streams::age),
        lease_ms: number(dice),
        max_deliveries: dice.maybe(2, small),
        retry_backoff: dice.maybe(3, backoff),
        dead_letter: dice.maybe(2, wild_letters::target),
        on_reject: on_reject(dice),
        message_ttl_ms: dice.maybe(5, number),
        max_messages: dice.maybe(5, number),
        max_bytes: dice.maybe(8, number),
        overflow: wild_letters::overflow(dice),
        rate: dice.maybe(6, wild_letters::rate),
        single_active_consumer: dice.one_in(3),
        idle_expiry_ms: dice.maybe(5, idle_expiry),
        paused: dice.one_in(8),
        on_key_failure: dice.maybe(4, wild_keys::on_key_failure).unwrap_or_default(),
        deduplication: dice.maybe(6, wild_keys::deduplication).unwrap_or_default(),
        deduplication_window_ms: dice.maybe(10, wild_keys::window),
        auto_delete: dice.one_in(8),
        max_priority: dice.maybe(10, wild_rabbitmq::max_priority),
        rabbitmq_rules: dice.one_in(4),
        keep_results_ms: dice.maybe(4, wild_statuses::seconds_or_any),
        delivery_delay_ms: dice.maybe(10, number),
        no_isolation: dice.one_in(10),
        partitions: dice.maybe(20, wild_kafka::partitions),
        ..QueueSettings::default()
    }
}

/// Tiny ones are not allowed.
fn idle_expiry(dice: &mut Dice) -> u64 {
    match coin(dice) {
        true => number(dice),
        false => limits::IDLE_EXPIRY_MS_MIN,
    }
}

#[allow(clippy::needless_update, reason = "a new setting keeps its default")]
fn changes(dice: &mut Dice) -> QueueChanges {
    QueueChanges {
        max_age_ms: dice.maybe(8, |dice| dice.maybe(2, wild_streams::age)),
        lease_ms: dice.maybe(4, number),
        max_deliveries: dice.maybe(4, |dice| dice.maybe(2, small)),
        retry_backoff: dice.maybe(4, |dice| dice.maybe(2, backoff)),
        dead_letter: dice.maybe(4, |dice| dice.maybe(2, wild_letters::target)),
        on_reject: dice.maybe(4, on_reject),
        message_ttl_ms: dice.maybe(4, |dice| dice.maybe(2, number)),
        max_messages: dice.maybe(4, |dice| dice.maybe(2, number)),
        max_bytes: dice.maybe(4, |dice| dice.maybe(2, number)),
        overflow: dice.maybe(4, wild_letters::overflow),
        rate: dice.maybe(4, |dice| dice.maybe(2, wild_letters::rate)),
        single_active_consumer: dice.maybe(4, coin),
        idle_expiry_ms: dice.maybe(4, |dice| dice.maybe(2, idle_expiry)),
        paused: dice.maybe(4, coin),
        on_key_failure: dice.maybe(6, wild_keys::on_key_failure),
        deduplication: dice.maybe(6, wild_keys::deduplication),
        deduplication_window_ms: dice.maybe(8, |dice| dice.maybe(2, wild_keys::window)),
        auto_delete: dice.maybe(8, coin),
        max_priority: dice.maybe(8, |dice| dice.maybe(2, wild_rabbitmq::max_priority)),
        rabbitmq_rules: dice.maybe(8, coin),
        keep_results_ms: dice.maybe(6, |dice| dice.maybe(2, wild_statuses::seconds_or_any)),
        delivery_delay_ms: dice.maybe(8, |dice| dice.maybe(2, number)),
        no_isolation: dice.maybe(8, coin),
        partitions: dice.maybe(8, |dice| dice.maybe(2, wild_kafka::partitions)),
        ..QueueChanges::default()
    }
}

pub(super) fn publish(dice: &mut Dice) -> Publish {
    // Equal, since neighbours of one publish share their bytes where the core keeps them as one run.
    let each = number(dice);
    let runs: Vec<PublishRun> = (0..dice.below(4))
        .map(|_| {
            let count = small(dice);
            PublishRun {
                exchange: if coin(dice) {
                    name(dice)
                } else {
                    String::new()
                },
                priority: u8::try_from(dice.below(40)).expect("small"),
                routing_key: name(dice),
                count,
                bytes: each.saturating_mul(count.into()),
                mandatory: coin(dice),
                timing: wild_letters::timing(dice),
                options: Default::default(),
            }
        })
        .collect();
    let fits = runs.iter().map(|run| u64::from(run.count)).sum::<u64>();
    let digests = if dice.one_in(8) { number(dice) } else { fits };
    let digests = 0..digests.min(2_000);
    let mut publish = Publish {
        namespace: name(dice),
        producer: dice.maybe(2, |dice| ProducerSequence {
            id: ProducerId(u128::from(number(dice))),
            epoch: small(dice),
            first_sequence: number(dice),
            digests: digests.clone().map(|_| dice.below(2)).collect(),
            former_digests: match dice.one_in(4) {
                true => digests.map(|_| dice.below(2)).collect(),
                false => Vec::new(),
            },
            user: UserId::ANONYMOUS,
        }),
        atomic: coin(dice),
        runs,
        takes: dice.maybe(6, wild_letters::taken),
        request: dice.maybe(3, |dice| PublishRequest {
            id: number(dice).into(),
            digest: dice.below(2),
        }),
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
    };
    wild_keys::add_lists(dice, &mut publish);
    publish
}

pub(super) fn settle(dice: &mut Dice) -> Settle {
    let ranges = (0..dice.below(4)).map(|_| SettleRange {
        queue: QueueId(number(dice)),
        first_offset: Offset(number(dice)),
        count: small(dice),
        first_fence: Fence(number(dice)),
        kind: match dice.below(5) {
            0 => SettleKind::Ack,
            1 => SettleKind::Nack {
                delay_ms: dice.maybe(2, number),
            },
            2 => SettleKind::Reject,
            3 => SettleKind::Release {
                delay_ms: number(dice),
            },
            _ => SettleKind::Extend {
                lease_ms: number(dice),
            },
        },
        reason: dice.maybe(2, |dice| u16::try_from(number(dice)).unwrap_or(u16::MAX)),
    });
    let ranges = ranges.collect();
    let session = dice.maybe(2, |dice| SessionId(u128::from(number(dice))));
    let reasons = (0..dice.below(3)).map(|_| name(dice)).collect();
    Settle {
        session,
        owner: None,
        ranges,
        reasons,
    }
}

fn command(dice: &mut Dice) -> Command {
    match dice.below(41) {
        0 => Command::Bootstrap(Bootstrap {
            cluster_id: u128::from(dice.below(2)),
            hash_seed: dice.below(2),
        }),
        // A version that the program does not know stops the node, by contract.
        1 => Command::SetVersion(SetVersion {
            version: *dice.pick(&[0, 1, STATE_VERSION]),
        }),
        2 => Command::CreateNamespace(CreateNamespace {
            namespace: name(dice),
        }),
        3 => Command::DeleteNamespace(DeleteNamespace {
            namespace: name(dice),
        }),
        4 if dice.one_in(3) => Command::NoteDeclaration(CreateQueue {
            namespace: name(dice),
            queue: name(dice),
            settings: settings(dice),
        }),
        4 | 5 => Command::CreateQueue(CreateQueue {
            namespace: name(dice),
            queue: name(dice),
            settings: settings(dice),
        }),
        6 => Command::UpdateQueue(UpdateQueue {
            namespace: name(dice),
            queue: name(dice),
            changes: changes(dice),
            revision: dice.maybe(2, number),
        }),
        7 => Command::DeleteQueue(DeleteQueue {
            namespace: name(dice),
            queue: name(dice),
            if_empty: !dice.one_in(5),
            if_unused: false,
            ignores_leased: false,
        }),
        8 => Command::PurgeQueue(PurgeQueue {
            namespace: name(dice),
            queue: name(dice),
            include_delayed: coin(dice),
            include_parked: coin(dice),
            include_leased: dice.one_in(4),
            rest: dice.maybe(2, |dice| PurgeRest {
                queue: QueueId(number(dice)),
                below: Offset(number(dice)),
            }),
        }),
        9 => Command::OpenProducer(OpenProducer {
            namespace: name(dice),
            name: dice.maybe(2, name),
            fresh_id: ProducerId(u128::from(number(dice))),
            expected: dice.maybe(4, |dice| {
                *dice.pick(&[ProducerPast::New, ProducerPast::Known])
            }),
            user: UserId::ANONYMOUS,
            may_take_over: false,
        }),
        10 | 11 => Command::Publish(publish(dice)),
        12 => Command::Receive(Receive {
            namespace: name(dice),
            queue: name(dice),
            max_messages: small(dice),
            lease_ms: dice.maybe(2, number),
            attempt: vec![0; usize::try_from(dice.below(200)).expect("small")],
            client: wild_letters::client(dice),
            consumer_name: name(dice),
            key_prefetch: wild_keys::key_prefetch(dice),
            offsets: Vec::new(),
        }),
        13 => Command::AttachConsumer(AttachConsumer {
            namespace: name(dice),
            queue: name(dice),
            session: SessionId(u128::from(number(dice))),
            owner: owner(dice),
            prefetch: small(dice),
            prefetch_bytes: dice.maybe(2, number),
            lease_ms: dice.maybe(2, number),
            priority: small(dice).cast_signed(),
            client: wild_letters::client(dice),
            exclusive: dice.one_in(3),
            consumer_name: name(dice),
            key_prefetch: wild_keys::key_prefetch(dice),
            user: UserId::ANONYMOUS,
            mode: SessionMode::default(),
            declaration: None,
            queue_owner: None,
        }),
        14 => Command::SetPrefetch(SetPrefetch {
            session: SessionId(u128::from(number(dice))),
            owner: owner(dice),
            prefetch: small(dice),
            prefetch_bytes: dice.maybe(2, number),
            passive: false,
        }),
        15 => Command::DetachConsumer(DetachConsumer {
            session: SessionId(u128::from(number(dice))),
            owner: owner(dice),
            release: coin(dice),
            in_order: coin(dice),
        }),
        16 => Command::NodeBooted(NodeBooted {
            node: NodeId(number(dice)),
            boot: BootId(number(dice)),
        }),
        17 => Command::SessionsLost(SessionsLost {
            node: NodeId(number(dice)),
            boot: BootId(number(dice)),
        }),
        18 => Command::AdmitNode(AdmitNode {
            node: NodeId(number(dice)),
            disk: DiskId(number(dice).into()),
        }),
        19 => Command::RetireNode(RetireNode {
            node: NodeId(number(dice)),
        }),
        20..=25 => wild_letters::command(dice),
        26 => Command::DeleteProducer(DeleteProducer {
            namespace: name(dice),
            name: name(dice),
        }),
        27..=31 => wild_routing::command(dice),
        32..=34 => wild_streams::command(dice),
        35 | 36 => wild_keys::transaction(dice),
        37 => Command::SetTlsPolicy(SetTlsPolicy {
            cluster_id: number(dice).into(),
            policy: *dice.pick(&tls::POLICIES),
        }),
        38 if dice.one_in(2) => {
            Command::ChangeCatalog(super::shards::change(dice, &Default::default()).into())
        }
        38 => Command::ChangeArchive(super::archive::change(dice, &Default::default()).into()),
        39 => Command::PageIndex(PageIndex {
            stream: QueueId(number(dice)),
            page: PageKey {
                kind: *dice.pick(&[PageKind::Runs, PageKind::Keys, PageKind::Pieces(1)]),
                first: number(dice),
            },
            end: number(dice),
            checksum: number(dice),
            bytes: number(dice) as u32,
        }),
        _ => Command::Settle(settle(dice)),
    }
}
