//! Status, results, progress and cancelling on the command line, on the cluster that `queues.rs` starts.

use std::fs;
use std::path::Path;
use std::process::Stdio;

use serde_json::{Value, json};

use crate::dev::{Dev, PROGRAM};
use crate::keys::{assert_has, receipt, receive, words};

pub(crate) fn all(dev: &Dev, folder: &Path) {
    waiting_is_refused_where_it_cannot_work(dev);
    a_message_is_followed_to_its_result(dev, folder);
    a_command_has_a_result_or_a_traceback(dev);
    a_dropped_result_is_no_success(dev);
    a_cancel_stops_the_command(dev);
}

fn publish(dev: &Dev, line: &str) -> String {
    dev.json(&words(&format!("publish {line}")))[0]["message_id"].to_string()
}

fn status(dev: &Dev, line: &str) -> Value {
    dev.json(&words(&format!("message status {line}")))
        .remove(0)
}

fn waiting_is_refused_where_it_cannot_work(dev: &Dev) {
    dev.ok(&words("queue create forgets"));
    let (code, text) = dev.refused(&words("publish forgets x --wait"));
    assert_eq!(code, 1);
    assert_has(&text, "queue update forgets --keep-results 1d");
    assert_eq!(
        dev.json(&words("queue show forgets"))[0]["stats"]["published"],
        0
    );

    let id = publish(dev, "forgets x");
    dev.ok(&words("receive forgets --ack"));
    assert_eq!(status(dev, &format!("forgets {id}"))["status"], "gone");
    assert_eq!(
        status(dev, "forgets 999999999")["status"],
        "never_published"
    );
}

fn a_message_is_followed_to_its_result(dev: &Dev, folder: &Path) {
    dev.ok(&words("queue create reports --keep-results 1d"));
    let id = publish(dev, "reports x --deduplication-id shop-7");
    let shown = || dev.ok(&["message", "status", "reports", &id]);
    assert_has(&shown(), "ready");
    let (code, text) = dev.refused(&words(&format!(
        "message status reports {id} --wait --wait-timeout 10ms"
    )));
    assert_eq!(code, 1);
    assert_has(&text, "is not done: ready");

    let first = receive(dev, "reports");
    dev.ok(&[
        "message",
        "progress",
        receipt(&first),
        "--percent",
        "40",
        "--note",
        "page 80",
    ]);
    assert_has(&shown(), "in flight, attempt 1");
    assert_has(&shown(), "40 %: page 80");
    dev.ok(&[
        "settle",
        "reports",
        receipt(&first),
        "--nack",
        "--delay",
        "0s",
    ]);
    let second = receive(dev, "reports");
    assert_eq!(
        second["progress"],
        json!({ "fraction": 0.4, "note": "page 80" })
    );

    let file = folder.join("result");
    let ack = [
        "settle",
        "reports",
        receipt(&second),
        "--ack",
        "--result-file",
        file.to_str().unwrap(),
    ];
    fs::write(&file, vec![0; (1 << 20) + 1]).unwrap();
    assert_has(&dev.refused(&ack).1, "exceeds the limit of 1MiB");
    fs::write(&file, b"\xff\0\n").unwrap();
    dev.ok(&ack);
    let raw = dev.run(&words(
        "message status reports --deduplication-id shop-7 --raw",
    ));
    assert_eq!(
        (raw.status.code(), &raw.stdout[..]),
        (Some(0), &b"\xff\0\n"[..])
    );
    // A second publisher of the same job gets the same result.
    let again = dev.run(&words("publish reports y --deduplication-id shop-7 --wait"));
    assert_eq!((again.status.code(), again.stdout), (Some(0), raw.stdout));
    assert_has(&dev.ok(&words("queue show reports")), "kept results");
    let (code, text) = dev.refused(&["message", "cancel", "reports", &id]);
    assert_eq!(code, 1);
    assert_has(&text, "cannot be cancelled: done");
}

fn a_command_has_a_result_or_a_traceback(dev: &Dev) {
    dev.ok(&words(
        "queue create shouts --keep-results 1d --on-reject park",
    ));
    let script = r#"read -r word; test "$word" = bad || exec printf '%s!' "$word"; printf 'line 1\nno gas\n' >&2; exit 65"#;
    let mut worker = dev.command(&["consume", "shouts", "--count", "2", "--exec", script]);
    let worker = worker.stdout(Stdio::null()).stderr(Stdio::null());
    let mut worker = worker.spawn().unwrap();
    assert_eq!(dev.ok(&words("publish shouts hey --wait")), "hey!");
    let (code, text) = dev.refused(&words("publish shouts bad --wait"));
    assert_eq!(code, 1);
    for part in [
        "line 1\nno gas\n",
        "dead: rejected (no gas)",
        "ticketrail dead redrive shouts",
    ] {
        assert_has(&text, part);
    }
    assert!(worker.wait().unwrap().success());

    let id = publish(dev, "shouts silent");
    dev.ok(&["consume", "shouts", "--count", "1", "--exec", "exit 65"]);
    let shown = dev.ok(&["message", "status", "shouts", &id]);
    assert_has(&shown, "the command ended with 65");
    assert!(!shown.contains(".rs:"), "{shown}");
}

fn a_dropped_result_is_no_success(dev: &Dev) {
    dev.ok(&words("queue create large --keep-results 1d"));
    let script = "head -c 2000000 /dev/zero";
    let mut worker = dev.command(&["consume", "large", "--count", "1", "--exec", script]);
    let worker = worker.stdout(Stdio::null()).stderr(Stdio::null());
    let mut worker = worker.spawn().unwrap();
    for line in [
        "publish large x --deduplication-id one --wait",
        "message status large --deduplication-id one --raw",
    ] {
        let (code, text) = dev.refused(&words(line));
        assert_eq!(code, 1, "{text}");
        assert_has(&text, "its result was dropped: it exceeds 1 MiB");
    }
    assert_eq!(
        status(dev, "large --deduplication-id one")["status"],
        "done"
    );
    let shown = dev.ok(&words("message status large --deduplication-id one"));
    assert_has(&shown, "dropped: it exceeds 1 MiB");
    assert!(worker.wait().unwrap().success());
}

fn a_cancel_stops_the_command(dev: &Dev) {
    dev.ok(&words("queue create slow --keep-results 1d"));
    let delayed = publish(dev, "slow x --delay 1h");
    assert_eq!(status(dev, &format!("slow {delayed}"))["status"], "delayed");
    assert_has(
        &dev.ok(&["message", "cancel", "slow", &delayed]),
        "cancelled",
    );

    let id = publish(dev, "slow x");
    let script = format!(
        "'{PROGRAM}' message progress --percent 1 && '{PROGRAM}' message cancel slow {id}; sleep 100"
    );
    let (code, text) = dev.refused(&[
        "consume",
        "slow",
        "--count",
        "1",
        "--job-timeout",
        "40s",
        "--exec",
        &script,
    ]);
    assert_eq!(code, 0, "{text}");
    assert_has(&text, "was cancelled: the command was stopped");
    assert_eq!(status(dev, &format!("slow {id}"))["status"], "cancelled");
}
