//! openraft's type parameters, chosen once. Only the runtime stays generic, so that the simulator can supply its own.

use std::cmp::Ordering;
use std::fmt;
use std::marker::PhantomData;
use std::sync::Arc;

use bytes::Bytes;
use openraft::raft::responder;
use openraft::vote::leader_id_std;
use openraft::{AsyncRuntime, EntryPayload, OptionalSend, RaftTypeConfig};
use ticketrail_core::Outcome;
use tokio::sync::oneshot;

/// The type configuration on runtime `R`.
pub(crate) struct Types<R>(PhantomData<fn() -> R>);

/// Identifies an elected leader by its term alone, since a term has at most one leader.
pub(crate) type CommittedLeaderId = leader_id_std::CommittedLeaderId<u64>;
/// Term and candidate.
pub(crate) type LeaderId = leader_id_std::LeaderId<u64, u64>;
/// Name of a log entry.
pub(crate) type LogId = openraft::LogId<CommittedLeaderId>;
pub(crate) type Vote = openraft::Vote<LeaderId>;
/// Who belongs to the cluster.
pub(crate) type Membership = openraft::Membership<u64, PeerAddress>;
/// A membership, with the id of the log entry that set it.
pub(crate) type StoredMembership = openraft::StoredMembership<CommittedLeaderId, Membership>;
/// An entry of the log.
pub(crate) type Entry = openraft::Entry<CommittedLeaderId, EntryPayload<Payload, Membership>>;
/// What a snapshot covers.
pub(crate) type SnapshotMeta = openraft::SnapshotMeta<CommittedLeaderId, Membership>;

#[must_use]
pub(crate) fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(CommittedLeaderId::new(term), index)
}

#[must_use]
pub(crate) fn term_of(id: &LogId) -> u64 {
    *id.leader_id
}

/// An encoded `ticketrail.store.v1.Entry`: encoded once by the proposer, and the same bytes in the
/// log of every node, on the wire and in apply.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Payload(pub Bytes);

impl fmt::Debug for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.0.len())
    }
}

impl fmt::Display for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// What apply answers to the proposer of an entry.
#[derive(Clone, Debug, Default)]
pub(crate) struct Answer {
    /// One outcome per command. Empty for blank entries and membership entries.
    pub outcomes: Arc<[Outcome]>,
}

/// Where a node listens.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerAddress {
    /// The address that other nodes connect to.
    pub peer: String,
    /// The address that clients connect to.
    pub client: String,
}

/// Receives the result of a write. Unlike openraft's own, it can be asked whether that has happened.
pub(crate) struct Responder<T> {
    answer: oneshot::Sender<T>,
    unanswered: Arc<()>,
}

impl<T> Responder<T> {
    pub(crate) fn new() -> (Self, oneshot::Receiver<T>) {
        let (answer, receiver) = oneshot::channel();
        let unanswered = Arc::new(());
        (Self { answer, unanswered }, receiver)
    }

    /// A check that outlives the responder.
    pub(crate) fn is_unanswered(&self) -> impl Fn() -> bool + use<T> {
        let unanswered = Arc::downgrade(&self.unanswered);
        move || unanswered.strong_count() > 0
    }
}

impl<C: RaftTypeConfig, T: OptionalSend + 'static> responder::Responder<C, T> for Responder<T> {
    fn on_complete(self, result: T) {
        // The proposer may have stopped waiting.
        let _ = self.answer.send(result);
    }
}

impl<R: AsyncRuntime> RaftTypeConfig for Types<R> {
    type D = Payload;
    type R = Answer;
    type NodeId = u64;
    type Node = PeerAddress;
    type Term = u64;
    type LeaderId = LeaderId;
    type Vote = Vote;
    type Membership = Membership;
    type MembershipEdit = openraft::ChangeMembers<u64, PeerAddress>;
    type Payload = EntryPayload<Payload, Membership>;
    type Entry = Entry;
    type AsyncRuntime = R;
    type Responder<T>
        = Responder<T>
    where
        T: OptionalSend + 'static;
    type Batch<T>
        = openraft::impls::InlineBatch<T>
    where
        T: OptionalSend + 'static;
    type ErrorSource = openraft::AnyError;
}

// These traits are implemented by hand, because deriving them would require them of `R` too.
impl<R> fmt::Debug for Types<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Types")
    }
}

impl<R> Clone for Types<R> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<R> Copy for Types<R> {}

impl<R> Default for Types<R> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<R> PartialEq for Types<R> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<R> Eq for Types<R> {}

impl<R> PartialOrd for Types<R> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<R> Ord for Types<R> {
    fn cmp(&self, _: &Self) -> Ordering {
        Ordering::Equal
    }
}

/// A state digest at a position in the log, as (log index, digest).
pub(crate) type DigestAt = (u64, u64);
