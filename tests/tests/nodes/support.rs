//! Nodes in this process, on loopback and temporary folders.
#![allow(dead_code, reason = "the test of spans uses a part")]

// The test of spans includes this file by its path, and would look for the module elsewhere.
#[path = "support/users.rs"]
mod users;

use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use hyper_util::rt::TokioIo;
use tempfile::TempDir;
use ticketrail_gateway::Port;
use ticketrail_grpc::Grpc;
use ticketrail_proto::v1;
use ticketrail_proto::v1::cluster_service_client::ClusterServiceClient;
use ticketrail_proto::v1::consumer_service_client::ConsumerServiceClient;
use ticketrail_proto::v1::dead_letter_service_client::DeadLetterServiceClient;
use ticketrail_proto::v1::message_service_client::MessageServiceClient;
use ticketrail_proto::v1::publisher_service_client::PublisherServiceClient;
use ticketrail_proto::v1::queue_admin_service_client::QueueAdminServiceClient;
use ticketrail_proto::v1::stream_service_client::StreamServiceClient;
use ticketrail_proto::v1::topology_service_client::TopologyServiceClient;
use ticketrail_proto::v1::transaction_service_client::TransactionServiceClient;
use ticketrail_server::{
    Listeners, RawConfig, RawLimits, RawMetrics, RawStop, RawTls, RawTracing, RawUsers, RunError,
    new_token, run_on,
};
use ticketrail_tests::cluster::ports;
use ticketrail_tls::Connector;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tonic::transport::{Channel, Endpoint, Uri};
use tonic_health::pb::HealthCheckRequest;
use tonic_health::pb::health_client::HealthClient;

#[allow(unused_imports, reason = "the test of spans uses none of them")]
pub(crate) use self::users::{User, allow, allow_in, authorized};

/// A limit for every wait of a test: what takes longer is broken.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);
/// How long a node that stops waits for its clients: a stop that does is never over in time.
const STOP: Duration = Duration::from_secs(600);
/// A busy machine holds no leader up for so long.
const ELECTION_TIMEOUT_MS: u64 = 1_500;
/// The size of the log's segments: a node fills two at its start.
pub(crate) const SEGMENT_BYTES: u64 = 8 << 20;

pub(crate) struct Cluster {
    pub(crate) nodes: Vec<Node>,
    folder: TempDir,
    bootstrap: Option<String>,
    shard: Option<String>,
    limits: RawLimits,
    tracing: RawTracing,
    users: RawUsers,
    /// That of `admin`, as whom the test calls a cluster that began closed; else empty.
    token: String,
    /// For a cluster of one node; counts from its next start on.
    pub(crate) metrics: RawMetrics,
    /// What the test connects with; `None` is plain.
    pub(crate) connector: Option<Connector>,
}

pub(crate) struct Node {
    pub(crate) id: u64,
    pub(crate) client_address: String,
    pub(crate) peer_address: String,
    /// Counts from its next start on.
    pub(crate) tls: RawTls,
    stop: Option<oneshot::Sender<()>>,
    running: Option<JoinHandle<Result<(), RunError>>>,
}

impl Cluster {
    /// Starts so many nodes and waits until all of them serve.
    pub(crate) async fn start(count: u64) -> Self {
        Self::start_with(count, RawLimits::default()).await
    }

    pub(crate) async fn start_with(count: u64, limits: RawLimits) -> Self {
        Self::start_as(count, limits, RawTracing::default()).await
    }

    /// As [`Self::start`], with a collector of spans.
    pub(crate) async fn start_traced(count: u64, otlp_endpoint: String) -> Self {
        let otlp_endpoint = Some(otlp_endpoint);
        Self::start_as(count, RawLimits::default(), RawTracing { otlp_endpoint }).await
    }

    /// Starts a node for each of these settings, and reaches them with TLS.
    pub(crate) async fn start_with_tls(each: Vec<RawTls>, connector: Connector) -> Self {
        let (limits, tracing) = (RawLimits::default(), RawTracing::default());
        let mut cluster = Self::start_each(each, limits, tracing, false).await;
        cluster.connector = Some(connector);
        cluster
    }

    /// As [`Self::start`], but `anonymous` has no right, and the test calls as `admin`.
    pub(crate) async fn start_closed(count: u64) -> Self {
        let plain = (0..count).map(|_| RawTls::default()).collect();
        let (limits, tracing) = (RawLimits::default(), RawTracing::default());
        Self::start_each(plain, limits, tracing, true).await
    }

    /// The same with TLS.
    pub(crate) async fn start_closed_with_tls(each: Vec<RawTls>, connector: Connector) -> Self {
        let (limits, tracing) = (RawLimits::default(), RawTracing::default());
        let mut cluster = Self::start_each(each, limits, tracing, true).await;
        cluster.connector = Some(connector);
        cluster
    }

    async fn start_as(count: u64, limits: RawLimits, tracing: RawTracing) -> Self {
        let plain = (0..count).map(|_| RawTls::default());
        Self::start_each(plain.collect(), limits, tracing, false).await
    }

    async fn start_each(
        each: Vec<RawTls>,
        limits: RawLimits,
        tracing: RawTracing,
        is_closed: bool,
    ) -> Self {
        let mut cluster = Self::launch(each, limits, tracing, is_closed, None).await;
        cluster.serving().await;
        cluster
    }

    /// Starts a shard of one node, and adds it to this cluster.
    pub(crate) async fn add_shard(&self, name: &str) -> Self {
        let (limits, tracing) = (RawLimits::default(), RawTracing::default());
        let plain = vec![RawTls::default()];
        let mut shard = Self::launch(plain, limits, tracing, false, Some(name)).await;
        let request = v1::CreateShardRequest {
            name: name.to_owned(),
            peer_address: shard.nodes[0].peer_address.clone(),
        };
        let until = tokio::time::Instant::now() + PATIENCE;
        while let Err(refusal) = self.cluster(0).create_shard(request.clone()).await {
            assert!(tokio::time::Instant::now() < until, "{refusal}");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        shard.serving().await;
        shard
    }

    async fn launch(
        each: Vec<RawTls>,
        limits: RawLimits,
        tracing: RawTracing,
        is_closed: bool,
        shard: Option<&str>,
    ) -> Self {
        let (token, first_admin_token_sha256) = is_closed.then(new_token).unzip();
        let mut nodes = Vec::new();
        let mut listeners = Vec::new();
        for (id, tls) in (1..).zip(each) {
            let bound = Listeners {
                clients: grpc_on(loopback().await),
                peers: loopback().await,
            };
            nodes.push(Node {
                id,
                client_address: bound.clients[0].listener.local_addr().unwrap().to_string(),
                peer_address: bound.peers.local_addr().unwrap().to_string(),
                tls,
                stop: None,
                running: None,
            });
            listeners.push(bound);
        }
        let line =
            |node: &Node| format!("{}={}@{}", node.id, node.peer_address, node.client_address);
        let bootstrap = nodes.iter().map(line).collect::<Vec<_>>().join(",");
        let folder = tempfile::tempdir().unwrap();
        let mut cluster = Self {
            nodes,
            folder,
            bootstrap: Some(bootstrap),
            shard: shard.map(str::to_owned),
            limits,
            tracing,
            users: RawUsers {
                first_admin_token_sha256,
                ..RawUsers::default()
            },
            token: token.unwrap_or_default(),
            metrics: RawMetrics::default(),
            connector: None,
        };
        for (place, bound) in listeners.into_iter().enumerate() {
            cluster.run(place, bound);
        }
        cluster
    }

    pub(crate) fn config(&self, place: usize) -> RawConfig {
        let node = &self.nodes[place];
        RawConfig {
            node_id: Some(node.id),
            listen: Some(node.client_address.clone()),
            peer_listen: Some(node.peer_address.clone()),
            data_dir: Some(self.folder_of(place)),
            bootstrap: self.bootstrap.clone(),
            shard: self.shard.clone(),
            election_timeout_ms: Some(ELECTION_TIMEOUT_MS),
            limits: self.limits.clone(),
            tracing: self.tracing.clone(),
            tls: node.tls.clone(),
            users: self.users.clone(),
            metrics: self.metrics.clone(),
            stop: RawStop {
                timeout_ms: Some(STOP.as_millis() as u64),
            },
            ..RawConfig::default()
        }
    }

    /// Nodes that start from now on are told nothing of the others.
    pub(crate) fn forget_bootstrap(&mut self) {
        self.bootstrap = None;
    }

    pub(crate) fn folder_of(&self, place: usize) -> std::path::PathBuf {
        self.folder
            .path()
            .join(format!("node-{}", self.nodes[place].id))
    }

    pub(crate) fn folder(&self) -> &Path {
        self.folder.path()
    }

    fn run(&mut self, place: usize, bound: Listeners) {
        let mut config = self.config(place).validate().unwrap();
        // Larger batches than the default may not fit a small segment.
        let fits = 2 * config.limits.batch_bytes_max as u64 <= SEGMENT_BYTES;
        config.test_segment_bytes = fits.then_some(SEGMENT_BYTES);
        let (stop, stopped) = oneshot::channel::<()>();
        let running = run_on(config, bound, async {
            let _ = stopped.await;
        });
        self.nodes[place].stop = Some(stop);
        self.nodes[place].running = Some(tokio::spawn(running));
    }

    /// Publishes numbers to the queue `orders`, in one batch.
    pub(crate) async fn publish(&self, place: usize, bodies: std::ops::Range<u32>) {
        let items = bodies.map(|body| item("orders", body.to_string()));
        let batch = v1::PublishRequest {
            items: items.collect(),
            ..Default::default()
        };
        self.publisher(place).publish(batch).await.unwrap();
    }

    /// Asks a node to stop; [`Self::stopped`] waits for it.
    pub(crate) fn ask_to_stop(&mut self, place: usize) {
        self.nodes[place].stop.take().unwrap().send(()).unwrap();
    }

    /// Stops a node in order.
    pub(crate) async fn stop(&mut self, place: usize) -> Result<(), RunError> {
        self.ask_to_stop(place);
        self.stopped(place).await
    }

    /// Waits for a node that was asked to stop.
    pub(crate) async fn stopped(&mut self, place: usize) -> Result<(), RunError> {
        let node = &mut self.nodes[place];
        let running = node.running.take().unwrap();
        tokio::time::timeout(PATIENCE, running)
            .await
            .unwrap()
            .unwrap()
    }

    /// Starts a stopped node again, on its old ports.
    pub(crate) async fn start_again(&mut self, place: usize) {
        self.start_again_with(place, Vec::new()).await;
    }

    /// As [`Self::start_again`], with further ports for clients.
    pub(crate) async fn start_again_with(&mut self, place: usize, ports: Vec<Port>) {
        let node = &self.nodes[place];
        let mut bound = Listeners {
            clients: grpc_on(listen(&node.client_address).await),
            peers: listen(&node.peer_address).await,
        };
        bound.clients.extend(ports);
        self.run(place, bound);
    }

    /// Waits until every node that runs serves.
    pub(crate) async fn serving(&mut self) {
        for place in 0..self.nodes.len() {
            if self.nodes[place].running.is_some() {
                self.node_serving(place).await;
            }
        }
    }

    async fn node_serving(&mut self, place: usize) {
        let node = &mut self.nodes[place];
        let request = HealthCheckRequest {
            service: String::new(),
        };
        let mut client = HealthClient::new(channel(&node.client_address));
        let serves = async {
            loop {
                let status = client.check(request.clone()).await;
                if status.is_ok_and(|status| status.get_ref().status == 1) {
                    return;
                }
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::select! {
            served = tokio::time::timeout(PATIENCE, serves) => served.expect("the node serves"),
            ended = node.running.as_mut().unwrap() => panic!("node {} ended: {ended:?}", node.id),
        }
    }

    pub(crate) fn publisher(&self, place: usize) -> PublisherServiceClient<Channel> {
        PublisherServiceClient::new(self.channel(place)).max_encoding_message_size(usize::MAX)
    }

    pub(crate) fn consumer(&self, place: usize) -> ConsumerServiceClient<Channel> {
        ConsumerServiceClient::new(self.channel(place))
    }

    pub(crate) fn topology(&self, place: usize) -> TopologyServiceClient<Channel> {
        TopologyServiceClient::new(self.channel(place))
    }

    pub(crate) fn admin(&self, place: usize) -> QueueAdminServiceClient<Channel> {
        QueueAdminServiceClient::new(self.channel(place))
    }

    pub(crate) fn dead_letters(&self, place: usize) -> DeadLetterServiceClient<Channel> {
        DeadLetterServiceClient::new(self.channel(place))
    }

    pub(crate) fn messages(&self, place: usize) -> MessageServiceClient<Channel> {
        MessageServiceClient::new(self.channel(place))
    }

    pub(crate) fn streams(&self, place: usize) -> StreamServiceClient<Channel> {
        StreamServiceClient::new(self.channel(place))
    }

    pub(crate) fn transactions(&self, place: usize) -> TransactionServiceClient<Channel> {
        TransactionServiceClient::new(self.channel(place))
    }

    pub(crate) fn cluster(&self, place: usize) -> ClusterServiceClient<Channel> {
        ClusterServiceClient::new(self.channel(place))
    }

    pub(crate) fn channel(&self, place: usize) -> Channel {
        self.with_token(&self.token).channel(place)
    }

    /// The place of the leader, once all agree.
    pub(crate) async fn leader(&self) -> usize {
        tokio::time::timeout(PATIENCE, async {
            loop {
                let mut known = Vec::new();
                for place in 0..self.nodes.len() {
                    let request = v1::GetClusterRequest {};
                    let answer = self.cluster(place).get_cluster(request).await.unwrap();
                    known.push(answer.get_ref().leader_node_id);
                }
                if known[0] != 0 && known.iter().all(|id| *id == known[0]) {
                    return self
                        .nodes
                        .iter()
                        .position(|node| node.id == known[0])
                        .unwrap();
                }
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        })
        .await
        .expect("a leader that all agree on")
    }

    /// Makes a queue with defaults.
    pub(crate) async fn queue(&self, name: &str) {
        let request = v1::CreateQueueRequest {
            name: name.to_owned(),
            ..Default::default()
        };
        self.topology(0).create_queue(request).await.unwrap();
    }

    /// Makes a queue with these settings.
    pub(crate) async fn queue_with(&self, name: &str, settings: v1::QueueSettings) {
        let request = v1::CreateQueueRequest {
            name: name.to_owned(),
            settings: Some(settings),
            ..Default::default()
        };
        self.topology(0).create_queue(request).await.unwrap();
    }

    pub(crate) async fn stats(&self, place: usize, queue: &str) -> v1::QueueStats {
        let request = v1::GetQueueStatsRequest {
            queue: queue.to_owned(),
            ..Default::default()
        };
        let answer = self.admin(place).get_queue_stats(request).await.unwrap();
        answer.into_inner().stats.unwrap()
    }
}

/// The system could give a port of its own choice to another socket while the node is stopped.
async fn loopback() -> TcpListener {
    listen(&format!("127.0.0.1:{}", ports::free())).await
}

async fn listen(address: &str) -> TcpListener {
    tokio::time::timeout(PATIENCE, async {
        loop {
            match TcpListener::bind(address).await {
                Ok(listener) => return listener,
                Err(_) => tokio::time::sleep(Duration::from_millis(10)).await,
            }
        }
    })
    .await
    .expect("the port is free")
}

pub(crate) fn channel(address: &str) -> Channel {
    endpoint(address).connect_lazy()
}

pub(crate) fn endpoint(address: &str) -> Endpoint {
    Endpoint::from_shared(format!("http://{address}")).unwrap()
}

pub(crate) fn over_tls(endpoint: Endpoint, connector: Connector) -> Channel {
    endpoint.connect_with_connector_lazy(tower::service_fn(move |uri: Uri| {
        let (connector, address) = (connector.clone(), uri.authority().unwrap().to_string());
        async move { connector.connect(&address).await.map(TokioIo::new) }
    }))
}

pub(crate) fn item(queue: &str, body: impl Into<Bytes>) -> v1::PublishItem {
    v1::PublishItem {
        routing_key: queue.to_owned(),
        mandatory: true,
        message: Some(v1::Message {
            body: body.into(),
            ..Default::default()
        }),
        ..Default::default()
    }
}

pub(crate) fn seconds(seconds: i64) -> Option<prost_types::Duration> {
    Some(prost_types::Duration { seconds, nanos: 0 })
}

pub(crate) fn bodies(deliveries: &[v1::Delivery]) -> Vec<String> {
    let body = |delivery: &v1::Delivery| {
        String::from_utf8(delivery.message.as_ref().unwrap().body.to_vec()).unwrap()
    };
    deliveries.iter().map(body).collect()
}

/// The protocol of the nodes.
pub(crate) const GRPC: Grpc = Grpc { reflection: true };

/// The ports of a node whose clients speak only gRPC.
pub(crate) fn grpc_on(listener: TcpListener) -> Vec<Port> {
    vec![Port::new(GRPC, listener)]
}
