use ticketrail_broker::check::{at_most, name};
use ticketrail_broker::{check_headers, limits};
use ticketrail_core::exchange::{Headers, RouteStep};
use ticketrail_core::view::ExchangeView;
use ticketrail_core::{
    Binding, BindingRule, Destination, ExchangeSettings, ExchangeType, HeaderMatch, limits as core,
};
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::{header_value_bytes, header_value_of};
use ticketrail_proto::{public, v1};

use super::{Checked, WireLabels, timestamp};

/// Tag and length of a header's value where it is text or bytes.
const VALUE_HEAD_BYTES: usize = 3;

/// All types as a request names them: `DIRECT, FANOUT or TOPIC`.
fn type_names() -> String {
    let names = v1::ExchangeType::all().map(|kind| kind.word().to_uppercase());
    let mut names: Vec<_> = names.collect();
    let last = names.pop().unwrap_or_default();
    format!("{} or {last}", names.join(", "))
}

/// A declaration of an exchange.
pub(crate) fn exchange_settings(wire: Option<&v1::ExchangeSettings>) -> Checked<ExchangeSettings> {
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
    Ok(ExchangeSettings {
        kind,
        alternate_exchange: alternate_exchange(wire.alternate_exchange)?,
    })
}

/// The only setting of an exchange that can change, which the mask must name.
pub(crate) fn changed_alternate(
    wire: Option<v1::ExchangeSettings>,
    mask: Option<&prost_types::FieldMask>,
) -> Checked<Option<String>> {
    let wire = wire.unwrap_or_default();
    let paths = mask.map(|mask| mask.paths.as_slice()).unwrap_or_default();
    for (place, path) in paths.iter().enumerate() {
        if path != "alternate_exchange" {
            let must = "`alternate_exchange`, which alone can be changed";
            return Err(Problem::invalid_field(
                format!("update_mask.paths[{place}]"),
                must,
            ));
        }
    }
    if paths.is_empty() {
        let must = "the name of what to change, `alternate_exchange`";
        return Err(Problem::invalid_field("update_mask", must));
    }
    if wire.r#type != 0 {
        let must = "absent: the type of an exchange never changes";
        return Err(Problem::invalid_field("settings.type", must));
    }
    alternate_exchange(wire.alternate_exchange)
}

fn alternate_exchange(wire: String) -> Checked<Option<String>> {
    if wire.is_empty() {
        return Ok(None);
    }
    name(&wire, "settings.alternate_exchange")?;
    Ok(Some(wire))
}

/// An exchange as a client sees it, but for its labels.
pub(crate) fn exchange_to_proto(namespace: &str, view: ExchangeView<'_>) -> v1::Exchange {
    v1::Exchange {
        namespace: namespace.to_owned(),
        name: view.name.to_owned(),
        settings: Some(exchange_settings_to_proto(
            view.kind,
            view.alternate_exchange,
        )),
        bindings: view.bindings,
        unroutable: view.unroutable,
        created_at: view.created_at.map(timestamp),
        labels: WireLabels::new(),
    }
}

pub(super) fn exchange_settings_to_proto(
    kind: ExchangeType,
    alternate_exchange: Option<&str>,
) -> v1::ExchangeSettings {
    v1::ExchangeSettings {
        r#type: public::exchange_type(kind).into(),
        alternate_exchange: alternate_exchange.unwrap_or_default().to_owned(),
    }
}

/// A binding, with its headers in the order of their names. Paths begin at it. Its labels are no part of it.
pub(crate) fn binding(wire: v1::Binding) -> Checked<Binding> {
    if wire.exchange.is_empty() {
        let must = "given: the default exchange has no bindings, it sends each message to the queue that its key names";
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
        Ok(v1::HeadersMatch::Any) if !headers.is_empty() => true,
        Ok(v1::HeadersMatch::Any) => {
            return Err(Problem::invalid_field("match", "unset without `headers`"));
        }
        Err(_) => {
            let must = format!("ALL or ANY, it is {}", wire.r#match);
            return Err(Problem::invalid_field("match", must));
        }
    };
    Ok(Binding {
        exchange: wire.exchange,
        to,
        rule: BindingRule {
            key: wire.routing_key,
            headers,
            any,
        },
    })
}

fn header_matches(wire: Vec<v1::HeaderMatch>) -> Checked<Vec<HeaderMatch>> {
    if wire.len() > core::BINDING_HEADERS_MAX {
        let must = format!(
            "up to {} headers, it has {}",
            core::BINDING_HEADERS_MAX,
            wire.len()
        );
        return Err(Problem::invalid_field("headers", must));
    }
    let mut matches: Vec<HeaderMatch> = Vec::with_capacity(wire.len());
    for (place, header) in wire.into_iter().enumerate() {
        let path = |field: &str| format!("headers[{place}].{field}");
        if header.key.is_empty() || matches.iter().any(|other| other.name == header.key) {
            let must = "given, and not that of another one";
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

/// A binding as a client sees it, but for its labels.
pub(crate) fn binding_to_proto(binding: &Binding) -> v1::Binding {
    let rule = &binding.rule;
    let header = |header: &HeaderMatch| v1::HeaderMatch {
        key: header.name.clone(),
        value: header.value.as_deref().and_then(header_value_of),
    };
    let matched = match (rule.headers.is_empty(), rule.any) {
        (true, _) => v1::HeadersMatch::Unspecified,
        (false, true) => v1::HeadersMatch::Any,
        (false, false) => v1::HeadersMatch::All,
    };
    v1::Binding {
        exchange: binding.exchange.clone(),
        destination: Some(match &binding.to {
            Destination::Queue(name) => v1::binding::Destination::Queue(name.clone()),
            Destination::Exchange(name) => v1::binding::Destination::ToExchange(name.clone()),
        }),
        routing_key: rule.key.clone(),
        headers: rule.headers.iter().map(header).collect(),
        r#match: matched as i32,
        labels: WireLabels::new(),
    }
}

/// The headers of a message that is not published, as exchanges look at them.
pub(crate) fn headers(wire: Vec<v1::Header>) -> Checked<Headers> {
    check_headers(&wire)?;
    let header = |header: v1::Header| {
        let value = header.value.as_ref().and_then(header_value_bytes);
        // A header whose value can match nothing still counts as present.
        (header.key, value.unwrap_or_default())
    };
    Ok(wire.into_iter().map(header).collect())
}

/// One step of a message's way.
pub(crate) fn route_step(step: &RouteStep) -> v1::RouteStep {
    let step = match (&step.rule, &step.to) {
        (Some(rule), to) => v1::route_step::Step::Binding(binding_to_proto(&Binding {
            exchange: step.exchange.clone(),
            to: to.clone(),
            rule: rule.clone(),
        })),
        (None, Destination::Queue(queue)) => v1::route_step::Step::DefaultToQueue(queue.clone()),
        (None, Destination::Exchange(alternate)) => {
            v1::route_step::Step::Alternate(v1::AlternateStep {
                exchange: step.exchange.clone(),
                alternate_exchange: alternate.clone(),
            })
        }
    };
    v1::RouteStep { step: Some(step) }
}

#[cfg(test)]
mod tests {
    use v1::header_value::Value;

    use super::*;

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
            ..Default::default()
        }
    }

    #[test]
    fn a_binding_goes_there_and_back() {
        let there = binding(full()).unwrap();
        assert!(there.rule.any);
        assert_eq!(binding_to_proto(&there), full());
        let mut turned = full();
        turned.headers.reverse();
        assert_eq!(binding(turned), Ok(there), "in the order of their names");
        let plain = v1::Binding {
            headers: vec![],
            r#match: 0,
            ..full()
        };
        assert_eq!(binding_to_proto(&binding(plain.clone()).unwrap()), plain);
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
            (|b| b.headers = vec![header("h", None); 17], "headers"),
            (|b| b.headers[1].key.clear(), "headers[1].key"),
            (|b| b.headers[1].key = "land".to_owned(), "headers[1].key"),
            (|b| b.headers[1].key = "k".repeat(129), "headers[1].key"),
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
            (|b| b.headers.clear(), "match"),
        ];
        for (change, field) in table {
            let mut wire = full();
            change(&mut wire);
            let problem = binding(wire).unwrap_err();
            let named = format!("`{field}` must");
            assert!(problem.message().starts_with(&named), "{field}: {problem}");
        }
    }

    #[test]
    fn an_exchange_has_a_type_that_stays() {
        let wire = |kind: i32, alternate: &str| v1::ExchangeSettings {
            r#type: kind,
            alternate_exchange: alternate.to_owned(),
        };
        let there = exchange_settings(Some(&wire(3, "rest"))).unwrap();
        let back = exchange_settings_to_proto(there.kind, there.alternate_exchange.as_deref());
        assert_eq!(back, wire(3, "rest"));
        for kind in [0, 77] {
            assert!(exchange_settings(Some(&wire(kind, ""))).is_err());
        }
        assert!(exchange_settings(None).is_err());
        let mask = |paths: &[&str]| prost_types::FieldMask {
            paths: paths.iter().map(|&path| path.to_owned()).collect(),
        };
        let change = |settings, paths: &[&str]| changed_alternate(settings, Some(&mask(paths)));
        let alternate = ["alternate_exchange"];
        let other = change(Some(wire(0, "other")), &alternate);
        assert_eq!(other, Ok(Some("other".to_owned())));
        assert_eq!(change(None, &alternate), Ok(None));
        assert!(change(Some(wire(1, "other")), &alternate).is_err());
        assert!(change(None, &["type"]).is_err() && change(None, &[]).is_err());
    }
}
