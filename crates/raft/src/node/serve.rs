//! The server half of the transport: what peers ask of this node.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use openraft::errors::RaftError;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, VoteRequest,
};
use ticketrail_core::NodeId;
use ticketrail_proto::peer::{self, read_index_response};

use super::install_snapshot::on_offer;
use super::{Engine as _, Node};
use crate::error::{PeerRefusal, ReadError};
use crate::runtime::Runtime;
use crate::transfer::too_new;
use crate::types::{Types, Vote};
use crate::wire::codec;
use crate::wire::transport::{PeerRequest, PeerResponse};

/// Answers a peer. The request is in openraft's queue after the first poll, so appends that are
/// polled in order are taken in order.
pub(crate) fn handle<R: Runtime>(
    node: Arc<Node<R>>,
    request: PeerRequest,
) -> BoxFuture<'static, Result<PeerResponse, PeerRefusal>> {
    match request {
        // Appends get their own small future: they are frequent, and the future for all other requests is large.
        PeerRequest::AppendEntries(request) => Box::pin(append(node, request)),
        request => Box::pin(handle_other(node, request)),
    }
}

async fn append<R: Runtime>(
    node: Arc<Node<R>>,
    request: peer::AppendEntriesRequest,
) -> Result<PeerResponse, PeerRefusal> {
    let sender = check_sender(&node, request.header.as_ref())?;
    let header = node.peer_header.to(sender);
    if let Err(outcome) = node.rollback.admit(sender, &request) {
        return Ok(PeerResponse::AppendEntries(peer::AppendEntriesResponse {
            header,
            outcome: outcome.into(),
            ..Default::default()
        }));
    }
    let agreed = request.agreed_digest.and_then(codec::digest_from_peer);
    let request = append_request(sender, request)?;
    let answer = node.raft.append_entries(request).await.map_err(stopped)?;
    let from_leader = !matches!(answer, Err(AppendError::HigherVote(_)));
    if let Some(agreed) = agreed.filter(|_| from_leader) {
        node.shared.compared(node.shared.digests.expect(agreed));
    }
    Ok(PeerResponse::AppendEntries(append_response(
        &node, header, answer,
    )))
}

async fn handle_other<R: Runtime>(
    node: Arc<Node<R>>,
    request: PeerRequest,
) -> Result<PeerResponse, PeerRefusal> {
    let sender = check_sender(&node, request.header())?;
    let header = node.peer_header.to(sender);
    match request {
        PeerRequest::Vote(request) => {
            let mut ask = vote_request(sender, request.vote, request.last_log_id)?;
            if !node
                .rollback
                .may_vote(ask.vote.leader_id().term, ask.last_log_id)
            {
                return Err(PeerRefusal::Unverified);
            }
            // A transfer ends the lease of whichever leader this node follows. That is safe, since no read relies on a lease.
            ask.leadership_transfer_from = request.leadership_transfer.then(|| node.metrics().vote);
            let answer = node.raft.vote(ask).await.map_err(stopped)?;
            Ok(PeerResponse::Vote(peer::VoteResponse {
                header,
                vote: Some(codec::vote_to_peer(&answer.vote)),
                granted: answer.vote_granted,
                last_log_id: answer.last_log_id.map(codec::id_to_peer),
            }))
        }
        PeerRequest::PreVote(request) => {
            let ask = vote_request(sender, request.vote, request.last_log_id)?;
            node.rollback.hear_question(sender, &request);
            let is_complete = node.rollback.is_complete(ask.last_log_id);
            let unverified = !node.rollback.is_verified();
            let answer = node.raft.pre_vote(ask).await.map_err(stopped)?;
            Ok(PeerResponse::PreVote(peer::PreVoteResponse {
                header,
                vote: Some(codec::vote_to_peer(&answer.vote)),
                granted: answer.vote_granted && is_complete,
                acknowledged: node.rollback.acknowledged.of(sender.0),
                voters: node.rollback.voters().into_iter().collect(),
                unverified,
                last_log_id: answer.last_log_id.map(codec::id_to_peer),
            }))
        }
        PeerRequest::TransferLeader(request) => {
            let from = sent_vote(sender, request.from_leader)?;
            let last = request.last_log_id.map(codec::id_from_peer);
            if !node.rollback.may_follow(from.leader_id().term) {
                return Err(PeerRefusal::Unverified);
            }
            let request = TransferLeaderRequest::new(from, request.to_node_id, last);
            match node.raft.handle_transfer_leader(request).await {
                Ok(Ok(())) => Ok(PeerResponse::TransferLeader(peer::TransferLeaderResponse {
                    header,
                })),
                Ok(Err(error)) => Err(PeerRefusal::Malformed(error.to_string())),
                Err(_) => Err(PeerRefusal::Stopped),
            }
        }
        PeerRequest::ReadIndex(_) => {
            let result = match node.leader_read_index().await {
                Ok(index) => {
                    node.shared.commits.read(sender, index);
                    read_index_response::Result::Index(index)
                }
                Err(ReadError::Stopped) => return Err(PeerRefusal::Stopped),
                Err(error) => read_index_response::Result::Refused(peer::NotProposed {
                    reason: error.to_string(),
                    ..Default::default()
                }),
            };
            Ok(PeerResponse::ReadIndex(peer::ReadIndexResponse {
                header,
                result: Some(result),
            }))
        }
        request => handle_transfer(node, sender, request).await,
    }
}

async fn handle_transfer<R: Runtime>(
    node: Arc<Node<R>>,
    sender: NodeId,
    request: PeerRequest,
) -> Result<PeerResponse, PeerRefusal> {
    let malformed = |what: &str| PeerRefusal::Malformed(format!("`{what}` is missing"));
    let header = node.peer_header.to(sender);
    let serving = &node.transfers.serving;
    match request {
        PeerRequest::OfferSnapshot(request) => {
            let vote = sent_vote(sender, request.vote)?;
            let (guard, term) = (&node.rollback, vote.leader_id().term);
            if guard.stops_if_forked(sender, term, None, &request.absences)
                || !guard.may_follow(term)
            {
                return Err(PeerRefusal::Unverified);
            }
            let wanted = request
                .last_log_id
                .ok_or_else(|| malformed("last_log_id"))?;
            let wanted = codec::id_from_peer(wanted);
            let answer = on_offer(&node, sender, vote, wanted, request.is_stalled)?;
            Ok(PeerResponse::OfferSnapshot(answer))
        }
        PeerRequest::OpenSnapshot(request) => {
            use peer::open_snapshot_response::Result::{Opened, Refused};
            let known = request.header.map_or(1, |header| header.state_version());
            let check = || match node.shared.lock().state.version() {
                version if version > known => Err(too_new(sender, known, version)),
                _ => Ok(()),
            };
            let opened = match check() {
                Ok(()) => {
                    let opened = serving
                        .open(sender, request.last_index_min, request.last_kept)
                        .await;
                    // Check again: the state's version may have been raised while the snapshot was being made.
                    opened.and_then(|opened| check().map(|()| opened))
                }
                Err(refused) => Err(refused),
            };
            let result = Some(opened.map_or_else(Refused, Opened));
            let response = peer::OpenSnapshotResponse { header, result };
            Ok(PeerResponse::OpenSnapshot(response))
        }
        PeerRequest::ReadSnapshot(request) => {
            use peer::read_snapshot_response::Result::Refused;
            let place = request.place.ok_or_else(|| malformed("place"))?;
            let read = serving.read::<R>(sender, request.snapshot_id, place);
            let result = Some(read.await.unwrap_or_else(Refused));
            if serving.must_give_way() {
                give_way(&node, sender).await;
            }
            let response = peer::ReadSnapshotResponse { header, result };
            Ok(PeerResponse::ReadSnapshot(response))
        }
        PeerRequest::CloseSnapshot(request) => {
            serving.close(sender, request.snapshot_id);
            let response = peer::CloseSnapshotResponse { header };
            Ok(PeerResponse::CloseSnapshot(response))
        }
        _ => Err(malformed("a snapshot's request")),
    }
}

/// Passes the leadership on. A stop would do that, too, but might cost the majority while a node is replaced.
async fn give_way<R: Runtime>(node: &Node<R>, reader: NodeId) {
    let (status, silence_max) = (node.status(), node.config.election_timeout);
    let able = status.members.iter().filter(|(id, member)| {
        member.voter
            && ![status.node_id, reader].contains(id)
            && member.matched_index >= status.purged_index
            && member
                .answered_ms_ago
                .is_some_and(|ms| Duration::from_millis(ms) < silence_max)
    });
    // In the order of the ids, so that several damaged nodes reach an intact one.
    if let Some((&to, _)) = able.min_by_key(|(id, _)| (**id < status.node_id, **id)) {
        tracing::warn!(%to, %reader, "this node's messages are damaged, so another one shall lead and send the snapshot");
        node.transfer_leadership(to).await;
    }
}

fn stopped<R: Runtime>(_: RaftError<Types<R>>) -> PeerRefusal {
    PeerRefusal::Stopped
}

fn check_sender<R: Runtime>(
    node: &Node<R>,
    header: Option<&peer::Header>,
) -> Result<NodeId, PeerRefusal> {
    let sender = NodeId(header.map_or(0, |header| header.sender_node_id));
    if !node.peer_header.accepts(header, sender) {
        return Err(PeerRefusal::WrongTarget {
            node_id: node.config.node_id,
        });
    }
    // Refuse only this node's own id and removed nodes. An unknown sender may be a leader, or a needed candidate, that was
    // added by entries which this node has not received yet.
    if sender == node.config.node_id || node.is_retired(sender) {
        return Err(PeerRefusal::UnknownSender { sender });
    }
    Ok(sender)
}

/// Decodes a vote, and checks that it names the sender.
fn sent_vote(sender: NodeId, vote: Option<peer::Vote>) -> Result<Vote, PeerRefusal> {
    let vote = codec::vote_from_peer(vote)
        .ok_or_else(|| PeerRefusal::Malformed("`vote` is missing".to_owned()))?;
    if vote.leader_id().voted_for != sender.0 {
        return Err(PeerRefusal::UnknownSender { sender });
    }
    Ok(vote)
}

fn vote_request<R: Runtime>(
    sender: NodeId,
    vote: Option<peer::Vote>,
    last: Option<peer::LogId>,
) -> Result<VoteRequest<Types<R>>, PeerRefusal> {
    Ok(VoteRequest::new(
        sent_vote(sender, vote)?,
        last.map(codec::id_from_peer),
    ))
}

fn append_request<R: Runtime>(
    sender: NodeId,
    request: peer::AppendEntriesRequest,
) -> Result<AppendEntriesRequest<Types<R>>, PeerRefusal> {
    let malformed = |what: &str| PeerRefusal::Malformed(what.to_owned());
    let vote = sent_vote(sender, request.vote)?;
    if !vote.is_committed() {
        return Err(malformed("`vote` is not a leader's"));
    }
    let prev_log_id = request.prev_log_id.map(codec::id_from_peer);
    let mut entries = Vec::with_capacity(request.entries.len());
    let first = prev_log_id.map_or(0, |id| id.index + 1);
    for (index, entry) in (first..).zip(request.entries) {
        let entry = codec::entry_from_peer(entry).map_err(|error| malformed(&error.to_string()))?;
        if entry.log_id.index != index {
            return Err(malformed("`entries` has a gap"));
        }
        entries.push(entry);
    }
    let leader_commit = request.leader_commit.map(codec::id_from_peer);
    Ok(AppendEntriesRequest {
        vote,
        prev_log_id,
        entries,
        leader_commit,
    })
}

fn append_response<R: Runtime>(
    node: &Node<R>,
    header: Option<peer::Header>,
    answer: AppendResult<Types<R>>,
) -> peer::AppendEntriesResponse {
    use peer::AppendOutcome as Outcome;
    let mut response = peer::AppendEntriesResponse {
        header,
        digest: node.shared.digests.newest().map(codec::digest_to_peer),
        polls: Some(node.shared.polls()),
        absences: node.rollback.absences(),
        ..Default::default()
    };
    if !matches!(answer, Err(AppendError::HigherVote(_))) {
        node.shared.note_leader_contact();
    }
    match answer {
        // openraft takes all entries of a request, or none.
        Ok(_) => response.set_outcome(Outcome::Success),
        Err(AppendError::Conflict { .. }) => response.set_outcome(Outcome::Conflict),
        Err(AppendError::HigherVote(vote)) => {
            response.set_outcome(Outcome::HigherVote);
            response.vote = Some(codec::vote_to_peer(&vote));
        }
    }
    response
}
