//! Streams and groups at the command line, on the cluster that `queues.rs` starts.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::dev::{Dev, PROGRAM};
use crate::queues::says;

/// Central European Time, without a file of zones.
const ZONE: &str = "CET-1";

pub(crate) fn all(dev: &Dev) {
    each_group_gets_every_message(dev);
    a_group_goes_back_to_a_time_of_the_terminal(dev);
    a_terminal_is_asked_before_a_seek(dev);
    a_stream_is_read_without_a_trace(dev);
    a_group_has_leases_and_dead_letters_of_its_own(dev);
    mistakes_are_refused_by_name_with_the_next_command(dev);
    a_file_declares_streams_and_groups(dev);
    retention_and_a_purge_are_told(dev);
    a_declaration_keeps_what_an_operator_has_changed(dev);
    a_stored_position_is_of_one_stream(dev);
    a_group_skips_single_messages(dev);
}

pub(crate) fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

fn group(dev: &Dev, name: &str) -> Value {
    dev.json(&["group", "show", "events", name]).remove(0)
}

#[track_caller]
pub(crate) fn has(text: &str, part: &str) {
    assert!(text.contains(part), "no `{part}` in:\n{text}");
}

/// The words of the row that has this word.
fn row(table: &str, word: &str) -> String {
    let mut rows = table
        .lines()
        .map(|line| line.split_whitespace().collect::<Vec<_>>());
    rows.find(|row| row.contains(&word)).expect(table).join(" ")
}

fn each_group_gets_every_message(dev: &Dev) {
    let text = says(
        dev,
        "queue create events --kind stream --keep-age 7d --keep-bytes 10GiB",
    );
    assert!(text.starts_with("queue `events` created\n"), "{text}");
    has(&text, "the disk of each node may hold 21.0 GiB for it");
    has(&text, "a week of ");
    let text = says(dev, "group create events billing --from earliest");
    assert_eq!(text, "group `billing` of `events` created, at offset 0\n");
    for body in ["a", "b", "c", "d", "e"] {
        dev.ok(&["publish", "events", body]);
    }
    let text = says(dev, "group create events mail --from 1 --on-reject park");
    assert_eq!(text, "group `mail` of `events` created, at offset 1\n");
    let consume = |name, count| {
        dev.ok(&words(&format!(
            "consume events --group {name} --ack --count {count} --raw"
        )))
    };
    assert_eq!(consume("billing", 3), "a\nb\nc\n");
    assert_eq!(consume("mail", 4), "b\nc\nd\ne\n");

    assert_eq!(group(dev, "billing")["lag"], 2);
    let table = dev.ok(&words("group list events"));
    assert_eq!(row(&table, "mail"), "mail 5 0 - 0 0 0 0 open");
    has(
        &says(
            dev,
            "group create events mail --from earliest --on-reject park",
        ),
        "it stays at offset 5",
    );
    let shown = dev.ok(&words("queue show events"));
    assert_eq!(row(&shown, "kept"), "kept 5");
    has(&shown, "at most 7d, 10GiB; then the oldest are cut");
    has(&shown, "\nbilling ");
    has(
        &row(&dev.ok(&words("queue list")), "events"),
        "stream, 2 groups keeps 7d, 10GiB",
    );
    assert_eq!(
        row(&dev.ok(&words("group show events billing")), "acknowledged"),
        "acknowledged 3"
    );
    let top = dev.ok(&words("top --once --filter events"));
    assert!(row(&top, "billing").starts_with("└ billing 2 2 0"), "{top}");
    assert_eq!(
        dev.json(&words("top --once --filter events"))[0]["groups"][0]["lag"],
        2
    );
}

fn a_group_goes_back_to_a_time_of_the_terminal(dev: &Dev) {
    let seek = |options: &[&str]| {
        let line = [&words("group seek events billing --to"), options].concat();
        let output = dev.command(&line).env("TZ", ZONE).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    };
    has(
        &seek(&["latest", "--dry-run"]),
        "would go on at offset 5: 2 messages would be skipped",
    );
    assert_eq!(group(dev, "billing")["lag"], 2);
    // The answer has the time of the message, however the place was named.
    let by_offset = seek(&["0", "--dry-run"]);
    let (_, time) = by_offset.split_once("offset 0 of ").expect(&by_offset);
    let (time, _) = time.split_once(" CET: ").expect(&by_offset);
    assert_eq!(
        seek(&["2020-12-01 00:00"]),
        format!(
            "group `billing` goes on at offset 0 of {time} CET: 3 messages come again\n\
             --to means 2020-12-01 00:00:00 CET\n\
             a seek cannot be undone; see what going back would repeat and skip: ticketrail group seek events billing --to 3 --dry-run\n"
        )
    );
    assert_eq!(
        (&group(dev, "billing")["lag"], &group(dev, "mail")["lag"]),
        (&json!(5), &json!(0))
    );
    let moved = dev
        .json(&words("group seek events billing --to 3"))
        .remove(0);
    assert_eq!(
        (&moved["skipped"], &moved["previous_offset"]),
        (&json!(3), &json!(0))
    );
}

fn a_terminal_is_asked_before_a_seek(dev: &Dev) {
    for (answer, lag) in [("n", 2), ("y", 3)] {
        let line = format!(
            "echo {answer} | script -qec '{PROGRAM} group seek events billing --to 2' /dev/null"
        );
        let mut shell = Command::new("sh");
        shell
            .args(["-c", &line])
            .env("TICKETRAIL_ENDPOINTS", &dev.endpoints);
        let text = String::from_utf8(shell.output().unwrap().stdout).unwrap();
        has(&text, "1 message would come again");
        has(&text, "move it? [y/N]");
        assert_eq!(group(dev, "billing")["lag"], lag, "{text}");
    }
}

fn a_stream_is_read_without_a_trace(dev: &Dev) {
    assert_eq!(
        dev.ok(&words("stream read events --raw")),
        "a\nb\nc\nd\ne\n"
    );
    let line = dev.ok(&words("stream read events --from 3 --count 1"));
    assert!(
        line.starts_with("3  20") && line.ends_with("Z  d\n"),
        "{line}"
    );
    let since = dev.json(&["stream", "read", "events", "--from", "1h ago"]);
    assert_eq!(
        (since.len(), &since[4]["offset"], &since[4]["body"]),
        (5, &json!(4), &json!("e"))
    );
    has(
        &says(dev, "stream read events --from latest"),
        "nothing to read",
    );

    let mut command = dev.command(&words(
        "stream read events --from 4 --follow --count 2 --raw",
    ));
    let mut follower = command.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(follower.stdout.take().unwrap()).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "e");
    dev.ok(&["publish", "events", "f"]);
    assert_eq!(lines.next().unwrap().unwrap(), "f");
    assert!(follower.wait().unwrap().success());
    assert_eq!(group(dev, "mail")["lag"], 1);
}

fn a_group_has_leases_and_dead_letters_of_its_own(dev: &Dev) {
    let receive = || {
        dev.json(&words("receive events --group mail --wait 20s"))
            .remove(0)
    };
    let reject = || {
        let receipt = receive()["receipt"].as_str().unwrap().to_owned();
        says(
            dev,
            &format!("settle events --group mail --reject -- {receipt}"),
        )
    };
    assert_eq!(receive()["body"], "f");
    for line in [
        "lease list",
        "lease list events",
        "lease list events --group mail",
    ] {
        has(
            &says(dev, line),
            "ticketrail lease end events --group mail --holder",
        );
    }
    has(
        &says(dev, "lease end events --group mail --all"),
        "ready again in group `mail` of `events`",
    );
    has(
        &reject(),
        "parked in group `mail` of `events` until you decide: ticketrail dead list events --group mail",
    );
    assert_eq!(
        dev.json(&words("queue peek events --group mail"))[0]["state"],
        "parked"
    );
    has(
        &says(dev, "dead list events --group mail"),
        "ticketrail dead redrive events --group mail\n",
    );
    has(
        &says(dev, "dead redrive events --group mail"),
        "1 dead letter sent back",
    );

    has(
        &says(dev, "group update events mail --dead-letter mail.dead"),
        "until there is a queue `mail.dead`",
    );
    dev.ok(&words("queue create mail.dead"));
    has(&reject(), "now in `mail.dead`");
    let from = "dead list mail.dead --from events --from-group";
    has(
        &says(dev, &format!("{from} mail")),
        "1 rejected in group `mail` of `events`",
    );
    has(
        &says(dev, &format!("{from} billing")),
        "no dead letter in `mail.dead` matches",
    );
    let edited = &dev.json(&words("dead edit mail.dead --offset 0 --body g"))[0];
    assert_eq!(edited["group"], "mail");
    let (old, new) = (&edited["replaced"], &edited["message_id"]);
    has(
        &says(dev, &format!("message events {old}")),
        &format!("replaced by message {new}; the old body had the SHA-256 252f10c8"),
    );
    assert_eq!(
        dev.json(&words("queue peek events --group mail"))[0]["body"],
        "g"
    );
    has(&reject(), "now in `mail.dead`");
    dev.ok(&words("dead redrive mail.dead"));
    assert_eq!(
        (&group(dev, "mail")["lag"], &group(dev, "billing")["lag"]),
        (&json!(1), &json!(4))
    );

    dev.ok(&words("group pause events mail"));
    has(
        &says(dev, "receive events --group mail"),
        "until: ticketrail group resume events mail",
    );
    dev.ok(&words("group resume events mail"));
    let command = "echo $TICKETRAIL_QUEUE $TICKETRAIL_GROUP $TICKETRAIL_OFFSET";
    let line = [
        &words("consume events --group mail --count 1 --exec")[..],
        &[command],
    ]
    .concat();
    assert_eq!(dev.ok(&line), "events mail 5\n");
}

fn mistakes_are_refused_by_name_with_the_next_command(dev: &Dev) {
    let state = || {
        (
            group(dev, "billing")["lag"].clone(),
            dev.ok(&words("topology export")),
        )
    };
    let before = state();
    for (line, code, part) in [
        ("queue create all --kind stream", 2, "or `--keep forever`"),
        (
            "queue create all --kind stream --keep-age 0",
            1,
            "`--keep-age`",
        ),
        (
            "queue create all --kind stream --keep forever --message-ttl 1h",
            1,
            "`--message-ttl`",
        ),
        ("queue create all --keep-bytes 1GiB", 2, "--kind stream"),
        (
            "queue create events --kind stream --keep-age 7d --keep-bytes 1GiB",
            1,
            "--keep-bytes: differs",
        ),
        (
            "queue create events --kind stream --keep-messages 1",
            1,
            "--keep-messages: differs",
        ),
        ("queue update events --max-messages 1", 2, "--keep-messages"),
        (
            "queue update events --keep-age none --keep-bytes none",
            1,
            "`--keep forever`",
        ),
        (
            "queue update mail.dead --keep-messages 1",
            2,
            "is a work queue",
        ),
        (
            "queue pause events",
            1,
            "ticketrail group pause events GROUP",
        ),
        ("consume events --ack", 1, "`billing`, `mail`"),
        ("receive events", 1, "ticketrail stream read events"),
        ("consume events --group biling", 1, "did you mean `billing`"),
        ("receive mail.dead --group mail", 1, "NOT_A_STREAM"),
        (
            "group create news mail --from latest",
            1,
            "ticketrail queue create news --kind stream",
        ),
        (
            "group create events mail --from latest",
            1,
            "ticketrail group update events mail",
        ),
        ("group create events late --from 99", 1, "offsets 0 to 5"),
        (
            "group update events mail --keep-age 1d",
            2,
            "ticketrail queue update events",
        ),
        (
            "group seek events billing --to 99",
            1,
            "POSITION_OUT_OF_RANGE",
        ),
        ("stream read events --from 99", 1, "POSITION_OUT_OF_RANGE"),
    ] {
        let (found, text) = dev.refused(&words(line));
        assert!(
            found == code && text.contains(part),
            "{line}: {found}: {text}"
        );
        let calls = [
            "ReadStream",
            "CreateGroup",
            "UpdateGroup",
            "CreateQueue",
            "settings.",
            "\u{1f}",
        ];
        assert!(
            !calls.iter().any(|call| text.contains(call)),
            "{line}: {text}"
        );
    }
    assert_eq!(state(), before);
}

fn a_file_declares_streams_and_groups(dev: &Dev) {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("audit.toml");
    let apply = format!("--namespace audit topology apply {}", path.display());
    let file = "[queues.log]\nkind = \"stream\"\nkeep_forever = true\n\n\
                [queues.log.groups.archive]\nfrom = \"earliest\"\nlease = \"1m\"\n";
    dev.ok(&words("namespace create audit"));
    std::fs::write(
        &path,
        format!("{file}\n[queues.log.groups.late]\nfrom = 7\n"),
    )
    .unwrap();
    has(&dev.refused(&words(&apply)).1, "line 9: `from`");
    std::fs::write(&path, file).unwrap();
    let text = says(dev, &apply);
    has(&text, "+ group archive of log");
    has(&text, "created: 1 queue, 1 group");
    has(&says(dev, &apply), "nothing to change");
    assert_eq!(dev.ok(&words("--namespace audit topology export")), file);
}

fn retention_and_a_purge_are_told(dev: &Dev) {
    let text = says(
        dev,
        "queue update events --keep-messages 3 --keep-bytes 100000TiB",
    );
    has(&text, "warning: the stream may take ");
    has(
        &says(dev, "group list"),
        "group `billing` of `events` missed 1 message",
    );
    has(
        &dev.refused(&words("group seek events billing --to 0")).1,
        "offsets 3 to 5",
    );
    let text = dev.ok(&words("queue purge events"));
    assert_eq!(text, "3 messages removed from `events`, for its 2 groups\n");
    has(
        &says(dev, "group delete events mail"),
        "ticketrail group create events mail --from 6",
    );
    has(
        &says(dev, "queue delete events --force"),
        "deleted, and 1 group with it",
    );
}

fn a_declaration_keeps_what_an_operator_has_changed(dev: &Dev) {
    says(dev, "queue create tuned --kind stream --keep forever");
    for (noun, name, options) in [
        ("queue", "throttled", ""),
        ("group", "tuned slow", " --from 0"),
    ] {
        let create = format!("{noun} create {name}{options}");
        says(dev, &create);
        says(dev, &format!("{noun} update {name} --lease 1m"));
        let text = says(dev, &create);
        has(&text, "an operator's changes (lease 30s → 1m)");
        has(&text, &format!("ticketrail {noun} update {name}"));
        assert_eq!(dev.json(&words(&create))[0]["tuned"][0]["current"], "1m");
    }
}

fn a_stored_position_is_of_one_stream(dev: &Dev) {
    let create = || {
        says(dev, "queue create sales --kind stream --keep forever");
        says(dev, "publish sales a");
        says(dev, "publish sales b");
    };
    create();
    let read = dev.json(&words("stream read sales"));
    let next = read[0]["next_position"].as_str().unwrap();
    assert_eq!(
        says(dev, &format!("stream read sales --raw --from {next}")),
        "b\n"
    );
    has(
        &says(dev, &format!("group create sales view --from {next}")),
        "at offset 1",
    );
    says(dev, "queue delete sales --force");
    create();
    for verb in ["stream read sales", "group create sales view"] {
        let (_, text) = dev.refused(&words(&format!("{verb} --from {next}")));
        has(&text, "restored or created again");
    }
}

fn a_group_skips_single_messages(dev: &Dev) {
    says(dev, "queue create posts --kind stream --keep forever");
    says(dev, "queue create aside");
    says(dev, "group create posts stuck --from 0");
    says(dev, "group create posts other --from 0");
    for verb in ["delete", "move --to aside"] {
        let id = &dev.json(&words("publish posts bad"))[0]["message_id"];
        says(dev, "receive posts --group stuck --wait 20s --lease 1h");
        let line = format!("message {verb} posts {id} --yes");
        has(&dev.refused(&words(&line)).1, "add --group");
        let line = format!("{line} --group stuck");
        has(
            &dev.refused(&words(&line)).1,
            "lease list posts --group stuck",
        );
        says(dev, "lease end posts --group stuck --all");
        has(&says(dev, &line), "from group `stuck` of `posts`");
    }
    let groups = dev.json(&words("group list posts"));
    assert_eq!([&groups[0]["lag"], &groups[1]["lag"]], [2, 0]);
    assert_eq!(dev.json(&words("queue peek aside"))[0]["body"], "bad");
}
