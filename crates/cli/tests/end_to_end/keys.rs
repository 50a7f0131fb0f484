//! Keys, deduplication ids and transactions on the command line, on the cluster that `queues.rs` starts.

use std::path::Path;

use serde_json::{Value, json};

use crate::dev::Dev;

pub(crate) fn all(dev: &Dev, folder: &Path) {
    a_held_key_is_shown_with_the_commands_that_free_it(dev);
    a_held_message_is_corrected_for_its_group_alone(dev);
    lines_have_their_keys_and_ids_in_fields(dev, folder);
    a_compacted_stream_names_the_option_for_a_key(dev);
    commands_of_one_key_run_in_order(dev, folder);
    a_transaction_is_done_once_or_names_what_is_wrong(dev);
    a_file_has_the_settings(dev, folder);
}

pub(crate) fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// The remarks of a verb that must succeed.
fn remarks(dev: &Dev, line: &str) -> String {
    let (code, text) = dev.refused(&words(line));
    assert_eq!(code, 0, "{line}: {text}");
    text
}

pub(crate) fn receive(dev: &Dev, queue: &str) -> Value {
    dev.json(&["receive", queue, "--wait", "20s"]).remove(0)
}

pub(crate) fn receipt(delivery: &Value) -> &str {
    delivery["receipt"].as_str().unwrap()
}

#[track_caller]
pub(crate) fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in:\n{text}");
}

fn a_held_key_is_shown_with_the_commands_that_free_it(dev: &Dev) {
    let for_ever = remarks(dev, "queue create retried --on-key-failure hold");
    assert_has(&for_ever, "is retried forever, and blocks its ordering key");
    dev.ok(&words("queue delete retried"));
    dev.ok(&words("queue create held.dead"));
    let create = "queue create held --on-key-failure hold --dead-letter held.dead";
    let told = "only messages without an ordering key go to `held.dead`";
    assert_has(&remarks(dev, create), told);
    for body in ["a", "b", "c", "d"] {
        dev.ok(&["publish", "held", body, "--group-key", "ada"]);
    }
    assert_has(&dev.ok(&words("queue peek held")), "key ada");
    let mut head = receive(dev, "held");
    let told = "3 messages of `held` wait for earlier ones with the same ordering keys";
    assert_has(&remarks(dev, "receive held"), told);

    let ways = [
        ("redrive", "", "a"),
        ("edit", "--body A", "A"),
        ("delete", "--yes", "b"),
    ];
    for (verb, more, next) in ways {
        let reject = format!("settle held {} --reject", receipt(&head));
        assert_has(&remarks(dev, &reject), "blocks its key");
        let key = &dev.json(&words("queue keys held --held"))[0];
        let found = json!([key["key"], key["waiting"], key["head"]["message_id"]]);
        assert_eq!(found, json!(["ada", 3, head["message_id"]]));
        assert_has(&remarks(dev, "queue show held"), "1 key is blocked");
        let advice = remarks(dev, "queue keys held");
        let commands = advice
            .lines()
            .filter_map(|line| line.split_once("ticketrail "));
        let mut commands = commands.map(|(_, command)| command);
        let command = commands.find(|command| command.contains(verb));
        dev.ok(&words(&format!("{} {more}", command.expect(&advice))));
        head = receive(dev, "held");
        assert_eq!(head["body"], next, "after {verb}");
    }
    assert_has(&remarks(dev, "queue keys held --held"), "no key is blocked");
}

fn a_held_message_is_corrected_for_its_group_alone(dev: &Dev) {
    dev.ok(&words("queue create ledger --kind stream --keep forever"));
    for group in ["tax", "audit"] {
        let create = format!("group create ledger {group} --from earliest --on-key-failure hold");
        dev.ok(&words(&create));
    }
    for body in ["wrong", "next"] {
        dev.ok(&["publish", "ledger", body, "--group-key", "ada"]);
    }
    let head = dev
        .json(&words("receive ledger --group tax --wait 20s"))
        .remove(0);
    let reject = format!("settle ledger --group tax {} --reject", receipt(&head));
    dev.ok(&words(&reject));
    let edit = "dead edit ledger --group tax --offset 0";
    assert_has(&remarks(dev, "queue keys ledger --group tax"), edit);
    let told = dev.ok(&words(&format!("{edit} --body right")));
    assert_has(&told, "stored in group `tax` of `ledger` in the place of");
    for (group, bodies) in [("tax", "right\nnext\n"), ("audit", "wrong\nnext\n")] {
        let consume = format!("consume ledger --group {group} --ack --raw --count 2");
        assert_eq!(dev.ok(&words(&consume)), bodies);
    }
    // Both had one place in `tax`, and each has its own past.
    let events = |id: &str| dev.ok(&["message", "events", id]);
    let old = events(&head["message_id"].to_string());
    let new = events(told.split(' ').nth(1).unwrap());
    assert_has(&old, "replaced by message");
    assert_eq!(old.matches("acknowledged").count(), 1, "{old}");
    assert_has(&new, "acknowledged");
    assert!(!new.contains("replaced by"), "{new}");
}

fn lines_have_their_keys_and_ids_in_fields(dev: &Dev, folder: &Path) {
    dev.ok(&words("queue create once --deduplication-window 1h"));
    let publish = words("publish once tea --deduplication-id 1");
    let id = &dev.json(&publish)[0]["message_id"];
    let told = format!("message {id} had been stored before\n");
    assert_eq!(dev.ok(&publish), told);
    let again = folder.join("again.jsonl");
    std::fs::write(&again, "{\"order\": 1}\n").unwrap();
    let many = format!(
        "-l --deduplication-id-field order --file {}",
        again.display()
    );
    for input in ["cake --deduplication-id 1", &many] {
        let text = crate::queues::says(dev, &format!("publish once --delay 1h {input}"));
        assert_has(&text, "delivery time of a duplicate are not stored");
        assert!(!text.contains("cancel"), "{text}");
    }

    let file = folder.join("orders.jsonl");
    let lines = (1..=3).map(|order| format!("{}\n", json!({ "order": order, "by": "bob" })));
    std::fs::write(&file, lines.collect::<String>() + "{}\n").unwrap();
    let mut publish = words("publish once -l --group-key-field by --deduplication-id-field order");
    publish.extend(["--file", file.to_str().unwrap()]);
    let output = dev.run(&publish);
    let (out, error) = (output.stdout, output.stderr);
    let (out, error) = (
        String::from_utf8_lossy(&out),
        String::from_utf8_lossy(&error),
    );
    assert!(out.starts_with("2 messages stored"), "{out}");
    assert_has(&out, "1 had been stored before");
    assert_has(&error, "line 4 of");
    assert_has(&error, "has no field `by`");
    let received = dev.json(&words("receive once -n 10 --key-prefetch 2"));
    let keys = Vec::from_iter(received.iter().map(|one| one["group_key"].as_str()));
    assert_eq!(keys[1..], [Some("bob"); 2]);

    std::fs::write(&file, "{\"order\": 4, \"by\": \"bob\"}\r\n\r\n \n").unwrap();
    assert_has(&dev.ok(&publish), "1 message stored");
    std::fs::write(&file, "\n{\"order\": 5, \"by\": \"bob\"}\n").unwrap();
    let (_, error) = dev.refused(&publish);
    assert_has(&error, "line 1 of");
    assert_has(&error, "is empty");

    let long = "k".repeat(129);
    for (line, option) in [
        (format!("publish once x --group-key {long}"), "--group-key"),
        (
            "queue update once --deduplication-window 19s".to_owned(),
            "--deduplication-window",
        ),
    ] {
        let (code, text) = dev.refused(&words(&line));
        assert!(code == 1 && text.contains(option), "{text}");
    }
    dev.ok(&words("queue update once --deduplication until-done"));
    assert_has(&dev.ok(&words("queue show once")), "until done");
}

fn a_compacted_stream_names_the_option_for_a_key(dev: &Dev) {
    dev.ok(&words("queue create latest --kind stream --compact"));
    let (_, error) = dev.refused(&words("publish latest 4.20"));
    assert_has(&error, "--group-key KEY");
    dev.ok(&words("queue delete latest"));
}

fn commands_of_one_key_run_in_order(dev: &Dev, folder: &Path) {
    dev.ok(&words("queue create ordered --retry-backoff none"));
    let file = folder.join("ordered");
    std::fs::write(&file, "1\n2\n3\n4\n5\n").unwrap();
    let publish = words("publish ordered --lines --group-key ada --file");
    dev.ok(&[&publish[..], &[file.to_str().unwrap()]].concat());
    // The second message fails once.
    let command =
        r#"n=$(cat); echo $TICKETRAIL_GROUP_KEY$n; [ $n.$TICKETRAIL_DELIVERY_COUNT != 2.1 ]"#;
    let consume = words("consume ordered --jobs 4 --key-prefetch 5 -n 6 --exec");
    let output = dev.ok(&[&consume[..], &[command]].concat());
    assert_eq!(words(&output).join(" "), "ada1 ada2 ada2 ada3 ada4 ada5");
}

fn a_transaction_is_done_once_or_names_what_is_wrong(dev: &Dev) {
    for line in ["queue create in", "queue create out", "publish in order"] {
        dev.ok(&words(line));
    }
    let input = receive(dev, "in");
    let ack = format!("transact --ack {}", receipt(&input));
    let transact = format!("{ack} --publish out invoice --request-id 7");
    let done = &dev.json(&words(&transact))[0];
    let id = &done["published"][0]["message_id"];
    let again = dev.ok(&words(&transact));
    assert_has(&again, "had been done before");
    assert_has(&again, &format!("message {id} stored in `out`"));

    let wrong = format!("{ack} --publish out invoice --publish nowhere x");
    let (code, text) = dev.refused(&words(&wrong));
    assert_eq!(code, 1, "{text}");
    for part in ["--ack ", "(ALREADY_SETTLED)", "--publish nowhere: "] {
        assert_has(&text, part);
    }
    assert_eq!(dev.json(&words("queue show out"))[0]["stats"]["ready"], 1);
}

fn a_file_has_the_settings(dev: &Dev, folder: &Path) {
    let text = r#"[queues.events]
kind = "stream"
keep_forever = true
deduplication_window = "10m"

[queues.events.groups.billing]
from = "earliest"
on_key_failure = "hold"

[queues.jobs]
deduplication = "until_done"
"#;
    let file = folder.join("keys.toml");
    std::fs::write(&file, text).unwrap();
    dev.ok(&words("namespace create keys"));
    let ok = |args: &[&str]| dev.ok(&[&["--namespace", "keys"], args].concat());
    ok(&["topology", "apply", file.to_str().unwrap()]);
    assert_eq!(ok(&words("topology export")), text);
    assert_has(&ok(&words("group show events billing")), "on key failure");
}
