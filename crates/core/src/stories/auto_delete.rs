//! Queues that end with their connection or their last consumer, and exchanges that end with their last binding.

use std::boxed::Box;
use std::vec;

use super::routing::{bind, binding, exchange, unbind};
use super::session_modes::{attach_with, cancel};
use crate::command::*;
use crate::stories::script::*;
use crate::*;

pub(super) fn auto_delete() -> QueueSettings {
    QueueSettings {
        auto_delete: true,
        ..QueueSettings::default()
    }
}

pub(super) fn auto_delete_exchange(name: &str) -> Command {
    Command::CreateExchange(CreateExchange {
        namespace: "default".into(),
        exchange: name.into(),
        settings: ExchangeSettings {
            auto_delete: true,
            ..ExchangeSettings::default()
        },
    })
}

/// A cluster in which the passive session 1 owns `q`.
fn owned(settings: QueueSettings) -> Script {
    let mut script = Script::newest();
    let labels = Labels::from_iter([("team", "shop")]);
    script.run(attach_with(1, |c| {
        (c.exclusive, c.mode.bound, c.mode.passive) = (true, true, true);
        c.declaration = Some(Box::new(QueueDeclaration { settings, labels }));
    }));
    script
}

/// A cluster in which the last consumer of `q` has rejected a message and left. The letter waits for the exchange `dlx`.
fn abandoned_with_a_letter() -> Script {
    let mut script = Script::newest_with(QueueSettings {
        dead_letter: Some(DeadLetter {
            exchange: "dlx".into(),
            routing_key: None,
        }),
        ..auto_delete()
    });
    script.run(publish("q", 1));
    script.run(attach("q", 1, 1));
    script.settle(vec![range(0, 1, 1, SettleKind::Reject)]);
    script.run(detach(1, true));
    script
}

#[test]
fn an_exclusive_queue_admits_the_sessions_of_its_owner_and_ends_with_it() {
    let mut script = owned(impatient());
    assert!(script.state.has_labels());
    let guest =
        |id, user| attach_with(id, |c| (c.queue_owner, c.user) = (Some(SessionId(1)), user));
    for stranger in [attach("q", 2, 1), guest(2, UserId(7))] {
        assert!(matches!(
            script.refused(stranger),
            Rejection::QueueIsExclusive { .. }
        ));
    }
    script.run(publish("q", 12));
    script.run(guest(2, UserId::ANONYMOUS));
    script.run(detach(2, true));
    script.run(guest(3, UserId::ANONYMOUS));
    script.run(detach(1, false));
    assert_eq!(
        script.events,
        [
            "s1 ends GraceOver",
            "s3 loses 0-9",
            "s3 ends QueueDeleted",
            "q1 `q` deleted"
        ]
    );
}

#[test]
fn a_passive_owner_does_not_keep_an_idle_queue() {
    let mut script = owned(QueueSettings {
        idle_expiry_ms: Some(1_000),
        ..impatient()
    });
    assert!(script.pass(999).is_empty());
    assert_eq!(script.pass(1), ["s1 ends QueueDeleted", "q1 `q` deleted"]);
}

#[test]
fn a_queue_ends_with_its_last_consumer_and_not_before_it_had_one() {
    let mut script = Script::newest_with(auto_delete());
    script.run(publish("q", 3));
    script.run(attach_with(9, |c| c.mode.passive = true));
    script.run(detach(9, true));
    script.run(attach("q", 1, 1));
    script.run(attach("q", 2, 1));
    script.run(detach(2, true));
    script.run(cancel(1));
    assert_eq!(
        script.events,
        ["s1 loses 0", "s1 ends QueueDeleted", "q1 `q` deleted"]
    );
}

#[test]
fn an_abandoned_queue_with_many_leases_is_deleted_in_parts() {
    let mut script = Script::newest_with(auto_delete());
    script.run(attach("q", 1, limits::PREFETCH_MAX));
    for _ in 0..6 {
        script.run(publish("q", 1_000));
    }
    script.run(cancel(1));
    assert_eq!(script.counts("q"), [0, 0, 1_000, 0]);
    script.run(publish("q", 1));
    assert_eq!(script.state.queue_count(), 0);
}

#[test]
fn an_abandoned_queue_waits_for_its_dead_letters_to_leave() {
    let mut script = abandoned_with_a_letter();
    script.run(create("dead", impatient()));
    script.run(exchange("dlx", ExchangeType::Fanout, None));
    script.run(bind("dlx", Destination::Queue("dead".into()), ""));
    script.forward_parked("q", "q");
    assert_eq!(script.pass(limits::ABANDONED_CHECK_MS), ["q1 `q` deleted"]);
    assert_eq!(script.counts("dead"), [1, 0, 0, 0]);
}

#[test]
fn an_abandoned_queue_stops_waiting_unless_a_new_consumer_keeps_it() {
    let mut script = abandoned_with_a_letter();
    script.run(attach("q", 2, 1));
    assert!(script.pass(2 * limits::ABANDONED_WAIT_MS_MAX).is_empty());
    script.run(detach(2, true));
    assert_eq!(
        script.pass(limits::ABANDONED_WAIT_MS_MAX),
        ["`q` loses 1", "q1 `q` deleted"]
    );
}

#[test]
fn an_abandoned_queue_waits_anew_when_its_backlog_moves() {
    let mut script = Script::newest_with(QueueSettings {
        auto_delete: true,
        ..dead_to("dead", 1)
    });
    script.run(publish("q", 2));
    script.run(attach("q", 1, 2));
    script.settle(vec![range(0, 2, 1, SettleKind::Reject)]);
    script.run(detach(1, true));
    let almost = limits::ABANDONED_WAIT_MS_MAX - limits::ABANDONED_CHECK_MS;
    script.pass(almost);
    let short = QueueSettings {
        max_messages: Some(1),
        ..QueueSettings::default()
    };
    script.run(create("dead", short));
    assert!(script.pass(almost).is_empty());
    assert_eq!(
        script.pass(limits::ABANDONED_CHECK_MS),
        ["`q` loses 1", "q1 `q` deleted"]
    );
}

#[test]
fn exchanges_end_with_their_last_binding_one_after_the_other() {
    let mut script = Script::newest_with(auto_delete());
    for name in ["outer", "inner", "never bound"] {
        script.run(auto_delete_exchange(name));
    }
    let queue = || Destination::Queue("q".into());
    script.run(bind("outer", Destination::Exchange("inner".into()), ""));
    script.run(bind("inner", queue(), "a"));
    script.run(bind("inner", queue(), "b"));
    script.run(unbind(binding("inner", queue(), "a")));
    assert_eq!(script.state.exchanges("default", None).count(), 3);
    script.run(attach("q", 1, 1));
    script.run(detach(1, true));
    let left = script.state.exchanges("default", None);
    assert!(left.map(|exchange| exchange.name).eq(["never bound"]));
    let dependent = exchange("e", ExchangeType::Direct, Some("never bound"));
    assert!(matches!(
        script.refused(dependent),
        Rejection::InvalidField { .. }
    ));
}
