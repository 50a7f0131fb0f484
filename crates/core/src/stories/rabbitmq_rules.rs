//! Queues, exchanges and declarations that follow RabbitMQ's rules.

use std::vec;

use super::routing::{bind, binding, exchange, publish_to, run_to};
use crate::command::*;
use crate::stories::script::*;
use crate::*;

fn rules() -> QueueSettings {
    QueueSettings {
        rabbitmq_rules: true,
        ..QueueSettings::default()
    }
}

fn dead_to_exchange(exchange: &str, key: Option<&str>) -> QueueSettings {
    QueueSettings {
        dead_letter: Some(DeadLetter {
            exchange: exchange.into(),
            routing_key: key.map(Into::into),
        }),
        ..rules()
    }
}

fn declare(creation: Creation, team: &str) -> Command {
    let labels = Labels::from_iter([("team", team)]);
    Command::Declare(Declare { creation, labels })
}

fn queue(name: &str) -> Destination {
    Destination::Queue(name.into())
}

fn is_accepted(script: &mut Script, run: PublishRun) -> bool {
    matches!(script.run(publish_to(vec![run])), Outcome::Published { refused, .. } if refused.is_empty())
}

fn is_routed(script: &Script, exchange: &str, key: &str) -> bool {
    let route = script
        .state
        .explain_route("default", exchange, key, &vec![], &|_| Default::default());
    route.unwrap().queue_count > 0
}

#[test]
fn a_message_is_retried_at_once_and_for_ever() {
    let mut script = Script::newest_with(dead_to_exchange("dlx", None));
    script.run(publish("q", 1));
    for _ in 0..=limits::MAX_DELIVERIES_DEFAULT {
        script.work("q", 1, SettleKind::Nack { delay_ms: None }, "");
    }
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
}

#[test]
fn limits_count_only_ready_messages() {
    for (max_messages, max_bytes) in [(Some(2), None), (None, Some(20))] {
        let mut script = Script::newest_with(QueueSettings {
            max_messages,
            max_bytes,
            ..rules()
        });
        let fits = |script: &mut Script, count| is_accepted(script, run_to("", "q", count));
        assert!(fits(&mut script, 2) && !fits(&mut script, 1));
        let mut delayed = run_to("", "q", 1);
        delayed.timing.delay_ms = 100;
        assert!(is_accepted(&mut script, delayed));
        script.work("q", 1, SettleKind::Release { delay_ms: 100 }, "");
        script.receive("q", 1, "held");
        assert!(fits(&mut script, 1));
        script.state = State::restore(script.state.rows()).unwrap();
        assert!(fits(&mut script, 1) && !fits(&mut script, 1));
        script.pass(100);
        script.work("q", 3, SettleKind::Ack, "");
        assert!(fits(&mut script, 1) && !fits(&mut script, 1));
    }
}

#[test]
fn a_queue_of_length_0_evicts_what_no_consumer_takes_until_too_much_is_parked() {
    let mut script = Script::newest_with(QueueSettings {
        max_messages: Some(0),
        overflow: Overflow::DeadLetterHead,
        ..dead_to_exchange("dlx", None)
    });
    script.run(attach("q", 1, 1));
    for _ in 0..=limits::PARKED_WHILE_EVICTING_MAX {
        assert!(is_accepted(&mut script, run_to("", "q", 1)));
    }
    assert_eq!(
        script.counts("q"),
        [0, 0, 1, limits::PARKED_WHILE_EVICTING_MAX]
    );
    assert!(!is_accepted(&mut script, run_to("", "q", 1)));
}

#[test]
fn a_parked_letter_is_not_redriven_into_its_full_queue() {
    let mut script = Script::newest_with(QueueSettings {
        max_messages: Some(1),
        on_reject: OnReject::Park,
        ..rules()
    });
    script.run(publish("q", 1));
    script.work("q", 1, SettleKind::Reject, "");
    script.run(publish("q", 1));
    script.run(start_job("q", redrive(None)));
    script.step(JobId(1), 1);
    assert_eq!(script.counts("q"), [1, 0, 0, 1]);
}

#[test]
fn a_limit_on_bytes_is_refused_while_too_many_messages_would_be_weighed() {
    let mut script = Script::newest_with(rules());
    let leased = limits::WEIGHED_PER_COMMAND_MAX as u32 + 1;
    script.run(attach("q", 1, leased));
    script.run(publish("q", leased));
    let update = Command::UpdateQueue(UpdateQueue {
        namespace: "default".into(),
        queue: "q".into(),
        changes: QueueChanges {
            max_bytes: Some(Some(2_000)),
            ..QueueChanges::default()
        },
        revision: None,
    });
    assert!(matches!(
        script.refused(update.clone()),
        Rejection::InvalidField { .. }
    ));
    script.settle(vec![range(0, 1, 1, SettleKind::Ack)]);
    script.run(update);
    // The consumer takes one at once.
    assert!(is_accepted(&mut script, run_to("", "q", 201)));
    assert!(!is_accepted(&mut script, run_to("", "q", 1)));
}

#[test]
fn times_may_be_very_long_and_very_short() {
    let mut script = Script::newest_with(QueueSettings {
        message_ttl_ms: Some(limits::LONG_TTL_MS_MAX),
        idle_expiry_ms: Some(1),
        ..rules()
    });
    script.run(attach("q", 1, 1));
    let mut lasting = run_to("", "q", 1);
    lasting.timing.ttl_ms = Some(limits::LONG_TTL_MS_MAX);
    assert!(is_accepted(&mut script, lasting));
    script.pass(1);
    assert_eq!(script.state.next_deadline(), Some(LeaseTime(1_001)));
    script.run(detach(1, true));
    assert_eq!(script.pass(1), ["`q` loses 1", "q1 `q` deleted"]);
}

#[test]
fn each_queue_clamps_the_published_priority() {
    let mut script = Script::newest_with(dead_to_exchange("", Some("ranked")));
    script.run(create(
        "ranked",
        QueueSettings {
            max_priority: Some(6),
            ..rules()
        },
    ));
    let run = |priority| PublishRun {
        priority,
        ..run_to("", "q", 1)
    };
    script.run(publish_to([0, 4, 6, 31].map(run).into()));
    for (name, order) in [("q", [1, 2, 3, 4]), ("ranked", [3, 4, 1, 2])] {
        for id in order {
            let grants = script.receive(name, 1, &std::format!("{id}"));
            assert_eq!(grants[0].first_message_id, MessageId(id), "{name}");
            script.run(settle_because(&grants, SettleKind::Reject, ""));
        }
    }
}

#[test]
fn a_threshold_leaves_two_priorities() {
    let mut script = Script::newest_with(QueueSettings {
        priority_threshold: Some(9),
        ..QueueSettings::default()
    });
    let run = |priority| PublishRun {
        priority,
        ..run_to("", "q", 1)
    };
    script.run(publish_to([0, 8, 9, 31].map(run).into()));
    for id in [3, 4, 1, 2] {
        let grants = script.receive("q", 1, &std::format!("{id}"));
        assert_eq!(grants[0].first_message_id, MessageId(id));
    }
}

#[test]
fn a_dead_letter_goes_on_by_the_key_that_it_came_with() {
    let mut script = Script::newest_with(dead_to_exchange("dlx", Some("last")));
    script.run(create("wait", dead_to_exchange("", None)));
    script.run(create("last", rules()));
    script.run(exchange("dlx", ExchangeType::Fanout, None));
    script.run(bind("dlx", queue("wait"), ""));
    script.run(publish("q", 1));
    for name in ["q", "wait"] {
        script.work(name, 1, SettleKind::Reject, "");
        script.forward_parked(name, "q");
    }
    let route_in = |script: &Script, name| {
        let letters = script.state.peek(script.queue(name).id, None, Offset(0), 1);
        let route = Route::after(&letters[0].deaths).unwrap().clone();
        [route.exchange, route.routing_key]
    };
    assert_eq!(route_in(&script, "last"), ["", "last"]);
    script.job("last", redrive(None), 1);
    assert_eq!(route_in(&script, "wait"), ["dlx", "last"]);
}

#[test]
fn declaring_an_existing_queue_changes_nothing() {
    let mut script = Script::newest();
    let creation = |settings| {
        Creation::Queue(CreateQueue {
            namespace: "default".into(),
            queue: "q".into(),
            settings,
        })
    };
    let answer = |created| Outcome::Queue {
        id: QueueId(1),
        revision: 1,
        created,
    };
    let quorum = QueueSettings {
        max_deliveries: Some(20),
        ..rules()
    };
    assert_eq!(script.run(declare(creation(quorum), "a")), answer(true));
    let before = script.state.rows();
    assert_eq!(
        script.run(declare(creation(dead_to("dead", 3)), "b")),
        answer(false)
    );
    assert_eq!(
        script.run(create("q", QueueSettings::default())),
        answer(false)
    );
    assert_eq!(before[1..], script.state.rows()[1..]);
}

#[test]
fn a_declared_binding_is_lenient() {
    let mut script = Script::newest_with(rules());
    script.run(exchange("topic", ExchangeType::Topic, None));
    script.run(exchange("headers", ExchangeType::Headers, None));
    for (from, key) in [
        ("topic", ""),
        ("topic", "a..b"),
        ("topic", "order*"),
        ("headers", ""),
    ] {
        script.refused(bind(from, queue("q"), key));
        assert!(!is_routed(&script, from, key));
        let creation = Creation::Binding(CreateBinding {
            namespace: "default".into(),
            binding: binding(from, queue("q"), key),
        });
        script.run(declare(creation, "a"));
        assert!(is_routed(&script, from, key), "{from} {key}");
    }
    assert!(!is_routed(&script, "topic", "orders"));
}

#[test]
fn an_alternate_exchange_comes_and_goes() {
    let mut script = Script::newest_with(rules());
    script.run(Command::CreateExchange(CreateExchange {
        namespace: "default".into(),
        exchange: "e".into(),
        settings: ExchangeSettings {
            alternate_exchange: Some("rest".into()),
            rabbitmq_rules: true,
            ..ExchangeSettings::default()
        },
    }));
    let delete = |with_sources| {
        Command::DeleteExchange(DeleteExchange {
            namespace: "default".into(),
            exchange: "rest".into(),
            with_bindings: true,
            with_sources,
        })
    };
    for _ in 0..2 {
        assert!(!is_routed(&script, "e", "k"));
        script.run(exchange("rest", ExchangeType::Fanout, None));
        script.run(bind("rest", queue("q"), ""));
        assert!(is_routed(&script, "e", "k"));
        script.run(bind("e", Destination::Exchange("rest".into()), "other"));
        assert!(matches!(
            script.refused(delete(false)),
            Rejection::ExchangeInUse { .. }
        ));
        assert_eq!(script.run(delete(true)), Outcome::Unbound { bindings: 2 });
    }
}
