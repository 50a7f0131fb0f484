use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Duration;

use futures::future::BoxFuture;
use futures::{FutureExt, TryFutureExt};
use ticketrail_broker::{Broker, Forward, Link, LinkError, PeerProcess, Urgency, WallClockSource};
use ticketrail_core::{BootId, DiskId, NodeId};
use ticketrail_gateway::runtime::LogThrottles;
use ticketrail_gateway::tls::Encryption;
use ticketrail_proto::error::{Problem, Reason, reason_of};
use ticketrail_proto::peer::peer_service_client::PeerServiceClient;
use ticketrail_proto::peer::{
    AppendEntriesRequest, AppendEntriesResponse, AskShardRequest, AskShardResponse, ForwardRequest,
    ForwardResponse, Header, forward_response,
};
use ticketrail_raft::{Member, PeerRequest, PeerResponse, Transport, TransportError};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};
use tonic::{Code, Status};

use super::channel::PeerChannel;
use super::dial::Dialer;
use super::header::LocalNode;
use super::join_barrier::JoinBarrier;
use super::pause::Pause;
use super::pipeline::{PeerPipeline, PipelineError, describe};
use super::shards::ShardClients;
use super::wire::Kind;
use crate::limits;

/// The connections to all other nodes. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Peers(Arc<Shared>);

struct Shared {
    me: LocalNode,
    disk: DiskId,
    join_barrier: JoinBarrier,
    wall_clock: WallClockSource,
    /// The broker to notify whenever a peer is heard from.
    broker: RwLock<Option<Broker>>,
    links: RwLock<BTreeMap<NodeId, Arc<PeerLink>>>,
    /// Log throttles for nodes that do not belong here, by the id that they claim.
    strangers: LogThrottles,
    /// Where this node serves its metrics, for those who ask.
    metrics_address: Option<String>,
    encryption: Encryption,
    other_shards: ShardClients,
}

/// The connections to one peer.
struct PeerLink {
    dialer: Arc<Dialer>,
    client: PeerServiceClient<PeerChannel>,
    entries: PeerPipeline<AppendEntriesRequest, AppendEntriesResponse>,
    forwards: PeerPipeline<ForwardRequest, ForwardResponse>,
    forwards_answered: AtomicU64,
    pause: Arc<Pause>,
    seen: Mutex<Option<Seen>>,
}

/// What a peer last said of itself.
#[derive(Clone, Copy)]
struct Seen {
    boot: BootId,
    wall_ms: u64,
    at: Instant,
}

impl Peers {
    /// Starts without any known peer. `metrics_address` is where others find this node's metrics.
    pub(crate) fn new(
        me: LocalNode,
        disk: DiskId,
        wall_clock: WallClockSource,
        metrics_address: Option<String>,
        encryption: Encryption,
    ) -> Self {
        Self(Arc::new(Shared {
            me,
            disk,
            join_barrier: JoinBarrier::default(),
            wall_clock,
            broker: RwLock::default(),
            links: RwLock::default(),
            strangers: LogThrottles::default(),
            metrics_address,
            encryption,
            other_shards: ShardClients::default(),
        }))
    }

    pub(crate) fn encryption(&self) -> &Encryption {
        &self.0.encryption
    }

    /// The dialer of each other member.
    pub(super) fn dialers(&self) -> Vec<(NodeId, Arc<Dialer>)> {
        self.links()
            .iter()
            .map(|(node, link)| (*node, Arc::clone(&link.dialer)))
            .collect()
    }

    /// A gRPC client for whichever node answers at `address`.
    pub(super) fn client_at(
        &self,
        address: &str,
    ) -> Result<PeerServiceClient<PeerChannel>, String> {
        let dialer = Dialer::new(address, self.0.encryption.clone());
        Ok(PeerServiceClient::new(dialer.channel(&dialer.endpoint()?)))
    }

    pub(super) fn strangers(&self) -> &LogThrottles {
        &self.0.strangers
    }

    pub(crate) fn metrics_address(&self) -> Option<&str> {
        self.0.metrics_address.as_deref()
    }

    /// From now on, notifies this broker whenever a peer is heard from.
    pub(crate) fn serve(&self, broker: &Broker) {
        *write(&self.0.broker) = Some(broker.clone());
    }

    /// Ends all links.
    pub(crate) fn close(&self) {
        write(&self.0.links).clear();
        *write(&self.0.broker) = None;
    }

    pub(crate) fn me(&self) -> LocalNode {
        self.0.me
    }

    pub(crate) fn disk(&self) -> DiskId {
        self.0.disk
    }

    pub(crate) fn join_barrier(&self) -> &JoinBarrier {
        &self.0.join_barrier
    }

    /// Whether a node is a member, as far as this node knows.
    pub(crate) fn knows(&self, node: NodeId) -> bool {
        self.links().contains_key(&node)
    }

    /// All other members, as far as this node knows.
    pub(crate) fn others(&self) -> Vec<NodeId> {
        self.links().keys().copied().collect()
    }

    pub(super) fn client(&self, node: NodeId) -> Option<PeerServiceClient<PeerChannel>> {
        Some(self.link(node)?.client.clone())
    }

    /// How often a peer has answered forwarded commands.
    pub(super) fn forwards_answered(&self, node: NodeId) -> Option<u64> {
        let link = self.link(node).or_else(|| self.new_link(node))?;
        Some(link.forwards_answered.load(Ordering::Relaxed))
    }

    pub(crate) fn wall_ms(&self) -> u64 {
        (self.0.wall_clock)()
    }

    /// Learns where the others are; links to addresses that did not change stay. Must be called
    /// inside a tokio runtime.
    ///
    /// # Errors
    /// The first invalid address. The other addresses are still applied.
    pub(crate) fn set_addresses(&self, addresses: &BTreeMap<NodeId, String>) -> Result<(), String> {
        let mut links = write(&self.0.links);
        links.retain(|node, link| addresses.get(node) == Some(&link.dialer.address));
        let mut result = Ok(());
        for (node, address) in addresses {
            if *node != self.0.me.node && !links.contains_key(node) {
                match PeerLink::new(address, self.0.encryption.clone()) {
                    Ok(link) => drop(links.insert(*node, Arc::new(link))),
                    Err(error) => result = result.and(Err(error)),
                }
            }
        }
        result
    }

    /// Learns the address of a leader that offers a snapshot. It may have joined or moved after this node's last entry.
    pub(super) fn set_leader_address(&self, leader: NodeId, address: &str) {
        let mut links = write(&self.0.links);
        let known = links.get(&leader).map(|link| link.dialer.address.as_str());
        if address.is_empty() || known == Some(address) {
            return;
        }
        match PeerLink::new(address, self.0.encryption.clone()) {
            Ok(link) => drop(links.insert(leader, Arc::new(link))),
            Err(error) => tracing::error!(%error, "a member cannot be reached at its address"),
        }
    }

    /// Where the log says that this node serves other nodes.
    fn own_address(&self) -> Option<String> {
        let mut members = self.broker().as_ref()?.replica().status().members;
        Some(members.remove(&self.0.me.node)?.address.peer)
    }

    /// Records contact with a peer's process, and its wall clock unless that is 0. Ends the peer's backoff.
    pub(crate) fn heard(&self, peer: PeerProcess, wall_ms: u64) {
        let Some(link) = self.link(peer.node) else {
            return;
        };
        link.pause.over();
        let wall_ms = link.note(peer.boot, wall_ms);
        if let Some(broker) = &*self.broker() {
            broker.observe_peer(peer, wall_ms);
        }
    }

    /// Records the resource shortages (a bit set) that a peer reported for itself or its followers. `short` is the node with the first one.
    pub(crate) fn heard_pressure(&self, node: NodeId, pressure: u32, short: Option<NodeId>) {
        if let Some(broker) = &*self.broker() {
            broker.admission().heard(node, pressure, short);
        }
    }

    /// This node's shortages, as a bit set.
    pub(crate) fn own_pressure(&self) -> u32 {
        let broker = self.broker();
        broker
            .as_ref()
            .map_or(0, |broker| broker.admission().own_pressure())
    }

    /// Returns (bit set of the resource shortages of this node and its followers, id of the node with the first shortage or 0).
    fn pressure_of_all(&self) -> (u32, u64) {
        let broker = self.broker();
        let told = broker
            .as_ref()
            .map(|broker| broker.admission().pressure_of_all());
        match told {
            None | Some((0, _)) => (0, 0),
            Some((bits, short)) => (bits, short.unwrap_or(self.0.me.node).0),
        }
    }

    pub(super) fn broker(&self) -> RwLockReadGuard<'_, Option<Broker>> {
        self.0.broker.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// The boot id of a node's process, if it is known.
    pub(crate) fn boot_of(&self, node: NodeId) -> Option<BootId> {
        if node == self.0.me.node {
            return Some(self.0.me.boot);
        }
        let link = self.link(node)?;
        let seen = link.seen.lock().unwrap_or_else(PoisonError::into_inner);
        seen.map(|seen| seen.boot)
    }

    /// Whether the peer's host refuses connections to its address, which means that its process is gone. An unreachable
    /// peer is not known to be gone.
    pub(crate) async fn is_gone(&self, node: NodeId) -> bool {
        let Some(link) = self.link(node) else {
            return false;
        };
        // Try several times: a dying process may close its connections a moment before it closes its listener.
        for _ in 0..limits::GONE_TRIES {
            let dialling = TcpStream::connect(&link.dialer.address);
            match timeout(limits::GONE_WAIT_MAX, dialling).await {
                Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => return true,
                Ok(Ok(_)) => tokio::time::sleep(limits::GONE_PAUSE).await,
                Ok(Err(_)) | Err(_) => return false,
            }
        }
        false
    }

    /// Creates the link to a member that has only just appeared in the log.
    fn new_link(&self, node: NodeId) -> Option<Arc<PeerLink>> {
        let members = self.broker().as_ref()?.replica().status().members;
        members.get(&node)?;
        let address = |(node, member): (NodeId, Member)| (node, member.address.peer);
        if let Err(error) = self.set_addresses(&members.into_iter().map(address).collect()) {
            tracing::error!(%error, "a member cannot be reached at its address");
        }
        self.link(node)
    }

    fn links(&self) -> RwLockReadGuard<'_, BTreeMap<NodeId, Arc<PeerLink>>> {
        self.0.links.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn link(&self, node: NodeId) -> Option<Arc<PeerLink>> {
        self.links().get(&node).cloned()
    }

    /// Checks that an answer comes from the node that was asked, and records the contact.
    pub(super) fn check_answer(
        &self,
        target: NodeId,
        header: Option<&Header>,
        wall_ms: u64,
    ) -> Result<PeerProcess, String> {
        match self.0.me.check(header) {
            Ok(sender) if sender.node == target => {
                self.heard(sender, wall_ms);
                if let Some(link) = self.link(target) {
                    link.pause.answered();
                }
                Ok(sender)
            }
            Ok(sender) => Err(format!("node {} answered instead", sender.node)),
            Err(problem) => Err(problem.message().to_owned()),
        }
    }
}

impl PeerLink {
    fn new(address: &str, encryption: Encryption) -> Result<Self, String> {
        let dialer = Dialer::new(address, encryption);
        let endpoint = dialer
            .endpoint()?
            .initial_stream_window_size(limits::PEER_STREAM_WINDOW_BYTES)
            .initial_connection_window_size(limits::PEER_CONNECTION_WINDOW_BYTES)
            .http2_keep_alive_interval(limits::PEER_KEEPALIVE)
            .keep_alive_timeout(limits::PEER_KEEPALIVE)
            .keep_alive_while_idle(true);
        let client = PeerServiceClient::new(dialer.channel(&endpoint))
            .max_decoding_message_size(limits::PEER_MESSAGE_BYTES_MAX)
            .max_encoding_message_size(limits::PEER_MESSAGE_BYTES_MAX);
        let pause = Arc::new(Pause::new(address));
        Ok(Self {
            client,
            entries: PeerPipeline::start(Arc::clone(&dialer), Kind::Entries, Arc::clone(&pause)),
            forwards: PeerPipeline::start(Arc::clone(&dialer), Kind::Forwards, Arc::clone(&pause)),
            forwards_answered: AtomicU64::new(0),
            dialer,
            pause,
            seen: Mutex::default(),
        })
    }

    /// Records what a peer reported. Returns its current wall clock, extrapolated from its last report.
    fn note(&self, boot: BootId, wall_ms: u64) -> u64 {
        let now = Instant::now();
        let mut seen = self.seen.lock().unwrap_or_else(PoisonError::into_inner);
        let wall_ms = match &*seen {
            Some(last) if wall_ms == 0 && last.boot == boot && last.wall_ms > 0 => {
                let passed = now.saturating_duration_since(last.at).as_millis();
                last.wall_ms
                    .saturating_add(u64::try_from(passed).unwrap_or(u64::MAX))
            }
            _ => wall_ms,
        };
        *seen = Some(Seen {
            boot,
            wall_ms,
            at: now,
        });
        wall_ms
    }
}

impl Transport for Peers {
    fn call(
        &self,
        target: NodeId,
        mut request: PeerRequest,
        wait: Duration,
    ) -> BoxFuture<'static, Result<PeerResponse, TransportError>> {
        let Some(link) = self.link(target).or_else(|| self.new_link(target)) else {
            let reason = "its address is not known".to_owned();
            return async move { Err(TransportError::Unreachable { target, reason }) }.boxed();
        };
        if let PeerRequest::OfferSnapshot(offer) = &mut request {
            offer.leader_address = self.own_address().unwrap_or_default();
        }
        let peers = self.clone();
        let answer = match request {
            PeerRequest::AppendEntries(mut request) => {
                request.wall_clock_ms = self.wall_ms();
                (request.pressure, request.short_node_id) = self.pressure_of_all();
                let answer = link.entries.call(request);
                let answer = answer.map_err(move |error| pipeline_error(target, error));
                answer.map_ok(PeerResponse::AppendEntries).boxed()
            }
            other => timeout(wait, unary(target, link, other))
                .map(move |answer| answer.unwrap_or(Err(TransportError::TimedOut { target })))
                .boxed(),
        };
        async move {
            let answer = answer.await?;
            let wall_ms = match &answer {
                PeerResponse::AppendEntries(answer) => answer.wall_clock_ms,
                _ => 0,
            };
            peers
                .check_answer(target, answer.header(), wall_ms)
                .map_err(|reason| TransportError::Refused { target, reason })?;
            if let PeerResponse::AppendEntries(answer) = &answer {
                peers.heard_pressure(target, answer.pressure, Some(target));
            }
            Ok(answer)
        }
        .boxed()
    }
}

async fn unary(
    target: NodeId,
    link: Arc<PeerLink>,
    request: PeerRequest,
) -> Result<PeerResponse, TransportError> {
    if let Some(reason) = link.pause.blocks(Instant::now()) {
        return Err(TransportError::Unreachable { target, reason });
    }
    let mut client = link.client.clone();
    macro_rules! call {
        ($method:ident, $request:ident, $kind:ident) => {
            (client.$method($request).await).map(|answer| PeerResponse::$kind(answer.into_inner()))
        };
    }
    let answer = match request {
        PeerRequest::Vote(request) => call!(vote, request, Vote),
        PeerRequest::PreVote(request) => call!(pre_vote, request, PreVote),
        PeerRequest::TransferLeader(request) => call!(transfer_leader, request, TransferLeader),
        PeerRequest::ReadIndex(request) => call!(read_index, request, ReadIndex),
        PeerRequest::OfferSnapshot(request) => call!(offer_snapshot, request, OfferSnapshot),
        PeerRequest::OpenSnapshot(request) => call!(open_snapshot, request, OpenSnapshot),
        PeerRequest::ReadSnapshot(request) => call!(read_snapshot, request, ReadSnapshot),
        PeerRequest::CloseSnapshot(request) => call!(close_snapshot, request, CloseSnapshot),
        PeerRequest::AppendEntries(_) => {
            let reason = "entries go through their pipeline".to_owned();
            return Err(TransportError::Refused { target, reason });
        }
    };
    answer.map_err(|status| {
        let reason = describe(&status);
        if is_unreachable(&status) {
            link.pause.failed(&reason, Instant::now());
            TransportError::Unreachable { target, reason }
        } else {
            TransportError::Refused { target, reason }
        }
    })
}

fn is_unreachable(status: &Status) -> bool {
    matches!(
        status.code(),
        Code::Unavailable | Code::Unknown | Code::Cancelled
    ) || reason_of(status) == Some(Reason::TlsRequired)
}

fn pipeline_error(target: NodeId, error: PipelineError) -> TransportError {
    let (PipelineError::NotSent(reason) | PipelineError::Broken(reason)) = error;
    TransportError::Unreachable { target, reason }
}

impl Link for Peers {
    fn ask_shard(
        &self,
        address: &str,
        request: AskShardRequest,
    ) -> BoxFuture<'static, Result<AskShardResponse, Problem>> {
        self.0.other_shards.ask(self, address, request)
    }

    fn reach(&self, leader: NodeId) -> BoxFuture<'static, Result<u64, String>> {
        let peers = self.clone();
        async move { peers.try_ways_to(leader).await }.boxed()
    }

    fn forward(
        &self,
        leader: NodeId,
        forward: Forward,
    ) -> BoxFuture<'static, Result<(), LinkError>> {
        let Some(link) = self.link(leader) else {
            return async { Err(LinkError::NotTaken) }.boxed();
        };
        let peers = self.clone();
        // The request id only helps with debugging: the pipeline matches answers to requests by their order.
        let header = Some(self.0.me.header_to(leader));
        let answer = link.forwards.call(ForwardRequest {
            header,
            request_id: forward.term,
            term: forward.term,
            commands: forward.commands,
            may_wait: forward.urgency == Urgency::WithOthers,
        });
        async move {
            let answer = match timeout(limits::FORWARD_WAIT_MAX, answer).await {
                Ok(Ok(answer)) => answer,
                Ok(Err(PipelineError::NotSent(_))) => return Err(LinkError::NotTaken),
                Ok(Err(PipelineError::Broken(_))) | Err(_) => return Err(LinkError::Broken),
            };
            let checked = peers.check_answer(leader, answer.header.as_ref(), 0);
            checked.map_err(|_| LinkError::Broken)?;
            link.forwards_answered.fetch_add(1, Ordering::Relaxed);
            match answer.result {
                Some(forward_response::Result::Taken(_)) => Ok(()),
                Some(forward_response::Result::NotProposed(_)) => Err(LinkError::NotTaken),
                None => Err(LinkError::Broken),
            }
        }
        .boxed()
    }
}

fn write<T>(lock: &RwLock<T>) -> RwLockWriteGuard<'_, T> {
    lock.write().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests;
