//! Tests of operator actions: running jobs on dead letters, and ending leases that nobody will settle.

use std::string::String;
use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::stories::script::*;
use crate::*;

/// Messages 1 to `count` of queue `q`, rejected into `dead`.
fn with_letters(count: u32) -> Script {
    let mut script = Script::newest();
    script.run(create("q", dead_to("dead", 9)));
    script.run(create("dead", impatient()));
    script.run(publish("q", count));
    script.receive("q", count, "all");
    script.settle(vec![range(0, count, 1, SettleKind::Reject)]);
    assert_eq!(script.counts("dead"), [u64::from(count), 0, 0, 0]);
    script
}

fn start(script: &mut Script, queue: &str, task: JobTask) -> JobId {
    match script.run(start_job(queue, task)) {
        Outcome::Job { id } => id,
        other => panic!("{other:?}"),
    }
}

fn change(job: u64, change: JobChange) -> Command {
    Command::ChangeJob(ChangeJob {
        namespace: "default".into(),
        job: JobId(job),
        change,
    })
}

fn moved(moved: u64, left: u64) -> Option<Outcome> {
    Some(Outcome::Moved { moved, left })
}

#[test]
fn dead_letters_go_back_to_where_each_came_from() {
    let mut script = with_letters(2);
    script.run(create("p", dead_to("dead", 9)));
    script.run(publish("p", 1));
    let held = script.receive("p", 1, "p");
    let reject = SettleRange {
        queue: held[0].queue,
        ..range(0, 1, 1, SettleKind::Reject)
    };
    script.settle(vec![reject]);
    assert_eq!(script.job("dead", redrive(None), 2), (3, 0));
    assert_eq!(script.counts("q"), [2, 0, 0, 0]);
    assert_eq!(script.counts("p"), [1, 0, 0, 0]);
    // Back in `q`, the message keeps its history, but its delivery count restarts and it is no longer a dead letter.
    let again = in_words(&script.receive("q", 1, "again"));
    assert_eq!(again, vec!["2@3 x1 q:Rejected*1"]);
    assert_eq!(script.job("q", redrive(None), 9), (0, 0));
}

#[test]
fn a_step_is_done_once_whoever_leads() {
    let mut script = with_letters(4);
    let job = start(&mut script, "dead", redrive(None));
    let from = script.state.job(job).unwrap().next;
    assert_eq!(script.step(job, 2), moved(2, 0));
    let again = Command::AdvanceJob(AdvanceJob {
        job,
        from,
        to: None,
        letters: vec![],
    });
    assert_eq!(script.refused(again), Rejection::JobElsewhere);
    assert_eq!(script.step(job, 9), moved(2, 0));
    assert_eq!(script.state.job(job).unwrap().state, JobState::Done);
    assert_eq!(script.state.job(job).unwrap().moved, 4);
}

#[test]
fn what_somebody_holds_is_left_and_what_came_later_is_not_touched() {
    let mut script = with_letters(3);
    script.receive("dead", 1, "mine");
    let job = start(&mut script, "dead", redrive(None));
    script.run(publish("q", 1));
    script.receive("q", 1, "more");
    script.settle(vec![range(3, 1, 4, SettleKind::Reject)]);
    assert_eq!(script.step(job, 9), moved(2, 1));
    assert_eq!(script.counts("dead"), [1, 0, 1, 0]);
}

#[test]
fn a_job_waits_while_its_target_is_full_and_while_somebody_wants_it_to() {
    let mut script = with_letters(3);
    let small = QueueSettings {
        max_messages: Some(1),
        ..impatient()
    };
    script.run(create("small", small));
    let job = start(&mut script, "dead", redrive(Some("small")));
    assert_eq!(script.step(job, 9), moved(1, 0));
    let waits_for = |script: &Script| script.state.job(job).unwrap().waits_for.clone();
    assert_eq!(waits_for(&script), Some(String::from("small")));
    assert_eq!(script.step(job, 9), None);
    script.run(change(job.0, JobChange::Pause));
    let place = script.state.job(job).unwrap().next;
    let step = Command::AdvanceJob(AdvanceJob {
        job,
        from: place,
        to: None,
        letters: vec![],
    });
    assert_eq!(script.refused(step), Rejection::JobElsewhere);
    script.run(change(job.0, JobChange::Resume));
    let held = script.receive("small", 1, "a");
    let ack = SettleRange {
        queue: held[0].queue,
        ..range(0, 1, 1, SettleKind::Ack)
    };
    script.settle(vec![ack]);
    assert_eq!(script.step(job, 9), moved(1, 0));
    script.run(change(job.0, JobChange::Cancel));
    let ended = Rejection::JobEnded { job };
    assert_eq!(script.refused(change(job.0, JobChange::Resume)), ended);
    assert_eq!(script.counts("dead"), [1, 0, 0, 0]);
}

#[test]
fn an_undo_takes_back_what_nobody_had() {
    let mut script = with_letters(3);
    script.job("dead", redrive(None), 9);
    script.receive("q", 1, "one");
    let undo = JobTask::Undo { job: JobId(1) };
    assert_eq!(script.job("dead", undo.clone(), 2), (2, 1));
    assert_eq!(script.counts("q"), [0, 0, 1, 0]);
    assert_eq!(script.counts("dead"), [2, 0, 0, 0]);
    // After the undo, the two messages are dead letters from `q` again, so they can be redriven.
    assert_eq!(script.job("dead", redrive(None), 9), (2, 0));
    let wrong = script.refused(start_job("q", undo));
    assert_eq!(wrong, Rejection::JobNotFound { job: JobId(1) });
}

#[test]
fn an_undo_ends_the_redrive_that_it_takes_back() {
    let mut script = with_letters(3);
    let job = start(&mut script, "dead", redrive(None));
    script.step(job, 1);
    assert_eq!(script.job("dead", JobTask::Undo { job }, 9), (1, 0));
    let redrive = script.state.job(job).unwrap();
    assert_eq!(redrive.state, JobState::Cancelled);
    assert!(redrive.ended_at.is_some());
    assert_eq!(script.counts("dead"), [3, 0, 0, 0]);
}

#[test]
fn what_is_parked_waits_for_capacity_and_is_not_given_up_at_once() {
    let mut script = Script::newest();
    let settings = QueueSettings {
        max_deliveries: Some(1),
        max_messages: Some(2),
        overflow: Overflow::DropHead,
        ..impatient()
    };
    script.run(create("q", settings));
    script.run(publish("q", 1));
    script.receive("q", 1, "a");
    let nack = SettleKind::Nack { delay_ms: None };
    script.settle(vec![range(0, 1, 1, nack)]);
    script.run(publish("q", 2));
    assert_eq!(script.counts("q"), [2, 0, 0, 1]);
    let job = start(&mut script, "q", redrive(None));
    assert_eq!(script.step(job, 9), moved(0, 0));
    let waits_for = script.state.job(job).unwrap().waits_for.as_deref();
    assert_eq!(waits_for, Some("q"));
    script.receive("q", 1, "b");
    script.settle(vec![range(1, 1, 2, SettleKind::Ack)]);
    assert_eq!(script.step(job, 9), moved(1, 0));
    assert_eq!(script.counts("q"), [2, 0, 0, 0]);
    assert_eq!(script.queue("q").counters.dropped, 0);
}

#[test]
fn when_a_parked_message_is_taken_the_next_one_is_looked_at() {
    let mut script = Script::newest();
    let lasting = |dead_letter: &str| QueueSettings {
        message_ttl_ms: Some(1_000),
        ..dead_to(dead_letter, 1)
    };
    script.run(create("q", lasting("none")));
    let full = QueueSettings {
        max_messages: Some(1),
        ..lasting("q")
    };
    script.run(create("ring", full));
    // Park two messages in `q`: first a rejected one, then one that has expired in both `ring` and `q`.
    script.run(publish("q", 1));
    script.receive("q", 1, "a");
    script.settle(vec![range(0, 1, 1, SettleKind::Reject)]);
    script.run(publish("ring", 1));
    script.pass(2_000);
    assert_eq!(script.counts("q"), [0, 0, 0, 2]);
    script.run(publish("ring", 1));
    let changes = QueueChanges {
        dead_letter: Some(Some(DeadLetter::queue("ring"))),
        ..QueueChanges::default()
    };
    script.run(Command::UpdateQueue(UpdateQueue {
        namespace: "default".into(),
        queue: "q".into(),
        changes,
        revision: None,
    }));
    let job = start(&mut script, "q", JobTask::Delete);
    script.step(job, 1);
    // The expired message is dropped instead of looping back to `ring`, just as it would be after a restart.
    assert_eq!(script.counts("q"), [0, 0, 0, 0]);
}

#[test]
fn parked_messages_are_dead_letters_too() {
    let mut script = Script::newest();
    let settings = QueueSettings {
        max_deliveries: Some(1),
        ..impatient()
    };
    script.run(create("q", settings));
    script.run(create("other", impatient()));
    script.run(publish("q", 3));
    script.receive("q", 3, "a");
    let nack = SettleKind::Nack { delay_ms: None };
    script.settle(vec![range(0, 3, 1, nack)]);
    assert_eq!(script.counts("q"), [0, 0, 0, 3]);
    script.job("q", redrive(None), 9);
    assert_eq!(script.counts("q"), [3, 0, 0, 0]);
    script.job("q", JobTask::Undo { job: JobId(1) }, 9);
    assert_eq!(script.counts("q"), [0, 0, 0, 3]);
    script.job("q", redrive(Some("other")), 9);
    assert_eq!(script.counts("other"), [3, 0, 0, 0]);
    script.job("q", JobTask::Undo { job: JobId(3) }, 9);
    assert_eq!(script.counts("q"), [0, 0, 0, 3]);
    let id = script.queue("q").id;
    let (found, _) = script.state.dead_letters(id, Offset(0), 9, 9);
    let last = found[0].deaths.last().unwrap();
    assert_eq!((last.reason, last.count), (DeathReason::MaxDeliveries, 1));
}

#[test]
fn a_mistyped_target_is_refused_before_anything_moves() {
    let mut script = with_letters(1);
    let to_exchange = |exchange: &str| JobTask::Redrive {
        to: Some(DeadLetter {
            exchange: exchange.into(),
            routing_key: None,
        }),
    };
    let missing = Rejection::QueueNotFound {
        namespace: "default".into(),
        queue: "jops".into(),
    };
    let refused = script.refused(start_job("dead", redrive(Some("jops"))));
    assert_eq!(refused, missing);
    let refused = script.refused(start_job("dead", to_exchange("x")));
    assert!(matches!(refused, Rejection::ExchangeNotFound { .. }));
    let refused = script.refused(start_job("dead", to_exchange("")));
    assert!(matches!(refused, Rejection::InvalidField { .. }));
    assert_eq!(script.counts("dead"), [1, 0, 0, 0]);
}

#[test]
fn only_jobs_that_have_ended_are_forgotten() {
    let mut script = with_letters(1);
    let first = start(&mut script, "dead", JobTask::Delete);
    script.run(change(first.0, JobChange::Cancel));
    for _ in 0..limits::JOBS_MAX {
        start(&mut script, "dead", JobTask::Delete);
    }
    assert_eq!(script.state.job(first), None);
    let too_many = script.refused(start_job("dead", JobTask::Delete));
    assert!(matches!(too_many, Rejection::TooMany { what: "jobs", .. }));
}

/// Queue `q` dead-letters to an exchange, keeping each routing key. The exchange routes `red` to `a` and `b`, and other keys nowhere.
fn with_exchange(ttl_ms: Option<u64>) -> Script {
    let mut script = Script::newest();
    for queue in ["a", "b"] {
        script.run(create(queue, impatient()));
    }
    script.run(Command::CreateExchange(CreateExchange {
        namespace: "default".into(),
        exchange: "x".into(),
        settings: ExchangeSettings::default(),
    }));
    let dead_letter = DeadLetter {
        exchange: "x".into(),
        routing_key: None,
    };
    script.run(create(
        "q",
        QueueSettings {
            dead_letter: Some(dead_letter),
            message_ttl_ms: ttl_ms,
            ..impatient()
        },
    ));
    for queue in ["a", "b"] {
        script.run(bind(queue, "red"));
    }
    script
}

fn bind(queue: &str, key: &str) -> Command {
    Command::CreateBinding(CreateBinding {
        namespace: "default".into(),
        binding: Binding {
            exchange: "x".into(),
            to: Destination::Queue(queue.into()),
            rule: BindingRule {
                key: key.into(),
                ..BindingRule::default()
            },
        },
    })
}

/// Forwards dead letters as the leader does, with the keys that the messages have.
fn forward(script: &mut Script, key: &str) -> Outcome {
    let queue = script.state.forwarding().next().unwrap();
    let (found, _) = script.state.dead_letters(queue, Offset(0), 9, 9);
    let letters = found.iter().map(|found| Letter {
        routing_key: key.into(),
        ..letter(MessageAt {
            queue,
            offset: found.offset,
            message: found.message_id,
        })
    });
    let letters = letters.collect();
    script.run(Command::ForwardDeadLetters(ForwardDeadLetters { letters }))
}

#[test]
fn dead_letters_go_through_an_exchange_to_all_its_queues_or_stay() {
    let mut script = with_exchange(None);
    script.run(publish("q", 1));
    let held = script.receive("q", 1, "a");
    let reject = SettleRange {
        queue: held[0].queue,
        ..range(0, 1, 1, SettleKind::Reject)
    };
    script.settle(vec![reject]);
    assert_eq!(script.events, vec!["q3 gives up 1: Rejected, Parked"]);
    assert_eq!(forward(&mut script, "blue"), moved(0, 1).unwrap());
    assert_eq!(script.counts("q"), [0, 0, 0, 1]);
    assert_eq!(forward(&mut script, "red"), moved(1, 0).unwrap());
    assert_eq!(script.state.forwarding().count(), 0);
    for queue in ["a", "b"] {
        let told = in_words(&script.receive(queue, 1, "a"));
        assert_eq!(told, vec!["0@1 x1 q:Rejected*1"]);
    }
    let queues: Vec<u64> = ["a", "b"].map(|name| script.queue(name).in_flight).into();
    assert_eq!(queues, [1, 1]);
}

#[test]
fn an_exchange_sends_nothing_round_for_ever() {
    let mut script = with_exchange(Some(1_000));
    script.run(bind("q", "red"));
    script.run(publish("q", 1));
    script.pass(1_000);
    assert_eq!(forward(&mut script, "red"), moved(1, 0).unwrap());
    // The expired message reaches the other bound queues, but does not loop back to `q`.
    assert_eq!(script.counts("q"), [0, 0, 0, 0]);
    assert_eq!(script.counts("a"), [1, 0, 0, 0]);
}

#[test]
fn leases_that_nobody_will_settle_are_seen_and_ended() {
    let mut script = Script::newest();
    script.run(create("q", impatient()));
    script.run(publish("q", 9));
    let Command::Receive(receive) = receive("q", 5, "script") else {
        unreachable!("a receive is one");
    };
    let client = Some("10.0.0.7:4711".parse().unwrap());
    script.run(Command::Receive(Receive {
        lease_ms: Some(limits::LEASE_MS_MAX),
        client,
        ..receive
    }));
    // Wait longer than the attempt's answer is repeated.
    script.pass(limits::ATTEMPT_MEMORY_MS + 1_000);
    script.run(attach("q", 1, 2));
    let holders = script.state.holders(script.queue("q").id);
    let told: Vec<_> = holders
        .iter()
        .map(|holder| (holder.holder.clone(), holder.messages, holder.client))
        .collect();
    let attempt = Holder::Attempt(b"script".to_vec());
    let session = Holder::Session(SessionId(1));
    let both = vec![
        (Some(attempt.clone()), 5, client),
        (Some(session.clone()), 2, None),
    ];
    assert_eq!(told, both);
    let end = |holder| {
        Command::EndLeases(EndLeases {
            namespace: "default".into(),
            queue: "q".into(),
            holder,
        })
    };
    let ended = |messages| Outcome::LeasesEnded {
        messages,
        more: false,
    };
    assert_eq!(script.run(end(Some(attempt))), ended(5));
    assert_eq!(script.counts("q"), [7, 0, 2, 0]);
    // A hung consumer gets one message at a time until it settles or extends a lease.
    assert_eq!(script.run(end(Some(session))), ended(2));
    assert_eq!(
        script.events,
        vec!["s1 loses 5-6", "s1 gets 0@8 x1", "q1 ready"]
    );
    assert_eq!(script.run(end(None)), ended(1));
}

#[test]
fn an_operator_ends_so_many_leases_at_once_and_is_told_that_there_are_more() {
    let mut script = Script::newest();
    script.run(create("q", impatient()));
    let max = limits::LEASES_ENDED_MAX as u32;
    for attempt in ["a", "b"] {
        script.run(publish("q", max));
        script.receive("q", max, attempt);
    }
    let end = || {
        Command::EndLeases(EndLeases {
            namespace: "default".into(),
            queue: "q".into(),
            holder: None,
        })
    };
    let messages = u64::from(max);
    for more in [true, false] {
        let ended = Outcome::LeasesEnded { messages, more };
        assert_eq!(script.run(end()), ended);
    }
}
