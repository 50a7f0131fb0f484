//! `dead`, `lease` and `cancel`: what became of a message can be seen, and changed.

use std::process::Command;

use serde_json::{Value, json};

use crate::dev::{Dev, PROGRAM, base_port};
use crate::queues::{parking, says};

#[test]
fn an_operator_works_on_messages() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::start(folder.path(), base_port());
    dead_letters_are_listed_and_counted(&dev);
    they_are_told_apart_by_their_headers(&dev);
    they_are_sent_back_and_taken_back(&dev);
    nobody_waits_for_ever_for_a_full_queue(&dev);
    where_they_would_go_is_looked_at_before(&dev);
    one_is_sent_again_with_another_body(&dev);
    a_terminal_is_asked_before_they_are_deleted(&dev);
    what_somebody_holds_is_seen_and_taken_back(&dev);
    what_waits_for_its_time_is_cancelled(&dev);
}

fn bodies(messages: &[Value]) -> Vec<&str> {
    let bodies = messages.iter().map(|message| message["body"].as_str());
    bodies.map(Option::unwrap).collect()
}

fn dead_letters_are_listed_and_counted(dev: &Dev) {
    parking(dev, "listed", 3);
    let all = dev.json(&["dead", "list", "listed"]);
    assert_eq!(bodies(&all), ["1", "2", "3"]);
    assert_eq!(
        (&all[0]["source_queue"], &all[0]["reason"]),
        (&json!("listed"), &json!("rejected"))
    );
    let text = says(dev, "dead list listed -n 2");
    let more = "the first 2 of 3 are shown: -n 3 shows all\n";
    assert!(text.contains(more), "{text}");
    let counted = "3 dead letters in `listed`: 3 rejected in `listed`\n";
    assert!(text.contains(counted), "{text}");
    let why = "are parked in `listed`: it has no dead-letter target\n";
    assert!(text.contains(why), "{text}");
    let text = says(dev, "--output json dead list listed -n 2");
    assert!(text.ends_with(more), "{text}");
    let found = dev.json(&["dead", "list", "listed", "--text", "3", "--from", "listed"]);
    assert_eq!(bodies(&found), ["3"]);
    let text = says(dev, "dead list listed --reason expired");
    assert_eq!(
        text,
        format!("no dead letter in `listed` matches\n{counted}")
    );

    let id = all[0]["message_id"].to_string();
    let whole = dev.ok(&["dead", "show", "listed", &id]);
    assert!(whole.contains("published to `listed`\n"), "{whole}");
    assert!(whole.ends_with("rejected in `listed`\n\n1\n"), "{whole}");
    let (code, text) = dev.refused(&["dead", "show", "listed", "999999"]);
    assert!(
        code == 1 && text.contains("no dead letter 999999"),
        "{text}"
    );
}

fn they_are_told_apart_by_their_headers(dev: &Dev) {
    dev.ok(&["queue", "create", "headed", "--on-reject", "park"]);
    dev.ok(&["publish", "headed", "coffee", "--header", "customer=12"]);
    dev.ok(&["publish", "headed", "tea"]);
    dev.ok(&["consume", "headed", "--count", "2", "--exec", "exit 65"]);
    let table = dev.ok(&["dead", "list", "headed"]);
    assert!(table.contains("HEADERS       BODY\n"), "{table}");
    assert!(table.contains("customer=12   coffee\n"), "{table}");
    let found = dev.json(&["dead", "list", "headed", "--header", "customer"]);
    assert_eq!(bodies(&found), ["coffee"]);
}

fn they_are_sent_back_and_taken_back(dev: &Dev) {
    parking(dev, "sent", 2);
    dev.ok(&["queue", "create", "usual"]);
    let (code, text) = dev.refused(&["dead", "redrive", "sent", "--to", "usaul"]);
    assert!(
        code == 1 && text.contains("did you mean `usual`?"),
        "{text}"
    );
    let job = &dev.json(&["dead", "redrive", "sent"])[0];
    assert_eq!((&job["state"], &job["moved"]), (&json!("done"), &json!(2)));
    let ready = dev.json(&["queue", "peek", "sent", "--state", "ready"]);
    assert_eq!(ready.len(), 2);
    assert_eq!(ready[0]["delivery_count"], 0);

    // One message is acknowledged before the undo.
    dev.ok(&["receive", "sent", "--ack"]);
    let output = dev.run(&["dead", "undo", &job["job"].to_string()]);
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    let told = "1 of 2 dead letters taken back to `sent`\n\
                error: 1 dead letter could not be moved back: delivered or removed since";
    assert!(text.contains(told), "{text}");
    assert_eq!(output.status.code(), Some(1));
    assert_eq!(bodies(&dev.json(&["dead", "list", "sent"])), ["2"]);

    let text = says(dev, "dead redrive sent --to usual --rate 1000");
    assert!(text.contains(": 1 dead letter sent to usual\n"), "{text}");
    let moved = &dev.json(&["queue", "peek", "usual"])[0];
    assert_eq!(moved["deaths"][0]["queue"], "sent");
    let jobs = dev.json(&["dead", "jobs"]);
    let kinds: Vec<_> = jobs.iter().map(|job| &job["kind"]).collect();
    assert_eq!(kinds, ["redrive", "undo", "redrive"]);
    let (code, text) = dev.refused(&["dead", "cancel", &jobs[0]["job"].to_string()]);
    assert!(code == 1 && text.contains("ticketrail dead jobs"), "{text}");
}

fn nobody_waits_for_ever_for_a_full_queue(dev: &Dev) {
    parking(dev, "waiting", 1);
    dev.ok(&["queue", "create", "full", "--max-messages", "1"]);
    dev.ok(&["publish", "full", "1"]);
    let redrive = "dead redrive waiting --to full --timeout 2s";
    let (code, text) = dev.refused(&redrive.split(' ').collect::<Vec<_>>());
    let job = &dev.json(&["dead", "jobs"])[0];
    assert_eq!(
        (&job["state"], &job["waits_for_queue"]),
        (&json!("running"), &json!("full"))
    );
    let id = job["job"].to_string();
    let why =
        format!("no progress for 2s (--timeout): job {id} waits until `full` is no longer full\n");
    assert!(code == 1 && text.contains(&why), "{text}");
    assert!(
        text.contains(&format!("ticketrail dead follow {id}\n")),
        "{text}"
    );
    dev.ok(&["dead", "cancel", &id]);
}

fn where_they_would_go_is_looked_at_before(dev: &Dev) {
    parking(dev, "aimed", 1);
    dev.ok(&["exchange", "create", "aimless", "--type", "direct"]);
    let jobs = dev.json(&["dead", "jobs"]).len();
    for (to, told) in [
        ("--to aimless", "use --to-exchange aimless"),
        (
            "--to-exchange aimless --key a",
            "has no queue for the routing key `a`",
        ),
    ] {
        let line = format!("dead redrive aimed {to}");
        let (code, text) = dev.refused(&line.split(' ').collect::<Vec<_>>());
        assert!(code == 1 && text.contains(told), "{text}");
    }
    // A typo starts no job.
    let nothing = &dev.json(&["dead", "redrive", "aimed", "--from", "amied"])[0];
    assert_eq!(
        (&nothing["job"], &nothing["moved"]),
        (&Value::Null, &json!(0))
    );
    assert_eq!(dev.json(&["dead", "jobs"]).len(), jobs);
    assert_eq!(dev.json(&["dead", "list", "aimed"]).len(), 1);
}

fn one_is_sent_again_with_another_body(dev: &Dev) {
    parking(dev, "edited", 1);
    let id = dev.json(&["dead", "list", "edited"])[0]["message_id"].to_string();
    let edit = ["dead", "edit", "edited", &id];
    let (code, text) = dev.refused(&edit);
    assert!(code == 2 && text.contains("--body"), "{text}");
    let changes = ["--body", "one", "--header", "customer=12"];
    dev.ok(&[&edit[..], &changes].concat());
    let sent = &dev.json(&["queue", "peek", "edited"])[0];
    assert_eq!(
        (&sent["state"], &sent["body"], &sent["headers"]["customer"]),
        (&json!("ready"), &json!("one"), &json!("12"))
    );
    assert_eq!(dev.json(&["dead", "list", "edited"]).len(), 0);
}

fn a_terminal_is_asked_before_they_are_deleted(dev: &Dev) {
    parking(dev, "asked", 1);
    let (code, text) = dev.refused(&["dead", "delete", "asked"]);
    assert!(code == 2 && text.contains("add --yes"), "{text}");
    // A terminal of its own, into which somebody types.
    let types = |answer: &str| {
        let line = format!("echo {answer} | script -qec '{PROGRAM} dead delete asked' /dev/null");
        let mut shell = Command::new("sh");
        shell
            .args(["-c", &line])
            .env("TICKETRAIL_ENDPOINTS", &dev.endpoints);
        let output = shell.output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let text = types("n");
    let question = "delete 1 dead letter in `asked` permanently? [y/N]";
    assert!(text.contains(question), "{text}");
    assert!(text.contains("nothing was deleted"), "{text}");
    let text = types("y");
    assert!(text.contains("1 dead letter deleted"), "{text}");
}

fn what_somebody_holds_is_seen_and_taken_back(dev: &Dev) {
    dev.ok(&["queue", "create", "held"]);
    for number in ["1", "2"] {
        dev.ok(&["publish", "held", number]);
    }
    dev.ok(&["receive", "held", "-n", "2", "--lease", "12h"]);
    let holder = &dev.json(&["lease", "list", "held"])[0];
    assert_eq!(
        (&holder["who"], &holder["messages"]),
        (&json!("receive"), &json!(2))
    );
    let all = dev.ok(&["lease", "list"]);
    assert!(all.starts_with("QUEUE") && all.contains("\nheld "), "{all}");
    let id = holder["holder"].as_str().unwrap();
    let text = says(dev, &format!("lease end held --holder {}", &id[..8]));
    let back = format!("2 messages taken back from {id}, and ready again in `held`\n");
    assert_eq!(text, back);
    let text = says(dev, "lease list held");
    assert_eq!(text, "nobody holds messages of `held`\n");
    let again = &dev.json(&["receive", "held", "--ack"])[0];
    assert_eq!(again["delivery_count"], 1);
}

fn what_waits_for_its_time_is_cancelled(dev: &Dev) {
    dev.ok(&["queue", "create", "timed"]);
    let publish = [
        "publish",
        "timed",
        "resize 17",
        "--delay",
        "1h",
        "--ttl",
        "5m",
    ];
    let id = dev.json(&publish)[0]["message_id"].to_string();
    let waiting = &dev.json(&["queue", "peek", "timed"])[0];
    assert_eq!(
        (&waiting["state"], &waiting["ttl_seconds"]),
        (&json!("delayed"), &json!(300.0))
    );
    let text = says(dev, &format!("cancel {id} --queue timed"));
    assert_eq!(text, "1 message cancelled\n");
    let (code, text) = dev.refused(&["cancel", &id]);
    assert!(code == 1 && text.contains("too late"), "{text}");
    let (code, text) = dev.refused(&["publish", "timed", "never", "--delay", "400d"]);
    assert!(code == 1 && text.contains("`--delay` must be"), "{text}");
    // That time is past.
    let at = ["--at", "2020-01-31T18:30:00Z"];
    dev.ok(&[&["publish", "timed", "now"], &at[..]].concat());
    assert_eq!(bodies(&dev.json(&["receive", "timed", "--ack"])), ["now"]);
}
