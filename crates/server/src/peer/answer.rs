//! Answers the requests of peers that are not part of Raft.

use std::time::Duration;

use ticketrail_broker::{MembersRequest, NodeIdStatus};
use ticketrail_core::{DiskId, NodeId};
use ticketrail_gateway::cluster::MemberChange;
use ticketrail_proto::error::Problem;
use ticketrail_proto::peer::change_members_request::Change;
use ticketrail_proto::peer::{
    AdmitRequest, AdmitResponse, ChangeMembersRequest, ChangeMembersResponse, HelloRequest,
    HelloResponse, MemberAddress, Stage, Standing,
};
use ticketrail_raft::Replica;
use tokio::time::{Instant, timeout};
use tonic::Status;

use super::PeerEndpoint;
use super::ask::{disk_bytes, disk_from};
use crate::limits;
use crate::peer::members;

impl PeerEndpoint {
    /// Answers a `Hello` with this node's identity. If the request says that this node's disk was admitted, opens the join barrier.
    pub(super) async fn greet(&self, request: &HelloRequest) -> Result<HelloResponse, Problem> {
        if self.peers.me().has_my_number(request.header.as_ref()) {
            return Ok(self.greet_own_id());
        }
        let sender = self.check(request.header.as_ref(), 0)?.node;
        let disk = disk_of(&request.disk_id)?;
        if disk_from(&request.welcome_disk_id) == Some(self.peers.disk()) {
            self.learn(&request.members);
            self.peers.join_barrier().open();
        }
        let standing = match self.broker.node_id_status(sender, disk) {
            NodeIdStatus::Unknown => Standing::Unknown,
            NodeIdStatus::Admitted => Standing::Admitted,
            NodeIdStatus::OtherDisk => Standing::OtherDisk,
            NodeIdStatus::Retired => Standing::Retired,
        };
        let why_no_way_back = match request.try_way_back {
            true => self.peers.why_no_way_to(sender).await,
            false => String::new(),
        };
        let status = self.broker.replica().status();
        let overdue_entries = self.broker.overdue_entries(&status, sender);
        let mut members = status.members;
        let known_at = members.remove(&sender).map(|member| member.address);
        let is_up_there = match &known_at {
            Some(address) if standing == Standing::OtherDisk => {
                let there = self.peers.hello_at(sender, &address.peer, None);
                let there = timeout(limits::HOLDER_WAIT_MAX, there).await;
                there.is_ok_and(|there| there.is_ok_and(|there| there.disk != disk))
            }
            _ => false,
        };
        Ok(HelloResponse {
            header: Some(self.peers.me().header_to(sender)),
            disk_id: disk_bytes(self.peers.disk()),
            stage: stage(self.broker.replica()) as i32,
            standing: standing as i32,
            known_at: known_at.map(|address| MemberAddress {
                node_id: sender.0,
                peer_address: address.peer,
                client_address: address.client,
            }),
            is_up_there,
            overdue_entries,
            why_no_way_back,
            metrics_address: self.peers.metrics_address().unwrap_or_default().to_owned(),
        })
    }

    /// The answer to a caller with this node's own id: it is either this node or a duplicate.
    fn greet_own_id(&self) -> HelloResponse {
        let me = self.peers.me();
        HelloResponse {
            header: Some(me.header_to(me.node)),
            disk_id: disk_bytes(self.peers.disk()),
            ..HelloResponse::default()
        }
    }

    /// Learns the members' addresses while the local log has none.
    fn learn(&self, members: &[MemberAddress]) {
        let knows_some = !self.broker.replica().status().members.is_empty();
        if knows_some || members.is_empty() {
            return;
        }
        let members = members.iter();
        let address =
            |member: &MemberAddress| (NodeId(member.node_id), member.peer_address.clone());
        if let Err(error) = self.peers.set_addresses(&members.map(address).collect()) {
            tracing::error!(%error, "a member cannot be reached at its address");
        }
    }

    /// Registers the sender's id for its disk in the log.
    pub(super) async fn register_disk(
        &self,
        request: AdmitRequest,
    ) -> Result<AdmitResponse, Problem> {
        let process = self.check(request.header.as_ref(), 0)?;
        let sender = process.node;
        self.peers.join_barrier().check()?;
        let disk = disk_of(&request.disk_id)?;
        members::check_version(&self.broker, process)?;
        let deadline = Instant::now() + limits::ADMIT_WAIT_MAX;
        self.broker.admit(sender, disk, deadline).await?;
        Ok(AdmitResponse {
            header: Some(self.peers.me().header_to(sender)),
        })
    }

    /// Changes the members, as the leader.
    pub(super) async fn change(
        &self,
        request: ChangeMembersRequest,
    ) -> Result<ChangeMembersResponse, Status> {
        let sender = self.check(request.header.as_ref(), 0)?.node;
        let wait = Duration::from_millis(request.timeout_ms).min(limits::CALL_TIME_MAX);
        let wanted = wanted(request.change)?;
        let deadline = Instant::now() + wait;
        let answer = members::change_here(&self.broker, &self.peers, &wanted, deadline).await?;
        Ok(ChangeMembersResponse {
            header: Some(self.peers.me().header_to(sender)),
            unchanged: answer.unchanged,
            warnings: answer.warnings,
            leader_node_id: answer.leader.map_or(0, |leader| leader.0),
        })
    }
}

fn wanted(change: Option<Change>) -> Result<MemberChange, Problem> {
    let change = change.ok_or_else(|| Problem::field_must("change", "be set"))?;
    Ok(match change {
        Change::Add(add) => {
            MemberChange::add(NodeId(add.node_id), add.client_address, add.peer_address)
        }
        Change::Promote(node) => MemberChange::Other(MembersRequest::Promote(NodeId(node))),
        Change::Demote(node) => MemberChange::Other(MembersRequest::Demote(NodeId(node))),
        Change::Remove(node) => MemberChange::Other(MembersRequest::Remove(NodeId(node))),
        Change::Transfer(to) => {
            let to = Some(NodeId(to)).filter(|to| to.0 > 0);
            MemberChange::Other(MembersRequest::Transfer(to))
        }
    })
}

fn disk_of(bytes: &bytes::Bytes) -> Result<DiskId, Problem> {
    disk_from(bytes).ok_or_else(|| Problem::invalid_field("disk_id", "16 bytes"))
}

/// How much of the cluster's history this node holds. Entry 0 does not make it a full member: the founding nodes write that entry,
/// the initial membership, before there is a leader.
fn stage(replica: &Replica) -> Stage {
    let status = replica.status();
    let beyond_the_first = |index: Option<u64>| index.is_some_and(|index| index > 0);
    if beyond_the_first(status.last_log_index) || beyond_the_first(status.applied_index) {
        Stage::Member
    } else if replica.is_initialized() {
        Stage::Founding
    } else {
        Stage::Blank
    }
}
