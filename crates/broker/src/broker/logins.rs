//! How a protocol gets a [`Caller`]. `access` does the work.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::shard::ShardId;
use ticketrail_core::{NodeId, SecretId, UserRow};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::scram::{ITERATIONS, Salt};
use tokio::time::Instant;

use super::Broker;
use crate::access::caller::Caller;
use crate::access::log_in::Credentials;
use crate::access::open_to::OpenTo;
use crate::access::scram::ScramChallenge;
use crate::access::source::Source;
use crate::access::token::has_token_prefix;
use crate::cluster::health::Unhealthy;
use crate::log::submit::RETRY_AFTER;
use crate::runtime::half_way;

/// If there is a leader, a node hears of it within this time after its start.
const FIRST_CONTACT_MAX: Duration = Duration::from_secs(3);

impl Broker {
    /// A caller that represents the node itself and has every right.
    #[must_use]
    pub fn own_caller(&self) -> Caller {
        self.access().own_caller()
    }

    /// Whether a text is meant as a token for this cluster. A protocol that ignores the tokens of other systems asks this.
    #[must_use]
    pub fn is_token(&self, text: &str) -> bool {
        has_token_prefix(text) || self.access().takes_as_jwt(text)
    }

    /// Each OIDC provider's name, and whether the last fetch of its keys succeeded.
    #[must_use]
    pub fn oidc_reachability(&self) -> Vec<(String, bool)> {
        let providers = self.access().oidc.as_ref();
        providers.map(|it| it.reachability()).unwrap_or_default()
    }

    /// Finds the user whom these credentials belong to. A node that has just started catches up first.
    ///
    /// # Errors
    /// `NOT_LOGGED_IN`; `OVERLOADED` if passwords must wait or the user has too many connections; `NO_LEADER` if this node cannot know.
    pub async fn log_in(
        &self,
        credentials: Credentials<'_>,
        source: &Arc<Source>,
        deadline: Instant,
    ) -> Result<Caller, Problem> {
        self.learn_users(deadline).await?;
        self.log_in_for_status(credentials, source, deadline).await
    }

    /// Logs in, but a node that cannot catch up relies on the users on its disk. This is for the node's own status, which
    /// operators need most while there is no leader. Use the caller for nothing else before [`Self::knows_users`].
    ///
    /// # Errors
    /// As [`Self::log_in`].
    pub async fn log_in_for_status(
        &self,
        credentials: Credentials<'_>,
        source: &Arc<Source>,
        deadline: Instant,
    ) -> Result<Caller, Problem> {
        if !self.knows_users() && self.access().directory.has_users() && !source.is_admin_socket() {
            self.try_to_learn_users(deadline).await?;
        }
        self.access().log_in(credentials, source, deadline).await
    }

    /// Catches up after a restart, since users may have been removed while this node was down.
    /// Fails if the node is still behind but expected to catch up soon; succeeds if it cannot catch up at all.
    async fn try_to_learn_users(&self, deadline: Instant) -> Result<(), Problem> {
        let access = self.access();
        let contact_by = access.started + FIRST_CONTACT_MAX;
        let is_about_to = || {
            let unhealthy = self.health().unhealthy;
            let advances = matches!(
                unhealthy,
                None | Some(
                    Unhealthy::LeaderUntried
                        | Unhealthy::Fetches
                        | Unhealthy::CatchesUp
                        | Unhealthy::Lags { .. }
                )
            );
            !self.knows_users() && (advances || Instant::now() < contact_by)
        };
        let until = half_way(deadline).min(Instant::now() + FIRST_CONTACT_MAX);
        if is_about_to() && access.catch_up(until).await.is_err() && is_about_to() {
            let message = "this node has restarted, and cannot authenticate clients until it has caught up; try again, or ask another node";
            return Err(Problem::new(Reason::NoLeader, message).retry_after(RETRY_AFTER));
        }
        Ok(())
    }

    /// The secret that an access key with this id has, whether or not it exists; `None` if this node has no signing key.
    #[must_use]
    pub fn secret_access_key(&self, id: SecretId) -> Option<String> {
        Some(self.access().signing_key.as_ref()?.secret_of(id))
    }

    /// Begins a SCRAM login. The answer does not tell whether the user exists.
    #[must_use]
    pub fn scram_challenge(&self, user: &str) -> ScramChallenge {
        ScramChallenge {
            nonce: format!("{:032x}", self.random()),
            salt: self.scram_salt(user),
            iterations: ITERATIONS,
        }
    }

    pub(crate) fn scram_salt(&self, user: &str) -> Salt {
        // If the shards derived different salts, that would tell that a user does not exist.
        let main = self.shard(ShardId::MAIN).map(|it| it.cluster_id);
        let cluster_id = main.unwrap_or(self.parts.cluster.cluster_id);
        self.access().scram_salt(cluster_id, user)
    }

    /// The caller for a connection that has shown the certificate of a node. It may ask for the status, and to be added and promoted.
    #[must_use]
    pub fn node_caller(&self, node: NodeId, source: &Arc<Source>) -> Caller {
        self.access().node_caller(node, source)
    }

    /// Whether this node has caught up with the log since it started.
    #[must_use]
    pub fn knows_users(&self) -> bool {
        self.access().directory.is_current()
    }

    /// Whether there is a user besides `anonymous`.
    #[must_use]
    pub fn has_users(&self) -> bool {
        self.access().directory.has_users()
    }

    /// Whether this node has also caught up recently enough to allow a call: it may have been cut off while a right was revoked.
    #[must_use]
    pub fn has_fresh_users(&self) -> bool {
        self.access().is_fresh()
    }

    /// Catches up with the log, unless [`Self::has_fresh_users`].
    ///
    /// # Errors
    /// No leader in time.
    pub async fn learn_users(&self, deadline: Instant) -> Result<(), Problem> {
        match self.has_fresh_users() {
            true => Ok(()),
            false => self.access().catch_up(deadline).await,
        }
    }

    /// Limits the access of `anonymous` to `last_known` until [`Self::knows_users`], since the state on the disk may be out of date.
    pub fn presume_open_to(&self, last_known: OpenTo) {
        self.access().directory.presume(last_known);
    }

    /// The record of the user `anonymous`, with the rights that this node currently grants it.
    #[must_use]
    pub fn anonymous(&self) -> Arc<UserRow> {
        self.access().directory.anonymous_row()
    }
}
