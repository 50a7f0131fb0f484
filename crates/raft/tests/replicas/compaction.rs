//! Compaction of bodies: a few messages that stay do not keep the files of the many that went, and
//! their bytes stay what they were, through compaction, restarts and moves between queues, and until the last queue that has them is
//! done.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::time::Duration;

use crate::harness::{Cluster, create_queue, eventually};
use bytes::Bytes;
use ticketrail_core::command::{
    CreateBinding, CreateExchange, CreateQueue, DeleteQueue, Publish, PublishRun, Receive,
    SetVersion, Settle, SettleKind, SettleRange, SettleWithOutput, Transact, UpdateQueue,
};
use ticketrail_core::{
    Binding, BindingRule, BodyRef, Command, DeadLetter, Destination, ExchangeSettings,
    ExchangeType, Grant, Located, NodeId, Offset, Outcome, Position, QueueChanges, QueueSettings,
    STATE_VERSION, Stamps, TimedOffset,
};
use ticketrail_proto::stored::{StoredCommand, decode_bodies, encode_entry, encode_message};
use ticketrail_raft::{DiskUse, Replica, ReplicaConfig};

const NODE: NodeId = NodeId(1);
const BUDGET: u64 = 256 << 10;
const SEGMENT: u64 = 64 << 10;
const BATCH: u32 = 40;

fn small(config: &mut ReplicaConfig) {
    config.checkpoint_every = Duration::from_millis(20);
    config.snapshot_bytes = 128 << 10;
    config.log_bytes_kept = 0;
    config.recycle_every = Duration::from_millis(20);
    config.dead_bytes_max = BUDGET;
}

/// xorshift64*, so that a seed brings everything back.
struct Dice(u64);

impl Dice {
    fn below(&mut self, end: u64) -> u64 {
        self.0 ^= self.0 >> 12;
        self.0 ^= self.0 << 25;
        self.0 ^= self.0 >> 27;
        (self.0.wrapping_mul(0x2545_F491_4F6C_DD1D) >> 33) % end
    }
}

/// One node, and the bytes of everything that was ever published.
struct Scene {
    cluster: Cluster,
    published: BTreeMap<BodyRef, Bytes>,
    /// Where messages are published to, with the key `work`.
    exchange: &'static str,
    /// Messages come in transactions, and not in publishes.
    transacts: bool,
    /// The factor by which a publish understates its size, as a compressed batch does.
    compression: u64,
    dice: Dice,
    attempts: u64,
}

impl Scene {
    async fn start(seed: u64) -> Self {
        println!("seed {seed}");
        let cluster = Cluster::start_with(1, small).await;
        cluster.propose(NODE, &[create_queue("dead")]).await;
        let settings = QueueSettings {
            dead_letter: Some(DeadLetter::queue("dead")),
            lease_ms: 3_600_000,
            ..QueueSettings::default()
        };
        let work = Command::CreateQueue(CreateQueue {
            namespace: "default".to_owned(),
            queue: "work".to_owned(),
            settings,
        });
        cluster.propose(NODE, &[work]).await;
        Self {
            cluster,
            published: BTreeMap::new(),
            exchange: "",
            transacts: false,
            compression: 1,
            dice: Dice(seed),
            attempts: 0,
        }
    }

    fn replica(&self) -> &Replica {
        self.cluster.replica(NODE)
    }

    async fn publish(&mut self) {
        let messages: Vec<Bytes> = (0..BATCH)
            .map(|_| {
                let length = 100 + self.dice.below(300) as usize;
                let body: Vec<u8> = (0..length).map(|_| self.dice.below(256) as u8).collect();
                encode_message(&ticketrail_proto::v1::Message {
                    body: body.into(),
                    ..Default::default()
                })
            })
            .collect();
        let bytes: u64 = messages.iter().map(|message| message.len() as u64).sum();
        let run = PublishRun {
            exchange: self.exchange.to_owned(),
            priority: ticketrail_core::limits::PRIORITY_DEFAULT,
            routing_key: "work".to_owned(),
            count: BATCH,
            bytes: bytes / self.compression,
            mandatory: true,
            timing: ticketrail_core::command::Timing::default(),
            options: Default::default(),
        };
        let publish = Publish {
            namespace: "default".to_owned(),
            producer: None,
            takes: None,
            request: None,
            atomic: true,
            runs: vec![run],
            keys: Vec::new(),
            deduplication_ids: Vec::new(),
            publisher: ticketrail_core::UserId::ANONYMOUS,
        };
        let command = match self.transacts {
            true => Command::Transact(Transact {
                namespace: "default".to_owned(),
                request: None,
                settle: Settle {
                    session: None,
                    owner: None,
                    ranges: Vec::new(),
                    reasons: Vec::new(),
                },
                publish,
            }),
            false => Command::Publish(publish),
        };
        let stored = StoredCommand {
            messages: messages.clone(),
            ..command.into()
        };
        let payload = encode_entry(Stamps::default(), vec![stored], 1);
        let term = self.replica().leadership().borrow().term;
        let committed = self.replica().propose(term, payload).await.unwrap();
        for (item, message) in (0..).zip(messages) {
            let position = Position {
                index: committed.index,
                place: 0,
            };
            self.published.insert(BodyRef { position, item }, message);
        }
    }

    async fn receive(&mut self, queue: &str) -> Vec<Grant> {
        self.attempts += 1;
        let receive = Command::Receive(Receive {
            namespace: "default".to_owned(),
            queue: queue.to_owned(),
            max_messages: BATCH,
            lease_ms: None,
            attempt: self.attempts.to_string().into_bytes(),
            client: None,
            consumer_name: String::new(),
            key_prefetch: 1,
            offsets: Vec::new(),
        });
        match &self.cluster.propose(NODE, &[receive]).await[..] {
            [Outcome::Received { grants }] => grants.clone(),
            other => panic!("{other:?}"),
        }
    }

    async fn settle(&self, grant: &Grant, offset: u64, count: u32, kind: SettleKind) {
        let range = SettleRange {
            queue: grant.queue,
            first_offset: grant.first_offset.plus(offset),
            count,
            first_fence: ticketrail_core::Fence(grant.first_fence.0 + offset),
            kind,
            reason: None,
        };
        let settle = Command::Settle(Settle {
            session: None,
            owner: None,
            ranges: vec![range],
            reasons: Vec::new(),
        });
        self.cluster.propose(NODE, &[settle]).await;
    }

    /// Publishes a batch and consumes it, but for one message now and then: that one is rejected, and
    /// waits in the dead-letter queue, or stays with a consumer that never settles.
    async fn round(&mut self, one_in: u64) {
        self.publish().await;
        for grant in self.receive("work").await {
            let count = u64::from(grant.count);
            let spared = self.dice.below(count);
            if self.dice.below(one_in) > 0 {
                self.settle(&grant, 0, grant.count, SettleKind::Ack).await;
                continue;
            }
            self.settle(&grant, 0, spared as u32, SettleKind::Ack).await;
            let rest = (count - spared - 1) as u32;
            self.settle(&grant, spared + 1, rest, SettleKind::Ack).await;
            if self.dice.below(2) == 0 {
                self.settle(&grant, spared, 1, SettleKind::Reject).await;
            }
        }
    }

    /// From now on each of these queues gets all messages.
    async fn send_to_each(&mut self, queues: &[&str]) {
        self.exchange = "all";
        let namespace = || "default".to_owned();
        let version = STATE_VERSION;
        let exchange = CreateExchange {
            namespace: namespace(),
            exchange: self.exchange.to_owned(),
            settings: ExchangeSettings {
                kind: ExchangeType::Fanout,
                alternate_exchange: None,
                auto_delete: false,
                rabbitmq_rules: false,
            },
        };
        let mut commands = vec![
            Command::SetVersion(SetVersion { version }),
            Command::CreateExchange(exchange),
        ];
        for queue in queues {
            commands.push(Command::CreateQueue(CreateQueue {
                namespace: namespace(),
                queue: (*queue).to_owned(),
                settings: QueueSettings {
                    lease_ms: 3_600_000,
                    ..QueueSettings::default()
                },
            }));
            commands.push(Command::CreateBinding(CreateBinding {
                namespace: namespace(),
                binding: Binding {
                    exchange: self.exchange.to_owned(),
                    to: Destination::Queue((*queue).to_owned()),
                    rule: BindingRule::default(),
                },
            }));
        }
        let outcomes = self.cluster.propose(NODE, &commands).await;
        let is_refused = |outcome: &Outcome| matches!(outcome, Outcome::Rejected(_));
        assert!(!outcomes.iter().any(is_refused), "{outcomes:?}");
    }

    /// Publishes a batch that all of these queues get and consume, but now and then for one message, which stays in each. Every
    /// other batch comes in a transaction.
    async fn round_of_each(&mut self, queues: &[&str]) {
        self.transacts = !self.transacts;
        self.publish().await;
        let spared = match self.dice.below(3) {
            0 => self.dice.below(u64::from(BATCH)) as u32,
            _ => BATCH,
        };
        for queue in queues {
            let grants = self.receive(queue).await;
            let [grant] = &grants[..] else {
                panic!("{grants:?}");
            };
            self.settle(grant, 0, spared, SettleKind::Ack).await;
            let behind = u64::from(spared) + 1;
            let rest = BATCH.saturating_sub(spared + 1);
            self.settle(grant, behind, rest, SettleKind::Ack).await;
        }
    }

    async fn restart(&mut self) {
        self.cluster.stop(NODE).await;
        self.cluster.boot(NODE).await;
        self.cluster.leader().await;
    }

    async fn delete(&self, queue: &str) {
        let delete = Command::DeleteQueue(DeleteQueue {
            namespace: "default".to_owned(),
            queue: queue.to_owned(),
            if_empty: false,
            if_unused: false,
            ignores_leased: false,
        });
        self.cluster.propose(NODE, &[delete]).await;
    }

    /// Waits until files were compacted, and take no more than they may.
    async fn compacted(&self) -> DiskUse {
        eventually("compacted files", async || {
            self.cluster.propose(NODE, &[create_queue("dead")]).await;
            let used = self.replica().disk_use();
            let jobs = self.replica().compactions().jobs.load(Ordering::Relaxed);
            let stored = used.purged_log_bytes + used.body_bytes;
            let bound = 2 * used.live_bytes + BUDGET + 4 * SEGMENT;
            (jobs > 0 && stored <= bound).then_some(used)
        })
        .await
    }

    /// Waits until no body is kept outside of the log.
    async fn freed(&self) {
        eventually("the end of all body segments", async || {
            self.cluster.propose(NODE, &[create_queue("q")]).await;
            (self.replica().disk_use().body_bytes == 0).then_some(())
        })
        .await;
    }

    /// Every message in these queues has the bytes that it was published with.
    fn check_bodies(&self, queues: &[&str]) -> usize {
        let replica = self.replica();
        let live: Vec<BodyRef> = replica.with_state(|state| {
            let ids = queues.iter();
            let ids = ids.map(|name| state.queue("default", name).unwrap().id);
            let peek = |id| state.peek(id, None, Offset(0), usize::MAX);
            ids.flat_map(peek).map(|message| message.body).collect()
        });
        for body in &live {
            let payload = replica.body(body.position.index).unwrap();
            let bodies = decode_bodies(payload).unwrap();
            let found = bodies.get(body.position.place, body.item).unwrap();
            assert_eq!(found.message, &self.published[body], "{body:?}");
            assert_eq!(found.routing_key, "work");
        }
        live.len()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_that_stay_do_not_keep_the_files_of_those_that_went() {
    let rounds = std::env::var("TICKETRAIL_COMPACTION_ROUNDS");
    let rounds: u64 = rounds.map_or(120, |rounds| rounds.parse().unwrap());
    let mut scene = Scene::start(7).await;
    let queues = ["work", "dead"];
    let mut moved = 0;
    for lap in 0..4 {
        // A few hundred KiB of stragglers among many times as much.
        for _ in 0..rounds {
            scene.round(3).await;
        }
        let used = scene.compacted().await;
        assert!(used.body_bytes > 0, "lap {lap}: {used:?}");
        assert!(scene.check_bodies(&queues) > 20 * (lap + 1));
        let counts = scene.replica().compactions();
        assert_eq!(counts.failures.load(Ordering::Relaxed), 0);
        moved += counts.bytes_moved.load(Ordering::Relaxed);
        println!("lap {lap}: {used:?}, {counts:?}");
        scene.restart().await;
        scene.check_bodies(&queues);
    }
    let all: u64 = scene.published.values().map(|body| body.len() as u64).sum();
    assert!(moved > 0 && moved < all / 2, "moved {moved} of {all} bytes");
    // When the stragglers go as well, so do their files.
    for queue in queues {
        scene.delete(queue).await;
    }
    scene.freed().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backlog_that_was_not_worth_compacting_does_not_delay_later_jobs() {
    let mut scene = Scene::start(29).await;
    // More than half of each file stays live, so many times the budget is dead, and no file is chosen.
    for _ in 0..500 {
        scene.publish().await;
        let grant = scene.receive("work").await.remove(0);
        scene.settle(&grant, 0, BATCH / 3, SettleKind::Ack).await;
    }
    let used = scene.replica().disk_use();
    assert!(used.dead_bytes > 6 * BUDGET, "{used:?}");
    scene.delete("work").await;
    scene.send_to_each(&["other"]).await;
    for _ in 0..120 {
        scene.round_of_each(&["other"]).await;
    }
    scene.compacted().await;
    assert!(scene.check_bodies(&["other"]) > 20);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn messages_that_are_larger_than_estimated_are_not_rewritten_for_ever() {
    let mut scene = Scene::start(23).await;
    scene.compression = 50;
    for _ in 0..100 {
        scene.publish().await;
    }
    let large = scene.published.len();
    let bytes: u64 = scene.published.values().map(|body| body.len() as u64).sum();
    // Other traffic causes further jobs, each of which could choose the same messages again.
    scene.compression = 1;
    scene.send_to_each(&["other"]).await;
    let jobs = |scene: &Scene| scene.replica().compactions().jobs.load(Ordering::Relaxed);
    for round in 0.. {
        if jobs(&scene) >= 10 {
            break;
        }
        assert!(round < 5_000, "only {} jobs ran", jobs(&scene));
        scene.round_of_each(&["other"]).await;
    }
    let counts = scene.replica().compactions();
    let moved = counts.bytes_moved.load(Ordering::Relaxed);
    assert!(moved < 4 * bytes, "moved {moved} for {bytes} bytes");
    assert_eq!(scene.check_bodies(&["work"]), large);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn results_stay_through_compaction_and_a_restart() {
    let mut scene = Scene::start(17).await;
    let version = STATE_VERSION;
    let keep = UpdateQueue {
        namespace: "default".to_owned(),
        queue: "work".to_owned(),
        changes: QueueChanges {
            keep_results_ms: Some(Some(3_600_000)),
            ..QueueChanges::default()
        },
        revision: None,
    };
    let commands = [
        Command::SetVersion(SetVersion { version }),
        Command::UpdateQueue(keep),
    ];
    scene.cluster.propose(NODE, &commands).await;
    let mut results = Vec::new();
    for round in 0..100 {
        scene.publish().await;
        let grant = scene.receive("work").await.remove(0);
        let result = Bytes::from(format!("result {round}"));
        let ack = SettleRange {
            queue: grant.queue,
            first_offset: grant.first_offset,
            count: 1,
            first_fence: grant.first_fence,
            kind: SettleKind::Ack,
            reason: None,
        };
        let settle = Settle {
            session: None,
            owner: None,
            ranges: vec![ack],
            reasons: Vec::new(),
        };
        let bytes = result.len() as u32;
        let stored = StoredCommand {
            messages: vec![result.clone()],
            ..Command::SettleWithOutput(SettleWithOutput {
                settle,
                bytes,
                result_dropped: false,
            })
            .into()
        };
        let payload = encode_entry(Stamps::default(), vec![stored], version);
        let term = scene.replica().leadership().borrow().term;
        let committed = scene.replica().propose(term, payload).await.unwrap();
        results.push((committed.index, result));
        scene.settle(&grant, 1, BATCH - 1, SettleKind::Ack).await;
    }
    scene.compacted().await;
    scene.restart().await;
    for (index, result) in results {
        let bodies = decode_bodies(scene.replica().body(index).unwrap()).unwrap();
        assert_eq!(bodies.get(0, 0).unwrap().message, &result);
    }
    scene.delete("work").await;
    scene.freed().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn pinned_bodies_outlast_their_messages_until_the_pin_is_dropped() {
    let mut scene = Scene::start(13).await;
    let mut pins = Vec::new();
    // Nothing stays in the state, so only the pins keep these files from being recycled, and give compaction something to move.
    for round in 0..200 {
        scene.publish().await;
        for grant in scene.receive("work").await {
            let message = Located {
                at: TimedOffset::default(),
                id: grant.first_message_id,
                body: Some(grant.body),
            };
            if round % 3 == 0 {
                let replica = scene.replica();
                pins.push(replica.with_state(|state| replica.pin(state, [message].into())));
            }
            scene.settle(&grant, 0, grant.count, SettleKind::Ack).await;
        }
    }
    assert!(scene.compacted().await.body_bytes > 0);
    for pinned in pins {
        let body = pinned.messages()[0].body.unwrap();
        let bodies = decode_bodies(scene.replica().body(body.position.index).unwrap()).unwrap();
        let found = bodies.get(body.position.place, body.item).unwrap();
        assert_eq!(found.message, &scene.published[&body]);
    }
    scene.freed().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_several_queues_have_stays_until_the_last_of_them_is_done() {
    let mut scene = Scene::start(11).await;
    let queues = ["one", "two", "three"];
    scene.send_to_each(&queues).await;
    for left in (1..=queues.len()).rev() {
        let queues = &queues[..left];
        for _ in 0..120 {
            scene.round_of_each(queues).await;
        }
        let used = scene.compacted().await;
        println!("{left} queues: {used:?}");
        // What was kept while there were more queues, too.
        let kept = scene.check_bodies(queues);
        assert!(kept > 20 * left * (4 - left), "{kept} with {left} queues");
        scene.restart().await;
        assert_eq!(scene.check_bodies(queues), kept);
        scene.delete(queues[left - 1]).await;
    }
    scene.freed().await;
}
