//! The cluster's TLS policy, stored in the replicated log. The server enforces it.

use ticketrail_core::command::SetTlsPolicy;
use ticketrail_core::{Act, Command, Outcome, State, TlsPolicy, TlsRule};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::Cluster;
use crate::log::route::Urgency;
use crate::log::submit::unexpected;

impl Cluster {
    /// Sets the policy, and returns whether that changed the rule.
    pub(crate) async fn set_tls_policy(
        &self,
        act: &Act,
        policy: TlsPolicy,
        deadline: Instant,
    ) -> Result<bool, Problem> {
        let cluster_id = self.cluster_id;
        let command = Command::SetTlsPolicy(SetTlsPolicy { cluster_id, policy });
        let log = &self.log;
        let submitted = log.submit_with(Some(act), &command, &[], Urgency::Now, deadline);
        match submitted.await? {
            (_, Outcome::TlsPolicySet { changed }) => Ok(changed),
            (_, other) => Err(unexpected(&other)),
        }
    }

    /// The cluster's TLS rule, if any. A rule restored from a backup belongs to another cluster, and is ignored.
    pub(crate) fn tls_rule(&self) -> Option<TlsRule> {
        let rule = self.log.replica.with_state(State::tls_rule);
        rule.filter(|rule| rule.cluster_id == self.cluster_id)
    }
}
