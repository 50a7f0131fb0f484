//! Too few open files cost clients, and not the log, the checkpoint or peers.

use std::os::unix::process::CommandExt;
use std::process::Command;
use std::{fs, slice};

use rustix::process::{Resource, Rlimit, setrlimit};
use ticketrail_tests::cluster::checks::agreed;
use ticketrail_tests::cluster::producer::{item, publish};
use ticketrail_tests::cluster::{Clients, Cluster, Producer, secs};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The preface of HTTP/2, and empty settings.
const GREETING: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// Changes a limit of a node that runs.
pub(crate) fn prlimit(cluster: &Cluster, id: u64, limit: &str) {
    let pid = format!("--pid={}", cluster.pid(id));
    let status = Command::new("prlimit").args([&pid, limit]).status();
    assert!(status.unwrap().success());
}

fn spawn_with_files(cluster: &Cluster, id: u64, soft: u64, hard: u64) {
    let limit = Rlimit {
        current: Some(soft),
        maximum: Some(hard),
    };
    // SAFETY: setrlimit is one system call, which reads a value of the closure.
    cluster.spawn_with(id, |command| unsafe {
        command.pre_exec(move || Ok(setrlimit(Resource::Nofile, limit)?));
    });
}

/// Connects until the node says that it has no more files.
async fn crowd(cluster: &Cluster, id: u64) -> Vec<TcpStream> {
    let mut crowd = Vec::new();
    loop {
        let mut client = TcpStream::connect(cluster.address(id)).await.unwrap();
        client.write_all(GREETING).await.unwrap();
        let mut said = [0; 256];
        let read = tokio::time::timeout(secs(10), client.read(&mut said)).await;
        let read = read.expect("an answer to each client").unwrap();
        if String::from_utf8_lossy(&said[..read]).contains("too few open files") {
            return crowd;
        }
        crowd.push(client);
    }
}

async fn publish_mib(node: &Clients, producer: &mut Producer, mib: u64) {
    for _ in 0..mib {
        let items = vec![item("orders", vec![7; 512 << 10]); 2];
        publish(slice::from_ref(node), &producer.batch(items)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_leave_files_for_peers_also_after_the_limit_was_lowered() {
    let cluster = Cluster::builder().prepared().await;
    spawn_with_files(&cluster, 1, 300, 300);
    cluster.spawn(2);
    cluster.restart(3).await;
    cluster.serves(2).await;
    cluster.queue("orders").create().await;
    let (early, mut producer) = (cluster.on(1), Producer::open(&cluster, "").await);
    publish_mib(&early, &mut producer, 1).await;
    cluster.kill(2);

    let crowd = crowd(&cluster, 1).await;
    assert!(crowd.len() > 100, "only {} clients", crowd.len());
    prlimit(&cluster, 1, "--nofile=200");
    cluster.says(1, "clients are disconnected").await;
    // A majority needs new connections to node 1 now.
    cluster.kill(3);
    cluster.restart(2).await;
    publish_mib(&early, &mut producer, 1).await;

    drop(crowd);
    cluster.serves(1).await;
    cluster.restart(3).await;
    agreed(&cluster).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_any_file_the_log_waits_and_that_is_said_once() {
    let cluster = Cluster::builder().nodes(1).start().await;
    cluster.queue("orders").create().await;
    let (early, mut producer) = (cluster.on(1), Producer::open(&cluster, "").await);
    publish_mib(&early, &mut producer, 1).await;
    prlimit(&cluster, 1, "--nofile=8:");
    drop(TcpStream::connect(cluster.address(1)).await.unwrap());
    let raised = async {
        cluster.says(1, "the log waits").await;
        prlimit(&cluster, 1, "--nofile=1000:");
    };
    // More than the two segments that it may have.
    tokio::join!(publish_mib(&early, &mut producer, 130), raised);
    assert_eq!(cluster.stats("orders").await.ready, 2 * 131);
    cluster.stop().await;

    let log = cluster.log_text(1);
    let refusals = log
        .lines()
        .filter(|line| line.contains("cannot be accepted"));
    let (counts, others): (Vec<_>, Vec<_>) = refusals.partition(|line| line.contains("repeated="));
    assert!(others.len() == 1 && !counts.is_empty(), "{log}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_start_with_too_few_says_so_and_sets_nothing_aside() {
    let cluster = Cluster::builder().nodes(1).start().await;
    cluster.queue("orders").create().await;
    cluster.stop().await;
    for files in [64, 16] {
        spawn_with_files(&cluster, 1, files, files);
        assert_eq!(cluster.ended(1, secs(30)).await.code(), Some(5));
        for entry in fs::read_dir(cluster.data_dir(1)).unwrap() {
            let name = entry.unwrap().file_name();
            assert!(!name.to_string_lossy().contains("set-aside"), "{name:?}");
        }
        let log = cluster.log_text(1);
        let last = log.lines().last().unwrap();
        assert!(last.contains("too few open files to start"), "{last}");
    }
    // What it can raise by itself is no reason.
    spawn_with_files(&cluster, 1, 64, 256);
    cluster.stats("orders").await;
}
