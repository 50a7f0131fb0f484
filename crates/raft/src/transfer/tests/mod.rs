//! A leader, and a lagging node on simulated disks that fetches and installs its snapshot.

mod crash_points;
mod own_bodies;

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
use ticketrail_storage::sim::SimDisk;
use ticketrail_storage::{
    CheckpointError, CheckpointStore, Disk, Identity, Log, LogConfig, LogWriter, MemoryCheckpoint,
    Record, identity,
};
use tokio::sync::Notify;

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
