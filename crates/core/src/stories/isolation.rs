//! Tests of which failures cause a message to be delivered alone, without other messages.

use std::vec;

use super::deduplication::with_queue;
use crate::command::*;
use crate::stories::script::*;
use crate::*;

const NACK: SettleKind = SettleKind::Nack { delay_ms: None };

fn with_messages(count: u32, max_deliveries: u32) -> Script {
    let mut script = with_queue(QueueSettings {
        max_deliveries: Some(max_deliveries),
        ..impatient()
    });
    script.run(publish("q", count));
    script
}

#[test]
fn nacked_messages_are_granted_together_up_to_their_last_delivery() {
    for (max, nacks, counts) in [(0, 300, [48, 0, 0, 0]), (10, 10, [0, 0, 0, 48])] {
        let mut script = with_messages(48, max);
        for _ in 0..nacks {
            script.work("q", 48, NACK, "the database is away");
        }
        assert_eq!(script.counts("q"), counts);
    }
}

#[test]
fn a_crash_uses_up_the_last_delivery_only_of_a_message_that_was_alone() {
    let mut script = with_messages(2, 3);
    script.work("q", 2, NACK, "");
    script.work("q", 2, NACK, "");
    assert_eq!(in_words(&script.receive("q", 9, "a")), ["0-1@5 x3"]);
    script.pass(limits::LEASE_MS_DEFAULT);
    assert_eq!(in_words(&script.receive("q", 9, "b")), ["0@7 x3"]);
    script.pass(limits::LEASE_MS_DEFAULT);
    assert_eq!(script.counts("q"), [1, 0, 0, 1]);
    assert_eq!(in_words(&script.receive("q", 9, "c")), ["1@8 x3"]);
}

#[test]
fn neighbours_that_fail_together_are_isolated_by_their_own_pasts() {
    let mut script = with_messages(3, 6);
    script.receive("q", 9, "a");
    script.settle(vec![range(1, 2, 2, NACK)]);
    script.pass(limits::LEASE_MS_DEFAULT);
    script.run(attach("q", 1, 9));
    assert_eq!(script.events, ["s1 gets 0-2@4 x2"]);
    script.run(detach(1, false));
    script.pass(limits::SESSION_GRACE_MS);
    assert_eq!(in_words(&script.receive("q", 9, "b")), ["1-2@7 x3"]);
    assert_eq!(in_words(&script.receive("q", 9, "c")), ["0@9 x3"]);
}

#[test]
fn without_isolation_messages_stay_together_and_every_crash_counts() {
    for (max, counts) in [(0, [3, 0, 0, 0]), (6, [0, 0, 0, 3])] {
        let mut script = with_queue(QueueSettings {
            max_deliveries: Some(max),
            lease_ms: 1_000,
            no_isolation: true,
            ..impatient()
        });
        script.run(publish("q", 3));
        for _ in 0..6 {
            assert_eq!(script.take("q", 9), [0, 1, 2]);
            script.pass(1_000);
        }
        assert_eq!(script.counts("q"), counts);
    }
}

#[test]
fn a_default_declaration_fits_a_queue_without_isolation_but_not_the_other_way_round() {
    let plain = QueueSettings::default();
    let as_by_sqs = QueueSettings {
        no_isolation: true,
        deduplication_window_ms: Some(300_000),
        ..impatient()
    };
    assert_eq!(as_by_sqs.differences(&plain), [""; 0]);
    assert_eq!(impatient().differences(&as_by_sqs), ["no_isolation"]);
}
