//! `exchange`, `binding`, `route`, `topology` and `publish --exchange`: messages go where rules say, and a file keeps the rules.

use std::path::Path;

use serde_json::{Value, json};

use crate::dev::{Dev, base_port};

#[test]
fn messages_go_where_rules_say() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::start(folder.path(), base_port());
    a_topic_sends_a_message_to_each_queue_that_wants_it(&dev);
    a_way_is_explained_and_a_missing_one_corrected(&dev);
    a_pattern_wants_a_topic_exchange(&dev);
    headers_choose_a_queue(&dev);
    what_is_urgent_comes_first(&dev);
    a_file_keeps_what_was_made_by_hand(&dev, folder.path());
    a_binding_is_deleted_as_it_is_listed(&dev, folder.path());
    what_is_still_used_stays(&dev);
    who_needs_a_queue_that_is_not_there_is_told(&dev, folder.path());
    all_that_keeps_queues_from_being_deleted_is_told(&dev, folder.path());
}

/// The words of a line; none of them has a blank.
fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn ready(dev: &Dev, queue: &str) -> Value {
    dev.json(&["queue", "show", queue])[0]["stats"]["ready"].clone()
}

fn a_topic_sends_a_message_to_each_queue_that_wants_it(dev: &Dev) {
    for line in [
        "queue create errors",
        "queue create kernel",
        "exchange create logs --type topic",
        "binding create logs errors --key *.error",
        "binding create logs kernel --key kern.#",
    ] {
        dev.ok(&words(line));
    }
    let published = dev.ok(&["publish", "--exchange", "logs", "kern.error", "disk full"]);
    assert!(published.ends_with("stored in 2 queues through `logs`\n"));
    dev.ok(&words("publish --exchange logs mail.error bounced"));
    assert_eq!(
        (ready(dev, "errors"), ready(dev, "kernel")),
        (json!(2), json!(1))
    );
    let message = &dev.json(&["queue", "peek", "kernel"])[0];
    assert_eq!(
        (&message["exchange"], &message["routing_key"]),
        (&json!("logs"), &json!("kern.error"))
    );

    // No binding matches this message: it is refused, unless unroutable messages are allowed.
    let (code, text) = dev.refused(&words("publish --exchange logs mail.info sent"));
    let advised = "ticketrail route explain logs mail.info";
    assert!(code == 1 && text.contains(advised), "{text}");
    let dropped = dev.json(&words("publish --exchange logs mail.info sent --optional"));
    assert_eq!(dropped[0]["queues"], 0);
}

fn a_way_is_explained_and_a_missing_one_corrected(dev: &Dev) {
    let picture = dev.ok(&words("route explain logs kern.error"));
    assert!(picture.starts_with("exchange logs\n├─ "), "{picture}");
    assert!(picture.contains("*.error ─▶ queue errors"), "{picture}");
    assert!(picture.contains("2 queues get it: "), "{picture}");
    let (code, text) = dev.refused(&words("route explain logs mail.eror"));
    assert!(code == 1 && text.contains("no queue would get"), "{text}");
    let (code, text) = dev.refused(&["route", "explain", "", "erors"]);
    assert!(
        code == 1 && text.contains("did you mean `errors`?"),
        "{text}"
    );
}

/// On a direct exchange, wildcards are ordinary characters.
fn a_pattern_wants_a_topic_exchange(dev: &Dev) {
    dev.ok(&words("exchange create severity --type direct"));
    let bound = dev.run(&words("binding create severity errors --key kern.*"));
    let text = String::from_utf8(bound.stderr).unwrap();
    assert!(bound.status.success(), "{text}");
    let (code, explained) = dev.refused(&words("route explain severity kern.error"));
    assert_eq!(code, 1);
    for text in [text, explained] {
        assert!(text.contains("patterns need a topic exchange"), "{text}");
    }
    dev.ok(&words("exchange delete severity --with-bindings"));
}

fn headers_choose_a_queue(dev: &Dev) {
    for line in [
        "queue create orders",
        "exchange create events --type headers",
        "binding create events orders --header type=order --header customer",
    ] {
        dev.ok(&words(line));
    }
    let publish = "publish --exchange events any x --optional --header type=order";
    assert_eq!(dev.json(&words(publish))[0]["queues"], 0);
    let publish = format!("{publish} --header customer=12");
    assert_eq!(dev.json(&words(&publish))[0]["queues"], 1);
}

fn what_is_urgent_comes_first(dev: &Dev) {
    dev.ok(&words("queue create jobs"));
    dev.ok(&words("publish jobs usual"));
    dev.ok(&words("publish jobs urgent --priority 9"));
    let peeked = dev.ok(&words("queue peek jobs"));
    assert!(peeked.contains("priority 9"), "{peeked}");
    let first = dev.ok(&words("receive jobs --raw --ack"));
    assert_eq!(first, "urgent");
}

fn a_file_keeps_what_was_made_by_hand(dev: &Dev, folder: &Path) {
    let exported = dev.ok(&words("topology export"));
    assert!(
        exported.contains("[exchanges.logs]\ntype = \"topic\"\n"),
        "{exported}"
    );
    let path = folder.join("shop.toml");
    let file = path.to_str().unwrap();
    // As an editor of Windows saves it.
    let saved = format!("\u{feff}{}", exported.replace('\n', "\r\n"));
    std::fs::write(&path, saved).unwrap();
    let apply = ["topology", "apply", file];
    let same = dev.ok(&[&apply[..], &["--delete-others"]].concat());
    assert!(same.starts_with("nothing to change"), "{same}");

    let more = "\n[queues.audit]\nlease = \"1m\"\n\n[[bindings]]\nexchange = \"logs\"\nqueue = \"audit\"\nkey = \"#\"\n";
    std::fs::write(&path, exported.clone() + more).unwrap();
    let planned = dev.ok(&[&apply[..], &["--dry-run"]].concat());
    assert!(planned.contains("+ queue audit\n"), "{planned}");
    assert_eq!(dev.json(&["queue", "list"]).len(), 4);
    dev.ok(&apply);
    assert_eq!(dev.ok(&["topology", "export"]).matches("audit").count(), 2);

    // Back to the first file: deletions must be confirmed.
    std::fs::write(&path, &exported).unwrap();
    let delete = [&apply[..], &["--delete-others"]].concat();
    let (code, text) = dev.refused(&delete);
    assert!(code == 2 && text.contains("add --yes"), "{text}");
    dev.ok(&[&delete[..], &["--yes"]].concat());
    assert_eq!(dev.ok(&["topology", "export"]), exported);

    let wrong = "[[bindings]]\nexchange = \"logs\"\nqueue = \"erors\"\n";
    let wrong = format!("{wrong}\n{}", wrong.replace("erors", "kernl"));
    std::fs::write(&path, &wrong).unwrap();
    let (code, text) = dev.refused(&apply);
    let lines = ["line 1: `queue` must be", "\n  line 5: `queue` must be"];
    assert!(
        code == 1 && lines.iter().all(|line| text.contains(line)),
        "{text}"
    );

    std::fs::write(&path, "[queues.audit]\nleas = \"1m\"\n").unwrap();
    let (code, text) = dev.refused(&apply);
    assert!(
        code == 5 && text.contains("line 2") && text.contains("did you mean `lease`?"),
        "{text}"
    );
}

/// On the command line each value is text, also where the header must be a number.
fn a_binding_is_deleted_as_it_is_listed(dev: &Dev, folder: &Path) {
    let path = folder.join("floor.toml");
    let binding = "exchange = \"events\"\nqueue = \"orders\"\nheaders = { floor = 3 }\n";
    std::fs::write(&path, format!("[[bindings]]\n{binding}")).unwrap();
    dev.ok(&["topology", "apply", path.to_str().unwrap()]);
    let deleted = dev.ok(&words("binding delete events orders --header floor=3"));
    assert!(deleted.contains("(floor=3) deleted"), "{deleted}");
    let (code, text) = dev.refused(&words("binding delete events orders --header floor=3"));
    assert!(code == 1 && text.contains("BINDING_NOT_FOUND"), "{text}");
}

fn what_is_still_used_stays(dev: &Dev) {
    let (code, text) = dev.refused(&words("exchange create logs --type fanout"));
    assert!(
        code == 1 && text.contains("ticketrail exchange delete logs --with-bindings"),
        "{text}"
    );
    assert!(!text.contains("DeleteExchange"), "{text}");
    let (code, text) = dev.refused(&words("exchange delete logs"));
    assert!(code == 1 && text.contains("--with-bindings"), "{text}");
    let deleted = dev.json(&words("exchange delete logs --with-bindings"));
    assert_eq!(deleted[0]["deleted_bindings"], 2);
}

fn who_needs_a_queue_that_is_not_there_is_told(dev: &Dev, folder: &Path) {
    let remarks = |line: &str| {
        let output = dev.run(&words(line));
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stderr).unwrap()
    };
    for line in [
        "queue create k.dead",
        "exchange create rest --type fanout",
        "exchange create front --type direct --alternate rest",
        "binding create rest k.dead",
    ] {
        dev.ok(&words(line));
    }
    let path = folder.join("misspelt.toml");
    std::fs::write(&path, "[queues.k]\ndead_letter = \"k.daed\"\n").unwrap();
    let apply = format!("topology apply {}", path.to_str().unwrap());
    for line in [apply.as_str(), "queue create k --dead-letter k.daed"] {
        let text = remarks(line);
        assert!(text.contains("did you mean `k.dead`?"), "{line}: {text}");
    }
    dev.ok(&words("queue update k --dead-letter k.dead"));
    let text = remarks("queue delete k.dead");
    for told in [
        "dead letters of `k` went there",
        "`rest`, the alternate exchange of `front`, has no binding left",
    ] {
        assert!(text.contains(told), "{text}");
    }
}

fn all_that_keeps_queues_from_being_deleted_is_told(dev: &Dev, folder: &Path) {
    let path = folder.join("fresh.toml");
    std::fs::write(&path, "[queues.fresh]\n").unwrap();
    let apply = format!("topology apply {} --delete-others", path.to_str().unwrap());
    for option in ["--dry-run", "--yes"] {
        let output = dev.run(&words(&format!("{apply} {option}")));
        let plan = String::from_utf8(output.stdout).unwrap();
        assert!(plan.contains("+ queue fresh\n"), "{plan}");
        assert!(plan.contains("- queue errors: has 2 messages\n"), "{plan}");
        let (code, text) = (output.status.code(), output.stderr);
        let text = String::from_utf8(text).unwrap();
        assert_eq!(code, Some(1), "{text}");
        for queue in ["errors", "kernel", "orders"] {
            let command = format!("\n  ticketrail queue delete {queue} --force\n");
            assert!(text.contains(&command), "{text}");
        }
    }
}
