//! Mistakes that cost messages elsewhere: here each is refused or explained, and changes nothing.

use crate::dev::{Dev, base_port};

#[test]
fn a_mistake_costs_no_message() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::start(folder.path(), base_port());
    dev.ok(&["queue", "create", "orders"]);
    dev.ok(&["publish", "orders", "one coffee"]);
    a_command_that_is_not_there_uses_up_no_delivery(&dev);
    a_wrong_message_stops_behind_those_before_it(&dev, folder.path());
    what_is_empty_by_accident_is_refused(&dev);
    a_paused_queue_says_so(&dev);
    targets_of_dead_letters_are_looked_at(&dev);
    a_queue_with_messages_is_deleted_on_purpose_only(&dev);
}

fn a_command_that_is_not_there_uses_up_no_delivery(dev: &Dev) {
    let consume = [
        "consume",
        "orders",
        "--idle",
        "30s",
        "--exec",
        "no-such-command",
    ];
    let (code, text) = dev.refused(&consume);
    assert!(
        code == 5 && text.contains("without using up a delivery"),
        "{text}"
    );
    let queue = &dev.json(&["queue", "show", "orders"])[0];
    assert_eq!(queue["stats"]["ready"], 1);
    let message = &dev.json(&["queue", "peek", "orders"])[0];
    assert_eq!(message["delivery_count"], 0, "{message}");
}

fn a_wrong_message_stops_behind_those_before_it(dev: &Dev, folder: &std::path::Path) {
    dev.ok(&["queue", "create", "lines"]);
    let input = folder.join("lines");
    let too_large = "x".repeat((1 << 20) + 1);
    std::fs::write(&input, format!("a\nb\nc\n{too_large}\ne\n")).unwrap();
    let publish = [
        "publish",
        "lines",
        "--lines",
        "--idempotent",
        "till",
        "--file",
        input.to_str().unwrap(),
    ];
    for _ in 0..2 {
        let (code, text) = dev.refused(&publish);
        assert!(code == 1 && text.contains("at line 4 "), "{text}");
        assert!(text.contains("correct that message"), "{text}");
        assert!(!text.contains("unknown"), "{text}");
        let stats = &dev.json(&["queue", "show", "lines"])[0]["stats"];
        assert_eq!(stats["ready"], 3);
    }
    std::fs::write(&input, "a\nb\nc\nd\ne\n").unwrap();
    assert_eq!(dev.json(&publish)[0]["stored"], 2);
}

fn what_is_empty_by_accident_is_refused(dev: &Dev) {
    for (line, says) in [
        ("publish|orders|x|--idempotent|", "--idempotent"),
        ("publish|orders", "standard input"),
        ("queue|create|slow|--lease|30000", "30000ms"),
        ("queue|create|slow|--max-deliveries|-1", "--max-deliveries"),
    ] {
        let words: Vec<&str> = line.split('|').collect();
        let (code, text) = dev.refused(&words);
        assert!(code == 2 && text.contains(says), "{line}: {text}");
    }
    // Options that the environment sets need not be typed.
    let (code, text) = dev.refused(&["queue", "create"]);
    assert!(code == 2 && !text.contains("--endpoints"), "{text}");
    let (code, text) = dev.refused(&["publish", "orders", "--file", "/"]);
    assert!(code == 5 && text.contains("error: /: "), "{text}");
    assert_eq!(dev.json(&["queue", "list"]).len(), 2);
}

fn a_paused_queue_says_so(dev: &Dev) {
    dev.ok(&["queue", "pause", "orders"]);
    for line in ["receive orders", "consume orders --idle 100ms"] {
        let words: Vec<&str> = line.split(' ').collect();
        let output = dev.run(&words);
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(text.contains("ticketrail queue resume orders"), "{text}");
    }
    dev.ok(&["queue", "resume", "orders"]);
}

fn targets_of_dead_letters_are_looked_at(dev: &Dev) {
    dev.ok(&["exchange", "create", "failed", "--type", "fanout"]);
    for (name, target, says) in [
        ("first", "nowhere", "ticketrail queue create nowhere"),
        (
            "third",
            "failed",
            "ticketrail queue update third --dead-letter-exchange failed",
        ),
        ("second", "second", "in an endless loop"),
    ] {
        let output = dev.run(&["queue", "create", name, "--dead-letter", target]);
        let text = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success() && text.contains(says), "{text}");
    }
    let show = dev.ok(&["queue", "show", "first"]);
    let waits = "nowhere, but parked here until there is a queue `nowhere`\n";
    assert!(show.contains(waits), "{show}");
}

fn a_queue_with_messages_is_deleted_on_purpose_only(dev: &Dev) {
    let (code, text) = dev.refused(&["queue", "delete", "orders"]);
    assert!(
        code == 1 && text.contains("messages: 1") && text.contains("--force"),
        "{text}"
    );
    let deleted = &dev.json(&["queue", "delete", "orders", "--force"])[0];
    assert_eq!(deleted["deleted_messages"], 1);
    dev.ok(&["queue", "delete", "first"]);
}
