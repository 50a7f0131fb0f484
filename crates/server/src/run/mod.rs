//! Start and stop of a node.

mod copy;
mod enter;
mod folder_fingerprint;
mod join;
mod known_members;
mod measure;
mod members;
mod own_address;
mod peer_progress;
mod port_namespaces;
mod removal;
mod running;
mod shortage;

use std::io;
use std::path::Path;
use std::pin::pin;
use std::sync::Arc;
use std::time::{SystemTime, UNIX_EPOCH};

use futures::future::BoxFuture;
use thiserror::Error;
use ticketrail_broker::WallClockSource;
use ticketrail_gateway::listen::{Proxies, files};
use ticketrail_gateway::{Port, Protocol};
use ticketrail_storage::disk::is_out_of_files;
use ticketrail_storage::{Disk, OsDisk, StorageError};
use tokio::net::TcpListener;

use self::running::Running;
use crate::config::ServerConfig;
use crate::limits;

/// Why a node did not start, or stopped by itself.
#[derive(Debug, Error)]
pub enum RunError {
    /// An address cannot be listened on.
    #[error("cannot listen on {address}: {source}")]
    Listen {
        /// The address.
        address: String,
        /// The cause.
        source: std::io::Error,
    },
    /// The data folder is empty and nothing says which cluster to make.
    #[error(
        "`{folder}` is empty: give `bootstrap` with the first members for the very first start of a cluster, `join` with endpoints of \
         members to join one, or `cluster_id` to wait until this node is added"
    )]
    NotBootstrapped {
        /// The path of the data folder.
        folder: String,
    },
    /// The cluster at the `join` endpoints has a different id than the configured one.
    #[error("the members to join are of cluster {found:032x}, `cluster_id` says {given:032x}")]
    JoinsOther {
        /// The cluster id that the members report.
        found: u128,
        /// The cluster id in the configuration.
        given: u128,
    },
    /// What is on the disk cannot be used.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The node cannot start; the text says why.
    #[error("{0}")]
    Start(String),
    /// The limit on open files is too low to open all files of the data folder.
    #[error(
        "too few open files to start ({limit}), and nothing is damaged: {}. The step that failed: {failed}",
        files::ADVICE
    )]
    TooFewFiles {
        /// The limit on open files.
        limit: i32,
        /// What could not be done.
        failed: String,
    },
    /// The node had to stop, and confirmed nothing after the failure.
    #[error("the node stopped: {0}")]
    Failed(String),
}

/// The sockets of a node, bound before anything else, so that a port in use is reported at once.
pub struct Listeners {
    /// The client ports, each with its protocol. They share `limits.connections_max` and the node's budgets.
    pub clients: Vec<Port>,
    /// For other nodes.
    pub peers: TcpListener,
}

impl Listeners {
    /// Binds the addresses of a configuration. `protocol` is spoken on `listen`.
    ///
    /// # Errors
    /// [`RunError::Listen`].
    pub async fn bind(config: &ServerConfig, protocol: impl Protocol) -> Result<Self, RunError> {
        let mut port = Port::new(protocol, bind(&config.listen).await?);
        port.proxies = config.proxy_protocol_from.clone();
        Ok(Self {
            clients: vec![port],
            peers: bind(&config.peer_listen).await?,
        })
    }

    /// Binds one more port for clients, on which `protocol` is spoken. Connections from `proxies` begin with a PROXY header.
    ///
    /// # Errors
    /// [`RunError::Listen`].
    pub async fn add(
        &mut self,
        address: &str,
        proxies: &Proxies,
        protocol: impl Protocol,
    ) -> Result<(), RunError> {
        let listener = bind(address).await?;
        tracing::info!(address, protocol = protocol.opening().protocol, "listening");
        let mut port = Port::new(protocol, listener);
        port.proxies = proxies.clone();
        self.clients.push(port);
        Ok(())
    }
}

async fn bind(address: &str) -> Result<TcpListener, RunError> {
    let bound = TcpListener::bind(address).await;
    bound.map_err(|source| RunError::Listen {
        address: address.to_owned(),
        source,
    })
}

/// Runs a node until `shutdown` resolves, then stops it: hands over leadership, redirects client streams to other nodes, and
/// answers pending calls. Stopping takes at most slightly longer than `stop.timeout_ms`. Clients speak `protocol`.
///
/// # Errors
/// When the node cannot start, or must stop by itself; see [`RunError`].
pub async fn run(
    config: ServerConfig,
    protocol: impl Protocol,
    shutdown: impl Future<Output = ()>,
) -> Result<(), RunError> {
    let listeners = Listeners::bind(&config, protocol).await?;
    run_on(config, listeners, shutdown).await
}

/// As [`run`], on sockets that are bound already.
///
/// # Errors
/// As [`run`].
pub async fn run_on(
    config: ServerConfig,
    listeners: Listeners,
    shutdown: impl Future<Output = ()>,
) -> Result<(), RunError> {
    run_with(config, listeners, Machine::default(), shutdown).await
}

/// A function that opens a folder as a [`Disk`].
pub type DiskOf = Arc<dyn Fn(&Path) -> io::Result<Arc<dyn Disk>> + Send + Sync>;

/// The environment that a node runs in. Tests replace it to inject disk failures, a wrong clock or a corrupted state.
#[derive(Clone)]
pub struct Machine {
    /// Opens the disks of log and snapshots.
    pub disk_of: DiskOf,
    /// Reads the wall clock: UTC, milliseconds since 1970.
    pub wall_clock: WallClockSource,
    /// The log entry that this node applies differently from the others, to simulate a bit flip in memory.
    pub planted_divergence: Option<u64>,
}

impl Default for Machine {
    /// The real machine.
    fn default() -> Self {
        Self {
            disk_of: Arc::new(|folder| Ok(Arc::new(OsDisk::new(folder)?))),
            wall_clock: Arc::new(wall_ms),
            planted_divergence: None,
        }
    }
}

/// Like [`run_on`], but with the disk and clock of the given [`Machine`], for tests.
///
/// # Errors
/// As [`run`].
pub async fn run_with(
    config: ServerConfig,
    listeners: Listeners,
    machine: Machine,
    shutdown: impl Future<Output = ()>,
) -> Result<(), RunError> {
    files::raise_limit(config.overload.connections_max as u64 + limits::FILES_BESIDE);
    let mut shutdown = pin!(shutdown);
    let running = tokio::select! {
        running = start(config, listeners, machine) => running.map_err(with_its_cause)?,
        () = &mut shutdown => return Ok(()),
    };
    tokio::select! {
        () = shutdown => running.stop().await,
        reason = running.failed() => running.abort(reason).await,
    }
}

/// Boxes the start, so that this crate compiles it. Otherwise each program and test that awaits it would compile the whole node again,
/// without this crate's optimisation.
#[inline(never)]
fn start(
    config: ServerConfig,
    listeners: Listeners,
    machine: Machine,
) -> BoxFuture<'static, Result<Running, RunError>> {
    Box::pin(Running::start(config, listeners, machine))
}

/// Turns any startup error caused by the limit on open files into [`RunError::TooFewFiles`], which explains the remedy.
fn with_its_cause(error: RunError) -> RunError {
    match is_out_of_files(&error) {
        true => RunError::TooFewFiles {
            limit: files::limit(),
            failed: error.to_string(),
        },
        false => error,
    }
}

/// This machine's time of day, in milliseconds since 1970.
#[must_use]
pub fn wall_ms() -> u64 {
    let since = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
