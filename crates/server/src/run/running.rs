use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ticketrail_broker::{Broker, BrokerConfig, OpenTo, WallClockSource};
use ticketrail_core::{BootId, DiskId, NodeId, STATE_VERSION};
use ticketrail_proto::peer::peer_service_server::PeerServiceServer;
use ticketrail_raft::{Folders, PeerAddress, Replica, ReplicaConfig};
use ticketrail_storage::{LogConfig, write_in_place};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until, timeout, timeout_at};
use tokio_util::sync::CancellationToken;
use tonic::service::interceptor::InterceptedService;

use super::enter::{JoinPlan, enter};
use super::join::Joining;
use super::measure::measure;
use super::members::{cluster_id, follow_members, set_addresses};
use super::own_address::OwnAddress;
use super::peer_progress::{self, ProgressKeeper};
use super::shortage::watch_shortages;
use super::{Listeners, Machine, RunError, copy, known_members, removal};
use crate::access::{AdminSocket, OpennessFile};
use crate::config::{JoinMode, OverloadLimits, ServerConfig, is_reachable};
use crate::health::quorum_lost_for;
use crate::host::files::{ClientFiles, ListenerKind};
use crate::last_backup::LastBackup;
use crate::listen::{ListenerConfig, accept};
use crate::metrics::{Connections, MetricSources, Started};
use crate::node::{Node, SharedNode};
use crate::peer::{LocalNode, PeerEndpoint, Peers, without_pipelines};
use crate::quorum_loss::QuorumLoss;
use crate::restart_check::RestartCheck;
use crate::spans::Spans;
use crate::stopping::{Stopping, Streams};
use crate::tls::{self, Encryption, PolicyFile};
use crate::{grpc, limits};

/// A node that runs.
pub(super) struct Running {
    node: SharedNode,
    peers: Peers,
    folders: Folders,
    past: ProgressKeeper,
    stop_timeout: Duration,
    /// Cancelled to end every connection at once.
    kill: CancellationToken,
    /// Cancelled to end the peer listener, after that of the clients.
    stop_peers: CancellationToken,
    client_tasks: JoinSet<()>,
    peer_tasks: JoinSet<()>,
}

impl Running {
    /// Opens the folders, starts the replica and the broker, and serves.
    pub(super) async fn start(
        config: ServerConfig,
        listeners: Listeners,
        machine: Machine,
    ) -> Result<Self, RunError> {
        let (stop_peers, mut peer_tasks) = (CancellationToken::new(), JoinSet::new());
        let (scrapers, started) = (Arc::<Connections>::default(), Started::default());
        let encryption = Encryption::new(config.tls.clone());
        // Reload from the very start: a node that waits to join may be waiting for a valid certificate.
        let reload = tls::reload_certificates(encryption.clone());
        peer_tasks.spawn(until(stop_peers.clone(), reload));
        let restart_check = RestartCheck::new(&config, &encryption);
        peer_tasks.spawn(until(stop_peers.clone(), Arc::clone(&restart_check).run()));
        // Bound first, like the other listeners, and served at once, since the next steps may take long.
        if let Some(address) = &config.metrics.listen {
            let listener = super::bind(address).await?;
            let counts = Arc::clone(&scrapers);
            let serve = crate::metrics::serve(
                listener,
                counts,
                Arc::clone(&started),
                encryption.clone(),
                stop_peers.clone(),
            );
            peer_tasks.spawn(serve);
        }
        let mut open_to = OpenTo::Everything;
        let cluster_id = cluster_id(&config, &encryption, &mut open_to).await?;
        let past = peer_progress::read(&config, cluster_id);
        let me = LocalNode {
            cluster_id,
            node: config.node,
            boot: BootId(rand::random()),
        };
        let root = config.data_dir.clone();
        tracing::info!(
            version = env!("CARGO_PKG_VERSION"),
            cluster = format!("{cluster_id:032x}"),
            boot = %me.boot,
            listen = config.listen,
            peer_listen = config.peer_listen,
            metrics_listen = config.metrics.listen,
            data_dir = %config.data_dir.display(),
            "starting"
        );
        let (disk_of, mut log_config) = (machine.disk_of, LogConfig::new(me.cluster_id, me.node.0));
        if let Some(bytes) = config.test_segment_bytes {
            log_config.segment_bytes = bytes;
        }
        let fresh = DiskId(rand::random::<u128>().max(1));
        let open = move || Folders::open_on(&root, log_config, fresh, &*disk_of);
        let opened = tokio::task::spawn_blocking(open).await;
        let not_opened = |error| format!("`{}`: {error}", config.data_dir.display());
        let (folders, storage, recovery) = opened
            .map_err(|error| RunError::Start(error.to_string()))?
            .map_err(|error| RunError::Start(not_opened(error)))?;
        tracing::info!(node = %me.node, cluster = format!("{cluster_id:032x}"), ?recovery, "log opened");
        if let Ok(Some(file_system)) = write_in_place(&config.data_dir.join("log")) {
            tracing::warn!(
                file_system,
                "this file system copies on write, so a full disk blocks this node, and it does not start until there is free space: \
                 use ext4, XFS or btrfs, or let no other program fill this disk"
            );
        }

        let policy_file = PolicyFile::open(&config.data_dir, cluster_id, &encryption);
        let policy_file = policy_file.map_err(RunError::Start)?;
        let spans = Spans::start(config.otlp_endpoint.as_deref(), me.node);
        let spans = spans.map_err(RunError::Start)?;
        let wall_clock = Arc::clone(&machine.wall_clock);
        let peers = Peers::new(
            me,
            folders.disk_id(),
            wall_clock,
            metrics_address(&config),
            encryption.clone(),
        );
        let (first_members, plan) = join_plan(&config);
        let mut members = known_members::read(&config.data_dir);
        if let Some(known) = members.get(&me.node) {
            copy::refuse_beside_original(&peers, &known.peer, &listeners.peers).await?;
        }
        // The configured addresses take precedence.
        members.extend(first_members.clone());
        set_addresses(&peers, &members)?;
        let replica_config = ReplicaConfig {
            past,
            election_timeout: config.election_timeout,
            dead_bytes_max: config.dead_bytes_max,
            rejoin_from: members.keys().copied().collect(),
            snapshot_bytes: config.snapshots.every_bytes,
            log_bytes_kept: config.snapshots.log_bytes_kept,
            fetch_bytes_per_second: config.snapshots.fetch_bytes_per_second,
            hold_bytes_max: config.snapshots.hold_bytes_max,
            planted_divergence: machine.planted_divergence,
            ..ReplicaConfig::new(cluster_id, me.node, me.boot)
        };
        let transport = Arc::new(peers.clone());
        let broker = Broker::start(
            broker_config(
                me,
                folders.disk_id(),
                first_members.len(),
                machine.wall_clock,
                &config,
            ),
            Arc::new(peers.clone()),
            |sink| Replica::start(replica_config, storage, transport, sink),
        );
        let broker = broker
            .await
            .map_err(|error| RunError::Start(error.to_string()))?;
        let past = ProgressKeeper::start(&config.data_dir, cluster_id, broker.replica().clone());
        let past = past.map_err(|error| RunError::Start(error.to_string()))?;
        peers.serve(&broker);
        let openness = OpennessFile::open(
            &config.data_dir,
            config.users.first_admin.is_some(),
            open_to,
        );
        broker.presume_open_to(openness.presumed());
        let admin_socket = admin_socket(&config);
        let listens_on = listeners.clients.local_addr();
        let node = Arc::new(Node {
            broker,
            peers: peers.clone(),
            cluster_id,
            id: me.node,
            calls: Arc::default(),
            limits: config.limits,
            quorum_loss: QuorumLoss::default(),
            stopping: Stopping::default(),
            streams: Streams::default(),
            backups: Arc::new(Semaphore::new(limits::BACKUPS_MAX)),
            spans,
            data: Mutex::default(),
            last_backup: LastBackup::of(&config.data_dir),
            clients: Arc::default(),
            reachable_by_others: !listens_on.is_ok_and(|own| own.ip().to_canonical().is_loopback()),
            encryption,
            restart_check,
        });
        let mut running = Self {
            node,
            peers,
            folders,
            past,
            stop_timeout: config.stop_timeout,
            kill: CancellationToken::new(),
            stop_peers,
            client_tasks: JoinSet::new(),
            peer_tasks,
        };
        running.measure(config.data_dir.clone());
        running.follow_members(config.data_dir.clone());
        running.follow_tls(policy_file);
        running.follow_openness(openness);
        let own_address = OwnAddress::of(&config);
        let sources = MetricSources::new(
            Arc::clone(&running.node),
            config.data_dir,
            config.metrics.queues_max,
            Arc::default(),
            Arc::default(),
            scrapers,
        );
        let sources = Arc::new(sources);
        // A node that is already a member takes part from the first message on.
        if running.node.broker.replica().is_initialized() {
            running.peers.join_barrier().open();
        }
        running
            .listen(
                listeners,
                admin_socket,
                config.reflection,
                &config.overload,
                &sources,
            )
            .await?;
        // Set once, here.
        let _ = started.set(sources);
        running.enter(plan);
        running.tell_address(own_address);
        Ok(running)
    }

    /// Enters the cluster, and watches whether this node stays a member.
    fn enter(&mut self, plan: JoinPlan) {
        let replica = self.node.broker.replica().clone();
        let (peers, stop) = (self.peers.clone(), self.stop_peers.clone());
        let own = match &plan {
            JoinPlan::Founding(members) => members.get(&self.node.id).cloned(),
            JoinPlan::Joining(_) | JoinPlan::Waiting { .. } => None,
        };
        let watch = removal::watch(replica.clone(), peers.clone(), own, stop.clone());
        self.peer_tasks.spawn(watch);
        self.peer_tasks.spawn(async move {
            tokio::select! {
                () = enter(replica, peers, plan) => {}
                () = stop.cancelled() => {}
            }
        });
    }

    fn tell_address(&mut self, own: OwnAddress) {
        let tell = own.tell(self.node.broker.clone(), self.peers.clone());
        self.peer_tasks.spawn(until(self.stop_peers.clone(), tell));
    }

    fn follow_tls(&mut self, file: PolicyFile) {
        let (encryption, broker) = (self.node.encryption.clone(), self.node.broker.clone());
        let follow = tls::follow_policy(encryption, broker, file);
        self.peer_tasks
            .spawn(until(self.stop_peers.clone(), follow));
        let retry = self.peers.clone().retry_tls();
        self.peer_tasks.spawn(until(self.stop_peers.clone(), retry));
    }

    fn follow_openness(&mut self, file: OpennessFile) {
        let follow = file.follow(Arc::clone(&self.node));
        self.peer_tasks
            .spawn(until(self.stop_peers.clone(), follow));
    }

    fn follow_members(&mut self, data_dir: PathBuf) {
        let replica = self.node.broker.replica().clone();
        let (peers, stop) = (self.peers.clone(), self.stop_peers.clone());
        let follow = follow_members(replica, peers, data_dir, stop);
        self.peer_tasks.spawn(follow);
    }

    fn measure(&mut self, data_dir: PathBuf) {
        let (node, stop) = (Arc::clone(&self.node), self.stop_peers.clone());
        self.peer_tasks.spawn(measure(node, data_dir, stop));
    }

    async fn listen(
        &mut self,
        listeners: Listeners,
        admin_socket: Option<AdminSocket>,
        reflection: bool,
        overload: &OverloadLimits,
        sources: &MetricSources,
    ) -> Result<(), RunError> {
        let client_files = Arc::<ClientFiles>::default();
        let (node, stop) = (Arc::clone(&self.node), self.stop_peers.clone());
        self.peer_tasks
            .spawn(watch_shortages(node, Arc::clone(&client_files), stop));
        let admission = Arc::clone(self.node.broker.admission());
        let config = ListenerConfig {
            kind: ListenerKind::Client,
            client_files: Some(client_files),
            connections_max: overload.connections_max,
            clients: Some(Arc::clone(&self.node.clients)),
            connection_bytes_max: overload.admission.connection_bytes_max,
            greeting_wait: limits::HANDSHAKE_WAIT_MAX,
            admission: Some(admission),
            counts: Arc::clone(&sources.clients),
            encryption: self.node.encryption.clone(),
        };
        let peer_config = ListenerConfig {
            kind: ListenerKind::Peer,
            client_files: None,
            connections_max: limits::PEER_CONNECTIONS_MAX,
            counts: Arc::clone(&sources.peers),
            admission: None,
            clients: None,
            ..config.clone()
        };
        let endpoint = PeerEndpoint::new(self.peers.clone(), self.node.broker.clone());
        let connections = accept(listeners.peers, self.kill.clone(), peer_config);
        let connections = without_pipelines(connections, endpoint.clone());
        let peer_service = PeerServiceServer::new(endpoint)
            .max_decoding_message_size(limits::PEER_MESSAGE_BYTES_MAX)
            .max_encoding_message_size(limits::PEER_MESSAGE_BYTES_MAX);
        let only_nodes = grpc::only_nodes(self.node.encryption.clone());
        let peers = grpc::peer_server()
            .add_service(InterceptedService::new(peer_service, only_nodes))
            .serve_with_incoming_shutdown(connections, self.stop_peers.clone().cancelled_owned());
        self.peer_tasks.spawn(ended("peers", peers));

        let (reporter, health) = grpc::health(&self.node).await;
        let watch = grpc::watch_health(reporter, Arc::clone(&self.node));
        self.client_tasks.spawn(watch);
        if let Some(socket) = admin_socket {
            let stopping = self.node.stopping.clone();
            let routes = grpc::routes(&self.node, health.clone(), reflection)?;
            let local = routes.serve_with_incoming_shutdown(
                socket.accept(config.connection_bytes_max, self.kill.clone()),
                async move { stopping.drains().await },
            );
            self.client_tasks.spawn(ended("the admin socket", local));
        }
        let stopping = self.node.stopping.clone();
        let clients = grpc::routes(&self.node, health, reflection)?.serve_with_incoming_shutdown(
            accept(listeners.clients, self.kill.clone(), config),
            async move { stopping.drains().await },
        );
        self.client_tasks.spawn(ended("clients", clients));
        Ok(())
    }

    /// Resolves with the reason when the node must stop.
    pub(super) async fn failed(&self) -> String {
        self.node.broker.replica().failed().await
    }

    /// Stops in order: leadership, clients, what works for them, peers, the log.
    pub(super) async fn stop(mut self) -> Result<(), RunError> {
        tracing::info!("stopping");
        let deadline = Instant::now() + self.stop_timeout;
        self.node.stopping.refuse();
        self.node.broker.begin_farewell();
        let until = Instant::now() + limits::HAND_OVER_MAX;
        match self.node.broker.hand_over(until).await {
            Ok(Some(leader)) => tracing::info!(%leader, "leadership handed over"),
            Ok(None) => {}
            Err(problem) => tracing::info!(%problem, "leadership was not handed over"),
        }
        self.node.stopping.drain();
        self.end_clients(deadline).await;
        let farewell = Instant::now() + limits::FAREWELL_END_MAX;
        if !self.node.broker.end_farewell(farewell).await {
            tracing::info!("the others find out by themselves which connections ended here");
        }
        self.node.broker.shutdown().await;
        self.node.spans.stop().await;
        self.stop_peers.cancel();
        self.kill.cancel();
        self.client_tasks.shutdown().await;
        while self.peer_tasks.join_next().await.is_some() {}
        self.peers.close();
        drop(self.past);
        let folders = self.folders;
        let closed = tokio::task::spawn_blocking(move || folders.close()).await;
        closed.map_err(|error| RunError::Failed(error.to_string()))??;
        tracing::info!("stopped");
        Ok(())
    }

    /// Waits for streams and calls. Streams have half of the time to settle what their clients hold,
    /// and a moment only when there is no majority to settle it.
    async fn end_clients(&mut self, deadline: Instant) {
        let half = Instant::now() + deadline.saturating_duration_since(Instant::now()) / 2;
        tokio::select! {
            () = self.node.streams.ended() => {}
            () = sleep_until(half) => tracing::info!("streams that have not ended are cut off"),
            () = quorum_lost_for(self.node.broker.replica(), limits::STOP_WITHOUT_QUORUM_MAX) => {
                tracing::info!("no majority is to be heard: streams are cut off");
            }
        }
        self.node.stopping.end();
        let clients = async {
            while self.client_tasks.join_next().await.is_some() {}
            self.node.streams.ended().await;
        };
        if timeout_at(deadline, clients).await.is_err() {
            tracing::warn!("some calls did not end in time and are cut off");
        }
    }

    /// Ends everything at once, so that nothing more is answered.
    pub(super) async fn abort(mut self, reason: String) -> Result<(), RunError> {
        self.kill.cancel();
        self.node.stopping.end();
        self.client_tasks.shutdown().await;
        self.peer_tasks.shutdown().await;
        if timeout(limits::ABORT_WAIT_MAX, self.node.broker.shutdown())
            .await
            .is_err()
        {
            tracing::warn!("raft did not end in time");
        }
        // Spans that are not exported by then are dropped.
        let _ = timeout(limits::ABORT_WAIT_MAX, self.node.spans.stop()).await;
        self.peers.close();
        Err(RunError::Failed(reason))
    }
}

/// The members that are known before the log tells, and how this node comes to be one.
fn join_plan(config: &ServerConfig) -> (BTreeMap<NodeId, PeerAddress>, JoinPlan) {
    let address = config.address.clone();
    match &config.join_mode {
        JoinMode::Bootstrap(bootstrap) => {
            let members = bootstrap.members.clone();
            (members.clone(), JoinPlan::Founding(members))
        }
        JoinMode::Join { endpoints, votes } => {
            let joining = Joining {
                endpoints: endpoints.clone(),
                votes: *votes,
                address,
                folder: config.data_dir.clone(),
            };
            (BTreeMap::new(), JoinPlan::Joining(joining))
        }
        JoinMode::None => (BTreeMap::new(), JoinPlan::Waiting { address }),
    }
}

/// Where others find this node's metrics: where it listens on all addresses, on the host that the other nodes know.
fn metrics_address(config: &ServerConfig) -> Option<String> {
    let listen = config.metrics.listen.as_deref()?;
    if is_reachable(listen) {
        return Some(listen.to_owned());
    }
    let (_, port) = listen.rsplit_once(':')?;
    let (host, _) = config.address.peer.rsplit_once(':')?;
    Some(format!("{host}:{port}"))
}

/// Opens the admin socket. A node also serves without it, since some file systems have no sockets.
fn admin_socket(config: &ServerConfig) -> Option<AdminSocket> {
    AdminSocket::remove_stale(&config.data_dir);
    let bound = (config.users.admin_socket).then(|| AdminSocket::bind(&config.data_dir))?;
    let warn = |error: &std::io::Error| {
        tracing::warn!(%error, "`admin.sock` cannot be made in the data folder, so a lost password cannot be reset on this node");
    };
    bound.inspect_err(warn).ok()
}

async fn until(stop: CancellationToken, task: impl Future<Output = ()>) {
    stop.run_until_cancelled(task).await;
}

/// Runs a server until it ends. A failure is only logged.
async fn ended(
    what: &'static str,
    serve: impl Future<Output = Result<(), tonic::transport::Error>>,
) {
    if let Err(error) = serve.await {
        tracing::error!(what, %error, "a listener ended");
    }
}

fn broker_config(
    me: LocalNode,
    disk: DiskId,
    voters: usize,
    wall_clock: WallClockSource,
    config: &ServerConfig,
) -> BrokerConfig {
    BrokerConfig {
        node: me.node,
        boot: me.boot,
        disk,
        cluster_id: me.cluster_id,
        state_version: STATE_VERSION,
        voters,
        first_admin: config.users.first_admin,
        admission: config.overload.admission.clone(),
        wall_clock,
        entropy: Arc::new(rand::random),
        enclose: BrokerConfig::plain(),
    }
}
