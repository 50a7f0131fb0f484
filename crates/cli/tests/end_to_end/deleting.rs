//! Commands that lose messages say how many and for whom, and ask only the person who typed them.

use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::dev::{Dev, PROGRAM, base_port};
use crate::queues::says;
use crate::streams::{has, words};

#[test]
fn no_command_loses_messages_silently() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::with_nodes(&folder.path().join("data"), base_port(), 1);
    let folder = folder.path();
    a_stream_with_a_held_key(&dev);
    a_restore_names_the_end_of_each_stream(&dev, folder);
    a_dry_run_and_the_question_count_alike(&dev, folder);
    a_lower_retention_deletes_what_its_dry_run_says(&dev, folder);
    a_seek_names_what_it_skips_and_offers_no_undo(&dev);
    a_purge_names_the_groups(&dev);
    a_script_at_a_terminal_is_not_asked(&dev, folder);
    a_policy_is_explained_and_deletes_only_with_consent(&dev, folder);
    a_compacted_stream_names_what_its_policy_would_take(&dev, folder);
}

/// `log` has the offsets 0 to 5, of which 0 is large. The group `slow` has read none. In `fast`, 3 is parked, 4 waits for it, and the others are done.
fn a_stream_with_a_held_key(dev: &Dev) {
    says(dev, "queue create log --kind stream --keep forever");
    says(dev, "group create log slow --from earliest");
    says(
        dev,
        "group create log fast --from earliest --on-key-failure hold",
    );
    let large = "x".repeat(2_000);
    for message in [
        large.as_str(),
        "a",
        "b",
        "open --group-key k",
        "charge --group-key k",
        "c",
    ] {
        says(dev, &format!("publish log {message}"));
    }
    let consume = words("consume log --group fast -n 5 --exec");
    dev.ok(&[&consume[..], &["grep -qv open || exit 65"]].concat());
}

/// What the terminal shows when a shell runs this line, and any question gets this answer.
fn at_a_terminal(dev: &Dev, line: &str, answer: &str) -> String {
    let mut terminal = Command::new("script")
        .args(["-qec", line, "/dev/null"])
        .env("SHELL", "/bin/sh")
        .env("TICKETRAIL_ENDPOINTS", &dev.endpoints)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    write!(terminal.stdin.as_mut().unwrap(), "{answer}").unwrap();
    let screen = terminal.wait_with_output().unwrap().stdout;
    String::from_utf8(screen).unwrap().replace('\r', "")
}

/// With job control, a shell starts a command as it starts a typed one.
fn typed(dev: &Dev, line: &str, answer: &str) -> String {
    at_a_terminal(
        dev,
        &format!("set -m; {PROGRAM} {line}; echo exit $?"),
        answer,
    )
}

fn apply_keeping(folder: &Path, messages: u64) -> String {
    let file = folder.join("log.toml");
    let text = format!("[queues.log]\nkind = 'stream'\nmax_messages = {messages}\n");
    std::fs::write(&file, text).unwrap();
    format!("topology apply {}", file.display())
}

fn a_restore_names_the_end_of_each_stream(dev: &Dev, folder: &Path) {
    let folder = folder.display();
    let taken = dev.json(&words(&format!("backup --to {folder}/backup")));
    let ends = json!([{ "namespace": "default", "stream": "log", "end_offset": 6 }]);
    assert_eq!(taken[0]["streams"], ends);
    let node = "--node-id 1 --listen 127.0.0.1:7400 --peer-listen 127.0.0.1:7500";
    let text = says(
        dev,
        &format!("restore --from {folder}/backup --data-dir {folder}/new {node}"),
    );
    has(
        &text,
        "are used again\n  stream `log` of namespace `default` continues at offset 6\n",
    );
}

fn a_dry_run_and_the_question_count_alike(dev: &Dev, folder: &Path) {
    says(dev, "queue create jobs");
    let id = &dev.json(&words("publish jobs now"))[0]["message_id"];
    says(dev, "publish jobs later --delay 1h");
    let all = "6 messages would be deleted from `log`\n  group `slow` has not finished 6 of them\n  group `fast` has not finished 2 of them\n";
    let four = "4 messages would be deleted from `log`\n  group `slow` has not finished 4 of them\n  group `fast` has not finished 1 of them\n";
    let topology = says(dev, "topology export");
    for (line, told) in [
        (
            format!("message delete jobs {id}").as_str(),
            "1 message would be deleted from `jobs`",
        ),
        (
            "dead delete log --group fast",
            "1 unfinished message would be deleted from group `fast`",
        ),
    ] {
        has(&says(dev, &format!("{line} --dry-run --yes")), told);
    }
    for (line, told) in [
        ("queue purge log", all),
        ("queue delete log --force", all),
        ("queue update log --keep-messages 2", four),
        (apply_keeping(folder, 2).as_str(), four),
        (
            "group delete log fast",
            "2 unfinished messages would be deleted from group `fast`",
        ),
        (
            "group update log slow --idle-expiry 1h",
            "its 6 unfinished messages once it is unused for 1h",
        ),
        ("queue purge jobs", "1 message would be deleted"),
        (
            "queue purge jobs --include-delayed",
            "2 messages would be deleted",
        ),
        (
            "queue update jobs --idle-expiry 1h",
            "its 2 messages once it is unused for 1h",
        ),
    ] {
        has(&says(dev, &format!("{line} --dry-run")), told);
        let screen = typed(dev, line, "n\n");
        for part in [told, "continue? [y/N]", "exit 1"] {
            has(&screen, part);
        }
    }
    assert_eq!(says(dev, "topology export"), topology);
    has(
        &says(dev, "queue update log --keep-age 1d --dry-run"),
        "no message would be deleted",
    );
    has(
        &says(dev, "queue update jobs --max-messages 1 --dry-run"),
        "refused if the queue holds more than its new capacity",
    );
}

fn a_lower_retention_deletes_what_its_dry_run_says(dev: &Dev, folder: &Path) {
    let counts = |line: &str| {
        let loss = &dev.json(&words(line))[0]["losses"][0];
        let groups = loss["groups"].as_array().expect(line).iter();
        let groups = groups.map(|group| json!([group["group"], group["unfinished"]]));
        json!([loss["messages"], Value::from_iter(groups)])
    };
    for line in [
        "queue update log --keep-bytes 1KiB",
        &apply_keeping(folder, 4),
    ] {
        let one = json!([1, [["slow", 1], ["fast", 0]]]);
        assert_eq!(counts(&format!("{line} --dry-run")), one, "{line}");
        assert_eq!(counts(line), one, "{line}");
    }
}

fn a_seek_names_what_it_skips_and_offers_no_undo(dev: &Dev) {
    for line in ["--to 5 --dry-run", "--to latest"] {
        let text = says(dev, &format!("group seek log fast {line}"));
        has(&text, "for their key; --to 4 includes them");
        has(&text, "wait for a skipped one with the same ordering key");
        has(&text, "unblocks 1 ordering key");
        assert!(!text.contains("to undo"), "{text}");
    }
}

fn a_purge_names_the_groups(dev: &Dev) {
    has(
        &typed(dev, "queue purge log", "y\n"),
        "4 messages removed from `log`, for its 2 groups\n  group `slow` had not finished 4 of them\n",
    );
}

fn a_script_at_a_terminal_is_not_asked(dev: &Dev, folder: &Path) {
    // A shell with this name and with job control starts its command as sudo does on a terminal of its own.
    let sudo = folder.join("sudo");
    std::os::unix::fs::symlink("/bin/sh", &sudo).unwrap();
    let purge = format!("{PROGRAM} queue purge jobs");
    for line in [
        format!("set -m; sh -c '{purge}; true'; true"),
        format!("exec {purge}"),
        format!("{} -mc '{purge}; true'; true", sudo.display()),
        format!("set -m; {purge} & wait"),
        format!("set -m; {purge} </dev/null; true"),
        format!("set -m; {purge} 2>/dev/null; true"),
        format!("set -m; {purge} --yes; true"),
    ] {
        // A question would get the end of the input, which is a no.
        has(
            &at_a_terminal(dev, &line, ""),
            "1 message removed from `jobs`",
        );
        says(dev, "publish jobs again");
    }
}

fn a_policy_is_explained_and_deletes_only_with_consent(dev: &Dev, folder: &Path) {
    let ready = |queue: &str| dev.json(&["queue", "show", queue])[0]["stats"]["ready"].clone();
    let set = "policy set careful ^mail --priority 1 --dead-letter mail.dead --max-deliveries 10";
    let told = says(dev, set);
    has(&told, "queue `mail.dead` created");
    assert!(!told.contains("tried first"), "{told}");
    says(dev, "queue create mail --max-deliveries 3");
    let shown = says(dev, "queue show mail");
    has(&shown, "dead_letter; the other settings are its own");
    has(&shown, "max_deliveries 10: its own value wins");
    let policy = &dev.json(&words("queue show mail.dead"))[0]["policy"];
    assert_eq!(policy["values"][0]["status"], "exempt");
    has(
        &says(dev, "queue update mail --max-deliveries 20"),
        "policy `careful` still wins, with max_deliveries 10",
    );
    for _ in 0..3 {
        says(dev, "publish mail hello");
    }

    // `short` deletes nothing while `careful` comes first. Each of these lines would uncover it.
    let short = "policy set short ^mail$ --max-messages 1 --overflow drop-head";
    let told = says(dev, short);
    has(&told, "no existing queue follows it");
    has(&told, "these are tried first: `careful`;");
    let exported = dev.ok(&words("topology export"));
    let own = &dev.json(&words("topology export"))[0]["queues"]["mail"];
    assert_eq!(own["max_deliveries"], 20);
    assert_eq!(own["dead_letter"], Value::Null);
    let file = folder.join("policies.toml");
    std::fs::write(&file, exported.replace("priority = 1\n", "priority = -1\n")).unwrap();
    for line in [
        format!("{short} --priority 2"),
        format!("topology apply {}", file.display()),
        "policy delete careful".to_owned(),
    ] {
        has(&says(dev, &format!("{line} --dry-run")), "2 messages");
        let (code, text) = dev.refused(&words(&line));
        assert_eq!(code, 2, "{line}: {text}");
        has(&text, "2 messages would be deleted permanently: add --yes");
    }
    has(
        &typed(dev, "policy delete careful", "n\n"),
        "delete 2 messages permanently? [y/N]",
    );
    assert_eq!(ready("mail"), 3);

    std::fs::write(&file, "[queues.more]\n").unwrap();
    says(dev, &format!("topology apply {}", file.display()));
    assert_eq!(dev.json(&words("policy list")).len(), 2);
    let deleted = dev.json(&words("policy delete careful --yes"));
    assert_eq!(deleted[0]["effect"]["deleted_messages"], 2);
    assert_eq!(ready("mail"), 1);
    has(&says(dev, "policy show short"), "overflow drop_head");
    has(&dev.refused(&words("policy show careful")).1, "not found");
}

fn a_compacted_stream_names_what_its_policy_would_take(dev: &Dev, folder: &Path) {
    says(
        dev,
        "policy set brief ^prices --applies-to streams --keep-messages 1",
    );
    says(dev, "queue create prices --kind stream --compact");
    for key in ["tea", "coffee", "milk"] {
        says(dev, &format!("publish prices 4.20 --group-key {key}"));
    }
    let file = folder.join("prices.toml");
    std::fs::write(
        &file,
        "[queues.prices]\nkind = 'stream'\nkeep_forever = true\n",
    )
    .unwrap();
    let apply = format!("topology apply {}", file.display());
    let uncompact = "queue update prices --no-compact --keep forever";
    let all = "up to 3 messages would be deleted from `prices`";
    for (line, told) in [
        ("queue update prices --keep forever", "no message would be"),
        ("queue update prices --keep-age 7d", all),
        (uncompact, all),
        (apply.as_str(), all),
    ] {
        has(&says(dev, &format!("{line} --dry-run")), told);
    }
    has(&says(dev, uncompact), "2 messages deleted from `prices`");
}
