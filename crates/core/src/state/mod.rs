//! The state of a cluster: its queues, exchanges, namespaces, producers, jobs, schedules and users, and the lookups for them.
//!
//! The methods that change the state are in other folders. `apply/entry.rs` has [`State::apply`].

mod archive;
mod audit;
mod batch_keys;
pub(crate) mod caps;
mod catalog;
pub(crate) mod label_rows;
pub(crate) mod namespace;
mod policies;
pub(crate) mod producer;
mod quota;
pub(crate) mod readers;
pub(crate) mod request_log;
pub(crate) mod requests;
mod routing;
mod schedules;
mod sequences;
mod transactionals;
mod transactions;
pub(crate) mod users;

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::fmt;

use crate::collections::tally::Tally;
use crate::collections::tracked::Tracked;
use crate::context::ApplyContext;
use crate::data::ancestor::Ancestor;
use crate::data::audit::AuditRow;
use crate::data::id::{
    ExchangeId, JobId, LeaseTime, MessageId, NodeId, ProducerId, QueueId, WallTime,
};
use crate::data::job::JobRow;
use crate::data::row::{NodeRow, TransactionRow};
use crate::data::tls::TlsRule;
use crate::data::version::CREATION_TIMES;
use crate::exchanges::{Edges, Exchange};
use crate::queue::Queue;
use crate::state::label_rows::LabelRows;
use crate::state::namespace::Namespace;
use crate::state::producer::Producer;
use crate::state::readers::Readers;
use crate::state::request_log::RequestLog;
use crate::state::requests::Requests;
use crate::state::users::Users;

/// The state machine: see [`State::apply`]. Made empty, or from rows by [`State::restore`].
#[derive(Default)]
pub struct State {
    pub(crate) applied_index: u64,
    pub(crate) digest: u64,
    /// The pair (cluster id, hash seed); `None` before bootstrap.
    pub(crate) bootstrap: Option<(u128, u64)>,
    /// Oldest first.
    pub(crate) ancestors: Vec<Ancestor>,
    pub(crate) next_queue: QueueId,
    pub(crate) next_exchange: ExchangeId,
    pub(crate) next_message_id: MessageId,
    pub(crate) unroutable: u64,
    pub(crate) namespaces: Tracked<String, Namespace>,
    /// All work queues, streams and consumer groups.
    pub(crate) queues: BTreeMap<QueueId, Box<Queue>>,
    /// The groups of each stream that has any.
    pub(crate) readers: BTreeMap<QueueId, Readers>,
    /// Groups of all streams.
    pub(crate) group_count: usize,
    pub(crate) exchanges: Tracked<ExchangeId, Exchange>,
    /// The edges from exchanges to their targets.
    pub(crate) edges: Edges,
    /// Exchanges with `auto_delete` that have lost their last binding.
    pub(crate) unbound: BTreeSet<ExchangeId>,
    /// Bindings of all exchanges.
    pub(crate) binding_count: u64,
    pub(crate) labels: LabelRows,
    pub(crate) policies: policies::PolicyRows,
    /// Every node id that is or was in use.
    pub(crate) nodes: Tracked<NodeId, NodeRow>,
    /// Empty until a policy is set.
    pub(crate) tls_rule: Tracked<(), TlsRule>,
    pub(crate) archive: archive::Archive,
    pub(crate) catalog: catalog::Catalog,
    pub(crate) users: Users,
    /// The audit log, by number.
    pub(crate) audit: Tracked<u64, Box<AuditRow>>,
    pub(crate) producers: Tracked<ProducerId, Producer>,
    /// Producers by their last use.
    pub(crate) producer_uses: BTreeSet<(WallTime, ProducerId)>,
    /// Producers with a name.
    pub(crate) named_producers: usize,
    /// The producers that are not resting. Only these are in `producer_uses`.
    pub(crate) awake_producers: Tally,
    /// How many deduplication ids the quotas of all namespaces allow beyond the default.
    pub(crate) extra_ids: u64,
    /// Recent publishes by request id, for recognising retries.
    pub(crate) requests: Requests,
    /// Recent transactions by request id, for recognising retries.
    pub(crate) transactions: RequestLog<TransactionRow>,
    /// Queues whose parked dead letters can move or be dropped now.
    pub(crate) unparking: BTreeSet<QueueId>,
    /// Queues whose parked dead letters go to an exchange.
    pub(crate) forwarding: BTreeSet<QueueId>,
    /// Queues that exceed a size limit and have messages to evict.
    pub(crate) overfull: BTreeSet<QueueId>,
    /// The jobs that redrive or delete dead letters, or undo a redrive.
    pub(crate) jobs: Tracked<JobId, Box<JobRow>>,
    pub(crate) next_job: JobId,
    pub(crate) schedules: schedules::Schedules,
    pub(crate) sequences: sequences::Sequences,
    pub(crate) transactionals: transactionals::Transactionals,
    pub(crate) meta_dirty: bool,
    pub(crate) context: ApplyContext,
}

impl State {
    /// The state before the first entry.
    #[must_use]
    pub fn new() -> Self {
        Self {
            next_queue: QueueId(1),
            next_exchange: ExchangeId(1),
            next_message_id: MessageId(1),
            next_job: JobId(1),
            meta_dirty: true,
            ..Self::default()
        }
    }

    /// Borrows a queue for modification, together with the shared context, and marks the queue as changed.
    pub(crate) fn change(&mut self, id: QueueId) -> Option<(&mut Queue, &mut ApplyContext)> {
        let queue = self.queues.get_mut(&id)?;
        queue.catch_up(&self.context.messages);
        self.context.touch(id);
        Some((queue, &mut self.context))
    }

    /// Adds a queue. Returns false if its id was taken.
    pub(crate) fn insert_queue(&mut self, queue: Box<Queue>) -> bool {
        let id = queue.id;
        queue.note_cleaning(&mut self.context.messages);
        let is_new = self.queues.insert(id, queue).is_none();
        self.share_settings(id);
        is_new
    }

    /// Queues that are created in bulk mostly have equal settings, so a queue shares them with the one before it where it can.
    pub(crate) fn share_settings(&mut self, id: QueueId) {
        let mut last = self.queues.range_mut(..=id).rev();
        if let (Some((_, queue)), Some((_, before))) = (last.next(), last.next()) {
            if queue.settings == before.settings {
                queue.settings = Arc::clone(&before.settings);
            }
            if queue.policy == before.policy {
                queue.policy.clone_from(&before.policy);
            }
        }
    }

    /// The creation time to record for an object that is created now.
    pub(crate) fn creation_time(&self) -> Option<WallTime> {
        self.has(CREATION_TIMES).then_some(self.context.wall_now)
    }

    /// Index of the last entry applied or skipped.
    #[must_use]
    pub fn applied_index(&self) -> u64 {
        self.applied_index
    }

    /// Digest of everything answered so far; equal on replicas at equal index.
    #[must_use]
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// Replicated lease time.
    #[must_use]
    pub fn lease_now(&self) -> LeaseTime {
        self.context.lease_now
    }

    /// Replicated wall time.
    #[must_use]
    pub fn wall_now(&self) -> WallTime {
        self.context.wall_now
    }

    /// Version of the state machine; 0 before bootstrap.
    #[must_use]
    pub fn version(&self) -> u32 {
        self.context.version
    }

    /// Identity of the cluster; none before bootstrap.
    #[must_use]
    pub fn cluster_id(&self) -> Option<u128> {
        self.bootstrap.map(|(cluster_id, _)| cluster_id)
    }

    /// How many deduplication ids all queues and streams remember.
    #[must_use]
    pub fn deduplication_ids(&self) -> u64 {
        self.context.deduplication.counts.total()
    }

    /// How many deduplication ids each namespace remembers, by name. Namespaces without any are left out.
    pub fn deduplication_ids_by_namespace(&self) -> impl Iterator<Item = (&str, u64)> {
        self.context.deduplication.counts.holders()
    }

    /// Whether the cluster has reached this state machine version.
    pub(crate) fn has(&self, version: u32) -> bool {
        self.context.has(version)
    }
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("State")
            .field("applied_index", &self.applied_index)
            .field("digest", &self.digest)
            .field("queues", &self.queues.len())
            .finish_non_exhaustive()
    }
}
