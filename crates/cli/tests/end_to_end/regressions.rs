//! What once went wrong at the command line, each in the smallest situation that shows it.

use std::io::{BufRead, BufReader, Read, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use crate::dev::{Dev, PROGRAM, base_port};
use crate::queues::says;

#[test]
fn what_was_mended_stays_so() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::with_nodes(folder.path(), base_port(), 1);
    a_topology_deletes_only_what_was_agreed_to(&dev, folder.path());
    one_raw_message_is_its_bytes_and_nothing_else(&dev);
    under_nohup_the_end_of_a_terminal_stops_nothing(&dev);
    a_backoff_that_would_shrink_is_told_what_goes_together(&dev);
    a_single_active_consumer_is_told_who_keeps_it_waiting(&dev);
    who_looks_in_the_wrong_place_is_told_so(&dev);
    what_people_guess_is_answered_with_what_to_type(&dev);
}

fn a_topology_deletes_only_what_was_agreed_to(dev: &Dev, folder: &Path) {
    says(dev, "queue create declared");
    let file = folder.join("topology.toml");
    std::fs::write(&file, dev.ok(&["topology", "export"])).unwrap();
    says(dev, "queue create old");
    let line = format!(
        "{PROGRAM} topology apply {} --delete-others",
        file.display()
    );
    let mut terminal = Command::new("script")
        .args(["-qec", &line, "/dev/null"])
        .env("TICKETRAIL_ENDPOINTS", &dev.endpoints)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut screen = BufReader::new(terminal.stdout.take().unwrap());
    let mut question = Vec::new();
    while !question.ends_with(b"[y/N]") {
        let read = screen.read_until(b']', &mut question).unwrap();
        assert!(read > 0, "{}", String::from_utf8_lossy(&question));
    }
    // As many would be deleted as were asked about, but not the same.
    says(dev, "queue delete old");
    says(dev, "queue create new");
    writeln!(terminal.stdin.as_mut().unwrap(), "y").unwrap();
    let mut told = String::new();
    screen.read_to_string(&mut told).unwrap();
    assert_eq!(terminal.wait().unwrap().code(), Some(1), "{told}");
    assert!(told.contains("changed the namespace meanwhile"), "{told}");
    says(dev, "queue show new");
}

fn one_raw_message_is_its_bytes_and_nothing_else(dev: &Dev) {
    says(dev, "queue create raw");
    for body in ["a", "b", "c", "d"] {
        dev.ok(&["publish", "raw", body]);
    }
    assert_eq!(dev.ok(&["consume", "raw", "--raw", "-n", "1"]), "a");
    assert_eq!(dev.ok(&["receive", "raw", "--raw", "--ack"]), "a");
    assert_eq!(dev.ok(&["receive", "raw", "--raw"]), "b");
    assert_eq!(dev.ok(&["receive", "raw", "--raw", "-n", "2"]), "c\nd\n");
}

fn under_nohup_the_end_of_a_terminal_stops_nothing(dev: &Dev) {
    says(dev, "queue create nightly");
    says(dev, "publish nightly first");
    let mut worker = Command::new("nohup")
        .args([PROGRAM, "consume", "nightly", "--ack", "--raw", "-n", "2"])
        .env("TICKETRAIL_ENDPOINTS", &dev.endpoints)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(worker.stdout.take().unwrap()).lines();
    assert_eq!(lines.next().unwrap().unwrap(), "first");
    let pid = worker.id().try_into().unwrap();
    // SAFETY: it touches no memory, and the process is a child that nobody has waited for.
    assert_eq!(unsafe { libc::kill(pid, libc::SIGHUP) }, 0);
    says(dev, "publish nightly second");
    assert_eq!(lines.next().expect("it goes on").unwrap(), "second");
    assert!(worker.wait().unwrap().success());
}

fn a_backoff_that_would_shrink_is_told_what_goes_together(dev: &Dev) {
    says(dev, "queue create patient --retry-backoff 10s");
    let (_, told) = dev.refused(&["queue", "update", "patient", "--retry-backoff-max", "2s"]);
    let advice = "--retry-backoff and --retry-backoff-max together";
    assert!(told.contains(advice), "{told}");
}

fn a_single_active_consumer_is_told_who_keeps_it_waiting(dev: &Dev) {
    says(dev, "queue create ordered --single-active-consumer");
    says(dev, "publish ordered first");
    says(dev, "publish ordered second");
    says(dev, "receive ordered --lease 12h");
    let waited = dev.run(&["consume", "ordered", "--ack", "--idle", "200ms"]);
    assert!(waited.stdout.is_empty());
    let told = String::from_utf8(waited.stderr).unwrap();
    let (_, advice) = told.split_once("works on that: ticketrail ").expect(&told);
    says(dev, &advice.lines().next().unwrap().replace('\'', ""));
    let bodies = dev.ok(&["consume", "ordered", "--ack", "--raw", "-n", "2"]);
    assert_eq!(bodies, "first\nsecond\n");
}

fn who_looks_in_the_wrong_place_is_told_so(dev: &Dev) {
    says(dev, "namespace create far");
    says(dev, "--namespace far queue create reminders");
    let later = dev.json(&[
        "--namespace",
        "far",
        "publish",
        "reminders",
        "tea",
        "--delay",
        "1h",
    ]);
    let (_, told) = dev.refused(&["cancel", &later[0]["message_id"].to_string()]);
    assert!(
        told.contains("only namespace `default` was searched"),
        "{told}"
    );
    let (_, told) = dev.refused(&["dead", "list", "reminders"]);
    assert!(told.contains("for that one give --namespace far"), "{told}");

    let mut elsewhere = dev.command(&[
        "--endpoints",
        &dev.endpoints,
        "--namespace",
        "default",
        "queue",
        "show",
        "missing",
    ]);
    elsewhere
        .env_remove("TICKETRAIL_ENDPOINTS")
        .env("TICKETRAIL_NAMESPACE", "far");
    let told = String::from_utf8(elsewhere.output().unwrap().stderr)
        .unwrap()
        .replace('\'', "");
    let advice = format!(
        "ticketrail --endpoints {} --namespace default queue create missing",
        dev.endpoints
    );
    assert!(told.contains(&advice), "{told}");
}

fn what_people_guess_is_answered_with_what_to_type(dev: &Dev) {
    for (typed, tip) in [
        ("dead delete raw 10", "write --id 10"),
        ("send raw x", "write ticketrail publish"),
        ("queue list --json", "write --output json"),
        ("publish --exchange events --key a x", "NAME KEY BODY"),
    ] {
        let (code, told) = dev.refused(&typed.split(' ').collect::<Vec<_>>());
        assert!(code == 2 && told.contains(tip), "{typed}: {told}");
    }
    says(dev, "queue purge raw --yes");
}
