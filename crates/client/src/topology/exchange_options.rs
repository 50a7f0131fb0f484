//! A builder for the settings of an exchange.

use ticketrail_api::v1::{self, ExchangeType};

use super::Labels;
use crate::client::Client;
use crate::error::Result;

/// The settings of an exchange, for [`Client::declare_exchange`].
///
/// For the calls that take [`ExchangeSettings`](v1::ExchangeSettings), convert it with `into()`; that leaves the labels out.
#[derive(Debug, Clone, PartialEq)]
#[must_use]
pub struct ExchangeOptions {
    settings: v1::ExchangeSettings,
    labels: Labels,
}

impl Client {
    /// Creates an exchange unless it exists with the same settings. Give its type, or [`ExchangeOptions`].
    ///
    /// ```no_run
    /// use ticketrail_client::{Binding, Client, ExchangeType};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// client.declare_exchange("events", ExchangeType::Topic).await?;
    /// client.create_binding(Binding::to_queue("events", "orders").key("order.*")).await?;
    /// client.publish_to_exchange("events", "order.paid", "one coffee").await?;
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `ALREADY_EXISTS` if the exchange has other settings; and as [`create_exchange_with_labels`](Client::create_exchange_with_labels).
    pub async fn declare_exchange(
        &self,
        name: impl Into<String>,
        options: impl Into<ExchangeOptions>,
    ) -> Result<v1::CreateExchangeResponse> {
        let ExchangeOptions { settings, labels } = options.into();
        self.create_exchange_with_labels(name, settings, labels)
            .await
    }
}

impl ExchangeOptions {
    /// An exchange of this type. The type cannot be changed later.
    pub fn new(kind: ExchangeType) -> Self {
        let settings = v1::ExchangeSettings {
            r#type: kind.into(),
            ..Default::default()
        };
        let labels = Labels::new();
        Self { settings, labels }
    }

    /// The exchange that gets the messages that match no binding. It must exist.
    pub fn alternate(mut self, exchange: impl Into<String>) -> Self {
        self.settings.alternate_exchange = exchange.into();
        self
    }

    /// Whether the exchange is deleted with its last binding; default `false`.
    pub fn auto_delete(mut self, auto_delete: bool) -> Self {
        self.settings.auto_delete = auto_delete;
        self
    }

    /// Whether the exchange follows [RabbitMQ's rules](v1::ExchangeSettings::rabbitmq_rules); default `false`.
    pub fn rabbitmq_rules(mut self, follows: bool) -> Self {
        self.settings.rabbitmq_rules = follows;
        self
    }

    /// Adds a label, which is set even if the exchange already exists. The exchange's other labels are kept.
    pub fn label(mut self, key: impl Into<String>, text: impl Into<String>) -> Self {
        self.labels.insert(key.into(), text.into());
        self
    }
}

impl From<ExchangeType> for ExchangeOptions {
    fn from(kind: ExchangeType) -> Self {
        Self::new(kind)
    }
}

impl From<ExchangeOptions> for v1::ExchangeSettings {
    fn from(options: ExchangeOptions) -> Self {
        options.settings
    }
}
