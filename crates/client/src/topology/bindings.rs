//! Bindings: the rules by which exchanges route messages.

use ticketrail_api::v1::binding::Destination;
use ticketrail_api::v1::list_bindings_request::Filter;
use ticketrail_api::v1::{self, HeadersMatch};

use super::PAGE_SIZE;
use crate::client::Client;
use crate::client::call::{Repeat, all_pages};
use crate::data::message::HeaderValue;
use crate::error::Result;

/// A rule by which an exchange routes messages. Its options depend on the type of the exchange:
///
/// ```
/// use ticketrail_client::Binding;
///
/// // fanout: every message
/// let all = Binding::to_queue("news", "inbox");
/// // direct: messages with this key
/// let errors = Binding::to_queue("severity", "errors").key("error");
/// // topic: messages whose key fits, where `*` is any one word and `#` any number of them
/// let kernel = Binding::to_queue("logs", "kernel").key("kern.#");
/// // headers: messages that have these
/// let orders = Binding::to_queue("events", "orders")
///     .header("type", "order")
///     .header_exists("customer");
/// // any type: messages that pass a filter, too
/// let large = Binding::to_queue("news", "large").filter("region = 'eu' AND body.total > 100");
/// // To another exchange, which sends them on.
/// let audit = Binding::to_exchange("logs", "audit").key("#");
/// ```
#[derive(Debug, Clone, PartialEq)]
pub struct Binding(v1::Binding);

impl Binding {
    /// A binding from an exchange to a queue.
    pub fn to_queue(exchange: impl Into<String>, queue: impl Into<String>) -> Self {
        Self::new(exchange.into(), Destination::Queue(queue.into()))
    }

    /// A binding from an exchange to another exchange. It must not create a routing cycle.
    pub fn to_exchange(exchange: impl Into<String>, other: impl Into<String>) -> Self {
        Self::new(exchange.into(), Destination::ToExchange(other.into()))
    }

    fn new(exchange: String, destination: Destination) -> Self {
        Self(v1::Binding {
            exchange,
            destination: Some(destination),
            ..Default::default()
        })
    }

    /// The binding key that a direct exchange matches, up to 255 bytes; for a topic exchange a pattern such as `orders.*`.
    #[must_use]
    pub fn key(mut self, key: impl Into<String>) -> Self {
        self.0.routing_key = key.into();
        self
    }

    /// For a headers exchange: the message must have this header, with this value of the same type. Up to 16, each key once.
    #[must_use]
    pub fn header(self, key: impl Into<String>, value: impl Into<HeaderValue>) -> Self {
        let value = v1::HeaderValue {
            value: Some(value.into().into()),
        };
        self.wants(key.into(), Some(value))
    }

    /// For a headers exchange: the message must have this header, whatever its value.
    #[must_use]
    pub fn header_exists(self, key: impl Into<String>) -> Self {
        self.wants(key.into(), None)
    }

    fn wants(mut self, key: String, value: Option<v1::HeaderValue>) -> Self {
        self.0.headers.push(v1::HeaderMatch { key, value });
        self
    }

    /// Makes one matching header enough. By default all of them must match.
    #[must_use]
    pub fn any_header(mut self) -> Self {
        self.0.r#match = HeadersMatch::Any.into();
        self
    }

    /// A condition on headers, properties and the body that a message must meet, too: in the syntax of SQL, or as a filter policy of
    /// Amazon SNS. Its text is a part of the binding's identity.
    #[must_use]
    pub fn filter(mut self, filter: impl Into<String>) -> Self {
        self.0.filter = filter.into();
        self
    }

    /// Adds a label, which [`Client::create_binding`] sets even if the binding already exists. Labels are not part of a binding's identity.
    #[must_use]
    pub fn label(mut self, key: impl Into<String>, text: impl Into<String>) -> Self {
        self.0.labels.insert(key.into(), text.into());
        self
    }
}

impl From<Binding> for v1::Binding {
    fn from(binding: Binding) -> Self {
        binding.0
    }
}

impl Client {
    /// Binds an exchange to a queue or to another exchange. If the binding already exists, it is returned with `already_existed` set.
    /// A queue that several bindings lead to gets each message once.
    ///
    /// # Errors
    ///
    /// `EXCHANGE_NOT_FOUND`, `QUEUE_NOT_FOUND`, `ROUTING_CYCLE`, `INVALID_FIELD`, `TOO_MANY_BINDINGS`; and the errors common to all calls: see
    /// [`Error`](crate::Error).
    pub async fn create_binding(
        &self,
        binding: impl Into<v1::Binding>,
    ) -> Result<v1::CreateBindingResponse> {
        let binding = binding.into();
        self.check_labels([&binding.labels]).await?;
        self.check_binding_filter(&binding).await?;
        let request = v1::CreateBindingRequest {
            namespace: self.namespace.clone(),
            binding: Some(binding),
        };
        self.call(Repeat::Always, request).await
    }

    /// A page of the namespace's bindings: oldest exchange first, and oldest binding first within an exchange. A `filter` of `None` selects all
    /// bindings. `page_token` is the `next_page_token` of the previous page, and empty for the first page.
    ///
    /// # Errors
    ///
    /// `EXCHANGE_NOT_FOUND`, `QUEUE_NOT_FOUND`, `INVALID_FIELD` for the token; and the errors common to all calls: see
    /// [`Error`](crate::Error).
    pub async fn list_bindings_page(
        &self,
        filter: Option<Filter>,
        page_token: impl Into<String>,
    ) -> Result<v1::ListBindingsResponse> {
        let request = v1::ListBindingsRequest {
            namespace: self.namespace.clone(),
            filter,
            page_size: Some(PAGE_SIZE),
            page_token: page_token.into(),
        };
        self.call(Repeat::Always, request).await
    }

    /// All bindings of the namespace, of one exchange, or to one destination, in that order.
    ///
    /// ```no_run
    /// use ticketrail_client::{BindingFilter, Client};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let to_errors = BindingFilter::Queue("errors".to_owned());
    /// for binding in client.list_bindings(Some(to_errors)).await? {
    ///     println!("{} from {}", binding.routing_key, binding.exchange);
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// As [`list_bindings_page`](Client::list_bindings_page).
    pub async fn list_bindings(&self, filter: Option<Filter>) -> Result<Vec<v1::Binding>> {
        all_pages(|page_token| async {
            let page = self.list_bindings_page(filter.clone(), page_token).await?;
            Ok((page.bindings, page.next_page_token))
        })
        .await
    }

    /// Deletes the binding that is equal to this one.
    ///
    /// # Errors
    ///
    /// `EXCHANGE_NOT_FOUND`, `QUEUE_NOT_FOUND`, `BINDING_NOT_FOUND`; and the errors common to all calls: see [`Error`](crate::Error).
    /// The call is not retried if its outcome is unknown.
    pub async fn delete_binding(
        &self,
        binding: impl Into<v1::Binding>,
    ) -> Result<v1::DeleteBindingResponse> {
        let binding = binding.into();
        self.check_binding_filter(&binding).await?;
        let request = v1::DeleteBindingRequest {
            namespace: self.namespace.clone(),
            binding: Some(binding),
        };
        self.call(Repeat::IfNothingDone, request).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_api::v1::header_value::Value;

    #[test]
    fn a_binding_says_what_it_takes_and_where_it_leads() {
        let binding = Binding::to_queue("events", "orders")
            .header("customer", 12)
            .header_exists("type")
            .any_header();
        let binding = v1::Binding::from(binding);
        assert_eq!(binding.exchange, "events");
        assert_eq!(
            binding.destination,
            Some(Destination::Queue("orders".to_owned()))
        );
        assert_eq!(binding.r#match(), HeadersMatch::Any);
        let values = binding.headers.iter().map(|header| {
            let value = header.value.as_ref();
            value.and_then(|value| value.value.clone())
        });
        assert_eq!(values.collect::<Vec<_>>(), [Some(Value::Integer(12)), None]);

        let onwards = v1::Binding::from(Binding::to_exchange("logs", "audit").key("#"));
        assert_eq!(
            (onwards.routing_key.as_str(), onwards.destination),
            ("#", Some(Destination::ToExchange("audit".to_owned())))
        );
    }
}
