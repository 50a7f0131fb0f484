//! Exports a node's data for backups, and writes audit entries for actions that have no command of their own.

use std::time::Duration;

use ticketrail_core::{Act, Right};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_raft::Source;
use tokio::time::{Instant, timeout_at};

use super::Broker;
use super::authorized::AuthorizedBroker;
use crate::access::Resource;
use crate::runtime::half_way;

/// The retry delay for a client whose export was refused.
const EXPORT_AGAIN_AFTER: Duration = Duration::from_secs(1);
/// How long an action waits for its audit entry to be written.
const NOTE_WAIT_MAX: Duration = Duration::from_secs(2);

impl AuthorizedBroker {
    /// Returns a consistent copy of this node's state and message bodies, to be read in pieces. It includes everything that
    /// was confirmed before this call.
    ///
    /// # Errors
    /// The caller lacks the right `backup`; no leader in time; too many exports are in progress; the copy was not ready in time.
    pub async fn export(&self, deadline: Instant) -> Result<Source, Problem> {
        self.caller()
            .require(Right::Backup, Resource::CLUSTER)
            .await?;
        self.log().read_barrier(deadline).await?;
        self.broker()
            .try_to_note(
                self.caller().act_in_cluster("Backup", "", String::new()),
                deadline,
            )
            .await;
        let export = timeout_at(deadline, self.replica().export()).await;
        let export = export.unwrap_or_else(|_| Err("it was not ready in time".to_owned()));
        export.map_err(|why| {
            let message = format!(
                "this node cannot take a backup now: {why}; try again, or ask another node"
            );
            Problem::new(Reason::Overloaded, message).retry_after(EXPORT_AGAIN_AFTER)
        })
    }
}

impl Broker {
    /// Tries briefly to write an audit entry, and returns whether that succeeded. On failure it only logs a warning, because a backup or
    /// a membership change may be needed to rescue a cluster that cannot write.
    pub async fn try_to_note(&self, act: Act, deadline: Instant) -> bool {
        let until = half_way(deadline).min(Instant::now() + NOTE_WAIT_MAX);
        let node = self.authorized_for(&self.own_caller());
        let Err(problem) = node.note(act.clone(), until).await else {
            return true;
        };
        tracing::warn!(
            target: "audit",
            user = act.user,
            address = act.address,
            action = act.action,
            name = act.name,
            detail = act.detail,
            %problem,
            "an action may be missing from the audit log"
        );
        false
    }
}
