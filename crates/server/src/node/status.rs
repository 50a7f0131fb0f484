//! The status of the cluster, as this node sees it.

use std::sync::PoisonError;
use std::time::{Duration, UNIX_EPOCH};

use ticketrail_broker::{ClusterView, Health, Unhealthy, has_quorum};
use ticketrail_core::NodeId;
use ticketrail_proto::v1;
use ticketrail_raft::{Member, Status};

use super::Node;

impl Node {
    /// The cluster as this node sees it.
    pub(super) fn seen(&self, health: Health) -> v1::GetClusterResponse {
        let mut view = self.broker.cluster();
        // A leader that no majority answers may have been replaced, and a follower that does not hear from its
        // leader cannot know who leads either.
        if !has_quorum(&view.status) {
            view.status.leader = None;
        }
        let node = |(id, member): (&NodeId, &Member)| self.node(&view, *id, member);
        let nodes = view.status.members.iter().map(node).collect();
        let timestamp = |ms| Some((UNIX_EPOCH + Duration::from_millis(ms)).into());
        let applied = view.status.applied_index.unwrap_or_default();
        v1::GetClusterResponse {
            cluster_id: view.cluster_id.to_be_bytes().to_vec().into(),
            answering_node_id: self.id.0,
            leader_node_id: view.status.leader.map_or(0, |leader| leader.0),
            term: view.status.term,
            commit_index: view.status.committed_index.unwrap_or_default(),
            applied_index: applied,
            digest: Some(v1::OutcomeDigest {
                index: applied,
                value: view.status.digest,
            }),
            lease_now_ms: view.lease_now_ms,
            wall_now: timestamp(view.wall_now_ms),
            time_now: timestamp(self.broker.wall_now_ms()),
            nodes,
            server_version: env!("CARGO_PKG_VERSION").to_owned(),
            state_machine_version: view.version,
            changing_voters: view.status.changing_voters,
            disk: self.disk(&view.status),
            publishes_refused: self.publishes_refused(),
            next_node_id: view.next_node.0,
            why_not_well: words(health.unhealthy),
            tls: self.tls_report(),
            archive: self.broker.archive_status(),
            openness: Some(self.openness()),
            restart_check: self.restart_check.report(),
            shared_settings: self.shared_settings.clone(),
            went_on_without_node_ids: view.status.went_on_without.iter().map(|id| id.0).collect(),
        }
    }

    fn publishes_refused(&self) -> Option<v1::PublishesRefused> {
        let admission = self.broker.admission();
        let blocked = (*admission.blocked().borrow())?;
        let short = match blocked.here {
            true => Some(self.id),
            false => blocked.elsewhere,
        };
        Some(v1::PublishesRefused {
            bound: blocked.bound.word().to_owned(),
            setting: blocked.bound.setting().to_owned(),
            short_node_id: short.map_or(0, |node| node.0),
            refused_for: blocked.since.elapsed().try_into().ok(),
            message: admission.blocked_problem(&blocked).message().to_owned(),
        })
    }

    fn disk(&self, status: &Status) -> Option<v1::DiskUse> {
        let data = self.data.lock().unwrap_or_else(PoisonError::into_inner);
        let data = data.clone()?;
        let broker = &self.broker;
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
        let is_me = id == self.id;
        let seen = view.nodes.iter().find(|node| node.node == id);
        let silent_ms = seen.and_then(|node| node.silent_ms);
        let leads = view.status.leader == Some(self.id);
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
            boot_id: self.peers.boot_of(id).map_or(0, |boot| boot.0),
            last_contact: contact.and_then(|ms| Duration::from_millis(ms).try_into().ok()),
            matched_index: matched.unwrap_or_default(),
            voter: member.voter,
            leader_finding: words(self.broker.finding(&view.status, id)),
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

fn words(unhealthy: Option<Unhealthy>) -> String {
    unhealthy.map(|why| why.to_string()).unwrap_or_default()
}

/// How many entries a member lags behind the leader's log; `None` unless this node is the leader.
fn lag_entries(status: &Status, id: NodeId, member: &Member) -> Option<u64> {
    if status.leader != Some(status.node_id) {
        return None;
    }
    if id == status.node_id {
        return Some(0);
    }
    let next = |index: Option<u64>| index.map_or(0, |index| index + 1);
    Some(next(status.last_log_index).saturating_sub(next(member.matched_index)))
}
