//! openraft's client side of the network over [`Transport`].

use std::future::Future;
use std::io;
use std::marker::PhantomData;
use std::sync::Arc;
use std::time::Duration;

use futures::{Stream, StreamExt, stream};
use openraft::OptionalSend;
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::v2::RaftNetworkV2;
use openraft::network::{RPCOption, RPCTypes, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use ticketrail_core::NodeId;
use ticketrail_proto::peer;

use super::append_stream::Appending;
use super::batching::{Batcher, end_of};
use crate::rollback::RollbackGuard;
use crate::runtime::Runtime;
use crate::state::applied::ReplicaState;
use crate::state_machine::{FileSnapshot, SnapshotFile};
use crate::transfer::Offering;
use crate::types::{LogId, PeerAddress, Types, Vote};
use crate::wire::codec;
use crate::wire::header::PeerHeader;
use crate::wire::transport::{PeerRequest, PeerResponse, Transport, TransportError};

pub(crate) type Failure<R> = RPCError<Types<R>>;
type Appended<'s, R> = BoxStream<'s, Result<AppendResult<Types<R>>, Failure<R>>>;

/// Makes a client per peer and purpose; all share the one transport.
pub(crate) struct Network<R> {
    pub(crate) append_timeout: Duration,
    pub(crate) rollback: Arc<RollbackGuard>,
    pub(crate) offering: Arc<Offering>,
    pub(crate) runtime: PhantomData<fn() -> R>,
}

impl<R: Runtime> RaftNetworkFactory<Types<R>> for Network<R> {
    type Network = PeerClient<R>;

    async fn new_client(&mut self, target: u64, _: &PeerAddress) -> PeerClient<R> {
        PeerClient {
            target: NodeId(target),
            link: PeerLink {
                peer_header: self.offering.peer_header.clone(),
                transport: self.offering.transport.clone(),
                shared: self.offering.shared.clone(),
                rollback: self.rollback.clone(),
                append_timeout: self.append_timeout,
            },
            offering: self.offering.clone(),
            sends_heartbeats: false,
            runtime: PhantomData,
        }
    }

    async fn new_heartbeat_client(&mut self, target: u64, address: &PeerAddress) -> PeerClient<R> {
        PeerClient {
            sends_heartbeats: true,
            ..self.new_client(target, address).await
        }
    }
}

/// Speaks to one peer.
pub(crate) struct PeerClient<R> {
    target: NodeId,
    link: PeerLink,
    offering: Arc<Offering>,
    sends_heartbeats: bool,
    runtime: PhantomData<fn() -> R>,
}

/// What a call to a peer needs. It is separate from the client, which openraft borrows for a whole stream.
#[derive(Clone)]
struct PeerLink {
    peer_header: PeerHeader,
    transport: Arc<dyn Transport>,
    shared: Arc<ReplicaState>,
    rollback: Arc<RollbackGuard>,
    append_timeout: Duration,
}

impl PeerLink {
    async fn call<R: Runtime>(
        &self,
        target: NodeId,
        kind: RPCTypes,
        request: PeerRequest,
        timeout: Duration,
    ) -> Result<PeerResponse, Failure<R>> {
        let call = self.transport.call(target, request, timeout);
        let response = match R::timeout(timeout, call).await {
            Ok(result) => result,
            Err(_) => Err(TransportError::TimedOut { target }),
        };
        let response = response.map_err(|error| match error {
            TransportError::TimedOut { .. } => RPCError::Timeout(Timeout {
                action: kind,
                id: self.peer_header.node_id.0,
                target: target.0,
                timeout,
            }),
            error => RPCError::Unreachable(Unreachable::new(&error)),
        })?;
        if !self.peer_header.accepts(response.header(), target) {
            return Err(invalid_answer("an answer from somebody else"));
        }
        Ok(response)
    }

    /// Compares the newest state digest that a member reported with this node's own.
    fn compare(&self, member: NodeId, digest: Option<peer::Digest>) {
        let Some(digest) = digest.and_then(codec::digest_from_peer) else {
            return;
        };
        let (shared, this_node) = (&self.shared, self.peer_header.node_id);
        let voters = || shared.voters();
        shared.compared(shared.digests.heard(member, digest, this_node, voters));
    }

    fn append<R: Runtime>(
        &self,
        target: NodeId,
        request: AppendEntriesRequest<Types<R>>,
    ) -> impl Future<Output = Result<AppendResult<Types<R>>, Failure<R>>> + Send + use<R> {
        let link = self.clone();
        let follower = (target, request.vote.leader_id().term);
        let is_muted = request.entries.is_empty() && self.shared.muted().contains(&follower);
        let (prev, last) = (request.prev_log_id, end_of(&request));
        let mut request = peer::AppendEntriesRequest {
            header: self.peer_header.to(target),
            vote: Some(codec::vote_to_peer(&request.vote)),
            prev_log_id: request.prev_log_id.map(codec::id_to_peer),
            entries: request
                .entries
                .into_iter()
                .map(codec::entry_to_peer)
                .collect(),
            leader_commit: request.leader_commit.map(codec::id_to_peer),
            digest: self.shared.digests.newest().map(codec::digest_to_peer),
            agreed_digest: self.shared.digests.agreed().map(codec::digest_to_peer),
            ..Default::default()
        };
        let asked = self.rollback.complete(target, &mut request);
        let request = PeerRequest::AppendEntries(request);
        async move {
            if is_muted {
                return Err(unreachable("this leader has no majority"));
            }
            let timeout = link.append_timeout;
            let kind = RPCTypes::AppendEntries;
            let sent = link.shared.answered.now();
            match link.call::<R>(target, kind, request, timeout).await? {
                PeerResponse::AppendEntries(response) => {
                    if !link.rollback.takes_part(asked, &response) {
                        return Err(unverified());
                    }
                    link.compare(target, response.digest);
                    // A peer of an earlier release does not report long polls, so assume that it has some.
                    let polls = response.polls.unwrap_or(true);
                    link.shared.commits.polls(target, polls);
                    if response.outcome() != peer::AppendOutcome::HigherVote {
                        link.shared.answered.note(target, sent);
                    }
                    append_result(response, prev, last)
                }
                _ => Err(invalid_answer("an answer of another kind")),
            }
        }
    }
}

fn invalid_answer<R: Runtime>(what: &str) -> Failure<R> {
    let error = io::Error::new(io::ErrorKind::InvalidData, what);
    RPCError::Network(NetworkError::new(&error))
}

/// An error after which openraft backs off before the next call.
fn unreachable<R: Runtime>(why: &str) -> Failure<R> {
    RPCError::Unreachable(Unreachable::new(&io::Error::other(why)))
}

fn unverified<R: Runtime>() -> Failure<R> {
    unreachable("a disk is not verified")
}

/// Decodes the answer to an append of the entries after `prev`, up to `last`.
fn append_result<R: Runtime>(
    response: peer::AppendEntriesResponse,
    prev: Option<LogId>,
    last: Option<LogId>,
) -> Result<AppendResult<Types<R>>, Failure<R>> {
    use peer::AppendOutcome as Outcome;
    match response.outcome() {
        Outcome::Success => Ok(Ok(last)),
        Outcome::PartialSuccess => Ok(Ok(response.matched.map(codec::id_from_peer))),
        Outcome::Conflict => prev
            .map(|log_id| Err(AppendError::Conflict { log_id, hint: None }))
            .ok_or_else(|| invalid_answer("a conflict before the first entry")),
        Outcome::HigherVote => codec::vote_from_peer(response.vote)
            .map(|vote| Err(AppendError::HigherVote(vote)))
            .ok_or_else(|| invalid_answer("a higher vote is missing")),
        Outcome::Unverified | Outcome::OldDisk => Err(unverified()),
        Outcome::Unspecified => Err(invalid_answer("an append without outcome")),
    }
}

impl<R: Runtime> PeerClient<R> {
    async fn call(
        &self,
        kind: RPCTypes,
        request: PeerRequest,
        option: &RPCOption,
    ) -> Result<PeerResponse, Failure<R>> {
        self.link
            .call::<R>(self.target, kind, request, option.soft_ttl())
            .await
    }
}

fn vote_response<R: Runtime>(
    vote: Option<peer::Vote>,
    last: Option<peer::LogId>,
    granted: bool,
) -> Result<VoteResponse<Types<R>>, Failure<R>> {
    let vote = codec::vote_from_peer(vote).ok_or_else(|| invalid_answer("a vote is missing"))?;
    Ok(VoteResponse::new(
        vote,
        last.map(codec::id_from_peer),
        granted,
    ))
}

impl<R: Runtime> RaftNetworkV2<Types<R>> for PeerClient<R> {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types<R>>,
        _: RPCOption,
    ) -> Result<AppendResult<Types<R>>, Failure<R>> {
        self.link.append(self.target, request).await
    }

    /// Sends many appends at a time, which are answered in order (see `append_stream`).
    ///
    /// Only the first append of a stream may report a conflict. A later conflict means that an append overtook its predecessor
    /// on the network. openraft would take a success followed by a conflict for a log that shrank, and its debug builds would
    /// panic.
    fn stream_append<'s, S>(
        &'s mut self,
        mut input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<Appended<'s, R>, Failure<R>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types<R>>> + OptionalSend + Unpin + 'static,
    {
        let (target, link) = (self.target, self.link.clone());
        if self.sends_heartbeats {
            // openraft sends no other heartbeat until this one ends, and an append's timeout is longer than the election's.
            return Box::pin(async move {
                let request = input
                    .next()
                    .await
                    .ok_or_else(|| unreachable("no heartbeat to send"))?;
                let answer = R::timeout(option.hard_ttl(), link.append(target, request)).await;
                let answer = answer.unwrap_or_else(|_| Err(unreachable("a heartbeat timed out")));
                Ok(stream::iter([answer]).boxed())
            });
        }
        let requests = Batcher::new(input, link.shared.commits.waited(target));
        let mut has_begun = false;
        let call = move |request: AppendEntriesRequest<Types<R>>| {
            let follows_another = std::mem::replace(&mut has_begun, true);
            let last = end_of(&request);
            let call = link.append(target, request);
            async move {
                match call.await? {
                    Err(AppendError::Conflict { .. }) if follows_another => {
                        Err(invalid_answer("an append overtook the one before it"))
                    }
                    result => Ok((result, last)),
                }
            }
        };
        let answers: Appended<'s, R> = Box::pin(Appending::new(requests, call));
        Box::pin(async move { Ok(answers) })
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types<R>>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types<R>>, Failure<R>> {
        // A candidate votes for itself, so this node may request votes only if it is allowed to vote.
        if !self
            .link
            .rollback
            .may_vote(request.vote.leader_id().term, request.last_log_id)
        {
            return Err(unverified());
        }
        let request = PeerRequest::Vote(peer::VoteRequest {
            header: self.link.peer_header.to(self.target),
            vote: Some(codec::vote_to_peer(&request.vote)),
            last_log_id: request.last_log_id.map(codec::id_to_peer),
            leadership_transfer: request.leadership_transfer_from.is_some(),
        });
        match self.call(RPCTypes::Vote, request, &option).await? {
            PeerResponse::Vote(answer) => {
                vote_response(answer.vote, answer.last_log_id, answer.granted)
            }
            _ => Err(invalid_answer("an answer of another kind")),
        }
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types<R>>,
        option: RPCOption,
    ) -> Result<VoteResponse<Types<R>>, Failure<R>> {
        let rollback = &self.link.rollback;
        if !rollback.is_complete(request.last_log_id) {
            return Err(unverified());
        }
        let request = PeerRequest::PreVote(peer::PreVoteRequest {
            doubt: String::new(),
            report: rollback.report_to(self.target),
            acknowledged: rollback.acknowledged.of(self.target.0),
            header: self.link.peer_header.to(self.target),
            vote: Some(codec::vote_to_peer(&request.vote)),
            last_log_id: request.last_log_id.map(codec::id_to_peer),
        });
        match self.call(RPCTypes::PreVote, request, &option).await? {
            PeerResponse::PreVote(answer) => {
                rollback.hear_answer(self.target, &answer);
                vote_response(answer.vote, answer.last_log_id, answer.granted)
            }
            _ => Err(invalid_answer("an answer of another kind")),
        }
    }

    /// The peer fetches the snapshot by itself (see `transfer`).
    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: FileSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types<R>>, StreamingError<Types<R>>> {
        let absences = self.link.rollback.absences();
        self.offering
            .run::<R>(self.target, vote, &snapshot.meta, &absences, cancel)
            .await
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types<R>>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types<R>>, Failure<R>> {
        let request = PeerRequest::TransferLeader(peer::TransferLeaderRequest {
            header: self.link.peer_header.to(self.target),
            from_leader: Some(codec::vote_to_peer(request.from_leader())),
            to_node_id: *request.to_node_id(),
            last_log_id: request.last_log_id().copied().map(codec::id_to_peer),
        });
        match self
            .call(RPCTypes::TransferLeader, request, &option)
            .await?
        {
            PeerResponse::TransferLeader(_) => Ok(Ok(())),
            _ => Err(invalid_answer("an answer of another kind")),
        }
    }
}
