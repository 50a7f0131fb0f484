use std::io;
use std::sync::Arc;

use futures::{SinkExt, StreamExt};
use ticketrail_broker::{Broker, Forward, LinkError, PeerProcess, Urgency};
use ticketrail_core::NodeId;
use ticketrail_gateway::Gateway;
use ticketrail_gateway::listen::Accepted;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer;
use ticketrail_proto::peer::peer_service_server::PeerService;
use ticketrail_proto::peer::{
    AdmitRequest, AdmitResponse, AppendEntriesRequest, AppendEntriesResponse, ChangeMembersRequest,
    ChangeMembersResponse, ForwardRequest, ForwardResponse, Header, HelloRequest, HelloResponse,
    NotProposed, PreVoteRequest, PreVoteResponse, ReadIndexRequest, ReadIndexResponse, Taken,
    TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse, forward_response,
};
use ticketrail_raft::{InOrder, PeerRefusal, PeerRequest, PeerResponse};
use tonic::{Request, Response, Status};

use super::peers::Peers;
use super::wire;
use crate::limits;

/// Answers the requests of other nodes: `ticketrail.peer.v1.PeerService`.
#[derive(Clone)]
pub(crate) struct PeerEndpoint {
    pub(crate) peers: Peers,
    pub(crate) broker: Broker,
    pub(crate) gateway: Arc<Gateway>,
}

impl PeerEndpoint {
    /// Checks a message's header and notes its sender.
    pub(super) fn check(
        &self,
        header: Option<&Header>,
        wall_ms: u64,
    ) -> Result<PeerProcess, Problem> {
        let checked = self.peers.me().check(header);
        match &checked {
            Ok(sender) => self.peers.heard(*sender, wall_ms),
            Err(problem) => self.stranger(problem, header),
        }
        checked
    }

    /// Logs a node that does not belong here, with throttling: a misconfigured node retries many times a second.
    fn stranger(&self, problem: &Problem, header: Option<&Header>) {
        let sender = header.map_or(0, |header| header.sender_node_id);
        self.peers.strangers().again(sender, || {
            tracing::warn!(
                sender,
                %problem,
                "a node is refused: is `bootstrap` the same on all nodes, and `node_id` different on each?"
            );
        });
    }

    async fn ask(&self, request: PeerRequest) -> Result<PeerResponse, Status> {
        let sender = self.check(request.header(), 0)?.node;
        self.peers.join_barrier().check()?;
        if let PeerRequest::OfferSnapshot(offer) = &request
            && offer.vote.as_ref().map(|vote| vote.term)
                >= Some(self.broker.leadership().borrow().term)
        {
            self.peers.set_leader_address(sender, &offer.leader_address);
        }
        let answer = self.broker.replica().handle(request).await;
        answer.map_err(|refusal| refused(&refusal).into_status())
    }

    /// Serves a peer's `AppendEntries` requests until the connection closes.
    pub(super) async fn append(self, connection: Accepted) -> io::Result<()> {
        let (mut requests, mut answers) =
            wire::messages::<_, AppendEntriesRequest, AppendEntriesResponse>(connection);
        // Requests are first polled in their order of arrival, which fixes their order in Raft.
        let mut working = InOrder::default();
        let mut from = None;
        // An empty write buffer does not mean flushed: TLS may still hold bytes that the socket had no room for.
        let mut is_flushed = true;
        let ended = loop {
            tokio::select! {
                biased;
                Some(answer) = working.next() => {
                    is_flushed = false;
                    let fed = match answer {
                        Ok(answer) => answers.feed(answer).await,
                        Err(refusal) => Err(io::Error::other(refusal)),
                    };
                    if fed.is_err() {
                        break fed;
                    }
                }
                sent = answers.flush(), if !is_flushed => {
                    is_flushed = true;
                    if sent.is_err() {
                        break sent;
                    }
                }
                request = requests.next(), if working.len() < limits::PEER_WORK_MAX => match request {
                    Some(Ok(request)) => match self.take_append(request) {
                        Ok((sender, answer)) => {
                            from = Some(sender);
                            working.push(answer);
                        }
                        Err(refusal) => break Err(io::Error::other(refusal)),
                    },
                    Some(Err(error)) => break Err(error),
                    None => break Ok(()),
                },
            }
        };
        if let Some(sender) = from {
            self.entries_ended(sender).await;
        }
        ended
    }

    /// Handles a closed `AppendEntries` connection. If it was the leader's and nothing listens at the leader's address any more, the
    /// leader's process is gone, so an election need not wait for the leader's lease to expire.
    async fn entries_ended(&self, sender: NodeId) {
        let lead = *self.broker.leadership().borrow();
        if lead.leader == Some(sender) && self.peers.is_gone(sender).await {
            tracing::info!(leader = %sender, term = lead.term, "the leader's process is gone");
            self.broker.replica().succeed(sender, lead.term).await;
        }
    }

    fn take_append(
        &self,
        request: AppendEntriesRequest,
    ) -> Result<
        (
            NodeId,
            impl Future<Output = Result<AppendEntriesResponse, Status>> + use<>,
        ),
        Problem,
    > {
        let sender = self
            .check(request.header.as_ref(), request.wall_clock_ms)?
            .node;
        self.peers.join_barrier().check()?;
        let short = Some(NodeId(request.short_node_id)).filter(|node| node.0 > 0);
        self.peers.heard_pressure(sender, request.pressure, short);
        let replica = self.broker.replica().clone();
        let peers = self.peers.clone();
        let answer = async move {
            match replica.handle(PeerRequest::AppendEntries(request)).await {
                Ok(PeerResponse::AppendEntries(mut answer)) => {
                    answer.wall_clock_ms = peers.wall_ms();
                    answer.pressure = peers.own_pressure();
                    Ok(answer)
                }
                Ok(_) => Err(mismatch()),
                Err(refusal) => Err(refused(&refusal).into_status()),
            }
        };
        Ok((sender, answer))
    }

    /// Serves a pipeline of forwarded commands to its end.
    pub(super) async fn take_forwards(self, connection: Accepted) -> io::Result<()> {
        let (mut requests, mut answers) =
            wire::messages::<_, ForwardRequest, ForwardResponse>(connection);
        while let Some(request) = requests.next().await {
            let answer = self.take_forward(request?).map_err(io::Error::other)?;
            answers.send(answer).await?;
        }
        Ok(())
    }

    fn take_forward(&self, request: ForwardRequest) -> Result<ForwardResponse, Problem> {
        let sender = self.check(request.header.as_ref(), 0)?.node;
        self.peers.join_barrier().check()?;
        // Commands from a removed node are refused, even if it does not know of its removal yet.
        let taken = if self.peers.knows(sender) {
            self.broker.accept_forward(Forward {
                term: request.term,
                commands: request.commands,
                urgency: match request.may_wait {
                    true => Urgency::WithOthers,
                    false => Urgency::Now,
                },
            })
        } else {
            Err(LinkError::NotTaken)
        };
        let result = match taken {
            Ok(()) => forward_response::Result::Taken(Taken {}),
            Err(LinkError::NotTaken | LinkError::Broken) => {
                forward_response::Result::NotProposed(NotProposed {
                    reason: Reason::NotLeader.as_str().to_owned(),
                    leader_node_id: 0,
                    retry_after_ms: 0,
                })
            }
        };
        Ok(ForwardResponse {
            header: Some(self.peers.me().header_to(sender)),
            request_id: request.request_id,
            result: Some(result),
        })
    }
}

/// Converts a refusal by the replica into the problem that the peer gets.
fn refused(refusal: &PeerRefusal) -> Problem {
    match refusal {
        PeerRefusal::WrongTarget { .. } | PeerRefusal::UnknownSender { .. } => {
            Problem::wrong_cluster(refusal)
        }
        PeerRefusal::Malformed(what) => Problem::invalid_field("request", format!("whole: {what}")),
        PeerRefusal::Unverified => Problem::new(Reason::NotBootstrapped, refusal.to_string()),
        PeerRefusal::Stopped => Problem::new(Reason::ShuttingDown, "this node is stopping")
            .retry_after(limits::RETRY_AFTER),
    }
}

fn mismatch() -> Status {
    tracing::error!("the replica answered a peer with another kind of message");
    Problem::new(Reason::Internal, "the answer does not fit the request").into_status()
}

macro_rules! ask {
    ($self:ident, $request:ident, $kind:ident) => {
        match $self.ask(PeerRequest::$kind($request.into_inner())).await? {
            PeerResponse::$kind(answer) => Ok(Response::new(answer)),
            _ => Err(mismatch()),
        }
    };
}

type Answer<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl PeerService for PeerEndpoint {
    async fn vote(&self, request: Request<VoteRequest>) -> Answer<VoteResponse> {
        ask!(self, request, Vote)
    }

    async fn pre_vote(&self, request: Request<PreVoteRequest>) -> Answer<PreVoteResponse> {
        ask!(self, request, PreVote)
    }

    async fn transfer_leader(
        &self,
        request: Request<TransferLeaderRequest>,
    ) -> Answer<TransferLeaderResponse> {
        ask!(self, request, TransferLeader)
    }

    async fn read_index(&self, request: Request<ReadIndexRequest>) -> Answer<ReadIndexResponse> {
        ask!(self, request, ReadIndex)
    }

    async fn hello(&self, request: Request<HelloRequest>) -> Answer<HelloResponse> {
        Ok(Response::new(self.greet(request.get_ref()).await?))
    }

    async fn admit(&self, request: Request<AdmitRequest>) -> Answer<AdmitResponse> {
        Ok(Response::new(
            self.register_disk(request.into_inner()).await?,
        ))
    }

    async fn change_members(
        &self,
        request: Request<ChangeMembersRequest>,
    ) -> Answer<ChangeMembersResponse> {
        Ok(Response::new(self.change(request.into_inner()).await?))
    }

    async fn report_workers(
        &self,
        request: Request<peer::ReportWorkersRequest>,
    ) -> Answer<peer::ReportWorkersResponse> {
        Ok(Response::new(self.workers(request.into_inner()).await?))
    }

    async fn report_port(
        &self,
        request: Request<peer::ReportPortRequest>,
    ) -> Answer<peer::ReportPortResponse> {
        Ok(Response::new(self.port(request.get_ref())?))
    }

    async fn report_connections(
        &self,
        request: Request<peer::ReportConnectionsRequest>,
    ) -> Answer<peer::ReportConnectionsResponse> {
        Ok(Response::new(
            self.client_connections(request.into_inner())?,
        ))
    }

    async fn ask_shard(
        &self,
        request: Request<peer::AskShardRequest>,
    ) -> Answer<peer::AskShardResponse> {
        let answer = self.gateway.answer_shard(request.into_inner()).await?;
        Ok(Response::new(answer))
    }

    async fn check_archive(
        &self,
        request: Request<peer::CheckArchiveRequest>,
    ) -> Answer<peer::CheckArchiveResponse> {
        Ok(Response::new(
            self.archive_readiness(request.get_ref()).await?,
        ))
    }

    async fn check_tls(
        &self,
        request: Request<peer::CheckTlsRequest>,
    ) -> Answer<peer::CheckTlsResponse> {
        Ok(Response::new(self.tls_readiness(request.get_ref()).await?))
    }

    async fn offer_snapshot(
        &self,
        request: Request<peer::OfferSnapshotRequest>,
    ) -> Answer<peer::OfferSnapshotResponse> {
        ask!(self, request, OfferSnapshot)
    }

    async fn open_snapshot(
        &self,
        request: Request<peer::OpenSnapshotRequest>,
    ) -> Answer<peer::OpenSnapshotResponse> {
        ask!(self, request, OpenSnapshot)
    }

    async fn read_snapshot(
        &self,
        request: Request<peer::ReadSnapshotRequest>,
    ) -> Answer<peer::ReadSnapshotResponse> {
        ask!(self, request, ReadSnapshot)
    }

    async fn close_snapshot(
        &self,
        request: Request<peer::CloseSnapshotRequest>,
    ) -> Answer<peer::CloseSnapshotResponse> {
        ask!(self, request, CloseSnapshot)
    }
}
