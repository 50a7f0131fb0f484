//! Tracks which peers wait for a commit: for an answer, a delivery, a read, or a long poll.
//!
//! The leader tells such a peer of a commit at once, and the others a moment later (see `batching`).

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll};

use futures::task::AtomicWaker;
use ticketrail_core::{Event, NodeId};
use ticketrail_proto::stored::Origin;

/// The commits that the peers wait for.
#[derive(Default)]
pub(crate) struct Commits(Mutex<State>);

#[derive(Default)]
struct State {
    peers: BTreeMap<NodeId, Peer>,
    /// The index of the newest entry that may wake a long poll.
    ready: u64,
}

#[derive(Default)]
struct Peer {
    waited: Arc<AwaitedCommit>,
    /// Whether the peer has a client in a long poll, according to its latest report.
    polls: bool,
}

/// The highest log index whose commit a caller on one peer is waiting for.
#[derive(Default)]
pub(crate) struct AwaitedCommit {
    upto: AtomicU64,
    /// Wakes the single stream of appends to that peer.
    stream: AtomicWaker,
}

impl Peer {
    fn up_to(&self, index: u64) {
        if self.waited.upto.fetch_max(index, Ordering::AcqRel) < index {
            self.waited.stream.wake();
        }
    }
}

impl AwaitedCommit {
    /// Ready once the peer waits for a commit beyond `told`, the highest commit index that it has been sent.
    pub(crate) fn poll_beyond(&self, told: u64, context: &Context<'_>) -> Poll<()> {
        self.stream.register(context.waker());
        match self.upto.load(Ordering::Acquire) > told {
            true => Poll::Ready(()),
            false => Poll::Pending,
        }
    }
}

impl Commits {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no panic under this lock")
    }

    /// Records that an entry was applied here, so that the peers that wait for it are notified soon.
    pub(crate) fn applied(&self, index: u64, origins: &[Option<Origin>], events: &[Event]) {
        let mut state = self.lock();
        let mut last = None;
        let waiting = origins.iter().flatten().map(|origin| origin.node);
        for node in waiting.chain(events.iter().filter_map(owner)) {
            if last != Some(node) {
                state.peers.entry(node).or_default().up_to(index);
                last = Some(node);
            }
        }
        if events.iter().any(wakes_polls) {
            state.ready = index;
            let polling = state.peers.values().filter(|peer| peer.polls);
            polling.for_each(|peer| peer.up_to(index));
        }
    }

    /// Records that a read on a peer waits for the commits up to `index`.
    pub(crate) fn read(&self, node: NodeId, index: u64) {
        self.lock().peers.entry(node).or_default().up_to(index);
    }

    /// Records whether a peer has a client in a long poll.
    pub(crate) fn polls(&self, node: NodeId, polls: bool) {
        let mut state = self.lock();
        let ready = state.ready;
        let peer = state.peers.entry(node).or_default();
        let begins = polls && !peer.polls;
        peer.polls = polls;
        if begins {
            // The poll may have begun before the entry `ready`, although the peer reports it only now.
            peer.up_to(ready);
        }
    }

    /// Returns the last entry that a peer waits for.
    pub(crate) fn waited(&self, node: NodeId) -> Arc<AwaitedCommit> {
        Arc::clone(&self.lock().peers.entry(node).or_default().waited)
    }
}

/// The node that an event concerns; `None` if it may concern any node, or if no node waits for it.
fn owner(event: &Event) -> Option<NodeId> {
    match event {
        Event::Delivered { owner, .. }
        | Event::LeasesLost { owner, .. }
        | Event::CancelRequested { owner, .. }
        | Event::SessionEnded { owner, .. } => Some(owner.node),
        Event::SessionMoved { from, .. } => Some(from.node),
        Event::Ready { .. }
        | Event::GivenUp { .. }
        | Event::PositionMoved { .. }
        | Event::RemovedUnused { .. }
        | Event::QueueDeleted { .. } => None,
    }
}

/// Whether the event may concern a long poll on any node.
fn wakes_polls(event: &Event) -> bool {
    matches!(event, Event::Ready { .. } | Event::QueueDeleted { .. })
}
