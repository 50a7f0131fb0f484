//! `ClusterService`: the members, their status, and backups.

mod backup;
mod clients;
mod members;

use std::sync::PoisonError;
use std::time::Duration;

use ticketrail_broker::{ClusterView, MembersRequest, On, Unwell, has_quorum};
use ticketrail_core::{NodeId, Right, TlsPolicy, WallTime};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use ticketrail_proto::v1::cluster_service_server::ClusterService;
use ticketrail_raft::{Member, Status as Replicated};
use tonic::{Request, Response, Status};

use self::members::Watched;
use super::call::{Deadline, protection_of};
use super::convert::{self, duration_to_proto};
use super::stream::Frames;
use crate::members::MemberChange;
use crate::node::SharedNode;
use crate::tls;

/// `ticketrail.v1.ClusterService`.
pub(crate) struct Cluster(pub(crate) SharedNode);

#[tonic::async_trait]
impl ClusterService for Cluster {
    async fn get_cluster(
        &self,
        _request: Request<v1::GetClusterRequest>,
    ) -> Result<Response<v1::GetClusterResponse>, Status> {
        Ok(Response::new(self.seen()))
    }

    async fn list_clients(
        &self,
        request: Request<v1::ListClientsRequest>,
    ) -> Result<Response<v1::ListClientsResponse>, Status> {
        self.0.on_behalf(&request)?.caller().require_admin().await?;
        Ok(Response::new(clients::list(&self.0)))
    }

    type WatchClusterStream = Watched;

    async fn watch_cluster(
        &self,
        request: Request<v1::WatchClusterRequest>,
    ) -> Result<Response<Watched>, Status> {
        Ok(Response::new(self.watch(&request)?))
    }

    async fn add_node(
        &self,
        request: Request<v1::AddNodeRequest>,
    ) -> Result<Response<v1::AddNodeResponse>, Status> {
        let answer = self.add(request).await?;
        Ok(Response::new(v1::AddNodeResponse {
            unchanged: answer.unchanged,
            warnings: answer.warnings,
        }))
    }

    async fn promote_node(
        &self,
        request: Request<v1::PromoteNodeRequest>,
    ) -> Result<Response<v1::PromoteNodeResponse>, Status> {
        let node = request.get_ref().node_id;
        let promote = self.change_node(&request, node, MembersRequest::Promote);
        let answer = promote.await?;
        Ok(Response::new(v1::PromoteNodeResponse {
            unchanged: answer.unchanged,
            warnings: answer.warnings,
        }))
    }

    async fn demote_node(
        &self,
        request: Request<v1::DemoteNodeRequest>,
    ) -> Result<Response<v1::DemoteNodeResponse>, Status> {
        let node = request.get_ref().node_id;
        let demote = self.change_node(&request, node, MembersRequest::Demote);
        let answer = demote.await?;
        Ok(Response::new(v1::DemoteNodeResponse {
            unchanged: answer.unchanged,
            warnings: answer.warnings,
        }))
    }

    async fn remove_node(
        &self,
        request: Request<v1::RemoveNodeRequest>,
    ) -> Result<Response<v1::RemoveNodeResponse>, Status> {
        let node = request.get_ref().node_id;
        let remove = self.change_node(&request, node, MembersRequest::Remove);
        let answer = remove.await?;
        Ok(Response::new(v1::RemoveNodeResponse {
            unchanged: answer.unchanged,
            warnings: answer.warnings,
        }))
    }

    async fn transfer_leadership(
        &self,
        request: Request<v1::TransferLeadershipRequest>,
    ) -> Result<Response<v1::TransferLeadershipResponse>, Status> {
        let to = NodeId(request.get_ref().node_id);
        let transfer = MembersRequest::Transfer(Some(to).filter(|to| to.0 > 0));
        let answer = self.change(&request, MemberChange::Other(transfer)).await?;
        Ok(Response::new(v1::TransferLeadershipResponse {
            leader_node_id: answer.leader.map_or(0, |leader| leader.0),
            unchanged: answer.unchanged,
        }))
    }

    async fn set_tls_policy(
        &self,
        request: Request<v1::SetTlsPolicyRequest>,
    ) -> Result<Response<v1::SetTlsPolicyResponse>, Status> {
        let policy = match request.get_ref().policy() {
            v1::TlsPolicy::AllowPlain => TlsPolicy::AllowPlain,
            v1::TlsPolicy::RequireForClients => TlsPolicy::RequireForClients,
            v1::TlsPolicy::Require => TlsPolicy::Require,
            v1::TlsPolicy::Unspecified => {
                let must =
                    "TLS_POLICY_ALLOW_PLAIN, TLS_POLICY_REQUIRE_FOR_CLIENTS or TLS_POLICY_REQUIRE";
                return Err(Problem::invalid_field("policy", must).into());
            }
        };
        let caller = protection_of(&request);
        let (_, deadline, broker) = self.0.taken_by(request)?;
        broker.caller().require_admin().await?;
        let changed = tls::set_policy(&self.0, &broker, policy, caller, deadline).await?;
        Ok(Response::new(v1::SetTlsPolicyResponse {
            unchanged: !changed,
        }))
    }

    type BackupStream = Frames<v1::BackupResponse>;

    async fn backup(
        &self,
        request: Request<v1::BackupRequest>,
    ) -> Result<Response<Self::BackupStream>, Status> {
        let broker = self.0.on_behalf(&request)?;
        broker.caller().require(Right::Backup, On::CLUSTER).await?;
        let frames = backup::begin(&self.0, broker, Deadline::of(&request))?;
        Ok(Response::new(frames))
    }
}

impl Cluster {
    /// The cluster as this node sees it.
    pub(super) fn seen(&self) -> v1::GetClusterResponse {
        let mut view = self.0.broker.cluster();
        // A leader that no majority answers may have been replaced, and a follower that does not hear from its
        // leader cannot know who leads either.
        if !has_quorum(&view.status) {
            view.status.leader = None;
        }
        let node = |(id, member): (&NodeId, &Member)| self.node(&view, *id, member);
        let nodes = view.status.members.iter().map(node).collect();
        let applied = view.status.applied_index.unwrap_or_default();
        v1::GetClusterResponse {
            cluster_id: convert::id_to_proto(view.cluster_id),
            answering_node_id: self.0.id.0,
            leader_node_id: view.status.leader.map_or(0, |leader| leader.0),
            term: view.status.term,
            commit_index: view.status.committed_index.unwrap_or_default(),
            applied_index: applied,
            digest: Some(v1::OutcomeDigest {
                index: applied,
                value: view.status.digest,
            }),
            lease_now_ms: view.lease_now_ms,
            wall_now: Some(convert::timestamp(WallTime(view.wall_now_ms))),
            time_now: Some(convert::timestamp(WallTime(self.0.broker.wall_now_ms()))),
            nodes,
            server_version: env!("CARGO_PKG_VERSION").to_owned(),
            state_machine_version: view.version,
            changing_voters: view.status.changing_voters,
            disk: self.disk(&view.status),
            publishes_refused: self.publishes_refused(),
            next_node_id: view.next_node.0,
            why_not_well: words(self.0.health().unwell),
            tls: self.0.tls_report(),
            openness: Some(self.0.openness()),
            restart_check: self.0.restart_check.report(),
            went_on_without_node_ids: view.status.went_on_without.iter().map(|id| id.0).collect(),
        }
    }

    fn publishes_refused(&self) -> Option<v1::PublishesRefused> {
        let admission = self.0.broker.admission();
        let blocked = (*admission.blocked().borrow())?;
        let short = match blocked.here {
            true => Some(self.0.id),
            false => blocked.elsewhere,
        };
        Some(v1::PublishesRefused {
            bound: blocked.bound.word().to_owned(),
            setting: blocked.bound.setting().to_owned(),
            short_node_id: short.map_or(0, |node| node.0),
            refused_for: Some(duration_to_proto(blocked.since.elapsed())),
            message: admission.blocked_problem(&blocked).message().to_owned(),
        })
    }

    fn disk(&self, status: &Replicated) -> Option<v1::DiskUse> {
        let data = self.0.data.lock().unwrap_or_else(PoisonError::into_inner);
        let data = data.clone()?;
        let broker = &self.0.broker;
        let found = broker.replica().disk_use();
        Some(v1::DiskUse {
            log_bytes: found.log_bytes,
            live_body_bytes: found.live_bytes,
            dead_body_bytes: found.dead_bytes,
            body_bytes_max: found.stored_bytes_max,
            spare_bytes: found.spare_bytes,
            checkpoint_bytes: data.used("checkpoint"),
            snapshot_bytes: data.used("snapshots"),
            snapshot_index: status.snapshot_index.unwrap_or_default(),
            free_bytes: data.space.free_bytes,
            size_bytes: data.space.total_bytes,
            free_bytes_min: broker.admission().disk_floor(data.space.total_bytes),
            free_bytes_again: broker.admission().disk_free_again(data.space.total_bytes),
        })
    }

    fn node(&self, view: &ClusterView, id: NodeId, member: &Member) -> v1::Node {
        let is_me = id == self.0.id;
        let seen = view.nodes.iter().find(|node| node.node == id);
        let silent_ms = seen.and_then(|node| node.silent_ms);
        let leads = view.status.leader == Some(self.0.id);
        // On the leader only answers count as contact: a member may reach the leader while the leader has a wrong address for it.
        let contact = match (is_me, leads) {
            (true, _) => Some(0),
            (false, true) => member.answered_ms_ago,
            (false, false) => silent_ms,
        };
        let known = is_me || silent_ms.is_some();
        let role = match () {
            () if view.status.leader == Some(id) => v1::NodeRole::Leader,
            () if !known => v1::NodeRole::Unspecified,
            () if !member.voter => v1::NodeRole::Learner,
            () if is_me && view.status.leader.is_none() => v1::NodeRole::Candidate,
            () => v1::NodeRole::Follower,
        };
        let matched = if is_me {
            view.status.last_log_index
        } else {
            member.matched_index
        };
        let fetching = match is_me {
            true => view.status.fetching,
            false => member.fetching,
        };
        v1::Node {
            node_id: id.0,
            client_address: member.address.client.clone(),
            peer_address: member.address.peer.clone(),
            role: role as i32,
            boot_id: self.0.peers.boot_of(id).map_or(0, |boot| boot.0),
            last_contact: contact.map(|ms| duration_to_proto(Duration::from_millis(ms))),
            matched_index: matched.unwrap_or_default(),
            voter: member.voter,
            leader_finding: words(self.0.broker.finding(&view.status, id)),
            lag_entries: lag_entries(&view.status, id, member),
            fetching: fetching.map(|progress| v1::SnapshotProgress {
                bytes_done: progress.bytes_done,
                bytes_total: progress.bytes_total,
            }),
            state_machine_version_max: seen
                .and_then(|node| node.state_version_max)
                .unwrap_or_default(),
        }
    }
}

fn words(unwell: Option<Unwell>) -> String {
    unwell.map(|why| why.to_string()).unwrap_or_default()
}

/// Entries that a member is not known to hold; the leader alone knows.
fn lag_entries(status: &Replicated, id: NodeId, member: &Member) -> Option<u64> {
    if status.leader != Some(status.node_id) {
        return None;
    }
    if id == status.node_id {
        return Some(0);
    }
    let next = |index: Option<u64>| index.map_or(0, |index| index + 1);
    Some(next(status.last_log_index).saturating_sub(next(member.matched_index)))
}
