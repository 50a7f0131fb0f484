//! Commands, in few words.

use ticketrail_core::command::*;
use ticketrail_core::*;

pub(crate) const NAMESPACE: &str = limits::DEFAULT_NAMESPACE;
pub(crate) const HOUR_MS: u64 = 3_600_000;
pub(crate) const OWNER: Owner = Owner {
    node: NodeId(1),
    boot: BootId(1),
    connection: 1,
};

pub(crate) fn create_queue(name: &str, change: impl FnOnce(&mut QueueSettings)) -> Command {
    let mut settings = QueueSettings {
        lease_ms: HOUR_MS,
        ..QueueSettings::default()
    };
    change(&mut settings);
    Command::CreateQueue(CreateQueue {
        namespace: NAMESPACE.into(),
        queue: name.into(),
        settings,
    })
}

pub(crate) fn update_queue(name: &str, change: impl FnOnce(&mut QueueChanges)) -> Command {
    let mut changes = QueueChanges::default();
    change(&mut changes);
    Command::UpdateQueue(UpdateQueue {
        namespace: NAMESPACE.into(),
        queue: name.into(),
        changes,
        revision: None,
    })
}

pub(crate) fn to_queue(name: &str) -> DeadLetter {
    DeadLetter {
        exchange: String::new(),
        routing_key: Some(name.into()),
    }
}

pub(crate) fn delete_queue(name: &str) -> Command {
    Command::DeleteQueue(DeleteQueue {
        namespace: NAMESPACE.into(),
        queue: name.into(),
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    })
}

pub(crate) fn purge(name: &str) -> Command {
    Command::PurgeQueue(PurgeQueue {
        namespace: NAMESPACE.into(),
        queue: name.into(),
        include_delayed: true,
        include_parked: true,
        include_leased: false,
        rest: None,
    })
}

/// Messages for the queue `q`, in publishes of 100. Each differs in size from its neighbours, so that it is a run of its own.
pub(crate) fn publishes(
    count: u64,
    change: impl Fn(u64, &mut PublishRun),
) -> impl Iterator<Item = Command> {
    let run = move |n| {
        let mut run = PublishRun {
            exchange: String::new(),
            routing_key: "q".into(),
            priority: limits::PRIORITY_DEFAULT,
            count: 1,
            bytes: 100 + n % 7,
            mandatory: false,
            timing: Timing::default(),
            options: Default::default(),
        };
        change(n, &mut run);
        run
    };
    (0..count).step_by(100).map(move |first| {
        Command::Publish(Publish {
            namespace: NAMESPACE.into(),
            producer: None,
            atomic: false,
            runs: (first..count.min(first + 100)).map(&run).collect(),
            keys: Vec::new(),
            deduplication_ids: Vec::new(),
            publisher: UserId::ANONYMOUS,
            takes: None,
            request: None,
        })
    })
}

/// Neighbours get different priorities, so that no two of them are leased together.
pub(crate) fn in_pieces(n: u64, run: &mut PublishRun) {
    run.priority = (n % 32) as u8;
}

pub(crate) fn receive(attempt: u64) -> Command {
    Command::Receive(Receive {
        namespace: NAMESPACE.into(),
        queue: "q".into(),
        max_messages: limits::RECEIVE_MESSAGES_MAX,
        lease_ms: None,
        key_prefetch: 1,
        attempt: attempt.to_le_bytes().into(),
        client: None,
        consumer_name: String::new(),
        offsets: Vec::new(),
    })
}

pub(crate) fn attach(session: u64, prefetch: u64) -> Command {
    Command::AttachConsumer(AttachConsumer {
        namespace: NAMESPACE.into(),
        queue: "q".into(),
        session: SessionId(session.into()),
        owner: OWNER,
        prefetch: prefetch.try_into().unwrap(),
        key_prefetch: 1,
        prefetch_bytes: Some(u64::MAX),
        lease_ms: None,
        priority: 0,
        client: None,
        exclusive: false,
        consumer_name: String::new(),
        user: UserId::ANONYMOUS,
        mode: Default::default(),
        declaration: None,
        queue_owner: None,
    })
}

pub(crate) fn detach(session: u64, release: bool) -> Command {
    Command::DetachConsumer(DetachConsumer {
        session: SessionId(session.into()),
        owner: OWNER,
        release,
        in_order: true,
    })
}

/// Settles grants of one message each, in commands as large as a node makes them.
pub(crate) fn settles(grants: &[Grant], kind: SettleKind) -> Vec<Command> {
    let range = |grant: &Grant| SettleRange {
        queue: grant.queue,
        first_offset: grant.first_offset,
        count: grant.count,
        first_fence: grant.first_fence,
        kind,
        reason: None,
    };
    let settle = |grants: &[Grant]| {
        Command::Settle(Settle {
            session: None,
            owner: None,
            ranges: grants.iter().map(range).collect(),
            reasons: Vec::new(),
        })
    };
    grants
        .chunks(limits::SETTLED_PER_COMMAND_MAX as usize)
        .map(settle)
        .collect()
}
