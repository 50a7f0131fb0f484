//! `queue`: a queue does what it was told, and says what becomes of messages that it gives up on.

use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::dev::{Dev, base_port};

#[test]
fn a_queue_does_what_it_was_told_and_tells_what_it_gives_up_on() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::start(folder.path(), base_port());
    an_update_changes_what_it_names(&dev);
    a_script_of_release_0_1_means_what_it_meant(&dev);
    names_that_differ_in_blanks_look_different(&dev);
    limits_are_set_told_and_taken_away(&dev);
    a_queue_that_nobody_uses_ends(&dev);
    whatever_is_done_with_a_queue_says_what_becomes_of_its_messages(&dev);
    a_look_says_that_there_is_more(&dev);
    crate::streams::all(&dev);
    crate::keys::all(&dev, folder.path());
    crate::schedules::all(&dev, folder.path());
    crate::results::all(&dev, folder.path());
}

fn settings(dev: &Dev, queue: &str) -> Value {
    dev.json(&["queue", "show", queue])[0]["settings"].clone()
}

fn an_update_changes_what_it_names(dev: &Dev) {
    dev.ok(&["queue", "create", "usual"]);
    let usual = settings(dev, "usual");
    assert_eq!(usual["max_deliveries"], 0);
    // Setting a part to its default changes nothing: this program knows the cluster's defaults.
    let same = ["--retry-backoff-jitter", "25", "--max-deliveries", "never"];
    dev.ok(&[&["queue", "create", "same"], &same[..]].concat());
    assert_eq!(settings(dev, "same"), usual);

    let mut expected = usual;
    for (line, pointer, value) in [
        ("--on-reject park", "/on_reject", json!("park")),
        (
            "--retry-backoff-max 5m",
            "/retry_backoff/max_seconds",
            json!(300.0),
        ),
        (
            "--retry-backoff 2s",
            "/retry_backoff/base_seconds",
            json!(2.0),
        ),
        (
            "--retry-backoff-first-at-once=false",
            "/retry_backoff/first_at_once",
            json!(false),
        ),
        ("--max-deliveries 3", "/max_deliveries", json!(3)),
        ("--max-deliveries default", "/max_deliveries", json!(0)),
    ] {
        let words: Vec<&str> = line.split(' ').collect();
        dev.ok(&[&["queue", "update", "usual"], &words[..]].concat());
        *expected.pointer_mut(pointer).unwrap() = value;
        assert_eq!(settings(dev, "usual"), expected, "{line}");
    }
    // The maximum backoff is unchanged, and is too short.
    let longer = ["queue", "update", "usual", "--retry-backoff", "10m"];
    let (code, text) = dev.refused(&longer);
    assert!(code == 1 && text.contains("--retry-backoff-max"), "{text}");
}

fn a_script_of_release_0_1_means_what_it_meant(dev: &Dev) {
    let old = ["--backoff", "2s", "--max-deliveries", "0"];
    dev.ok(&[&["queue", "create", "old"], &old[..]].concat());
    let expected = json!({
        "base_seconds": 2.0,
        "factor": 2.0,
        "max_seconds": 43_200.0,
        "jitter_percent": 25,
        "first_at_once": false,
    });
    assert_eq!(settings(dev, "old")["retry_backoff"], expected);
    dev.ok(&["queue", "update", "old", "--no-backoff"]);
    let show = dev.ok(&["queue", "show", "old"]);
    let backoff = show.lines().find(|line| line.starts_with("retry backoff"));
    assert!(backoff.unwrap().ends_with(" none"), "{show}");
    // This queue has no backoff parts to keep.
    dev.ok(&["queue", "update", "old", "--retry-backoff-max", "1m"]);
    let backoff = &settings(dev, "old")["retry_backoff"];
    assert_eq!(backoff, &settings(dev, "same")["retry_backoff"]);
}

fn names_that_differ_in_blanks_look_different(dev: &Dev) {
    for name in ["my orders", "my\u{a0}orders"] {
        dev.ok(&["queue", "create", name]);
    }
    let list = dev.ok(&["queue", "list"]);
    assert!(list.contains("\nmy orders "), "{list}");
    assert!(list.contains("\n\"my\\u{a0}orders\" "), "{list}");
}

fn limits_are_set_told_and_taken_away(dev: &Dev) {
    dev.ok(&["queue", "create", "late"]);
    let create = "queue create jobs --message-ttl 1h --max-messages 2 --overflow reject-publish --dead-letter late --idle-expiry 1d";
    let text = says(dev, create);
    assert_eq!(text, "queue `jobs` created\n");
    let found = settings(dev, "jobs");
    assert_eq!(
        (&found["message_ttl_seconds"], &found["max_messages"]),
        (&json!(3_600.0), &json!(2))
    );
    for number in ["1", "2"] {
        dev.ok(&["publish", "jobs", number]);
    }
    let publish = ["publish", "jobs", "3", "--timeout", "2s"];
    let (code, text) = dev.refused(&publish);
    assert!(code == 3 && text.contains("QUEUE_FULL"), "{text}");
    assert_eq!(dev.json(&["queue", "show", "jobs"])[0]["full"], true);
    let list = dev.ok(&["queue", "list"]);
    let limits = "ttl 1h → late; 2 → refused; idle 1d → deleted\n";
    assert!(list.contains(limits), "{list}");
    let show = dev.ok(&["queue", "show", "jobs"]);
    let most = "holds at most       2 messages; then more are refused\n";
    assert!(show.contains(most), "{show}");

    let (code, text) = dev.refused(&["queue", "update", "jobs", "--max-messages", "1"]);
    assert!(
        code == 1 && text.contains("`--max-messages` must be at least 2"),
        "{text}"
    );
    for (line, told) in [
        ("--rate 0", "or left out; it is 0"),
        (
            "--overflow dead-letter-head",
            "where there is no --dead-letter",
        ),
    ] {
        let line = format!("queue create odd {line}");
        let (code, text) = dev.refused(&line.split(' ').collect::<Vec<_>>());
        assert!(code == 1 && text.contains(told), "{text}");
    }
    let unlimited = "queue update jobs --max-messages none --message-ttl none --idle-expiry none --no-dead-letter";
    says(dev, unlimited);
    dev.ok(&["publish", "jobs", "3"]);
    assert_eq!(settings(dev, "jobs"), settings(dev, "late"));
}

fn a_queue_that_nobody_uses_ends(dev: &Dev) {
    dev.ok(&["queue", "create", "fleeting", "--idle-expiry", "1s"]);
    let deadline = Instant::now() + Duration::from_secs(30);
    // Showing a queue does not count as using it.
    while dev.run(&["queue", "show", "fleeting"]).status.success() {
        assert!(Instant::now() < deadline, "it is still there");
    }
    let (code, text) = dev.refused(&["receive", "fleeting"]);
    assert!(code == 1 && text.contains("QUEUE_NOT_FOUND"), "{text}");
}

/// Creates a queue with `messages` parked messages: `1`, `2` and so on.
pub(crate) fn parking(dev: &Dev, queue: &str, messages: u32) {
    dev.ok(&["queue", "create", queue, "--on-reject", "park"]);
    for number in 1..=messages {
        dev.ok(&["publish", queue, &number.to_string()]);
    }
    let count = messages.to_string();
    dev.ok(&["consume", queue, "--count", &count, "--exec", "exit 65"]);
}

/// What a verb that must succeed prints and says.
pub(crate) fn says(dev: &Dev, line: &str) -> String {
    let output = dev.run(&line.split(' ').collect::<Vec<_>>());
    assert!(output.status.success(), "{line}: {output:?}");
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

fn a_look_says_that_there_is_more(dev: &Dev) {
    parking(dev, "long", 3);
    for format in ["json", "table"] {
        let look = format!("--output {format} queue peek long -n");
        let text = says(dev, &format!("{look} 2"));
        let more = "there are more: -n shows more at a time, --from 2 continues after these\n";
        assert!(text.ends_with(more), "{text}");
        let text = says(dev, &format!("{look} 3"));
        assert!(!text.contains("there are more"), "{text}");
    }
    assert_eq!(dev.json(&["queue", "peek", "long", "--from", "2"]).len(), 1);
}

fn whatever_is_done_with_a_queue_says_what_becomes_of_its_messages(dev: &Dev) {
    parking(dev, "other", 1);
    parking(dev, "kept", 1);
    let until = "1 message parked in `kept` until you decide: ticketrail dead list kept\n";
    for line in [
        "queue purge kept",
        "queue show kept",
        "queue update kept --no-dead-letter",
    ] {
        let text = says(dev, line);
        assert!(text.ends_with(until), "{line}: {text}");
    }
    let text = says(dev, "queue list");
    assert!(text.ends_with("ticketrail dead list QUEUE\n"), "{text}");
    let text = says(dev, "top --once --interval 200ms");
    assert!(
        text.contains("PARKED") && text.contains("dead list QUEUE"),
        "{text}"
    );
    let (code, text) = dev.refused(&["queue", "delete", "kept"]);
    assert!(code == 1 && text.contains("(parked: 1)"), "{text}");
    let text = says(dev, "queue delete kept --force");
    assert!(
        text.ends_with("and 1 message with it (parked: 1)\n"),
        "{text}"
    );
}
