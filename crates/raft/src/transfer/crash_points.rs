//! A node that lags fetches and installs a snapshot on simulated disks, and loses power at each of their operations.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use openraft::storage::RaftStateMachine;
use ticketrail_core::archive::{ArchiveId, ArchiveSettings};
use ticketrail_core::command::{
    ArchiveStep, Bootstrap, ChangeArchive, CreateQueue, DeleteQueue, Publish, PublishRun, SetPack,
    SetVersion, Timing,
};
use ticketrail_core::version::RELEASE_0_4_0;
use ticketrail_core::{
    BootId, Command, LiveRun, NodeId, PageCursor, QueueKind, QueueSettings, STATE_VERSION, Stamps,
    State, SurveyCursor, UserId, limits,
};
use ticketrail_proto::peer::{
    self, open_snapshot_response, read_snapshot_request::Place, read_snapshot_response,
};
use ticketrail_proto::stored::{
    StoredCommand, decode_entry, encode_entry, encode_message, encode_page, keep_bodies,
};
use ticketrail_storage::sim::{SimDisk, StopPoint};
use ticketrail_storage::{
    CheckpointError, CheckpointStore, Disk, Identity, Log, LogConfig, LogWriter, MemoryCheckpoint,
    Record, identity,
};
use tokio::sync::Notify;

use super::remote::Opened;
use super::serving::crc_of;
use super::{FetchError, Fetcher};
use crate::checkpoint::restore::{CheckpointOpener, restore};
use crate::checkpoint::{Checkpointer, Readers, Stored};
use crate::config::{GROUP, ReplicaConfig};
use crate::runtime::production::NodeRuntime;
use crate::snapshot::files::{SnapshotFiles, push_all};
use crate::state::applied::{AppliedEntry, AppliedSink, AppliedState, Replaced, ReplicaState};
use crate::state::rows;
use crate::state_machine::Machine;
use crate::types::{Membership, SnapshotMeta, StoredMembership, log_id};
use crate::wire::codec;
use crate::wire::header::PeerHeader;
use crate::wire::transport::{PeerRequest, PeerResponse, Transport, TransportError};

const CLUSTER: u128 = 7;
const NODE: NodeId = NodeId(1);
const LEADER: NodeId = NodeId(2);

/// The node has the bodies up to this entry in body segments, and the later ones in its log.
const PURGED: u64 = 70;
const CHECKPOINT: u64 = 100;
const APPLIED: u64 = 160;
const SNAPSHOT: u64 = 200;
/// The entry that the node gets after the install.
const NEXT: u64 = SNAPSHOT + 1;

const ARCHIVE: ArchiveId = ArchiveId(1);
/// With an archive: the entries of a stream's message, and of the page with its index.
const EVENT: u64 = 6;
const PAGE: u64 = 7;
/// An entry with a live message of a work queue.
const JOB: u64 = 10;

#[tokio::test]
async fn a_crash_at_any_step_of_an_install_loses_no_body() {
    let leader = Leader::new(STATE_VERSION, APPLIED);
    // How many crashes left the old state, and how many the new one.
    let mut found = [0, 0];
    // The uncommitted entries end before the snapshot does, or after it.
    for last in [SNAPSHOT - 10, SNAPSHOT + 10] {
        let before = Disks::of_lagging_node(STATE_VERSION, last);
        let points: [fn(u64) -> StopPoint; 2] = [StopPoint::Before, StopPoint::After];
        for (of_log, point) in points.into_iter().flat_map(|at| [(true, at), (false, at)]) {
            for step in 0..u64::MAX {
                let disks = before.fork();
                let mut node = Node::start(&disks);
                let disk = if of_log { &disks.log } else { &disks.snapshots };
                disk.stop_at(point(disk.ops() + step));
                let done = node.catch_up(&leader).await;
                drop(node);
                if !disk.stopped() {
                    assert!(!done.unwrap(), "it has fetched everything");
                    break;
                }
                for seed in [None, Some(step), Some(step + 1_001)] {
                    println!(
                        "log to {last}, {:?} of the log: {of_log}, {seed:?}",
                        point(step)
                    );
                    let is_installed = recover(&disks.fork(), seed, &leader).await;
                    found[usize::from(is_installed)] += 1;
                }
            }
        }
    }
    assert!(found.iter().all(|crashes| *crashes > 100), "{found:?}");
}

/// Starts the node after a crash, and lets it catch up. Returns whether the start found the snapshot's state.
async fn recover(disks: &Disks, seed: Option<u64>, leader: &Arc<Leader>) -> bool {
    disks.crash(seed);
    // The power goes again before this start's purge is durable.
    Node::start(disks).check(leader);
    disks.crash(Some(seed.unwrap_or(0) + 1));
    let mut node = Node::start(disks);
    node.check(leader);
    let is_installed = node.applied() >= SNAPSHOT;
    match is_installed {
        true => node.go_on(leader),
        false => assert!(!node.catch_up(leader).await.unwrap()),
    }
    node.check(leader);
    let dead = node.log.read_body(PURGED + 1);
    assert!(dead.is_err(), "a segment of dead bodies stays");
    drop(node);
    disks.crash(Some(0));
    let node = Node::start(disks);
    assert_eq!(node.applied(), NEXT);
    node.check(leader);
    is_installed
}

#[tokio::test]
async fn a_node_fetches_everything_if_it_cannot_rely_on_its_own_bodies() {
    type Harm = fn(&Disks, &Log);
    let nothing: Harm = |_, _| {};
    let lose_a_file: Harm = |_, log| {
        let first = log.body_segments()[0].id;
        log.remove_body_segments(&[first]).unwrap();
    };
    let flip_a_bit: Harm = |disks, _| {
        let names = disks.log.list().unwrap();
        let first = names.iter().find(|name| name.starts_with("body-"));
        assert!(disks.log.flip(first.unwrap(), 600, 1));
    };
    let leave_out_a_message: Harm = |_, log| empty_entry(log, JOB);
    for (why, version, agreed, harm) in [
        ("a lost file", STATE_VERSION, APPLIED, lose_a_file),
        ("damage", STATE_VERSION, APPLIED, flip_a_bit),
        (
            "a lost message",
            STATE_VERSION,
            APPLIED,
            leave_out_a_message,
        ),
        ("a forked log", STATE_VERSION, APPLIED - 10, nothing),
        ("a possible downgrade", RELEASE_0_4_0, APPLIED, nothing),
    ] {
        let leader = Leader::new(version, agreed);
        let disks = Disks::of_lagging_node(version, SNAPSHOT - 10);
        let mut node = Node::start(&disks);
        harm(&disks, &node.log);
        assert!(node.catch_up(&leader).await.unwrap(), "{why}");
        node.check(&leader);
        drop(node);
        disks.crash(Some(1));
        Node::start(&disks).check(&leader);
    }
}

#[tokio::test]
async fn a_node_checks_the_bodies_that_it_would_not_read_from_the_archive() {
    let leader = Leader::with_log(archived_history(APPLIED, NEXT), Membership::default());
    let before = Disks::with_log(archived_history(APPLIED, APPLIED));
    for (lost, is_offloaded, fetches_all) in [
        (EVENT, true, false),
        (JOB, true, false),
        (PAGE, true, true),
        // Its message is dead.
        (PURGED, false, false),
        (JOB, false, true),
        (PAGE, false, true),
    ] {
        let mut node = Node::start(&before.fork());
        if is_offloaded {
            node.files.offloaded.mark(ARCHIVE).unwrap();
        }
        empty_entry(&node.log, lost);
        let has_fetched_all = node.catch_up(&leader).await.unwrap();
        assert_eq!(
            has_fetched_all, fetches_all,
            "entry {lost}, offloaded: {is_offloaded}"
        );
    }
}

#[tokio::test]
async fn a_learner_keeps_no_archived_body_of_a_forked_log() {
    let members = Membership::new_with_defaults(vec![BTreeSet::from([LEADER.0])], [NODE.0]);
    let leader = Leader::with_log(archived_history(APPLIED - 10, NEXT), members);
    let mut node = Node::start(&Disks::with_log(archived_history(APPLIED, APPLIED)));
    node.files.offloaded.mark(ARCHIVE).unwrap();
    node.catch_up(&leader).await.unwrap();
    let read = node.log.read_body(APPLIED).unwrap();
    assert_eq!(read, leader.entry(APPLIED).payload);
}

#[tokio::test]
async fn a_long_check_keeps_the_snapshot_open_and_delays_no_stop() {
    let leader = Leader::new(STATE_VERSION, APPLIED);
    let node = Node::start(&Disks::of_lagging_node(STATE_VERSION, APPLIED));
    let fetcher = node.fetcher(&leader);
    let opened = Opened {
        from: LEADER,
        snapshot: peer::OpenedSnapshot::default(),
    };
    // The check never ends. The node stops once the leader has heard from it.
    let check = async {
        leader.was_read.notified().await;
        fetcher.stop.store(true, Ordering::Release);
        std::future::pending::<()>().await;
    };
    let waiting = fetcher.keeping_open::<NodeRuntime, _>(&opened, check);
    let ended = tokio::time::timeout(Duration::from_secs(60), waiting).await;
    assert!(matches!(ended, Ok(Err(FetchError::Stopped))), "{ended:?}");
}

/// The entries 1 to `last`. Those after `agreed` are of term 2, and have other messages than in term 1.
fn history(version: u32, agreed: u64, last: u64) -> Vec<Record> {
    let create = |queue: &str| {
        Command::CreateQueue(CreateQueue {
            namespace: "default".to_owned(),
            queue: queue.to_owned(),
            settings: QueueSettings::default(),
        })
    };
    let record = |index: u64| {
        let term = 1 + u64::from(index > agreed);
        let text = format!("entry {index} of term {term}");
        let command: StoredCommand = match index {
            1 => Command::Bootstrap(Bootstrap {
                cluster_id: CLUSTER,
                hash_seed: 7,
            })
            .into(),
            2 => Command::SetVersion(SetVersion { version }).into(),
            3 => create("stays").into(),
            4 => create("goes").into(),
            64..128 => publish("goes", &text),
            _ if index == APPLIED + 1 => Command::DeleteQueue(DeleteQueue {
                namespace: "default".to_owned(),
                queue: "goes".to_owned(),
                if_empty: false,
                if_unused: false,
                ignores_leased: false,
            })
            .into(),
            _ => publish("stays", &text),
        };
        Record {
            group: GROUP,
            term,
            index,
            payload: encode_entry(Stamps::default(), vec![command], version),
        }
    };
    (1..=last).map(record).collect()
}

/// Like [`history`], with a stream that has a page. The first entries that the node has missed put all earlier ones into an archive.
fn archived_history(agreed: u64, last: u64) -> Vec<Record> {
    let mut entries = history(STATE_VERSION, agreed, last);
    let replace = |entries: &mut [Record], index: u64, command: StoredCommand| {
        if let Some(record) = entries.get_mut(index as usize - 1) {
            record.payload = encode_entry(Stamps::default(), vec![command], STATE_VERSION);
        }
    };
    let create = Command::CreateQueue(CreateQueue {
        namespace: "default".to_owned(),
        queue: "events".to_owned(),
        settings: QueueSettings {
            kind: QueueKind::Stream,
            ..QueueSettings::default()
        },
    });
    replace(&mut entries, EVENT - 1, create.into());
    replace(&mut entries, EVENT, publish("events", "an event"));
    let search = state_after(&entries[..EVENT as usize]).find_page(PageCursor::default(), 1, PAGE);
    let (mut command, contents) = search.unwrap().found.unwrap();
    let body = encode_page(&contents);
    command.bytes = body.len() as u32;
    let page = StoredCommand {
        messages: vec![body],
        ..Command::PageIndex(command).into()
    };
    replace(&mut entries, PAGE, page);
    let enable = ArchiveStep::Enable(ArchiveSettings {
        url: "file:///archive".to_owned(),
        ..ArchiveSettings::default()
    });
    let pack = ArchiveStep::SetPack(SetPack {
        first: 0,
        end: APPLIED + 2,
        pack: None,
    });
    for (index, step) in [(APPLIED + 2, enable), (APPLIED + 3, pack)] {
        let command = Command::ChangeArchive(Box::new(ChangeArchive { id: ARCHIVE, step }));
        replace(&mut entries, index, command.into());
    }
    entries
}

/// Hides the bodies of an entry behind a newer file that has none of them.
fn empty_entry(log: &Log, index: u64) {
    let emptied = keep_bodies(log.read_body(index).unwrap(), &[], STATE_VERSION).unwrap();
    let mut bodies = log.body_writer().unwrap();
    bodies.push(index, &emptied).unwrap();
    bodies.finish().unwrap();
}

fn publish(queue: &str, text: &str) -> StoredCommand {
    let message = encode_message(&ticketrail_proto::v1::Message {
        body: format!("{text:200}").into(),
        ..Default::default()
    });
    let run = PublishRun {
        exchange: "".into(),
        priority: limits::PRIORITY_DEFAULT,
        routing_key: queue.to_owned(),
        count: 1,
        bytes: message.len() as u64,
        mandatory: true,
        timing: Timing::default(),
        options: Default::default(),
    };
    let command = Command::Publish(Publish {
        namespace: "default".to_owned(),
        producer: None,
        takes: None,
        request: None,
        atomic: true,
        runs: vec![run],
        keys: Vec::new(),
        deduplication_ids: Vec::new(),
        publisher: UserId::ANONYMOUS,
    });
    StoredCommand {
        messages: vec![message],
        ..command.into()
    }
}

fn owner(node: NodeId) -> Identity {
    Identity {
        cluster_id: CLUSTER,
        node_id: node.0,
    }
}

fn config(node: NodeId) -> ReplicaConfig {
    ReplicaConfig {
        checkpoint_every: Duration::ZERO,
        recycle_every: Duration::ZERO,
        ..ReplicaConfig::new(CLUSTER, node, BootId(1))
    }
}

fn state_after(entries: &[Record]) -> State {
    let mut state = State::new();
    for record in entries {
        let stored = decode_entry(record.payload.clone()).unwrap();
        state
            .apply(record.index, &stored.entry, &stored.bodies)
            .unwrap();
    }
    state
}

/// Writes the snapshot file of the state after `entries`.
fn write_snapshot(disk: &SimDisk, node: NodeId, entries: &[Record], members: Membership) {
    let state = state_after(entries);
    let meta = SnapshotMeta {
        last_log_id: entries.last().map(|last| log_id(last.term, last.index)),
        last_membership: StoredMembership::new(None, members),
    };
    let files = SnapshotFiles::open(Arc::new(disk.clone()), owner(node)).unwrap();
    let rows = rows::encode_all(&state);
    files.write(meta, state.version(), push_all(&rows)).unwrap();
}

/// Serves a snapshot that ends at entry `SNAPSHOT`.
struct Leader {
    entries: Vec<Record>,
    file: Bytes,
    was_read: Notify,
}

impl Leader {
    /// The leader's log equals the node's up to entry `agreed`.
    fn new(version: u32, agreed: u64) -> Arc<Self> {
        Self::with_log(history(version, agreed, NEXT), Membership::default())
    }

    fn with_log(entries: Vec<Record>, members: Membership) -> Arc<Self> {
        let disk = SimDisk::new(1);
        write_snapshot(&disk, LEADER, &entries[..SNAPSHOT as usize], members);
        let file = disk.bytes_of(&disk.list().unwrap()[0]).unwrap().into();
        Arc::new(Self {
            entries,
            file,
            was_read: Notify::new(),
        })
    }

    fn entry(&self, index: u64) -> &Record {
        &self.entries[index as usize - 1]
    }

    fn piece(&self, place: Place) -> read_snapshot_response::Result {
        let Place::BodyIndex(from) = place else {
            return read_snapshot_response::Result::File(peer::FilePiece {
                offset: 0,
                data: self.file.clone(),
                crc32c: crc32c::crc32c(&self.file),
                last: true,
            });
        };
        let body = |index| peer::SnapshotBody {
            index,
            payload: self.entry(index).payload.clone(),
        };
        let bodies: Vec<_> = (from.max(1)..=SNAPSHOT).take(8).map(body).collect();
        read_snapshot_response::Result::Bodies(peer::BodyPiece {
            crc32c: crc_of(&bodies),
            next_index: bodies.last().map_or(from, |last| last.index + 1),
            last: bodies.is_empty(),
            bodies,
        })
    }
}

impl Transport for Leader {
    fn call(
        &self,
        _: NodeId,
        request: PeerRequest,
        _: Duration,
    ) -> BoxFuture<'static, Result<PeerResponse, TransportError>> {
        let header = PeerHeader::new(&config(LEADER)).to(NODE);
        let response = match request {
            PeerRequest::OpenSnapshot(_) => {
                let opened = peer::OpenedSnapshot {
                    last_log_id: Some(codec::id_to_peer(log_id(2, SNAPSHOT))),
                    ..Default::default()
                };
                let result = Some(open_snapshot_response::Result::Opened(opened));
                PeerResponse::OpenSnapshot(peer::OpenSnapshotResponse { header, result })
            }
            PeerRequest::ReadSnapshot(read) => {
                self.was_read.notify_one();
                let result = read.place.map(|place| self.piece(place));
                PeerResponse::ReadSnapshot(peer::ReadSnapshotResponse { header, result })
            }
            _ => PeerResponse::CloseSnapshot(peer::CloseSnapshotResponse { header }),
        };
        Box::pin(std::future::ready(Ok(response)))
    }
}

#[derive(Clone)]
struct Disks {
    log: SimDisk,
    snapshots: SimDisk,
    checkpoint: MemoryCheckpoint,
}

impl Disks {
    /// The disks of a node whose log ends at `last`. Its entries after `APPLIED` were never committed.
    fn of_lagging_node(version: u32, last: u64) -> Self {
        Self::with_log(history(version, last, last))
    }

    fn with_log(mut entries: Vec<Record>) -> Self {
        let log = SimDisk::new(1);
        let disks = Self {
            checkpoint: MemoryCheckpoint::on(&log),
            snapshots: SimDisk::new(2),
            log,
        };
        let in_log = entries.split_off(PURGED as usize);
        write_snapshot(&disks.snapshots, NODE, &entries, Membership::default());
        let mut node = Node::start(&disks);
        let mut bodies = node.log.body_writer().unwrap();
        for record in &entries[4..] {
            bodies.push(record.index, &record.payload).unwrap();
        }
        bodies.finish().unwrap();
        node.log.append(in_log, Box::new(|done| done.unwrap()));
        while node.writer.run_once() {}
        node.apply_upto(CHECKPOINT);
        node.checkpointer.run_once(false);
        drop(node);
        disks.crash(Some(1));
        disks
    }

    fn fork(&self) -> Self {
        let log = self.log.fork();
        Self {
            checkpoint: self.checkpoint.fork(&log),
            snapshots: self.snapshots.fork(),
            log,
        }
    }

    /// Cuts the power. Without a seed only the process dies.
    fn crash(&self, seed: Option<u64>) {
        let Some(seed) = seed else {
            self.log.kill();
            self.snapshots.kill();
            return;
        };
        self.log.crash(seed);
        self.snapshots.crash(seed);
        self.checkpoint.crash(seed);
    }
}

impl CheckpointOpener for Disks {
    fn open(&mut self) -> Result<Box<dyn CheckpointStore>, CheckpointError> {
        Ok(Box::new(self.checkpoint.clone()))
    }

    fn set_aside(&mut self) -> io::Result<String> {
        Err(io::Error::other("no crash may break the checkpoint"))
    }
}

struct NoSink;

impl AppliedSink for NoSink {
    fn applied(&self, _: &State, _: AppliedEntry<'_>) {}
    fn replaced(&self, _: &State, _: Replaced) {}
    fn polls(&self) -> bool {
        false
    }
}

/// The parts of a replica that write to its disks. The test does Raft's work, and that of their threads.
struct Node {
    log: Log,
    writer: LogWriter,
    files: Arc<SnapshotFiles>,
    shared: Arc<ReplicaState>,
    checkpointer: Checkpointer,
}

impl Node {
    fn start(disks: &Disks) -> Self {
        drop(identity::open_as(&disks.log, owner(NODE), 1, STATE_VERSION).unwrap());
        let log_config = LogConfig {
            segment_bytes: 8 << 10,
            cache_bytes: 0,
            ..LogConfig::new(CLUSTER, NODE.0)
        };
        let (log, writer, _) = Log::open(Arc::new(disks.log.clone()), log_config).unwrap();
        let files = SnapshotFiles::open(Arc::new(disks.snapshots.clone()), owner(NODE));
        let (files, mut opener) = (Arc::new(files.unwrap()), disks.clone());
        let restored = restore(&mut opener, &files, &log).unwrap();
        let last = restored.meta.last_log_id;
        let mut applied = AppliedState::new(restored.state, last, restored.meta.last_membership);
        applied.replaced = restored.rewrite;
        let now = Arc::new(|| Duration::ZERO);
        let shared = Arc::new(ReplicaState::new(
            NODE,
            now,
            Arc::new(NoSink),
            applied,
            crate::state::pages::PageCache::empty(),
            None,
        ));
        let stored = Stored {
            store: restored.checkpoint,
            opener: Box::new(opener),
            last_index: last.map(|id| id.index).filter(|_| !restored.rewrite),
        };
        let checkpointer = Checkpointer::new(
            shared.clone(),
            log.clone(),
            stored,
            files.clone(),
            Readers::default(),
            tokio::sync::mpsc::channel(1).0,
            config(NODE),
        );
        let node = Self {
            log,
            writer,
            files,
            shared,
            checkpointer,
        };
        node.apply_upto(APPLIED);
        node
    }

    fn applied(&self) -> u64 {
        self.shared.lock().state.applied_index()
    }

    /// Applies the entries up to `last`, as far as the log has them.
    fn apply_upto(&self, last: u64) {
        for index in self.applied() + 1..=last {
            let Ok(Some(record)) = self.log.read(index) else {
                return;
            };
            self.shared.apply(codec::entry_of(record).unwrap()).unwrap();
        }
    }

    fn fetcher(&self, leader: &Arc<Leader>) -> Fetcher {
        Fetcher {
            peer_header: PeerHeader::new(&config(NODE)),
            transport: leader.clone(),
            log: self.log.clone(),
            snapshot_files: self.files.clone(),
            holds: Arc::default(),
            counts: Arc::default(),
            progress: Arc::default(),
            stop: Arc::default(),
            free_bytes_min: Arc::default(),
            is_leader_stalled: Arc::default(),
            rate: u64::MAX,
        }
    }

    /// Fetches and installs the leader's snapshot. Returns whether it fetched the bodies that the node had, too.
    async fn catch_up(&mut self, leader: &Arc<Leader>) -> Result<bool, FetchError> {
        let fetcher = self.fetcher(leader);
        assert_eq!(self.applied(), APPLIED);
        let fetched = fetcher.fetch::<NodeRuntime>(LEADER, SNAPSHOT, Some(APPLIED));
        let stored = fetched.await?;
        let (shared, files) = (self.shared.clone(), self.files.clone());
        let mut machine =
            Machine::<NodeRuntime>::new(shared, files, self.log.clone(), Arc::default());
        let meta = stored.meta().clone();
        machine.install_snapshot(&meta, Arc::new(stored)).await?;
        self.go_on(leader);
        let received = fetcher.counts.bytes_received.load(Ordering::Relaxed);
        let all = leader.entries[..SNAPSHOT as usize].iter();
        Ok(received >= all.map(|record| record.payload.len() as u64).sum::<u64>())
    }

    /// What follows an install: the purge becomes durable, an entry arrives, the checkpoint is written, and dead files are freed.
    fn go_on(&mut self, leader: &Leader) {
        self.checkpointer.run_once(false);
        while self.writer.run_once() {}
        if self.log.term_of(NEXT).is_none() {
            let next = leader.entry(NEXT).clone();
            self.log.append(vec![next], Box::new(|_| {}));
        }
        while self.writer.run_once() {}
        self.checkpointer.run_once(false);
        self.apply_upto(NEXT);
        self.checkpointer.run_once(false);
    }

    /// Asserts that each live message has the leader's bytes.
    fn check(&self, leader: &Leader) {
        let mut messages = 0;
        let mut compare = |run: LiveRun| {
            let index = run.body.position.index;
            let read = self.log.read_body(index).unwrap();
            assert_eq!(read, leader.entry(index).payload, "entry {index}");
            messages += run.count;
        };
        let applied = self.shared.lock();
        let rest = applied
            .state
            .survey(SurveyCursor::default(), usize::MAX, &mut compare);
        assert!(rest.is_none() && messages > 130, "{messages} messages");
    }
}
