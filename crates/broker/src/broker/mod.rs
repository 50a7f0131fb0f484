//! [`Broker`], the node's own handle, and [`AuthorizedBroker`], the handle that protocols get.
//! The broker owns the components from the lower-level modules, and none of them refers back to it.
//!
//! The calls here delegate to a component (`consuming`, `workers`, `cluster`, `figures`), or read and write the state (`state`).
//! Higher-level modules add their own methods to [`AuthorizedBroker`], built on the helpers in `state`.

mod audit_entries;
pub(crate) mod authorized;
pub(crate) mod backup;
mod cluster;
pub(crate) mod consuming;
pub(crate) mod figures;
mod logins;
pub(crate) mod placement;
pub(crate) mod popper;
mod receipts;
pub(crate) mod removal_log;
pub(crate) mod reports;
pub(crate) mod required_rights;
pub(crate) mod settle;
pub(crate) mod state;
pub(crate) mod tuning;
mod workers;

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use ticketrail_core::version::SETTLEMENTS_BY_OWNER;
use ticketrail_raft::{Leadership, Replica, Watcher};
use tokio::task::JoinSet;

pub use self::authorized::AuthorizedBroker;
use crate::access::Access;
use crate::bodies::Bodies;
use crate::bucket::BucketAccess;
use crate::cluster::Cluster;
use crate::consuming::Deliverer;
use crate::consuming::drain::Drain;
use crate::input::valid::Valid;
use crate::log::Log;
use crate::overload::Admission;
use crate::runtime::Entropy;
use crate::usage::spans::Tracer;
use crate::usage::totals::Totals;

/// One node's broker. Cheap to clone; all clones share the same state.
#[derive(Clone)]
pub struct Broker {
    parts: Arc<Parts>,
}

/// The parts of a broker. A stream or a task keeps only those that it needs.
pub(crate) struct Parts {
    pub(crate) log: Arc<Log>,
    pub(crate) access: Arc<Access>,
    pub(crate) admission: Arc<Admission>,
    pub(crate) deliverer: Arc<Deliverer>,
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) browsed: Arc<Bodies>,
    pub(crate) bucket: Arc<BucketAccess>,
    pub(crate) entropy: Entropy,
    pub(crate) totals: Totals,
    pub(crate) producer_ids: AtomicU64,
    pub(crate) tracer: OnceLock<Arc<dyn Tracer>>,
    pub(crate) tasks: tokio::sync::Mutex<JoinSet<()>>,
}

impl Broker {
    pub(crate) fn of(parts: Parts) -> Self {
        let parts = Arc::new(parts);
        Self { parts }
    }

    pub(crate) fn log(&self) -> &Arc<Log> {
        &self.parts.log
    }

    pub(crate) fn access(&self) -> &Arc<Access> {
        &self.parts.access
    }

    /// The source of bodies for messages that are browsed or worked on.
    pub(crate) fn browsed(&self) -> &Arc<Bodies> {
        &self.parts.browsed
    }

    /// The source of bodies for messages that consumers get.
    pub(crate) fn delivered(&self) -> &Arc<Bodies> {
        &self.parts.deliverer.bodies
    }

    pub(crate) fn deliverer(&self) -> &Arc<Deliverer> {
        &self.parts.deliverer
    }

    /// Whether the cluster has an archive, as far as this node knows.
    #[must_use]
    pub fn has_archive(&self) -> bool {
        self.log().hub.has_archive()
    }

    pub(crate) fn bucket(&self) -> &Arc<BucketAccess> {
        &self.parts.bucket
    }

    pub(crate) fn entropy(&self) -> &Entropy {
        &self.parts.entropy
    }

    /// Tells whether this node is stopping.
    pub(crate) fn drain(&self) -> &Drain {
        &self.parts.deliverer.drain
    }

    /// How many ids this node has given to producers of batches before this one.
    pub(crate) fn count_producer_id(&self) -> u64 {
        self.parts.producer_ids.fetch_add(1, Ordering::Relaxed)
    }

    /// 128 random bits.
    pub(crate) fn random(&self) -> u128 {
        (self.parts.entropy)()
    }

    /// This node's admission control.
    #[must_use]
    pub fn admission(&self) -> &Arc<Admission> {
        &self.parts.admission
    }

    /// The underlying Raft replica.
    #[must_use]
    pub fn replica(&self) -> &Replica {
        &self.log().replica
    }

    /// Who leads, as this node knows.
    #[must_use]
    pub fn leadership(&self) -> Watcher<Leadership> {
        self.log().leadership.clone()
    }

    /// Whether the cluster delivers so little that its leader can serve all consumers; `None` if this node does not lead.
    #[must_use]
    pub fn leads_quiet_cluster(&self) -> Option<bool> {
        let log = self.log();
        let is_leader = log.leadership.borrow().is_leader;
        // In earlier versions, a consumer that moves while its node stops can lose leases.
        let may_move = log.hub.state_version() >= SETTLEMENTS_BY_OWNER;
        is_leader.then(|| may_move && log.hub.traffic.is_quiet(tokio::time::Instant::now()))
    }

    /// Marks a value as valid without checking it, so that tests can reach the state machine's own checks.
    /// Protocols cannot call this, since they have no [`Broker`].
    pub fn assume_valid<T>(&self, value: T) -> Valid<T> {
        Valid(value)
    }

    /// Ends all tasks and the replica.
    pub async fn shutdown(&self) {
        self.parts.tasks.lock().await.shutdown().await;
        self.log().replica.shutdown().await;
    }
}
