//! Stories of messages that fail: how often, why, and for how long the state knows that.

use std::format;
use std::string::String;
use std::vec;
use std::vec::Vec;

use crate::command::*;
use crate::row::StoredSpan;
use crate::stories::script::*;
use crate::*;

const NACK: SettleKind = SettleKind::Nack { delay_ms: None };

/// Queue `q` with `count` messages. Its dead letters go to `dead`.
fn with_messages(count: u32) -> Script {
    let mut script = Script::newest();
    let settings = QueueSettings {
        retry_backoff: Some(RetryBackoff::NO_WAIT),
        ..dead_to("dead", 10)
    };
    script.run(create("q", settings));
    script.run(create("dead", impatient()));
    script.run(publish("q", count));
    script
}

fn failures(script: &Script, queue: &str) -> Vec<String> {
    let queue = script.queue(queue).id;
    let all = script.state.peek(queue, None, Offset(0), usize::MAX);
    let in_words = |message: Peeked| {
        assert_eq!(
            message.failures,
            script.state.failures(queue, message.offset)
        );
        match message.failures {
            Some(f) => format!("{} {:?} `{}`", f.count, f.kind, f.reason),
            None => "-".into(),
        }
    };
    all.into_iter().map(in_words).collect()
}

/// Returns (number of repeatedly failing messages, offset of the first one).
fn failing(script: &Script, queue: &str) -> (u64, Option<u64>) {
    let queue = script.queue(queue);
    let first = queue.first_failing.map(|first| first.offset.0);
    (queue.failing, first)
}

fn stored_reasons(script: &Script) -> Vec<String> {
    let text = |(_, row)| match row {
        Row::Reason(text) => Some(text),
        _ => None,
    };
    script.state.rows().into_iter().filter_map(text).collect()
}

#[test]
fn a_message_tells_how_often_it_failed_and_how_the_last_time() {
    let mut script = Script::newest();
    script.run(create("q", impatient()));
    script.run(publish("q", 1));
    script.work("q", 1, SettleKind::Release { delay_ms: 0 }, "not a failure");
    assert_eq!(failures(&script, "q"), ["-"]);
    script.work("q", 1, NACK, "no stock");
    assert_eq!(failures(&script, "q"), ["1 Nacked `no stock`"]);
    script.receive("q", 1, "hangs");
    script.pass(limits::LEASE_MS_DEFAULT);
    assert_eq!(failures(&script, "q"), ["2 LeaseExpired ``"]);
    assert!(stored_reasons(&script).is_empty());
    script.run(attach("q", 1, 1));
    script.run(detach(1, false));
    script.pass(limits::SESSION_GRACE_MS);
    assert_eq!(failures(&script, "q"), ["3 ConsumerLost ``"]);
}

#[test]
fn a_message_is_failing_from_its_second_failure_until_it_is_given_up() {
    let mut script = with_messages(3);
    script.work("q", 3, NACK, "first");
    assert_eq!(failing(&script, "q"), (0, None));
    script.work("q", 3, NACK, "second");
    assert_eq!(failing(&script, "q"), (3, Some(0)));
    script.work("q", 1, SettleKind::Ack, "");
    let first = script.queue("q").first_failing.unwrap();
    assert_eq!(
        (first.message_id, first.count, first.reason),
        (MessageId(2), 2, "second")
    );
    script.work("q", 1, SettleKind::Reject, "third");
    assert_eq!(failing(&script, "q"), (1, Some(2)));

    // The dead letter keeps its failures, but none of them happened in its new queue.
    assert_eq!(failures(&script, "dead"), ["3 Rejected `third`"]);
    script.work("dead", 1, NACK, "fourth");
    assert_eq!(failures(&script, "dead"), ["4 Nacked `fourth`"]);
    assert_eq!(failing(&script, "dead"), (0, None));
}

#[test]
fn a_batch_that_fails_for_one_reason_takes_one_span_and_one_text() {
    let mut script = with_messages(1_000);
    script.work("q", 1_000, NACK, "timeout");
    let rows = script.state.rows().into_iter();
    let rows: Vec<_> = rows
        .filter(|(key, _)| *key >= RowKey::FailureSpans(QueueId(0), Offset(0)))
        .collect();
    // `value` packs these fields: 0 unanswered deliveries, 1 failure, reason id 1, the "shown" flag, and the kind `Nacked`.
    let span = StoredSpan {
        at: 0,
        count: 1_000,
        value: 0x0100_0000_0100_0010,
    };
    let expected = [
        (
            RowKey::FailureSpans(QueueId(1), Offset(0)),
            Row::Spans(vec![span]),
        ),
        (RowKey::Reason(ReasonId(1)), Row::Reason("timeout".into())),
    ];
    assert_eq!(rows, expected);

    for missing in &expected {
        let mut rows = script.state.rows();
        rows.retain(|row| row != missing);
        assert!(State::restore(rows).is_err(), "without {missing:?}");
    }
}

#[test]
fn a_reason_is_forgotten_with_the_last_message_that_has_it() {
    let mut script = with_messages(2);
    script.work("q", 1, SettleKind::Reject, "timeout");
    script.work("q", 1, NACK, "timeout");
    assert_eq!(stored_reasons(&script), ["timeout"]);
    script.work("q", 1, SettleKind::Ack, "");
    assert_eq!(stored_reasons(&script), ["timeout"]);
    script.run(Command::DeleteQueue(DeleteQueue {
        namespace: "default".into(),
        queue: "dead".into(),
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    }));
    assert!(stored_reasons(&script).is_empty());
}

#[test]
fn beyond_the_limit_of_all_reasons_only_count_and_kind_are_kept() {
    let fitting =
        limits::ALL_REASONS_BYTES_MAX / (limits::REASON_BYTES_MAX + limits::REASON_OVERHEAD_BYTES);
    let mut script = with_messages(fitting as u32 + 3);
    let reason = |k: usize| format!("{k:0256}");
    for k in (0..=fitting).chain([0]) {
        script.work("q", 1, SettleKind::Reject, &(reason(k) + " and more"));
        assert_eq!(script.trace[0].split('`').nth(1), Some(&*reason(k)));
    }
    let told = |k| format!("1 Rejected `{}`", reason(k));
    let expected = [told(fitting - 1), "1 Rejected ``".into(), told(0)];
    assert_eq!(failures(&script, "dead")[fitting - 1..], expected);

    // Only the second dead letter uses `reason(1)`, so acking it frees that text. The next new reason reuses its space and id.
    script.work("dead", 2, SettleKind::Ack, "");
    script.work("q", 1, SettleKind::Reject, &reason(99));
    assert_eq!(
        stored_reasons(&script)[..3],
        [reason(0), reason(99), reason(2)]
    );
}

#[test]
fn a_redrive_forgets_failures_and_its_undo_gives_them_back() {
    for has_target in [true, false] {
        let mut script = Script::newest();
        let settings = QueueSettings {
            on_reject: OnReject::Park,
            dead_letter: has_target.then(|| DeadLetter::queue("dead")),
            ..impatient()
        };
        script.run(create("q", settings));
        script.run(create("dead", impatient()));
        script.run(publish("q", 2));
        script.work("q", 2, SettleKind::Reject, "no stock");
        let holder = if has_target { "dead" } else { "q" };
        assert_eq!(failures(&script, holder), ["1 Rejected `no stock`"; 2]);

        script.job(holder, redrive(None), 9);
        assert_eq!(failures(&script, "q"), ["-"; 2]);
        script.work("q", 1, NACK, "anew");
        assert_eq!(failures(&script, "q"), ["1 Nacked `anew`", "-"]);
        script.job(holder, JobTask::Undo { job: JobId(1) }, 9);
        assert_eq!(
            failures(&script, holder).last().unwrap(),
            "1 Rejected `no stock`"
        );
    }
}

#[test]
fn a_late_reject_tells_why_and_is_no_further_failure() {
    let mut script = with_messages(1);
    let late = script.receive("q", 1, "slow");
    script.pass(limits::LEASE_MS_DEFAULT);
    script.run(settle_because(&late, NACK, "changes nothing"));
    assert_eq!(failures(&script, "q"), ["1 LeaseExpired ``"]);
    script.run(settle_because(&late, SettleKind::Reject, "too large"));
    assert_eq!(failures(&script, "dead"), ["1 Rejected `too large`"]);
}

#[test]
fn before_version_3_reasons_are_traced_and_change_no_row() {
    let play = |reason| {
        let mut script = Script::new();
        script.run(Command::SetVersion(SetVersion { version: 2 }));
        script.run(create("q", impatient()));
        script.run(publish("q", 1));
        script.work("q", 1, NACK, reason);
        script
    };
    let mut script = play("no stock");
    assert_eq!(script.trace, ["q1 0 Nacked `no stock`"]);
    assert_eq!(script.state.rows(), play("").state.rows());
    assert_eq!(failures(&script, "q"), ["-"]);

    // The delivery count reveals the failure that was not recorded.
    script.run(Command::SetVersion(SetVersion { version: 3 }));
    script.work("q", 1, NACK, "no stock");
    assert_eq!(failures(&script, "q"), ["2 Nacked `no stock`"]);
}

#[test]
fn the_trace_tells_the_way_of_messages_by_ranges() {
    let mut script = with_messages(4);
    script.run(attach("q", 7, 3));
    assert_eq!(script.trace, ["q1 0-2 #1 to s7 x1"]);
    script.settle(vec![
        range(0, 1, 1, SettleKind::Ack),
        range(1, 1, 2, SettleKind::Ack),
    ]);
    assert_eq!(script.trace, ["q1 0-1 Acknowledged", "q1 3 #4 to s7 x1"]);
    script.run(detach(7, true));
    assert_eq!(script.trace, ["q1 2-3 Released"]);

    let commands = vec![publish("dead", 1), receive("q", 2, "a")];
    script.entry(Stamps::default(), commands);
    assert_eq!(script.trace, ["q1 2-3 #3 to command 1 x1"]);
    script.settle(vec![range(2, 2, 5, SettleKind::Reject)]);
    let expected = [
        "q1 2-3 Rejected ``",
        "q1 2 #3 Rejected to q2 1",
        "q1 3 #4 Rejected to q2 2",
    ];
    assert_eq!(script.trace, expected);
    script.job("dead", JobTask::Delete, 9);
    assert_eq!(script.trace, ["q2 1-2 #3 Deleted"]);
}
