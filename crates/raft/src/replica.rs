//! The handle that the rest of the node holds.

use std::collections::BTreeMap;
use std::future::Future;
use std::marker::PhantomData;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use openraft::async_runtime::WatchReceiver;
use openraft::{Instant, Raft};
use ticketrail_core::{Located, NodeId, State};
use ticketrail_proto::peer::{Absence, Acknowledged};
use ticketrail_storage::{Identity, Log, StorageError, Stretch};
use tokio::sync::{mpsc, watch};

use crate::archive::Archiver;
use crate::checkpoint::{Checkpointer, LOOK_EVERY, Readers, Stored};
use crate::compaction::{CompactionCounts, DiskUse};
use crate::config::ReplicaConfig;
use crate::error::{BootstrapError, PeerRefusal, ProposeError, ReadError, StartError};
use crate::folders::Storage;
use crate::log::disk_reads::DiskReads;
use crate::log::store::LogStore;
use crate::node::membership::{ChangeError, MemberChange};
use crate::node::{Committed, Engine, Node, check_quorum, verify_disk};
use crate::replication::network::Network;
use crate::rollback::RollbackGuard;
use crate::runtime::Runtime;
use crate::runtime::production::NodeRuntime;
use crate::runtime::watched::Watcher;
use crate::snapshot::files::SnapshotFiles;
use crate::start;
use crate::state::applied::{AppliedSink, AppliedState, Clock, ReplicaState};
use crate::state::divergence::DigestCounts;
use crate::state::figures::Figures;
use crate::state::pins::Pinned;
use crate::state_machine::Machine;
use crate::status::{Leadership, Status};
use crate::transfer::{Fetcher, Offering, Serving, TransferCounts, Transfers};
use crate::types::PeerAddress;
use crate::wire::header::PeerHeader;
use crate::wire::transport::{PeerRequest, PeerResponse, Transport};

/// One replica of the cluster's state. Cheap to clone; all clones are the same replica.
#[derive(Clone)]
pub struct Replica {
    shared: Arc<ReplicaState>,
    engine: Arc<dyn Engine>,
    log: Log,
    body_reads: DiskReads,
    unpacking: DiskReads,
    compactions: Arc<CompactionCounts>,
    transfers: Arc<Transfers>,
    rollback: Arc<RollbackGuard>,
    archiver: Archiver,
    dead_bytes_max: u64,
}

impl Replica {
    /// Starts on tokio; to be called inside its runtime. When it returns, the state holds at least
    /// what this node knew to be committed before.
    ///
    /// # Errors
    /// When what is on the disk is broken, or not this node's; see [`StartError`].
    // Boxed and not inlined, so that openraft is compiled once, here, and not in each crate that awaits this.
    #[inline(never)]
    pub fn start(
        config: ReplicaConfig,
        storage: Storage,
        transport: Arc<dyn Transport>,
        sink: Arc<dyn AppliedSink>,
    ) -> BoxFuture<'static, Result<Self, StartError>> {
        Box::pin(Self::start_on::<NodeRuntime>(
            config, storage, transport, sink,
        ))
    }

    /// As [`Replica::start`] on another runtime: for the simulator.
    ///
    /// # Errors
    /// As [`Replica::start`].
    pub async fn start_on<R: Runtime>(
        config: ReplicaConfig,
        mut storage: Storage,
        transport: Arc<dyn Transport>,
        sink: Arc<dyn AppliedSink>,
    ) -> Result<Self, StartError> {
        let owner = Identity {
            cluster_id: config.cluster_id,
            node_id: config.node_id.0,
        };
        let raft_config = config
            .openraft()
            .map_err(|error| StartError::Config(error.to_string()))?;
        let snapshot_files = SnapshotFiles::open(storage.snapshots.clone(), owner)
            .map_err(StartError::io("reading the snapshot files"))?;
        let snapshot_files = Arc::new(snapshot_files);
        let (readers, counts) = (Readers::default(), Arc::<TransferCounts>::default());
        let fetcher = Fetcher {
            peer_header: PeerHeader::new(&config),
            transport: transport.clone(),
            log: storage.log.clone(),
            snapshot_files: snapshot_files.clone(),
            holds: readers.holds.clone(),
            counts: counts.clone(),
            progress: Arc::default(),
            stop: Arc::default(),
            free_bytes_min: Arc::default(),
            is_leader_stalled: Arc::default(),
            rate: config.fetch_bytes_per_second,
        };
        let restored = start::restored::<R>(&config, &mut storage, &fetcher).await?;
        let restored_index = restored.meta.last_log_id.map(|id| id.index);
        let mut applied = AppliedState::new(
            restored.state,
            restored.meta.last_log_id,
            restored.meta.last_membership,
        );
        applied.replaced = restored.rewrite;
        let replay_upto = storage.log.state().last.map(|last| last.index);
        let pages = start::pages(&config, storage.log.clone(), snapshot_files.clone());
        let mut shared = ReplicaState::new(
            config.node_id,
            clock::<R>(),
            sink,
            applied,
            pages,
            replay_upto,
        );
        shared.offloaded = snapshot_files.offloaded.clone();
        shared.planted_divergence = config.planted_divergence;
        let shared = Arc::new(shared);
        let mark = snapshot_files.clone();
        // Each hook is set only here, so `set` cannot fail.
        let _ = shared
            .on_divergence
            .set(Box::new(move || mark.mark_wrong()));
        let log = storage.log.clone();
        let _ = shared
            .on_version
            .set(Box::new(move |version| log.raise_format(version)));
        stop_with_the_log(&shared, &storage.log);

        let serving = Serving::new(
            storage.log.clone(),
            shared.now.clone(),
            readers.exports.clone(),
            counts,
            &config,
        );
        let transfers = Arc::new(Transfers::new(readers.clone(), serving, fetcher));
        let offering = Offering {
            peer_header: PeerHeader::new(&config),
            transport: transport.clone(),
            transfers: transfers.clone(),
            shared: shared.clone(),
        };
        let rollback = Arc::new(RollbackGuard::new(
            &config,
            shared.clone(),
            storage.log.clone(),
        ));
        let network = Network {
            rollback: rollback.clone(),
            append_timeout: Duration::from_millis(config.append_timeout_ms),
            offering: Arc::new(offering),
            runtime: PhantomData::<fn() -> R>,
        };
        let raft = Raft::new(
            config.node_id.0,
            Arc::new(raft_config),
            network,
            LogStore::<R>::new(storage.log.clone()),
            Machine::<R>::new(
                shared.clone(),
                snapshot_files.clone(),
                storage.log.clone(),
                readers.holds.clone(),
            ),
        );
        let raft = raft.await.map_err(|error| {
            // Prefer a failure recorded by apply or the log over openraft's error, since it is closer to the root cause.
            let nearer = shared.failure.borrow().clone();
            StartError::Raft(nearer.unwrap_or_else(|| error.to_string()))
        })?;
        let metrics = raft.server_metrics();
        let voters = move || {
            metrics
                .borrow_watched()
                .membership_config
                .membership()
                .get_joint_config()
                .clone()
        };
        let _ = rollback.members.voters.set(Box::new(voters));

        let compactions = readers.compactions.clone();
        let dead_bytes_max = config.dead_bytes_max;
        let (written, snapshots) = mpsc::channel(4);
        let mut checkpointer = Checkpointer::new(
            shared.clone(),
            storage.log.clone(),
            Stored {
                store: restored.checkpoint,
                opener: storage.checkpoint,
                last_index: restored_index.filter(|_| !restored.rewrite),
            },
            snapshot_files,
            readers.clone(),
            written,
            config.clone(),
        );
        let idle = transfers.clone();
        let worker = R::worker(
            "checkpoint",
            LOOK_EVERY,
            Box::new(move |last| {
                idle.serving.look();
                checkpointer.run_once(last);
            }),
        );
        drop(R::spawn(Node::<R>::watch_leadership(
            raft.server_metrics(),
            raft.metrics(),
            shared.clone(),
        )));
        drop(R::spawn(Node::<R>::watch_snapshots(
            raft.clone(),
            snapshots,
        )));
        let node = Node::new(
            raft,
            shared.clone(),
            config,
            transport,
            transfers.clone(),
            rollback.clone(),
            storage.log.clone(),
        );
        node.attach(worker);
        let node = Arc::new(node);
        drop(R::spawn(verify_disk::run(Arc::downgrade(&node))));
        let timeout = node.config.election_timeout;
        drop(R::spawn(check_quorum::run(Arc::downgrade(&node), timeout)));
        let archiver = Archiver {
            owner,
            shared: shared.clone(),
            log: storage.log.clone(),
            readers,
            threads: DiskReads::new::<R>(),
            surveying: Arc::default(),
            free_bytes_min: transfers.receiving.fetcher.free_bytes_min.clone(),
        };
        Ok(Self {
            archiver,
            shared,
            engine: node,
            rollback,
            log: storage.log,
            body_reads: DiskReads::new::<R>(),
            unpacking: DiskReads::new::<R>(),
            compactions,
            transfers,
            dead_bytes_max,
        })
    }

    /// Forms a cluster of these members, which must all be empty. Call this on any one of them, or on all of them with the
    /// same `members`.
    ///
    /// # Errors
    /// See [`BootstrapError`]; `AlreadyInitialized` is harmless.
    pub async fn bootstrap(
        &self,
        members: BTreeMap<NodeId, PeerAddress>,
    ) -> Result<(), BootstrapError> {
        self.engine.bootstrap(members).await
    }

    /// Whether this node belongs to a cluster.
    #[must_use]
    pub fn is_initialized(&self) -> bool {
        self.engine.is_initialized()
    }

    /// Whether this node's disk is known to hold every vote and entry that it has acknowledged. If not, [`Status::disk_doubt`] says why.
    #[must_use]
    pub fn is_disk_verified(&self) -> bool {
        self.rollback.is_verified()
    }

    /// How far each member is known to have acknowledged the log. Save this, and pass it as [`crate::Past::acknowledged`] at the next start.
    #[must_use]
    pub fn acknowledged(&self) -> Vec<Acknowledged> {
        self.rollback.to_keep()
    }

    /// The absent voters that the cluster stopped waiting for. Save this, and pass it as [`crate::Past::absences`] at the next start.
    #[must_use]
    pub fn absences(&self) -> Vec<Absence> {
        self.rollback.absences()
    }

    /// Proposes an encoded `store.v1.Entry`, which is appended in `term` or not at all. Resolves when it is committed and
    /// applied here. Proposals enter the log in the order of the calls (not of the polls), and many may
    /// be in flight. While this leader cannot reach a majority, the proposal waits for
    /// as long as the term lasts.
    ///
    /// # Errors
    /// See [`ProposeError`]: only `NotLeader` and `Invalid` are sure to have no effect.
    pub fn propose(
        &self,
        term: u64,
        payload: Bytes,
    ) -> impl Future<Output = Result<Committed, ProposeError>> + Send + 'static {
        self.engine.propose(term, payload)
    }

    /// Resolves when the local state holds everything that was committed when this was called.
    ///
    /// # Errors
    /// See [`ReadError`].
    pub async fn read_index(&self) -> Result<(), ReadError> {
        self.engine.clone().read_index().await
    }

    /// Runs `look` with the state locked. This blocks apply, so keep it short, and do not call back into the replica.
    pub fn with_state<T>(&self, look: impl FnOnce(&State) -> T) -> T {
        look(&self.shared.lock().state)
    }

    /// Keeps the bodies of messages readable. Call it while `_locked` is the state that has them, or that they have just left.
    #[must_use]
    pub fn pin(&self, _locked: &State, messages: Arc<[Located]>) -> Pinned {
        self.shared.pins.pin(messages)
    }

    /// Subscribes to the current leader and to changes of leadership.
    #[must_use]
    pub fn leadership(&self) -> Watcher<Leadership> {
        self.shared.leadership.subscribe()
    }

    /// The replica as it is now.
    #[must_use]
    pub fn status(&self) -> Status {
        self.engine.status()
    }

    /// The replica's metrics. Cheap, and never waits for apply.
    #[must_use]
    pub fn figures(&self) -> Figures {
        Figures::of(&self.shared.counts, &self.log, &self.body_reads, self.now())
    }

    /// How many pages of streams' indexes this process has read from the disk.
    #[must_use]
    pub fn page_reads(&self) -> u64 {
        self.shared.pages.reads.load(Ordering::Relaxed)
    }

    /// The maximum size of a log entry in bytes.
    #[must_use]
    pub fn entry_bytes_max(&self) -> usize {
        self.log.payload_bytes_max()
    }

    /// Reads an applied entry's payload from memory or disk; it exists while the state refers to it. Blocks, so do not call it in async tasks.
    ///
    /// # Errors
    /// `NoSuchEntry` when it is gone; `DataLoss` when its bytes are damaged.
    pub fn body(&self, index: u64) -> Result<Bytes, StorageError> {
        self.log.read_body(index)
    }

    /// The payload of an applied entry, if it is in memory.
    #[must_use]
    pub fn cached_body(&self, index: u64) -> Option<Bytes> {
        self.log.cached_body(index)
    }

    /// Locates the first payload at or after entry `from` on disk, and the following ones that fit a read of `bytes_max`. Only
    /// applied entries count, since another leader may still replace later ones.
    #[must_use]
    pub fn locate_bodies(&self, from: u64, bytes_max: usize) -> Option<Stretch> {
        let applied = self.with_state(State::applied_index);
        self.log.locate_bodies(from..=applied, bytes_max)
    }

    /// Runs `read` on `stretch` on a blocking thread, once the budget for disk reads allows it.
    ///
    /// # Errors
    /// The runtime ends.
    pub async fn read_bodies<T: Send + 'static>(
        &self,
        stretch: Stretch,
        read: impl FnOnce(Stretch) -> T + Send + 'static,
    ) -> std::io::Result<T> {
        self.body_reads.run(stretch, read).await
    }

    /// Runs `work`, which unpacks up to `bytes`, outside the runtime's threads. It has a budget like that of reads, but never waits for a disk.
    ///
    /// # Errors
    /// The runtime ends.
    pub async fn unpack<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> std::io::Result<T> {
        self.unpacking.run_for(bytes, work).await
    }

    /// The disk space used by the log and the message bodies. Measuring it blocks apply only briefly.
    #[must_use]
    pub fn disk_use(&self) -> DiskUse {
        DiskUse::of(&self.log, &self.shared, self.dead_bytes_max)
    }

    /// What compaction of bodies did since the start.
    #[must_use]
    pub fn compactions(&self) -> &CompactionCounts {
        &self.compactions
    }

    /// Answers a peer's request. Poll the futures for one peer's requests in the order of arrival; one need not
    /// finish before the next is polled.
    ///
    /// # Errors
    /// See [`PeerRefusal`].
    pub fn handle(
        &self,
        request: PeerRequest,
    ) -> impl Future<Output = Result<PeerResponse, PeerRefusal>> + Send + 'static {
        self.engine.clone().handle(request)
    }

    /// Copies of this node's state and bodies, for backups and for the archive.
    #[must_use]
    pub fn archiver(&self) -> &Archiver {
        &self.archiver
    }

    /// Counters of the snapshot transfers to and from peers.
    #[must_use]
    pub fn transfer_counts(&self) -> Arc<TransferCounts> {
        self.transfers.counts.clone()
    }

    /// What the comparison of digests found.
    #[must_use]
    pub fn digest_counts(&self) -> &DigestCounts {
        self.shared.digests.counts()
    }

    /// Asks another voter to lead. Choose the one whose log is the most complete, and watch
    /// [`Replica::leadership`] for the change: this leader sends no heartbeats from now on. Does
    /// nothing if `to` is not a voter; otherwise a sole voter would stop leading and wait for a successor for ever.
    pub async fn transfer_leadership(&self, to: NodeId) {
        self.engine.transfer_leadership(to).await;
    }

    /// Makes one change of the members, while this node leads. Resolves when the change is committed
    /// and applied here.
    ///
    /// # Errors
    /// See [`ChangeError`].
    pub async fn change_members(&self, change: MemberChange) -> Result<(), ChangeError> {
        self.engine.change_members(change).await
    }

    /// Stands for election in place of the leader of `term`, whose process is known to be gone: to be
    /// called on each follower that knows it, and never for a leader that is only slow or silent.
    pub async fn succeed(&self, dead: NodeId, term: u64) {
        self.engine.clone().succeed(dead, term).await;
    }

    /// Time on the clock of [`Leadership::since`].
    #[must_use]
    pub fn now(&self) -> Duration {
        (self.shared.now)()
    }

    /// Bytes of recycled log files that await reuse. The log can write to this space even when the disk is full.
    #[must_use]
    pub fn spare_log_bytes(&self) -> u64 {
        self.log.spare_bytes()
    }

    /// Whether the log is short of disk space or file descriptors.
    #[must_use]
    pub fn log_shortage(&self) -> ticketrail_storage::LogShortage {
        self.log.shortage()
    }

    /// Reports the free disk space. Checkpoints wait if they might not fit. If `is_short`, the log is purged sooner.
    /// A snapshot is not fetched if it would take the free space below `free_bytes_min`.
    pub fn disk_measured(&self, free_bytes: u64, free_bytes_min: u64, is_short: bool) {
        let fetcher = &self.transfers.receiving.fetcher;
        fetcher
            .free_bytes_min
            .store(free_bytes_min, Ordering::Relaxed);
        self.shared.disk_space.measured(free_bytes, is_short);
    }

    /// Subscribes to this node's fatal error, which is `None` until the log fails, an entry cannot be applied, or Raft
    /// itself ends.
    #[must_use]
    pub fn failure(&self) -> watch::Receiver<Option<String>> {
        self.shared.failure.subscribe()
    }

    /// Reports a fatal error from outside the replica, so that this node stops. Only the first reason is kept.
    pub fn fail(&self, reason: &str) {
        self.shared.fail(reason);
    }

    /// Resolves with the reason when this node must stop.
    pub async fn failed(&self) -> String {
        let mut failure = self.failure();
        let failed = failure.wait_for(Option::is_some).await;
        failed
            .ok()
            .and_then(|reason| reason.clone())
            .unwrap_or_default()
    }

    /// Stops Raft and the checkpoint worker, within a few seconds. Writes a final checkpoint if the log is durable up to the applied entry.
    /// The caller must close the log and its writer afterwards.
    pub async fn shutdown(&self) {
        self.engine.shutdown().await;
    }
}

impl std::fmt::Debug for Replica {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Replica({})", self.shared.node_id)
    }
}

fn clock<R: Runtime>() -> Clock {
    let start = R::Instant::now();
    Arc::new(move || start.elapsed())
}

/// Fails the replica when its log fails. The hook holds a weak reference, since the log outlives the replica.
fn stop_with_the_log(shared: &Arc<ReplicaState>, log: &Log) {
    let shared = Arc::downgrade(shared);
    log.on_failure(Box::new(move |error| {
        if let Some(shared) = shared.upgrade() {
            shared.fail(&format!("the log stopped: {error}"));
        }
    }));
}
