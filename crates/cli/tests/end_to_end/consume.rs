//! `ticketrail consume`: no message is lost to a look at it, a reader that goes, a command that hangs, or a signal.

use std::io::{BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;
use tempfile::TempDir;

use crate::dev::{Dev, PROGRAM, base_port};

#[test]
fn no_message_is_lost_to_whoever_consumes_it() {
    let place = Fixture::new();
    a_look_gives_back_what_it_showed(&place);
    who_reads_one_message_costs_one(&place);
    what_nobody_took_is_not_acknowledged(&place);
    who_reads_after_the_end_gets_all_of_it(&place);
    who_stops_reading_keeps_nothing_from_others(&place);
    commands_that_write_to_nobody_fail_no_message(&place);
    idle_is_not_who_works(&place);
    a_signal_lets_the_command_end_that_runs(&place, "stopped", &[libc::SIGINT]);
    // Both the shell and the kernel send SIGHUP when a terminal closes.
    let hangups = [libc::SIGHUP; 2];
    a_signal_lets_the_command_end_that_runs(&place, "hung-up", &hangups);
    signals_at_the_same_time_are_one(&place);
    a_second_signal_ends_all_at_once(&place);
    a_command_that_hangs_is_ended_with_all_that_it_started(&place);
    commands_that_fail_in_a_row_are_slowed_down(&place);
    who_ends_when_nothing_comes_says_what_is_still_to_come(&place);
    what_is_given_back_comes_when_it_should(&place);
    the_last_failure_says_where_the_message_is(&place);
    so_does_whoever_settles_it(&place);
}

/// A cluster, and a folder for what its commands leave behind.
struct Fixture {
    dev: Dev,
    folder: TempDir,
}

impl Fixture {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let dev = Dev::start(&folder.path().join("dev"), base_port());
        Self { dev, folder }
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Creates a queue with `messages` messages: `1`, `2` and so on.
    fn queue(&self, name: &str, settings: &[&str], messages: u32) {
        self.dev
            .ok(&[&["queue", "create", name], settings].concat());
        let input = self.file(name);
        let lines: String = (1..=messages).map(|n| format!("{n}\n")).collect();
        std::fs::write(&input, lines).unwrap();
        self.dev
            .ok(&["publish", name, "--lines", "--file", text(&input)]);
    }

    fn acknowledged(&self, queue: &str) -> Value {
        self.dev.json(&["queue", "show", queue])[0]["stats"]["acknowledged"].clone()
    }

    /// Asserts that the queue has `messages` messages, all ready and with no delivery counted.
    fn is_untouched(&self, queue: &str, messages: usize) {
        let left = self.dev.json(&["queue", "peek", queue, "-n", "1000"]);
        let untouched =
            |message: &Value| message["state"] == "ready" && message["delivery_count"] == 0;
        assert!(left.iter().all(untouched), "{queue}: {left:#?}");
        assert_eq!(left.len(), messages, "{queue}");
    }

    /// Exit code, output and standard error of a line for the shell, in which `$t` is the program.
    fn shell(&self, line: &str) -> (i32, String, String) {
        let mut shell = Command::new("sh");
        shell
            .args(["-c", line])
            .env("t", PROGRAM)
            .env("TICKETRAIL_ENDPOINTS", &self.dev.endpoints)
            .stdin(Stdio::null());
        let output = shell.output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        let code = output.status.code().unwrap();
        (code, text(output.stdout), text(output.stderr))
    }

    /// Standard output and standard error of a verb that must succeed.
    fn says(&self, args: &[&str]) -> (String, String) {
        let output = self.dev.run(args);
        let text = |bytes| String::from_utf8(bytes).unwrap();
        let (printed, said) = (text(output.stdout), text(output.stderr));
        assert!(output.status.success(), "{args:?}: {said}");
        (printed, said)
    }
}

fn text(path: &Path) -> &str {
    path.to_str().unwrap()
}

/// Polls until the condition holds.
fn until(what: &str, mut is_so: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(30);
    while !is_so() {
        assert!(Instant::now() < deadline, "waited for {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Whether the process whose pid is in this file is running.
fn is_running(file: &Path) -> bool {
    let pid = std::fs::read_to_string(file).unwrap();
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", pid.trim()));
    // A process that has exited may still be a zombie.
    stat.is_ok_and(|stat| !stat.contains(") Z "))
}

/// `ticketrail consume` with a command that goes on until a file is there.
struct Consuming {
    process: Child,
    /// The file with the command's pid.
    command: PathBuf,
    may_end: PathBuf,
}

impl Consuming {
    fn start(place: &Fixture, queue: &str) -> Self {
        let command = place.file(&format!("{queue}.pid"));
        let may_end = place.file(&format!("{queue}.end"));
        let exec = format!(
            "echo $$ >{0}.new; mv {0}.new {0}; until [ -e {1} ]; do sleep 0.05; done",
            text(&command),
            text(&may_end)
        );
        let mut consume = Command::new(PROGRAM);
        consume
            .args(["consume", queue, "--prefetch", "3", "--exec", &exec])
            .env("TICKETRAIL_ENDPOINTS", &place.dev.endpoints)
            .stderr(Stdio::piped())
            .process_group(0);
        // SAFETY: it touches no memory. The test runner may ignore that signal.
        unsafe {
            consume.pre_exec(|| {
                libc::signal(libc::SIGHUP, libc::SIG_DFL);
                Ok(())
            });
        }
        let consuming = Self {
            process: consume.spawn().unwrap(),
            command,
            may_end,
        };
        until("the command", || consuming.command.exists());
        consuming
    }

    /// Sends a signal to all processes of its group, as Ctrl-C in a terminal does.
    fn signal(&self, signal: libc::c_int) {
        let group = libc::pid_t::try_from(self.process.id()).unwrap();
        // SAFETY: it touches no memory, and the group is that of a child that was not waited for.
        assert_eq!(unsafe { libc::kill(-group, signal) }, 0);
    }

    /// The next line of its standard error.
    fn says(&mut self) -> String {
        let mut line = String::new();
        let stderr = self.process.stderr.as_mut().unwrap();
        BufReader::new(stderr).read_line(&mut line).unwrap();
        line
    }
}

impl Drop for Consuming {
    fn drop(&mut self) {
        // Where a test failed, the command ends, too.
        let _ = std::fs::write(&self.may_end, "");
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

fn a_look_gives_back_what_it_showed(place: &Fixture) {
    let queue = "looked-at";
    // The lease is extended every second, which leaves two for a process that stalls.
    place.queue(queue, &["--lease", "3s"], 25);
    // Longer than a lease.
    let look = format!("consume {queue} --raw --hold 5s");
    let line = format!("script -qec 'stty rows 12 cols 80; $t {look}' /dev/null");
    let (_, seen, _) = place.shell(&line);
    place.is_untouched(queue, 25);
    let expected = "\n9\r\n10\r\n10 of 25 messages shown, not removed";
    assert!(seen.contains(expected), "{seen}");
    let released = format!("10 messages released to `{queue}`");
    assert!(seen.contains(&released), "{seen}");

    // Without a terminal, the user may want all messages.
    let (code, printed, said) = place.shell(&format!("$t {look}"));
    place.is_untouched(queue, 25);
    assert_eq!((code, printed.lines().count()), (0, 25), "{printed}{said}");
    assert!(said.contains("25 messages shown, not removed"), "{said}");

    let (code, printed, said) = place.shell(&format!("$t consume {queue} --raw -n 3"));
    place.is_untouched(queue, 25);
    assert_eq!((code, &*printed, &*said), (0, "1\n2\n3\n", ""));
}

fn who_reads_one_message_costs_one(place: &Fixture) {
    place.queue("read-once", &[], 50);
    let (_, printed, said) = place.shell("$t consume read-once --ack --raw | head -1");
    assert_eq!(printed, "1\n");
    assert!(said.starts_with("1 message acknowledged, "), "{said}");
    assert_eq!(place.acknowledged("read-once"), 1);
    place.is_untouched("read-once", 49);

    let (_, printed, said) = place.shell("$t receive read-once -n 9 --ack --raw | head -1");
    assert_eq!(printed, "2\n");
    assert_eq!(said, "1 message acknowledged, 8 released\n");
    place.is_untouched("read-once", 48);

    let (_, printed, said) = place.shell("$t consume read-once --ack --raw -n 48 | tail -1");
    assert_eq!(printed, "50\n");
    assert_eq!(said, "48 messages acknowledged\n");
    assert_eq!(place.acknowledged("read-once"), 50);
}

fn what_nobody_took_is_not_acknowledged(place: &Fixture) {
    place.queue("unread", &[], 9);
    // All output fits into the pipe, which is never read.
    let (_, _, said) = place.shell("$t consume unread --ack | sleep 0.3");
    assert!(said.starts_with("0 messages acknowledged, "), "{said}");
    for verb in ["consume", "receive"] {
        let (code, _, said) = place.shell(&format!("$t {verb} unread --ack >/dev/full"));
        assert!(code == 5 && said.contains("No space left"), "{said}");
        assert!(said.starts_with("0 messages acknowledged, "), "{said}");
    }
    place.is_untouched("unread", 9);
}

fn who_reads_after_the_end_gets_all_of_it(place: &Fixture) {
    place.queue("read-late", &[], 4);
    for (verb, expected) in [("consume", "1\n2\n"), ("receive", "3\n4\n")] {
        let mut command = place
            .dev
            .command(&[verb, "read-late", "-n", "2", "--ack", "--raw"]);
        command.stdout(Stdio::piped()).stderr(Stdio::null());
        let mut process = command.spawn().unwrap();
        assert!(process.wait().unwrap().success(), "{verb}");
        let printed = std::io::read_to_string(process.stdout.unwrap());
        assert_eq!(printed.unwrap(), expected);
    }
    assert_eq!(place.acknowledged("read-late"), 4);
}

fn who_stops_reading_keeps_nothing_from_others(place: &Fixture) {
    place
        .dev
        .ok(&["queue", "create", "unread-yet", "--lease", "1s"]);
    // None of these messages fits into a pipe.
    let lines = format!("{}\n", "x".repeat(100_000)).repeat(3);
    let input = place.file("long");
    std::fs::write(&input, &lines).unwrap();
    let publish = ["publish", "unread-yet", "--lines", "--file", text(&input)];
    place.dev.ok(&publish);
    let consume = ["consume", "unread-yet", "-n", "3", "--ack", "--raw"];
    let mut command = place.dev.command(&consume);
    command.stdout(Stdio::piped()).stderr(Stdio::null());
    let mut process = command.spawn().unwrap();
    let stats = || place.dev.json(&["queue", "show", "unread-yet"])[0]["stats"].clone();
    until("the others to be back", || stats()["ready"] == 2);
    // The reader resumes.
    let printed = std::io::read_to_string(process.stdout.take().unwrap());
    assert!(printed.unwrap() == lines, "all of them, once");
    assert!(process.wait().unwrap().success());
    assert_eq!(stats()["acknowledged"], 3);
}

fn commands_that_write_to_nobody_fail_no_message(place: &Fixture) {
    place.queue("piped", &[], 9);
    // Two at a time: the reader is gone when the second one writes, and when the third would begin.
    let gone = place.file("piped.gone");
    let gone = text(&gone);
    let in_turn =
        format!("for _ in $(seq 600); do [ $n = 1 ] || [ -e {gone} ] && break; sleep 0.05; done");
    let exec = format!("read -r n; sleep 0.$((n * 3)); {in_turn}; echo $n");
    let consume = format!("$t consume piped --jobs 2 --exec '{exec}'");
    let (_, printed, said) = place.shell(&format!("{consume} | (head -1; exec <&-; : >{gone})"));
    assert_eq!(printed, "1\n");
    assert!(
        said.starts_with("stopped: the reader closed the output"),
        "{said}"
    );
    assert_eq!(place.acknowledged("piped"), 1);
    place.is_untouched("piped", 8);
}

fn idle_is_not_who_works(place: &Fixture) {
    place.queue("slow", &[], 2);
    // Only the first job is longer than the idle time.
    let exec = "if grep -q 1; then sleep 3.2; fi";
    place.says(&["consume", "slow", "--idle", "3s", "--exec", exec]);
    assert_eq!(place.acknowledged("slow"), 2);
}

fn a_signal_lets_the_command_end_that_runs(place: &Fixture, queue: &str, signals: &[libc::c_int]) {
    place.queue(queue, &[], 3);
    let mut consuming = Consuming::start(place, queue);
    consuming.signal(signals[0]);
    let said = consuming.says();
    assert!(said.starts_with("stopping: 1 command may finish"), "{said}");
    // The messages that were not started are already released.
    let ready = || place.dev.json(&["queue", "show", queue])[0]["stats"]["ready"].clone();
    until("the others to be back", || ready() == 2);
    for signal in &signals[1..] {
        consuming.signal(*signal);
    }
    assert!(is_running(&consuming.command));
    std::fs::write(&consuming.may_end, "").unwrap();
    assert!(consuming.process.wait().unwrap().success());
    assert_eq!(place.acknowledged(queue), 1);
    place.is_untouched(queue, 2);
}

/// `timeout` sends one signal to its command and one to the group.
fn signals_at_the_same_time_are_one(place: &Fixture) {
    place.queue("timed-out", &[], 1);
    let mut consuming = Consuming::start(place, "timed-out");
    consuming.signal(libc::SIGTERM);
    consuming.signal(libc::SIGINT);
    assert!(consuming.says().starts_with("stopping: "));
    std::fs::write(&consuming.may_end, "").unwrap();
    assert!(consuming.process.wait().unwrap().success());
    assert_eq!(place.acknowledged("timed-out"), 1);
}

fn a_second_signal_ends_all_at_once(place: &Fixture) {
    place.queue("killed", &[], 1);
    let mut consuming = Consuming::start(place, "killed");
    consuming.signal(libc::SIGTERM);
    assert!(consuming.says().starts_with("stopping: "));
    until("the end of the process", || {
        consuming.signal(libc::SIGTERM);
        consuming.process.try_wait().unwrap().is_some()
    });
    assert_eq!(consuming.process.wait().unwrap().code(), Some(5));
    until("the end of the command", || !is_running(&consuming.command));
    assert_eq!(place.acknowledged("killed"), 0);
}

fn a_command_that_hangs_is_ended_with_all_that_it_started(place: &Fixture) {
    place.queue("hangs", &[], 1);
    let started = place.file("hangs.pid");
    let exec = format!("sleep 1000 & echo $! >{}; wait", text(&started));
    let hangs = ["consume", "hangs", "-n", "1", "--job-timeout", "1s"];
    let (_, said) = place.says(&[&hangs[..], &["--exec", &exec]].concat());
    let told = "delivery 1: the command did not end within 1s (--job-timeout); will be retried\n";
    assert!(said.ends_with(told), "{said}");
    assert!(!is_running(&started));
    let message = &place.dev.json(&["queue", "peek", "hangs"])[0];
    assert_eq!(message["delivery_count"], 1, "{message}");
}

fn commands_that_fail_in_a_row_are_slowed_down(place: &Fixture) {
    // Each of them fails once.
    let settings = [
        "--retry-backoff",
        "1m",
        "--retry-backoff-first-at-once=false",
    ];
    place.queue("broken", &settings, 4);
    let began = Instant::now();
    let (_, said) = place.says(&["consume", "broken", "-n", "4", "--exec", "false"]);
    assert_eq!(
        said.matches("the command ended with 1").count(),
        4,
        "{said}"
    );
    let told = "3 messages in a row failed: the next one waits 1s";
    assert_eq!(said.matches(told).count(), 1, "{said}");
    assert!(began.elapsed() >= Duration::from_secs(1));
}

fn who_ends_when_nothing_comes_says_what_is_still_to_come(place: &Fixture) {
    let settings = [
        "--retry-backoff",
        "1m",
        "--retry-backoff-first-at-once=false",
    ];
    place.queue("delayed", &settings, 2);
    let (_, said) = place.says(&["consume", "delayed", "--idle", "3s", "--exec", "false"]);
    let failed = said.matches("the command ended with 1").count();
    assert_eq!(failed, 2, "{said}");
    let told = "2 messages of `delayed` will be ready after a while\n";
    assert!(said.ends_with(told), "{said}");
}

fn what_is_given_back_comes_when_it_should(place: &Fixture) {
    // The second command fails, and the others say "not now".
    place.queue("busy", &[], 3);
    let exec = "grep -q 2 && exit 1; exit 75";
    let consume = ["consume", "busy", "-n", "3", "--exec", exec];
    let delays = ["--retry-after", "1h", "--not-now", "2h"];
    let (_, said) = place.says(&[&consume[..], &delays].concat());
    assert_eq!(
        said.matches("the command says not now").count(),
        2,
        "{said}"
    );
    let left = place.dev.json(&["queue", "peek", "busy"]);
    let left = left.iter().map(|message| {
        let seconds = message["time_remaining_seconds"].as_f64().unwrap();
        assert_eq!(message["state"], "delayed");
        (message["delivery_count"].clone(), seconds > 3_600.0)
    });
    let expected = [(0, true), (1, false), (0, true)];
    let expected = expected.map(|(count, is_later)| (Value::from(count), is_later));
    assert_eq!(left.collect::<Vec<_>>(), expected);

    place.queue("freed", &[], 1);
    let received = &place.dev.json(&["receive", "freed"])[0];
    let receipt = received["receipt"].as_str().unwrap();
    place.says(&["settle", "freed", receipt, "--release", "--delay", "1h"]);
    let message = &place.dev.json(&["queue", "peek", "freed"])[0];
    let found = (&message["state"], &message["delivery_count"]);
    assert_eq!(found, (&"delayed".into(), &0.into()));
}

fn the_last_failure_says_where_the_message_is(place: &Fixture) {
    place.dev.ok(&["queue", "create", "dead"]);
    let settings = ["--max-deliveries", "2", "--dead-letter", "dead"];
    place.queue("doomed", &settings, 1);
    let (_, said) = place.says(&["consume", "doomed", "-n", "2", "--exec", "exit 3"]);
    let told: Vec<_> = said
        .lines()
        .filter_map(|line| line.split_once("; "))
        .collect();
    assert_eq!(told.len(), 2, "{said}");
    assert_eq!(
        (told[0].1, told[1].1),
        ("will be retried", "failed permanently: now in `dead`")
    );
    place.queue("hopeless", &["--dead-letter", "dead"], 1);
    let (_, said) = place.says(&["consume", "hopeless", "-n", "1", "--exec", "exit 65"]);
    assert!(said.ends_with("; rejected: now in `dead`\n"), "{said}");
    place.is_untouched("dead", 2);
}

fn so_does_whoever_settles_it(place: &Fixture) {
    let settled = |queue: &str, how: &str| {
        let received = &place.dev.json(&["receive", queue])[0];
        let receipt = received["receipt"].as_str().unwrap();
        place.says(&["settle", queue, receipt, how]).1
    };
    place.queue("again", &["--max-deliveries", "2"], 1);
    assert_eq!(settled("again", "--nack"), "");
    let kept = "parked in `again` until you decide: ticketrail dead list again";
    assert_eq!(
        settled("again", "--nack"),
        format!("1 message failed permanently: {kept}\n")
    );
    let parked = place
        .dev
        .json(&["queue", "peek", "again", "--state", "parked"]);
    assert_eq!(parked.len(), 1);

    place.queue("early", &["--dead-letter", "later"], 1);
    let kept = "parked in `early` until there is a queue `later`";
    assert_eq!(
        settled("early", "--reject"),
        format!("1 message rejected: {kept}\n")
    );
    place.queue("lossy", &[], 1);
    let gone = "dropped, as `lossy` has no dead-letter queue";
    assert_eq!(
        settled("lossy", "--reject"),
        format!("1 message rejected: {gone}\n")
    );
}
