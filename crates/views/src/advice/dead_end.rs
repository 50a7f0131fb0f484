//! Works out why a message reaches no queue, and how to fix that. `ticketrail route explain` and the console each word the result.

use std::collections::BTreeSet;

use ticketrail_client::proto::binding::Destination;
use ticketrail_client::proto::route_step::Step;
use ticketrail_client::proto::{self, Binding, ExplainRouteResponse, HeaderMatch};
use ticketrail_client::{BindingFilter, Client, ExchangeType, Message};

use crate::json::binding;
use crate::json::message::header_text;

/// The maximum number of headers in a binding.
const WANTED_MAX: usize = 16;

/// A message that was sent to a named exchange.
#[derive(Debug, Clone, Copy)]
pub struct Sent<'a> {
    /// The exchange.
    pub exchange: &'a str,
    /// The routing key.
    pub key: &'a str,
    /// The message. Only its headers matter.
    pub message: &'a Message,
}

/// What is known about a route that ends without a queue.
#[derive(Debug)]
pub struct DeadEnd {
    /// The exchange at which the route ends.
    pub exchange: String,
    /// Whether the last exchange routes by headers, and the message has none.
    pub lacks_headers: bool,
    /// A routing key that is similar to the message's, and that the closest binding would match.
    pub meant_key: Option<String>,
    /// A header whose text equals the nearest binding's value, but whose type differs.
    pub mistyped_header: Option<String>,
    /// A new binding that would match the message, and the type of its exchange. It has the nearest binding's destination, if any.
    pub missing: Option<(ExchangeType, Binding)>,
    /// A direct exchange's binding key that is compared literally, but would match the message as a topic pattern.
    pub literal_pattern: Option<String>,
    /// The alternate exchange, which does not get the message because a binding has taken it.
    pub passed_alternate: Option<String>,
}

impl DeadEnd {
    /// Asks the cluster about the exchanges on the route. A failed call leaves its part of the result empty.
    pub async fn find(client: &Client, sent: Sent<'_>, route: &ExplainRouteResponse) -> Self {
        let end = end_of_route(sent.exchange, route);
        let kind = type_of(client, end).await;
        // The failed filters explain it better.
        let is_filtered = !route.failed_filters.is_empty();
        let lacks_headers = !is_filtered
            && kind == ExchangeType::Headers
            && sent.message.headers().next().is_none();
        let mut found = Self {
            exchange: end.to_owned(),
            lacks_headers,
            meant_key: None,
            mistyped_header: None,
            missing: None,
            literal_pattern: None,
            passed_alternate: passed_alternate(client, sent.exchange, route).await,
        };
        if let Some(nearest) = &route.nearest {
            let kind = type_of(client, &nearest.exchange).await;
            found.meant_key = meant_key(kind, &nearest.routing_key, sent.key);
            found.mistyped_header = mistyped_header(nearest, sent.message);
            let missing = Binding {
                destination: nearest.destination.clone(),
                ..binding_for(sent, kind, &nearest.exchange)
            };
            found.missing = Some((kind, missing));
        } else if !lacks_headers && !is_filtered {
            found.missing = Some((kind, binding_for(sent, kind, end)));
        }
        if kind == ExchangeType::Direct {
            found.literal_pattern = literal_pattern(client, end, sent.key).await;
        }
        found
    }
}

/// The type of an exchange. It is `Unspecified` if the cluster does not answer.
pub async fn type_of(client: &Client, exchange: &str) -> ExchangeType {
    let found = client.get_exchange(exchange).await;
    let settings = found.unwrap_or_default().settings.unwrap_or_default();
    settings.r#type()
}

/// The exchange-to-exchange hops of a route, as (from, to).
pub fn hops(route: &ExplainRouteResponse) -> Vec<(&str, &str)> {
    let hops = route.steps.iter().filter_map(|hop| hop.step.as_ref());
    let hops = hops.filter_map(|hop| match hop {
        Step::Binding(binding) => match binding.destination.as_ref()? {
            Destination::ToExchange(to) => Some((binding.exchange.as_str(), to.as_str())),
            Destination::Queue(_) => None,
        },
        Step::Alternate(hop) => Some((hop.exchange.as_str(), hop.alternate_exchange.as_str())),
        Step::DefaultToQueue(_) => None,
    });
    hops.collect()
}

/// Whether a key was perhaps written for a topic exchange.
pub fn looks_like_pattern(key: &str) -> bool {
    key.contains('*') || key.split('.').any(|word| word == "#")
}

/// The first exchange on the route that has no outgoing hop.
fn end_of_route<'a>(first: &'a str, route: &'a ExplainRouteResponse) -> &'a str {
    let hops = hops(route);
    let leads_on = |exchange: &str| hops.iter().any(|(from, _)| *from == exchange);
    let mut reached = hops.iter().map(|(_, to)| *to);
    reached.find(|to| !leads_on(to)).unwrap_or(first)
}

fn meant_key(kind: ExchangeType, bound: &str, key: &str) -> Option<String> {
    let meant = match kind {
        ExchangeType::Direct if looks_like_pattern(bound) => None,
        ExchangeType::Direct => Some(bound.to_owned()),
        ExchangeType::Topic => fitting_key(bound, key),
        ExchangeType::Unspecified | ExchangeType::Fanout | ExchangeType::Headers => None,
    };
    meant.filter(|meant| meant != key)
}

/// The key nearest to `key` that the pattern matches: the pattern's literal words, with those of `key` for its wildcards.
fn fitting_key(pattern: &str, key: &str) -> Option<String> {
    let asked: Vec<&str> = key.split('.').collect();
    let wanted: Vec<&str> = pattern.split('.').collect();
    let rest = match wanted.iter().filter(|word| **word == "#").count() {
        0 if wanted.len() == asked.len() => 0,
        1 => (asked.len() + 1).checked_sub(wanted.len())?,
        _ => return None,
    };
    let mut place = 0;
    let mut words: Vec<&str> = Vec::with_capacity(asked.len());
    for word in wanted {
        let count = if word == "#" { rest } else { 1 };
        match word {
            "#" | "*" => words.extend(asked.iter().copied().skip(place).take(count)),
            own => words.push(own),
        }
        place += count;
    }
    Some(words.join("."))
}

fn mistyped_header(nearest: &Binding, message: &Message) -> Option<String> {
    let is_mistyped = |header: &&HeaderMatch| {
        let both = binding::value(header).zip(message.get(&header.key));
        both.is_some_and(|(wanted, has)| wanted != has && header_text(&wanted) == header_text(&has))
    };
    let found = nearest.headers.iter().find(is_mistyped)?;
    Some(found.key.clone())
}

/// A binding of this exchange that takes the message. It has no destination yet.
fn binding_for(sent: Sent<'_>, kind: ExchangeType, exchange: &str) -> Binding {
    let mut binding = Binding {
        exchange: exchange.to_owned(),
        ..Binding::default()
    };
    match kind {
        ExchangeType::Fanout => {}
        ExchangeType::Headers => {
            let mut keys = BTreeSet::new();
            let headers = sent.message.headers().filter(|(key, _)| keys.insert(*key));
            let wanted = headers.take(WANTED_MAX).map(|(key, value)| HeaderMatch {
                key: key.to_owned(),
                value: Some(proto::HeaderValue {
                    value: Some(value.into()),
                }),
            });
            binding.headers = wanted.collect();
        }
        ExchangeType::Topic => binding.routing_key = pattern_of(sent.key),
        ExchangeType::Unspecified | ExchangeType::Direct => {
            binding.routing_key = sent.key.to_owned();
        }
    }
    binding
}

/// A topic pattern that matches this key. Words that are illegal in a pattern become `*`.
fn pattern_of(key: &str) -> String {
    if key.is_empty() {
        return "#".to_owned();
    }
    let words = key.split('.').map(|word| {
        let is_bad = word.is_empty() || word.contains(['*', '#']);
        if is_bad { "*" } else { word }
    });
    words.collect::<Vec<_>>().join(".")
}

async fn literal_pattern(client: &Client, exchange: &str, key: &str) -> Option<String> {
    let filter = BindingFilter::Exchange(exchange.to_owned());
    let page = client.list_bindings_page(Some(filter), "").await;
    let bindings = page.ok()?.bindings.into_iter();
    let mut keys = bindings.map(|binding| binding.routing_key);
    keys.find(|pattern| {
        looks_like_pattern(pattern) && fitting_key(pattern, key).as_deref() == Some(key)
    })
}

async fn passed_alternate(
    client: &Client,
    exchange: &str,
    route: &ExplainRouteResponse,
) -> Option<String> {
    let mut hops = route.steps.iter().filter_map(|hop| hop.step.as_ref());
    hops.find(|hop| matches!(hop, Step::Binding(binding) if binding.exchange == exchange))?;
    let settings = client.get_exchange(exchange).await.ok()?.settings?;
    Some(settings.alternate_exchange).filter(|alternate| !alternate.is_empty())
}

#[cfg(test)]
mod tests {
    use ticketrail_client::proto::{AlternateStep, RouteStep};
    use ticketrail_client::{Binding as NewBinding, HeaderValue};

    use super::*;

    #[test]
    fn a_pattern_corrects_the_words_that_it_names() {
        for (pattern, key, meant) in [
            ("*.error", "kern.eror", Some("kern.error")),
            ("kern.#", "kren.disk.full", Some("kern.disk.full")),
            ("#.error", "kern.disk.eror", Some("kern.disk.error")),
            ("kern.#.full", "kern.ful", Some("kern.full")),
            ("kern.error", "kern.eror", Some("kern.error")),
            ("*.error", "error", None),
            ("#.disk.#", "kern.dsik", None),
            ("a.b.#", "a", None),
        ] {
            let found = fitting_key(pattern, key);
            assert_eq!(found.as_deref(), meant, "{pattern} {key}");
        }
    }

    #[test]
    fn the_missing_binding_takes_the_message() {
        let message = Message::default().header("type", 7).header("type", 8);
        let missing = |key, kind| {
            let sent = Sent {
                exchange: "logs",
                key,
                message: &message,
            };
            Binding {
                destination: Some(Destination::Queue("all".to_owned())),
                ..binding_for(sent, kind, "rest")
            }
        };
        let plain = || NewBinding::to_queue("rest", "all");
        for (key, kind, expected) in [
            ("a.b*", ExchangeType::Fanout, plain()),
            ("a.b*", ExchangeType::Direct, plain().key("a.b*")),
            ("a.b*", ExchangeType::Headers, plain().header("type", 7)),
            ("a.b", ExchangeType::Topic, plain().key("a.b")),
            // Not every key is a valid pattern.
            ("a.b*", ExchangeType::Topic, plain().key("a.*")),
            ("a..b", ExchangeType::Topic, plain().key("a.*.b")),
            ("", ExchangeType::Topic, plain().key("#")),
        ] {
            assert_eq!(missing(key, kind), Binding::from(expected), "{key}");
        }
    }

    #[test]
    fn the_route_ends_where_nothing_leads_on() {
        let route = |hops: Vec<Step>| {
            let hops = hops.into_iter().map(|hop| RouteStep { step: Some(hop) });
            ExplainRouteResponse {
                steps: hops.collect(),
                ..Default::default()
            }
        };
        let binding =
            |from: &str, to: &str| Step::Binding(NewBinding::to_exchange(from, to).into());
        let otherwise = Step::Alternate(AlternateStep {
            exchange: "orders".to_owned(),
            alternate_exchange: "rest".to_owned(),
        });
        assert_eq!(end_of_route("shop", &route(Vec::new())), "shop");
        let ended = route(vec![binding("shop", "orders")]);
        assert_eq!(end_of_route("shop", &ended), "orders");
        let further = route(vec![binding("shop", "orders"), otherwise]);
        assert_eq!(end_of_route("shop", &further), "rest");
    }

    #[test]
    fn a_number_is_not_its_text() {
        let is_mistyped = |wanted: HeaderValue, has: HeaderValue| {
            let binding = NewBinding::to_queue("events", "orders").header("customer", wanted);
            let message = Message::default().header("customer", has);
            mistyped_header(&binding.into(), &message).is_some()
        };
        assert!(is_mistyped(HeaderValue::Integer(12), "12".into()));
        assert!(is_mistyped("12".into(), HeaderValue::Integer(12)));
        assert!(!is_mistyped(HeaderValue::Integer(13), "12".into()));
        assert!(!is_mistyped("12".into(), "12".into()));
    }
}
