//! Requests to other nodes that are not part of Raft: asking for a peer's identity, for admission to the cluster, and for
//! membership changes.

use std::time::Duration;

use bytes::Bytes;
use ticketrail_broker::{MembersAnswer, MembersRequest, PeerProcess};
use ticketrail_core::{DiskId, NodeId};
use ticketrail_gateway::cluster::MemberChange;
use ticketrail_proto::error::{Problem, Reason, reason_of};
use ticketrail_proto::peer::change_members_request::Change;
use ticketrail_proto::peer::peer_service_client::PeerServiceClient;
use ticketrail_proto::peer::{
    AddMember, AdmitRequest, ChangeMembersRequest, HelloRequest, MemberAddress, Stage, Standing,
};
use ticketrail_raft::{Member, PeerAddress};
use tokio::time::timeout;
use tonic::{Code, Status};
use tonic_types::StatusExt;

use super::Peers;
use super::channel::PeerChannel;
use super::pipeline::describe;
use crate::limits;

/// A peer's answer to `Hello`: its own identity, and what it knows about this node.
#[derive(Clone, Debug)]
pub(crate) struct Greeting {
    pub(crate) process: PeerProcess,
    pub(crate) disk: DiskId,
    /// How much of the cluster's history the peer holds.
    pub(crate) stage: Stage,
    /// Whether the peer's log has this node's id, and for which disk.
    pub(crate) standing: Standing,
    /// Where the log says that this node is reached.
    pub(crate) known_at: Option<PeerAddress>,
    /// A process with this node's id and another disk answers at `known_at`.
    pub(crate) is_up_there: bool,
    pub(crate) metrics_address: Option<String>,
}

impl Peers {
    /// Asks a peer who it is.
    pub(crate) async fn hello(&self, target: NodeId) -> Result<Greeting, String> {
        let client = self.client(target).ok_or("its address is not known")?;
        self.hello_to(client, target, None).await
    }

    /// Greets `target` at `address`. With `welcome`, tells it that the log has registered its id for that disk.
    pub(crate) async fn hello_at(
        &self,
        target: NodeId,
        address: &str,
        welcome: Option<DiskId>,
    ) -> Result<Greeting, String> {
        let client = self.client_at(address)?;
        self.hello_to(client, target, welcome).await
    }

    /// Whether a process with this node's id and disk answers at `address`. An error says why that is unknown.
    ///
    /// Release 0.1.0 refuses a hello with its own id, so a refusal means that another process is there.
    pub(crate) async fn is_reached_at(&self, address: &str) -> Result<bool, String> {
        let mut client = self.client_at(address)?;
        let request = self.hello_request(self.me().node);
        let answer = timeout(limits::HELLO_WAIT_MAX, client.hello(request)).await;
        match answer.map_err(|_| "nobody answers in time".to_owned())? {
            Ok(answer) => Ok(disk_from(&answer.get_ref().disk_id) == Some(self.disk())),
            Err(status) if status.code() == Code::FailedPrecondition => Ok(false),
            Err(status) => Err(describe(&status)),
        }
    }

    pub(super) fn hello_request(&self, target: NodeId) -> HelloRequest {
        HelloRequest {
            header: Some(self.me().header_to(target)),
            disk_id: disk_bytes(self.disk()),
            ..HelloRequest::default()
        }
    }

    async fn hello_to(
        &self,
        mut client: PeerServiceClient<PeerChannel>,
        target: NodeId,
        welcome: Option<DiskId>,
    ) -> Result<Greeting, String> {
        let request = HelloRequest {
            welcome_disk_id: welcome.map(disk_bytes).unwrap_or_default(),
            members: welcome.map(|_| self.members()).unwrap_or_default(),
            ..self.hello_request(target)
        };
        let answer = timeout(limits::HELLO_WAIT_MAX, client.hello(request)).await;
        let answer = answer
            .map_err(|_| "it did not answer in time".to_owned())?
            .map_err(|status| describe(&status))?
            .into_inner();
        let process = self.check_answer(target, answer.header.as_ref(), 0)?;
        Ok(Greeting {
            process,
            disk: disk_from(&answer.disk_id).ok_or("it did not say its disk")?,
            stage: answer.stage(),
            standing: answer.standing(),
            is_up_there: answer.is_up_there,
            known_at: answer.known_at.map(|known| PeerAddress {
                peer: known.peer_address,
                client: known.client_address,
            }),
            metrics_address: Some(answer.metrics_address).filter(|address| !address.is_empty()),
        })
    }

    /// Where the members serve other nodes.
    fn members(&self) -> Vec<MemberAddress> {
        let broker = self.broker();
        let members = broker.iter().flat_map(|it| it.replica().status().members);
        let address = |(node, member): (NodeId, Member)| MemberAddress {
            node_id: node.0,
            peer_address: member.address.peer,
            client_address: String::new(),
        };
        members.map(address).collect()
    }

    /// Asks a member to register this node's id for its disk in the log.
    pub(crate) async fn admit(&self, target: NodeId) -> Result<(), Status> {
        let mut client = self
            .client(target)
            .ok_or_else(|| Status::unavailable("its address is not known"))?;
        let request = AdmitRequest {
            header: Some(self.me().header_to(target)),
            disk_id: disk_bytes(self.disk()),
        };
        let answer = timeout(limits::ADMIT_WAIT_MAX, client.admit(request)).await;
        answer.map_err(|_| Status::unavailable("it did not answer in time"))??;
        Ok(())
    }

    /// Hands a change of the members to the leader.
    pub(crate) async fn change_members(
        &self,
        leader: NodeId,
        wanted: &MemberChange,
        wait: Duration,
    ) -> Result<MembersAnswer, Problem> {
        let no_leader = || Problem::no_leader(limits::RETRY_AFTER);
        let mut client = self.client(leader).ok_or_else(no_leader)?;
        let timeout_ms = u64::try_from(wait.as_millis()).unwrap_or(u64::MAX);
        let request = ChangeMembersRequest {
            header: Some(self.me().header_to(leader)),
            timeout_ms,
            change: Some(to_peer(wanted)),
        };
        let answer = timeout(wait, client.change_members(request)).await;
        let answer = answer.map_err(|_| unknown())?;
        let answer = answer.map_err(|status| problem_in(&status))?.into_inner();
        let leader = NodeId(answer.leader_node_id);
        Ok(MembersAnswer {
            unchanged: answer.unchanged,
            warnings: answer.warnings,
            leader: Some(leader).filter(|leader| leader.0 > 0),
        })
    }
}

/// Converts the status of a forwarded member change. A refusal keeps the leader's message and details.
pub(super) fn problem_in(status: &Status) -> Problem {
    let by_code = match status.code() {
        // This status is not from the leader: the connection broke, before or after the change was made.
        Code::Unavailable | Code::Unknown | Code::Cancelled if status.details().is_empty() => {
            return unknown();
        }
        Code::Unimplemented => Reason::NotYet,
        Code::DeadlineExceeded => Reason::DeadlinePassed,
        _ => Reason::Internal,
    };
    let mut problem = Problem::new(reason_of(status).unwrap_or(by_code), status.message());
    let details = status.get_error_details();
    for (key, value) in details.error_info().into_iter().flat_map(|it| &it.metadata) {
        problem = problem.with(key, value);
    }
    if let Some(wrong) = details
        .bad_request()
        .and_then(|it| it.field_violations.first())
    {
        problem = problem.field(&wrong.field, &wrong.description);
    }
    if let Some(full) = details.quota_failure().and_then(|it| it.violations.first()) {
        problem = problem.quota(&full.subject, &full.description);
    }
    let preconditions = details.precondition_failure().into_iter();
    for unmet in preconditions.flat_map(|it| &it.violations) {
        problem = problem.precondition(&unmet.subject, &unmet.description);
    }
    if let Some(wait) = details.retry_info().and_then(|it| it.retry_delay) {
        problem = problem.retry_after(wait);
    }
    problem
}

fn unknown() -> Problem {
    let message = "the members may or may not have been changed; check them, or ask again: repeating a completed change succeeds";
    Problem::new(Reason::OutcomeUnknown, message).retry_after(limits::RETRY_AFTER)
}

fn to_peer(wanted: &MemberChange) -> Change {
    match wanted {
        // The disk id is not sent: the leader gets it directly from the new node.
        MemberChange::Add { node, address }
        | MemberChange::Other(MembersRequest::Add { node, address, .. }) => {
            Change::Add(AddMember {
                node_id: node.0,
                client_address: address.client.clone(),
                peer_address: address.peer.clone(),
            })
        }
        MemberChange::Other(MembersRequest::Promote(node)) => Change::Promote(node.0),
        MemberChange::Other(MembersRequest::Demote(node)) => Change::Demote(node.0),
        MemberChange::Other(MembersRequest::Remove(node)) => Change::Remove(node.0),
        MemberChange::Other(MembersRequest::Transfer(to)) => {
            Change::Transfer(to.map_or(0, |to| to.0))
        }
    }
}

pub(super) fn disk_bytes(disk: DiskId) -> Bytes {
    Bytes::copy_from_slice(&disk.0.to_be_bytes())
}

/// Decodes a disk id; `None` if it is not 16 bytes.
pub(super) fn disk_from(bytes: &Bytes) -> Option<DiskId> {
    let bytes: [u8; 16] = bytes[..].try_into().ok()?;
    Some(DiskId(u128::from_be_bytes(bytes)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_refusal_of_the_leader_keeps_its_details() {
        for problem in [
            Problem::invalid_field("node_id", "1 or more"),
            Problem::overloaded("calls", limits::RETRY_AFTER),
            unknown().precondition("node 2", "lags"),
        ] {
            assert_eq!(problem_in(&problem.clone().into_status()), problem);
        }
        assert_eq!(problem_in(&Status::unavailable("no connection")), unknown());
        let other = problem_in(&Status::failed_precondition("not now"));
        assert_eq!(
            (other.reason(), other.message()),
            (Reason::Internal, "not now")
        );
    }
}
