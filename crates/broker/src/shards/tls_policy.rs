//! Gives the other shards the cluster's TLS policy. Each stores it in its own log.

use futures::future::{join_all, try_join_all};
use ticketrail_core::command::SetTlsPolicy;
use ticketrail_core::shard::Shard;
use ticketrail_core::{Command, State, TlsPolicy};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::peer::ask_shard_request::Question;
use tokio::time::Instant;

use super::Shards;
use crate::runtime::half_way;

impl Shards {
    /// All shards but this one.
    pub(crate) fn others(&self) -> Vec<Shard> {
        self.log.replica.with_state(|state: &State| {
            let all = state.catalog().into_iter().flat_map(|it| &it.shards);
            let others = all.filter(|it| it.id != state.own_shard());
            others.cloned().collect()
        })
    }

    /// Fails unless all of these shards answer, and the policy would lock out none of their nodes.
    pub(crate) async fn check_tls_policy(
        &self,
        shards: &[Shard],
        policy: TlsPolicy,
        deadline: Instant,
    ) -> Result<(), Problem> {
        // Plain connections must be allowed again even while a shard is down.
        if policy == TlsPolicy::AllowPlain {
            return Ok(());
        }
        let question = Question::CheckTls(policy == TlsPolicy::Require);
        let checks = shards.iter().map(async |shard| {
            let checked = self.ask(shard, question.clone(), half_way(deadline)).await;
            checked.map_err(|why| about(shard, "cannot take the TLS policy", &why))
        });
        try_join_all(checks).await.map(drop)
    }

    /// Gives the policy to each of these shards that answers.
    pub(crate) async fn share_tls_policy(
        &self,
        shards: &[Shard],
        policy: TlsPolicy,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let changes = shards.iter().map(async |shard| {
            let cluster_id = shard.cluster_id;
            let command = Command::SetTlsPolicy(SetTlsPolicy { cluster_id, policy });
            let changed = self.propose(shard, None, command, half_way(deadline)).await;
            changed.map_err(|why| {
                about(
                    shard,
                    "lacks the new TLS policy, so set it again later",
                    &why,
                )
            })
        });
        join_all(changes).await.into_iter().collect()
    }
}

fn about(shard: &Shard, what: &str, why: &Problem) -> Problem {
    let message = format!("shard `{}` {what}: {}", shard.name, why.message());
    let reason = match why.reason() {
        Reason::TlsNotReady => Reason::TlsNotReady,
        _ => Reason::ShardNotReady,
    };
    Problem::new(reason, message)
}
