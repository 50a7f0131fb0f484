//! The running Raft node, generic over its runtime. [`crate::Replica`] wraps it and hides the type parameter.

pub(crate) mod check_quorum;
mod dead_leader;
mod install_snapshot;
pub(crate) mod membership;
mod propose;
mod read;
mod serve;
pub(crate) mod verify_disk;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use openraft::async_runtime::WatchReceiver;
use openraft::async_runtime::watch::Watch;
use openraft::errors::{Fatal, InitializeError, LinearizableReadError, RaftError};
use openraft::metrics::{RaftMetrics, RaftServerMetrics};
use openraft::{AsyncRuntime, Instant, Raft, RaftState, ReadPolicy};
use ticketrail_core::{NodeId, Outcome};
use ticketrail_storage::Log;
use tokio::sync::mpsc;

use self::membership::{ChangeError, MemberChange};
use self::propose::Proposals;
use crate::checkpoint::SnapshotWritten;
use crate::config::ReplicaConfig;
use crate::error::{BootstrapError, PeerRefusal, ProposeError, ReadError};
use crate::log::store::id_of;
use crate::rollback::RollbackGuard;
use crate::runtime::{Runtime, Worker};
use crate::state::applied::ReplicaState;
use crate::state_machine::Machine;
use crate::status::{Leadership, Member, Status, TransferProgress};
use crate::transfer::Transfers;
use crate::types::{LogId, PeerAddress, Types, term_of};
use crate::wire::codec;
use crate::wire::header::PeerHeader;
use crate::wire::transport::{PeerRequest, PeerResponse, Transport};

/// The maximum attempts to confirm a read, if the confirming answers belonged to older requests.
const READ_ATTEMPTS: usize = 3;
/// Longest wait for openraft's tasks to end.
const SHUTDOWN_MAX: Duration = Duration::from_millis(1_500);

/// A proposal that was committed, and applied on this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Committed {
    /// Index of its entry.
    pub index: u64,
    /// The outcome of each command.
    pub outcomes: Arc<[Outcome]>,
}

/// What [`crate::Replica`] asks of the node, whatever runtime it is on.
pub(crate) trait Engine: Send + Sync {
    fn bootstrap(
        &self,
        members: BTreeMap<NodeId, PeerAddress>,
    ) -> BoxFuture<'static, Result<(), BootstrapError>>;
    fn is_initialized(&self) -> bool;
    fn propose(
        &self,
        term: u64,
        payload: Bytes,
    ) -> BoxFuture<'static, Result<Committed, ProposeError>>;
    fn read_index(self: Arc<Self>) -> BoxFuture<'static, Result<(), ReadError>>;
    fn handle(
        self: Arc<Self>,
        request: PeerRequest,
    ) -> BoxFuture<'static, Result<PeerResponse, PeerRefusal>>;
    fn transfer_leadership(&self, to: NodeId) -> BoxFuture<'static, ()>;
    fn change_members(&self, change: MemberChange) -> BoxFuture<'static, Result<(), ChangeError>>;
    fn succeed(self: Arc<Self>, dead: NodeId, term: u64) -> BoxFuture<'static, ()>;
    fn status(&self) -> Status;
    fn shutdown(&self) -> BoxFuture<'static, ()>;
}

type Watched<R, T> = <<R as AsyncRuntime>::Watch as Watch>::Receiver<T>;
type Metrics<R> = Watched<R, RaftMetrics<Types<R>>>;
type ServerMetrics<R> = Watched<R, RaftServerMetrics<Types<R>>>;

/// openraft's handle, with our types.
pub(crate) type Openraft<R> = Raft<Types<R>, Machine<R>>;

pub(crate) struct Node<R: Runtime> {
    pub(crate) raft: Openraft<R>,
    pub(crate) shared: Arc<ReplicaState>,
    pub(crate) config: ReplicaConfig,
    pub(crate) peer_header: PeerHeader,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) reads: read::Rounds,
    pub(crate) transfers: Arc<Transfers>,
    pub(crate) rollback: Arc<RollbackGuard>,
    proposals: Proposals,
    log: Log,
    worker: Mutex<Option<Worker>>,
}

impl<R: Runtime> Node<R> {
    pub(crate) fn new(
        raft: Openraft<R>,
        shared: Arc<ReplicaState>,
        config: ReplicaConfig,
        transport: Arc<dyn Transport>,
        transfers: Arc<Transfers>,
        rollback: Arc<RollbackGuard>,
        log: Log,
    ) -> Self {
        Self {
            raft,
            shared,
            peer_header: PeerHeader::new(&config),
            config,
            transport,
            transfers,
            rollback,
            reads: read::Rounds::default(),
            proposals: Proposals::default(),
            log,
            worker: Mutex::new(None),
        }
    }

    pub(crate) fn attach(&self, worker: Worker) {
        *self.worker.lock().expect("no panic under this lock") = Some(worker);
    }

    pub(crate) fn metrics(&self) -> RaftMetrics<Types<R>> {
        self.raft.metrics().borrow_watched().clone()
    }

    /// The last entry of this node's log, synced or not.
    pub(crate) fn last_log_id(&self) -> Option<LogId> {
        self.log.state().last.map(id_of)
    }

    /// Publishes changes of leadership until openraft ends, and reports an unexpected end as a failure. The task holds no Raft
    /// handle, so it does not keep a dropped replica alive.
    pub(crate) async fn watch_leadership(
        mut server: ServerMetrics<R>,
        metrics: Metrics<R>,
        shared: Arc<ReplicaState>,
    ) {
        loop {
            let seen = {
                let metrics = server.borrow_and_update();
                let leader = metrics.current_leader.map(NodeId);
                Leadership {
                    term: metrics.vote.leader_id().term,
                    leader,
                    is_leader: metrics.state.is_leader() && leader == Some(shared.node_id),
                    since: (shared.now)(),
                }
            };
            shared.leadership.send_if_modified(|known| {
                let changed = Leadership {
                    since: known.since,
                    ..seen
                } != *known;
                if changed {
                    let is_new = (seen.term, seen.leader) != (known.term, known.leader);
                    if is_new && let Some(leader) = seen.leader {
                        tracing::info!(%leader, term = seen.term, "leader elected");
                        shared.counts.note_leader();
                    }
                    *known = seen;
                }
                changed
            });
            if server.changed().await.is_err() {
                break;
            }
        }
        match metrics.borrow_watched().running_state.clone() {
            Err(Fatal::Stopped) => {}
            Err(fatal) => shared.fail(&format!("raft ended: {fatal}")),
            Ok(()) => shared.fail("raft ended by a panic"),
        }
        shared.leadership.send_modify(|known| {
            known.leader = None;
            known.is_leader = false;
        });
    }

    /// Tells openraft of new snapshot files, and what it may purge.
    pub(crate) async fn watch_snapshots(
        raft: Openraft<R>,
        mut written: mpsc::Receiver<SnapshotWritten>,
    ) {
        while let Some(snapshot) = written.recv().await {
            // Ignore errors: they mean that openraft has stopped, and then `written` closes too, which ends this loop.
            let _ = raft.trigger().snapshot().await;
            if let Some(upto) = snapshot.purge_upto {
                let _ = raft.trigger().purge_log(upto).await;
            }
        }
    }

    /// Has a majority confirm that this node leads. Returns an index that covers everything committed before the call.
    pub(crate) async fn leader_read_index(&self) -> Result<u64, ReadError> {
        let begun = self.shared.answered.now();
        for _ in 0..READ_ATTEMPTS {
            let index = self.read_index_of_openraft().await?;
            if self.is_confirmed_since(begun) {
                return Ok(index);
            }
        }
        let late = "all that its peers answered was sent before";
        Err(ReadError::NotConfirmed(late.to_owned()))
    }

    fn is_confirmed_since(&self, begun: u64) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let voters = metrics.membership_config.membership().get_joint_config();
        let answered = &self.shared.answered;
        answered.since(begun, self.config.node_id, voters)
    }

    async fn read_index_of_openraft(&self) -> Result<u64, ReadError> {
        match self.raft.get_read_log_id(ReadPolicy::ReadIndex).await {
            Ok((read, _)) => Ok(read.index()),
            Err(RaftError::APIError(LinearizableReadError::ForwardToLeader(_))) => Err(
                ReadError::NotConfirmed("it does not lead any more".to_owned()),
            ),
            Err(RaftError::APIError(error)) => Err(ReadError::NotConfirmed(error.to_string())),
            Err(RaftError::Fatal(_)) => Err(ReadError::Stopped),
        }
    }
}

impl<R: Runtime> Engine for Node<R> {
    fn bootstrap(
        &self,
        members: BTreeMap<NodeId, PeerAddress>,
    ) -> BoxFuture<'static, Result<(), BootstrapError>> {
        let raft = self.raft.clone();
        let members: BTreeMap<u64, PeerAddress> = members
            .into_iter()
            .map(|(id, address)| (id.0, address))
            .collect();
        Box::pin(async move {
            raft.initialize(members).await.map_err(|error| match error {
                RaftError::APIError(InitializeError::NotAllowed(_)) => {
                    BootstrapError::AlreadyInitialized
                }
                RaftError::APIError(
                    InitializeError::NotInMembers(_) | InitializeError::InvalidMembership(_),
                ) => BootstrapError::NotAMember,
                RaftError::Fatal(_) => BootstrapError::Stopped,
            })
        })
    }

    fn is_initialized(&self) -> bool {
        let log = self.log.state();
        log.last.is_some() || log.vote.is_some()
    }

    fn propose(
        &self,
        term: u64,
        payload: Bytes,
    ) -> BoxFuture<'static, Result<Committed, ProposeError>> {
        let bytes_max = self
            .config
            .entry_bytes_max
            .min(self.log.payload_bytes_max());
        if payload.len() > bytes_max || !codec::is_payload(&payload) {
            return Box::pin(async { Err(ProposeError::Invalid) });
        }
        self.proposals.propose(self.raft.clone(), term, payload)
    }

    fn read_index(self: Arc<Self>) -> BoxFuture<'static, Result<(), ReadError>> {
        Box::pin(read::read_index(self))
    }

    fn handle(
        self: Arc<Self>,
        request: PeerRequest,
    ) -> BoxFuture<'static, Result<PeerResponse, PeerRefusal>> {
        serve::handle(self, request)
    }

    fn transfer_leadership(&self, to: NodeId) -> BoxFuture<'static, ()> {
        let (raft, me) = (self.raft.clone(), self.config.node_id);
        Box::pin(async move {
            let votes = move |state: &RaftState<Types<R>>| {
                let membership = state.membership_state.effective().membership();
                to != me && membership.voter_ids().any(|voter| voter == to.0)
            };
            // Ignore errors: they mean that the replica has stopped, and so is no longer the leader anyway.
            if raft.with_raft_state(votes).await.is_ok_and(|votes| votes) {
                let _ = raft.trigger().transfer_leader(to.0).await;
            }
        })
    }

    fn change_members(&self, change: MemberChange) -> BoxFuture<'static, Result<(), ChangeError>> {
        let raft = self.raft.clone();
        Box::pin(async move { membership::change::<R>(&raft, change).await })
    }

    fn succeed(self: Arc<Self>, dead: NodeId, term: u64) -> BoxFuture<'static, ()> {
        Box::pin(dead_leader::succeed(self, dead, term))
    }

    fn status(&self) -> Status {
        let metrics = self.metrics();
        let is_leader = metrics.state.is_leader();
        let durable_index = self.log.state().durable_index;
        let contact = self.shared.since_leader_contact().filter(|_| !is_leader);
        let went_on_without = self.rollback.went_on_without();
        let applied = self.shared.lock();
        Status {
            node_id: self.config.node_id,
            term: metrics.current_term,
            voted_for: Some(NodeId(metrics.vote.leader_id().voted_for)).filter(|id| id.0 != 0),
            leader: metrics.current_leader.map(NodeId),
            last_log_index: metrics.last_log_index,
            durable_index,
            committed_index: metrics.cluster_committed.map(|id| id.index),
            applied_index: applied.last.map(|id| id.index),
            snapshot_index: metrics.snapshot.map(|id| id.index),
            purged_index: metrics.purged.map(|id| id.index),
            members: members(&metrics, &self.transfers.to_members()),
            members_entry: (metrics.membership_config.log_id().as_ref())
                .map(|id| (term_of(id), id.index)),
            disk_doubt: self.rollback.doubt(),
            peer_disk_doubt: self.rollback.peer_doubt(),
            went_on_without,
            fetching: self.transfers.receiving.progress(),
            missing_space_bytes: self.transfers.receiving.missing_space_bytes(),
            changing_voters: {
                let [newest, committed] = [
                    &metrics.membership_config,
                    &metrics.committed_membership_config,
                ]
                .map(|it| it.membership().get_joint_config());
                // A follower may not know yet what is committed.
                newest.len() > 1 || metrics.state.is_leader() && newest != committed
            },
            quorum_ack_ms_ago: metrics.last_quorum_acked.map(|at| ms(at.elapsed())),
            leader_contact_ms_ago: contact.map(ms),
            digest: applied.state.digest(),
            digests: self.shared.digests.own(),
        }
    }

    fn shutdown(&self) -> BoxFuture<'static, ()> {
        self.transfers.stop();
        let (raft, transfers) = (self.raft.clone(), self.transfers.clone());
        let worker = self.worker.lock().expect("no panic under this lock").take();
        Box::pin(async move {
            // An error means a timeout, or that Raft had already stopped.
            let _ = R::timeout(SHUTDOWN_MAX, raft.shutdown()).await;
            drop(R::timeout(SHUTDOWN_MAX, transfers.receiving.running.lock()).await);
            if let Some(mut worker) = worker {
                worker.ask();
                let _ = R::timeout(SHUTDOWN_MAX, worker.ended()).await;
            }
        })
    }
}

fn ms(span: Duration) -> u64 {
    span.as_millis() as u64
}

fn members<R: Runtime>(
    metrics: &RaftMetrics<Types<R>>,
    fetching: &BTreeMap<NodeId, TransferProgress>,
) -> BTreeMap<NodeId, Member> {
    let membership = metrics.membership_config.membership();
    let member = |(id, address): (&u64, &PeerAddress)| {
        let matched = metrics
            .replication
            .as_ref()
            .and_then(|known| *known.get(id)?);
        let answered = metrics.heartbeat.as_ref().and_then(|known| *known.get(id)?);
        let member = Member {
            address: address.clone(),
            voter: membership.voter_ids().any(|voter| voter == *id),
            matched_index: matched.map(|log_id| log_id.index),
            answered_ms_ago: answered.map(|at| ms(at.elapsed())),
            fetching: fetching.get(&NodeId(*id)).copied(),
        };
        (NodeId(*id), member)
    };
    membership.nodes().map(member).collect()
}
