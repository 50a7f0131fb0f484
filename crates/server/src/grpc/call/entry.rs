//! Authenticates a call, and refuses callers who lack the permission that the table in `need` requires.

use ticketrail_broker::{Caller, On};
use ticketrail_core::Right;
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::{Instant, timeout};
use tonic::codegen::http::HeaderMap;

use super::need::Need;
use crate::listen::Connection;
use crate::node::Node;

impl Node {
    /// The caller of a connection that has logged in and has what the call needs: nearly every call.
    pub(super) fn known_caller(
        &self,
        need: Need,
        connection: &Connection,
        headers: &HeaderMap,
    ) -> Option<Caller> {
        let caller = connection.login.remembered(headers)?;
        let passes = match need {
            Need::Nothing | Need::NoRight => true,
            Need::Status | Need::Rights => caller.is_let_in(),
            // These are rare, and their use by `anonymous` is noted.
            Need::AdminOrNode | Need::Here(_) | Need::Cluster(_) => false,
        };
        (passes && self.broker.knows_users()).then_some(caller)
    }

    /// The slow path, which may wait for a password hash or for the leader.
    pub(super) async fn let_in(
        &self,
        need: Need,
        connection: &Connection,
        headers: &HeaderMap,
        deadline: Instant,
    ) -> Result<Caller, Problem> {
        let login = &connection.login;
        let is_no_user = login.source().is_admin_socket() || login.node(headers).is_some();
        if !need.is_about_this_node() && !is_no_user {
            self.learn_users(deadline).await?;
        }
        if let Some(client) = &connection.client {
            login.source().introduce(client.program());
        }
        let caller = login.caller(&self.broker, headers, deadline).await?;
        if let Some(client) = &connection.client {
            client.logged_in(caller.name());
        }
        match need {
            Need::Nothing | Need::NoRight => {}
            Need::AdminOrNode if caller.node().is_some() => {}
            Need::Rights if caller.node().is_some() => caller.check(Right::Watch, On::default())?,
            Need::Status | Need::Rights => match timeout(
                deadline.duration_since(Instant::now()) / 2,
                caller.require_login(),
            )
            .await
            {
                Ok(verdict) => verdict?,
                // The leader is silent, and the client must still learn that it needs a login.
                Err(_) if self.broker.knows_users() => caller.check_login()?,
                Err(_) => return Err(Problem::no_leader(crate::limits::RETRY_AFTER)),
            },
            Need::AdminOrNode => caller.require_admin().await?,
            Need::Here(right) | Need::Cluster(right) => caller.require(right, On::CLUSTER).await?,
        }
        Ok(caller)
    }

    /// Waits until this node has caught up since its start, unless that is in vain.
    async fn learn_users(&self, deadline: Instant) -> Result<(), Problem> {
        if self.broker.knows_users() {
            return Ok(());
        }
        self.check_quorum()?;
        tokio::select! {
            biased;
            learned = self.broker.learn_users(deadline) => learned,
            () = self.quorum_loss.begins_anew() => {
                Err(self.towards(Problem::no_leader(crate::limits::RETRY_AFTER)))
            }
            () = self.stopping.refuses() => Err(self.shutting_down()),
        }
    }
}

/// Every listener gives its requests a connection, and the layer gives them a caller.
pub(super) fn no_caller() -> Problem {
    Problem::new(Reason::Internal, "the call has no user; please report this")
}
