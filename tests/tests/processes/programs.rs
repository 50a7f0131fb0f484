//! Programs as teams write them, made with the clients, while one node after the other freezes and dies: each order is
//! sent once, each row stored once, each question answered, no dead letter lost, and no long job begun again.
//!
//! What each program does is told in `examples/README.md`. It is the same in every language.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use tempfile::TempDir;
use ticketrail_proto::v1::{ListQueuesRequest, QueueStats, SettleKind};
use ticketrail_tests::cluster::checks::{agreed, conserved};
use ticketrail_tests::cluster::consumer::settle;
use ticketrail_tests::cluster::producer::item;
use ticketrail_tests::cluster::{Cluster, secs, until, users, within};
use tokio::process::Command as AsyncCommand;

use crate::examples::{Example, addresses, built_in_go, prepared};
use crate::python;

/// What there is when nobody asks anything.
const QUEUES: [&str; 6] = ["films", "mail", "mail.dead", "orders", "questions", "rows"];
/// So many orders come with each round.
const ORDERS: usize = 20;
/// And so many at once, while who sends them is killed.
const ORDERS_MANY: usize = 3_000;
const QUESTIONS: usize = 20;
const LETTERS: usize = 3_000;
/// Of these so many were rejected, and stay dead.
const REJECTED: usize = 30;
const FILMS: usize = 6;
const FILM_LEASE: Duration = secs(12);
/// Longer than the lease, so that it must be renewed, by way of another node if need be.
const FILM_MS: usize = 16_000;
/// What `convert` does, with asyncio.
const CONVERT_ASYNC: &str = "convert_async";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python"]
async fn programs_in_python_go_on_without_frozen_and_dead_nodes() {
    let python = prepared("the programs in python", python::prepare).await;
    // They leave a frozen node after 3 to 5 s, and then do a whole round, or two.
    let program = |name: &str| match name {
        CONVERT_ASYNC => python::helper(&python, name),
        _ => python::example(&python, name),
    };
    survive(secs(20), ["convert", CONVERT_ASYNC], program).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Go"]
async fn programs_in_go_go_on_without_frozen_and_dead_nodes() {
    let programs = prepared("the programs in go", built_in_go).await;
    // Calls of this release of gRPC leave a frozen node after 10 s, and its connection after 13 s.
    let program = |name: &str| AsyncCommand::new(programs.join(name));
    survive(secs(60), ["convert"; 2], program).await;
}

/// Runs all of them at the same time, in the language of which this makes the commands. While a node is frozen, all must go on within
/// this time.
async fn survive(
    go_on_within: Duration,
    converters: [&str; 2],
    program: impl Fn(&str) -> AsyncCommand,
) {
    let cluster = Cluster::builder().alone().start().await;
    // Rows that a killed program held come again soon.
    cluster.queue("rows").lease(secs(5)).create().await;
    cluster.queue("films").lease(FILM_LEASE).create().await;
    for queue in ["orders", "questions", "mail.dead"] {
        cluster.queue(queue).create().await;
    }
    let mail = cluster.queue("mail").max_deliveries(1);
    mail.dead_letters_to("mail.dead").create().await;
    let team = Team {
        nodes: addresses(&cluster, 1),
        cluster: &cluster,
        program,
        folder: TempDir::new().unwrap(),
        rounds: Default::default(),
        is_over: AtomicBool::new(false),
    };
    team.letters_die().await;
    tokio::join!(
        team.storm(go_on_within),
        team.orders(),
        team.rows(),
        team.questions(),
        team.letters(),
        team.films(converters),
    );
    agreed(&cluster).await;
}

/// Those whose programs work together on a cluster.
struct Team<'a, P> {
    cluster: &'a Cluster,
    nodes: String,
    /// Makes the command for a program.
    program: P,
    folder: TempDir,
    /// Rounds that are done: of orders, rows and questions.
    rounds: [AtomicUsize; 3],
    /// Nodes have died enough.
    is_over: AtomicBool,
}

impl<P: Fn(&str) -> AsyncCommand> Team<'_, P> {
    fn start(&self, name: &str, arguments: &[&str]) -> Example {
        let mut command = (self.program)(name);
        command.args(arguments).env("TICKETRAIL_NODES", &self.nodes);
        Example::start(command, false)
    }

    fn file(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Each node freezes, comes back and dies; so the leader does, and whoever a program talks to.
    async fn storm(&self, go_on_within: Duration) {
        self.all_go_on(secs(60)).await;
        for id in self.cluster.ids() {
            self.cluster.pause(id);
            let time = self.all_go_on(go_on_within).await;
            println!("node {id} is frozen: after {time:?} all had done a round without it");
            self.cluster.resume(id);
            self.cluster.serves(id).await;
            self.cluster.kill(id);
            self.cluster.restart(id).await;
        }
        self.is_over.store(true, Ordering::Relaxed);
    }

    /// Waits until everybody has done a round that began after now, and says how long that took.
    async fn all_go_on(&self, within: Duration) -> Duration {
        let began = Instant::now();
        let done = || {
            let rounds = self.rounds.each_ref();
            rounds.map(|rounds| rounds.load(Ordering::Relaxed))
        };
        let before = done();
        until("all to go on", within, async || {
            let now = done();
            // The first of the two may have begun before.
            let all = before
                .iter()
                .zip(now)
                .all(|(before, now)| now >= before + 2);
            all.then_some(()).ok_or((before, now))
        })
        .await;
        began.elapsed()
    }

    /// Does one round after the other while nodes die, and says how many.
    async fn rounds(&self, kind: usize, mut round: impl AsyncFnMut(usize)) -> usize {
        let mut done = 0;
        while !self.is_over.load(Ordering::Relaxed) {
            round(done).await;
            done += 1;
            self.rounds[kind].store(done, Ordering::Relaxed);
        }
        done
    }

    /// `shop` sends orders, round after round, and `workers` do them.
    async fn orders(&self) {
        let list = self.file("orders");
        let mut workers = self.start("workers", &["orders", "4"]);
        let rounds = self
            .rounds(0, async |round| {
                self.sends(&list, "orders").await;
                let all = (round + 1) * ORDERS;
                until("all orders to be done", secs(60), async || {
                    assert!(!workers.has_ended(), "{}", workers.errors());
                    let done = workers.said("done ").len();
                    (done == all).then_some(()).ok_or((done, workers.errors()))
                })
                .await;
            })
            .await;
        workers.interrupt().await;
        workers.succeeded().await;
        let all = rounds * ORDERS;
        println!("{all} orders, done {} times", workers.lines("done ").len());
        self.each_once("orders", all).await;
    }

    /// `shop` sends orders, and `batches` puts them into a database. In the end both are killed in the middle.
    async fn rows(&self) {
        let (list, database) = (self.file("rows"), self.file("database"));
        let (list_path, database) = (path(&list), path(&database));
        let mut batches = self.start("batches", &["rows", &database]);
        let rounds = self
            .rounds(1, async |round| {
                self.sends(&list, "rows").await;
                rows_are(&mut batches, (round + 1) * ORDERS).await;
            })
            .await;
        let before = rounds * ORDERS;

        append(&list, ORDERS_MANY);
        let shop = self.start("shop", &[&list_path, "rows"]);
        until("the first of many rows", secs(60), async || {
            let rows = rows(&batches);
            (rows > before).then_some(()).ok_or(rows)
        })
        .await;
        drop((shop, batches));
        let mut batches = self.start("batches", &["rows", &database]);
        let mut shop = self.start("shop", &[&list_path, "rows"]);
        shop.succeeded().await;
        println!("after a kill -9 the shop says {:?}", shop.lines(""));
        let all = before + ORDERS_MANY;
        rows_are(&mut batches, all).await;
        self.each_once("rows", all).await;

        // Another list under the name of this one, and one that was emptied.
        let orders = fs::read_to_string(&list).unwrap();
        for other in [orders.replace("order", "offer"), String::new()] {
            fs::write(&list, &other).unwrap();
            let mut shop = self.start("shop", &[&list_path, "rows"]);
            assert!(!shop.ended().await.success(), "{:?}", shop.lines(""));
        }
        self.each_once("rows", all).await;
    }

    /// More orders come to the end of a list, and the list is sent.
    async fn sends(&self, list: &Path, queue: &str) {
        append(list, ORDERS);
        let mut shop = self.start("shop", &[&path(list), queue]);
        shop.succeeded().await;
        assert_eq!(shop.lines(""), [format!("sent {ORDERS} orders")]);
    }

    /// Every message was published once, and is done.
    async fn each_once(&self, queue: &str, all: usize) {
        let is_done = |stats: &QueueStats| stats.acknowledged == all as u64;
        let stats = self.cluster.stats_when(queue, "all to be done", is_done);
        let stats = stats.await;
        assert_eq!(stats.published, all as u64);
        conserved(queue, &stats);
    }

    /// `ask` asks many questions at a time, and `answer` answers them.
    async fn questions(&self) {
        let mut answer = self.start("answer", &["questions"]);
        let mut expected: Vec<_> = (1..=QUESTIONS)
            .map(|n| format!("{n} * 7 = {}", n * 7))
            .collect();
        expected.sort();
        self.rounds(2, async |_| {
            let mut ask = self.start("ask", &["questions", &QUESTIONS.to_string()]);
            ask.succeeded().await;
            let mut answers = ask.lines("");
            answers.sort();
            assert_eq!(answers, expected, "{}", ask.errors());
        })
        .await;
        answer.interrupt().await;
        answer.succeeded().await;
        until("queues of answers to be gone", secs(60), async || {
            let queues = self.queues().await;
            let are_gone = queues.iter().all(|name| QUEUES.contains(&name.as_str()));
            are_gone.then_some(()).ok_or(queues)
        })
        .await;
    }

    async fn queues(&self) -> Vec<String> {
        let mut node = self.cluster.on(self.cluster.leader().await);
        let request = within(secs(5), ListQueuesRequest::default());
        let listed = node.topology.list_queues(request).await.unwrap();
        let queues = listed.into_inner().queues.into_iter();
        queues.map(|queue| queue.name).collect()
    }

    /// Makes dead letters: of many messages the work failed, a few were rejected.
    async fn letters_die(&self) {
        let bodies = (0..LETTERS).map(|n| item("mail", n.to_string()));
        users::publish_fast(self.cluster, bodies.collect()).await;
        let nodes = users::clients(self.cluster, self.cluster.leader().await);
        let mut dead = 0;
        while dead < LETTERS {
            let taken = users::take(&nodes, "mail", 1_000, format!("after {dead}")).await;
            let receipts: Vec<_> = taken.into_iter().map(|one| one.receipt).collect();
            let rejected = REJECTED.saturating_sub(dead).min(receipts.len());
            let (rejected, failed) = receipts.split_at(rejected);
            for (receipts, kind) in [(rejected, SettleKind::Reject), (failed, SettleKind::Nack)] {
                if !receipts.is_empty() {
                    settle(&nodes[0], "mail", receipts, kind).await.unwrap();
                }
            }
            dead += receipts.len();
        }
    }

    /// `letters` counts dead letters and puts back those of which the work failed. It is killed, too, and begins again.
    async fn letters(&self) {
        let letters = self.start("letters", &["mail.dead"]);
        until("letters to be put back", secs(60), async || {
            let lines = letters.lines("");
            let puts_back = lines.contains(&"putting back max_deliveries".to_owned());
            puts_back.then_some(()).ok_or((lines, letters.errors()))
        })
        .await;
        let mut counts = letters.lines("")[..2].to_vec();
        counts.sort();
        let failed = LETTERS - REJECTED;
        let expected = [
            format!("{failed} max_deliveries from mail"),
            format!("{REJECTED} rejected from mail"),
        ];
        assert_eq!(counts, expected);
        drop(letters);
        let mut letters = self.start("letters", &["mail.dead"]);
        letters.succeeded().await;
        assert_eq!(letters.lines("").last().unwrap(), "done");
        let (mail, dead) = (
            self.cluster.stats("mail").await,
            self.cluster.stats("mail.dead").await,
        );
        assert_eq!((mail.ready, dead.ready), (failed as u64, REJECTED as u64));
        conserved("mail", &mail);
        conserved("mail.dead", &dead);
    }

    /// Two converters have jobs that take longer than a lease. What one of them lost would begin at the other one.
    async fn films(&self, converters: [&str; 2]) {
        let bodies = (0..FILMS).map(|n| item("films", format!("{FILM_MS} film-{n}")));
        users::publish_fast(self.cluster, bodies.collect()).await;
        let mut converters = converters.map(|name| self.start(name, &["films"]));
        let said = |converters: &[Example], word: &str| {
            let films = converters.iter().flat_map(|one| one.lines(word));
            let mut films: Vec<_> = films.collect();
            films.sort();
            films
        };
        let expected: Vec<_> = (0..FILMS).map(|n| format!("film-{n}")).collect();
        until("all films to be converted", secs(120), async || {
            let converted = said(&converters, "converted ");
            let errors = || converters.each_ref().map(Example::errors);
            let is_done = converted.len() >= FILMS;
            is_done.then_some(()).ok_or_else(|| (converted, errors()))
        })
        .await;
        assert_eq!(said(&converters, "began "), expected);
        assert_eq!(said(&converters, "converted "), expected);
        for converter in &mut converters {
            converter.interrupt().await;
            converter.succeeded().await;
        }
        self.each_once("films", FILMS).await;
    }
}

fn path(path: &Path) -> String {
    path.to_str().expect("a path of a test is text").to_owned()
}

/// So many more orders, each other than all before it.
fn append(list: &Path, orders: usize) {
    let before = fs::read_to_string(list).unwrap_or_default().lines().count();
    let mut file = File::options()
        .create(true)
        .append(true)
        .open(list)
        .unwrap();
    let orders = (before..before + orders).map(|n| format!("1 order-{n}\n"));
    file.write_all(orders.collect::<String>().as_bytes())
        .unwrap();
}

/// How many rows the table has, as `batches` says.
fn rows(batches: &Example) -> usize {
    let lines = batches.lines("");
    let last = lines.last().and_then(|line| line.strip_suffix(" rows"));
    last.map_or(0, |count| count.parse().unwrap())
}

async fn rows_are(batches: &mut Example, expected: usize) {
    until("all rows", secs(60), async || {
        assert!(!batches.has_ended(), "{}", batches.errors());
        let rows = rows(batches);
        let all = rows == expected;
        all.then_some(()).ok_or((rows, expected, batches.errors()))
    })
    .await;
}
