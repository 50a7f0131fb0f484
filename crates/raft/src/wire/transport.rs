//! The interface to the network. Each request of `ticketrail.peer.v1` is one call.

use std::time::Duration;

use futures::future::BoxFuture;
use ticketrail_core::NodeId;
use ticketrail_proto::peer;

/// What one replica asks of another.
#[derive(Clone, Debug, PartialEq)]
pub enum PeerRequest {
    /// Requests the peer's vote.
    Vote(peer::VoteRequest),
    /// Asks whether the peer would grant its vote.
    PreVote(peer::PreVoteRequest),
    /// Asks the peer to append entries. A request without entries is a heartbeat.
    AppendEntries(peer::AppendEntriesRequest),
    /// Asks the peer to become the leader.
    TransferLeader(peer::TransferLeaderRequest),
    /// Requests a read index from the leader.
    ReadIndex(peer::ReadIndexRequest),
    /// Asks the peer to fetch a snapshot from the sender, and to report its progress.
    OfferSnapshot(peer::OfferSnapshotRequest),
    /// Asks the peer to open a snapshot for reading.
    OpenSnapshot(peer::OpenSnapshotRequest),
    /// Requests a piece of an open snapshot.
    ReadSnapshot(peer::ReadSnapshotRequest),
    /// Asks the peer to close an open snapshot.
    CloseSnapshot(peer::CloseSnapshotRequest),
}

impl PeerRequest {
    /// The header, which names sender and receiver.
    #[must_use]
    pub fn header(&self) -> Option<&peer::Header> {
        match self {
            Self::Vote(request) => request.header.as_ref(),
            Self::PreVote(request) => request.header.as_ref(),
            Self::AppendEntries(request) => request.header.as_ref(),
            Self::TransferLeader(request) => request.header.as_ref(),
            Self::ReadIndex(request) => request.header.as_ref(),
            Self::OfferSnapshot(request) => request.header.as_ref(),
            Self::OpenSnapshot(request) => request.header.as_ref(),
            Self::ReadSnapshot(request) => request.header.as_ref(),
            Self::CloseSnapshot(request) => request.header.as_ref(),
        }
    }
}

/// The answer, of the same kind as its request.
#[derive(Clone, Debug, PartialEq)]
pub enum PeerResponse {
    /// To [`PeerRequest::Vote`].
    Vote(peer::VoteResponse),
    /// To [`PeerRequest::PreVote`].
    PreVote(peer::PreVoteResponse),
    /// To [`PeerRequest::AppendEntries`].
    AppendEntries(peer::AppendEntriesResponse),
    /// To [`PeerRequest::TransferLeader`].
    TransferLeader(peer::TransferLeaderResponse),
    /// To [`PeerRequest::ReadIndex`].
    ReadIndex(peer::ReadIndexResponse),
    /// To [`PeerRequest::OfferSnapshot`].
    OfferSnapshot(peer::OfferSnapshotResponse),
    /// To [`PeerRequest::OpenSnapshot`].
    OpenSnapshot(peer::OpenSnapshotResponse),
    /// To [`PeerRequest::ReadSnapshot`].
    ReadSnapshot(peer::ReadSnapshotResponse),
    /// To [`PeerRequest::CloseSnapshot`].
    CloseSnapshot(peer::CloseSnapshotResponse),
}

impl PeerResponse {
    /// The header, which names sender and receiver.
    #[must_use]
    pub fn header(&self) -> Option<&peer::Header> {
        match self {
            Self::Vote(response) => response.header.as_ref(),
            Self::PreVote(response) => response.header.as_ref(),
            Self::AppendEntries(response) => response.header.as_ref(),
            Self::TransferLeader(response) => response.header.as_ref(),
            Self::ReadIndex(response) => response.header.as_ref(),
            Self::OfferSnapshot(response) => response.header.as_ref(),
            Self::OpenSnapshot(response) => response.header.as_ref(),
            Self::ReadSnapshot(response) => response.header.as_ref(),
            Self::CloseSnapshot(response) => response.header.as_ref(),
        }
    }
}

/// Carries a request to another node and its answer back.
///
/// Calls are pipelined: many run at once to the same target. A transport keeps the order of
/// AppendEntries to one target as the calls were made (the message is handed over before the
/// returned future is first polled, or at its first poll). Nothing breaks when it does not: the
/// receiver refuses what does not follow its log, and the leader sends again.
pub trait Transport: Send + Sync + 'static {
    /// Sends `request` to `target` and waits for the answer. The caller ends its wait after `timeout`; a transport may do so, too.
    fn call(
        &self,
        target: NodeId,
        request: PeerRequest,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<PeerResponse, TransportError>>;
}

/// Why a call brought no answer. Whether the request arrived is not known.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TransportError {
    /// There is no connection to the peer. The caller should pause before retrying.
    #[error("node {target} cannot be reached: {reason}")]
    Unreachable {
        /// The node.
        target: NodeId,
        /// The text of the network error.
        reason: String,
    },
    /// No answer in time.
    #[error("node {target} did not answer in time")]
    TimedOut {
        /// The node.
        target: NodeId,
    },
    /// The peer refused the request, or sent an invalid response.
    #[error("node {target} refused: {reason}")]
    Refused {
        /// The node.
        target: NodeId,
        /// The peer's reason for refusing, or what is wrong with its response.
        reason: String,
    },
}
