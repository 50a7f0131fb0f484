//! The calls about the cluster, each with the check of its permission.

use std::collections::BTreeMap;

use ticketrail_broker::{
    AuthorizedBroker, Caller, MembersAnswer, QueueWorkers, Valid, WorkerQuery, WorkerReport,
};
use ticketrail_core::{CapView, NodeId, State, TlsPolicy, WallTime};
use ticketrail_proto::error::Problem;
use ticketrail_proto::peer::ask_shard_request::Question;
use ticketrail_proto::peer::{
    AskShardRequest, AskShardResponse, ConnectionQuery, ConnectionReport,
};
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::Gateway;
use crate::cluster::ValidMemberChange;
use crate::limits;
use crate::listen::Connection;
use crate::tls::Protection;

/// What the nodes have reported about their workers.
pub struct WorkerReports {
    /// The nodes that did not answer.
    pub unanswered: Vec<NodeId>,
    /// The time since which every node that answered has records of its workers.
    pub known_since: Option<WallTime>,
    query: Valid<WorkerQuery>,
    reports: Vec<WorkerReport>,
}

impl WorkerReports {
    /// Passes each queue that the caller may watch to `take`, until that returns `false`. Returns whether the list is complete.
    pub async fn merge(
        self,
        broker: &AuthorizedBroker,
        take: impl FnMut(QueueWorkers) -> bool,
    ) -> bool {
        broker.merge_workers(&self.query, self.reports, take).await
    }
}

impl Gateway {
    /// The cluster as this node sees it. Any caller that passes the login check may ask.
    pub fn cluster_status(&self, caller: &Caller) -> Result<v1::GetClusterResponse, Problem> {
        caller.check_login()?;
        let mut status = self.control.status(self.health());
        // The settings name namespaces, users and load balancers.
        if !caller.is_admin() {
            status.shared_settings.clear();
            if let Some(archive) = &mut status.archive {
                archive.url.clear();
                archive
                    .failures
                    .iter_mut()
                    .for_each(|it| it.message.clear());
            }
        }
        Ok(status)
    }

    /// The use of the cluster's caps. It names namespaces, so only an administrator may ask.
    pub async fn list_caps(
        &self,
        caller: &Caller,
        deadline: Instant,
    ) -> Result<v1::ListCapsResponse, Problem> {
        caller.require_admin().await?;
        let caps = self.broker.read(deadline, State::caps).await?;
        let caps = caps.into_iter().map(public_cap).collect();
        Ok(v1::ListCapsResponse { caps })
    }

    /// Changes the members for an administrator, or for a node that adds or promotes itself.
    pub async fn change_members(
        &self,
        broker: &AuthorizedBroker,
        ValidMemberChange(change): &ValidMemberChange,
        deadline: Instant,
    ) -> Result<MembersAnswer, Problem> {
        match change.joining() {
            Some(joining) => broker.caller().require_admin_or_node(joining).await?,
            None => broker.caller().require_admin().await?,
        }
        self.control.change_members(broker, change, deadline).await
    }

    /// Answers a node of another shard.
    ///
    /// # Errors
    /// The question is for another group; no leader in time; the answer is no.
    pub async fn answer_shard(&self, asked: AskShardRequest) -> Result<AskShardResponse, Problem> {
        let policy = match asked.question {
            Some(Question::CheckTls(true)) => Some(TlsPolicy::Require),
            Some(Question::CheckTls(false)) => Some(TlsPolicy::RequireForClients),
            _ => None,
        };
        let answer = self.broker.answer_shard(asked).await?;
        if let Some(policy) = policy {
            // The asker has checked its caller's connection.
            (self.control.check_tls_policy(policy, Protection::Tls)).await?;
        }
        Ok(answer)
    }

    /// Commits a TLS policy in all shards, on behalf of an administrator. Returns whether the policy changed, or was set for the first time.
    pub async fn set_tls_policy(
        &self,
        broker: &AuthorizedBroker,
        connection: &Connection,
        policy: TlsPolicy,
        deadline: Instant,
    ) -> Result<bool, Problem> {
        broker.caller().require_admin().await?;
        self.control
            .check_tls_policy(policy, connection.protection)
            .await?;
        self.broker
            .set_tls_policy(broker.caller(), policy, deadline)
            .await
    }

    /// Enables the archive on behalf of an administrator, once all members can read it.
    pub async fn enable_archive(
        &self,
        broker: &AuthorizedBroker,
        request: &v1::EnableArchiveRequest,
        deadline: Instant,
    ) -> Result<v1::EnableArchiveResponse, Problem> {
        let ask_members = |url, id| self.control.check_archive(url, id);
        broker
            .enable_archive(request, &ask_members, deadline)
            .await?;
        let archive = self.broker.archive_status();
        Ok(v1::EnableArchiveResponse { archive })
    }

    /// Asks every node for its workers.
    pub async fn worker_reports(
        &self,
        query: Valid<WorkerQuery>,
        deadline: Instant,
    ) -> WorkerReports {
        let (own, others) = tokio::join!(
            self.broker.report_workers(&query),
            self.control
                .worker_reports(&query, report_deadline(deadline)),
        );
        let unanswered = others.iter().filter(|(_, report)| report.is_none());
        let unanswered = unanswered.map(|(id, _)| *id).collect();
        let reports: Vec<_> = others.into_values().flatten().chain([own]).collect();
        let known_since = reports.iter().map(|report| report.known_since).max();
        WorkerReports {
            unanswered,
            known_since,
            query,
            reports,
        }
    }

    /// Asks every node for its connections, and skips those that do not answer. Only an administrator gets those of other users.
    pub async fn connection_reports(
        &self,
        caller: &Caller,
        mut query: ConnectionQuery,
        deadline: Instant,
    ) -> BTreeMap<NodeId, ConnectionReport> {
        if !caller.is_admin() {
            query.user_id = Some(caller.user().0);
        }
        let until = report_deadline(deadline);
        let mut reports = self.control.connection_reports(&query, until).await;
        reports.insert(self.node_id, self.connection_report(&query));
        reports
    }

    /// This node's connections, for another node that has checked its caller's rights.
    pub fn connection_report(&self, query: &ConnectionQuery) -> ConnectionReport {
        self.clients.report(query)
    }
}

/// Other nodes get at most half of the remaining time, so that a silent node cannot make the whole call time out.
fn report_deadline(deadline: Instant) -> Instant {
    let now = Instant::now();
    now + limits::REPORT_WAIT_MAX.min(deadline.saturating_duration_since(now) / 2)
}

fn public_cap(cap: CapView) -> v1::Cap {
    let holders = cap.holders.into_iter().map(|holder| v1::CapHolder {
        namespace: holder.namespace,
        stream: holder.stream,
        used: holder.used,
    });
    v1::Cap {
        name: cap.name.to_owned(),
        used: cap.used,
        limit: cap.limit,
        holders: holders.collect(),
    }
}
