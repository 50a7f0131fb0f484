//! Namespaces.

use ticketrail_api::v1;

use super::{Labels, PAGE_SIZE};
use crate::client::Client;
use crate::client::call::{Repeat, all_pages};
use crate::client::compatibility::not_yet;
use crate::error::Result;

impl Client {
    /// Creates a namespace. If it already exists, it is returned unchanged, with `already_existed` set.
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD`, `TOO_MANY_NAMESPACES`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn create_namespace(
        &self,
        name: impl Into<String>,
    ) -> Result<v1::CreateNamespaceResponse> {
        self.create_namespace_with_labels(name, Labels::new()).await
    }

    /// As `create_namespace`, and sets these labels in the same command, even if the namespace already exists. Its other labels are kept.
    ///
    /// # Errors
    ///
    /// Those of `create_namespace` and of [`update_labels`](Client::update_labels).
    pub async fn create_namespace_with_labels(
        &self,
        name: impl Into<String>,
        labels: Labels,
    ) -> Result<v1::CreateNamespaceResponse> {
        self.check_labels([&labels]).await?;
        let request = v1::CreateNamespaceRequest {
            name: name.into(),
            labels,
        };
        self.call(Repeat::Always, request).await
    }

    /// Returns a namespace.
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn get_namespace(&self, name: impl Into<String>) -> Result<v1::Namespace> {
        let request = v1::GetNamespaceRequest { name: name.into() };
        let response = self.call(Repeat::Always, request).await?;
        Ok(response.namespace.unwrap_or_default())
    }

    /// All namespaces, by name.
    ///
    /// # Errors
    ///
    /// The errors common to all calls: see [`Error`](crate::Error).
    pub async fn list_namespaces(&self) -> Result<Vec<v1::Namespace>> {
        all_pages(|page_token| async {
            let request = v1::ListNamespacesRequest {
                page_size: Some(PAGE_SIZE),
                page_token,
                ..Default::default()
            };
            let page = self.call(Repeat::Always, request).await?;
            Ok((page.namespaces, page.next_page_token))
        })
        .await
    }

    /// Sets the quota of a namespace, and returns it with its quota and usage. An empty namespace in the request means that of this client.
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`; `NOT_YET` until all nodes run release 0.3.0, or 0.5.0 for `max_deduplication_ids`; and the errors common to all
    /// calls: see [`Error`](crate::Error).
    pub async fn set_quota(&self, mut request: v1::SetQuotaRequest) -> Result<v1::Namespace> {
        self.fill_namespace(&mut request.namespace);
        let (what, max_ids) = ("setting a quota", request.max_deduplication_ids);
        let answer = self.call_newer(what, Repeat::Always, request);
        let namespace = answer.await?.namespace.unwrap_or_default();
        // An older node ignores this limit, and sets the others.
        let is_set = namespace
            .quota
            .is_some_and(|it| it.max_deduplication_ids > 0);
        if max_ids > Some(0) && !is_set {
            return Err(not_yet("`max_deduplication_ids`").with_field("max_deduplication_ids"));
        }
        Ok(namespace)
    }

    /// Deletes an empty namespace.
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`, `NAMESPACE_NOT_EMPTY`, `INVALID_FIELD` for `default`; and the errors common to all calls: see [`Error`](crate::Error).
    /// The call is not retried if its outcome is unknown.
    pub async fn delete_namespace(
        &self,
        name: impl Into<String>,
    ) -> Result<v1::DeleteNamespaceResponse> {
        let request = v1::DeleteNamespaceRequest { name: name.into() };
        self.call(Repeat::IfNothingDone, request).await
    }
}
