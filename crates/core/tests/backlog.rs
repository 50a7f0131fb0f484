//! What the state machine's contents cost: backlogs, streams, idle groups, results and schedules. A counting allocator
//! measures the bytes, which have a bound each. CPU time is printed, also for writing, reading and purging the state.
//!
//! `TICKETRAIL_BACKLOG_MESSAGES=10000000 cargo test --release -p ticketrail-core-tests --test backlog -- --nocapture`
//! is the long form. `TICKETRAIL_KEPT_MESSAGES` sets another number for streams, and `TICKETRAIL_PAGED_MESSAGES` for a
//! stream whose index is in pages.
#![allow(clippy::unwrap_used)]

use std::alloc::{GlobalAlloc, Layout, System};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::{Duration, Instant};

use ticketrail_core::command::*;
use ticketrail_core::*;

struct Counting;

static HELD: AtomicUsize = AtomicUsize::new(0);

// SAFETY: everything is passed on to the system's allocator; only sizes are added up.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        HELD.fetch_add(layout.size(), Relaxed);
        unsafe { System.alloc(layout) }
    }

    unsafe fn dealloc(&self, at: *mut u8, layout: Layout) {
        HELD.fetch_sub(layout.size(), Relaxed);
        unsafe { System.dealloc(at, layout) }
    }
}

#[global_allocator]
static COUNTING: Counting = Counting;

/// CPU time of this process, where the system reports it (in steps of 10 ms). It stays stable on a busy machine.
fn cpu() -> Duration {
    static SINCE: std::sync::OnceLock<Instant> = std::sync::OnceLock::new();
    let told = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let after_name = told.rsplit(')').next().unwrap_or_default();
    let user_and_system = after_name.split_whitespace().skip(11).take(2);
    let ticks: Vec<u64> = user_and_system.flat_map(str::parse).collect();
    if ticks.is_empty() {
        return SINCE.get_or_init(Instant::now).elapsed();
    }
    Duration::from_millis(ticks.iter().sum::<u64>() * 10)
}

struct Bench {
    state: State,
    index: u64,
    before: usize,
    began: Duration,
    /// How long the last entry took.
    took: Duration,
}

impl Bench {
    fn new(queues: u64) -> Self {
        let before = HELD.load(Relaxed);
        let mut bench = Self {
            state: State::new(),
            index: 0,
            before,
            began: cpu(),
            took: Duration::ZERO,
        };
        bench.apply(vec![Command::Bootstrap(Bootstrap {
            cluster_id: 1,
            hash_seed: 1,
        })]);
        for queue in 0..queues {
            bench.apply(vec![Command::CreateQueue(CreateQueue {
                namespace: "default".into(),
                queue: name(queue),
                settings: QueueSettings::default(),
            })]);
        }
        bench.state.drain_changes(|_, _| {});
        bench.began = cpu();
        bench
    }

    /// A bench with one stream, which keeps at most `max_messages`.
    fn with_stream(max_messages: u64) -> Self {
        let mut bench = Self::new(0);
        let settings = QueueSettings {
            kind: QueueKind::Stream,
            max_age_ms: Some(limits::AGE_MS_MAX),
            max_messages: Some(max_messages),
            ..QueueSettings::default()
        };
        let version = STATE_VERSION;
        bench.apply(vec![Command::SetVersion(SetVersion { version })]);
        bench.apply(vec![Command::CreateQueue(CreateQueue {
            namespace: "default".into(),
            queue: name(0),
            settings,
        })]);
        bench
    }

    fn apply(&mut self, commands: Vec<Command>) -> EntryEffects {
        self.index += 1;
        let stamps = Stamps {
            lease_now: LeaseTime(self.index / 10),
            wall_now: WallTime(1_700_000_000_000 + self.index),
        };
        let entry = Entry {
            stamps,
            commands,
            acts: Vec::new(),
        };
        let began = Instant::now();
        let applied = self.state.apply(self.index, &entry, &());
        self.took = began.elapsed();
        if self.index.is_multiple_of(1_000) {
            self.state.drain_changes(|_, _| {});
        }
        applied.expect("the benchmark breaks no invariant")
    }

    /// Publishes `messages` in batches, `entry` batches per entry, to queues in turn.
    fn publish(&mut self, messages: u64, batch: u32, entry: u64, queues: u64) {
        let publishes = messages / u64::from(batch);
        let mut sent = 0;
        while sent < publishes {
            let now = entry.min(publishes - sent);
            let commands = (sent..sent + now).map(|k| publish(k % queues, batch, PLAIN));
            self.apply(commands.collect());
            sent += now;
        }
    }

    /// Leases all ready messages, `at_once` at a time, and passes each grant to `granted`.
    fn lease_all(&mut self, at_once: u32, mut granted: impl FnMut(&mut Self, Grant)) {
        loop {
            let attempt = self.index.to_be_bytes().to_vec();
            let applied = self.apply(vec![Command::Receive(Receive {
                namespace: "default".into(),
                queue: name(0),
                max_messages: at_once,
                lease_ms: Some(limits::LEASE_MS_MAX),
                key_prefetch: 1,
                attempt,
                client: None,
                consumer_name: String::new(),
                offsets: Vec::new(),
            })]);
            let [Outcome::Received { grants }] = &applied.outcomes[..] else {
                panic!("{:?}", applied.outcomes);
            };
            if grants.is_empty() {
                return;
            }
            for grant in grants.clone() {
                granted(self, grant);
            }
        }
    }

    fn settle(&mut self, ranges: Vec<SettleRange>) {
        if !ranges.is_empty() {
            let session = None;
            self.apply(vec![Command::Settle(Settle {
                session,
                owner: None,
                ranges,
                reasons: Vec::new(),
            })]);
        }
    }

    /// Removes all ready or delayed messages of the first queue. Returns the time of the slowest command.
    fn purge(&mut self) -> Duration {
        let (mut rest, mut slowest) = (None, Duration::ZERO);
        loop {
            let applied = self.apply(vec![Command::PurgeQueue(PurgeQueue {
                namespace: "default".into(),
                queue: name(0),
                include_delayed: true,
                include_parked: false,
                include_leased: false,
                rest,
            })]);
            slowest = slowest.max(self.took);
            let [Outcome::Purged { rest: left, .. }] = &applied.outcomes[..] else {
                panic!("{:?}", applied.outcomes);
            };
            rest = *left;
            if rest.is_none() {
                break;
            }
        }
        // A stream frees what it has cut in the entries that follow.
        let stream = self.state.queue("default", &name(0)).unwrap().stream;
        while stream.is_some() && self.state.body_is_live(0, u64::MAX) {
            assert_eq!(self.state.next_deadline(), Some(self.state.lease_now()));
            self.apply(vec![]);
            slowest = slowest.max(self.took);
        }
        slowest
    }

    /// Writes the state as rows and reads it back. Returns what that cost.
    fn to_rows_and_back(&self) -> String {
        let began = cpu();
        let rows = self.state.rows();
        let (count, written) = (rows.len(), (cpu() - began).as_millis());
        let began = cpu();
        let restored = State::restore(rows).expect("rows of a state");
        let read = (cpu() - began).as_millis();
        assert_eq!(restored.digest(), self.state.digest());
        format!("{count:>9} rows, {written:>5} ms to rows, {read:>5} ms back")
    }

    /// Measures what is there now; `bound` is in bytes per message.
    fn report(mut self, what: &str, messages: u64, bound: f64) {
        let took = cpu() - self.began;
        self.state.drain_changes(|_, _| {});
        let held = HELD.load(Relaxed) - self.before;
        let rows = match messages <= ROWS_MESSAGES_MAX {
            true => self.to_rows_and_back(),
            false => "too many for all rows at once".into(),
        };
        let slowest = self.purge();
        println!(
            "{what:<42} {:>7.2} B/msg {:>6.0} ns/msg {rows}, {:.1} ms a purge at most",
            held as f64 / messages as f64,
            took.as_nanos() as f64 / messages as f64,
            slowest.as_secs_f64() * 1e3,
        );
        let most = bound * messages as f64 + FIXED_BYTES;
        assert!(
            held as f64 <= most,
            "{what}: {held} bytes for {messages} messages"
        );
    }
}

fn name(queue: u64) -> String {
    format!("queue {queue}")
}

fn publish(queue: u64, count: u32, priority: u8) -> Command {
    Command::Publish(Publish {
        namespace: "default".into(),
        producer: None,
        atomic: false,
        runs: vec![PublishRun {
            exchange: "".into(),
            priority,
            routing_key: name(queue),
            count,
            bytes: u64::from(count) * 120,
            mandatory: true,
            timing: Timing::default(),
            options: Default::default(),
        }],
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
        takes: None,
        request: None,
    })
}

fn settle(grant: &Grant, skip: u32, count: u32, kind: SettleKind) -> SettleRange {
    SettleRange {
        queue: grant.queue,
        first_offset: grant.first_offset.plus(u64::from(skip)),
        count,
        first_fence: Fence(grant.first_fence.0 + u64::from(skip)),
        kind,
        reason: None,
    }
}

const PLAIN: u8 = limits::PRIORITY_DEFAULT;

/// The memory that a state takes regardless of its messages.
const FIXED_BYTES: f64 = 64.0 * 1024.0;

/// Rows are not packed: those of more messages may take gigabytes.
const ROWS_MESSAGES_MAX: u64 = 10_000_000;

const NACK: SettleKind = SettleKind::Nack { delay_ms: None };

#[test]
fn a_message_costs_little() {
    let given = std::env::var("TICKETRAIL_BACKLOG_MESSAGES").ok();
    let n: u64 = given.map_or(20_000, |n| n.parse().unwrap());
    as_it_was_published(n);
    of_two_priorities(n);
    leased(n);
    returned(n);
    failed(n);
    let kept = std::env::var("TICKETRAIL_KEPT_MESSAGES").ok();
    kept_by_a_stream(kept.map_or(n, |kept| kept.parse().unwrap()));
    idle_groups(n);
    with_ids(n);
    with_keys(n);
    record_batches(n);
    in_pages(std::env::var("TICKETRAIL_PAGED_MESSAGES").map_or(1_000_000, |n| n.parse().unwrap()));
    kept_results("kept results of 100 B", n.max(100_000), false, 100.0);
    kept_results("kept results of 100 B, an id each", n, true, 300.0);
    idle_schedules(100_000);
}

fn as_it_was_published(n: u64) {
    let mut bench = Bench::new(1);
    bench.publish(n, 50, 100, 1);
    bench.report("batches of 50, 100 an entry", n, 0.5);

    let mut bench = Bench::new(1);
    bench.publish(n, 1, 200, 1);
    bench.report("one by one, 200 an entry", n, 0.5);

    let mut bench = Bench::new(1);
    bench.publish(n, 1, 1, 1);
    bench.report("one by one, an entry each", n, 8.0);

    let mut bench = Bench::new(7);
    bench.publish(n, 1, 3, 7);
    bench.report("one by one to 7 queues, 3 an entry", n, 8.0);

    let queues = n / 10;
    let mut bench = Bench::new(queues);
    bench.publish(n, 1, 200, queues);
    bench.report("queues of 10", n, 120.0);
}

fn with_ids(n: u64) {
    for (what, deduplication) in [
        ("an id each, for a window", Deduplication::Window),
        ("an id each, until done", Deduplication::UntilDone),
    ] {
        let mut bench = Bench::new(0);
        let version = STATE_VERSION;
        bench.apply(vec![Command::SetVersion(SetVersion { version })]);
        bench.apply(vec![Command::CreateQueue(CreateQueue {
            namespace: "default".into(),
            queue: name(0),
            settings: QueueSettings {
                deduplication,
                ..QueueSettings::default()
            },
        })]);
        let n = n.min(limits::NAMESPACE_DEDUPLICATION_IDS_MAX);
        for first in (0..n).step_by(100) {
            let id = |k| Some(DeduplicationHash::new(digest::word(1, k).into()));
            bench.apply(vec![Command::Publish(Publish {
                deduplication_ids: (first..first + 100).map(id).collect(),
                ..publish(0, 100, PLAIN).publish().unwrap().clone()
            })]);
        }
        bench.report(what, n, 80.0);
    }
}

/// Kafka's records in 16 partitions. Their keys are not in the state, however many different ones there are.
fn record_batches(n: u64) {
    for (what, records, count, producers, bound) in [
        (
            "records with keys, in batches of 100",
            10_000_000,
            100,
            false,
            1.0,
        ),
        ("records in batches of 1", n, 1, false, 24.0),
        ("records of a producer each", 200_000, 1, true, 320.0),
    ] {
        let mut bench = Bench::with_stream(records);
        let changes = QueueChanges {
            partitions: Some(Some(16)),
            ..QueueChanges::default()
        };
        bench.apply(vec![Command::UpdateQueue(UpdateQueue {
            namespace: "default".into(),
            queue: name(0),
            changes,
            revision: None,
        })]);
        for k in 0..records / u64::from(count) {
            let random = digest::word(1, k);
            bench.apply(vec![Command::Produce(Produce {
                namespace: "default".into(),
                stream: name(0),
                partition: (random % 16) as u32,
                count,
                bytes: u64::from(count) * 1_000 + random % 500,
                max_time_ms: 1_700_000_000_000 + k as i64,
                has_keys: true,
                lacks_key: false,
                only_tombstones: false,
                transaction: None,
                sequence: producers.then_some(BatchSequence {
                    user: UserId::ANONYMOUS,
                    producer: random,
                    epoch: 0,
                    first_sequence: 0,
                }),
            })]);
        }
        assert_eq!(
            bench
                .state
                .queue("default", &name(0))
                .map(|it| it.next_offset.0),
            Some(records)
        );
        bench.report(what, records, bound);
    }
}

/// Single messages of different sizes with a key each, in an entry each and in 3 partitions. Pages are made as a leader with an archive does.
fn in_pages(n: u64) {
    let mut bench = Bench::with_stream(u64::MAX);
    let changes = QueueChanges {
        partitions: Some(Some(3)),
        ..QueueChanges::default()
    };
    bench.apply(vec![Command::UpdateQueue(UpdateQueue {
        namespace: "default".into(),
        queue: name(0),
        changes,
        revision: None,
    })]);
    assert_eq!(bench.state.partition_count(QueueId(1)), 3);
    for k in 1..=n {
        let mut one = publish(0, 1, PLAIN).publish().unwrap().clone();
        one.keys = vec![Some(KeyHash::new(digest::word(1, bench.index)))];
        one.runs[0].bytes = 100 + digest::word(2, k) % 100;
        bench.apply(vec![Command::Publish(one)]);
        let mut at = (k.is_multiple_of(20_000) || k == n).then(PageCursor::default);
        while let Some(step) =
            at.and_then(|at| bench.state.find_page(at, limits::PAGE_ITEMS, u64::MAX))
        {
            at = Some(step.next);
            if let Some((page, _)) = step.found {
                assert_eq!(
                    bench.apply(vec![Command::PageIndex(page)]).outcomes,
                    [Outcome::Done]
                );
            }
        }
    }
    bench.state.drain_changes(|_, _| {});
    // What is not in a page yet takes up to 300 KB, so only a long stream shows the cost of a message.
    let held = (HELD.load(Relaxed) - bench.before) as f64;
    let pages = bench.state.page_count();
    println!(
        "{:<42} {:>7.2} B/msg, {pages} pages, {}",
        "kept in pages, a key each",
        held / n as f64,
        bench.to_rows_and_back()
    );
    assert!(
        held <= 0.5 * n as f64 + 300_000.0,
        "{held} bytes for {n} messages"
    );
}

fn with_keys(n: u64) {
    let many = n.min(limits::KEYS_MAX);
    let publish_all = |bench: &mut Bench, n: u64, keys: u64| {
        for first in (0..n).step_by(100) {
            let key = |k| Some(KeyHash::new(digest::word(1, k % keys)));
            bench.apply(vec![Command::Publish(Publish {
                keys: (first..first + 100).map(key).collect(),
                ..publish(0, 100, PLAIN).publish().unwrap().clone()
            })]);
        }
    };
    for (what, n, keys, bound) in [
        ("all of one key", n, 1, 0.5),
        ("ten of each key, in turns", n, many / 10, 80.0),
        ("a key each", many, many, 80.0),
    ] {
        let mut bench = Bench::new(1);
        let version = STATE_VERSION;
        bench.apply(vec![Command::SetVersion(SetVersion { version })]);
        publish_all(&mut bench, n, keys);
        bench.report(what, n, bound);
    }
    for (what, keys, bound) in [
        ("kept, all of one key", 1, 0.5),
        ("kept, a key each", n, 26.0),
    ] {
        let mut bench = Bench::with_stream(u64::MAX);
        publish_all(&mut bench, n, keys);
        bench.report(what, n, bound);
    }
    for (what, keys, bound) in [
        ("aside in a group, 10 keys in turns", 10, 4.0),
        ("aside in a group, 500 keys in turns", 500, 6.0),
    ] {
        let mut bench = Bench::with_stream(u64::MAX);
        publish_all(&mut bench, n, keys);
        all_wait_in_a_group(bench, what, n, bound);
    }
}

/// A consumer has the first message of each key, and never ends one. `bound` is in bytes per message, beside what the stream takes.
fn all_wait_in_a_group(mut bench: Bench, what: &str, n: u64, bound: f64) {
    bench.state.drain_changes(|_, _| {});
    (bench.before, bench.began) = (HELD.load(Relaxed), cpu());
    bench.apply(vec![Command::CreateGroup(CreateGroup {
        namespace: "default".into(),
        stream: name(0),
        group: "stuck".into(),
        start: StreamPosition::Earliest,
        settings: QueueSettings::default(),
    })]);
    let name = join_group(&name(0), "stuck");
    while bench.state.queue("default", &name).unwrap().receivable {
        bench.apply(vec![Command::Receive(Receive {
            namespace: "default".into(),
            queue: name.clone(),
            max_messages: 1_000,
            lease_ms: Some(limits::LEASE_MS_MAX),
            key_prefetch: 1,
            attempt: bench.index.to_be_bytes().to_vec(),
            client: None,
            consumer_name: String::new(),
            offsets: Vec::new(),
        })]);
    }
    let group = bench.state.queue("default", &name).unwrap();
    assert_eq!(group.waiting_for_key, n - group.keys);
    bench.state.drain_changes(|_, _| {});
    let held = (HELD.load(Relaxed) - bench.before) as f64;
    let (bytes, ns) = (held / n as f64, (cpu() - bench.began).as_nanos() as u64 / n);
    println!("{what:<42} {bytes:>7.2} B/msg {ns:>6} ns/msg");
    assert!(held <= bound * n as f64 + FIXED_BYTES, "{what}: {held}");
}

fn of_two_priorities(n: u64) {
    for (what, urgent_in, bound) in [
        ("one by one, 1 in 100 urgent", 100, 2.0),
        ("one by one, every second urgent", 2, 80.0),
    ] {
        let mut bench = Bench::new(1);
        let version = STATE_VERSION;
        bench.apply(vec![Command::SetVersion(SetVersion { version })]);
        for first in (0..n).step_by(200) {
            let priority = |k: u64| {
                if k.is_multiple_of(urgent_in) {
                    9
                } else {
                    PLAIN
                }
            };
            let commands = (first..first + 200).map(|k| publish(0, 1, priority(k)));
            bench.apply(commands.collect());
        }
        bench.report(what, n, bound);
    }
}

fn leased(n: u64) {
    let mut bench = Bench::new(1);
    bench.publish(n, 50, 100, 1);
    bench.lease_all(1_000, |_, _| {});
    bench.report("leased, 1,000 at a time", n, 1.0);

    let mut bench = Bench::new(1);
    bench.publish(n, 50, 100, 1);
    bench.lease_all(1, |_, _| {});
    // Mostly the receive attempts that are remembered.
    bench.report("leased one by one", n, 250.0);

    let mut bench = Bench::new(1);
    bench.publish(n, 1, 200, 1);
    bench.lease_all(200, |bench, grant| {
        bench.settle(vec![settle(&grant, 0, grant.count, SettleKind::Ack)]);
    });
    bench.report("published one by one, drained", n, 4.0);
}

fn returned(n: u64) {
    let mut bench = Bench::new(1);
    bench.publish(n, 50, 100, 1);
    let mut back = Vec::new();
    bench.lease_all(1_000, |_, grant| {
        back.push(settle(&grant, 0, grant.count, NACK))
    });
    for ranges in back.chunks(100) {
        bench.settle(ranges.to_vec());
    }
    drop(back);
    bench.report("all granted once and nacked", n, 4.0);

    let mut bench = Bench::new(1);
    bench.publish(n, 50, 100, 1);
    let later = SettleKind::Nack {
        delay_ms: Some(3_600_000),
    };
    let mut back = Vec::new();
    bench.lease_all(1_000, |_, grant| {
        back.push(settle(&grant, 0, grant.count, later))
    });
    for ranges in back.chunks(100) {
        bench.settle(ranges.to_vec());
    }
    drop(back);
    bench.report("all nacked with a delay", n, 4.0);

    let mut bench = Bench::new(1);
    bench.publish(n, 50, 100, 1);
    let mut rest = Vec::new();
    bench.lease_all(1_000, |bench, grant| {
        let second = |k: u32| settle(&grant, 2 * k, 1, SettleKind::Ack);
        bench.settle((0..grant.count / 2).map(second).collect());
        let first = |k: u32| settle(&grant, 2 * k + 1, 1, NACK);
        rest.extend((0..grant.count / 2).map(first));
    });
    for ranges in rest.chunks(1_000) {
        bench.settle(ranges.to_vec());
    }
    drop(rest);
    bench.report("every second acked, the rest nacked", n / 2, 200.0);
}

/// From version 3 on the state keeps why a message failed.
fn failed(n: u64) {
    for (what, alike, bound) in [
        ("all nacked for one reason", n, 4.0),
        ("each nacked for a reason of its own", 1, 250.0),
    ] {
        let mut bench = Bench::new(1);
        let version = STATE_VERSION;
        bench.apply(vec![Command::SetVersion(SetVersion { version })]);
        bench.publish(n, 50, 100, 1);
        let mut grants = Vec::new();
        bench.lease_all(1_000, |_, grant| grants.push(grant));
        for grant in grants {
            let range = |k: u32| SettleRange {
                reason: u16::try_from(k).ok(),
                ..settle(&grant, k, 1, NACK)
            };
            let reason = |k: u32| {
                format!(
                    "order {} is unknown",
                    (grant.first_offset.0 + u64::from(k)) / alike
                )
            };
            bench.apply(vec![Command::Settle(Settle {
                session: None,
                owner: None,
                ranges: (0..grant.count).map(range).collect(),
                reasons: (0..grant.count).map(reason).collect(),
            })]);
        }
        bench.report(what, n, bound);
    }
}

fn kept_by_a_stream(n: u64) {
    for (what, batch, entry, bound) in [
        ("kept, batches of 50, 100 an entry", 50, 100, 0.5),
        ("kept, batches of 50, an entry each", 50, 1, 0.5),
        ("kept, one by one, 200 an entry", 1, 200, 0.5),
        ("kept, one by one, an entry each", 1, 1, 8.0),
    ] {
        let mut bench = Bench::with_stream(u64::MAX);
        bench.publish(n, batch, entry, 1);
        bench.report(what, n, bound);
    }

    // What was cut leaves nothing behind. The time is that of ten publishes and their cuts.
    let mut bench = Bench::with_stream(n / 10);
    bench.publish(n, 1, 1, 1);
    bench.report("kept, an entry each, 9 of 10 cut", n / 10, 8.0);
}

/// A publish and a cut change no group that has no consumer, and the stream takes no more memory for them.
fn idle_groups(n: u64) {
    const GROUPS: u64 = 10_000;
    const GROUP_BYTES_MAX: u64 = 1_000;
    let mut bench = Bench::with_stream(n / 2);
    for group in 0..GROUPS {
        bench.apply(vec![Command::CreateGroup(CreateGroup {
            namespace: "default".into(),
            stream: name(0),
            group: format!("group {group}"),
            start: StreamPosition::Earliest,
            settings: QueueSettings::default(),
        })]);
    }
    bench.state.drain_changes(|_, _| {});
    let each = (HELD.load(Relaxed) - bench.before) as u64 / GROUPS;
    println!("{:<42} {each:>7} B", "an idle group");
    assert!(each <= GROUP_BYTES_MAX, "a group takes {each} bytes");

    (bench.before, bench.began) = (HELD.load(Relaxed), cpu());
    for _ in 0..n {
        bench.apply(vec![publish(0, 1, PLAIN)]);
        assert!(bench.state.changed_queues() <= 1, "a group was touched");
    }
    let group = join_group(&name(0), "group 0");
    let group = bench.state.queue("default", &group).unwrap();
    assert_eq!((group.ready, group.counters.cut), (n / 2, n - n / 2));
    bench.report("kept beside 10,000 idle groups, half cut", n / 2, 8.0);
}

/// Workers acknowledge `n` messages one by one, each with a result. Deduplication ids last until then, so only the records have them.
fn kept_results(what: &str, n: u64, with_ids: bool, bound: f64) {
    let mut bench = Bench::new(0);
    let version = STATE_VERSION;
    bench.apply(vec![Command::SetVersion(SetVersion { version })]);
    bench.apply(vec![Command::CreateQueue(CreateQueue {
        namespace: "default".into(),
        queue: name(0),
        settings: QueueSettings {
            keep_results_ms: Some(limits::DELAY_MS_MAX),
            deduplication: Deduplication::UntilDone,
            ..QueueSettings::default()
        },
    })]);
    for first in (0..n).step_by(500) {
        let id = |k| Some(DeduplicationHash::new(digest::word(1, k).into()));
        bench.apply(vec![Command::Publish(Publish {
            deduplication_ids: (first..first + 500).filter(|_| with_ids).map(id).collect(),
            ..publish(0, 500, PLAIN).publish().unwrap().clone()
        })]);
        bench.lease_all(500, |bench, grant| {
            let ack = |k| {
                let settle = Settle {
                    session: None,
                    owner: None,
                    ranges: vec![settle(&grant, k, 1, SettleKind::Ack)],
                    reasons: Vec::new(),
                };
                Command::SettleWithOutput(SettleWithOutput {
                    settle,
                    bytes: 100,
                    result_dropped: false,
                })
            };
            bench.apply((0..grant.count).map(ack).collect());
        });
    }
    assert_eq!(bench.state.kept_results(QueueId(1)), (n, 100 * n));
    bench.report(what, n, bound);
}

/// Schedules that are not due ask for no entry, and an entry changes no row of theirs.
fn idle_schedules(n: u64) {
    const SCHEDULE_BYTES_MAX: u64 = 1_000;
    let mut bench = Bench::new(1);
    let version = STATE_VERSION;
    bench.apply(vec![Command::SetVersion(SetVersion { version })]);
    for first in (0..n).step_by(500) {
        let create = |k| {
            Command::CreateSchedule(CreateSchedule {
                schedule: ScheduleName::new("default", &format!("schedule {k}")),
                settings: Box::new(ScheduleSettings {
                    recurrence: Recurrence::Cron {
                        expression: "0 2 * * *".into(),
                        zone: "Europe/Zurich".into(),
                    },
                    exchange: String::new(),
                    routing_key: name(0),
                    message: [0; 100].into(),
                    on_missed: OnMissed::Once,
                    skip_overlapping: false,
                }),
                first: WallTime(u64::MAX),
            })
        };
        bench.apply((first..first + 500).map(create).collect());
    }
    assert_eq!(bench.state.schedule_counts(), (n as usize, 0));
    bench.state.drain_changes(|_, _| {});
    let each = (HELD.load(Relaxed) - bench.before) as u64 / n;
    println!("{:<42} {each:>7} B", "a schedule with a message of 100 B");
    assert!(each <= SCHEDULE_BYTES_MAX, "a schedule takes {each} bytes");
    assert_eq!(bench.state.next_deadline(), None);
    bench.apply(vec![]);
    bench
        .state
        .drain_changes(|key, _| assert_eq!(key, RowKey::Meta));
}
