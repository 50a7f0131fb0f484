//! Tests of a queue's `delivery_delay_ms`: which messages wait, and what the wait means for capacity, keys and statuses.

use std::boxed::Box;
use std::vec;
use std::vec::Vec;

use super::keys::{ACK, REJECT, keyed, keyed_with, with_q};
use super::routing::{bind, exchange, publish_to, run_to};
use super::statuses::{publish_delayed, with_results};
use super::streams::{purge, update};
use crate::command::*;
use crate::stories::script::*;
use crate::*;

fn delaying(ms: u64) -> QueueSettings {
    QueueSettings {
        delivery_delay_ms: Some(ms),
        ..impatient()
    }
}

fn set_delay(ms: Option<u64>) -> Command {
    let changes = QueueChanges {
        delivery_delay_ms: Some(ms),
        ..QueueChanges::default()
    };
    update("q", changes)
}

/// The queues `q` and `other`, which both get what is published to the exchange `all`.
fn with_fanout(q: QueueSettings, other: QueueSettings) -> Script {
    let mut script = with_q(q);
    script.run(create("other", other));
    script.run(exchange("all", ExchangeType::Fanout, None));
    for queue in ["q", "other"] {
        script.run(bind("all", Destination::Queue(queue.into()), ""));
    }
    script
}

fn refusals(outcome: Outcome) -> Vec<Rejection> {
    let Outcome::Published { refused, .. } = outcome else {
        panic!("{outcome:?}");
    };
    refused.into_iter().map(|item| item.rejection).collect()
}

#[test]
fn each_copy_of_a_message_waits_as_its_own_queue_says() {
    let mut script = with_fanout(delaying(5_000), impatient());
    script.run(publish_to(vec![run_to("all", "", 2)]));
    assert_eq!(script.counts("other"), [2, 0, 0, 0]);
    script.pass(4_999);
    assert_eq!(script.counts("q"), [0, 2, 0, 0]);
    script.pass(1);
    assert_eq!(script.take("q", 9), [0, 1]);
}

#[test]
fn a_time_of_the_message_applies_instead() {
    let mut script = with_q(delaying(5_000));
    let mut at_once = run_to("", "q", 1);
    at_once.timing.deliver_at = Some(WallTime(0));
    script.run(publish_delayed("q", 9_000));
    script.run(publish_delayed("q", 0));
    script.run(publish_delayed("q", 1_000));
    script.run(publish_to(vec![at_once]));
    for (wait_ms, offset) in [(0, 3), (1_000, 2), (4_000, 1), (4_000, 0)] {
        script.pass(wait_ms);
        assert_eq!(script.take("q", 9), [offset]);
    }
}

#[test]
fn dead_letters_and_redriven_or_replaced_messages_do_not_wait() {
    let mut script = with_q(QueueSettings {
        dead_letter: Some(DeadLetter::queue("dead")),
        ..delaying(1_000)
    });
    script.run(create("dead", delaying(1_000)));
    script.run(publish("q", 1));
    let mut replacement = publish("q", 1).publish().unwrap().clone();
    replacement.takes = Some(Taken::Message(MessageAt {
        queue: script.queue("q").id,
        offset: Offset(0),
        message: MessageId(1),
    }));
    script.run(Command::Publish(replacement));
    script.work("q", 1, REJECT, "");
    assert_eq!(script.counts("dead"), [1, 0, 0, 0]);
    script.job("dead", redrive(None), 9);
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
}

#[test]
fn the_time_to_live_begins_after_the_delay() {
    let mut script = with_q(QueueSettings {
        message_ttl_ms: Some(1_000),
        ..delaying(5_000)
    });
    script.run(publish("q", 1));
    script.pass(5_999);
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
    script.pass(1);
    assert_eq!(script.counts("q"), [0, 0, 0, 0]);
}

#[test]
fn capacity_is_judged_by_the_delay_of_each_queue() {
    let short = |settings| QueueSettings {
        max_messages: Some(1),
        overflow: Overflow::DropHead,
        ..settings
    };
    let two = || publish_to(vec![run_to("all", "", 2)]);

    let mut script = with_fanout(delaying(1_000), short(impatient()));
    assert_eq!(refusals(script.run(two())), []);
    assert_eq!(script.counts("other"), [1, 0, 0, 0]);

    // Only ready messages can be evicted.
    let mut script = with_fanout(impatient(), short(delaying(1_000)));
    let (queue, never_fits) = ("other".into(), false);
    assert_eq!(
        refusals(script.run(two())),
        [Rejection::QueueFull { queue, never_fits }]
    );
    assert_eq!(script.counts("other"), [0, 1, 0, 0]);
}

#[test]
fn a_waiting_message_has_a_status_and_can_be_cancelled() {
    let mut script = with_q(with_results(delaying(5_000)));
    script.run(publish("q", 2));
    assert!(matches!(
        script.status_view("q", 1).stage,
        Stage::Delayed(_)
    ));
    script.run(Command::CancelDelayed(CancelDelayed {
        namespace: "default".into(),
        queue: None,
        messages: vec![MessageId(1)],
    }));
    script.pass(5_000);
    assert_eq!(script.status("q", 1), "#1 cancelled");
    assert_eq!(script.status("q", 2), "#2 ready in q 1");
}

#[test]
fn a_change_applies_to_later_messages() {
    let mut script = with_q(delaying(5_000));
    script.run(publish("q", 1));
    script.run(set_delay(None));
    script.run(publish("q", 1));
    assert_eq!(script.take("q", 9), [1]);
    script.pass(5_000);
    assert_eq!(script.take("q", 9), [0]);
}

#[test]
fn a_shorter_delay_keeps_the_order_of_a_key() {
    for shorter in [None, Some(1_000)] {
        let mut script = with_q(delaying(5_000));
        script.run(keyed("q", "aa"));
        script.run(set_delay(shorter));
        script.run(keyed("q", "a"));
        script.pass(4_999);
        assert_eq!(script.counts("q"), [0, 3, 0, 0]);
        // The commands of an entry come before its timers, so the earlier messages are due but not ready yet.
        let stamps = Stamps {
            lease_now: script.state.lease_now().plus_ms(1),
            wall_now: script.state.wall_now().plus_ms(1),
        };
        script.entry(stamps, vec![keyed("q", "a")]);
        script.pass(shorter.unwrap_or(0));
        for offset in 0..4 {
            assert_eq!(script.take("q", 9), [offset]);
            script.end("q", offset, ACK);
        }
        script.run(keyed("q", "a"));
        script.pass(shorter.unwrap_or(0));
        assert_eq!(script.take("q", 9), [4]);
    }
}

#[test]
fn a_purge_ends_the_wait_for_an_older_delay() {
    let mut script = with_q(delaying(limits::DELAY_MS_MAX));
    script.run(keyed("q", "a"));
    script.run(set_delay(None));
    script.run(purge("q", true));
    script.run(keyed("q", "a"));
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
}

#[test]
fn a_wait_at_an_exchange_delays_no_later_message() {
    let name = delay_queue_of("later");
    let mut script = with_q(impatient());
    script.run(create(&name, impatient()));
    script.run(keyed_with(&name, "a", |publish| {
        publish.runs[0].options.routing = Some(Box::new(ExtraRouting {
            delay_ms: 5_000,
            ..ExtraRouting::default()
        }));
    }));
    script.run(publish(&name, 1));
    assert_eq!(script.counts(&name), [1, 1, 0, 0]);
}
