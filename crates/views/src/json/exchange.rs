//! Exchanges.

use serde_json::{Value, json};
use ticketrail_client::proto::{Exchange, ExchangeSettings};

use super::{text, time};

/// An exchange with its settings.
pub fn json(exchange: &Exchange) -> Value {
    let settings = exchange.settings.clone().unwrap_or_default();
    json!({
        "namespace": exchange.namespace,
        "name": exchange.name,
        "type": type_word(&settings),
        "alternate_exchange": alternate(&settings),
        "auto_delete": settings.auto_delete,
        "rabbitmq_rules": settings.rabbitmq_rules,
        "bindings": exchange.bindings,
        "unroutable": exchange.unroutable,
        "labels": exchange.labels,
        "created_at": time(exchange.created_at.as_ref()),
    })
}

/// The name of the exchange's type, such as `topic`.
pub fn type_word(settings: &ExchangeSettings) -> &'static str {
    settings.r#type().word()
}

/// The alternate exchange, which receives the messages that match no binding.
pub fn alternate(settings: &ExchangeSettings) -> Option<&str> {
    text(&settings.alternate_exchange)
}
