//! What scripts and their operators rely on: a command inside a command, exit codes, errors as JSON, and who did what.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::{Value, json};

use crate::dev::{Dev, PROGRAM, base_port};
use crate::queues::says;

#[test]
fn scripts_and_their_operators_are_told_what_they_need() {
    let folder = tempfile::tempdir().unwrap();
    let port = base_port();
    let dev = Dev::with_nodes(folder.path(), port, 1);
    says(&dev, "namespace create shop");
    a_command_answers_where_its_parent_works(&dev);
    an_outer_message_tells_an_inner_command_nothing(&dev);
    a_queue_that_is_only_in_default_is_named(&dev);
    who_may_lose_a_rejected_message_is_told(&dev);
    a_signal_before_the_count_is_no_success(&dev);
    errors_are_json_on_the_standard_error(&dev);
    a_routing_key_has_both_its_names(&dev, folder.path());
    an_exclusive_queue_ends_with_its_consumer(&dev);
    the_active_consumer_is_named(&dev);
    the_list_of_clients_points_out_a_misspelt_queue(&dev);
    it_is_told_who_publishes_to_what(&dev);
    the_queues_are_counted_by_the_call_that_lists_them(&dev, port + 200);
    the_log_says_who_removed_messages(&dev, folder.path());
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// A verb that runs until it is dropped.
struct Running(Child);

impl Running {
    fn start(dev: &Dev, line: &str) -> Self {
        let mut command = dev.command(&words(line));
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        Self(command.spawn().unwrap())
    }

    fn terminate(&mut self) -> std::process::ExitStatus {
        let pid = self.0.id().try_into().unwrap();
        // SAFETY: it touches no memory, and the process is a child that nobody has waited for.
        assert_eq!(unsafe { libc::kill(pid, libc::SIGTERM) }, 0);
        self.0.wait().unwrap()
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn first_line(from: Option<&mut impl Read>) -> String {
    BufReader::new(from.unwrap())
        .lines()
        .next()
        .unwrap()
        .unwrap()
}

/// Polls until `look` returns a value.
pub(crate) fn until<T>(what: &str, mut look: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + Duration::from_secs(40);
    loop {
        if let Some(found) = look() {
            return found;
        }
        assert!(Instant::now() < deadline, "waited for {what}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Output and standard error of a command for one message in `shop`. Only options say where the cluster is; `$t` is the program.
fn work(dev: &Dev, queue: &str, command: &str) -> (String, String) {
    let mut consume = Command::new(PROGRAM);
    consume
        .args(["--endpoints", &dev.endpoints, "--namespace", "shop"])
        .args(["consume", queue, "--count", "1", "--exec", command])
        // Where the options are not passed on, the command is refused before it connects to anything.
        .env("TICKETRAIL_ENDPOINTS", "none")
        .env("t", PROGRAM);
    let output = consume.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let text = |bytes| String::from_utf8(bytes).unwrap();
    (text(output.stdout), text(output.stderr))
}

fn a_command_answers_where_its_parent_works(dev: &Dev) {
    says(dev, "queue create answers");
    says(dev, "--namespace shop queue create answers");
    says(dev, "--namespace shop queue create questions");
    says(
        dev,
        "--namespace shop publish questions ping --reply-to answers --correlation-id=-x --content-type text/plain",
    );
    let answer = r#"$t publish --correlation-id "$TICKETRAIL_CORRELATION_ID" --content-type "$TICKETRAIL_CONTENT_TYPE" -- "$TICKETRAIL_REPLY_TO""#;
    work(dev, "questions", answer);
    assert!(dev.json(&words("receive answers")).is_empty());
    let answer = &dev.json(&words("--namespace shop receive answers --ack"))[0];
    let found = ["body", "correlation_id", "content_type", "reply_to"].map(|name| &answer[name]);
    assert_eq!(json!(found), json!(["ping", "-x", "text/plain", null]));
}

fn an_outer_message_tells_an_inner_command_nothing(dev: &Dev) {
    says(
        dev,
        "--namespace shop publish questions x --reply-to outer --correlation-id outer --content-type outer -H of=outer",
    );
    says(dev, "--namespace shop publish answers x -H own=inner");
    let (seen, _) = work(
        dev,
        "questions",
        "$t consume answers --count 1 --exec 'env | grep ^TICKETRAIL_'",
    );
    assert!(
        seen.contains("TICKETRAIL_HEADER_OWN=inner\n") && seen.contains("TICKETRAIL_REPLY_TO=\n"),
        "{seen}"
    );
    assert!(
        !seen.contains("=outer") && !seen.contains("=questions"),
        "{seen}"
    );
}

fn a_queue_that_is_only_in_default_is_named(dev: &Dev) {
    says(dev, "queue create results");
    says(dev, "exchange create events --type fanout");
    says(dev, "--namespace shop publish questions x");
    let tries = "$t publish results x; $t publish results --lines; $t receive results; $t publish --exchange events key x; \
                 $t publish results x --namespace default";
    let (printed, said) = work(dev, "questions", tries);
    assert_eq!(
        said.matches("`default` has a queue `results`").count(),
        3,
        "{said}"
    );
    assert!(
        said.contains("`default` has an exchange `events`") && said.contains("inherits"),
        "{said}"
    );
    assert!(printed.ends_with("stored in `results`\n"), "{printed}");
}

fn who_may_lose_a_rejected_message_is_told(dev: &Dev) {
    for (line, is_told) in [
        ("queue create careless", true),
        ("queue create careless", false),
        ("queue create parking --on-reject park", false),
        ("queue create careful --dead-letter careless", false),
        ("queue update careful --no-dead-letter", true),
    ] {
        let (code, said) = dev.refused(&words(line));
        assert_eq!(
            (code, said.contains("rejected messages are dropped")),
            (0, is_told),
            "{line}: {said}"
        );
    }
    let id = &dev.json(&words("--namespace shop publish questions x"))[0]["message_id"];
    let (_, said) = work(dev, "questions", "exit 65");
    assert!(
        said.starts_with(&format!("message {id}, ")) && said.contains("dropped"),
        "{said}"
    );
}

fn a_signal_before_the_count_is_no_success(dev: &Dev) {
    for (number, how) in ["--raw", "--ack", "--exec wc"].into_iter().enumerate() {
        says(dev, &format!("queue create few-{number}"));
        says(dev, &format!("publish few-{number} x"));
        let mut consume = Running::start(dev, &format!("consume few-{number} --count 5 {how}"));
        first_line(consume.0.stdout.as_mut());
        assert_eq!(consume.terminate().signal(), Some(libc::SIGTERM), "{how}");
        let said = std::io::read_to_string(consume.0.stderr.take().unwrap()).unwrap();
        assert!(said.ends_with("stopped after 1 of 5 messages\n"), "{said}");
    }
}

fn errors_are_json_on_the_standard_error(dev: &Dev) {
    for (line, reason, code, told) in [
        (
            "-o json queue show result",
            "QUEUE_NOT_FOUND",
            1,
            "did you mean",
        ),
        (
            "publish results --file /no/such/file --output=json",
            "LOCAL",
            5,
            "/no/such/file",
        ),
        ("publish results x --skip 1 -ojson", "USAGE", 2, "--skip"),
        ("queue show --output json", "USAGE", 2, "<NAME>"),
    ] {
        let output = dev.run(&words(line));
        assert_eq!((output.status.code(), output.stdout.len()), (Some(code), 0));
        let said: Value = serde_json::from_slice(&output.stderr).unwrap();
        let error = &said["error"];
        assert!(
            error["reason"] == reason && error["exit_code"] == code,
            "{said}"
        );
        assert!(said.to_string().contains(told), "{said}");
    }
}

fn a_routing_key_has_both_its_names(dev: &Dev, folder: &Path) {
    says(dev, "exchange create keyed --type direct");
    says(dev, "binding create keyed results --routing-key a");
    let file = folder.join("keys.toml");
    let binding =
        |key: &str| format!("[[bindings]]\nexchange = 'keyed'\nqueue = 'results'\n{key}\n");
    std::fs::write(&file, binding("routing_key = 'b'") + &binding("key = 'c'")).unwrap();
    dev.ok(&["topology", "apply", file.to_str().unwrap()]);
    let bindings = dev.json(&words("binding list --exchange keyed"));
    let keys: Vec<_> = bindings.iter().map(|one| &one["routing_key"]).collect();
    assert_eq!(keys, ["a", "b", "c"]);
}

fn an_exclusive_queue_ends_with_its_consumer(dev: &Dev) {
    let (code, said) = dev.refused(&words("consume results --exclusive"));
    assert!(
        code == 1 && said.contains("--single-active-consumer"),
        "{said}"
    );
    let mut consume = Running::start(dev, "-o json consume --exclusive --count 1");
    let told: Value = serde_json::from_str(&first_line(consume.0.stderr.as_mut())).unwrap();
    let queue = told["queue"].as_str().unwrap();
    dev.ok(&["binding", "create", "events", queue]);
    says(dev, "publish --exchange events key news");
    assert!(first_line(consume.0.stdout.as_mut()).contains("news"));
    assert!(consume.0.wait().unwrap().success());
    until("the queue's end", || {
        (dev.refused(&["queue", "show", queue]).0 == 1).then_some(())
    });
}

fn the_active_consumer_is_named(dev: &Dev) {
    says(dev, "queue create ordered --single-active-consumer");
    let queue = || dev.json(&words("queue show ordered")).remove(0);
    let active = || Some(queue()["active_consumer"].clone()).filter(|active| !active.is_null());
    assert_eq!(active(), None);
    let mut first = Running::start(dev, "consume ordered --ack");
    let was = until("an active consumer", active);
    let _second = Running::start(dev, "consume ordered --ack");
    until("the second one", || {
        (queue()["stats"]["consumers"] == 2).then_some(())
    });
    let address = was["client"].as_str().unwrap();
    assert!(says(dev, "queue show ordered").contains(address));
    let clients = says(dev, "cluster clients --queue ordered");
    let role = |role| clients.lines().find(|line| line.ends_with(role));
    assert!(
        role("ordered (active)").is_some_and(|line| line.contains(address)),
        "{clients}"
    );
    assert!(role("ordered (stands by)").is_some(), "{clients}");
    // Without --count a signal is the usual end.
    assert!(first.terminate().success());
    until("the other one", || active().filter(|active| *active != was));
}

fn the_list_of_clients_points_out_a_misspelt_queue(dev: &Dev) {
    let remarks = |queue: &str| {
        let output = dev.run(&["cluster", "clients", "--queue", queue]);
        assert!(output.status.success());
        String::from_utf8(output.stderr).unwrap()
    };
    let said = remarks("orderd");
    assert!(said.contains("queue `orderd` not found"), "{said}");
    assert!(said.contains("did you mean `ordered`?"), "{said}");
    says(dev, "--namespace shop queue create unused");
    assert!(!remarks("unused").contains("not found"));
}

fn it_is_told_who_publishes_to_what(dev: &Dev) {
    let mut publish = Running::start(dev, "--namespace shop publish answers --lines -");
    publish
        .0
        .stdin
        .as_mut()
        .unwrap()
        .write_all(b"a\nb\n")
        .unwrap();
    until("two messages of a producer", || {
        let clients = dev.json(&words("cluster clients --publishes-to answers"));
        (clients.first()?["destinations"][0]["messages"] == 2).then_some(())
    });
    let clients = says(dev, "cluster clients");
    assert!(clients.contains("answers in shop (2 sent)"), "{clients}");
    assert!(
        dev.json(&words("cluster clients --publishes-to questions"))
            .is_empty()
    );
}

fn the_queues_are_counted_by_the_call_that_lists_them(dev: &Dev, metrics_port: u16) {
    let single_calls = || {
        let mut stream = TcpStream::connect(("127.0.0.1", metrics_port)).unwrap();
        stream.write_all(b"GET /metrics HTTP/1.0\r\n\r\n").unwrap();
        let metrics = std::io::read_to_string(stream).unwrap();
        let lines = metrics
            .lines()
            .filter(|line| line.starts_with("ticketrail_calls_total"));
        let lines = lines.filter(|line| line.contains("GetQueueStats"));
        lines
            .map(|line| line.rsplit(' ').next().unwrap().parse::<f64>().unwrap())
            .sum::<f64>()
    };
    let before = single_calls();
    let queues = dev.json(&words("queue list"));
    assert!(queues.iter().all(|queue| queue["stats"]["ready"].is_u64()));
    // The console of `dev` may ask meanwhile, but not for each queue.
    assert!(before > 0.0 && single_calls() - before < queues.len() as f64);
}

fn the_log_says_who_removed_messages(dev: &Dev, folder: &Path) {
    let empty = folder.join("one.toml");
    std::fs::write(&empty, "[exchanges.last]\ntype = 'fanout'\n").unwrap();
    says(dev, "namespace create doomed");
    let doomed = |line: &str| dev.json(&words(&format!("--namespace doomed {line}")));
    doomed("queue create a --on-reject park");
    doomed("queue create b");
    let id = &doomed("publish a x --delay 1h")[0]["message_id"];
    doomed(&format!("cancel {id}"));
    for _ in 0..3 {
        doomed("publish a x");
    }
    dev.ok(&[
        "--namespace",
        "doomed",
        "consume",
        "a",
        "-n",
        "1",
        "--exec",
        "exit 65",
    ]);
    doomed("dead delete a --yes");
    doomed("queue purge a");
    doomed("publish a x");
    assert_eq!(
        dev.refused(&words("--namespace doomed queue delete a")).0,
        1
    );
    doomed("queue delete a --force");
    doomed(&format!(
        "topology apply {} --delete-others --yes",
        empty.display()
    ));
    doomed("exchange delete last");
    says(dev, "namespace delete doomed");
    let log = until("the last lines", || {
        let log = std::fs::read_to_string(folder.join("node-1.log")).unwrap();
        (log.contains("deleted a namespace") && log.contains("a job deleted")).then_some(log)
    });
    for (did, fields) in [
        (
            "a client cancelled delayed messages",
            "messages=1 client=127.0.0.1:",
        ),
        (
            "a client started to delete dead letters",
            "name=a job=1 client=127.0.0.1:",
        ),
        ("a job deleted dead letters", "name=a messages=1 job=1"),
        (
            "a client purged a queue",
            "name=a messages=2 client=127.0.0.1:",
        ),
        (
            "a client deleted a queue",
            "name=a messages=1 client=127.0.0.1:",
        ),
        (
            "a client deleted what its topology",
            "name=queue b messages=0 client=",
        ),
        ("a client deleted an exchange", "name=last client="),
        ("a client deleted a namespace", "namespace=doomed client="),
    ] {
        let lines = log
            .lines()
            .filter(|line| line.contains(did) && line.contains("doomed"));
        let lines: Vec<_> = lines.map(|line| line.replace('"', "")).collect();
        assert!(
            lines.len() == 1 && lines[0].contains(fields),
            "{did}: {log}"
        );
    }
}
