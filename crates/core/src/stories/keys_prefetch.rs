//! Tests of leasing several messages of one key to the same consumer: rules 8 to 11 of `group/keys.rs`.

use std::vec;

use crate::command::*;
use crate::stories::keys::*;
use crate::stories::script::*;
use crate::*;

pub(super) fn attach_several(queue: &str, id: u64, prefetch: u32, key_prefetch: u32) -> Command {
    let mut command = attach(queue, id, prefetch);
    if let Command::AttachConsumer(attach) = &mut command {
        attach.key_prefetch = key_prefetch;
    }
    command
}

/// A queue with four messages of key `a`. Session 1 has leased the first three, with fences 1 to 3.
fn with_three(settings: QueueSettings) -> Script {
    let mut script = with_q(settings);
    script.run(attach_several("q", 1, 9, 3));
    script.run(keyed("q", "aaaa"));
    assert_eq!(script.events, ["s1 gets 0@1 x1", "s1 gets 1-2@2 x1"]);
    script
}

#[test]
fn the_holder_alone_gets_more_as_it_acknowledges_and_as_they_come() {
    let mut script = with_three(impatient());
    script.run(attach_several("q", 2, 9, 3));
    assert_eq!(script.events, NOTHING);
    script.restart();
    script.settle(vec![range(0, 2, 1, ACK)]);
    assert_eq!(script.events, ["s1 gets 3@4 x1"]);
    script.run(keyed("q", "aa"));
    assert_eq!(script.events, ["s1 gets 4@5 x1"]);
    script.settle(vec![range(2, 3, 3, ACK)]);
    assert_eq!(script.key_counts("q"), [1, 0, 0]);
    assert_eq!(script.counts("q"), [0, 0, 1, 0]);
}

#[test]
fn other_keys_come_first_and_credit_counts() {
    let mut script = with_q(impatient());
    script.run(keyed("q", "aaabb-"));
    script.run(attach_several("q", 1, 4, 9));
    let told = [
        "s1 gets 0@1 x1",
        "s1 gets 3@2 x1",
        "s1 gets 5@3 x1",
        "s1 gets 1@4 x1",
    ];
    assert_eq!(script.events, told);
    script.run(prefetch(1, 9));
    assert_eq!(script.events, ["s1 gets 2@5 x1", "s1 gets 4@6 x1"]);
}

#[test]
fn a_receive_gets_several_with_their_head_and_no_more_later() {
    let mut script = with_q(impatient());
    script.run(keyed("q", "ababab"));
    assert_eq!(script.take_several("q", 5, 9), [0, 1, 2, 4, 3]);
    assert_eq!(script.take_several("q", 5, 9), []);
    script.end("q", 0, NACK);
    assert_eq!(
        (script.counts("q"), script.key_counts("q")),
        ([4, 0, 2, 0], [2, 3, 0])
    );
    assert_eq!(script.take_several("q", 5, 2), [0, 2]);
}

#[test]
fn bytes_and_the_rate_count_too() {
    let mut script = with_q(impatient());
    script.run(keyed("q", "aaaa"));
    let mut command = attach_several("q", 1, 9, 9);
    if let Command::AttachConsumer(attach) = &mut command {
        attach.prefetch_bytes = Some(25);
    }
    script.run(command);
    assert_eq!(script.events, ["s1 gets 0@1 x1", "s1 gets 1@2 x1"]);
    script.end("q", 0, ACK);
    assert_eq!(script.events, ["s1 gets 2@3 x1"]);

    let mut script = with_q(QueueSettings {
        rate: Some(Rate(1_000)),
        ..impatient()
    });
    script.run(attach_several("q", 1, 9, 9));
    script.run(keyed("q", "aaa"));
    assert_eq!(script.events, ["s1 gets 0@1 x1"]);
    assert_eq!(script.pass(2_000), ["s1 gets 1@2 x1", "s1 gets 2@3 x1"]);
}

#[test]
fn when_one_fails_those_behind_it_come_back_uncounted() {
    let mut script = with_three(impatient());
    let late = script.settle(vec![range(0, 3, 1, nack_for(500)), range(1, 1, 2, ACK)]);
    assert_eq!(late, ["1-2 LeaseLost", "1 LeaseLost"]);
    assert_eq!(script.events, ["s1 loses 1-2"]);
    assert_eq!(script.counts("q"), [3, 1, 0, 0]);
    script.restart();
    let again = ["s1 gets 0@4 x2", "s1 gets 1@5 x1", "s1 gets 2@6 x1"];
    assert_eq!(script.pass(500), again);
    // An ack of the revoked lease still fails when the same consumer holds the message again, now as the first of its key.
    script.end("q", 0, ACK);
    assert_eq!(
        script.settle_as(Some(1), vec![range(1, 1, 2, ACK)]),
        ["1 LeaseLost"]
    );
}

#[test]
fn a_follower_that_fails_keeps_its_place_and_its_delay() {
    let mut script = with_three(impatient());
    script.end("q", 1, nack_for(500));
    assert_eq!(script.events, ["s1 loses 2"]);
    assert_eq!(script.settle(vec![range(1, 1, 2, ACK)]), ["1 LeaseLost"]);
    script.end("q", 0, ACK);
    assert_eq!(
        (script.key_counts("q"), &script.events),
        ([1, 2, 0], &vec![])
    );
    let again = ["s1 gets 1@4 x2", "s1 gets 2@5 x1", "s1 gets 3@6 x1"];
    assert_eq!(script.pass(500), again);
}

#[test]
fn a_lapse_or_a_lost_consumer_costs_only_the_head_a_delivery() {
    let mut script = with_three(impatient());
    let told = ["s1 loses 1-2", "s1 loses 0", "s1 gets 0@4 x2"];
    assert_eq!(script.pass(limits::LEASE_MS_DEFAULT), told);
    assert_eq!(script.queue("q").counters.leases_expired, 1);

    let mut script = with_three(impatient());
    script.run(detach(1, false));
    script.pass(limits::SESSION_GRACE_MS);
    script.run(attach_several("q", 2, 9, 2));
    assert_eq!(script.events, ["s2 gets 0@4 x2", "s2 gets 1@5 x1"]);
}

#[test]
fn all_come_back_in_order_however_their_leases_end() {
    let by_operator = Command::EndLeases(EndLeases {
        namespace: "default".into(),
        queue: "q".into(),
        holder: None,
    });
    for command in [Some(by_operator), Some(detach(1, true)), None] {
        let mut script = with_q(impatient());
        script.run(keyed("q", "aba-b"));
        script.run(attach_several("q", 1, 9, 9));
        script.run(prefetch(1, 0));
        let Some(command) = command else {
            script.state.take_over(9, 1).unwrap();
            assert_eq!(script.queue("q").counters.leases_expired, 3);
            assert_eq!(script.key_counts("q"), [2, 2, 0]);
            continue;
        };
        if let Outcome::LeasesEnded { messages, more } = script.run(command) {
            assert_eq!((messages, more), (5, false));
        }
        assert_eq!(script.drain("q"), [0, 1, 2, 3, 4]);
    }
}

#[test]
fn a_follower_is_held_and_corrected_in_its_place() {
    let mut script = with_three(holding(impatient()));
    script.run(prefetch(1, 0));
    script.end("q", 1, REJECT);
    assert_eq!(script.key_counts("q"), [1, 2, 0]);
    script.correct(1, "a");
    script.restart();
    script.run(prefetch(1, 9));
    assert_eq!(script.events, ["s1 gets 4@4 x1", "s1 gets 2@5 x1"]);
    script.end("q", 4, REJECT);
    script.end("q", 0, ACK);
    assert_eq!(script.key_counts("q"), [1, 2, 1]);
}

#[test]
fn a_resumed_session_keeps_its_key_prefetch_and_is_told_its_messages_in_their_order() {
    let mut script = with_q(impatient());
    script.run(keyed_with("q", "a", |p| p.runs[0].timing.delay_ms = 500));
    script.run(attach_several("q", 1, 9, 4));
    script.run(keyed("q", "aa"));
    assert_eq!(script.pass(500), ["s1 gets 0@3 x1"]);
    script.run(keyed("q", "aa"));
    let Outcome::Attached { held, .. } = script.run(attach_several("q", 1, 9, 9)) else {
        panic!("not attached");
    };
    assert_eq!(in_words(&held), ["1-2@1 x1", "0@3 x1", "3@4 x1"]);
    assert_eq!(script.events, NOTHING);
}

#[test]
fn a_message_that_is_granted_alone_has_no_followers_and_is_none() {
    let mut script = with_three(QueueSettings {
        max_deliveries: Some(2),
        ..impatient()
    });
    script.end("q", 1, SettleKind::Extend { lease_ms: 1 });
    assert_eq!(script.pass(1), ["s1 loses 2", "s1 loses 1"]);
    script.end("q", 0, ACK);
    assert_eq!(script.events, ["s1 gets 1@4 x2"]);
}

#[test]
fn a_queue_has_a_bounded_number_of_followers_in_flight() {
    let mut script = with_q(impatient());
    for key in ["a", "b"] {
        script.run(keyed("q", &key.repeat(400)));
    }
    script.run(attach_several("q", 1, 1_000, 1_000));
    let most = 2 + limits::LEASED_FOLLOWERS_MAX;
    assert_eq!(script.queue("q").in_flight, most);
    for _ in 0..2 {
        let at = script.queue("q").counters.acknowledged;
        script.end("q", at, ACK);
        assert_eq!(script.queue("q").in_flight, most);
        script.restart();
    }
    script.end("q", 2, nack_for(500));
    assert_eq!(script.counts("q"), [397, 1, 400, 0]);
}

#[test]
fn key_prefetch_has_bounds() {
    let mut script = with_q(impatient());
    for wrong in [0, limits::KEY_PREFETCH_MAX + 1] {
        let refused = script.refused(attach_several("q", 1, 9, wrong));
        let field = "key_prefetch";
        assert!(matches!(refused, Rejection::InvalidField { field: named, .. } if named == field));
    }
}
