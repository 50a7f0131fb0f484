use std::time::Duration;

use ticketrail_core::command::{
    AttachConsumer, Bootstrap, CreateQueue, DeleteQueue, DetachConsumer, SetVersion,
};
use ticketrail_core::limits::{ROWS_PER_HOLD, SESSIONS_MAX};
use ticketrail_core::{
    BootId, Command, Entry, Owner, QueueSettings, STATE_VERSION, Stamps, State, UserId,
};
use tokio::time::advance;

use super::merge::{by_queue, part};
use super::roster::{DEPARTURES_MAX, RECEIVER_IDLE_MAX, RECEIVERS_PER_QUEUE_MAX, Roster};
use super::*;

const ORDERS: QueueId = QueueId(1);

/// A state, and the roster of node 1.
struct Node {
    state: State,
    index: u64,
    roster: Roster,
}

impl Node {
    /// Creates a node with the queues `1` to `queues`. Each queue's id equals its name.
    fn with_queues(queues: u64) -> Self {
        let mut node = Self {
            state: State::new(),
            index: 0,
            roster: Roster::new(WallTime(1)),
        };
        node.apply(Command::Bootstrap(Bootstrap {
            cluster_id: 1,
            hash_seed: 1,
        }));
        node.apply(Command::SetVersion(SetVersion {
            version: STATE_VERSION,
        }));
        for queue in 1..=queues {
            node.apply(Command::CreateQueue(CreateQueue {
                namespace: "default".to_owned(),
                queue: queue.to_string(),
                settings: QueueSettings::default(),
            }));
        }
        node
    }

    fn apply(&mut self, command: Command) {
        self.index += 1;
        let (stamps, commands) = (Stamps::default(), vec![command]);
        let entry = Entry {
            stamps,
            commands,
            acts: Vec::new(),
        };
        self.state.apply(self.index, &entry, &()).unwrap();
    }

    fn attach(&mut self, queue: u64, session: u64, owner: Owner) {
        self.apply(Command::AttachConsumer(AttachConsumer {
            namespace: "default".to_owned(),
            queue: queue.to_string(),
            session: SessionId(session.into()),
            owner,
            prefetch: 10,
            prefetch_bytes: None,
            lease_ms: None,
            priority: 0,
            client: None,
            exclusive: false,
            consumer_name: String::new(),
            key_prefetch: 1,
            mode: Default::default(),
            queue_owner: None,
            declaration: None,
            user: UserId::ANONYMOUS,
        }));
    }

    /// Checks the whole roster.
    fn check(&mut self) {
        let (mut stream, mut queue) = (Some((QueueId(0), 0)), Some(QueueId(0)));
        while let Some(from) = stream {
            let keys = from..=(QueueId(u64::MAX), 0);
            stream = self.roster.check_streams(&self.state, owner(1, 0), keys);
        }
        while let Some(from) = queue {
            queue = self.roster.check_queues(&self.state, from);
        }
    }

    /// Returns (names of the current workers of `ORDERS`, name of the worker that left last).
    fn names(&mut self) -> (Vec<String>, Option<String>) {
        self.check();
        let ServedQueue { workers, last } = self.roster.served(ORDERS, 10);
        let name = |worker: Worker| worker.name.to_string();
        (workers.into_iter().map(name).collect(), last.map(name))
    }
}

fn owner(node: u64, connection: u64) -> Owner {
    Owner {
        node: NodeId(node),
        boot: BootId(node),
        connection,
    }
}

fn receiver(name: &str, node: u64, at: u64) -> Worker {
    Worker {
        name: name.into(),
        node: NodeId(node),
        since: Some(WallTime(at)),
        seen_at: WallTime(at),
        delivered: 1,
        ..Worker::default()
    }
}

fn stream(name: &str, session: u64) -> Worker {
    Worker {
        session: Some(SessionId(session.into())),
        ..receiver(name, 1, session)
    }
}

#[tokio::test(start_paused = true)]
async fn a_program_works_while_it_waits_and_for_half_a_minute_more() {
    let mut node = Node::with_queues(1);
    let identity = node.roster.call_began(ORDERS, receiver("cron", 1, 5));
    let (there, gone) = (vec!["cron".to_owned()], Some("cron".to_owned()));
    advance(2 * RECEIVER_IDLE_MAX).await;
    assert_eq!(node.names(), (there.clone(), None), "its call waits");
    node.roster
        .call_ended(ORDERS, &identity.unwrap(), WallTime(60));
    advance(RECEIVER_IDLE_MAX - Duration::from_secs(1)).await;
    assert_eq!(node.names(), (there, None));
    advance(Duration::from_secs(1)).await;
    assert_eq!(node.names(), (vec![], gone));
    assert_eq!(node.roster.counts(ORDERS).left_at, Some(WallTime(60)));
}

#[test]
fn a_broken_stream_has_left_when_its_session_ends_and_not_when_it_moves() {
    let mut node = Node::with_queues(1);
    for (session, name) in [(1, "moves"), (2, "ends")] {
        node.attach(1, session, owner(1, session));
        let key = (ORDERS, session);
        node.roster.stream_opened(key, stream(name, session));
        node.roster.stream_ended(key, WallTime(100 - session));
    }
    assert_eq!(node.names().0, ["moves", "ends"], "they may come back");
    assert_eq!(node.roster.counts(ORDERS).streams, 0, "none is open");
    node.attach(1, 1, owner(2, 1));
    assert_eq!(node.names(), (vec!["ends".to_owned()], None));
    node.apply(Command::DetachConsumer(DetachConsumer {
        session: SessionId(2),
        owner: owner(1, 2),
        release: true,
        in_order: false,
    }));
    assert_eq!(node.names(), (vec![], Some("ends".to_owned())));
}

#[test]
fn two_users_of_one_program_and_host_are_two_workers() {
    let mut node = Node::with_queues(1);
    for user in ["ada", "bob", "ada"] {
        let worker = Worker {
            user: user.into(),
            ..receiver("", 1, 5)
        };
        node.roster.call_began(ORDERS, worker);
    }
    assert_eq!(node.roster.counts(ORDERS).receivers, 2);
}

#[test]
fn a_flood_of_names_hides_no_worker_of_another_queue_and_goes_with_its_own() {
    let mut node = Node::with_queues(2);
    let mut call = |queue, name: &str| node.roster.call_began(queue, receiver(name, 1, 5));
    for name in 0..RECEIVERS_PER_QUEUE_MAX {
        assert!(call(ORDERS, &name.to_string()).is_some());
    }
    assert!(call(ORDERS, "one too many").is_none());
    assert!(call(ORDERS, "0").is_some(), "it is known");
    assert!(call(QueueId(2), "of another queue").is_some());
    node.apply(Command::DeleteQueue(DeleteQueue {
        namespace: "default".to_owned(),
        queue: "1".to_owned(),
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    }));
    node.check();
    let known: Vec<_> = node.roster.queues(QueueId(0)..=QueueId(9)).collect();
    assert_eq!(known, [QueueId(2)]);
}

#[test]
fn the_earliest_departure_is_forgotten_and_the_roster_says_so() {
    let mut node = Node::with_queues(0);
    for queue in 1..=DEPARTURES_MAX as u64 + 1 {
        let key = (QueueId(queue), queue);
        node.roster.stream_opened(key, stream("", queue));
        node.roster.stream_ended(key, WallTime(1_000 + queue));
        node.roster
            .check_streams(&node.state, owner(1, 0), key..=key);
    }
    let left_at = |queue| node.roster.counts(QueueId(queue)).left_at;
    assert_eq!((left_at(1), left_at(2)), (None, Some(WallTime(1_002))));
    assert_eq!(node.roster.known_since(), WallTime(1_001));
}

#[test]
fn a_program_that_calls_another_node_now_has_not_left() {
    let mut node = Node::with_queues(1);
    node.attach(1, 7, owner(3, 1));
    let report = |workers, last| WorkerReport {
        queues: [(ORDERS, ServedQueue { workers, last })].into(),
        ..WorkerReport::default()
    };
    let reports = vec![
        report(vec![receiver("both", 1, 30)], Some(receiver("hops", 1, 9))),
        report(
            vec![receiver("both", 2, 20), receiver("hops", 2, 10)],
            Some(receiver("gone", 2, 5)),
        ),
    ];
    let query = WorkerQuery {
        scope: WorkerScope::All,
        per_queue: 9,
    };
    let (found, _) = part(&node.state, &query, QueueId(0), &mut by_queue(reports));
    let workers = found[0].workers.iter();
    let workers = workers.map(|worker| (&*worker.name, worker.node.0, worker.delivered));
    let expected = [("hops", 2, 1), ("both", 1, 2), ("", 3, 0)];
    assert_eq!(workers.collect::<Vec<_>>(), expected);
    assert_eq!((found[0].streams, found[0].receivers), (1, 2));
    assert_eq!(&*found[0].last.as_ref().unwrap().name, "gone");
}

#[test]
fn a_named_consumer_is_one_worker_with_its_latest_client() {
    let node = Node::with_queues(1);
    let report = |user: &str, on, at| {
        let workers = vec![Worker {
            is_named: true,
            user: user.into(),
            ..receiver("ada", on, at)
        }];
        let last = None;
        WorkerReport {
            queues: [(ORDERS, ServedQueue { workers, last })].into(),
            ..WorkerReport::default()
        }
    };
    let query = WorkerQuery {
        scope: WorkerScope::All,
        per_queue: 9,
    };
    let mut merged = by_queue(vec![report("old", 1, 10), report("new", 2, 20)]);
    let (found, _) = part(&node.state, &query, QueueId(0), &mut merged);
    let workers = found[0].workers.iter();
    let workers = workers.map(|worker| (&*worker.user, worker.node.0, worker.delivered));
    assert_eq!(workers.collect::<Vec<_>>(), [("new", 2, 2)]);
    assert_eq!(found[0].receivers, 1);
}

#[test]
fn all_sessions_that_a_cluster_may_have_are_listed_in_small_parts() {
    const QUEUES: u64 = 20_000;
    let mut node = Node::with_queues(QUEUES);
    for session in 0..SESSIONS_MAX as u64 {
        node.attach(session % QUEUES + 1, session, owner(2, session));
    }
    let query = WorkerQuery {
        scope: WorkerScope::Namespace("default".to_owned()),
        per_queue: 3,
    };
    let (mut next, mut all) = (Some(QueueId(0)), Vec::new());
    while let Some(from) = next {
        let found;
        (found, next) = part(&node.state, &query, from, &mut BTreeMap::new());
        assert!(found.len() <= ROWS_PER_HOLD / 10, "{}", found.len());
        let numbers = |queue: &QueueWorkers| (queue.queue.0, queue.streams, queue.workers.len());
        all.extend(found.iter().map(numbers));
    }
    assert!(all.into_iter().eq((1..=QUEUES).map(|queue| (queue, 5, 3))));
}
