//! `publish` with real input: each message is stored once, and none is skipped for another one.

use std::fs;
use std::io::Write;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

use crate::dev::{Dev, PROGRAM, base_port};

#[test]
#[ignore = "long: `.ci/full` runs it"]
fn real_input_is_published_whole() {
    let folder = tempfile::tempdir().unwrap();
    let dev = Dev::start(folder.path(), base_port());
    one_name_is_for_one_input(&dev, folder.path());
    a_name_is_as_a_script_knows_it_until_somebody_deletes_it(&dev);
    what_release_0_1_stored_is_known_again(&dev, folder.path());
    text_is_read_as_it_was_saved(&dev, folder.path());
    crate::growing_files::each_line_is_published_once(&dev, folder.path());
    a_signal_leaves_word_how_to_go_on(&dev);
    a_full_queue_leaves_word_how_to_go_on(&dev, folder.path());
}

fn one_name_is_for_one_input(dev: &Dev, folder: &Path) {
    dev.ok(&["queue", "create", "orders"]);
    let input = folder.join("orders");
    let publish = [
        "publish",
        "orders",
        "--file",
        input.to_str().unwrap(),
        "--lines",
        "--idempotent",
        "import",
    ];
    let orders = |first: u32, last: u32| -> String {
        let orders = (first..=last).map(|number| format!("order {number}\n"));
        orders.collect()
    };
    fs::write(&input, orders(1, 2_000)).unwrap();
    assert_eq!(dev.json(&publish)[0]["stored"], 2_000);

    // The file grew: the new lines are stored, and the number of earlier ones is reported.
    fs::write(&input, orders(1, 2_003)).unwrap();
    let output = dev.run(&publish);
    let (said, remarked) = (
        String::from_utf8(output.stdout).unwrap(),
        String::from_utf8(output.stderr).unwrap(),
    );
    assert!(said.starts_with("3 messages stored in `orders`"), "{said}");
    assert!(
        remarked.contains("2,000 messages had been stored before"),
        "{remarked}"
    );

    let changed = orders(1, 2_010).replace("order 1500\n", "order 15OO\n");
    let invoices = orders(1, 3_000).replace("order", "invoice");
    for (text, says) in [
        (changed, "line 1,500 of "),
        (invoices, "SEQUENCE_REUSED"),
        (orders(1, 400), "has only 400"),
        (orders(1, 2_002), "has only 2,002"),
        (String::new(), "has only 0"),
    ] {
        fs::write(&input, text).unwrap();
        let (code, text) = dev.refused(&publish);
        assert!(code == 1 && text.contains(says), "{says}: {text}");
        assert!(text.contains("nothing was published"), "{text}");
    }
    // The same text for another queue is another message.
    dev.ok(&["queue", "create", "others"]);
    fs::write(&input, orders(1, 2_003)).unwrap();
    let (code, text) = dev.refused(&[&["publish", "others"], &publish[2..]].concat());
    assert!(code == 1 && text.contains("the queue"), "{text}");
    let queues = dev.json(&["queue", "list"]);
    let ready = |queue: &Value| queue["stats"]["ready"].as_u64().unwrap();
    assert_eq!(queues.iter().map(ready).collect::<Vec<_>>(), [2_003, 0]);
}

fn a_name_is_as_a_script_knows_it_until_somebody_deletes_it(dev: &Dev) {
    dev.ok(&["queue", "create", "named"]);
    let publish = ["publish", "named", "one coffee", "--idempotent", "till-1"];
    let must_be = |what| [&publish[..], &["--name-must-be", what]].concat();
    let (code, text) = dev.refused(&must_be("known"));
    assert!(code == 1 && text.contains("PRODUCER_NOT_FOUND"), "{text}");
    assert!(!text.contains("ListProducers"), "{text}");
    let output = dev.run(&must_be("new"));
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(said.contains("`till-1` is a new name"), "{said}");
    let (code, text) = dev.refused(&must_be("new"));
    assert!(code == 1 && text.contains("PRODUCER_EXISTS"), "{text}");
    let again = &dev.json(&must_be("known"))[0];
    assert_eq!(
        (&again["stored"], &again["stored_before"]),
        (&0.into(), &1.into())
    );

    let names = || {
        let found = dev.json(&["producer", "list", "--prefix", "till-"]);
        let found = found.iter().map(|one| one["last_sequence"].clone());
        found.collect::<Vec<_>>()
    };
    assert_eq!(names(), [1]);
    assert!(dev.ok(&["producer", "list"]).contains("\ntill-1 "));
    let (_, text) = dev.refused(&["producer", "delete", "tll-1"]);
    assert!(text.contains("did you mean `till-1`?"), "{text}");
    // The other producers are still deleted.
    let (code, _) = dev.refused(&["producer", "delete", "nobody", "till-1"]);
    assert_eq!(code, 1);
    assert_eq!(names(), [0; 0]);
    assert_eq!(dev.json(&must_be("new"))[0]["stored"], 1);
}

/// Release 0.1.0 stored lines verbatim, with the byte order mark and Windows line ends.
fn what_release_0_1_stored_is_known_again(dev: &Dev, folder: &Path) {
    dev.ok(&["queue", "create", "windows"]);
    let input = folder.join("windows");
    let file = input.to_str().unwrap();
    let whole = ["publish", "windows", "--idempotent", "old", "--file", file];
    let lines = [&whole[..], &["--lines"]].concat();
    fs::write(&input, "\u{FEFF}one\r").unwrap();
    // One whole body is stored as it is.
    assert_eq!(dev.json(&whole)[0]["stored"], 1);
    fs::write(&input, "\u{FEFF}one\r\ntwo\r\nthr").unwrap();
    assert_eq!(dev.json(&lines)[0]["stored"], 2);

    fs::write(&input, "\u{FEFF}one\r\ntwo\r\nthree\r\n").unwrap();
    let (code, text) = dev.refused(&lines);
    assert!(code == 1 && text.contains("line 3 of"), "{text}");
    assert!(text.contains("written only in part"), "{text}");
}

fn text_is_read_as_it_was_saved(dev: &Dev, folder: &Path) {
    dev.ok(&["queue", "create", "text"]);
    let input = folder.join("text");
    let units = "\u{FEFF}één\r\ntwee\r\ndrie".encode_utf16();
    let mut saved: Vec<u8> = units.flat_map(u16::to_le_bytes).collect();
    // The last letter is cut in two.
    saved.pop();
    fs::write(&input, saved).unwrap();
    let publish = ["publish", "text", "--lines", "--file"];
    let (code, text) = dev.refused(&[&publish, &[input.to_str().unwrap()][..]].concat());
    assert!(code == 5 && text.contains("line 3: UTF-16"), "{text}");
    assert!(
        text.contains("--whole-lines") && text.contains("--skip 2"),
        "{text}"
    );
    let received = dev.json(&["receive", "text", "-n", "3", "--ack"]);
    let bodies: Vec<&str> = received
        .iter()
        .map(|message| message["body"].as_str().unwrap())
        .collect();
    assert_eq!(bodies, ["één", "twee"]);
}

fn a_full_queue_leaves_word_how_to_go_on(dev: &Dev, folder: &Path) {
    let input = folder.join("bounded");
    fs::write(&input, "1\n2\n3\n4\n").unwrap();
    let file = input.to_str().unwrap();
    let queue = "bounded";
    dev.ok(&["queue", "create", queue, "--max-messages", "2"]);
    let publish = ["publish", queue, "--lines", "--file", file];
    // Also after a stall there is time for the queue to refuse.
    let (code, text) = dev.refused(&[&publish[..], &["--timeout", "4s"]].concat());
    // Another code would say that nothing was done.
    assert!(code == 1 && text.contains("QUEUE_FULL"), "{text}");
    assert!(
        text.contains("run the same command with --skip 2\n"),
        "{text}"
    );
    let bodies = || {
        let received = dev.json(&["receive", queue, "-n", "4", "--ack"]);
        let bodies = received.iter().map(|message| message["body"].clone());
        bodies.collect::<Vec<_>>()
    };
    assert_eq!(bodies(), ["1", "2"]);
    let rest = dev.json(&[&publish[..], &["--skip", "2"]].concat());
    assert_eq!(rest[0]["stored"], 2);
    assert_eq!(bodies(), ["3", "4"]);

    // At a terminal, the user sees why publishing has stalled.
    let patient = [&publish[..], &["--timeout", "3s"]].concat();
    let line = format!("{PROGRAM} {}", patient.join(" "));
    let mut shell = Command::new("sh");
    shell
        .args(["-c", "script -qec \"stty cols 100; $line\" /dev/null"])
        .env("line", line)
        .env("TERM", "xterm")
        .env("TICKETRAIL_ENDPOINTS", &dev.endpoints)
        .stdin(Stdio::null());
    let seen = String::from_utf8(shell.output().unwrap().stdout).unwrap();
    assert!(
        seen.contains("waiting, because the queue is full"),
        "{seen}"
    );
}

fn a_signal_leaves_word_how_to_go_on(dev: &Dev) {
    dev.ok(&["queue", "create", "typed"]);
    let publish = ["publish", "typed", "--lines", "--idempotent", "typist", "-"];
    let mut publishing = dev
        .command(&publish)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let mut input = publishing.stdin.take().unwrap();
    input.write_all(b"one\ntwo\nthr").unwrap();
    let deadline = Instant::now() + Duration::from_secs(40);
    while dev.json(&["queue", "show", "typed"])[0]["stats"]["ready"] != 2 {
        assert!(Instant::now() < deadline, "what is typed is not stored");
    }
    let id = publishing.id().to_string();
    crate::dev::signal("-INT", &id);
    let output = publishing.wait_with_output().unwrap();
    // Shells say 130.
    assert_eq!(output.status.signal(), Some(2));
    let text = String::from_utf8(output.stderr).unwrap();
    assert!(
        text.contains("stopped behind line 2 of standard input"),
        "{text}"
    );
    assert!(text.contains("run the same command again"), "{text}");
}
