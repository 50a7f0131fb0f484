//! Tests that, from state version 2 on, no message is lost through a default setting, an inspection, a slow worker or a crash.

use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::stories::script::*;
use crate::*;

const ACK: SettleKind = SettleKind::Ack;
const NACK: SettleKind = SettleKind::Nack { delay_ms: None };
const LEASE_MS: u64 = limits::LEASE_MS_DEFAULT;

fn with_queue(settings: QueueSettings) -> Script {
    let mut script = Script::newest();
    script.run(create("q", settings));
    script
}

#[test]
fn a_slow_worker_that_settles_in_order_keeps_what_it_has_not_begun() {
    let mut script = with_queue(impatient());
    script.run(publish("q", 100));
    script.run(attach("q", 1, 100));
    // At 5 s per message, the worker starts the last message long after its original lease would have expired.
    for n in 0..100 {
        script.pass(5_000);
        assert_eq!(script.settle(vec![range(n, 1, n + 1, ACK)]), vec![""; 0]);
    }
    let counters = script.queue("q").counters;
    assert_eq!((counters.acknowledged, counters.granted), (100, 100));
    assert_eq!(counters.leases_expired, 0);
}

#[test]
fn a_job_that_hangs_among_others_comes_back_alone_one_lease_after_it_was_renewed() {
    let mut script = with_queue(impatient());
    script.run(publish("q", 16));
    script.run(attach("q", 1, 16));
    script.pass(10_000);
    // The work on message 3 hangs. Acking earlier messages renews its lease; acking later ones does not.
    script.settle(vec![range(0, 1, 1, ACK)]);
    script.settle(vec![range(1, 2, 2, ACK)]);
    for n in 4..16 {
        script.pass(4_000);
        script.settle(vec![range(n, 1, n + 1, ACK)]);
    }
    let queue = script.queue("q");
    assert_eq!(queue.counters.leases_expired, 1);
    assert_eq!(queue.counters.acknowledged, 15);
    assert_eq!(script.state.lease_now(), LeaseTime(10_000 + 12 * 4_000));
}

#[test]
fn who_let_a_lease_end_gets_one_message_and_only_while_nobody_else_has_credit() {
    let mut script = with_queue(impatient());
    script.run(publish("q", 10));
    script.run(attach("q", 1, 10));
    script.run(attach("q", 2, 20));
    assert_eq!(script.pass(LEASE_MS).last().unwrap(), "s2 gets 9@20 x2");
    // Consumer 1 let its leases expire, so it gets nothing while consumer 2 has credit.
    script.run(publish("q", 5));
    assert_eq!(script.events, vec!["s2 gets 10-14@21 x1"]);
    script.run(publish("q", 9));
    assert_eq!(
        script.events,
        vec!["s2 gets 15-19@26 x1", "s1 gets 20@31 x1", "q1 ready"]
    );
    // This late ack fails, but proves that consumer 1 is alive, so it gets its full share again.
    assert_eq!(
        script.settle(vec![range(0, 1, 1, ACK)]),
        vec!["0 LeaseLost"]
    );
    assert_eq!(script.events, vec!["s1 gets 21-23@32 x1"]);
}

#[test]
fn who_takes_longer_than_two_leases_is_heard_of_on_its_stream() {
    let mut script = with_queue(impatient());
    script.run(attach("q", 1, 1));
    script.run(attach("q", 2, 1));
    script.run(publish("q", 2));
    script.run(prefetch(1, 16));
    script.settle(vec![range(1, 1, 2, ACK)]);
    script.run(prefetch(2, 0));
    // While consumer 1 works on message 0, the lease expires twice, and each time the message is redelivered to it.
    let again = vec![
        "s1 loses 0",
        "s1 gets 0@3 x2",
        "s1 loses 0",
        "s1 gets 0@4 x3",
    ];
    assert_eq!(script.pass(2 * LEASE_MS), again);
    script.run(publish("q", 20));
    let done = || vec![range(0, 1, 1, ACK)];
    // An ack without a session fails: the state no longer knows who held the first lease (fence 1).
    assert_eq!(script.settle(done()), vec!["0 LeaseLost"]);
    assert_eq!(script.events, vec![""; 0]);
    assert_eq!(script.settle_as(Some(1), done()), vec![""; 0]);
    assert_eq!(script.events, vec!["s1 loses 0", "s1 gets 2-17@5 x1"]);
}

/// The only consumer got messages 0 and 1, and finishes `done_after_ms` later.
fn with_lone_worker(done_after_ms: u64) -> Script {
    let mut script = with_queue(dead_to("dead", 5));
    script.run(create("dead", QueueSettings::default()));
    script.run(publish("q", 2));
    script.run(attach("q", 1, 2));
    script.pass(done_after_ms);
    script
}

#[test]
fn a_job_that_outlasts_its_lease_is_done_once() {
    // The consumer holds message 0 again, and settles without naming its session.
    let mut script = with_lone_worker(LEASE_MS + 10_000);
    assert_eq!(script.counts("q"), [1, 0, 1, 0]);
    let done = || vec![range(0, 1, 1, ACK)];
    assert_eq!(script.settle(done()), vec![""; 0]);
    assert_eq!(script.events, vec!["s1 loses 0", "s1 gets 1@4 x2"]);
    assert_eq!(script.settle(done()), vec!["0 AlreadySettled"]);
    let again = vec![range(0, 1, 3, ACK)];
    assert_eq!(script.settle(again), vec!["0 LeaseLost"]);
    // Message 1's lease expired too. The consumer has settled since, so this late reject is accepted only if it names the session.
    let done = vec![range(1, 1, 2, SettleKind::Reject)];
    assert_eq!(script.settle(done.clone()), vec!["1 LeaseLost"]);
    assert_eq!(script.settle_as(Some(1), done), vec![""; 0]);
    assert_eq!((script.counts("q"), script.counts("dead")[0]), ([0; 4], 1));
}

#[test]
fn a_job_that_outlasts_several_leases_is_done_once() {
    for done_after_ms in (LEASE_MS..5 * LEASE_MS).step_by(2_500) {
        let mut script = with_lone_worker(done_after_ms);
        let done = vec![range(0, 2, 1, ACK)];
        assert_eq!(script.settle(done), vec![""; 0], "{done_after_ms}");
        assert_eq!(script.counts("q"), [0; 4]);
    }
}

#[test]
fn a_late_ack_is_lost_when_somebody_else_had_the_message() {
    let mut script = with_lone_worker(LEASE_MS);
    script.run(prefetch(1, 0));
    let give_back = range(0, 1, 3, SettleKind::Release { delay_ms: 0 });
    script.settle(vec![give_back]);
    script.receive("q", 1, "a");
    script.settle(vec![range(0, 1, 4, SettleKind::Release { delay_ms: 0 })]);
    let done = vec![range(0, 1, 1, ACK)];
    assert_eq!(script.settle_as(Some(1), done), vec!["0 LeaseLost"]);
}

#[test]
fn a_message_of_many_deliveries_is_granted_alone_and_stops_nobody() {
    let mut script = with_queue(QueueSettings {
        dead_letter: Some(DeadLetter::queue("dead")),
        ..impatient()
    });
    script.run(create("dead", QueueSettings::default()));
    script.run(publish("q", 6));
    // Message 0 crashes each consumer, so the messages delivered with it fail too.
    let mut granted = Vec::new();
    for n in 1..=20 {
        script.run(attach("q", n, 100));
        let events = std::mem::take(&mut script.events);
        script.run(detach(n, false));
        granted.extend(events);
        granted.extend(
            script
                .pass(limits::SESSION_GRACE_MS)
                .into_iter()
                .filter(|e| e.contains("gives up")),
        );
        if script.queue("dead").ready > 0 {
            break;
        }
        let _ = n;
    }
    let alone = granted.iter().filter(|event| event.contains("gets 0@"));
    assert_eq!(alone.count(), 6, "{granted:?}");
    let together = granted.iter().filter(|event| event.contains("gets 0-5@"));
    assert_eq!(together.count(), 4);
}

#[test]
fn messages_that_are_granted_alone_and_the_others_take_turns() {
    let mut script = with_queue(impatient());
    script.run(publish("q", 4));
    script.isolate("q", 2);
    // Messages 0 and 1 have had four leases expire, so each is now delivered alone.
    assert_eq!(in_words(&script.receive("q", 9, "a")), vec!["2-3@9 x1"]);
    assert_eq!(in_words(&script.receive("q", 9, "b")), vec!["0@11 x5"]);
    assert_eq!(in_words(&script.receive("q", 9, "c")), vec!["1@12 x5"]);
    // Message 0 must be delivered alone, so the consumer gets nothing new until it has settled the messages that it holds.
    script.settle(vec![range(0, 1, 11, NACK), range(1, 1, 12, ACK)]);
    script.settle(vec![range(2, 2, 9, ACK)]);
    script.run(publish("q", 2));
    script.run(attach("q", 1, 3));
    assert_eq!(script.events, vec!["s1 gets 4-5@13 x1"]);
    script.run(publish("q", 3));
    assert_eq!(script.events, vec!["q1 ready"]);
    script.settle(vec![range(4, 1, 13, ACK)]);
    assert_eq!(script.events, vec![""; 0]);
    script.settle(vec![range(5, 1, 14, ACK)]);
    assert_eq!(script.events, vec!["s1 gets 0@15 x6"]);
    script.settle(vec![range(0, 1, 15, NACK)]);
    assert_eq!(script.events, vec!["s1 gets 6-8@16 x1", "q1 ready"]);
}

/// Consumer 1 holds message 0 on a one-hour lease. The next `count` messages have had four leases expire, so each is delivered alone.
fn with_long_job(count: u32) -> Script {
    let mut script = with_queue(impatient());
    script.run(publish("q", 1));
    script.run(attach("q", 1, 16));
    let lease_ms = 3_600_000;
    script.settle(vec![range(0, 1, 1, SettleKind::Extend { lease_ms })]);
    script.run(prefetch(1, 0));
    script.run(publish("q", count));
    script.isolate("q", count);
    script
}

#[test]
fn one_long_job_holds_a_queue_up_for_a_moment() {
    let mut script = with_long_job(1);
    script.run(prefetch(1, 16));
    // Message 1 must be delivered alone. The consumer gets nothing for a while, in case its current job ends soon.
    script.run(publish("q", 1_000));
    assert_eq!(script.events, vec!["q1 ready"]);
    assert_eq!(script.pass(limits::KEPT_FREE_MS_MAX - 1), vec![""; 0]);
    assert_eq!(script.pass(1), vec!["s1 gets 1@6 x5"]);
    // Message 1 may crash the consumer, so nothing more is delivered while it holds messages 0 and 1.
    script.run(publish("q", 1));
    assert_eq!(script.events, vec!["q1 ready"]);
    script.settle(vec![range(1, 1, 6, ACK)]);
    assert_eq!(script.events, vec!["s1 gets 2-16@7 x1"]);
    script.settle(vec![range(2, 15, 7, ACK)]);
    assert_eq!(script.events, vec!["s1 gets 17-31@22 x1"]);
}

#[test]
fn many_messages_that_are_granted_alone_cost_little_beside_a_long_job() {
    let mut script = with_long_job(20);
    script.run(prefetch(1, 16));
    script.run(publish("q", 300));
    script.events = script.pass(limits::KEPT_FREE_MS_MAX);
    // Only the first isolated message waited for the consumer to become idle. The rest go out at once, alternating with normal batches.
    for n in 0..20 {
        let (alone, others, fence) = (1 + n, 21 + 15 * n, 82 + 16 * n);
        let told = std::format!("s1 gets {alone}@{fence} x5");
        assert_eq!(script.events, vec![told]);
        script.settle(vec![range(alone, 1, fence, ACK)]);
        let told = std::format!("s1 gets {others}-{}@{} x1", others + 14, fence + 1);
        assert_eq!(script.events, vec![told]);
        script.settle(vec![range(others, 15, fence + 1, ACK)]);
    }
    assert_eq!(script.counts("q"), [0, 0, 1, 0]);
}

#[test]
fn nothing_waits_when_the_consumer_leaves_that_is_kept_free() {
    let mut script = with_long_job(1);
    script.run(prefetch(1, 16));
    let waits = script.state.lease_now().plus_ms(limits::KEPT_FREE_MS_MAX);
    assert_eq!(script.state.next_deadline(), Some(waits));
    script.run(detach(1, true));
    assert_eq!(script.state.next_deadline(), None);
    script.run(publish("q", 1));
    script.run(attach("q", 2, 16));
    assert_eq!(script.events, vec!["s2 gets 1@6 x5"]);
}

#[test]
fn after_a_minute_a_consumer_is_kept_free_again() {
    let mut script = with_long_job(1);
    script.run(prefetch(1, 16));
    let told = script.pass(limits::KEPT_FREE_MS_MAX);
    assert_eq!(told, vec!["s1 gets 1@6 x5"]);
    script.settle(vec![range(1, 1, 6, NACK)]);
    assert_eq!(script.events, vec!["s1 gets 1@7 x6"]);
    let lease_ms = 2 * limits::KEPT_FREE_PAUSE_MS;
    script.settle(vec![range(1, 1, 7, SettleKind::Extend { lease_ms })]);
    script.pass(limits::KEPT_FREE_PAUSE_MS);
    script.settle(vec![range(1, 1, 7, NACK)]);
    assert_eq!(script.events, vec!["q1 ready"]);
    // This time the consumer finishes its long job before the wait ends, and gets message 1 immediately.
    script.settle(vec![range(0, 1, 1, ACK)]);
    assert_eq!(script.events, vec!["s1 gets 1@8 x7"]);
}

#[test]
fn who_extends_what_it_was_granted_alone_takes_others_again() {
    let mut script = with_long_job(1);
    script.run(attach("q", 2, 16));
    assert_eq!(script.events, vec!["s2 gets 1@6 x5"]);
    script.run(publish("q", 20));
    assert_eq!(script.events, vec!["q1 ready"]);
    // Message 1 also turns out to be a one-hour job. Once consumer 2 extends the lease, it gets other messages again.
    let lease_ms = 3_600_000;
    script.settle(vec![range(1, 1, 6, SettleKind::Extend { lease_ms })]);
    assert_eq!(script.events, vec!["s2 gets 2-16@7 x1"]);
}

#[test]
fn a_hung_consumer_gets_nothing_while_a_healthy_one_has_credit() {
    let mut script = with_queue(QueueSettings {
        retry_backoff: Some(RetryBackoff::NO_WAIT),
        ..dead_to("dead", 3)
    });
    script.run(create("dead", QueueSettings::default()));
    script.run(attach("q", 1, 1));
    script.run(publish("q", 1));
    script.run(attach("q", 2, 16));
    assert_eq!(script.pass(LEASE_MS), vec!["s1 loses 0", "s2 gets 0@2 x2"]);
    script.settle(vec![range(0, 1, 2, ACK)]);
    // Give consumer 2 a one-hour job.
    script.run(publish("q", 1));
    let lease_ms = 3_600_000;
    script.settle(vec![range(1, 1, 3, SettleKind::Extend { lease_ms })]);
    script.run(prefetch(1, 0));
    script.run(prefetch(2, 0));
    script.run(publish("q", 2));
    script.receive("q", 2, "crashes");
    script.pass(LEASE_MS);
    // Messages 2 and 3 must now be delivered alone. The queue waits for consumer 2 to become idle, then gives it one despite its job.
    script.run(prefetch(2, 16));
    script.run(prefetch(1, 1));
    assert_eq!(script.events, vec![""; 0]);
    script.run(publish("q", 1));
    assert_eq!(script.events, vec!["q1 ready"]);
    let told = script.pass(limits::KEPT_FREE_MS_MAX);
    assert_eq!(told, vec!["s2 gets 2@6 x2"]);
    script.settle(vec![range(2, 1, 6, ACK)]);
    assert_eq!(script.events, vec!["s2 gets 4@7 x1", "s2 gets 3@8 x2"]);
    // The hung consumer 1 gets a message only once consumer 2 has no credit left.
    script.run(publish("q", 1));
    assert_eq!(script.events, vec!["q1 ready"]);
    script.run(prefetch(2, 3));
    assert_eq!(script.events, vec!["s1 gets 5@9 x1"]);
}

#[test]
fn with_one_delivery_messages_are_granted_together() {
    let mut script = with_queue(QueueSettings {
        max_deliveries: Some(1),
        ..impatient()
    });
    script.run(publish("q", 20));
    script.run(attach("q", 1, 16));
    assert_eq!(script.events, vec!["s1 gets 0-15@1 x1"]);
    script.settle(vec![range(0, 1, 1, NACK)]);
    assert_eq!(
        script.events,
        vec!["q1 gives up 1: MaxDeliveries, Parked", "s1 gets 16@17 x1"]
    );
    assert_eq!(script.counts("q"), [3, 0, 16, 1]);
}

#[test]
fn a_late_settlement_counts_until_somebody_else_gets_the_message() {
    let mut script = with_queue(QueueSettings::default());
    script.run(publish("q", 8));
    script.receive("q", 8, "a");
    script.pass(LEASE_MS);
    assert_eq!(script.counts("q"), [8, 0, 0, 0]);
    assert_eq!(script.settle(vec![range(0, 3, 1, ACK)]), vec![""; 0]);
    assert_eq!(
        script.settle(vec![range(0, 3, 1, ACK)]),
        vec!["0-2 AlreadySettled"]
    );
    let release = SettleKind::Release { delay_ms: 0 };
    assert_eq!(
        script.settle(vec![range(3, 1, 4, NACK), range(4, 1, 5, release)]),
        vec![""; 0]
    );
    let extend = SettleKind::Extend { lease_ms: 1_000 };
    assert_eq!(
        script.settle(vec![range(3, 1, 4, extend)]),
        vec!["3 LeaseLost"]
    );
    assert_eq!(
        script.settle(vec![range(5, 1, 6, SettleKind::Reject)]),
        vec![""; 0]
    );
    assert_eq!(script.counts("q"), [4, 0, 0, 0]);
    assert_eq!(in_words(&script.receive("q", 1, "b")), vec!["3@9 x2"]);
    assert_eq!(
        script.settle(vec![range(3, 1, 4, ACK)]),
        vec!["3 LeaseLost"]
    );
    let counters = script.queue("q").counters;
    assert_eq!((counters.acknowledged, counters.dropped), (3, 1));
}

#[test]
fn a_late_ack_finds_what_is_delayed_in_the_middle_and_parked() {
    let mut script = with_queue(QueueSettings {
        max_deliveries: Some(1),
        ..QueueSettings::default()
    });
    script.run(publish("q", 1));
    script.receive("q", 1, "a");
    script.pass(LEASE_MS);
    assert_eq!(script.counts("q"), [0, 0, 0, 1]);
    assert_eq!(script.settle(vec![range(0, 1, 1, ACK)]), vec![""; 0]);
    assert_eq!(script.counts("q"), [0; 4]);

    let mut script = with_queue(QueueSettings::default());
    script.run(publish("q", 5));
    script.receive("q", 5, "a");
    let later = SettleKind::Nack {
        delay_ms: Some(1_000),
    };
    script.settle(vec![range(0, 5, 1, later)]);
    assert_eq!(script.settle(vec![range(1, 2, 2, ACK)]), vec![""; 0]);
    assert_eq!(script.counts("q"), [0, 3, 0, 0]);
    assert_eq!(script.pass(1_000), vec!["q1 ready"]);
    assert_eq!(script.counts("q"), [3, 0, 0, 0]);
}

#[test]
fn without_a_target_nothing_runs_out_of_deliveries() {
    let mut script = with_queue(impatient());
    script.run(publish("q", 1));
    for n in 0..50 {
        script.receive("q", 1, &std::format!("{n}"));
        script.settle(vec![range(0, 1, n + 1, NACK)]);
    }
    assert_eq!(script.counts("q"), [1, 0, 0, 0]);
}

#[test]
fn what_is_parked_stays_until_somebody_decides() {
    let settings = || QueueSettings {
        max_deliveries: Some(1),
        on_reject: OnReject::Park,
        ..impatient()
    };
    let mut script = with_queue(settings());
    script.run(create("other", QueueSettings::default()));
    let fill = |script: &mut Script| {
        let first = script.queue("q").next_offset.0;
        script.run(publish("q", 3));
        for _ in 0..3 {
            let grant = script
                .receive(
                    "q",
                    1,
                    &std::format!("{first}{}", script.state.applied_index()),
                )
                .pop()
                .unwrap();
            let kind = if grant.first_offset.0 == first {
                SettleKind::Reject
            } else {
                NACK
            };
            script.settle(vec![range(
                grant.first_offset.0,
                1,
                grant.first_fence.0,
                kind,
            )]);
        }
        assert_eq!(script.counts("q"), [0, 0, 0, 3]);
    };
    fill(&mut script);
    assert_eq!(script.job("q", redrive(None), 2), (3, 0));
    assert_eq!(script.counts("q"), [3, 0, 0, 0]);
    assert_eq!(
        in_words(&script.receive("q", 1, "again")),
        vec!["0@4 x1 q:Rejected*1"]
    );
    script.settle(vec![range(0, 1, 4, NACK)]);
    assert_eq!(script.job("q", redrive(Some("other")), 9), (1, 0));
    let told = in_words(&script.receive("other", 1, "moved"));
    assert_eq!(told, vec!["0@1 x1 q:Rejected*1 q:MaxDeliveries*1"]);
    let itself = script.refused(start_job("q", redrive(Some("q"))));
    assert!(matches!(
        itself,
        Rejection::InvalidField {
            field: "to.routing_key",
            ..
        }
    ));
    let mut script = with_queue(settings());
    fill(&mut script);
    assert_eq!(script.job("q", JobTask::Delete, 9), (3, 0));
    assert_eq!(script.queue("q").counters.moved, 3);
}

#[test]
fn parked_messages_go_on_when_a_target_is_named_and_stay_when_it_is_taken_away() {
    let mut script = with_queue(QueueSettings {
        max_deliveries: Some(1),
        ..impatient()
    });
    script.run(create("dead", QueueSettings::default()));
    let park_one = |script: &mut Script, n: u64| {
        script.run(publish("q", 1));
        script.receive("q", 1, &std::format!("{n}"));
        script.settle(vec![range(n, 1, n + 1, NACK)]);
    };
    let aim = |at: Option<&str>| {
        let dead_letter = at.map(DeadLetter::queue);
        Command::UpdateQueue(UpdateQueue {
            namespace: "default".into(),
            queue: "q".into(),
            changes: QueueChanges {
                dead_letter: Some(dead_letter),
                ..QueueChanges::default()
            },
            revision: None,
        })
    };
    park_one(&mut script, 0);
    assert_eq!(script.state.next_deadline(), None);
    script.run(aim(Some("dead")));
    script.pass(1);
    assert_eq!(
        (script.counts("q"), script.counts("dead")),
        ([0; 4], [1, 0, 0, 0])
    );
    script.run(aim(Some("nowhere")));
    park_one(&mut script, 1);
    script.run(aim(None));
    script.pass(1);
    assert_eq!(script.counts("q"), [0, 0, 0, 1]);
}

#[test]
fn a_misspelt_queue_is_refused_and_a_filler_is_not() {
    let mut script = with_queue(QueueSettings::default());
    let Outcome::Published { accepted, refused } = script.run(publish("Q", 1)) else {
        panic!("not published");
    };
    assert!(accepted.is_empty());
    assert!(matches!(refused[0].rejection, Rejection::Unroutable { .. }));
    let Outcome::Published { accepted, .. } = script.run(publish("", 1)) else {
        panic!("not published");
    };
    assert_eq!(accepted[0].queues, 0);
}

#[test]
fn a_declaration_that_leaves_a_setting_open_finds_the_queue_of_every_release() {
    let mut script = Script::with_queues(&["old"]);
    let version = STATE_VERSION;
    script.run(Command::SetVersion(SetVersion { version }));
    script.run(create("new", QueueSettings::default()));
    let there = |outcome| matches!(outcome, Outcome::Queue { created: false, .. });
    assert!(there(script.run(create("old", QueueSettings::default()))));
    assert!(there(script.run(create("new", QueueSettings::default()))));
    assert_eq!(script.queue("old").settings.deliveries_max(), 10);
    assert_eq!(script.queue("new").settings.deliveries_max(), 0);
    let mut asked = QueueSettings {
        max_deliveries: Some(10),
        ..QueueSettings::default()
    };
    assert!(there(script.run(create("old", asked.clone()))));
    let differs = vec!["max_deliveries"];
    assert_eq!(
        script.refused(create("new", asked.clone())),
        Rejection::QueueExists { differs }
    );
    asked.max_deliveries = Some(0);
    asked.retry_backoff = Some(RetryBackoff::DEFAULT);
    assert!(there(script.run(create("new", asked))));
}
