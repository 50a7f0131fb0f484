//! The client: endpoints, a namespace, and how long a call may take.

pub(crate) mod call;
pub(crate) mod clock;
pub(crate) mod compatibility;
mod environment;
pub(crate) mod failed_streams;
mod login;
mod shard;
mod tls;

use std::collections::HashSet;
use std::fmt;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ticketrail_api::unary::Unary;
use ticketrail_api::v1;
use tokio::time::Instant;

use self::call::Repeat;
use crate::error::{Error, Result, TLS_FAILED};
use crate::transport::dialer::Dialer;
use crate::transport::endpoints::{self, Endpoints};
use crate::transport::login::Login;
use crate::transport::pool::{Pool, Route};
use crate::transport::retry::RetryBudget;
use crate::transport::tls::TlsOptions;

/// The default timeout of a call, including all its retries.
const CALL_TIMEOUT: Duration = Duration::from_secs(15);
/// The default time to retry while no endpoint accepts a connection. It is short, since the cluster is then down, not failing over.
pub(crate) const UNREACHABLE_MAX: Duration = Duration::from_secs(4);
/// The cap on timeouts. Unlike `Duration::MAX`, 30 years can be added to any clock, and sent as a deadline.
pub(crate) const FOR_EVER: Duration = Duration::from_secs(30 * 365 * 24 * 60 * 60);
/// The maximum response size that the client decodes. It is above the server's own limit, so that size errors come from the server.
pub(crate) const DECODE_BYTES_MAX: usize = 20 * 1024 * 1024;

/// A connection to a cluster. Cheap to clone; clones share their connections.
///
/// Any node serves any call. Calls go to the endpoints in turn, but frequent small publishes, receives, settlements and transactions
/// prefer the leader. Calls that fail because a node is gone or has no leader are repeated, on another node, until
/// [`ClientOptions::timeout`], but only where a repetition does no harm: see [`Error::is_outcome_unknown`].
#[derive(Clone)]
pub struct Client {
    pub(crate) shared: Arc<Shared>,
    pub(crate) namespace: String,
    pub(crate) shard: String,
    pub(crate) timeout: Duration,
    pub(crate) unreachable_max: Duration,
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client")
            .field("endpoints", &self.endpoints().collect::<Vec<_>>())
            .field("namespace", &self.namespace)
            .field("timeout", &self.timeout)
            .finish_non_exhaustive()
    }
}

#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) pool: Pool,
    /// The retry budget for calls.
    pub(crate) budget: RetryBudget,
    /// The retry budget for streams, which are reopened more slowly when it is spent.
    pub(crate) stream_budget: RetryBudget,
    /// Whether the cluster is known to support the fields of release 0.3.0. Safe to cache, because an upgrade is never undone.
    pub(crate) knows_newer_fields: AtomicBool,
    /// Set once the cluster is known to run release 0.4.0 or later.
    pub(crate) knows_settings_of_0_4_0: AtomicBool,
    /// Whether the cluster is known to support users, because it has recognized the login or denied a permission.
    pub(crate) has_users: AtomicBool,
    /// Hashes of the setting overrides that were already logged, so that each is logged only once.
    pub(crate) logged_overrides: Mutex<HashSet<u64>>,
}

/// How a [`Client`] behaves.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct ClientOptions {
    /// The namespace of all queues; `default` unless set.
    pub namespace: String,
    /// How long a call may take with all its retries, from the first attempt; 15 s by default. Waiting for messages is not included.
    pub timeout: Duration,
    /// How long a call retries while no endpoint accepts a connection, as when all nodes restart. The call's timeout still applies. Defaults
    /// to 4 s, or to the value passed to [`timeout()`](Self::timeout()). With zero, each endpoint is tried once.
    pub unreachable_max: Duration,
    is_unreachable_max_set: bool,
    pub(crate) tls: TlsOptions,
    pub(crate) login: Option<Login>,
    pub(crate) shard: String,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            namespace: String::new(),
            timeout: CALL_TIMEOUT,
            unreachable_max: UNREACHABLE_MAX,
            is_unreachable_max_set: false,
            tls: TlsOptions::default(),
            login: None,
            shard: String::new(),
        }
    }
}

impl ClientOptions {
    /// The defaults.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the namespace of all queues.
    #[must_use]
    pub fn namespace(mut self, namespace: impl Into<String>) -> Self {
        self.namespace = namespace.into();
        self
    }

    /// Sets how long a call may take with all its retries. `Duration::MAX` means forever.
    ///
    /// This also applies while no node accepts a connection, unless [`unreachable_max()`](Self::unreachable_max()) is set.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        if !self.is_unreachable_max_set {
            self.unreachable_max = timeout;
        }
        self
    }

    /// Sets how long a call keeps retrying while no endpoint accepts a connection.
    #[must_use]
    pub fn unreachable_max(mut self, unreachable_max: Duration) -> Self {
        self.unreachable_max = unreachable_max;
        self.is_unreachable_max_set = true;
        self
    }

    /// Connects, and returns when a node has answered. With a [`timeout()`](Self::timeout()) it waits for a cluster that is still starting.
    ///
    /// # Errors
    ///
    /// `INVALID_ENDPOINT`, `INVALID_CA`, `INVALID_LOGIN`, `TLS_FAILED`, `TLS_REQUIRED`, `NOT_LOGGED_IN`; `CONNECT_FAILED` or a similar error
    /// when no node answers in time.
    pub async fn connect<E>(self, endpoints: impl Endpoints<E>) -> Result<Client> {
        let client = self.connect_lazy(endpoints)?;
        client.cluster().await?;
        Ok(client)
    }

    /// Creates a client that connects when it is first used. Call it inside a Tokio runtime.
    ///
    /// # Errors
    ///
    /// `INVALID_ENDPOINT`, `INVALID_CA`, `INVALID_LOGIN`.
    pub fn connect_lazy<E>(self, endpoints: impl Endpoints<E>) -> Result<Client> {
        let endpoints = endpoints::parse(&endpoints.joined(), self.wants_tls())?;
        let dialer = Dialer::new(self.tls.connector(&endpoints)?, self.login)?;
        let shared = Shared {
            pool: Pool::new(&endpoints, dialer)?,
            budget: RetryBudget::new(Instant::now()),
            stream_budget: RetryBudget::new(Instant::now()),
            knows_newer_fields: AtomicBool::new(false),
            knows_settings_of_0_4_0: AtomicBool::new(false),
            has_users: AtomicBool::new(false),
            logged_overrides: Mutex::default(),
        };
        Ok(Client {
            shared: Arc::new(shared),
            namespace: self.namespace,
            shard: self.shard,
            timeout: self.timeout.min(FOR_EVER),
            unreachable_max: self.unreachable_max.min(FOR_EVER),
        })
    }
}

impl Client {
    /// Connects with the default options, and returns when a node has answered.
    ///
    /// ```no_run
    /// use ticketrail_client::Client;
    ///
    /// # async fn example() -> ticketrail_client::Result<()> {
    /// let client = Client::connect("node-1:7400,node-2:7400,node-3:7400").await?;
    /// let same = Client::connect(["node-1:7400", "node-2:7400", "node-3:7400"]).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `INVALID_ENDPOINT`; `CONNECT_FAILED` if no node accepts a connection within 4 s. A service that may start before the cluster uses
    /// [`connect_lazy`](Client::connect_lazy) or [`from_env`](Client::from_env).
    pub async fn connect<E>(endpoints: impl Endpoints<E>) -> Result<Self> {
        ClientOptions::new().connect(endpoints).await
    }

    /// Creates a client with the default options that connects when it is first used. Call it inside a Tokio runtime.
    ///
    /// # Errors
    ///
    /// `INVALID_ENDPOINT`.
    pub fn connect_lazy<E>(endpoints: impl Endpoints<E>) -> Result<Self> {
        ClientOptions::new().connect_lazy(endpoints)
    }

    /// Returns a client for another namespace that shares these connections.
    #[must_use]
    pub fn with_namespace(&self, namespace: impl Into<String>) -> Self {
        Self {
            namespace: namespace.into(),
            ..self.clone()
        }
    }

    /// The namespace of all queues; empty is `default`.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// The endpoints, in order, each with its scheme.
    pub fn endpoints(&self) -> impl Iterator<Item = &str> {
        self.shared.pool.endpoints()
    }

    /// The cluster as one node sees it.
    ///
    /// # Errors
    ///
    /// The errors common to all calls: see [`Error`].
    pub async fn cluster(&self) -> Result<v1::GetClusterResponse> {
        let (path, request) = (v1::GetClusterRequest::PATH, v1::GetClusterRequest {});
        let answer = self.call_path(
            path,
            Route::AnyNode,
            Repeat::Always,
            Duration::ZERO,
            request,
        );
        Ok(clock::with_time(answer.await?).into_inner())
    }

    /// Puts this client's namespace into a request that names none.
    pub(crate) fn fill_namespace(&self, namespace: &mut String) {
        if namespace.is_empty() {
            namespace.clone_from(&self.namespace);
        }
    }

    /// Adds the list of endpoints to the last error, after none of them has answered.
    pub(crate) fn none_answered(&self, last: Error) -> Error {
        let endpoints: Vec<_> = self.endpoints().collect();
        // Keep the error as it is for a single endpoint, or after a TLS failure, where "none answered" would be untrue.
        if endpoints.len() == 1 || last.reason() == TLS_FAILED {
            return last;
        }
        let all = endpoints.join(", ");
        let message = format!("none of {all} answered; the last: {}", last.message());
        last.with_message(message)
    }
}
