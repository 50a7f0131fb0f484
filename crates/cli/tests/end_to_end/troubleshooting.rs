//! What operators ask: who works on this queue, why did these fail, and where is that message.

use std::fs::{self, File};
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use ticketrail_client::overview::Watcher;
use ticketrail_client::{Client, Failure, FailureKind, Wanted};

use crate::dev::{Dev, base_port};
use crate::queues::says;

const PATIENCE: Duration = Duration::from_secs(30);

#[test]
fn the_command_line_answers_who_why_and_where() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::start(&folder.path().join("data"), base_port());
    who_calls_receive_works_on_the_queue(&dev);
    the_last_consumer_is_remembered(&dev);
    what_fails_again_and_again_is_shown(&dev);
    a_command_says_why_it_failed(&dev);
    a_message_whose_output_is_lost_is_not_acknowledged(&dev);
    a_background_process_keeps_its_output(&dev, folder.path());
    dead_letters_are_grouped_and_chosen_by_their_failures(&dev);
    a_message_is_found_moved_and_deleted(&dev);
    what_cannot_be_taken_is_named(&dev);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_library_says_who_it_is_and_why_it_failed() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::with_nodes(folder.path(), base_port(), 1);
    let client = Client::connect([&dev.endpoints]).await.unwrap();
    queue(&dev, "failed", &[]);
    let options = ["--dead-letter", "failed", "--max-deliveries", "1"];
    dev.ok(&[&["queue", "create", "cooked"][..], &options].concat());
    for body in ["error", "panic"] {
        dev.ok(&["publish", "cooked", body]);
    }
    let worker = client
        .consumer("cooked")
        .name("cook")
        .handle(|job| async move {
            assert_eq!(job.body(), "error", "burnt");
            Err(Failure::new("no gas"))
        });
    let mut worker = worker.await.unwrap();

    let wanted = Wanted::up_to(2).name("inspector");
    let wanted = wanted.wait(PATIENCE / 2).max_batch_wait(PATIENCE / 2);
    let letters = client.receive("failed", wanted).await.unwrap();
    let [error, panic] = [0, 1].map(|place| letters[place].failures().unwrap());
    assert_eq!((error.count, error.kind()), (1, FailureKind::Nacked));
    assert_eq!(error.reason, "no gas");
    let is_panic = panic.reason.starts_with("panic: ") && panic.reason.contains("burnt");
    assert!(is_panic, "{panic:?}");

    let seen = Watcher::new(&client, 10).unwrap().look().await;
    for (row, name) in seen.queues.iter().zip(["cook", "inspector"]) {
        let consumer = &row.workers.as_ref().unwrap().consumers[0];
        assert_eq!((row.consumers, &*consumer.name), (1, name));
        assert!(consumer.program.starts_with("end_to_end"), "{consumer:?}");
    }
    assert_eq!(seen.queues.len(), 2);
    worker.drain().await.unwrap();

    dev.ok(&["publish", "cooked", "by hand"]);
    let mut consumer = client.consumer("cooked").start().await.unwrap();
    let leased = consumer.next().await.unwrap().unwrap();
    leased.reject_because("é".repeat(200)).await.unwrap();
    let letters = client.receive("failed", Wanted::up_to(1).wait(PATIENCE / 2));
    let letters = letters.await.unwrap();
    assert_eq!(letters[0].failures().unwrap().reason, "é".repeat(128));
}

/// A queue that parks what is rejected, and the ids of its messages.
fn queue(dev: &Dev, name: &str, bodies: &[&str]) -> Vec<String> {
    dev.ok(&["queue", "create", name, "--on-reject", "park"]);
    let publish = |body: &&str| dev.json(&["publish", name, body])[0]["message_id"].to_string();
    bodies.iter().map(publish).collect()
}

/// Asks until there is an answer.
fn eventually<T>(what: &str, mut ask: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        if let Some(answer) = ask() {
            return answer;
        }
        assert!(Instant::now() < deadline, "waited for {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// The words of the line that begins with this word.
fn row<'a>(table: &'a str, first: &str) -> Vec<&'a str> {
    let mut rows = table
        .lines()
        .map(|line| Vec::from_iter(line.split_whitespace()));
    let found = rows.find(|words| words.first() == Some(&first));
    found.unwrap_or_else(|| panic!("no `{first}` in {table}"))
}

fn who_calls_receive_works_on_the_queue(dev: &Dev) {
    queue(dev, "polled", &["tea"]);
    dev.ok(&["receive", "polled", "--name", "kitchen", "--lease", "1h"]);
    let text = says(dev, "queue show polled");
    assert_eq!(row(&text, "consumers"), ["consumers", "1"]);
    let kitchen = row(&text, "kitchen");
    let told = [kitchen[1], kitchen[3], kitchen[6]];
    assert_eq!(told, ["ticketrail", "receive", "1"], "{text}");
    assert!(kitchen[2].starts_with("127.0.0.1:"), "{text}");
    assert_eq!(row(&says(dev, "queue list"), "polled")[5], "1");

    // What scripts have read so far keeps its meaning.
    let listed = &dev.json(&["queue", "list"])[0];
    assert_eq!(listed["stats"]["consumers"], 0);
    assert_eq!(listed["workers"]["consumers"][0]["name"], "kitchen");
    let top = &dev.json(&["top", "--once"])[0]["queues"][0];
    assert_eq!([&top["consumers"], &top["receivers"]], [0, 1]);

    let long = "x".repeat(256);
    let (code, text) = dev.refused(&["receive", "polled", "--name", &long]);
    assert!(code == 1 && text.contains("`--name`"), "{text}");
}

fn the_last_consumer_is_remembered(dev: &Dev) {
    queue(dev, "left", &["tea"]);
    says(dev, "consume left --ack -n 1 --name night-shift");
    let last = "last consumer: night-shift, program ticketrail, at 127.0.0.1:";
    eventually("the last consumer", || {
        says(dev, "queue show left").contains(last).then_some(())
    });
}

fn what_fails_again_and_again_is_shown(dev: &Dev) {
    let ids = queue(dev, "looping", &["tea"]);
    for reason in ["no water", "no \u{1b}[2Jgas"] {
        assert!(!says(dev, "queue show looping").contains("failing"));
        let taken = &dev.json(&["receive", "looping", "--wait", "10s"])[0];
        let receipt = taken["receipt"].as_str().unwrap();
        dev.ok(&[
            "settle", "looping", "--nack", "--reason", reason, "--", receipt,
        ]);
    }
    let text = says(dev, "queue show looping");
    let first = r#": failed 2 times, last nacked: "no \u{1b}[2Jgas""#;
    assert!(
        text.contains(&format!("message {}{first}", ids[0])),
        "{text}"
    );
    let text = says(dev, "queue peek looping");
    assert!(text.contains("(failed 2 times: no  [2Jgas)"), "{text}");
    let queue = &dev.json(&["queue", "show", "looping"])[0];
    let failures = json!({ "count": 2, "kind": "nacked", "reason": "no \u{1b}[2Jgas" });
    assert_eq!(queue["first_failing"]["failures"], failures);
}

fn a_command_says_why_it_failed(dev: &Dev) {
    let scripts = [
        "echo begun >&2; echo no gas >&2; echo >&2; echo cleaning up; exit 65",
        "seq 100000; printf 'no milk'; exit 65",
        "exit 65",
    ];
    queue(dev, "scripts", &scripts);
    let output = dev.run(&["consume", "scripts", "-n", "3", "--exec", "sh"]);
    let numbers: String = (1..=100_000).map(|number| format!("{number}\n")).collect();
    let printed = format!("cleaning up\n{numbers}no milk");
    assert!(output.stdout == printed.as_bytes(), "the output is changed");
    assert!(output.stderr.starts_with(b"begun\nno gas\n\nmessage "));
    let letters = dev.json(&["dead", "list", "scripts"]);
    let reasons = letters.iter().map(|letter| &letter["failures"]["reason"]);
    let expected = ["no gas", "no milk", "the command ended with 65"];
    assert_eq!(Vec::from_iter(reasons), expected);
}

fn a_message_whose_output_is_lost_is_not_acknowledged(dev: &Dev) {
    queue(dev, "unwritten", &["tea"]);
    let mut consume = dev.command(&["consume", "unwritten", "-n", "1", "--exec", "cat"]);
    let full = File::options().write(true).open("/dev/full").unwrap();
    consume.stdout(full).output().unwrap();
    let failures = &dev.json(&["queue", "peek", "unwritten"])[0]["failures"];
    let reason = failures["reason"].as_str().unwrap();
    assert!(reason.ends_with("output could not be written"), "{reason}");
}

fn a_background_process_keeps_its_output(dev: &Dev, folder: &Path) {
    queue(dev, "detached", &["tea"]);
    let log = folder.join("log");
    // It ends with the folder, should the test fail.
    let exec = r#"(while [ -d "$PWD" ] && [ ! -e go ]; do sleep 0.05; done; echo late >&2) &"#;
    let mut consume = dev.command(&["consume", "detached", "-n", "1", "--exec", exec]);
    consume.current_dir(folder).stdout(Stdio::null());
    let status = consume.stderr(File::create(&log).unwrap()).status();
    assert!(status.unwrap().success());
    fs::write(folder.join("go"), "").unwrap();
    eventually("the late line", || {
        (fs::read_to_string(&log).unwrap() == "late\n").then_some(())
    });
}

fn dead_letters_are_grouped_and_chosen_by_their_failures(dev: &Dev) {
    queue(dev, "bills", &["no table 7", "error 503", "no table 8"]);
    dev.ok(&["consume", "bills", "-n", "3", "--exec", "cat >&2; exit 65"]);
    let text = says(dev, "dead list bills");
    let groups = "3 dead letters in `bills`: 3 rejected in `bills`\ntheir last failures:\n  \
                  2   rejected: no table *\n  1   rejected: error 503\n";
    assert!(text.contains(groups), "{text}");
    assert!(text.contains("LAST FAILURE"), "{text}");
    let bodies = |filter: &[&str]| {
        let letters = dev.json(&[&["dead", "list", "bills"], filter].concat());
        Value::from_iter(letters.iter().map(|letter| letter["body"].clone()))
    };
    assert_eq!(bodies(&["--failure", "no table 8"]), json!(["no table 8"]));
    assert_eq!(bodies(&["--failure-kind", "nacked"]), json!([]));
    let tables = ["--failure-pattern", "no table *"];
    let job = &dev.json(&[&["dead", "delete", "bills", "--yes"][..], &tables].concat())[0];
    assert_eq!(job["filter"]["failure_pattern"], "no table *");
    assert_eq!(bodies(&[]), json!(["error 503"]));
}

fn a_message_is_found_moved_and_deleted(dev: &Dev) {
    let ids = queue(dev, "here", &["Order A4711: tea", "order a4712: cake"]);
    queue(dev, "there", &[]);
    let id = ids[0].as_str();
    let text = says(dev, "message search a4711");
    let found = row(&text, "here").join(" ");
    assert_eq!(found, format!("here {id} 0 ready body Order A4711: tea"));
    assert!(text.contains("\n1 match in "), "{text}");
    assert_eq!(dev.json(&["message", "search", "a471"]).len(), 2);
    assert_eq!(dev.json(&["message", "search", "a471", "-n", "1"]).len(), 1);

    let text = says(dev, &format!("message move here {id} --to there"));
    assert_eq!(text, "1 message moved from `here` to `there`\n");
    assert_eq!(
        dev.json(&["message", "search", "a4711"])[0]["queue"],
        "there"
    );
    let (code, text) = dev.refused(&["message", "delete", "there", id]);
    let is_asked = text.contains("Order A4711") && text.contains("add --yes");
    assert!(code == 2 && is_asked, "{text}");
    let deleted = dev.json(&["message", "delete", "there", id, "--yes"]);
    assert_eq!(deleted[0]["outcome"], "ok");
    assert!(says(dev, "message search a4711").starts_with("no match in "));

    let events = dev.json(&["message", "events", id]);
    let kinds = events.iter().map(|event| &event["kind"]);
    assert_eq!(Vec::from_iter(kinds), ["moved", "deleted"]);
    let text = says(dev, &format!("message events {id}"));
    assert!(text.contains("moved to `there` by an operator\n"), "{text}");
}

fn what_cannot_be_taken_is_named(dev: &Dev) {
    let ids = queue(dev, "busy", &["held", "fits", "too many"]);
    dev.ok(&["queue", "create", "small", "--max-messages", "1"]);
    dev.ok(&["receive", "busy", "--lease", "1h"]);
    let all = format!("{},999999", ids.join(","));
    let (code, text) = dev.refused(&["message", "move", "busy", &all, "--to", "small"]);
    assert_eq!(code, 1, "{text}");
    for line in [
        "error: 3 messages could not be moved\n".to_owned(),
        "not in `busy`: 999999;".to_owned(),
        format!("leased by a consumer: {};", ids[0]),
        format!("the target is full: {};", ids[2]),
    ] {
        assert!(text.contains(&line), "{text}");
    }
    assert_eq!(dev.json(&["queue", "peek", "small"])[0]["body"], "fits");
    let (code, _) = dev.refused(&["message", "delete", "busy", "1-1001", "--yes"]);
    assert_eq!(code, 2);
}
