//! Each reason for a void run, and the least that lets the run pass.

use ticketrail_checker::{Verdict, check};

use crate::story::{history, variants};

#[track_caller]
fn assert_void(reason: &str, story: &str) {
    let [void, passed] = variants(story).map(|story| check(&history(&story)));
    assert_eq!(void.verdict(), Verdict::Void, "{void:?}");
    assert!(
        matches!(&void.missing[..], [only] if only.contains(reason)),
        "{void:?}"
    );
    assert_eq!(passed.verdict(), Verdict::Passed, "{passed:?}");
}

#[track_caller]
fn assert_lacks(evidence: &str, reason: &str, story: &str) {
    assert_void(
        reason,
        &format!(r#"plan; declare expects=["{evidence}"] {story}"#),
    );
}

#[test]
fn a_namespace_must_come_back_on_another_shard() {
    assert_void(
        "and then on another",
        "plan; place; declare namespace=n; publish 1 id=1; receive 1; ack 1; drained;
         declare queue=r namespace=n; publish r:2 id=2 shard={0|1}; receive 2 queue=r; ack r:2; drained queue=r",
    );
}

#[test]
fn a_run_must_be_complete() {
    assert_void("no plan", "{|plan}; declare; drained");
    assert_void("no queue", "plan; {|declare; drained}");
    assert_void("not drained", "plan; declare; {|drained}");
    assert_void(
        "before the recovery",
        "plan; fault; recover; fault; {|recover}; drained",
    );
    assert_void(
        "`kill` never occurred",
        r#"plan nemeses=["kill"]; fault {fail|}; recover; drained"#,
    );
}

#[test]
fn a_queue_must_show_what_its_workload_is_for() {
    let some: String = (1..20).map(|value| format!("{value} ")).collect();
    let story =
        format!("; publish {some} 20; receive {some} 20; ack {some}; ack 20 {{info|}}; drained");
    assert_lacks("acks", "too few acks", &story);
    let story = "; publish 1; receive 1; {nack 1|}; receive 1 count=2; ack 1 lease=2; drained";
    assert_lacks("expiry", "no expired lease", story);
    let story = "; publish 1; receive 1; {|receive 1 count=2}; ack 1 lease=9; drained";
    assert_lacks("redelivery", "no redelivery", story);
    let story = "; commit 1 info {|fenced}; drained";
    assert_lacks("fencing", "a fenced member", story);
    let story = "; publish 1 {fail|info}; publish 1; receive 1; ack 1; drained";
    assert_lacks("retry", "no retry", story);
    let crashes = "; fault; recover".repeat(10);
    let story = format!("{crashes}; publish 1 {{fail|info}}; drained");
    assert_lacks("interruption", "no publish that a fault", &story);
    let story = format!("{crashes}; fault {{|fail}}; recover; drained").replacen("; fault", "", 1);
    assert_lacks("interruption", "no publish that a fault", &story);
    let group = r#"plan; declare retains=9; declare queue=g stream=q expects=["interruption"]"#;
    let story = format!("{group}{crashes}; publish 1 {{fail|info}}; drained queue=g");
    assert_void("no publish that a fault", &story);
    let story = "max_deliveries=2; publish 1; receive 1; redrive;
        receive 1 {count|offset}=2 lease=2; ack 1 lease=2; drained";
    assert_lacks("redrive", "no redriven", story);
    let story = "; publish 1 needs=b {info|refused}; drained";
    assert_lacks("refusal", "no refused", story);
    assert_lacks("trimming", "by retention", "retains=9; read first={0|1}");
    let story = "retains=9; publish 1; declare queue=g stream=q from=1;
        {|receive 1 queue=g}; drained queue=g before=1";
    assert_lacks("replay", "no replay", story);
    let story = "retains=9; read fail error={NO_LEADER|OVERLOADED}";
    assert_lacks("outage", "the bucket held up", story);
}

#[test]
fn jobs_must_end_and_schedules_must_recur() {
    let done = |n| {
        format!("; publish {n}; receive {n}; ack {n} result=7; inspect {n} state=done result=7")
    };
    let some: String = (1..20).map(done).collect();
    let story = format!("{some} {{|{}}}; drained", done(20));
    assert_lacks("results", "too few results", &story);
    let story = format!(
        "{some} {}; publish 21; cancel 21 state={{running|cancelled}}; drained",
        done(20)
    );
    assert_lacks("results", "whose end nobody read", &story);
    let story = "; publish 1; cancel 1 state={running|cancelled}; drained";
    assert_lacks("cancel", "no cancelled message", story);
    assert_lacks(
        "occurrences",
        "too few",
        "; schedule; tally skipped={2|3}; drained",
    );
    assert_lacks(
        "occurrences",
        "none at all",
        "; {|schedule; tally skipped=3}; drained",
    );
    assert_lacks(
        "skip",
        "no skipped",
        "; schedule; tally skipped={0|1}; drained",
    );
}

#[test]
fn a_pipeline_must_commit_abort_compact_and_be_read() {
    assert_lacks("commit", "no commit", "pipeline=true; transform 1 {info|}");
    let story = "pipeline=true; transform 1 {info|fail}";
    assert_lacks("abort", "no abort", story);
    let story = "pipeline=true; transform 1 2; observe {1 2|2} table complete";
    assert_lacks("compaction", "no compaction", story);
    let story = "pipeline=true; transform 1 {fail|}; transform 2; observe 2 table complete";
    assert_lacks("compaction", "no compaction", story);
    for story in [
        "observe complete; {|observe table complete}",
        "{|observe complete}; observe table complete",
        "observe complete; observe table complete; observe reader=s {|complete}",
    ] {
        assert_lacks("readers", "a reader", &format!("pipeline=true; {story}"));
    }
}

#[test]
fn totals_count_messages_and_not_their_retries() {
    let story =
        "status; fault; publish 1 2 info; publish 1 2; publish 1 2; fault; status term=2 leader=0;
        status term=3; receive 1 2; receive 1 count=2; ack 2; ack 2";
    let all = check(&history(story)).totals;
    assert_eq!((all.operations, all.unknown, all.confirmed), (12, 1, 2));
    assert_eq!((all.acknowledged, all.redelivered), (1, 1));
    assert_eq!((all.faults, all.fault_time, all.elections), (2, 45, 1));
}
