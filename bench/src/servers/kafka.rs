//! Three nodes of Apache Kafka 4, each a broker and a controller.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::{Launch, NodePlan, Plan};

const CLIENTS: u16 = 27_510;
const CONTROLLERS: u16 = 27_520;
/// Any 16 bytes in Base64.
const CLUSTER_ID: &str = "c2lkZS1ieS1zaWRlLXJ1bg";

/// When a write reaches the disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Flush {
    /// Before it is confirmed.
    Always,
    /// When the kernel writes it.
    Default,
}

/// `home` is an unpacked binary release.
pub(super) fn plan(folder: &Path, home: Option<&Path>, flush: Flush) -> Result<Plan> {
    let home = home.context("set KAFKA_HOME to an unpacked binary release of Kafka 4")?;
    let libraries = format!("{}/libs/*", home.display());
    let node = |id: u16| {
        let file = folder.join(format!("node-{id}.properties"));
        fs::write(&file, properties(folder, id, flush))?;
        let file = file.display().to_string();
        let formatted = Command::new("java")
            .args(["-cp", &libraries, "kafka.tools.StorageTool"])
            .args(["format", "-t", CLUSTER_ID, "-c", &file])
            .output()
            .context("Kafka needs `java`, version 17 or later")?;
        ensure!(
            formatted.status.success(),
            "the Kafka in {} cannot format its storage: {}",
            home.display(),
            String::from_utf8_lossy(&formatted.stderr).trim()
        );
        let launch = Launch::new("java", folder.join(format!("node-{id}.log")))
            .arguments(["-cp", &libraries, "-Xms1G", "-Xmx1G", "-XX:+UseG1GC"])
            .arguments(["kafka.Kafka", &file]);
        let endpoint = Some(format!("127.0.0.1:{}", CLIENTS + id));
        Ok(NodePlan { launch, endpoint })
    };
    Ok(Plan {
        helpers: Vec::new(),
        nodes: (1..=3).map(node).collect::<Result<_>>()?,
    })
}

fn properties(folder: &Path, id: u16, flush: Flush) -> String {
    let voters = [1, 2, 3].map(|voter| format!("{voter}@127.0.0.1:{}", CONTROLLERS + voter));
    let flush = match flush {
        Flush::Always => "log.flush.interval.messages=1\n",
        Flush::Default => "",
    };
    format!(
        "process.roles=broker,controller\nnode.id={id}\nlog.dirs={}/node-{id}\n\
         listeners=PLAINTEXT://127.0.0.1:{},CONTROLLER://127.0.0.1:{}\ncontroller.listener.names=CONTROLLER\n\
         controller.quorum.voters={}\nmin.insync.replicas=2\n{flush}",
        folder.display(),
        CLIENTS + id,
        CONTROLLERS + id,
        voters.join(",")
    )
}
