//! The clients of other brokers' protocols: the Python programs of `clients/`, which use those brokers' own libraries.
//!
//! A program reads lines of JSON: its constants, and then the phase and the nodes whenever they change. It prints lines of the history.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use clap::ValueEnum;
use serde_json::json;
use ticketrail_checker::history::{Action, Operation, SECOND};
use ticketrail_tests::cluster::millis;
use ticketrail_tests::pages::root;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::process::Command;
use tokio::time::interval;

use crate::context::{Context, Phase};
use crate::plan::name;
use crate::shard::Shard;

/// How many numbers each program has for its messages, clients and leases. The tester's own come first.
const NUMBERS: u64 = 1_000_000_000;
const NEWS_EVERY: Duration = millis(50);

/// The library of Kafka's producers and group members.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum KafkaClient {
    /// librdkafka, with an idempotent producer
    #[default]
    ConfluentKafka,
    /// librdkafka's default producer, which may store a record twice
    NotIdempotent,
    /// kafka-python
    KafkaPython,
    /// aiokafka
    Aiokafka,
    /// Kafka's own client, which needs a JDK and a download of 200 MB
    Java,
}

/// What the programs need.
pub(crate) struct Python {
    interpreter: PathBuf,
    pub(crate) kafka_client: KafkaClient,
    /// The run's folder, which has `ca.pem` and gets the logs.
    folder: PathBuf,
}

impl Python {
    pub(crate) fn install(kafka_client: KafkaClient, folder: &Path) -> Result<Self> {
        let mut install = std::process::Command::new(root().join("jepsen-like/clients/install"));
        let output = install
            .arg(name(&kafka_client))
            .stderr(Stdio::inherit())
            .output()?;
        ensure!(
            output.status.success(),
            "cannot install the clients of the other protocols: they need Python 3.11 with venv, and `--workload grpc` does not"
        );
        Ok(Self {
            interpreter: String::from_utf8(output.stdout)?.trim().into(),
            kafka_client,
            folder: folder.canonicalize()?,
        })
    }
}

/// Runs `clients/main.py` with these words until it ends. Its failure goes into the history.
pub(crate) async fn run(context: Arc<Context>, words: String) {
    let start = context.now();
    if let Err(error) = converse(&context, &words).await {
        let error = format!("the program `{words}`: {error:#}");
        context.record_step(0, start, Action::Unexpected, Some(error));
    }
}

async fn converse(context: &Context, words: &str) -> Result<()> {
    let python = context.python.as_ref().context("it is not installed")?;
    let log = python.folder.join("clients.log");
    let mut child = Command::new(&python.interpreter)
        .arg(root().join("jepsen-like/clients/main.py"))
        .args(words.split(' '))
        // Without the caller's keys, profiles and proxies.
        .env_clear()
        .envs(
            std::env::vars_os().filter(|(name, _)| name == "PATH" || name == "PYTHONPYCACHEPREFIX"),
        )
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(File::options().create(true).append(true).open(&log)?)
        // At the end of its input, the program kills its group.
        .process_group(0)
        .spawn()?;
    let mut input = child.stdin.take().context("it has no input")?;
    let mut output = BufReader::new(child.stdout.take().context("it has no output")?).lines();
    let shard = Shard::of_ports(context.shards);
    let constants = json!({
        "virtual_host": if shard == Shard::MAIN { "/" } else { shard.namespace() },
        "began": context.began,
        "first_number": context.unique() * NUMBERS,
        "folder": python.folder,
    });
    input.write_all(format!("{constants}\n").as_bytes()).await?;
    let (mut told, mut ticks, mut deadline) = (String::new(), interval(NEWS_EVERY), None);
    loop {
        tokio::select! {
            line = output.next_line() => match line? {
                Some(line) => {
                    let operation = serde_json::from_str(&line).context(line)?;
                    context.record(&Operation { shard: shard.0, ..operation });
                }
                None => break,
            },
            _ = ticks.tick() => {
                let (phase, news) = news(context);
                if news != told {
                    // A program that has ended is noticed by its output.
                    let _ = input.write_all(news.as_bytes()).await;
                    told = news;
                }
                if phase == Phase::Done {
                    let now = context.now();
                    ensure!(now < *deadline.get_or_insert(now + 60 * SECOND), "it does not end");
                }
            }
        }
    }
    let status = child.wait().await?;
    ensure!(status.success(), "{status}, see {}", log.display());
    Ok(())
}

fn news(context: &Context) -> (Phase, String) {
    let state = context.state();
    let nodes = state
        .ports
        .iter()
        .map(|(id, ports)| json!([id, ports.host, ports.numbers]));
    let news = json!({"phase": format!("{:?}", state.phase), "nodes": Vec::from_iter(nodes)});
    (state.phase, format!("{news}\n"))
}
