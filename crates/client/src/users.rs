//! Users, their secrets and rights, and the audit log. These calls need the right `admin`.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use ticketrail_api::v1;

use crate::client::Client;
use crate::client::call::{Repeat, all_pages};
use crate::client::compatibility::USER_CALL;
use crate::error::Result;
use crate::overview::{ask_members, polling_options};
use crate::topology::PAGE_SIZE;

/// How long one node may take to report its login activity.
const NODE_TIMEOUT: Duration = Duration::from_secs(3);

/// The authentication activity that each node has recorded since it started. Each node keeps its own counts.
#[derive(Debug, Clone, Default)]
pub struct LoginActivity {
    /// The answer of each node, by its id.
    pub nodes: Vec<v1::GetLoginActivityResponse>,
    /// The ids of the cluster members that did not answer.
    pub silent: Vec<u64>,
}

impl Client {
    /// Creates a user. The user's token, or the secret of its access key, is returned only in this response, and cannot be retrieved later.
    ///
    /// # Errors
    ///
    /// `USER_EXISTS`, `TOO_MANY_USERS`, `INVALID_FIELD`; `NOT_YET` until all nodes run release 0.3.0; and the errors common to all calls: see
    /// [`Error`](crate::Error). The call is not retried if its outcome is unknown.
    pub async fn create_user(
        &self,
        request: v1::CreateUserRequest,
    ) -> Result<v1::CreateUserResponse> {
        self.check_secret(request.secret.as_ref()).await?;
        if !request.home.is_empty() {
            self.check_field_of_0_5_0("home").await?;
        }
        self.call_newer(USER_CALL, Repeat::IfNothingDone, request)
            .await
    }

    /// A user, without the values of its credentials.
    ///
    /// # Errors
    ///
    /// `USER_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn user(&self, name: impl Into<String>) -> Result<v1::User> {
        let request = v1::GetUserRequest { name: name.into() };
        let answer = self.call_newer(USER_CALL, Repeat::Always, request);
        Ok(answer.await?.user.unwrap_or_default())
    }

    /// All users by name, `anonymous` among them.
    ///
    /// # Errors
    ///
    /// The errors common to all calls: see [`Error`](crate::Error).
    pub async fn users(&self) -> Result<Vec<v1::User>> {
        all_pages(|page_token| async {
            let request = v1::ListUsersRequest {
                page_size: Some(PAGE_SIZE),
                page_token,
            };
            let page = self.call_newer(USER_CALL, Repeat::Always, request).await?;
            Ok((page.users, page.next_page_token))
        })
        .await
    }

    /// Changes a user's permissions, description or connection limit, or disables it.
    ///
    /// # Errors
    ///
    /// `USER_NOT_FOUND`, `LAST_ADMIN`, `WOULD_LOCK_OUT`, `INVALID_FIELD`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn update_user(
        &self,
        request: v1::UpdateUserRequest,
    ) -> Result<v1::UpdateUserResponse> {
        if request.home.is_some() {
            self.check_field_of_0_5_0("home").await?;
        }
        self.call_newer(USER_CALL, Repeat::Always, request).await
    }

    /// Deletes a user. Deleting `anonymous` only removes all its permissions.
    ///
    /// # Errors
    ///
    /// `USER_NOT_FOUND`, `LAST_ADMIN`, `WOULD_LOCK_OUT`; and the errors common to all calls: see [`Error`](crate::Error).
    /// The call is not retried if its outcome is unknown.
    pub async fn delete_user(&self, name: impl Into<String>) -> Result<v1::DeleteUserResponse> {
        let request = v1::DeleteUserRequest { name: name.into() };
        self.call_newer(USER_CALL, Repeat::IfNothingDone, request)
            .await
    }

    /// Adds a credential to a user. A new token, or the secret of a new access key, is returned only in this response, and cannot be retrieved later.
    ///
    /// # Errors
    ///
    /// `USER_NOT_FOUND`, `LAST_ADMIN`, `INVALID_FIELD`; and the errors common to all calls: see [`Error`](crate::Error).
    /// The call is not retried if its outcome is unknown.
    pub async fn add_secret(&self, request: v1::AddSecretRequest) -> Result<v1::AddSecretResponse> {
        self.check_secret(request.secret.as_ref()).await?;
        self.call_newer(USER_CALL, Repeat::IfNothingDone, request)
            .await
    }

    /// Sets when a credential expires, and returns its user.
    ///
    /// # Errors
    ///
    /// `USER_NOT_FOUND`, `SECRET_NOT_FOUND`, `LAST_ADMIN`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn end_secret(&self, request: v1::EndSecretRequest) -> Result<v1::User> {
        let answer = self.call_newer(USER_CALL, Repeat::Always, request);
        Ok(answer.await?.user.unwrap_or_default())
    }

    /// Whether a user has a permission on a name, and which rule grants it. An empty namespace in `wanted` means `default`.
    ///
    /// # Errors
    ///
    /// `USER_NOT_FOUND`, `INVALID_FIELD`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn explain_access(
        &self,
        user: impl Into<String>,
        wanted: v1::Permission,
    ) -> Result<v1::ExplainAccessResponse> {
        let request = v1::ExplainAccessRequest {
            user: user.into(),
            wanted: Some(wanted),
        };
        self.call_newer(USER_CALL, Repeat::Always, request).await
    }

    /// A page of the audit log, the newest entry first. An empty namespace in the request matches all.
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn audit_page(
        &self,
        request: v1::ListAuditEntriesRequest,
    ) -> Result<v1::ListAuditEntriesResponse> {
        self.call_newer("the audit log", Repeat::Always, request)
            .await
    }

    /// Asks every member for the authentication activity of one user, or of all users if `user` is empty.
    ///
    /// # Errors
    ///
    /// The errors common to all calls, if no node answers: see [`Error`](crate::Error).
    pub async fn login_activity(&self, user: &str) -> Result<LoginActivity> {
        // Ask one node first, so that a refusal is returned as an error and does not look like the silence of all nodes.
        let mut nodes = vec![self.activity_of_one_node(user).await?];
        let first = nodes[0].node_id;
        let answers = ask_members(self, NODE_TIMEOUT).await;
        let known = answers.nodes();
        let others = known
            .iter()
            .filter(|node| node.node_id != first && node.own.is_some());
        let options = polling_options(self, NODE_TIMEOUT);
        let others = others.filter_map(|node| options.clone().connect_lazy(node.endpoint?).ok());
        let others: Vec<Self> = others.collect();
        let asked = join_all(others.iter().map(|one| one.activity_of_one_node(user))).await;
        nodes.extend(asked.into_iter().flatten());
        // Remove duplicate answers: behind a load balancer, two endpoints may lead to the same node.
        nodes.sort_by_key(|node| node.node_id);
        nodes.dedup_by_key(|node| node.node_id);
        let heard: BTreeSet<u64> = nodes.iter().map(|node| node.node_id).collect();
        let members = known.iter().map(|node| node.node_id);
        let silent = members.filter(|id| !heard.contains(id)).collect();
        Ok(LoginActivity { nodes, silent })
    }

    /// A node that does not know a kind of secret would only report that the secret has none.
    async fn check_secret(&self, secret: Option<&v1::NewSecret>) -> Result<()> {
        match secret.and_then(|secret| secret.kind.as_ref()) {
            Some(v1::new_secret::Kind::AccessKey(_)) => {
                self.check_field_of_0_4_0("secret.access_key").await
            }
            Some(v1::new_secret::Kind::ScramPassword(_)) => {
                self.check_field_of_0_4_0("secret.scram_password").await
            }
            Some(v1::new_secret::Kind::PasswordHash(_)) => {
                self.check_field_of_0_5_0("secret.password_hash").await
            }
            _ => Ok(()),
        }
    }

    async fn activity_of_one_node(&self, user: &str) -> Result<v1::GetLoginActivityResponse> {
        let request = v1::GetLoginActivityRequest {
            user: user.to_owned(),
        };
        self.call_newer(USER_CALL, Repeat::Always, request).await
    }
}
