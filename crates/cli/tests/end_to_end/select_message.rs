//! Commands act on exactly the chosen message, a correction changes nothing else, and only the cluster's clock counts.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::{Value, json};
use ticketrail_client::proto::{PeekRequest, PeekedMessage};
use ticketrail_client::{Bytes, Client, HeaderValue, Message, MessageFilter, Publication};

use crate::dev::{Dev, PROGRAM, base_port};
use crate::queues::says;

/// A node whose exchange `events` reaches two services, which share their dead-letter queue.
async fn two_services(folder: &Path) -> (Dev, Client) {
    let dev = Dev::with_nodes(folder, base_port(), 1);
    let client = Client::connect([&dev.endpoints]).await.unwrap();
    says(&dev, "queue create failed");
    says(&dev, "exchange create events --type fanout");
    for service in SERVICES {
        says(
            &dev,
            &format!("queue create {service} --dead-letter failed"),
        );
        says(&dev, &format!("binding create events {service}"));
    }
    (dev, client)
}

#[tokio::test(flavor = "multi_thread")]
async fn what_is_chosen_is_what_is_worked_on() {
    let folder = tempfile::tempdir().unwrap();
    let (dev, client) = two_services(folder.path()).await;
    an_id_of_two_letters_is_not_enough_to_change_one(&dev, &client).await;
    who_takes_both_is_told_of_each(&dev, &client).await;
    a_correction_changes_nothing_else(&dev, &client).await;
    an_offset_of_a_queue_that_is_gone_names_nothing(&dev, &client).await;
    a_cancel_names_each_queue_with_a_copy(&dev);
}

const SERVICES: [&str; 2] = ["billing", "shipping"];

/// Publishes an event that both services reject, and returns its two dead letters.
async fn failed_in_both(dev: &Dev, client: &Client, message: Message) -> [PeekedMessage; 2] {
    let event = Publication::to_exchange("events", "order.paid", message);
    client.publish([event]).await.unwrap();
    for service in SERVICES {
        dev.ok(&["consume", service, "--count", "1", "--exec", "exit 65"]);
    }
    peeked(client, "failed").await.try_into().unwrap()
}

async fn peeked(client: &Client, queue: &str) -> Vec<PeekedMessage> {
    let request = PeekRequest {
        queue: queue.to_owned(),
        ..PeekRequest::default()
    };
    client.peek(request).await.unwrap().messages
}

fn empty_all(dev: &Dev) {
    for queue in ["failed", "billing", "shipping"] {
        says(dev, &format!("queue purge {queue}"));
    }
}

async fn an_id_of_two_letters_is_not_enough_to_change_one(dev: &Dev, client: &Client) {
    let both = failed_in_both(dev, client, Message::new("x")).await;
    for verb in [&["show"][..], &["edit", "--body", "y"]] {
        let (code, text) = dev.refused(&[&["dead"], verb, &["failed", "1"]].concat());
        assert_eq!(code, 1, "{text}");
        for (offset, service) in SERVICES.iter().enumerate() {
            let way = format!(
                "{PROGRAM} dead {} failed 1 --offset {offset}",
                verb.join(" ")
            );
            assert!(text.contains(&format!("in `{service}`: {way}")), "{text}");
        }
    }
    let by_id = client.replace_dead_letter("failed", 1, Publication::to_queue("", "y"));
    let error = by_id.await.unwrap_err();
    assert_eq!(error.field(), Some("offset"));
    let listed = "offset 0 from `billing`, offset 1 from `shipping`";
    assert!(error.message().ends_with(listed), "{error}");
    assert_eq!(peeked(client, "failed").await, both);

    let shown = &dev.json(&["dead", "show", "failed", "1", "--from", "shipping"])[0];
    assert_eq!(shown["offset"], 1);
    says(dev, "dead edit failed --offset 1 --body y");
    assert_eq!(peeked(client, "failed").await, both[..1]);
    assert_eq!(dev.json(&["receive", "shipping", "--ack"])[0]["body"], "y");
    // Its twin does not stand in for a letter that is gone.
    let (_, text) = dev.refused(&[
        "dead", "edit", "failed", "1", "--offset", "1", "--body", "z",
    ]);
    assert!(text.contains("no dead letter 1 at offset 1"), "{text}");
    says(dev, "dead edit failed 1 --body z");
    assert_eq!(dev.json(&["receive", "billing", "--ack"])[0]["body"], "z");
}

async fn who_takes_both_is_told_of_each(dev: &Dev, client: &Client) {
    let [first, second] = failed_in_both(dev, client, Message::new("x")).await;
    let line = format!("dead delete failed --id {}", first.message_id);
    let (code, text) = dev.refused(&line.split(' ').collect::<Vec<_>>());
    let each = format!(
        "\n  offset {}, rejected in `billing`\n  offset {}, rejected in `shipping`\n",
        first.offset, second.offset
    );
    assert!(code == 2 && text.contains(&each), "{text}");
    says(
        dev,
        &format!("dead redrive failed --offset {}", second.offset),
    );
    assert_eq!(peeked(client, "shipping").await.len(), 1);
    assert_eq!(peeked(client, "failed").await, [first]);
    empty_all(dev);
}

async fn a_correction_changes_nothing_else(dev: &Dev, client: &Client) {
    let order = |body: &[u8], tries: i64| {
        Message::new(body.to_vec())
            .header("tries", tries)
            .header("paid", true)
            .header("mark", HeaderValue::Bytes(Bytes::from_static(b"\xff")))
            .correlation_id("17")
            .priority(7)
            .ttl(Duration::from_secs(3_600))
    };
    let [first, second] = failed_in_both(dev, client, order(b"a\r\nb\nc", 1)).await;
    says(
        dev,
        &format!(
            "dead edit failed --offset {} --header tries=2",
            first.offset
        ),
    );
    // An editor that writes all line ends its own way.
    let line = format!("{PROGRAM} dead edit failed --offset {}", second.offset);
    let edited = Command::new("script")
        .args(["-qec", &line, "/dev/null"])
        .env("VISUAL", r"sed -i -e s/b/B/ -e 's/\r//'")
        .env("TICKETRAIL_ENDPOINTS", &dev.endpoints)
        .output()
        .unwrap();
    assert!(edited.status.success(), "{edited:?}");
    for (service, letter, expected) in [
        ("billing", first, order(b"a\r\nb\nc", 2)),
        ("shipping", second, order(b"a\r\nB\nc", 1)),
    ] {
        let [sent] = peeked(client, service).await.try_into().unwrap();
        assert_eq!(sent.message, Some(expected.into()));
        assert_eq!(
            (&*sent.exchange, &*sent.routing_key),
            ("events", "order.paid")
        );
        assert_eq!(
            sent.expires_at, None,
            "its time to live does not begin again"
        );
        let got = &dev.json(&["receive", service, "--ack"])[0];
        let from =
            json!({ "queue": "failed", "offset": letter.offset, "message_id": letter.message_id });
        assert_eq!(
            (&got["corrected_from"], &got["routing_key"]),
            (&from, &json!("order.paid"))
        );
    }
}

async fn an_offset_of_a_queue_that_is_gone_names_nothing(dev: &Dev, client: &Client) {
    let anew = async || {
        says(dev, "queue delete failed --force");
        says(dev, "queue create failed");
        failed_in_both(dev, client, Message::new("x")).await
    };
    let [chosen, _] = anew().await;
    let others = anew().await;
    assert_eq!(others[0].offset, chosen.offset);
    let corrected = client.correct_dead_letter("failed", &chosen, Publication::to_queue("", "y"));
    assert_eq!(
        corrected.await.unwrap_err().reason(),
        "DEAD_LETTER_NOT_FOUND"
    );
    let filter = MessageFilter {
        message_ids: vec![chosen.message_id],
        offsets: vec![chosen.offset],
        ..MessageFilter::default()
    };
    let job = client
        .delete_dead_letters("failed", Some(filter))
        .await
        .unwrap();
    client.follow_job(job.id, |_| {}).await.unwrap();
    assert_eq!(peeked(client, "failed").await, others);
    empty_all(dev);
}

fn a_cancel_names_each_queue_with_a_copy(dev: &Dev) {
    let later = ["publish", "--exchange", "events", "", "x", "--delay", "1h"];
    let [one, other] = [(); 2].map(|()| dev.json(&later)[0]["message_id"].to_string());
    assert_eq!(
        says(dev, &format!("cancel {one} --dry-run")),
        "1 message would be deleted from `billing`\n1 message would be deleted from `shipping`\nnothing was changed\n"
    );
    let text = says(dev, &format!("cancel {one}"));
    let each = format!("\n  `billing`: message {one}\n  `shipping`: message {one}\n");
    assert!(text.contains(&each), "{text}");
    for line in [
        format!("cancel {other} --queue billing"),
        format!("cancel {other}"),
    ] {
        assert_eq!(says(dev, &line), "1 message cancelled\n");
    }
}

/// The library of Debian's `libfaketime`.
fn libfaketime() -> PathBuf {
    let arch = std::env::consts::ARCH;
    let path = PathBuf::from(format!(
        "/usr/lib/{arch}-linux-gnu/faketime/libfaketimeMT.so.1"
    ));
    assert!(path.exists(), "install libfaketime");
    path
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs libfaketime"]
async fn a_wrong_clock_here_changes_nothing() {
    let (library, folder) = (libfaketime(), tempfile::tempdir().unwrap());
    let (dev, client) = &two_services(folder.path()).await;
    failed_in_both(dev, client, Message::new("x")).await;
    for off in ["+8d", "-8d"] {
        let run = |line: &str| {
            let mut command = dev.command(&line.split(' ').collect::<Vec<_>>());
            command.env("LD_PRELOAD", &library).env("FAKETIME", off);
            command.env("DONT_FAKE_MONOTONIC", "1").env("TZ", "UTC");
            let output = command.output().unwrap();
            assert!(output.status.success(), "{line}: {output:?}");
            String::from_utf8(output.stdout).unwrap()
        };
        let deleted = run("--output json dead delete failed --older-than 7d --yes");
        assert_eq!(serde_json::from_str::<Value>(&deleted).unwrap()["moved"], 0);
        assert_eq!(
            run("--output json dead list failed --newer-than 1d")
                .lines()
                .count(),
            2
        );

        let in_two_hours = client.clock().await.unwrap().ago(Duration::ZERO).seconds + 7_200;
        let at = format!("{}:{}", in_two_hours / 3_600 % 24, in_two_hours / 60 % 60);
        let told = run(&format!("publish billing later --ttl 1h --at {at}"));
        assert!(
            told.contains("ready in 1h5") || told.contains("ready in 2h"),
            "{told}"
        );
        let sent = peeked(client, "billing").await.pop().unwrap();
        let due = sent
            .message
            .unwrap()
            .properties
            .unwrap()
            .deliver_at
            .unwrap();
        assert_eq!(due.seconds, in_two_hours / 60 * 60);

        let tables = ["dead list failed", "dead jobs", "queue peek billing"].map(run);
        let is_days = |word: &str| word.starts_with("7d") || word.starts_with("8d");
        assert!(
            !tables.concat().split_whitespace().any(is_days),
            "{tables:?}"
        );
    }
}
