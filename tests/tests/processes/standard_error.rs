//! What a node writes for people never stops what it does for clients.

use std::fs::{self, File};
use std::io::{self, PipeReader, PipeWriter, Write};
use std::os::fd::{AsRawFd, OwnedFd};
use std::process::Command;

use ticketrail_tests::cluster::{Cluster, ports, secs, until};

use crate::observability::http;
use crate::open_files::prlimit;

/// A pipe that takes no further byte.
fn blocked() -> (PipeReader, PipeWriter) {
    let (reader, mut writer) = io::pipe().unwrap();
    // SAFETY: the descriptor is open, and the call only asks.
    let bytes = unsafe { libc::fcntl(writer.as_raw_fd(), libc::F_GETPIPE_SZ) };
    writer.write_all(&vec![b'\n'; bytes as usize]).unwrap();
    (reader, writer)
}

/// Starts a node with this for its output and error; returns where its metrics are.
fn spawn(cluster: &Cluster, id: u64, output: &OwnedFd) -> String {
    let metrics = format!("127.0.0.1:{}", ports::free());
    cluster.spawn_with(id, |command: &mut Command| {
        command.args(["--metrics-listen", &metrics]);
        command.stdout(output.try_clone().unwrap());
        command.stderr(output.try_clone().unwrap());
    });
    metrics
}

async fn has_lost_lines(metrics: &str) -> Result<(), String> {
    let text = http::get(metrics, "/metrics").await?.body;
    let mut lines = text.lines();
    match lines.find_map(|line| line.strip_prefix("ticketrail_log_lines_lost_total ")) {
        None | Some("0") => Err("none are counted".to_owned()),
        Some(_) => Ok(()),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn closed_full_and_blocked_it_costs_lines_and_nothing_else() {
    let cluster = Cluster::builder().prepared().await;
    let (_, closed) = io::pipe().unwrap();
    let full = File::options().write(true).open("/dev/full").unwrap();
    let (_unread, blocked) = blocked();
    let outputs: [(u64, OwnedFd); 3] = [(1, closed.into()), (2, full.into()), (3, blocked.into())];
    let metrics = outputs
        .each_ref()
        .map(|(id, output)| spawn(&cluster, *id, output));
    for id in cluster.ids() {
        cluster.serves(id).await;
    }
    for metrics in &metrics[..2] {
        until("lost lines", secs(20), async || {
            has_lost_lines(metrics).await
        })
        .await;
    }
    // Each is needed for a majority after it was away.
    for (id, output) in &outputs {
        cluster.terminate(*id);
        assert_eq!(cluster.ended(*id, secs(20)).await.code(), Some(0));
        cluster.queue(&format!("without-{id}")).create().await;
        spawn(&cluster, *id, output);
        cluster.serves(*id).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_reader_that_comes_back_hears_how_much_is_lost_and_the_last_line() {
    let builder = Cluster::builder()
        .nodes(1)
        .config("[log]\nfilter = \"trace\"");
    let cluster = builder.prepared().await;
    let (reader, blocked) = blocked();
    let metrics = spawn(&cluster, 1, &blocked.into());
    until("lost lines", secs(60), async || {
        cluster.serves(1).await;
        has_lost_lines(&metrics).await
    })
    .await;
    let read = tokio::task::spawn_blocking(|| io::read_to_string(reader));
    cluster.stop().await;
    let text = read.await.unwrap().unwrap();
    assert!(text.contains("lines were lost"));
    assert!(text.contains(": stopped\n"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sighup_opens_the_log_file_anew_also_one_that_was_full() {
    const FILE_BYTES_MAX: u64 = 1 << 30;
    let metrics = format!("127.0.0.1:{}", ports::free());
    let builder = Cluster::builder().nodes(1);
    let cluster = builder
        .environment(1, "TICKETRAIL_METRICS_LISTEN", &metrics)
        .start()
        .await;
    let log = cluster.data_dir(1).with_file_name("log");
    let old = log.with_extension("1");
    fs::rename(&log, &old).unwrap();
    cluster.signal(1, "HUP");
    cluster.says(1, "the log file was opened anew").await;
    cluster.serves(1).await;

    // Under another name, so that a failure does not print it.
    fs::rename(&log, &old).unwrap();
    let file = File::options().write(true).open(&old).unwrap();
    file.set_len(FILE_BYTES_MAX).unwrap();
    prlimit(&cluster, 1, &format!("--fsize={FILE_BYTES_MAX}"));
    // It has something to say: that it cannot open this.
    fs::create_dir(&log).unwrap();
    cluster.signal(1, "HUP");
    until("lost lines", secs(20), async || {
        has_lost_lines(&metrics).await
    })
    .await;
    fs::remove_dir(&log).unwrap();
    cluster.signal(1, "HUP");
    cluster.says(1, "lines were lost").await;
    cluster.serves(1).await;
}
