//! A broker over a cluster of one node: what becomes of sessions, attempts and acknowledgements when calls end early.
#![allow(clippy::unwrap_used)]

mod letters;
mod many;
mod mended;
mod parts;
mod routing;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use tempfile::TempDir;
use ticketrail_broker::{
    AdmissionConfig, Broker, BrokerConfig, ConsumeRequest, Consumer, ConsumerEnd, ConsumerEvent,
    Delivery, Forward, KnownBy, Link, LinkError, MembersRequest, NewMessage, ReceiveRequest,
    Standing, Urgency,
};
use ticketrail_core::command::{AttachConsumer, SettleKind, SettleRange, Timing};
use ticketrail_core::view::SessionView;
use ticketrail_core::{
    BootId, Command, DiskId, Grant, NodeId, Owner, QueueChanges, QueueSettings, STATE_VERSION,
    SessionId, State, limits,
};
use ticketrail_proto::error::Reason;
use ticketrail_proto::stored::encode_command;
use ticketrail_raft::{
    AppliedEntry, AppliedSink, Folders, MemberChange, PeerAddress, PeerRequest, PeerResponse,
    Replaced, Replica, ReplicaConfig, Transport, TransportError,
};
use tokio::time::Instant;

const CLUSTER: u128 = 7;
const NODE: NodeId = NodeId(1);
const BOOT: BootId = BootId(5);
/// Longest wait for what must come.
const PATIENCE: Duration = Duration::from_secs(60);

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

/// The broker's sink, of which entries can be kept, as by a snapshot that is put in the place of the
/// state.
struct Ear {
    broker: Arc<dyn AppliedSink>,
    is_deaf: AtomicBool,
    /// Each version of the state machine that an entry left behind.
    versions: Mutex<Vec<u32>>,
    /// The session that each settlement in the log names.
    settled_by: Mutex<Vec<Option<SessionId>>>,
}

impl AppliedSink for Ear {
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
    broker: Broker,
    ear: Arc<Ear>,
    _folder: TempDir,
    _folders: Folders,
}

impl Node {
    /// With a queue `q` of short leases.
    async fn start() -> Self {
        Self::start_knowing(STATE_VERSION).await
    }

    /// The same, by a program that says to know this version of the state machine.
    async fn start_knowing(state_version: u32) -> Self {
        let folder = TempDir::new().unwrap();
        let (folders, storage, _) = Folders::open(folder.path(), CLUSTER, NODE.0).unwrap();
        let random = AtomicU64::new(1);
        let config = BrokerConfig {
            node: NODE,
            boot: BOOT,
            disk: DiskId(1),
            cluster_id: CLUSTER,
            state_version,
            voters: 1,
            admission: AdmissionConfig {
                publish_bytes_max: 1 << 20,
                reserved_bytes_max: 1 << 20,
                // Enough for two answers with messages at a time.
                memory_bytes_max: 64 << 20,
                ..AdmissionConfig::default()
            },
            wall_clock: Arc::new(|| 1_000),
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
        let node = Self {
            broker: broker.await.unwrap(),
            ear: ear.unwrap(),
            _folder: folder,
            _folders: folders,
        };
        // At once: what overtakes the cluster's first entry waits for it.
        let has_default = node
            .broker
            .read(soon(), |state| state.has_namespace("default"));
        assert!(has_default.await.unwrap());
        let settings = QueueSettings {
            lease_ms: 1_000,
            ..QueueSettings::default()
        };
        node.broker
            .create_queue("", "q", settings, soon())
            .await
            .unwrap();
        // So that tests can count entries: the queue, this node's id, its boot.
        eventually("the first commands", async || {
            let counted = node.broker.figures().other_commands.counts;
            (counted.iter().sum::<u64>() >= 3).then_some(())
        })
        .await;
        node
    }

    async fn publish(&self, count: usize) {
        let published = self.broker.publish("", None, messages(count), soon()).await;
        assert!(published.unwrap().refused.is_empty());
    }

    /// One message after the other, of so many bytes.
    async fn publish_large(&self, sizes: impl IntoIterator<Item = usize>) {
        for bytes in sizes {
            let message = NewMessage {
                message: Bytes::from(vec![0; bytes]),
                ..messages(1).remove(0)
            };
            let published = self.broker.publish("", None, vec![message], soon());
            assert!(published.await.unwrap().refused.is_empty());
        }
    }

    /// Has the broker hear of the state as it is by a snapshot that was just installed.
    fn install(&self) {
        let term = self.broker.leadership().borrow().term;
        self.broker.replica().with_state(|state| {
            let index = state.applied_index();
            self.ear.replaced(state, Replaced { index, term });
        });
    }

    /// Messages that are leased.
    fn in_flight(&self) -> u64 {
        let replica = self.broker.replica();
        replica.with_state(|state| state.queue("default", "q").unwrap().in_flight)
    }

    fn sessions(&self) -> Vec<SessionView> {
        self.broker
            .replica()
            .with_state(|state| state.sessions().collect())
    }

    /// Waits until a lease came to its end by itself.
    async fn lease_expired(&self) {
        let replica = self.broker.replica();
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
        let replica = self.broker.replica();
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
        self.broker.replica().with_state(|state| {
            let queue = state.queue("default", "q").unwrap();
            (queue.counters.acknowledged, queue.ready)
        })
    }
}

fn messages(count: usize) -> Vec<NewMessage> {
    let message = NewMessage {
        exchange: String::new(),
        routing_key: "q".to_owned(),
        mandatory: true,
        priority: limits::PRIORITY_DEFAULT,
        timing: Timing::default(),
        message: Bytes::from_static(b"x"),
        given: None,
        essence: None,
    };
    vec![message; count]
}

/// The offsets of the next so many deliveries.
async fn delivered(consumer: &mut Consumer, count: usize) -> Vec<u64> {
    let mut offsets = Vec::new();
    while offsets.len() < count {
        match tokio::time::timeout_at(soon(), consumer.next()).await {
            Ok(ConsumerEvent::Deliveries(batch)) => {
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

fn consume(session: Option<SessionId>, auto_ack: bool) -> ConsumeRequest {
    ConsumeRequest {
        namespace: String::new(),
        queue: "q".to_owned(),
        prefetch: 10,
        prefetch_bytes: None,
        priority: 0,
        lease: None,
        session,
        auto_ack,
        client: None,
        exclusive: false,
    }
}

#[tokio::test]
async fn a_new_cluster_decides_by_the_newest_version_from_the_start() {
    let node = Node::start().await;
    assert_eq!(*node.ear.versions.lock().unwrap(), [0, STATE_VERSION]);
    node.broker.shutdown().await;
}

#[tokio::test]
async fn a_queue_is_declared_in_time_while_a_new_version_is_held_back() {
    let node = Node::start_knowing(1).await;
    let deadline = Instant::now() + Duration::from_millis(1_500);
    let settings = QueueSettings::default();
    let created = node.broker.create_queue("", "late", settings, deadline);
    assert!(created.await.unwrap().value.created);
    node.broker.shutdown().await;
}

#[tokio::test]
async fn a_session_whose_stream_is_gone_does_not_stay_connected() {
    let node = Node::start().await;
    // As after an outage that outlasted the word of the stream's end.
    let attach = Command::AttachConsumer(AttachConsumer {
        exclusive: false,
        prefetch_bytes: None,
        priority: 0,
        namespace: "default".to_owned(),
        queue: "q".to_owned(),
        session: SessionId(99),
        owner: Owner {
            node: NODE,
            boot: BOOT,
            connection: 1 << 40,
        },
        prefetch: 10,
        lease_ms: None,
        client: None,
    });
    let term = node.broker.leadership().borrow().term;
    let command = encode_command(&attach, None, &[]);
    let forward = Forward {
        term,
        commands: vec![command],
        urgency: Urgency::Now,
    };
    node.broker.accept_forward(forward).unwrap();
    eventually("the session", async || node.sessions().pop()).await;
    let held = node.broker.consume(consume(None, false), soon()).await;
    let held = held.unwrap();
    eventually("its end", async || {
        let sessions = node.sessions();
        sessions
            .iter()
            .all(|view| view.connected == (view.session == held.handle.session()))
            .then_some(())
    })
    .await;
    node.broker.shutdown().await;
}

#[tokio::test]
async fn an_acknowledgement_that_may_wait_goes_with_what_comes_or_soon_alone() {
    let node = Node::start().await;
    node.publish(2).await;
    let mut consumer = node
        .broker
        .consume(consume(None, false), soon())
        .await
        .unwrap();
    let handle = consumer.handle.clone();
    let ConsumerEvent::Deliveries(held) = consumer.next().await else {
        panic!("two messages are ready");
    };
    let settled = handle.settle(vec![ack(&held[0])], Urgency::WithOthers, soon());
    let published = node.broker.publish("", None, messages(1), soon());
    let (settled, published) = tokio::join!(settled, published);
    assert_eq!(
        settled.unwrap().position.index,
        published.unwrap().position.index,
        "one entry for both"
    );
    // Nothing else comes.
    let settled = handle.settle(vec![ack(&held[1])], Urgency::WithOthers, soon());
    assert!(settled.await.unwrap().exceptions.is_empty());
    node.broker.shutdown().await;
}

#[tokio::test]
async fn a_repeated_attempt_whose_leases_are_over_is_answered_at_once() {
    let node = Node::start().await;
    node.publish(2).await;
    let ask = || ReceiveRequest {
        namespace: String::new(),
        queue: "q".to_owned(),
        max_messages: 1,
        wait: Duration::from_secs(9),
        batch_wait: Duration::ZERO,
        lease: None,
        attempt: b"once".to_vec(),
        client: None,
    };
    let (_, first) = node.broker.receive(ask(), soon()).await.unwrap();
    let receipt = SettleRange {
        queue: first[0].queue,
        first_offset: first[0].offset,
        count: 1,
        first_fence: first[0].fence,
        kind: SettleKind::Release { delay_ms: 0 },
    };
    node.broker
        .settle(vec![receipt], Urgency::Now, soon())
        .await
        .unwrap();
    let before = node.broker.replica().status().applied_index.unwrap();
    let started = Instant::now();
    let (position, again) = node.broker.receive(ask(), soon()).await.unwrap();
    assert!(position.is_some() && again.is_empty());
    assert!(started.elapsed() < Duration::from_secs(5));
    let after = node.broker.replica().status().applied_index.unwrap();
    assert!(
        after - before < 5,
        "{} entries for one call",
        after - before
    );
    node.broker.shutdown().await;
}

#[tokio::test]
async fn a_consumer_that_comes_late_is_not_handed_what_it_has_no_lease_on_any_more() {
    let node = Node::start().await;
    let request = consume(None, false);
    let mut consumer = node.broker.consume(request, soon()).await.unwrap();
    node.publish(1).await;
    node.lease_expired().await;
    let first = loop {
        match tokio::time::timeout_at(soon(), consumer.next()).await {
            Ok(ConsumerEvent::Deliveries(batch)) => break batch,
            Ok(ConsumerEvent::LeasesLost { .. }) => {}
            other => panic!("{other:?}"),
        }
    };
    assert!(first[0].delivery_count > 1, "{first:?}");
    node.broker.shutdown().await;
}

#[tokio::test]
async fn what_waits_for_a_slow_consumer_is_renewed_and_delivered_once() {
    let node = Node::start().await;
    node.publish(300).await;
    let request = ConsumeRequest {
        prefetch: 300,
        ..consume(None, false)
    };
    let mut consumer = node.broker.consume(request, soon()).await.unwrap();
    let ConsumerEvent::Deliveries(first) = consumer.next().await else {
        panic!("300 messages are ready");
    };
    // It takes two leases for some of them, and reads nothing meanwhile.
    for delivery in &first[..10] {
        tokio::time::sleep(Duration::from_millis(200)).await;
        let settled = consumer
            .handle
            .settle(vec![ack(delivery)], Urgency::Now, soon());
        assert!(settled.await.unwrap().exceptions.is_empty());
    }
    let rest: Vec<u64> = (first.len() as u64..300).collect();
    assert!(!rest.is_empty());
    assert_eq!(delivered(&mut consumer, rest.len()).await, rest);
    let replica = node.broker.replica();
    let redelivered = replica.with_state(|state| {
        let queue = state.queue("default", "q").unwrap();
        queue.counters.redelivered
    });
    assert_eq!(redelivered, 0);
    node.broker.shutdown().await;
}

#[tokio::test]
async fn a_receiver_that_hears_of_its_leases_when_they_are_over_gets_others() {
    let node = Node::start().await;
    node.publish(1).await;
    let request = ReceiveRequest {
        namespace: String::new(),
        queue: "q".to_owned(),
        max_messages: 1,
        wait: PATIENCE,
        batch_wait: Duration::ZERO,
        lease: None,
        attempt: Vec::new(),
        client: None,
    };
    let mut receiving = Box::pin(node.broker.receive(request, Instant::now() + PATIENCE));
    assert!((&mut receiving).now_or_never().is_none(), "it asks the log");
    node.lease_expired().await;
    let (_, received) = receiving.await.unwrap();
    assert!(received[0].delivery_count > 1, "{received:?}");
    node.broker.shutdown().await;
}

/// For a long lease, by an attempt that its client cannot repeat.
fn receive_one() -> ReceiveRequest {
    ReceiveRequest {
        namespace: String::new(),
        queue: "q".to_owned(),
        max_messages: 1,
        wait: Duration::ZERO,
        batch_wait: Duration::ZERO,
        lease: Some(Duration::from_secs(600)),
        attempt: Vec::new(),
        client: None,
    }
}

#[tokio::test]
async fn what_was_granted_to_a_call_that_is_over_goes_back_uncounted() {
    let node = Node::start().await;
    node.publish(1).await;
    let cancelled = node.broker.receive(receive_one(), soon()).now_or_never();
    assert!(cancelled.is_none(), "it has just asked the log");
    node.given_back().await;
    let (_, received) = node.broker.receive(receive_one(), soon()).await.unwrap();
    assert_eq!(received[0].delivery_count, 1);
    node.broker.shutdown().await;
}

#[tokio::test]
async fn who_asks_for_no_batch_waits_for_none() {
    let node = Node::start().await;
    node.publish(1).await;
    let request = ReceiveRequest {
        max_messages: 10,
        ..receive_one()
    };
    let cancelled = node.broker.receive(request, soon()).now_or_never();
    assert!(cancelled.is_none(), "it has just asked the log");
    node.given_back().await;
    node.broker.shutdown().await;
}

#[tokio::test]
async fn who_looks_in_again_and_again_uses_the_queue() {
    let node = Node::start().await;
    let settings = QueueSettings {
        idle_expiry_ms: Some(4_000),
        ..QueueSettings::default()
    };
    let created = node.broker.create_queue("", "r", settings, soon());
    created.await.unwrap();
    let ends = || {
        let replica = node.broker.replica();
        replica.with_state(|state| state.queue("default", "r").unwrap().unused_at)
    };
    let before = ends();
    eventually("a use", async || {
        let request = ReceiveRequest {
            queue: "r".to_owned(),
            ..receive_one()
        };
        let (_, received) = node.broker.receive(request, soon()).await.unwrap();
        assert!(received.is_empty());
        (ends() > before).then_some(())
    })
    .await;
    node.broker.shutdown().await;
}

#[tokio::test]
async fn what_cannot_be_read_for_want_of_memory_goes_back_uncounted() {
    let node = Node::start().await;
    node.publish(1).await;
    let answer = || node.broker.admission().answer(soon());
    let others = [answer().await.unwrap(), answer().await.unwrap()];
    let deadline = Instant::now() + Duration::from_secs(3);
    let refused = node.broker.receive(receive_one(), deadline).await;
    assert_eq!(refused.unwrap_err().reason(), Reason::Overloaded);
    node.given_back().await;
    drop(others);
    let (_, received) = node.broker.receive(receive_one(), soon()).await.unwrap();
    assert_eq!(received[0].delivery_count, 1);
    node.broker.shutdown().await;
}

#[tokio::test]
async fn what_an_auto_ack_consumer_acknowledged_is_delivered_though_calls_are_dropped() {
    let node = Node::start().await;
    let mut consumer = node
        .broker
        .consume(consume(None, true), soon())
        .await
        .unwrap();
    node.publish(5).await;
    let mut delivered = 0;
    eventually("all deliveries", async || {
        // Each look drops the call, as a stream does that has something else to do.
        if let Some(ConsumerEvent::Deliveries(batch)) = consumer.next().now_or_never() {
            delivered += batch.len();
        }
        (delivered == 5).then_some(())
    })
    .await;
    assert_eq!(node.counts(), (5, 0));
    node.broker.shutdown().await;
}

#[tokio::test]
async fn neighbours_are_acknowledged_before_they_are_delivered_each_under_its_own_lease() {
    let node = Node::start().await;
    node.publish(2).await;
    let request = |session, auto_ack| ConsumeRequest {
        lease: Some(Duration::from_secs(600)),
        ..consume(session, auto_ack)
    };
    let held = node.broker.consume(request(None, false), soon()).await;
    let mut held = held.unwrap();
    let ConsumerEvent::Deliveries(batch) = held.next().await else {
        panic!("two messages are ready");
    };
    // Given back and granted again, the first has a later fence than the second.
    let release = SettleRange {
        queue: batch[0].queue,
        first_offset: batch[0].offset,
        count: 1,
        first_fence: batch[0].fence,
        kind: SettleKind::Release { delay_ms: 0 },
    };
    let settled = node
        .broker
        .settle(vec![release], Urgency::Now, soon())
        .await;
    assert!(settled.unwrap().exceptions.is_empty());
    assert_eq!(delivered(&mut held, 1).await, [0]);
    let session = Some(held.handle.session());
    let taken_over = node.broker.consume(request(session, true), soon()).await;
    assert_eq!(delivered(&mut taken_over.unwrap(), 2).await, [1, 0]);
    assert_eq!(node.counts(), (2, 0));
    node.broker.shutdown().await;
}

#[tokio::test]
async fn a_refused_attachment_leaves_nothing_behind() {
    let node = Node::start().await;
    let before = node.broker.replica().status().applied_index.unwrap();
    let mut request = consume(None, false);
    request.queue = "none".to_owned();
    assert!(node.broker.consume(request, soon()).await.is_err());
    node.publish(1).await;
    let after = node.broker.replica().status().applied_index.unwrap();
    assert!(after - before <= 2, "the attachment and the publish");
    assert!(node.sessions().is_empty());
    node.broker.shutdown().await;
}

#[tokio::test]
async fn a_snapshot_has_what_a_session_holds_delivered_once() {
    let node = Node::start().await;
    let request = ConsumeRequest {
        lease: Some(Duration::from_secs(600)),
        ..consume(None, false)
    };
    let mut consumer = node.broker.consume(request, soon()).await.unwrap();
    node.publish(2).await;
    assert_eq!(delivered(&mut consumer, 2).await, [0, 1]);

    // One waits to be delivered; one more comes by an entry that is passed over.
    node.publish(1).await;
    node.ear.is_deaf.store(true, Ordering::Relaxed);
    let broker = node.broker.clone();
    let publishing =
        tokio::spawn(async move { broker.publish("", None, messages(1), soon()).await });
    eventually("the lease", async || (node.in_flight() == 4).then_some(())).await;
    node.install();
    let problem = publishing.await.unwrap().unwrap_err();
    assert_eq!(problem.reason(), Reason::OutcomeUnknown);
    assert_eq!(delivered(&mut consumer, 2).await, [2, 3]);

    // What was delivered is not delivered again, and entries go on behind the snapshot.
    node.install();
    node.publish(1).await;
    assert_eq!(delivered(&mut consumer, 1).await, [4]);

    // A state without the session: its client shall come back to it.
    let term = node.broker.leadership().borrow().term;
    let index = u64::MAX;
    (node.ear).replaced(&State::new(), Replaced { index, term });
    let event = tokio::time::timeout_at(soon(), consumer.next()).await;
    let is_over = matches!(event, Ok(ConsumerEvent::Ended(ConsumerEnd::CutOff)));
    assert!(is_over, "{event:?}");
    node.broker.shutdown().await;
}

#[tokio::test]
async fn a_batch_waits_for_the_one_before_it_however_long_its_own_way_took() {
    let node = Node::start().await;
    let name = Some("importer".to_owned());
    let opened = node.broker.open_producer("", name, None, soon()).await;
    let (producer, _) = opened.unwrap().value;
    let publish = |first| {
        let known_by = Some(KnownBy::Sequence(producer, first));
        node.broker.publish("", known_by, messages(1), soon())
    };
    let applied = || node.broker.replica().status().applied_index;
    node.ear.is_deaf.store(true, Ordering::Relaxed);
    let first = async {
        // For longer than a batch waits for its turn nothing is heard of the second one.
        tokio::time::sleep(Duration::from_millis(1_100)).await;
        let before = applied();
        node.install();
        let is_refused = async || (applied() > before).then_some(());
        eventually("the refusal", is_refused).await;
        publish(1).await
    };
    let (second, first) = tokio::join!(publish(2), first);
    assert!(first.unwrap().refused.is_empty());
    assert!(second.unwrap().refused.is_empty());
    node.broker.shutdown().await;
}

#[tokio::test]
async fn what_is_given_back_unstarted_is_all_of_it_whatever_lies_between() {
    let node = Node::start().await;
    let mut consumer = node
        .broker
        .consume(consume(None, false), soon())
        .await
        .unwrap();
    let session = consumer.handle.session();
    let held = || {
        let replica = node.broker.replica();
        let fence = |grant: &Grant| grant.first_fence;
        replica.with_state(|state| state.held(session).first().map(fence))
    };
    node.publish(1).await;
    let first = eventually("a lease", async || held()).await;
    // Nobody reads: the consumer's events are a grant, its end, and another grant.
    eventually("the next lease", async || {
        held().filter(|next| *next > first)
    })
    .await;
    consumer.handle.set_prefetch(0, None, soon()).await.unwrap();
    let held = held();
    let unstarted = consumer.take_unstarted();
    let given_back = unstarted.iter().map(|range| range.first_fence).max();
    assert!(given_back >= held, "{unstarted:?}, {held:?}");
    // What lay between is still told.
    let told = tokio::time::timeout_at(soon(), consumer.next())
        .await
        .unwrap();
    assert!(matches!(told, ConsumerEvent::LeasesLost { .. }), "{told:?}");
    node.broker.shutdown().await;
}

#[tokio::test]
async fn an_id_that_was_never_admitted_is_retired_however_its_removal_is_cut_off() {
    let node = Node::start().await;
    let never = NodeId(9);
    let learner = MemberChange::AddLearner {
        node: never,
        address: PeerAddress::default(),
    };
    let replica = node.broker.replica();
    replica.change_members(learner).await.unwrap();
    let is_member = || replica.status().members.contains_key(&never);
    let remove = || {
        node.broker
            .change_members(MembersRequest::Remove(never), soon())
    };
    {
        let mut removing = Box::pin(remove());
        while is_member() {
            assert!(
                (&mut removing)
                    .now_or_never()
                    .is_none_or(|done| done.is_ok())
            );
            tokio::task::yield_now().await;
        }
    }
    remove().await.unwrap();
    let standing = node.broker.standing(never, DiskId(9));
    assert_eq!(standing, Standing::Retired);
    node.broker.shutdown().await;
}

#[tokio::test]
async fn a_purge_and_a_deletion_of_many_messages_take_several_short_commands() {
    let node = Node::start().await;
    let many = 3 * limits::PURGE_MESSAGES_MAX + 1_000;
    for delete in [false, true] {
        for _ in 0..many / 1_000 {
            node.publish(1_000).await;
        }
        let before = node.broker.replica().status().applied_index.unwrap();
        let removed = match delete {
            false => {
                let purged = node.broker.purge_queue("", "q", false, soon());
                purged.await.unwrap().value
            }
            true => {
                let deleted = node.broker.delete_queue("", "q", false, soon());
                deleted.await.unwrap().value.messages
            }
        };
        assert_eq!(removed, many);
        let entries = node.broker.replica().status().applied_index.unwrap() - before;
        assert!(entries >= 4, "{entries} entries");
        if !delete {
            assert_eq!(node.counts(), (0, 0));
        }
    }
    let gone = node.broker.purge_queue("", "q", false, soon()).await;
    assert_eq!(gone.unwrap_err().reason(), Reason::QueueNotFound);
    node.broker.shutdown().await;
}

#[tokio::test]
async fn a_change_goes_by_the_settings_that_there_are() {
    let node = Node::start().await;
    let longer = |now: &QueueSettings| {
        Ok(QueueChanges {
            lease_ms: Some(2 * now.lease_ms),
            ..QueueChanges::default()
        })
    };
    let change = |revision| node.broker.change_queue("", "q", longer, revision, soon());
    let (one, other) = tokio::join!(change(None), change(None));
    assert_ne!(one.unwrap().value.revision, other.unwrap().value.revision);
    let lease_ms = |state: &State| state.queue("default", "q").unwrap().settings.lease_ms;
    assert_eq!(node.broker.replica().with_state(lease_ms), 4_000);
    let old = change(Some(1)).await;
    assert_eq!(old.unwrap_err().reason(), Reason::EtagMismatch);
    node.broker.shutdown().await;
}

#[tokio::test]
async fn what_does_not_fit_into_an_answer_is_ready_again_and_was_not_delivered() {
    let node = Node::start().await;
    node.publish_large([1_000_000; 5]).await;
    node.publish_large([5_000_000, 1]).await;
    let receive = async |attempt: &str| {
        let request = ReceiveRequest {
            namespace: String::new(),
            queue: "q".to_owned(),
            max_messages: 10,
            wait: Duration::ZERO,
            batch_wait: Duration::ZERO,
            lease: Some(Duration::from_secs(600)),
            attempt: attempt.as_bytes().to_vec(),
            client: None,
        };
        let (_, received) = node.broker.receive(request, soon()).await.unwrap();
        assert!(received.iter().all(|delivery| delivery.delivery_count == 1));
        let offsets = received.iter().map(|delivery| delivery.offset.0);
        offsets.collect::<Vec<_>>()
    };
    assert_eq!(receive("a").await, [0, 1, 2, 3]);
    assert_eq!((node.in_flight(), node.counts()), (4, (0, 3)));
    assert_eq!(receive("a").await, [0, 1, 2, 3], "the same answer again");
    assert_eq!(receive("b").await, [4]);
    assert_eq!(receive("c").await, [5], "a larger one comes alone");
    assert_eq!(receive("d").await, [6]);
    assert_eq!((node.in_flight(), node.counts()), (7, (0, 0)));
    node.broker.shutdown().await;
}

#[tokio::test]
async fn a_large_message_is_delivered_alone() {
    let node = Node::start().await;
    node.publish_large([1, 1, 4_000_000, 1, 1]).await;
    let request = ConsumeRequest {
        lease: Some(Duration::from_secs(600)),
        ..consume(None, false)
    };
    let mut consumer = node.broker.consume(request, soon()).await.unwrap();
    let mut batches = Vec::new();
    while batches.iter().sum::<usize>() < 5 {
        match tokio::time::timeout_at(soon(), consumer.next()).await {
            Ok(ConsumerEvent::Deliveries(batch)) => batches.push(batch.len()),
            other => panic!("{other:?} after {batches:?}"),
        }
    }
    assert_eq!(batches, [2, 1, 2]);
    node.broker.shutdown().await;
}
