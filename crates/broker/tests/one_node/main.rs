//! A broker over a cluster of one node. This file has the node and the helpers; the tests are in the others.
#![allow(clippy::unwrap_used)]

mod cluster;
mod consumers;
mod handle;
mod imported_passwords;
mod letters;
mod many;
mod names;
mod open_transactions;
mod operations;
mod parts;
mod permissions;
mod protocol;
mod publishing;
mod queues;
mod receiving;
mod regressions;
mod routing;
mod statuses;
mod streams;
mod tls_policy;
mod tuning;
mod usage;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use tempfile::TempDir;
use ticketrail_broker::internals::{
    Attachment, AttachmentEvent, Delivery, FailureReasons, Settled, settle_leases,
};
use ticketrail_broker::limits::RECEIVE_WAIT_MAX;
use ticketrail_broker::{
    AdmissionConfig, Broker, BrokerConfig, Forward, Link, LinkError, MessageLimits, NewMessage,
    Problem, PublishBatch, Trace, Urgency, Valid,
};
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_core::view::SessionView;
use ticketrail_core::{
    BootId, Command, DiskId, NodeId, QueueSettings, STATE_VERSION, SessionId, State, limits,
};
use ticketrail_proto::public::duration_to_proto;
use ticketrail_proto::v1;
use ticketrail_raft::{
    AppliedEntry, AppliedSink, Folders, Observer, Origin, PeerAddress, PeerRequest, PeerResponse,
    Replaced, Replica, ReplicaConfig, Transport, TransportError,
};
use tokio::time::Instant;

use crate::handle::Handle;

const CLUSTER: u128 = 7;
const NODE: NodeId = NodeId(1);
const BOOT: BootId = BootId(5);
/// Longest wait for what must come.
const PATIENCE: Duration = Duration::from_secs(60);
/// The longest wait that a long poll may ask for.
const WAIT_MS_MAX: u64 = RECEIVE_WAIT_MAX.as_millis() as u64;

struct Alone;

impl Transport for Alone {
    fn call(
        &self,
        target: NodeId,
        _: PeerRequest,
        _: Duration,
    ) -> BoxFuture<'static, Result<PeerResponse, TransportError>> {
        let reason = "there is no other node".to_owned();
        Box::pin(async move { Err(TransportError::Unreachable { target, reason }) })
    }
}

impl Link for Alone {
    fn reach(&self, _: NodeId) -> BoxFuture<'static, Result<u64, String>> {
        Box::pin(std::future::pending())
    }

    fn forward(&self, _: NodeId, _: Forward) -> BoxFuture<'static, Result<(), LinkError>> {
        Box::pin(async { Err(LinkError::NotTaken) })
    }
}

/// Wraps the broker's sink. It can withhold entries, as happens when a snapshot replaces the state.
struct Ear {
    broker: Arc<dyn AppliedSink>,
    is_deaf: AtomicBool,
    /// Each version of the state machine that an entry left behind.
    versions: Mutex<Vec<u32>>,
    /// The session that each settlement in the log names.
    settled_by: Mutex<Vec<Option<SessionId>>>,
}

impl AppliedSink for Ear {
    fn observer(&self, origins: &[Option<Origin>]) -> Option<Observer> {
        self.broker.observer(origins)
    }

    fn applied(&self, state: &State, applied: AppliedEntry<'_>) {
        let mut versions = self.versions.lock().unwrap();
        versions.push(state.version());
        versions.dedup();
        drop(versions);
        for command in &applied.entry.commands {
            if let Command::Settle(settle) = command {
                self.settled_by.lock().unwrap().push(settle.session);
            }
        }
        if !self.is_deaf.load(Ordering::Relaxed) {
            self.broker.applied(state, applied);
        }
    }

    fn replaced(&self, state: &State, replaced: Replaced) {
        self.is_deaf.store(false, Ordering::Relaxed);
        self.broker.replaced(state, replaced);
    }

    fn polls(&self) -> bool {
        self.broker.polls()
    }
}

struct Node {
    /// With every right.
    broker: Handle,
    ear: Arc<Ear>,
    /// The wall clock in milliseconds, which stands still.
    clock: Arc<AtomicU64>,
    _folder: TempDir,
    _folders: Folders,
}

impl Node {
    /// Starts a node with a queue `q` that has short leases.
    async fn start() -> Self {
        Self::start_knowing(STATE_VERSION).await
    }

    /// Starts a node whose program claims to know this version of the state machine.
    async fn start_knowing(state_version: u32) -> Self {
        let folder = TempDir::new().unwrap();
        // A node fills two segments at its start.
        let log = ticketrail_storage::LogConfig {
            segment_bytes: 8 << 20,
            ..ticketrail_storage::LogConfig::new(CLUSTER, NODE.0)
        };
        let (folders, storage, _) = Folders::open_with(folder.path(), log).unwrap();
        let random = AtomicU64::new(1);
        let clock = Arc::new(AtomicU64::new(1_000));
        let wall = Arc::clone(&clock);
        let config = BrokerConfig {
            open_bucket: Arc::new(|_| {
                Err(ticketrail_raft::ArchiveError::Local(
                    "there is no bucket".to_owned(),
                ))
            }),
            page_items: ticketrail_core::limits::PAGE_ITEMS,
            node: NODE,
            boot: BOOT,
            disk: DiskId(1),
            cluster_id: CLUSTER,
            state_version,
            voters: 1,
            first_admin: None,
            shard: None,
            signing_key: ticketrail_broker::SigningKey::parse(&"7".repeat(64)).ok(),
            oidc: None,
            admission: AdmissionConfig {
                publish_bytes_max: 1 << 20,
                reserved_bytes_max: 1 << 20,
                // Enough for two answers with messages at a time.
                memory_bytes_max: (192 + 64) << 20,
                ..AdmissionConfig::default()
            },
            wall_clock: Arc::new(move || wall.load(Ordering::Relaxed)),
            entropy: Arc::new(move || u128::from(random.fetch_add(1, Ordering::Relaxed))),
            enclose: BrokerConfig::plain(),
        };
        let mut ear = None;
        let broker = Broker::start(config, Arc::new(Alone), |broker| async {
            let (is_deaf, versions) = (AtomicBool::new(false), Mutex::default());
            let sink = Ear {
                broker,
                is_deaf,
                versions,
                settled_by: Mutex::default(),
            };
            let sink = ear.insert(Arc::new(sink)).clone();
            let config = ReplicaConfig::new(CLUSTER, NODE, BOOT);
            let replica = Replica::start(config, storage, Arc::new(Alone), sink).await?;
            let members = BTreeMap::from([(NODE, PeerAddress::default())]);
            replica.bootstrap(members).await.unwrap();
            Ok::<_, ticketrail_raft::StartError>(replica)
        });
        let broker = broker.await.unwrap();
        let node = Self {
            broker: Handle::of_node(&broker),
            ear: ear.unwrap(),
            clock,
            _folder: folder,
            _folders: folders,
        };
        // At once: what overtakes the cluster's first entry waits for it.
        let has_default = node
            .broker
            .node
            .read(soon(), |state| state.has_namespace("default"));
        assert!(has_default.await.unwrap());
        let settings = QueueSettings {
            lease_ms: 1_000,
            ..QueueSettings::default()
        };
        node.broker
            .create_queue(
                names::name("", "q"),
                node.broker.valid(settings),
                Valid::no_labels(),
                soon(),
            )
            .await
            .unwrap();
        // So that tests can count entries: the queue, this node's id, its boot.
        eventually("the first commands", async || {
            let counted = node.broker.node.figures().other_commands.counts;
            (counted.iter().sum::<u64>() >= 3).then_some(())
        })
        .await;
        node
    }

    async fn publish(&self, count: usize) {
        let published = self.broker.publish(batch_of(messages(count)), soon()).await;
        assert!(published.unwrap().refused.is_empty());
    }

    async fn settle(&self, ranges: Vec<SettleRange>) -> Result<Settled, Problem> {
        let reasons = FailureReasons::default();
        settle_leases(&self.broker, ranges, &reasons, Urgency::Now, soon()).await
    }

    /// Publishes messages of these sizes, one after the other.
    async fn publish_large(&self, sizes: impl IntoIterator<Item = usize>) {
        for bytes in sizes {
            let message = with_body(vec![0; bytes].into());
            let published = self.broker.publish(batch_of(vec![message]), soon());
            assert!(published.await.unwrap().refused.is_empty());
        }
    }

    /// Reports the current state to the broker as if a snapshot had just been installed.
    fn install(&self) {
        let term = self.broker.node.leadership().borrow().term;
        self.broker.node.replica().with_state(|state| {
            let index = state.applied_index();
            self.ear.replaced(state, Replaced { index, term });
        });
    }

    /// Messages that are leased.
    fn in_flight(&self) -> u64 {
        let replica = self.broker.node.replica();
        replica.with_state(|state| state.queue("default", "q").unwrap().in_flight)
    }

    fn sessions(&self) -> Vec<SessionView> {
        self.broker
            .node
            .replica()
            .with_state(|state| state.sessions().collect())
    }

    /// Waits until a lease came to its end by itself.
    async fn lease_expired(&self) {
        let replica = self.broker.node.replica();
        eventually("the end of a lease", async || {
            let expired = |state: &State| {
                let queue = state.queue("default", "q").unwrap();
                queue.counters.leases_expired > 0
            };
            replica.with_state(expired).then_some(())
        })
        .await;
    }

    /// Waits until no message is leased although some were granted, long before their leases end.
    async fn given_back(&self) {
        let replica = self.broker.node.replica();
        eventually("what nobody has seen", async || {
            let is_back = |state: &State| {
                let queue = state.queue("default", "q").unwrap();
                queue.counters.granted > 0 && queue.in_flight == 0
            };
            replica.with_state(is_back).then_some(())
        })
        .await;
    }

    /// Acknowledged and ready messages.
    fn counts(&self) -> (u64, u64) {
        self.broker.node.replica().with_state(|state| {
            let queue = state.queue("default", "q").unwrap();
            (queue.counters.acknowledged, queue.ready)
        })
    }
}

fn checked(exchange: &str, key: &str, message: &v1::Message) -> NewMessage {
    let (exchange, key) = (exchange.to_owned(), key.to_owned());
    NewMessage::new(exchange, key, true, message, &Trace::default(), usize::MAX).unwrap()
}

fn with_body(body: Bytes) -> NewMessage {
    let message = v1::Message {
        body,
        ..Default::default()
    };
    checked("", "q", &message)
}

fn with_properties(properties: v1::Properties) -> NewMessage {
    let message = v1::Message {
        properties: Some(properties),
        ..Default::default()
    };
    checked("", "q", &message)
}

fn in_an_hour() -> NewMessage {
    with_properties(v1::Properties {
        delay: Some(span(3_600_000)),
        ..Default::default()
    })
}

fn messages(count: usize) -> Vec<NewMessage> {
    vec![with_body(Bytes::from_static(b"x")); count]
}

fn batch_of(messages: Vec<NewMessage>) -> PublishBatch<'static> {
    repeatable(None, "", messages)
}

fn repeatable<'a>(
    producer: Option<&v1::ProducerSequence>,
    request_id: &'a str,
    messages: Vec<NewMessage>,
) -> PublishBatch<'a> {
    let limits = MessageLimits {
        batch_messages_max: limits::PUBLISH_MESSAGES_MAX,
        ..MessageLimits::default()
    };
    let items = messages.into_iter().map(Ok);
    PublishBatch::new("", producer, request_id, items, &limits).unwrap()
}

fn span(ms: u64) -> prost_types::Duration {
    duration_to_proto(Duration::from_millis(ms))
}

/// The offsets of the next `count` deliveries.
async fn delivered(consumer: &mut Attachment, count: usize) -> Vec<u64> {
    let mut offsets = Vec::new();
    while offsets.len() < count {
        match tokio::time::timeout_at(soon(), consumer.next()).await {
            Ok(AttachmentEvent::Deliveries(batch)) => {
                offsets.extend(batch.iter().map(|delivery| delivery.offset.0));
            }
            other => panic!("{other:?} after {offsets:?}"),
        }
    }
    offsets
}

fn ack(delivery: &Delivery) -> SettleRange {
    SettleRange {
        queue: delivery.queue,
        first_offset: delivery.offset,
        count: 1,
        first_fence: delivery.fence,
        kind: SettleKind::Ack,
        reason: None,
    }
}

fn soon() -> Instant {
    Instant::now() + Duration::from_secs(10)
}

async fn eventually<T>(what: &str, mut look: impl AsyncFnMut() -> Option<T>) -> T {
    let until = Instant::now() + PATIENCE;
    loop {
        if let Some(found) = look().await {
            return found;
        }
        assert!(Instant::now() < until, "waited too long for {what}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

fn consume(session: Option<SessionId>, auto_ack: bool) -> v1::ConsumeOpen {
    v1::ConsumeOpen {
        queue: "q".to_owned(),
        prefetch: Some(10),
        session_id: session
            .map(|id| id.0.to_be_bytes().to_vec().into())
            .unwrap_or_default(),
        auto_ack,
        ..Default::default()
    }
}

/// A request for one message with a long lease, which its client cannot repeat.
fn receive_one() -> v1::ReceiveRequest {
    v1::ReceiveRequest {
        queue: "q".to_owned(),
        max_messages: Some(1),
        lease_duration: Some(span(600_000)),
        ..Default::default()
    }
}
