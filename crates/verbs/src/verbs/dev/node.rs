//! One node process and the task that owns it.

use std::fs::OpenOptions;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{ExitStatus, Stdio};

use rustix::process::{Signal, kill_process};
use tokio::process::{Child, Command};
use tokio::sync::mpsc;

use super::gateway_ports::GatewayPort;
use super::plan::Plan;
use crate::args::PROTOCOLS;
use crate::failure::{Failure, Result};
use crate::process::child::{pid, stop_with_parent};

/// On Linux, a link to this process's executable that works even after the file is replaced or deleted.
const RUNNING_PROGRAM: &str = "/proc/self/exe";

#[derive(Debug)]
pub(super) struct Process {
    pub(super) pid: u32,
    pub(super) gateway_ports: Vec<GatewayPort>,
    orders: mpsc::Sender<Order>,
}

/// A request to the task that owns a node's process.
#[derive(Debug)]
enum Order {
    Terminate,
    Kill,
}

/// A notification that a node's process has exited.
#[derive(Debug)]
pub(super) struct Exit {
    pub(super) id: u64,
    /// How the process ended, as in `was killed by signal 9`.
    pub(super) how: String,
    /// Whether the node exited with an error of its own; the details are in its log.
    pub(super) failed: bool,
}

impl Process {
    /// A line for each port that this node, whose id is `id`, had to leave closed.
    pub(super) fn warnings(&self, id: u64) -> impl Iterator<Item = String> {
        let reasons = self
            .gateway_ports
            .iter()
            .filter_map(GatewayPort::why_closed);
        reasons.map(move |why| format!("Warning: node {id}'s {why}"))
    }

    pub(super) async fn terminate(&self) {
        // A send error means that the owning task has ended, so the process has already exited.
        let _ = self.orders.send(Order::Terminate).await;
    }

    pub(super) async fn kill(&self) {
        let _ = self.orders.send(Order::Kill).await;
    }
}

/// Starts a node as a process of its own, running this very program.
pub(super) fn start(plan: &Plan, id: u64, exits: mpsc::Sender<Exit>) -> Result<Process> {
    let path = plan.log_file(id);
    let local = |error: std::io::Error| Failure::local(path.display(), error);
    let log = OpenOptions::new()
        .create(true)
        .append(true)
        .open(&path)
        .map_err(local)?;
    let mut command = this_program()?;
    command
        .arg("serve")
        .args(["--node-id", &id.to_string()])
        .args(["--listen", &plan.client_address(id)])
        .args(["--peer-listen", &plan.peer_address(id)])
        .args(["--metrics-listen", &plan.metrics_address(id)])
        .arg("--data-dir")
        .arg(plan.node_dir(id))
        .args(["--bootstrap", &plan.bootstrap(id)])
        .args(["--cluster-id", &plan.cluster_id(id)])
        // Scripts set up their queues with `rabbitmqadmin`.
        .arg("--amqp-management-writes")
        // Test suites begin with `FLUSHDB`.
        .arg("--redis-allow-flush")
        // Scripts that were written for Amazon ask for encryption.
        .arg("--sqs-keep-encryption-attributes")
        .arg("--sqs-signing-key-file")
        .arg(plan.signing_key_file())
        .args(plan.shard_of(id).map(|name| format!("--shard={name}")))
        .env_remove("TICKETRAIL_SHARD")
        .env_remove("TICKETRAIL_CONFIG")
        .env_remove("TICKETRAIL_TLS_CERTIFICATE")
        .env_remove("TICKETRAIL_TLS_KEY")
        .env_remove("TICKETRAIL_TLS_CA")
        .env_remove("TICKETRAIL_TLS_REQUIRE")
        .stdin(Stdio::null())
        .stdout(log.try_clone().map_err(local)?)
        .stderr(log)
        // A separate process group keeps Ctrl-C from reaching the node; `dev` handles it and stops the nodes itself.
        .process_group(0)
        .kill_on_drop(true);
    if let Some(files) = plan.secure() {
        command.arg("--config").arg(files.settings(id));
    }
    for protocol in &PROTOCOLS {
        command.env_remove(protocol.variable());
    }
    let gateway_ports = plan.probe_gateway_ports(id);
    command.envs(gateway_ports.iter().filter_map(GatewayPort::setting));
    stop_with_parent(&mut command);
    let child = command
        .spawn()
        .map_err(|error| Failure::local("its process", error))?;
    let pid = child.id().unwrap_or_default();
    let (orders, inbox) = mpsc::channel(4);
    tokio::spawn(own(id, child, inbox, exits));
    Ok(Process {
        pid,
        gateway_ports,
        orders,
    })
}

/// A `Command` that runs the current executable, even if an installation has since replaced or removed its file.
fn this_program() -> Result<Command> {
    let path = std::env::current_exe().map_err(|error| Failure::local("this program", error))?;
    let file = |path: &Path| path.metadata().ok().map(|file| (file.dev(), file.ino()));
    let running = file(Path::new(RUNNING_PROGRAM));
    // Prefer the real path: otherwise `ps` shows the process as `exe`.
    if running.is_none() || running == file(&path) {
        return Ok(Command::new(path));
    }
    let mut command = Command::new(RUNNING_PROGRAM);
    command.arg0(std::env::args_os().next().unwrap_or_default());
    Ok(command)
}

/// Waits for the process. Only this task signals it, because the pid is valid only until the process is reaped.
async fn own(
    id: u64,
    mut child: Child,
    mut inbox: mpsc::Receiver<Order>,
    exits: mpsc::Sender<Exit>,
) {
    let status = loop {
        tokio::select! {
            status = child.wait() => break status,
            Some(order) = inbox.recv() => match order {
                Order::Terminate => terminate(&child),
                // The process may have just died by itself; the wait reports that.
                Order::Kill => drop(child.start_kill()),
            },
        }
    };
    let code = status.as_ref().ok().and_then(ExitStatus::code);
    let failed = code.is_some_and(|code| code != 0);
    let how = match status {
        Ok(status) => describe(status),
        Err(error) => format!("cannot be waited for: {error}"),
    };
    // During shutdown the receiver is gone.
    let _ = exits.send(Exit { id, how, failed }).await;
}

fn describe(status: ExitStatus) -> String {
    use std::os::unix::process::ExitStatusExt;
    match (status.code(), status.signal()) {
        (Some(code), _) => format!("ended with exit code {code}"),
        (None, Some(signal)) => format!("was killed by signal {signal}"),
        (None, None) => "ended".to_owned(),
    }
}

fn terminate(child: &Child) {
    if let Some(pid) = pid(child) {
        let _ = kill_process(pid, Signal::TERM);
    }
}
