//! What takes several entries from version 3 on.

use ticketrail_core::command::{
    AttachConsumer, CreateBinding, CreateNamespace, DeleteExchange, DeleteNamespace, DeleteQueue,
    DetachConsumer, OpenProducer,
};
use ticketrail_core::limits::{
    DEFAULT_NAMESPACE, DELETED_PER_COMMAND_MAX, HANDED_OUT_PER_ENTRY_MAX, LEASE_MS_MAX,
    SESSION_GRACE_MS,
};
use ticketrail_core::{
    Binding, BindingRule, Command, Destination, ExchangeType, Outcome, ProducerId, QueueSettings,
    SessionId, UserId,
};

use super::super::compare::Difference;
use super::Played;
use super::fanout::exchange;
use super::stage::{Stage, attach, owner, publish};

pub(super) fn many_leases() -> Played {
    let mut stage = Stage::new()?;
    let id = stage.queue("orders", QueueSettings::default())?;
    let most = HANDED_OUT_PER_ENTRY_MAX;
    let mut commands = vec![publish("orders", 1_000, None); most as usize / 1_000 + 1];
    commands.extend((0..8).map(|n| Command::AttachConsumer(attach("orders", n, 1, most / 8 + 1))));
    stage.play(commands)?;
    assert_eq!(stage.pair.model.queues[&id].tally.granted, u64::from(most));
    stage.play(Vec::new())?;
    assert_eq!(
        stage.pair.model.queues[&id].tally.granted,
        u64::from(most) + 8
    );
    let delete = DeleteQueue {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        queue: "orders".to_owned(),
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    };
    assert_eq!(parts(&mut stage, &Command::DeleteQueue(delete))?, 3);
    stage.end()
}

pub(super) fn large_session() -> Played {
    let mut stage = Stage::new()?;
    stage.queue("orders", QueueSettings::default())?;
    stage.play(vec![
        publish("orders", 501, None);
        DELETED_PER_COMMAND_MAX / 500
    ])?;
    for (release, commands) in [(true, 2), (false, 1)] {
        stage.one(Command::AttachConsumer(AttachConsumer {
            lease_ms: Some(LEASE_MS_MAX),
            ..attach("orders", 1, 1, 9_000)
        }))?;
        let detach = DetachConsumer {
            session: SessionId(1),
            owner: owner(1),
            release,
            in_order: true,
        };
        assert_eq!(
            parts(&mut stage, &Command::DetachConsumer(detach))?,
            commands
        );
    }
    for (ms, left) in [(SESSION_GRACE_MS, 1), (1, 0)] {
        stage.sleep(ms)?;
        assert_eq!(stage.pair.model.sessions.len(), left);
    }
    stage.end()
}

pub(super) fn many_bindings() -> Played {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        idle_expiry_ms: Some(1_000),
        ..QueueSettings::default()
    };
    stage.queue("orders", settings)?;
    for name in ["one", "other"] {
        let bind = |n: usize| {
            Command::CreateBinding(CreateBinding {
                namespace: DEFAULT_NAMESPACE.to_owned(),
                binding: Binding {
                    exchange: name.to_owned(),
                    to: Destination::Queue("orders".to_owned()),
                    rule: BindingRule {
                        key: n.to_string(),
                        ..BindingRule::default()
                    },
                },
            })
        };
        stage.one(exchange(name, ExchangeType::Direct))?;
        stage.play((0..=DELETED_PER_COMMAND_MAX).map(bind).collect())?;
    }
    let delete = DeleteExchange {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        exchange: "one".to_owned(),
        with_bindings: true,
        with_sources: false,
    };
    assert_eq!(parts(&mut stage, &Command::DeleteExchange(delete))?, 2);
    for left in [1, 0] {
        stage.sleep(1_000)?;
        assert_eq!(stage.pair.model.queues.len(), left);
    }
    stage.end()
}

pub(super) fn many_producers() -> Played {
    let mut stage = Stage::new()?;
    let namespace = || "shop".to_owned();
    stage.one(Command::CreateNamespace(CreateNamespace {
        namespace: namespace(),
    }))?;
    let open = |n| {
        Command::OpenProducer(OpenProducer {
            namespace: namespace(),
            name: None,
            fresh_id: ProducerId(n as u128 + 1),
            expected: None,
            user: UserId::ANONYMOUS,
            may_take_over: false,
        })
    };
    stage.play((0..=DELETED_PER_COMMAND_MAX).map(open).collect())?;
    let delete = Command::DeleteNamespace(DeleteNamespace {
        namespace: namespace(),
    });
    assert_eq!(parts(&mut stage, &delete)?, 2);
    stage.end()
}

pub(super) fn expiry_beside() -> Played {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        message_ttl_ms: Some(1_000),
        ..QueueSettings::default()
    };
    for (name, count) in [("many", 600), ("some", 100), ("few", 1)] {
        stage.queue(name, settings.clone())?;
        stage.play(vec![publish(name, count, None); 2])?;
    }
    stage.sleep(500)?;
    stage.publish("few", 1)?;
    stage.now += 500;
    let got = stage.receive("few", 9, 0)?;
    assert!(
        matches!(&got, Outcome::Received { grants } if grants.len() == 1),
        "{got:?}"
    );
    stage.play(Vec::new())?;
    stage.end()
}

/// How many commands a deletion takes.
pub(super) fn parts(stage: &mut Stage, delete: &Command) -> Result<usize, Difference> {
    let mut parts = 1;
    while matches!(stage.one(delete.clone())?, Outcome::PartlyDeleted { .. }) {
        parts += 1;
    }
    Ok(parts)
}
