//! The applied state of a replica and everything that waits for it or follows from it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use openraft::EntryPayload;
use ticketrail_core::{
    Command, Entry as CoreEntry, Event, NodeId, Outcome, STATE_VERSION, State, Traced,
};
use ticketrail_proto::stored::{self, Origin};
use ticketrail_storage::checkpoint::Changes;
use ticketrail_storage::disk::is_shortage;
use ticketrail_storage::{Log, StorageError};
use tokio::sync::{oneshot, watch};

use super::commit_notices::Commits;
use super::disk_space::DiskSpace;
use super::divergence::{Digests, Diverged};
use super::figures::Counts;
use super::offloaded::{Offload, Offloaded};
use super::pages::PageCache;
use super::pins::Pins;
use super::read_confirmation::Answered;
use super::rows;
use crate::runtime::watched::Watched;
use crate::status::Leadership;
use crate::types::{Answer, Entry, LogId, StoredMembership, term_of};

const CUT_OFF: &str = "the archive was turned off while this node lacked messages that only the archive had; replace it by a new node";

/// Is notified of every applied entry, in log order, on every node. Its methods are called with the state locked: they must
/// be short, must not block, and must not call back into the replica, except for [`crate::Replica::pin`].
pub trait AppliedSink: Send + Sync + 'static {
    /// Called before an entry is applied, with the origins of its commands. Returns whoever must see the states between them.
    fn observer(&self, _origins: &[Option<Origin>]) -> Option<Observer> {
        None
    }

    /// Called after each entry is applied, with the resulting state.
    fn applied(&self, state: &State, applied: AppliedEntry<'_>);

    /// A snapshot replaced the state. The entries in between were never applied here, so their effects show only in the state.
    fn replaced(&self, state: &State, replaced: Replaced);

    /// Whether a client on this node waits for messages to become ready. If so, the leader reports its commits at once.
    fn polls(&self) -> bool;
}

/// Sees the state before the command at each place of an entry, and after the last one: see [`State::apply_observed`].
pub type Observer = Box<dyn FnMut(u32, &State)>;

/// The last entry of a snapshot that has replaced the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replaced {
    /// Index of the last entry in it.
    pub index: u64,
    /// The term of the snapshot's last entry. The snapshot contains no command that was handed to a leader of a later term.
    pub term: u64,
}

/// An entry that was applied. A leader's first entry and a change of members hold nothing for the
/// state: for them all the slices are empty.
#[derive(Debug)]
pub struct AppliedEntry<'a> {
    /// The entry's log index.
    pub index: u64,
    /// Term of the leader that made it.
    pub term: u64,
    /// Its encoded `store.v1.Entry`: message bodies are slices of it.
    pub payload: &'a Bytes,
    /// The messages of its publishes.
    pub bodies: stored::Bodies,
    /// The commands.
    pub entry: &'a CoreEntry,
    /// For each command, the caller that waits for its outcome, if any.
    pub origins: &'a [Option<Origin>],
    /// For each command, the answer.
    pub outcomes: &'a [Outcome],
    /// The side effects of the entry.
    pub events: &'a [Event],
    /// What happened to messages, for operators. Replicas do not compare it.
    pub trace: &'a [Traced],
    /// Whether the entry was in this node's log before this process started.
    pub replaying: bool,
}

/// Reads the node's monotonic clock: the time since an arbitrary moment before the replica started.
pub(crate) type Clock = Arc<dyn Fn() -> Duration + Send + Sync>;

/// Durably records that this node's state is wrong.
pub(crate) type OnDivergence = Box<dyn Fn() -> io::Result<()> + Send + Sync>;

/// Durably records a state machine version, so that programs which do not know that version refuse to start from this disk.
pub(crate) type OnVersion = Box<dyn Fn(u32) -> Result<(), StorageError> + Send + Sync>;

/// What the state machine, the checkpoint and the handles share.
pub(crate) struct ReplicaState {
    pub(crate) node_id: NodeId,
    pub(crate) now: Clock,
    pub(crate) failure: watch::Sender<Option<String>>,
    pub(crate) leadership: Watched<Leadership>,
    pub(crate) counts: Counts,
    pub(crate) disk_space: DiskSpace,
    pub(crate) commits: Commits,
    pub(crate) answered: Answered,
    pub(crate) pins: Arc<Pins>,
    pub(crate) offloaded: Arc<Offloaded>,
    pub(crate) pages: Arc<PageCache>,
    applied: Mutex<AppliedState>,
    pub(crate) digests: Digests,
    pub(crate) on_divergence: OnceLock<OnDivergence>,
    pub(crate) on_version: OnceLock<OnVersion>,
    pub(crate) planted_divergence: Option<u64>,
    leader_contact: Mutex<Option<Duration>>,
    muted: Mutex<Vec<(NodeId, u64)>>,
    sink: Arc<dyn AppliedSink>,
    replay_upto: Option<u64>,
}

/// The core's state, and how far the log is applied to it.
pub(crate) struct AppliedState {
    pub(crate) state: State,
    pub(crate) last: Option<LogId>,
    pub(crate) membership: StoredMembership,
    /// Payload bytes applied since the start.
    pub(crate) bytes: u64,
    /// The state came from a snapshot: the checkpoint must be written anew as a whole.
    pub(crate) replaced: bool,
    /// The rows of an installed snapshot, until the checkpoint takes them. Encoding them again would lock the state for long.
    snapshot_rows: Option<Changes>,
    /// How many snapshots have been installed since the start.
    pub(crate) installs: u64,
    waiters: BTreeMap<(u64, u64), oneshot::Sender<()>>,
    waiters_made: u64,
}

impl AppliedState {
    pub(crate) fn new(state: State, last: Option<LogId>, membership: StoredMembership) -> Self {
        Self {
            state,
            last,
            membership,
            bytes: 0,
            replaced: false,
            snapshot_rows: None,
            installs: 0,
            waiters: BTreeMap::new(),
            waiters_made: 0,
        }
    }

    /// Returns all rows if the checkpoint must be rewritten. The rows may lack changes that have not been drained from the state yet.
    pub(crate) fn take_all_rows(&mut self) -> Option<Changes> {
        if !std::mem::take(&mut self.replaced) {
            return None;
        }
        self.snapshot_rows.take().or_else(|| {
            self.state.drain_changes(|_, _| {});
            Some(rows::as_changes(rows::encode_all(&self.state)))
        })
    }

    fn wake(&mut self, upto: u64) {
        while let Some(waiter) = self.waiters.first_entry() {
            if waiter.key().0 > upto {
                return;
            }
            // An error means that nobody waits any more.
            let _ = waiter.remove().send(());
        }
    }
}

impl ReplicaState {
    pub(crate) fn new(
        node_id: NodeId,
        now: Clock,
        sink: Arc<dyn AppliedSink>,
        mut applied: AppliedState,
        pages: Arc<PageCache>,
        replay_upto: Option<u64>,
    ) -> Self {
        applied.state.read_pages_from(&(pages.clone() as _));
        Self {
            node_id,
            now,
            failure: watch::Sender::new(None),
            leadership: Watched::new(Leadership::default()),
            counts: Counts::default(),
            disk_space: DiskSpace::default(),
            commits: Commits::default(),
            answered: Answered::default(),
            pins: Arc::default(),
            offloaded: Arc::default(),
            pages,
            applied: Mutex::new(applied),
            digests: Digests::default(),
            on_divergence: OnceLock::new(),
            on_version: OnceLock::new(),
            planted_divergence: None,
            muted: Mutex::default(),
            leader_contact: Mutex::new(None),
            sink,
            replay_upto,
        }
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, AppliedState> {
        self.applied
            .lock()
            .expect("apply is total: it does not panic")
    }

    /// Applies a committed entry. An error is permanent and the node must stop, unless it is a shortage: then nothing was done.
    pub(crate) fn apply(&self, entry: Entry) -> io::Result<Answer> {
        let applied = match entry.payload {
            EntryPayload::Normal(payload) => self.apply_commands(entry.log_id, &payload.0),
            EntryPayload::Blank => {
                self.apply_nothing(entry.log_id, None);
                Ok(Answer::default())
            }
            EntryPayload::Membership(membership) => {
                let stored = StoredMembership::new(Some(entry.log_id), membership);
                self.apply_nothing(entry.log_id, Some(stored));
                Ok(Answer::default())
            }
        };
        applied.map_err(|reason| {
            let reason = format!("entry {} cannot be applied: {reason}", entry.log_id.index);
            if !is_shortage(&reason) {
                self.fail(&reason);
            }
            io::Error::other(reason)
        })
    }

    fn apply_commands(&self, id: LogId, payload: &Bytes) -> Result<Answer, String> {
        let mut decoded =
            stored::decode_entry(payload.clone()).map_err(|error| error.to_string())?;
        self.note_version(&decoded.entry)?;
        let mut applied = self.lock();
        if self.planted_divergence == Some(id.index) {
            let stamp = &mut decoded.entry.stamps.wall_now;
            // Move the timestamp past the state's clock, since an earlier one would be ignored and cause no divergence.
            stamp.0 = applied.state.wall_now().max(*stamp).0 + 1;
        }
        let (state, entry, headers) = (&mut applied.state, &decoded.entry, &decoded.bodies);
        let result = match self.sink.observer(&decoded.origins) {
            Some(mut observer) => state.apply_observed(id.index, entry, headers, &mut observer),
            None => state.apply(id.index, entry, headers),
        };
        let result = result.map_err(|halt| halt.to_string())?;
        if self.offloaded.is_cut_off(&applied.state, id.index) {
            return Err(CUT_OFF.to_owned());
        }
        let outcomes: Arc<[Outcome]> = result.outcomes.into();
        applied.bytes += payload.len() as u64;
        self.advance(&mut applied, id);
        self.sink.applied(
            &applied.state,
            AppliedEntry {
                index: id.index,
                term: term_of(&id),
                payload,
                bodies: decoded.bodies,
                entry: &decoded.entry,
                origins: &decoded.origins,
                outcomes: &outcomes,
                events: &result.events,
                trace: &result.trace,
                replaying: self.is_replay(id.index),
            },
        );
        // Notify the peers that wait for this commit. This comes last, so that it does not delay local waiters.
        if self.leadership.borrow().is_leader {
            let (origins, events) = (&decoded.origins, &result.events);
            self.commits.applied(id.index, origins, events);
        }
        Ok(Answer { outcomes })
    }

    /// Records a raised version on disk before its entry is applied, and so before any data of that version is stored. Blocking
    /// apply is acceptable, as this happens once per version. An unknown version is left for `State::apply` to refuse.
    fn note_version(&self, entry: &CoreEntry) -> Result<(), String> {
        let raised = entry.commands.iter().filter_map(|command| match command {
            Command::SetVersion(raise) => Some(raise.version),
            _ => None,
        });
        let Some(version) = raised.max().filter(|version| *version <= STATE_VERSION) else {
            return Ok(());
        };
        tracing::info!(version, "the state machine has a new version");
        let noted = self.on_version.get().map_or(Ok(()), |note| note(version));
        noted.map_err(|error| error.to_string())
    }

    fn apply_nothing(&self, id: LogId, membership: Option<StoredMembership>) {
        let mut applied = self.lock();
        if id.index > applied.state.applied_index() {
            applied.state.skip(id.index);
        }
        if let Some(membership) = membership {
            applied.membership = membership;
        }
        self.advance(&mut applied, id);
        let nothing = CoreEntry {
            stamps: ticketrail_core::Stamps::default(),
            commands: Vec::new(),
            acts: Vec::new(),
        };
        self.sink.applied(
            &applied.state,
            AppliedEntry {
                index: id.index,
                term: term_of(&id),
                payload: &Bytes::new(),
                bodies: stored::Bodies::default(),
                entry: &nothing,
                origins: &[],
                outcomes: &[],
                events: &[],
                trace: &[],
                replaying: self.is_replay(id.index),
            },
        );
    }

    fn advance(&self, applied: &mut AppliedState, id: LogId) {
        applied.last = Some(id);
        let compared = self.digests.applied(id.index, || applied.state.digest());
        self.compared(compared);
        applied.wake(id.index);
    }

    /// Handles the result of a digest comparison: stops this node if its state differs from the majority's.
    pub(crate) fn compared(&self, compared: Result<(), Diverged>) {
        let Err(diverged) = compared else { return };
        if self.failure.borrow().is_some() {
            return;
        }
        let Diverged { index, own, agreed } = diverged;
        // Record the divergence on disk first, so that a restart does not continue from this state.
        let marked = self.on_divergence.get().map_or(Ok(()), |mark| mark());
        if let Err(error) = marked {
            tracing::error!(%error, "the divergence of this node's state could not be recorded");
        }
        self.fail(&format!(
            "DIVERGED: after entry {index} this node's state has digest {own:016x}, a majority's {agreed:016x}. The others continue; at \
             its next start this node takes its state from one of them"
        ));
    }

    /// Which archived bodies may leave the disk, according to `state`.
    pub(crate) fn offload(&self, state: &State, log: &Log) -> Option<Offload> {
        Offload::of(state, log, &self.disk_space)
            .filter(|it| it.archive.0 == self.offloaded.readable.load(Ordering::Relaxed))
    }

    /// Voters of the last applied membership.
    pub(crate) fn voters(&self) -> BTreeSet<NodeId> {
        let applied = self.lock();
        let voters = applied.membership.membership().voter_ids();
        voters.map(NodeId).collect()
    }

    fn is_replay(&self, index: u64) -> bool {
        self.replay_upto.is_some_and(|upto| index <= upto)
    }

    /// Replaces the state with a snapshot's. `go_on` runs under the same lock, and switches the log and the bodies to the
    /// snapshot.
    pub(crate) fn replace(
        &self,
        mut state: State,
        rows: Changes,
        last: Option<LogId>,
        membership: StoredMembership,
        go_on: impl FnOnce(),
    ) {
        state.read_pages_from(&(self.pages.clone() as _));
        let mut applied = self.lock();
        self.pins.break_all();
        go_on();
        let old = std::mem::replace(&mut applied.state, state);
        applied.last = last;
        applied.membership = membership;
        applied.replaced = true;
        applied.snapshot_rows = Some(rows);
        applied.installs += 1;
        self.digests.replaced();
        if let Some(last) = last {
            let replaced = Replaced {
                index: last.index,
                term: term_of(&last),
            };
            self.sink.replaced(&applied.state, replaced);
            applied.wake(last.index);
        }
        drop(applied);
        // Drop the old state only after unlocking, since freeing a large state is slow.
        drop(old);
    }

    /// Resolves once the entry is applied; an error when the replica is gone.
    pub(crate) fn wait_applied(&self, index: u64) -> oneshot::Receiver<()> {
        let (waker, waiter) = oneshot::channel();
        let mut applied = self.lock();
        if applied.last.is_some_and(|last| last.index >= index) {
            let _ = waker.send(());
        } else {
            applied.waiters_made += 1;
            let key = (index, applied.waiters_made);
            applied.waiters.insert(key, waker);
        }
        waiter
    }

    /// Records why this node must stop. Only the first reason is kept.
    pub(crate) fn fail(&self, reason: &str) {
        self.failure.send_if_modified(|failure| {
            let first = failure.is_none();
            if first {
                tracing::error!(reason, "the replica failed: this node must stop");
                *failure = Some(reason.to_owned());
            }
            first
        });
    }

    /// Whether a client on this node waits for messages to become ready.
    pub(crate) fn polls(&self) -> bool {
        self.sink.polls()
    }

    /// Records that this node has just heard from a leader.
    pub(crate) fn note_leader_contact(&self) {
        *self.contact() = Some((self.now)());
    }

    /// The followers that get no heartbeats for now, each with the term in which that holds (see `check_quorum`).
    pub(crate) fn muted(&self) -> MutexGuard<'_, Vec<(NodeId, u64)>> {
        self.muted.lock().expect("no panic under this lock")
    }

    /// How long ago this node last heard from a leader.
    pub(crate) fn since_leader_contact(&self) -> Option<Duration> {
        let at = *self.contact();
        at.map(|at| (self.now)().saturating_sub(at))
    }

    fn contact(&self) -> MutexGuard<'_, Option<Duration>> {
        self.leader_contact
            .lock()
            .expect("no panic under this lock")
    }
}
