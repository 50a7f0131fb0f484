//! `UserService`: users, their secrets and rights, and the audit log.

mod reports;

use std::sync::Arc;

use prost::Message as _;
use ticketrail_broker::limits::PAGE_DEFAULT;
use ticketrail_broker::{Committed, PageSize, SecretDelay, Valid, secret_id};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::user_service_server::UserService;
use ticketrail_proto::{public, v1};
use tonic::{Request, Response};

use super::Answer;
use crate::call::{admitted, admitted_locally};
use crate::{convert, limits};

/// `ticketrail.v1.UserService`.
pub(crate) struct Users(pub(crate) Arc<Gateway>);

#[tonic::async_trait]
impl UserService for Users {
    async fn who_am_i(&self, request: Request<v1::WhoAmIRequest>) -> Answer<v1::WhoAmIResponse> {
        let (_, _, broker) = admitted_locally(request)?;
        let user = broker.who_am_i().await?;
        Ok(Response::new(v1::WhoAmIResponse {
            user: Some(public::user(&user)),
            secret_id: broker
                .caller()
                .secret()
                .map(public::secret_id)
                .unwrap_or_default(),
            open: broker.is_cluster_open(),
            certificate_refusal: broker.caller().certificate_refusal().unwrap_or_default(),
        }))
    }

    async fn create_user(
        &self,
        request: Request<v1::CreateUserRequest>,
    ) -> Answer<v1::CreateUserResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let new = Valid::new_user(request)?;
        let committed = broker.create_user(new, deadline).await?;
        Ok(Response::new(v1::CreateUserResponse {
            user: Some(public::user(&committed.value.user)),
            position: position(&committed),
            token: committed.value.issued.token,
            secret_access_key: committed.value.issued.secret_access_key,
        }))
    }

    async fn get_user(&self, request: Request<v1::GetUserRequest>) -> Answer<v1::GetUserResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let user = broker.user(&request.name, deadline).await?;
        let user = Some(public::user(&user));
        Ok(Response::new(v1::GetUserResponse { user }))
    }

    async fn list_users(
        &self,
        request: Request<v1::ListUsersRequest>,
    ) -> Answer<v1::ListUsersResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let size = PageSize::new(request.page_size, PAGE_DEFAULT)?;
        let after = convert::page_token(&request.page_token)?.unwrap_or_default();
        let rows = broker.users(after, size, deadline).await?;
        let (mut users, mut bytes) = (Vec::new(), 0);
        for row in rows.iter().take(size.get()) {
            let user = public::user(row);
            bytes += user.encoded_len();
            users.push(user);
            if bytes >= limits::USERS_PAGE_BYTES {
                break;
            }
        }
        let last = users.last().filter(|_| users.len() < rows.len());
        let next = last.map(|user| convert::next_page_token(&user.name));
        Ok(Response::new(v1::ListUsersResponse {
            users,
            next_page_token: next.unwrap_or_default(),
        }))
    }

    async fn update_user(
        &self,
        request: Request<v1::UpdateUserRequest>,
    ) -> Answer<v1::UpdateUserResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let update = Valid::user_update(request)?;
        let committed = broker.update_user(update, deadline).await?;
        Ok(Response::new(v1::UpdateUserResponse {
            user: Some(public::user(&committed.value.user)),
            changed: committed.value.changed,
            position: position(&committed),
        }))
    }

    async fn delete_user(
        &self,
        request: Request<v1::DeleteUserRequest>,
    ) -> Answer<v1::DeleteUserResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let position = position(&broker.delete_user(&request.name, deadline).await?);
        Ok(Response::new(v1::DeleteUserResponse { position }))
    }

    async fn add_secret(
        &self,
        request: Request<v1::AddSecretRequest>,
    ) -> Answer<v1::AddSecretResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let secret = Valid::secret(request.secret.unwrap_or_default())?;
        let end_others = SecretDelay::new(request.end_others_after.as_ref(), "end_others_after")?;
        let added = broker.add_secret(&request.user, &secret, end_others, deadline);
        let committed = added.await?;
        Ok(Response::new(v1::AddSecretResponse {
            user: Some(public::user(&committed.value.user)),
            position: position(&committed),
            secret_id: committed
                .value
                .secret
                .map(public::secret_id)
                .unwrap_or_default(),
            token: committed.value.issued.token,
            secret_access_key: committed.value.issued.secret_access_key,
        }))
    }

    async fn end_secret(
        &self,
        request: Request<v1::EndSecretRequest>,
    ) -> Answer<v1::EndSecretResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let must = "16 hexadecimal digits, as `ticketrail user show` lists them";
        let secret = secret_id(&request.secret_id);
        let secret = secret.ok_or_else(|| Problem::invalid_field("secret_id", must))?;
        let after = SecretDelay::new(request.after.as_ref(), "after")?.unwrap_or_default();
        let ended = broker.end_secret(&request.user, secret, after, deadline);
        let committed = ended.await?;
        Ok(Response::new(v1::EndSecretResponse {
            user: Some(public::user(&committed.value.user)),
            position: position(&committed),
        }))
    }

    async fn explain_access(
        &self,
        request: Request<v1::ExplainAccessRequest>,
    ) -> Answer<v1::ExplainAccessResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let wanted = Valid::permission(request.wanted.unwrap_or_default(), "wanted")?;
        let explained = broker.explain_access(&request.user, &wanted, deadline);
        Ok(Response::new(explained.await?))
    }

    async fn list_audit_entries(
        &self,
        request: Request<v1::ListAuditEntriesRequest>,
    ) -> Answer<v1::ListAuditEntriesResponse> {
        let (request, deadline, broker) = admitted(&self.0, request)?;
        let size = PageSize::new(request.page_size, PAGE_DEFAULT)?;
        let query = reports::audit_query(request)?;
        let page = broker.audit_page(&query, size, deadline).await?;
        Ok(Response::new(reports::audit_page(page)))
    }

    async fn get_login_activity(
        &self,
        request: Request<v1::GetLoginActivityRequest>,
    ) -> Answer<v1::GetLoginActivityResponse> {
        let (request, _, broker) = admitted_locally(request)?;
        let activity = broker.login_activity(&request.user).await?;
        Ok(Response::new(activity))
    }
}

fn position<T>(committed: &Committed<T>) -> Option<v1::CommitPosition> {
    committed.position.map(public::commit_position)
}
