//! A worker as process 1, as in a container. The kernel drops each signal for which that process has no handler.

use std::fs;
use std::path::Path;
use std::process::Command;

use futures::future::join_all;
use tempfile::TempDir;
use ticketrail_client::MessageState;
use ticketrail_tests::cluster::producer::item;
use ticketrail_tests::cluster::{Cluster, ports, secs, until, users};
use tokio::process::Command as AsyncCommand;

use crate::examples::{Example, prepared, root, run};

/// What makes a command the first process of a namespace of its own.
const UNSHARE: [&str; 4] = ["--map-root-user", "--pid", "--fork", "--kill-child"];
/// The ways to run a worker, as `tests/python/container.py` names them.
const WAYS: [&str; 3] = ["threads", "tasks", "function"];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Python and user namespaces"]
async fn a_worker_that_is_process_1_stops_at_sigterm() {
    run(Command::new("unshare").args(UNSHARE).arg("true"))
        .expect("this test needs `unshare`, and the right to make user and PID namespaces");
    let python = prepared("a worker as process 1", super::prepare).await;
    let cluster = Cluster::builder().nodes(1).start().await;
    join_all(WAYS.map(async |way| {
        it_finishes_what_it_began(&python, &cluster, way).await;
        a_second_signal_does_not_wait(&python, &cluster, way).await;
        it_does_not_wait_for_a_cluster_that_is_away(&python, way).await;
    }))
    .await;
}

async fn it_finishes_what_it_began(python: &Path, cluster: &Cluster, way: &str) {
    let queue = format!("{way}-finishes");
    let mut worker = Container::at_work(python, cluster, way, &queue).await;
    worker.terminate().await;
    assert_eq!(cluster.stats(&queue).await.acknowledged, 0);
    fs::write(worker.folder.path().join("go-on"), "").unwrap();
    worker.program.succeeded().await;
    assert_eq!(worker.program.lines("ended "), ["first"], "{way}");
    assert_eq!(cluster.stats(&queue).await.acknowledged, 1);
    let left = cluster.peek_all(&queue).await;
    let left: Vec<_> = left
        .iter()
        .map(|message| (message.state(), message.delivery_count))
        .collect();
    assert_eq!(left, [(MessageState::Ready, 0)], "{way}");
}

async fn a_second_signal_does_not_wait(python: &Path, cluster: &Cluster, way: &str) {
    let queue = format!("{way}-hangs");
    let mut worker = Container::at_work(python, cluster, way, &queue).await;
    worker.terminate().await;
    worker.terminate().await;
    assert!(!worker.program.ended().await.success(), "{way}");
    assert_eq!(cluster.stats(&queue).await.acknowledged, 0);
}

async fn it_does_not_wait_for_a_cluster_that_is_away(python: &Path, way: &str) {
    let nobody = format!("127.0.0.1:{}", ports::free());
    let mut worker = Container::start(python, &nobody, way, "orders");
    until("a word of the outage", secs(60), async || {
        let errors = worker.program.errors();
        errors.contains("`orders`").then_some(()).ok_or(errors)
    })
    .await;
    worker.terminate().await;
    worker.program.succeeded().await;
}

struct Container {
    program: Example,
    folder: TempDir,
}

impl Container {
    fn start(python: &Path, nodes: &str, way: &str, queue: &str) -> Self {
        let folder = TempDir::new().unwrap();
        let mut command = AsyncCommand::new("unshare");
        command
            .args(UNSHARE)
            .arg(python)
            .arg(root().join("tests/python/container.py"))
            .args([way, queue])
            .env("TICKETRAIL_NODES", nodes)
            .current_dir(folder.path());
        let program = Example::start(command, false);
        Self { program, folder }
    }

    /// Its handler has begun with the first of two messages, and waits for the file `go-on`.
    async fn at_work(python: &Path, cluster: &Cluster, way: &str, queue: &str) -> Self {
        cluster.queue(queue).create().await;
        let items = ["first", "second"].map(|body| item(queue, body));
        users::publish_fast(cluster, items.into()).await;
        let worker = Self::start(python, &cluster.endpoints(), way, queue);
        until("the handler to begin", secs(60), async || {
            let has_begun = worker.program.lines("began ") == ["first"];
            has_begun
                .then_some(())
                .ok_or_else(|| worker.program.errors())
        })
        .await;
        worker
    }

    /// Sends SIGTERM from outside, as `docker stop` does, and waits until the worker has heard it.
    async fn terminate(&mut self) {
        let pid = self.program.lines("process ").remove(0);
        let heard = self.program.lines("heard ").len();
        run(Command::new("kill").args(["-TERM", &pid])).unwrap();
        until("the signal to be heard", secs(60), async || {
            let is_heard = self.program.lines("heard ").len() > heard || self.program.has_ended();
            is_heard.then_some(()).ok_or_else(|| self.program.errors())
        })
        .await;
    }
}
