//! Sessions, queues and exchanges as clients of RabbitMQ use them.

use ticketrail_core::command::{
    AttachConsumer, CreateBinding, CreateExchange, DeleteExchange, DetachConsumer, ExtraRouting,
    Fetch, ForwardDeadLetters, QueueDeclaration, RunOptions, SettleKind, delay_queue_of,
};
use ticketrail_core::limits::{
    ABANDONED_WAIT_MS_MAX, DEFAULT_NAMESPACE, DELETED_PER_COMMAND_MAX, PREFETCH_MAX,
    UNROUTED_LETTERS_MAX,
};
use ticketrail_core::{
    Binding, BindingRule, Command, DeadLetter, Destination, ExchangeSettings, ExchangeType,
    Outcome, Overflow, QueueId, QueueSettings, SessionId, SessionMode,
};

use super::Played;
use super::fanout::exchange;
use super::parts::parts;
use super::stage::{Stage, attach, owner, publish};
use crate::compare::Difference;
use crate::generate::run_options::delay_queue;
use crate::jobs::unread;

/// Two consumers take every second message. One that is left gets them all, however often they have failed.
pub(super) fn plain_turns() -> Played {
    let mut stage = Stage::new()?;
    let id = stage.queue("orders", settings(None))?;
    let held = |stage: &Stage, session| {
        let held = stage.pair.model.queues[&id].held_by(SessionId(session));
        Vec::from_iter(held.iter().map(|offset| offset.0))
    };
    stage.play(vec![consume("orders", 1), consume("orders", 2)])?;
    stage.publish("orders", 4)?;
    assert_eq!([held(&stage, 1), held(&stage, 2)], [[0, 2], [1, 3]]);
    stage.one(disconnect(1))?;
    for session in 3..9 {
        stage.play(vec![disconnect(session - 1), consume("orders", session)])?;
        assert_eq!(held(&stage, session), [0, 1, 2, 3]);
    }
    stage.play(vec![
        disconnect(8),
        Command::AttachConsumer(passive("orders", 9)),
    ])?;
    let (session, owner, offsets) = (SessionId(9), owner(1), vec![]);
    stage.play(vec![
        Command::Fetch(Fetch {
            session,
            owner,
            offsets
        });
        2
    ])?;
    assert_eq!(held(&stage, 9), [0, 1]);
    stage.end()
}

/// Of two exclusive queues, one expires. The other ends with its owner, while a consumer holds more than one entry deletes.
pub(super) fn owned_queue() -> Played {
    let mut stage = Stage::new()?;
    let mut declaration = QueueDeclaration::default();
    declaration.settings.idle_expiry_ms = Some(1_000);
    for (queue, session) in [("idle", 1), ("replies", 2)] {
        stage.one(Command::AttachConsumer(AttachConsumer {
            exclusive: true,
            declaration: Some(Box::new(declaration.clone())),
            ..passive(queue, session)
        }))?;
    }
    stage.one(Command::AttachConsumer(AttachConsumer {
        queue_owner: Some(SessionId(2)),
        ..consumer("replies", 3)
    }))?;
    stage.sleep(1_000)?;
    stage.play(vec![
        publish("replies", 501, None);
        DELETED_PER_COMMAND_MAX / 500
    ])?;
    for (commands, left) in [(vec![disconnect(2)], 1), (Vec::new(), 0)] {
        stage.play(commands)?;
        let model = &stage.pair.model;
        assert_eq!((model.queues.len(), model.sessions.len()), (left, left));
    }
    stage.end()
}

/// The queue waits for letters that have nowhere to go. The wait begins anew after a new consumer, and when one of them leaves.
pub(super) fn letters_left_behind() -> Played {
    let mut stage = Stage::new()?;
    let settings = QueueSettings {
        auto_delete: true,
        ..settings(Some(DeadLetter::queue("dead")))
    };
    let id = stage.queue("orders", settings)?;
    for session in [1, 2] {
        stage.play(vec![consume("orders", session), publish("orders", 1, None)])?;
        stage.settle_all(id, SettleKind::Reject)?;
        stage.one(disconnect(session))?;
        stage.sleep(ABANDONED_WAIT_MS_MAX - 1_000)?;
        assert!(stage.pair.model.queues.contains_key(&id), "it waits");
    }
    let small = QueueSettings {
        max_messages: Some(1),
        ..QueueSettings::default()
    };
    stage.queue("dead", small)?;
    for (ms, waits) in [(ABANDONED_WAIT_MS_MAX - 1_000, true), (1_000, false)] {
        stage.sleep(ms)?;
        assert_eq!(stage.pair.model.queues.contains_key(&id), waits);
    }
    stage.end()
}

/// A letter comes to `waiting` with the key `last`, and goes on by that key through the default exchange.
pub(super) fn second_hop() -> Played {
    let mut stage = Stage::new()?;
    let to = |exchange: &str, key: Option<&str>| {
        settings(Some(DeadLetter {
            exchange: exchange.to_owned(),
            routing_key: key.map(str::to_owned),
        }))
    };
    let first = stage.queue("first", to("retry", Some("last")))?;
    let waiting = stage.queue("waiting", to("", None))?;
    let last = stage.queue("last", settings(None))?;
    stage.play(vec![
        exchange("retry", ExchangeType::Fanout),
        bind("retry", Destination::Queue("waiting".to_owned()), 0),
        consume("first", 1),
        consume("waiting", 2),
        consume("last", 3),
        publish("first", 1, None),
    ])?;
    for id in [first, waiting] {
        reject_and_forward(&mut stage, id)?;
    }
    assert_eq!(stage.pair.model.queues[&last].messages.len(), 1);
    stage.end()
}

/// `small` is full after one message. Publishes and dead letters still reach `billing`.
pub(super) fn full_subscriber() -> Played {
    let mut stage = Stage::new()?;
    let small = QueueSettings {
        max_messages: Some(1),
        ..settings(None)
    };
    let small = stage.queue("small", small)?;
    let billing = stage.queue("billing", settings(None))?;
    let source = stage.queue("source", settings(Some(through("events"))))?;
    let options = RunOptions {
        skips_full_queues: true,
        ..RunOptions::default()
    };
    stage.play(vec![
        exchange("events", ExchangeType::Fanout),
        bind("events", Destination::Queue("small".to_owned()), 0),
        bind("events", Destination::Queue("billing".to_owned()), 0),
        publish_with("events", 3, options),
        consume("source", 1),
        publish("source", 1, None),
    ])?;
    reject_and_forward(&mut stage, source)?;
    let count = |id| stage.pair.model.queues[&id].messages.len();
    assert_eq!([small, billing, source].map(count), [1, 4, 0]);
    stage.end()
}

/// A queue of one keeps the newest letters that have no route, whether its target is a queue or an exchange.
pub(super) fn unrouted_letters() -> Played {
    let mut stage = Stage::new()?;
    for (name, target) in [("a", DeadLetter::queue("none")), ("b", through("none"))] {
        let short = QueueSettings {
            max_messages: Some(1),
            overflow: Overflow::DeadLetterHead,
            ..settings(Some(target))
        };
        let id = stage.queue(name, short)?;
        for _ in 0..2 {
            stage.publish(name, 502)?;
            forward(&mut stage, id, UNROUTED_LETTERS_MAX)?;
        }
        let kept = &stage.pair.model.queues[&id].messages;
        assert_eq!(
            (kept.len(), kept[0].offset.0),
            (UNROUTED_LETTERS_MAX + 1, 3)
        );
    }
    stage.end()
}

/// A message waits in the delay queue, and then takes the bindings of that time.
pub(super) fn delayed_exchange() -> Played {
    let mut stage = Stage::new()?;
    let waiting = stage.queue(&delay_queue_of("later"), delay_queue("later"))?;
    let routing = Some(Box::new(ExtraRouting {
        delayed_by: vec!["later".to_owned()],
        delay_ms: 500,
        ..ExtraRouting::default()
    }));
    let options = RunOptions {
        routing,
        ..RunOptions::default()
    };
    stage.one(exchange("later", ExchangeType::Fanout))?;
    stage.one(publish_with("later", 2, options))?;
    let orders = stage.queue("orders", settings(None))?;
    stage.one(bind("later", Destination::Queue("orders".to_owned()), 0))?;
    for (ms, arrived) in [(400, 0), (200, 2)] {
        stage.sleep(ms)?;
        stage.sleep(10)?;
        forward(&mut stage, waiting, 2)?;
        assert_eq!(stage.pair.model.queues[&orders].messages.len(), arrived);
    }
    stage.end()
}

/// `first` leads to `middle` by more bindings than one entry deletes, and that to `last`. A deletion takes what led there with it.
pub(super) fn many_sources() -> Played {
    let mut stage = Stage::new()?;
    let create = |name: &str| {
        Command::CreateExchange(CreateExchange {
            namespace: DEFAULT_NAMESPACE.to_owned(),
            exchange: name.to_owned(),
            settings: ExchangeSettings {
                auto_delete: true,
                ..ExchangeSettings::default()
            },
        })
    };
    let to = |name: &str| Destination::Exchange(name.to_owned());
    for (deleted, commands, left) in [("last", 1, [2, 0]), ("middle", 2, [1, 1])] {
        stage.play(["first", "middle", "last"].map(create).into())?;
        let many = (0..=DELETED_PER_COMMAND_MAX).map(|key| bind("first", to("middle"), key));
        stage.play(many.chain([bind("middle", to("last"), 0)]).collect())?;
        let delete = Command::DeleteExchange(DeleteExchange {
            namespace: DEFAULT_NAMESPACE.to_owned(),
            exchange: deleted.to_owned(),
            with_bindings: true,
            with_sources: true,
        });
        assert_eq!(parts(&mut stage, &delete)?, commands);
        for left in left {
            assert_eq!(stage.pair.model.exchanges.len(), left);
            stage.play(Vec::new())?;
        }
    }
    stage.end()
}

fn settings(dead_letter: Option<DeadLetter>) -> QueueSettings {
    QueueSettings {
        dead_letter,
        rabbitmq_rules: true,
        ..QueueSettings::default()
    }
}

fn consumer(queue: &str, session: u128) -> AttachConsumer {
    let mode = SessionMode {
        bound: true,
        plain_turns: true,
        ..SessionMode::default()
    };
    AttachConsumer {
        mode,
        ..attach(queue, session, 1, PREFETCH_MAX)
    }
}

fn consume(queue: &str, session: u128) -> Command {
    Command::AttachConsumer(consumer(queue, session))
}

fn passive(queue: &str, session: u128) -> AttachConsumer {
    let mut attach = consumer(queue, session);
    attach.mode.passive = true;
    attach
}

fn disconnect(session: u128) -> Command {
    Command::DetachConsumer(DetachConsumer {
        session: SessionId(session),
        owner: owner(1),
        release: false,
        in_order: false,
    })
}

pub(super) fn bind(exchange: &str, to: Destination, key: usize) -> Command {
    let rule = BindingRule {
        key: key.to_string(),
        ..BindingRule::default()
    };
    let exchange = exchange.to_owned();
    Command::CreateBinding(CreateBinding {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        binding: Binding { exchange, to, rule },
    })
}

fn reject_and_forward(stage: &mut Stage, id: QueueId) -> Result<Outcome, Difference> {
    stage.settle_all(id, SettleKind::Reject)?;
    forward(stage, id, usize::MAX)
}

/// Forwards the newest parked letters of a queue.
fn forward(stage: &mut Stage, id: QueueId, most: usize) -> Result<Outcome, Difference> {
    let model = &stage.pair.model;
    let mut parked = model.dead_letters(&model.queues[&id]);
    parked.drain(..parked.len().saturating_sub(most));
    let letters = parked.into_iter().map(unread).collect();
    stage.one(Command::ForwardDeadLetters(ForwardDeadLetters { letters }))
}

fn through(exchange: &str) -> DeadLetter {
    DeadLetter {
        exchange: exchange.to_owned(),
        routing_key: None,
    }
}

fn publish_with(exchange: &str, count: u32, options: RunOptions) -> Command {
    let Command::Publish(mut publish) = publish("key", count, None) else {
        unreachable!("it is a publish");
    };
    let run = &mut publish.runs[0];
    (run.exchange, run.options) = (exchange.to_owned(), options);
    Command::Publish(publish)
}
