//! Who uses a queue: somebody who publishes, somebody who looks, and workers as they are written at first, of plain stubs.

use std::collections::BTreeSet;
use std::process::Stdio;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use ticketrail_client::{Client, Message, Publication};
use ticketrail_proto::v1::SettleKind;
use ticketrail_proto::v1::consume_response::Frame;
use ticketrail_proto::v1::consumer_service_client::ConsumerServiceClient;
use ticketrail_tests::cluster::consumer::{body, open, range};
use ticketrail_tests::cluster::{Authorization, Clients, Cluster, Consumer, Program, secs, until};
use tokio::process::{Child, Command};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::Status;

/// How long anything may take that takes no time.
pub(super) const PATIENCE: Duration = secs(30);
/// So many messages `ticketrail consume` shows and holds where it has no terminal.
pub(super) const SCREENFUL: usize = 20;
/// Bytes of a large message.
pub(super) const LARGE_BYTES: usize = 1_000_000;
/// The body of a message that no worker can do.
pub(super) const POISON: &str = "poisoned";

/// A client of all nodes.
pub(super) async fn connect(cluster: &Cluster) -> Client {
    let nodes = cluster.ids().into_iter().map(|id| cluster.address(id));
    Client::connect(nodes).await.unwrap()
}

/// Publishes one batch; the ids of its messages.
pub(super) async fn publish<B: Into<Bytes>>(
    client: &Client,
    queue: &str,
    bodies: impl IntoIterator<Item = B>,
) -> Vec<u64> {
    let to_queue = |body| Publication::to_queue(queue, Message::new(body));
    let batch: Vec<_> = bodies.into_iter().map(to_queue).collect();
    let published = client.publish(batch).await.unwrap();
    published.iter().map(|one| one.message_id).collect()
}

/// Clients of an address as they are generated: with gRPC's own limit of 4 MiB for an answer.
pub(super) fn plain(address: &str) -> Clients {
    let clients = Clients::of(address);
    let consumer =
        ConsumerServiceClient::with_interceptor(clients.channel.clone(), Authorization::default());
    Clients {
        consumer,
        ..clients
    }
}

/// `ticketrail consume`, left open. Killed when dropped.
pub(super) struct Viewer(Child);

impl Viewer {
    pub(super) fn start(cluster: &Cluster, queue: &str) -> Self {
        let mut command = Command::new(Program::Product.path());
        command
            .args(["--endpoints", &cluster.endpoints(), "consume", queue])
            // What a terminal shows at a time.
            .args(["--prefetch", "20"])
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .kill_on_drop(true);
        Self(command.spawn().unwrap())
    }

    /// Ctrl-C; what it said beside the messages.
    pub(super) async fn interrupt(self) -> String {
        let pid = self.0.id().expect("nobody waited for it").to_string();
        let sent = Command::new("kill").args(["-INT", &pid]).status().await;
        assert!(sent.unwrap().success());
        let output = timeout(PATIENCE, self.0.wait_with_output()).await;
        let output = output.expect("it ends in time").unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert!(output.status.success(), "{}: {said}", output.status);
        said
    }
}

/// The ids of messages that were worked on.
pub(super) type Done = Arc<Mutex<BTreeSet<u64>>>;

/// What a worker is like.
#[derive(Clone, Copy)]
pub(super) struct Habits {
    /// What it needs for a message.
    takes: Duration,
    /// Of what is poisoned it dies; else it only fails.
    is_mortal: bool,
}

impl Habits {
    /// Works at once, and dies of what is poisoned.
    pub(super) const MORTAL: Self = Self {
        takes: Duration::ZERO,
        is_mortal: true,
    };

    /// Healthy, and needs so long for a message.
    pub(super) fn slow(takes: Duration) -> Self {
        Self {
            takes,
            is_mortal: false,
        }
    }
}

/// A worker that does one message after the other, and reads on when it has done what it read. Where it dies it is started
/// again at once. Ends without a word when dropped.
pub(super) struct StubWorker {
    deaths: Arc<AtomicU64>,
    lives: JoinSet<()>,
}

impl StubWorker {
    pub(super) fn start(address: &str, queue: &str, habits: Habits, done: &Done) -> Self {
        let deaths = Arc::<AtomicU64>::default();
        let (address, queue) = (address.to_owned(), queue.to_owned());
        let (done, counted) = (Arc::clone(done), Arc::clone(&deaths));
        let mut lives = JoinSet::new();
        lives.spawn(live_on(address, queue, habits, done, counted));
        Self { deaths, lives }
    }

    /// Waits until it died.
    pub(super) async fn has_died(&self) {
        until("the death of a worker", PATIENCE, async || {
            match self.deaths.load(Relaxed) {
                0 => Err("it lives"),
                _ => Ok(()),
            }
        })
        .await;
    }

    /// # Panics
    /// When its stream was ended by somebody else.
    pub(super) fn still_works(&mut self) {
        let ended = self.lives.try_join_next();
        assert!(ended.is_none(), "a healthy worker ended: {ended:?}");
    }
}

async fn live_on(
    address: String,
    queue: String,
    habits: Habits,
    done: Done,
    deaths: Arc<AtomicU64>,
) {
    loop {
        // With a connection of its own, which ends with it.
        let node = plain(&address);
        let mut consumer = Consumer::open(&node, open(&queue)).await.unwrap();
        work(&mut consumer, habits, &done).await.unwrap();
        deaths.fetch_add(1, Relaxed);
    }
}

/// Works until it dies of a message, which is no error.
pub(super) async fn work(
    consumer: &mut Consumer,
    habits: Habits,
    done: &Done,
) -> Result<(), Status> {
    while let Some(frame) = consumer.frame().await? {
        let Frame::Deliveries(deliveries) = frame else {
            continue;
        };
        for delivery in deliveries.deliveries {
            let is_poisoned = body(&delivery) == POISON;
            if is_poisoned && habits.is_mortal {
                return Ok(());
            }
            // This is the work.
            sleep(habits.takes).await;
            let kind = match is_poisoned {
                true => SettleKind::Nack,
                false => SettleKind::Ack,
            };
            if kind == SettleKind::Ack {
                done.lock().unwrap().insert(delivery.message_id);
            }
            let id = delivery.delivery_id;
            consumer.settle(vec![range(id, id, kind)]).await?;
        }
    }
    Err(Status::unavailable("the node ended the stream"))
}
