//! Bindings: what they match, and their destination.

use std::collections::BTreeMap;

use ticketrail_client::HeaderValue;
use ticketrail_client::proto::binding::Destination;
use ticketrail_client::proto::{Binding, HeaderMatch, HeadersMatch};

use super::message::header_text;
use super::name;

pub(crate) use ticketrail_views::json::binding::{json, match_word, value, with_labels};

pub(crate) const TITLES: [&str; 6] = ["EXCHANGE", "KEY", "TO", "HEADERS", "FILTER", "LABELS"];

pub(crate) fn row(binding: &Binding) -> [String; 6] {
    [
        name(&binding.exchange),
        name(&binding.routing_key),
        destination(binding),
        headers(binding),
        filter(binding),
        super::labels::in_short(&binding.labels),
    ]
}

/// A whole binding in one line.
pub(crate) fn text(binding: &Binding) -> String {
    let taken = match taken(binding) {
        taken if taken.is_empty() => taken,
        taken => format!(" ({taken})"),
    };
    format!(
        "from {} to {}{taken}",
        name(&binding.exchange),
        destination(binding)
    )
}

/// What a binding matches: its key, headers and filter; empty if it has none.
pub(crate) fn taken(binding: &Binding) -> String {
    let filter = match filter(binding) {
        none if none.is_empty() => none,
        filter => format!("where {filter}"),
    };
    let parts = [name(&binding.routing_key), headers(binding), filter];
    let parts = parts.into_iter().filter(|part| !part.is_empty());
    parts.collect::<Vec<_>>().join(" ")
}

fn filter(binding: &Binding) -> String {
    name(&binding.filter)
}

fn destination(binding: &Binding) -> String {
    match &binding.destination {
        Some(Destination::Queue(queue)) => format!("queue {}", name(queue)),
        Some(Destination::ToExchange(exchange)) => format!("exchange {}", name(exchange)),
        None => "nowhere".to_owned(),
    }
}

fn headers(binding: &Binding) -> String {
    let separator = match binding.r#match() {
        HeadersMatch::Unspecified | HeadersMatch::All => " and ",
        HeadersMatch::Any => " or ",
    };
    let headers = binding.headers.iter().map(header);
    headers.collect::<Vec<_>>().join(separator)
}

/// Formats a header condition. Text that looks like another type is quoted, since the text "3" does not match the number 3.
fn header(header: &HeaderMatch) -> String {
    let key = name(&header.key);
    match value(header) {
        None => key,
        Some(HeaderValue::Text(text)) if looks_typed(&text) => format!("{key}=\"{text}\""),
        Some(value) => format!("{key}={}", name(&header_text(&value))),
    }
}

fn looks_typed(text: &str) -> bool {
    text.parse::<f64>().is_ok() || text.parse::<bool>().is_ok()
}

/// Whether two bindings are equal apart from the types of their header values, such as the number 3 and the text "3".
pub(crate) fn are_alike(one: &Binding, other: &Binding) -> bool {
    let headers = |binding: &Binding| -> BTreeMap<String, Option<String>> {
        let headers = binding.headers.iter().map(|header| {
            let text = value(header).map(|value| header_text(&value));
            (header.key.clone(), text)
        });
        headers.collect()
    };
    one.exchange == other.exchange
        && one.destination == other.destination
        && one.routing_key == other.routing_key
        && one.filter == other.filter
        && match_word(one) == match_word(other)
        && headers(one) == headers(other)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use ticketrail_client::Binding as NewBinding;

    #[test]
    fn a_binding_is_told_in_one_line() {
        let told = |binding: NewBinding| text(&binding.into());
        let errors = NewBinding::to_queue("logs", "errors");
        assert_eq!(told(errors.clone()), "from logs to queue errors");
        let errors = errors.key("*.error");
        assert_eq!(told(errors), "from logs to queue errors (*.error)");
        let orders = NewBinding::to_exchange("events", "orders")
            .header("type", "order")
            .header_exists("customer");
        assert_eq!(
            told(orders.clone()),
            "from events to exchange orders (type=order and customer)"
        );
        let any = json(&orders.any_header().into());
        assert_eq!(
            (&any["match"], &any["queue"]),
            (&json!("any"), &Value::Null)
        );
        assert_eq!(
            any["headers"][1],
            json!({"key": "customer", "any_value": true, "value": null})
        );
    }

    #[test]
    fn text_that_looks_like_a_number_is_told_from_one() {
        let taken = |binding: NewBinding| taken(&binding.into());
        let binding = || NewBinding::to_queue("events", "orders");
        assert_eq!(taken(binding().header("customer", 12)), "customer=12");
        assert_eq!(taken(binding().header("customer", "12")), "customer=\"12\"");
        let lines = binding().header("note", "a\nb");
        assert_eq!(taken(lines), r#"note="a\u{a}b""#);
    }

    #[test]
    fn a_number_and_its_text_are_alike() {
        let binding = || NewBinding::to_queue("events", "orders");
        let alike = |one: NewBinding, other: NewBinding| are_alike(&one.into(), &other.into());
        let typed = || binding().header("floor", "3").header_exists("city");
        let turned = binding().header_exists("city").header("floor", 3);
        assert!(alike(typed(), turned.clone()));
        assert!(!alike(typed().any_header(), turned));
        assert!(!alike(typed(), binding().header("floor", 3)));
        assert!(!alike(binding(), binding().key("a")));
    }
}
