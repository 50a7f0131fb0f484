//! The work of 100,000 messages on the hot path, in the shapes that users bring: publish, grant, acknowledge, and a checkpoint now and then.
//!
//! Each test checks that every message is granted once and leaves. `tests/instructions.sh` counts their instructions, here and in
//! a release. So this file uses only what the newest release has, too. The script leaves out a field that is marked as newer, where
//! the commands of the other commit lack it.

use ticketrail_core::command::*;
use ticketrail_core::*;

const MESSAGES: u64 = 100_000;

/// How messages come and go.
#[derive(Clone, Copy)]
struct Shape {
    /// Messages in one publish.
    batch: u32,
    /// Attached consumers. Without any, each entry has a `Receive`.
    consumers: u128,
    /// A producer numbers the messages.
    is_idempotent: bool,
    /// All messages are published before the first consumer comes.
    is_backlog: bool,
}

const BATCHES: Shape = Shape {
    batch: 100,
    consumers: 8,
    is_idempotent: false,
    is_backlog: false,
};

struct Node {
    state: State,
    index: u64,
}

impl Node {
    fn new() -> Self {
        let mut node = Self {
            state: State::new(),
            index: 0,
        };
        node.apply(vec![
            Command::Bootstrap(Bootstrap {
                cluster_id: 1,
                hash_seed: 1,
            }),
            Command::SetVersion(SetVersion {
                version: STATE_VERSION,
            }),
            Command::CreateQueue(CreateQueue {
                namespace: "default".into(),
                queue: "q".into(),
                settings: QueueSettings::default(),
            }),
            Command::OpenProducer(OpenProducer {
                namespace: "default".into(),
                name: None,
                fresh_id: ProducerId(1),
                expected: None,
                user: UserId::ANONYMOUS, // newer
                may_take_over: false,    // newer
            }),
        ]);
        node
    }

    /// Applies an entry, and returns its grants.
    fn apply(&mut self, commands: Vec<Command>) -> Vec<Grant> {
        self.index += 1;
        let stamps = Stamps {
            lease_now: LeaseTime(self.index),
            wall_now: WallTime(self.index),
        };
        let effects = self.counted(&Entry {
            stamps,
            commands,
            acts: Vec::new(), // newer
        });
        let mut grants = Vec::new();
        for outcome in effects.outcomes {
            match outcome {
                Outcome::Received { grants: received } => grants.extend(received),
                Outcome::Rejected(rejection) => panic!("{rejection:?}"),
                _ => {}
            }
        }
        grants.extend(effects.events.into_iter().filter_map(|event| match event {
            Event::Delivered { grant, .. } => Some(grant),
            _ => None,
        }));
        grants
    }

    /// The script counts the instructions inside of this function, by its name.
    #[inline(never)]
    fn counted(&mut self, entry: &Entry) -> EntryEffects {
        if self.index.is_multiple_of(1_000) {
            self.state.drain_changes(|_, _| {});
        }
        let effects = self.state.apply(self.index, entry, &());
        effects.expect("no invariant is broken")
    }
}

fn publish(shape: Shape, published: u64) -> Command {
    let numbers = published + 1..published + 1 + u64::from(shape.batch);
    Command::Publish(Publish {
        namespace: "default".into(),
        producer: shape.is_idempotent.then(|| ProducerSequence {
            id: ProducerId(1),
            epoch: 1,
            first_sequence: numbers.start,
            digests: numbers.collect(),
            former_digests: Vec::new(),
            user: UserId::ANONYMOUS, // newer
        }),
        atomic: false,
        runs: vec![PublishRun {
            exchange: "".into(),
            priority: limits::PRIORITY_DEFAULT,
            routing_key: "q".into(),
            count: shape.batch,
            bytes: u64::from(shape.batch) * 1_024,
            mandatory: true,
            timing: Timing::default(),
            options: Default::default(),
        }],
        takes: None,
        request: None,
        keys: Vec::new(),              // newer
        deduplication_ids: Vec::new(), // newer
        publisher: UserId::ANONYMOUS,  // newer
    })
}

fn attach(session: u128) -> Command {
    Command::AttachConsumer(AttachConsumer {
        namespace: "default".into(),
        queue: "q".into(),
        session: SessionId(session),
        owner: Owner::default(),
        prefetch: 256,
        prefetch_bytes: None,
        lease_ms: None,
        priority: 0,
        client: None,
        exclusive: false,
        consumer_name: String::new(), // newer
        key_prefetch: 1,              // newer
        user: UserId::ANONYMOUS,      // newer
        mode: Default::default(),     // newer
        declaration: None,            // newer
        queue_owner: None,            // newer
    })
}

fn receive(max: u32, attempt: u64) -> Command {
    Command::Receive(Receive {
        namespace: "default".into(),
        queue: "q".into(),
        max_messages: max,
        lease_ms: None,
        attempt: attempt.to_le_bytes().into(),
        client: None,
        consumer_name: String::new(), // newer
        key_prefetch: 1,              // newer,
        offsets: Vec::new(),
    })
}

fn ack(grants: &[Grant]) -> Command {
    let ranges = grants.iter().map(|grant| SettleRange {
        queue: grant.queue,
        first_offset: grant.first_offset,
        count: grant.count,
        first_fence: grant.first_fence,
        kind: SettleKind::Ack,
        reason: None, // newer
    });
    Command::Settle(Settle {
        session: None,
        owner: None,
        ranges: ranges.collect(),
        reasons: Vec::new(), // newer
    })
}

fn work(shape: Shape) {
    let mut node = Node::new();
    let mut publishes = (0..MESSAGES)
        .step_by(shape.batch as usize)
        .map(|published| publish(shape, published));
    if shape.is_backlog {
        for publish in publishes.by_ref() {
            node.apply(vec![publish]);
        }
    }
    let mut grants = node.apply((1..=shape.consumers).map(attach).collect());
    loop {
        let mut commands = Vec::from_iter(publishes.next());
        if shape.consumers == 0 && !commands.is_empty() {
            commands.push(receive(shape.batch, node.index));
        }
        commands.extend((!grants.is_empty()).then(|| ack(&grants)));
        if commands.is_empty() {
            break;
        }
        grants = node.apply(commands);
    }
    let queue = node.state.queue("default", "q").expect("it was created");
    let counters = queue.counters;
    assert_eq!(
        (counters.granted, counters.acknowledged),
        (MESSAGES, MESSAGES)
    );
    assert_eq!(node.state.live_bodies(), []);
}

#[test]
fn batches_of_100() {
    work(BATCHES);
}

#[test]
fn batches_of_100_by_a_producer() {
    work(Shape {
        is_idempotent: true,
        ..BATCHES
    });
}

#[test]
fn one_by_one() {
    work(Shape {
        batch: 1,
        ..BATCHES
    });
}

#[test]
fn a_backlog() {
    work(Shape {
        is_backlog: true,
        ..BATCHES
    });
}

#[test]
fn receives_of_10() {
    work(Shape {
        batch: 10,
        consumers: 0,
        ..BATCHES
    });
}
