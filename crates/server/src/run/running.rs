use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ticketrail_broker::{Broker, BrokerConfig, OpenTo};
use ticketrail_core::{BootId, DiskId, NodeId, STATE_VERSION};
use ticketrail_gateway::cluster::PortAddress;
use ticketrail_gateway::listen::files::{ClientFiles, ListenerKind};
use ticketrail_gateway::listen::{Acceptor, AdminSocket, ClientRules, ListenerConfig};
use ticketrail_gateway::metrics::Connections;
use ticketrail_gateway::tls::Encryption;
use ticketrail_gateway::{Gateway, GatewayParts, Port, Serving};
use ticketrail_raft::{Folders, PeerAddress, Replica, ReplicaConfig};
use ticketrail_storage::{LogConfig, write_in_place};
use tokio::net::TcpListener;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use super::enter::{JoinPlan, enter};
use super::join::Joining;
use super::measure::measure;
use super::members::{cluster_id, follow_members, set_addresses};
use super::own_address::OwnAddress;
use super::peer_progress::{self, ProgressKeeper};
use super::port_namespaces::PortNamespaces;
use super::shortage::watch_shortages;
use super::{Listeners, Machine, RunError, copy, known_members, removal};
use crate::config::{JoinMode, ServerConfig, is_reachable};
#[cfg(feature = "otlp")]
use crate::host::spans::Exporter;
use crate::limits;
use crate::metrics::{MetricSources, Started, on_the_port_of};
use crate::node::{LastBackup, Node, OpennessFile, SharedNode};
use crate::peer::{self, LocalNode, PeerEndpoint, Peers};
use crate::tls::{self, PolicyFile, RestartCheck};

pub(super) struct Running {
    node: SharedNode,
    gateway: Arc<Gateway>,
    folders: Folders,
    past: ProgressKeeper,
    stop_timeout: Duration,
    /// Cancelled to end every connection at once.
    kill: CancellationToken,
    /// Cancelled to end the peer listener, after that of the clients.
    stop_peers: CancellationToken,
    clients: Serving,
    peer_tasks: JoinSet<()>,
    #[cfg(feature = "otlp")]
    spans: Option<Arc<Exporter>>,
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
        let encryption = Encryption::new(config.tls.as_ref().map(|tls| tls.settings.clone()));
        // Reload from the very start: a node that waits to join may be waiting for a valid certificate.
        if let Some(tls) = config.tls.clone() {
            peer_tasks.spawn(until(stop_peers.clone(), tls::reload_certificates(tls)));
        }
        let restart_check = RestartCheck::new(&config, &encryption);
        peer_tasks.spawn(until(stop_peers.clone(), Arc::clone(&restart_check).run()));
        // Start the metrics listener early, since the following startup steps may take a long time.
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
        restart_check.set_cluster_id(cluster_id);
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
            worker_threads = tokio::runtime::Handle::current().metrics().num_workers(),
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
        #[cfg(feature = "otlp")]
        let spans = (config.otlp_endpoint.as_deref())
            .map(|endpoint| Exporter::start(endpoint, me.node).map_err(RunError::Start))
            .transpose()?;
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
        let store = config.archive.clone();
        let broker_config = BrokerConfig {
            open_bucket: Arc::new(move |url| ticketrail_archive::open(url, &store)),
            page_items: ticketrail_core::limits::PAGE_ITEMS,
            node: me.node,
            boot: me.boot,
            disk: folders.disk_id(),
            cluster_id,
            shard: config.shard.clone(),
            state_version: STATE_VERSION,
            voters: first_members.len(),
            first_admin: config.users.first_admin,
            signing_key: config.sqs.signing_key.clone(),
            oidc: config.users.oidc.clone(),
            admission: config.overload.admission.clone(),
            wall_clock: machine.wall_clock,
            entropy: Arc::new(rand::random),
            enclose: BrokerConfig::plain(),
        };
        let transport = Arc::new(peers.clone());
        let broker = Broker::start(broker_config, Arc::new(peers.clone()), |sink| {
            Replica::start(replica_config, storage, transport, sink)
        });
        let broker = broker
            .await
            .map_err(|error| RunError::Start(error.to_string()))?;
        let past = ProgressKeeper::start(&config.data_dir, cluster_id, broker.replica().clone());
        let past = past.map_err(|error| RunError::Start(error.to_string()))?;
        peers.serve(&broker);
        #[cfg(feature = "otlp")]
        if let Some(spans) = &spans {
            broker.trace_with(spans.clone());
        }
        let openness = OpennessFile::open(
            &config.data_dir,
            config.users.first_admin.is_some(),
            open_to,
        );
        broker.presume_open_to(openness.presumed());
        let ports = listeners.clients;
        let node = Arc::new(Node {
            broker: broker.clone(),
            peers: peers.clone(),
            cluster_id,
            id: me.node,
            data: Mutex::default(),
            last_backup: LastBackup::of(&config.data_dir),
            clients: Arc::default(),
            reachable_by_others: !ports.iter().all(is_on_loopback),
            encryption: encryption.clone(),
            restart_check,
            shared_settings: config.shared_settings(),
        });
        let gateway = Gateway::new(GatewayParts {
            broker,
            cluster_id,
            node_id: me.node,
            limits: config.limits,
            methods: Vec::from_iter(ports.iter().flat_map(|port| port.protocol.methods())),
            listeners: ports.iter().filter_map(listener).collect(),
            advertised: ports.iter().filter_map(advertised).collect(),
            clients: Arc::clone(&node.clients),
            encryption,
            control: node.clone(),
        });
        let sources = MetricSources::new(
            Arc::clone(&node),
            Arc::clone(&gateway),
            config.data_dir.clone(),
            config.metrics.queues_max,
            scrapers,
        );
        // A node that is already a member takes part from the first message on.
        if node.broker.replica().is_initialized() {
            peers.join_barrier().open();
        }
        let (kill, files) = (CancellationToken::new(), Arc::<ClientFiles>::default());
        let acceptor = Acceptor::new(for_clients(&config, &sources, &files), kill.clone());
        let clients = Serving::start(
            Arc::clone(&gateway),
            &acceptor,
            ports,
            admin_socket(&config),
        );
        let mut running = Self {
            node,
            gateway,
            folders,
            past,
            stop_timeout: config.stop_timeout,
            kill,
            stop_peers,
            clients,
            peer_tasks,
            #[cfg(feature = "otlp")]
            spans,
        };
        running.serve_peers(listeners.peers, Arc::clone(&sources.peers));
        running.watch(&config, files, policy_file, openness);
        // This cannot fail: `started` is set nowhere else.
        let _ = started.set(Arc::new(sources));
        running.enter(plan);
        Ok(running)
    }

    /// Enters the cluster, and watches whether this node stays a member.
    fn enter(&mut self, plan: JoinPlan) {
        let replica = self.node.broker.replica().clone();
        let (peers, stop) = (self.node.peers.clone(), self.stop_peers.clone());
        let own = match &plan {
            JoinPlan::Founding(members) => members.get(&self.node.id).cloned(),
            JoinPlan::Joining(_) | JoinPlan::Waiting { .. } => None,
        };
        let watch = removal::watch(replica.clone(), peers.clone(), own, stop.clone());
        self.peer_tasks.spawn(watch);
        let entering = enter(replica, peers, plan);
        self.peer_tasks.spawn(until(stop, entering));
    }

    /// Starts the tasks that measure the machine, and that keep the small files of the data folder current.
    fn watch(
        &mut self,
        config: &ServerConfig,
        files: Arc<ClientFiles>,
        policy: PolicyFile,
        openness: OpennessFile,
    ) {
        let (node, tasks) = (&self.node, &mut self.peer_tasks);
        let (stop, folder) = (|| self.stop_peers.clone(), || config.data_dir.clone());
        let (broker, peers) = (&node.broker, &node.peers);
        tasks.spawn(measure(Arc::clone(node), folder(), stop()));
        tasks.spawn(until(stop(), watch_shortages(Arc::clone(node), files)));
        let replica = broker.replica().clone();
        tasks.spawn(follow_members(replica, peers.clone(), folder(), stop()));
        let policy = tls::follow_policy(node.encryption.clone(), broker.clone(), policy);
        tasks.spawn(until(stop(), policy));
        tasks.spawn(until(stop(), peers.clone().retry_tls()));
        tasks.spawn(until(stop(), openness.follow(Arc::clone(node))));
        let address = OwnAddress::of(config).tell(broker.clone(), peers.clone());
        tasks.spawn(until(stop(), address));
        let namespaces = PortNamespaces::of(config).warn_of_missing(broker.clone());
        tasks.spawn(until(stop(), namespaces));
    }

    fn serve_peers(&mut self, listener: TcpListener, counts: Arc<Connections>) {
        let config = ListenerConfig {
            kind: ListenerKind::Peer,
            connections_max: limits::PEER_CONNECTIONS_MAX,
            counts,
            encryption: self.node.encryption.clone(),
            clients: None,
        };
        let connections = Acceptor::new(config, self.kill.clone()).accept(
            listener,
            peer::OPENING,
            Default::default(),
        );
        let endpoint = PeerEndpoint {
            peers: self.node.peers.clone(),
            broker: self.node.broker.clone(),
            gateway: Arc::clone(&self.gateway),
        };
        self.peer_tasks
            .spawn(peer::serve(connections, endpoint, self.stop_peers.clone()));
    }

    /// Resolves with the reason when the node must stop.
    pub(super) async fn failed(&self) -> String {
        self.node.broker.replica().failed().await
    }

    /// Stops in order: leadership, clients, the broker, peers, the log.
    pub(super) async fn stop(mut self) -> Result<(), RunError> {
        tracing::info!("stopping");
        let deadline = Instant::now() + self.stop_timeout;
        self.clients.refuse();
        self.node.broker.begin_drain();
        let until = Instant::now() + limits::HAND_OVER_MAX;
        match self.node.broker.hand_over(until).await {
            Ok(Some(leader)) => tracing::info!(%leader, "leadership handed over"),
            Ok(None) => {}
            Err(problem) => tracing::info!(%problem, "leadership was not handed over"),
        }
        self.clients.drain(deadline).await;
        let drain = Instant::now() + limits::DRAIN_END_MAX;
        if !self.node.broker.end_drain(drain).await {
            tracing::info!("the others find out by themselves which connections ended here");
        }
        self.node.broker.shutdown().await;
        #[cfg(feature = "otlp")]
        if let Some(spans) = &self.spans {
            spans.stop().await;
        }
        self.stop_peers.cancel();
        self.kill.cancel();
        self.clients.abort().await;
        while self.peer_tasks.join_next().await.is_some() {}
        self.node.peers.close();
        drop(self.past);
        let folders = self.folders;
        let closed = tokio::task::spawn_blocking(move || folders.close()).await;
        closed.map_err(|error| RunError::Failed(error.to_string()))??;
        tracing::info!("stopped");
        Ok(())
    }

    /// Ends everything at once, so that nothing more is answered.
    pub(super) async fn abort(mut self, reason: String) -> Result<(), RunError> {
        self.kill.cancel();
        self.clients.abort().await;
        self.peer_tasks.shutdown().await;
        if timeout(limits::ABORT_WAIT_MAX, self.node.broker.shutdown())
            .await
            .is_err()
        {
            tracing::warn!("raft did not end in time");
        }
        // Spans that are not exported within the timeout are dropped.
        #[cfg(feature = "otlp")]
        if let Some(spans) = &self.spans {
            let _ = timeout(limits::ABORT_WAIT_MAX, spans.stop()).await;
        }
        self.node.peers.close();
        Err(RunError::Failed(reason))
    }
}

/// The first members from the settings, if any, and how this node becomes a member.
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

/// The advertised address of the metrics. A wildcard host is replaced by the host of this node's peer address.
fn metrics_address(config: &ServerConfig) -> Option<String> {
    let listen = config.metrics.listen.as_deref()?;
    if is_reachable(listen) {
        return Some(listen.to_owned());
    }
    on_the_port_of(listen, &config.address.peer)
}

/// The rules that all ports for clients share.
fn for_clients(
    config: &ServerConfig,
    sources: &MetricSources,
    files: &Arc<ClientFiles>,
) -> ListenerConfig {
    let node = &sources.node;
    ListenerConfig {
        kind: ListenerKind::Client,
        connections_max: config.overload.connections_max,
        counts: Arc::clone(&sources.clients),
        encryption: node.encryption.clone(),
        clients: Some(ClientRules {
            connection_bytes_max: config.overload.admission.connection_bytes_max,
            admission: Arc::clone(node.broker.admission()),
            list: Arc::clone(&node.clients),
            files: Arc::clone(files),
            anonymous_names: config.users.anonymous_names.as_slice().into(),
        }),
    }
}

fn listener(port: &Port) -> Option<(&'static str, SocketAddr)> {
    Some((
        port.protocol.opening().protocol,
        port.listener.local_addr().ok()?,
    ))
}

/// The advertised addresses of a port, with the number that it got if the settings say 0.
fn advertised(port: &Port) -> Option<(&'static str, PortAddress)> {
    let ((protocol, bound), mut address) = (listener(port)?, port.advertised.clone()?);
    address.listen = on_the_port_of(&bound.to_string(), &address.listen)?;
    Some((protocol, address))
}

fn is_on_loopback(port: &Port) -> bool {
    let own = port.listener.local_addr();
    own.is_ok_and(|own| own.ip().to_canonical().is_loopback())
}

/// Opens the admin socket. A node also serves without it, since some file systems have no sockets.
fn admin_socket(config: &ServerConfig) -> Option<AdminSocket> {
    AdminSocket::remove_stale(&config.data_dir);
    let bound = (config.users.admin_socket).then(|| AdminSocket::bind(&config.data_dir))?;
    let warn = |error: &std::io::Error| {
        tracing::warn!(%error, "`admin.sock` cannot be created in the data directory, so a lost password cannot be reset on this node");
    };
    bound.inspect_err(warn).ok()
}

async fn until(stop: CancellationToken, task: impl Future<Output = ()>) {
    stop.run_until_cancelled(task).await;
}
