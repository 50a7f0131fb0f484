//! Checks exchanges, bindings, and the headers that they compare.

use std::sync::Arc;

use ticketrail_core::exchange::Headers;
use ticketrail_core::view::BindingFilter;
use ticketrail_core::{
    Binding, BindingRule, Destination, ExchangeSettings, ExchangeType, HeaderMatch, limits as core,
};
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::header_value_bytes;
use ticketrail_proto::v1;

use super::check::{at_most, count, name};
use super::limits;
use crate::input::message::check_headers;
use crate::input::valid::Valid;

/// The size of the protobuf tag and length in front of a text or bytes header value.
const VALUE_HEAD_BYTES: usize = 3;

impl Valid<ExchangeSettings> {
    /// The declared settings of an exchange.
    ///
    /// # Errors
    /// The type or the alternate exchange is invalid.
    pub fn exchange_settings(wire: Option<&v1::ExchangeSettings>) -> Result<Self, Problem> {
        let wire = wire.cloned().unwrap_or_default();
        let kind = match v1::ExchangeType::try_from(wire.r#type) {
            Ok(v1::ExchangeType::Direct) => ExchangeType::Direct,
            Ok(v1::ExchangeType::Fanout) => ExchangeType::Fanout,
            Ok(v1::ExchangeType::Topic) => ExchangeType::Topic,
            Ok(v1::ExchangeType::Headers) => ExchangeType::Headers,
            Ok(v1::ExchangeType::Unspecified) | Err(_) => {
                let must = format!("{}, it is {}", type_names(), wire.r#type);
                return Err(Problem::invalid_field("settings.type", must));
            }
        };
        Ok(Self(ExchangeSettings {
            kind,
            alternate_exchange: alternate_exchange(wire.alternate_exchange)?,
            auto_delete: wire.auto_delete,
            rabbitmq_rules: wire.rabbitmq_rules,
        }))
    }
}

impl Valid<Binding> {
    /// Validates a request's `binding` field, ignoring its labels.
    ///
    /// # Errors
    /// The field is absent, or a part of it is invalid.
    pub fn binding(given: Option<v1::Binding>) -> Result<Self, Problem> {
        let given = given.ok_or_else(|| Problem::invalid_field("binding", "given"))?;
        binding(given)
            .map(Self)
            .map_err(|problem| problem.inside("binding"))
    }
}

impl<'a> Valid<BindingFilter<'a>> {
    /// Which bindings to list.
    ///
    /// # Errors
    /// The name in the filter is invalid.
    pub fn binding_filter(filter: BindingFilter<'a>) -> Result<Self, Problem> {
        match filter {
            BindingFilter::All => {}
            BindingFilter::Of(exchange) => name(exchange, "exchange")?,
            BindingFilter::ToQueue(queue) => name(queue, "queue")?,
            BindingFilter::ToExchange(exchange) => name(exchange, "to_exchange")?,
        }
        Ok(Self(filter))
    }
}

/// Lists all exchange types for an error message, such as `DIRECT, FANOUT or TOPIC`.
fn type_names() -> String {
    let names = v1::ExchangeType::all().map(|kind| kind.word().to_uppercase());
    let mut names: Vec<_> = names.collect();
    let last = names.pop().unwrap_or_default();
    format!("{} or {last}", names.join(", "))
}

pub(crate) fn alternate_exchange(wire: String) -> Result<Option<String>, Problem> {
    if wire.is_empty() {
        return Ok(None);
    }
    name(&wire, "settings.alternate_exchange")?;
    Ok(Some(wire))
}

/// Validates a binding, sorts its headers by name, and ignores its labels. Field paths in errors are relative to the binding.
pub(crate) fn binding(wire: v1::Binding) -> Result<Binding, Problem> {
    if wire.exchange.is_empty() {
        let must = "given: the default exchange has no bindings, it sends each message to the queue that its routing key names";
        return Err(Problem::invalid_field("exchange", must));
    }
    name(&wire.exchange, "exchange")?;
    let to = match wire.destination {
        Some(v1::binding::Destination::Queue(queue)) => {
            name(&queue, "queue")?;
            Destination::Queue(queue)
        }
        Some(v1::binding::Destination::ToExchange(exchange)) => {
            name(&exchange, "to_exchange")?;
            Destination::Exchange(exchange)
        }
        None => return Err(Problem::invalid_field("queue", "given, or `to_exchange`")),
    };
    at_most(
        wire.routing_key.len(),
        core::ROUTING_KEY_BYTES_MAX,
        "routing_key",
    )?;
    let headers = header_matches(wire.headers)?;
    let any = match v1::HeadersMatch::try_from(wire.r#match) {
        Ok(v1::HeadersMatch::Unspecified | v1::HeadersMatch::All) => false,
        Ok(v1::HeadersMatch::Any) => true,
        Err(_) => {
            let must = format!("ALL or ANY, it is {}", wire.r#match);
            return Err(Problem::invalid_field("match", must));
        }
    };
    let filter = Some(wire.filter).filter(|text| !text.is_empty());
    let filter = filter.map(|text| ticketrail_filters::parse(&text).map(Arc::new));
    let filter = filter
        .transpose()
        .map_err(|why| Problem::invalid_field("filter", format!("valid, but {why}")))?;
    Ok(Binding {
        exchange: wire.exchange,
        to,
        rule: BindingRule {
            key: wire.routing_key,
            headers,
            any,
            filter,
        },
    })
}

/// Refuses a rule that can match nothing. RabbitMQ has such bindings, so [`binding`] lets them pass.
pub(crate) fn check_can_match(rule: &BindingRule) -> Result<(), Problem> {
    match rule.any && rule.headers.is_empty() {
        true => Err(Problem::invalid_field("match", "unset without `headers`")),
        false => Ok(()),
    }
}

fn header_matches(wire: Vec<v1::HeaderMatch>) -> Result<Vec<HeaderMatch>, Problem> {
    count(wire.len(), core::LENIENT_BINDING_HEADERS_MAX, "headers")?;
    let mut matches: Vec<HeaderMatch> = Vec::with_capacity(wire.len());
    for (place, header) in wire.into_iter().enumerate() {
        let path = |field: &str| format!("headers[{place}].{field}");
        if header.key.is_empty() || matches.iter().any(|other| other.name == header.key) {
            let must = "given, and unique";
            return Err(Problem::invalid_field(path("key"), must));
        }
        at_most(header.key.len(), limits::HEADER_KEY_BYTES_MAX, &path("key"))?;
        let value = header.value.as_ref().map(|value| {
            let bytes = header_value_bytes(value);
            let must = "of one of its kinds and not NaN, or absent for any value";
            bytes.ok_or_else(|| Problem::invalid_field(path("value"), must))
        });
        let value = value.transpose()?;
        let bytes = value.as_ref().map_or(0, Vec::len);
        at_most(
            bytes.saturating_sub(VALUE_HEAD_BYTES),
            limits::HEADER_VALUE_BYTES_MAX,
            &path("value"),
        )?;
        matches.push(HeaderMatch {
            name: header.key,
            value,
        });
    }
    matches.sort_unstable();
    Ok(matches)
}

/// Validates the headers of a message that is only routed, not published, and converts them to the form that exchanges match on.
pub(crate) fn headers(wire: &[v1::Header]) -> Result<Headers, Problem> {
    check_headers(wire)?;
    let header = |header: &v1::Header| {
        let value = header.value.as_ref().and_then(header_value_bytes);
        // A header whose value can match nothing still counts as present.
        (header.key.clone(), value.unwrap_or_default())
    };
    Ok(wire.iter().map(header).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use v1::header_value::Value;

    use ticketrail_proto::public;

    fn header(key: &str, value: Option<Value>) -> v1::HeaderMatch {
        v1::HeaderMatch {
            key: key.to_owned(),
            value: value.map(|value| v1::HeaderValue { value: Some(value) }),
        }
    }

    fn full() -> v1::Binding {
        v1::Binding {
            exchange: "events".to_owned(),
            destination: Some(v1::binding::Destination::Queue("orders".to_owned())),
            routing_key: "k".repeat(255),
            headers: vec![
                header("land", None),
                header("type", Some(Value::Text("x".repeat(4_096)))),
            ],
            r#match: v1::HeadersMatch::Any as i32,
            filter: "total > 100".to_owned(),
            ..Default::default()
        }
    }

    #[test]
    fn a_binding_goes_there_and_back() {
        let there = binding(full()).unwrap();
        assert!(there.rule.any);
        assert_eq!(public::binding(&there), full());
        let mut turned = full();
        turned.headers.reverse();
        assert_eq!(binding(turned), Ok(there), "in the order of their names");
        let plain = v1::Binding {
            headers: vec![],
            r#match: 0,
            ..full()
        };
        assert_eq!(public::binding(&binding(plain.clone()).unwrap()), plain);
    }

    #[test]
    fn each_bad_part_of_a_binding_is_named() {
        type Change = fn(&mut v1::Binding);
        let table: &[(Change, &str)] = &[
            (|b| b.exchange.clear(), "exchange"),
            (|b| b.exchange = "a\nb".to_owned(), "exchange"),
            (|b| b.destination = None, "queue"),
            (
                |b| b.destination = Some(v1::binding::Destination::ToExchange(String::new())),
                "to_exchange",
            ),
            (|b| b.routing_key = "k".repeat(256), "routing_key"),
            (|b| b.headers = vec![header("h", None); 129], "headers"),
            (|b| b.headers[1].key.clear(), "headers[1].key"),
            (|b| b.headers[1].key = "land".to_owned(), "headers[1].key"),
            (|b| b.headers[1].key = "k".repeat(256), "headers[1].key"),
            (
                |b| b.headers[0].value = Some(v1::HeaderValue::default()),
                "headers[0].value",
            ),
            (
                |b| b.headers[0] = header("h", Some(Value::Real(f64::NAN))),
                "headers[0].value",
            ),
            (
                |b| b.headers[1] = header("h", Some(Value::Text("x".repeat(4_097)))),
                "headers[1].value",
            ),
            (|b| b.r#match = 77, "match"),
            (|b| b.filter = "total >".to_owned(), "filter"),
            (|b| b.headers.clear(), "match"),
        ];
        for (change, field) in table {
            let mut wire = full();
            change(&mut wire);
            let problem = binding(wire)
                .and_then(|one| check_can_match(&one.rule))
                .unwrap_err();
            let named = format!("`{field}` must");
            assert!(problem.message().starts_with(&named), "{field}: {problem}");
        }
    }
}
