//! The calls that manage exchanges. An exchange can route a published message to several queues.

use ticketrail_api::v1;

use super::{Labels, PAGE_SIZE};
use crate::client::Client;
use crate::client::call::{Repeat, all_pages};
use crate::error::Result;
use crate::publish::Publication;

impl Client {
    /// Creates an exchange; one that exists with the same settings is returned unchanged, with `already_existed`, and one with other
    /// settings is refused with `ALREADY_EXISTS`. [`declare_exchange`](Client::declare_exchange) takes the settings by name.
    ///
    /// ```no_run
    /// use ticketrail_client::{Binding, Client, ExchangeSettings, ExchangeType, Publication};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let settings = ExchangeSettings {
    ///     r#type: ExchangeType::Topic.into(),
    ///     ..ExchangeSettings::default()
    /// };
    /// client.create_exchange("logs", settings).await?;
    /// client.create_binding(Binding::to_queue("logs", "errors").key("*.error")).await?;
    /// client.publish([Publication::to_exchange("logs", "kern.error", "disk full")]).await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `ALREADY_EXISTS` (the settings that differ are the [violations](crate::Error::violations)), `EXCHANGE_NOT_FOUND` for the
    /// alternate exchange, `NAMESPACE_NOT_FOUND`, `INVALID_FIELD`, `TOO_MANY_EXCHANGES`; and the errors common to all calls: see
    /// [`Error`](crate::Error).
    pub async fn create_exchange(
        &self,
        name: impl Into<String>,
        settings: v1::ExchangeSettings,
    ) -> Result<v1::CreateExchangeResponse> {
        self.create_exchange_with_labels(name, settings, Labels::new())
            .await
    }

    /// As `create_exchange`, and sets these labels in the same command, even if the exchange already exists. Its other labels are kept.
    ///
    /// # Errors
    ///
    /// Those of `create_exchange` and of [`update_labels`](Client::update_labels).
    pub async fn create_exchange_with_labels(
        &self,
        name: impl Into<String>,
        settings: v1::ExchangeSettings,
        labels: Labels,
    ) -> Result<v1::CreateExchangeResponse> {
        self.check_labels([&labels]).await?;
        self.check_exchange_settings(&settings).await?;
        let request = v1::CreateExchangeRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
            settings: Some(settings),
            labels,
        };
        self.call(Repeat::Always, request).await
    }

    /// Returns an exchange.
    ///
    /// # Errors
    ///
    /// `EXCHANGE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn get_exchange(&self, name: impl Into<String>) -> Result<v1::Exchange> {
        let request = v1::GetExchangeRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
        };
        let response = self.call(Repeat::Always, request).await?;
        Ok(response.exchange.unwrap_or_default())
    }

    /// All exchanges of the namespace, by name, without the default one.
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn list_exchanges(&self) -> Result<Vec<v1::Exchange>> {
        all_pages(|page_token| async {
            let request = v1::ListExchangesRequest {
                namespace: self.namespace.clone(),
                page_size: Some(PAGE_SIZE),
                page_token,
            };
            let page = self.call(Repeat::Always, request).await?;
            Ok((page.exchanges, page.next_page_token))
        })
        .await
    }

    /// Sets an exchange's alternate exchange, which gets the messages that match no binding. `None` removes it.
    ///
    /// # Errors
    ///
    /// `EXCHANGE_NOT_FOUND`, `ROUTING_CYCLE`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn set_alternate_exchange(
        &self,
        name: impl Into<String>,
        alternate_exchange: Option<String>,
    ) -> Result<v1::UpdateExchangeResponse> {
        let request = v1::UpdateExchangeRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
            settings: Some(v1::ExchangeSettings {
                alternate_exchange: alternate_exchange.unwrap_or_default(),
                ..Default::default()
            }),
            update_mask: Some(prost_types::FieldMask {
                paths: vec!["alternate_exchange".to_owned()],
            }),
        };
        self.call(Repeat::Always, request).await
    }

    /// Deletes an exchange, and also its bindings if `with_bindings` is set. Messages already in queues stay there.
    ///
    /// # Errors
    ///
    /// `EXCHANGE_NOT_FOUND`; `EXCHANGE_IN_USE` if it has bindings, or if other exchanges route to it (the metadata `exchanges` names them);
    /// and the errors common to all calls: see [`Error`](crate::Error). The call is not retried if its outcome is unknown.
    pub async fn delete_exchange(
        &self,
        name: impl Into<String>,
        with_bindings: bool,
    ) -> Result<v1::DeleteExchangeResponse> {
        let request = v1::DeleteExchangeRequest {
            namespace: self.namespace.clone(),
            name: name.into(),
            with_bindings,
        };
        self.call(Repeat::IfNothingDone, request).await
    }

    /// Returns the route that a message would take, with its bindings, without publishing it; for one that would reach no queue, the
    /// closest binding. It also tells why each filter on the route fails.
    ///
    /// ```no_run
    /// use ticketrail_client::{Client, Publication};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let publication = Publication::to_exchange("logs", "kern.error", "");
    /// let route = client.explain_route(&publication).await?;
    /// println!("{} queues get it: {}", route.queue_count, route.queues.join(", "));
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `EXCHANGE_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn explain_route(
        &self,
        publication: &Publication,
    ) -> Result<v1::ExplainRouteResponse> {
        let item = &publication.0;
        let mut message = item.message.clone().unwrap_or_default();
        if !message.may_be_json_object() {
            message.body.clear();
        }
        let request = v1::ExplainRouteRequest {
            namespace: self.namespace.clone(),
            exchange: item.exchange.clone(),
            routing_key: item.routing_key.clone(),
            headers: message.headers,
            body: message.body,
            properties: message.properties,
        };
        self.call(Repeat::Always, request).await
    }
}
