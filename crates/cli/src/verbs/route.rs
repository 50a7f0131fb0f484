//! `ticketrail route ...`: which way a message would go, and for one that would reach nobody, what is missing.

use std::collections::BTreeSet;

use ticketrail_client::proto::binding::Destination;
use ticketrail_client::proto::route_step::Step;
use ticketrail_client::proto::{Binding, ExplainRouteResponse};
use ticketrail_client::{BindingFilter, ExchangeType, HeaderValue, Message, Publication};

use super::Context;
use super::binding::looks_like_pattern;
use super::suggest::{missing_queue, quoted};
use crate::args::{Explain, Route};
use crate::failure::{Failure, Result};
use crate::show::message::header_text;
use crate::show::{self, binding, route};

/// Headers that a binding names, at most.
const WANTED_MAX: usize = 16;

pub(super) async fn run(context: &Context, verb: Route) -> Result {
    match verb {
        Route::Explain(args) => explain(context, &args).await,
    }
}

async fn explain(context: &Context, args: &Explain) -> Result {
    let mut message = Message::default();
    for (key, value) in &args.headers {
        message = message.header(key, value.as_str());
    }
    let publication = Publication::to_exchange(&args.exchange, &args.key, message);
    let found = context.client.explain_route(&publication).await?;
    let text = route::picture(&args.exchange, &found);
    let object = route::json(&args.exchange, &args.key, &found);
    context.show.done(&text, &object)?;
    if found.queue_count > 0 {
        return Ok(());
    }
    let mut lines = vec!["no queue would get this message".to_owned()];
    lines.extend(ways_out(context, args, &found).await);
    Err(Failure::Refused(lines.join("\n  ")))
}

/// Whether an exchange has no queue for any message of this key, whatever its headers are.
pub(super) async fn leads_nowhere(context: &Context, exchange: &str, key: &str) -> Result<bool> {
    let publication = Publication::to_exchange(exchange, key, Message::default());
    let found = context.client.explain_route(&publication).await?;
    if found.queue_count > 0 {
        return Ok(false);
    }
    let reached = hops(&found).into_iter().map(|(_, to)| to);
    for exchange in reached.chain([exchange]) {
        // Headers lead on from there, as far as can be told.
        let kind = kind_of(context, exchange).await;
        if matches!(kind, ExchangeType::Headers | ExchangeType::Unspecified) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// What may have been meant, and what would let the message arrive.
async fn ways_out(context: &Context, args: &Explain, found: &ExplainRouteResponse) -> Vec<String> {
    if args.exchange.is_empty() {
        if args.key.is_empty() {
            return vec![
                "the default exchange looks for the queue that the key names: name one".to_owned(),
            ];
        }
        let hint = missing_queue(context, &args.key, "", true).await;
        return Vec::from_iter(hint);
    }
    let end = end_of_way(&args.exchange, found);
    let kind = kind_of(context, end).await;
    let mut lines = Vec::new();
    let lacks_headers = kind == ExchangeType::Headers && args.headers.is_empty();
    if lacks_headers {
        lines.push(format!(
            "`{}` looks at headers, and this message has none: say them with --header KEY=VALUE",
            show::name(end)
        ));
        lines.push(format!(
            "see which are wanted: ticketrail binding list --exchange {}",
            quoted(end)
        ));
    }
    match &found.nearest {
        Some(nearest) => lines.extend(by_nearest(context, args, nearest).await),
        None if lacks_headers => {}
        None => {
            let missing = missing(args, kind, end, None);
            lines.push(format!("let a queue have it: {missing}"));
        }
    }
    if kind == ExchangeType::Direct {
        lines.extend(no_pattern(context, end, &args.key).await);
    }
    lines.extend(no_alternate(context, &args.exchange, found).await);
    lines
}

/// Without an answer it is unspecified, and no key is guessed.
async fn kind_of(context: &Context, exchange: &str) -> ExchangeType {
    let found = context.client.get_exchange(exchange).await;
    let settings = found.unwrap_or_default().settings.unwrap_or_default();
    settings.r#type()
}

/// The exchange at which the way of a message ends that no queue gets: the first one that nothing leads on from.
fn end_of_way<'a>(first: &'a str, found: &'a ExplainRouteResponse) -> &'a str {
    let hops = hops(found);
    let leads_on = |exchange: &str| hops.iter().any(|(from, _)| *from == exchange);
    let mut reached = hops.iter().map(|(_, to)| *to);
    reached.find(|to| !leads_on(to)).unwrap_or(first)
}

/// The hops from exchange to exchange.
fn hops(found: &ExplainRouteResponse) -> Vec<(&str, &str)> {
    let hops = found.steps.iter().filter_map(|hop| hop.step.as_ref());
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

/// What the binding that comes nearest tells.
async fn by_nearest(context: &Context, args: &Explain, nearest: &Binding) -> Vec<String> {
    let kind = kind_of(context, &nearest.exchange).await;
    let meant = match kind {
        ExchangeType::Direct if looks_like_pattern(&nearest.routing_key) => None,
        ExchangeType::Direct => Some(nearest.routing_key.clone()),
        ExchangeType::Topic => fitting_key(&nearest.routing_key, &args.key),
        ExchangeType::Unspecified | ExchangeType::Fanout | ExchangeType::Headers => None,
    };
    let meant = meant.filter(|key| *key != args.key);
    let mut lines = vec![nearest_in_words(nearest, meant.as_deref())];
    lines.extend(not_text(nearest, args));
    let missing = missing(args, kind, &nearest.exchange, Some(nearest));
    lines.push(format!("let it through as it is: {missing}"));
    lines
}

/// A key of a direct exchange that would take the message if it was a pattern.
async fn no_pattern(context: &Context, exchange: &str, key: &str) -> Option<String> {
    let filter = BindingFilter::Exchange(exchange.to_owned());
    let page = context.client.list_bindings_page(Some(filter), "").await;
    let bindings = page.ok()?.bindings.into_iter();
    let mut keys = bindings.map(|binding| binding.routing_key);
    let pattern = keys.find(|pattern| {
        looks_like_pattern(pattern) && fitting_key(pattern, key).as_deref() == Some(key)
    })?;
    Some(format!(
        "`{}` is a direct exchange: * and # of the key `{}` are ordinary characters there; patterns need a topic exchange",
        show::name(exchange),
        show::name(&pattern)
    ))
}

/// Why the alternate exchange, if there is one, does not get the message: a binding takes it, though it leads to no queue.
async fn no_alternate(
    context: &Context,
    exchange: &str,
    found: &ExplainRouteResponse,
) -> Option<String> {
    let mut hops = found.steps.iter().filter_map(|hop| hop.step.as_ref());
    hops.find(|hop| matches!(hop, Step::Binding(binding) if binding.exchange == exchange))?;
    let settings = context.client.get_exchange(exchange).await.ok()?.settings?;
    let alternate = settings.alternate_exchange;
    (!alternate.is_empty()).then(|| {
        format!(
            "`{}`, the alternate exchange, gets only messages that match no binding of `{}`",
            show::name(&alternate),
            show::name(exchange)
        )
    })
}

fn nearest_in_words(nearest: &Binding, meant: Option<&str>) -> String {
    let meant = match meant {
        Some(key) => format!(": did you mean the key `{}`?", show::name(key)),
        None => String::new(),
    };
    let nearest = binding::text(nearest);
    format!("the closest match is the binding {nearest}{meant}")
}

/// The key that a pattern takes and that differs least from another one: its own words, and the others where it takes any.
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

/// A header that looks right and is none: on the command line all of them are text.
fn not_text(nearest: &Binding, args: &Explain) -> Option<String> {
    let is_alike = |wanted: &HeaderValue, key: &str| {
        let mut said = args.headers.iter();
        !matches!(wanted, HeaderValue::Text(_))
            && said.any(|(name, text)| name == key && *text == header_text(wanted))
    };
    let mut wanted = nearest.headers.iter();
    let found = wanted.find(|header| {
        let value = binding::value(header);
        value.is_some_and(|value| is_alike(&value, &header.key))
    })?;
    Some(format!(
        "`{}` must not be text there, as it is with --header: programs can send numbers and other types",
        found.key
    ))
}

/// The command that makes the binding which is missing, to where the nearest one leads.
fn missing(
    args: &Explain,
    kind: ExchangeType,
    exchange: &str,
    nearest: Option<&Binding>,
) -> String {
    let (to, is_exchange) = match nearest.and_then(|nearest| nearest.destination.as_ref()) {
        Some(Destination::Queue(queue)) => (quoted(queue), false),
        Some(Destination::ToExchange(exchange)) => (quoted(exchange), true),
        None => ("QUEUE".to_owned(), false),
    };
    let mut command = format!("ticketrail binding create {} {to}", quoted(exchange));
    match kind {
        ExchangeType::Fanout => {}
        ExchangeType::Headers => {
            // So many a binding takes, and each key once.
            let mut keys = BTreeSet::new();
            for (key, value) in &args.headers {
                if keys.len() < WANTED_MAX && keys.insert(key) {
                    command.push_str(&format!(" --header {}", quoted(&format!("{key}={value}"))));
                }
            }
        }
        ExchangeType::Topic => {
            command.push_str(&format!(" --key {}", quoted(&pattern_of(&args.key))));
        }
        ExchangeType::Unspecified | ExchangeType::Direct => {
            command.push_str(&format!(" --key {}", quoted(&args.key)));
        }
    }
    if is_exchange {
        command.push_str(" --to-exchange");
    }
    command
}

/// A pattern that takes this key. Words that cannot stand in one have a `*`.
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

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::Binding as NewBinding;
    use ticketrail_client::proto::{AlternateStep, RouteStep};

    fn asked(key: &str, headers: &[(&str, &str)]) -> Explain {
        let header = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
        Explain {
            exchange: "logs".to_owned(),
            key: key.to_owned(),
            headers: headers.iter().map(header).collect(),
        }
    }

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
    fn the_missing_binding_can_be_pasted() {
        let errors = NewBinding::to_queue("logs", "my errors")
            .key("*.error")
            .into();
        let key = asked("kern.eror", &[]);
        assert_eq!(
            missing(&key, ExchangeType::Topic, "logs", Some(&errors)),
            "ticketrail binding create logs 'my errors' --key kern.eror"
        );
        let audit = NewBinding::to_exchange("rest", "audit").into();
        let order = asked("", &[("type", "order")]);
        assert_eq!(
            missing(&order, ExchangeType::Headers, "rest", Some(&audit)),
            "ticketrail binding create rest audit --header 'type=order' --to-exchange"
        );
        assert_eq!(
            missing(&key, ExchangeType::Fanout, "news", None),
            "ticketrail binding create news QUEUE"
        );
        // Not each key is a pattern.
        for (key, pattern) in [("", "#"), ("kern..error", "kern.*.error"), ("a.b*", "a.*")] {
            let command = format!("ticketrail binding create logs QUEUE --key '{pattern}'");
            let asked = asked(key, &[]);
            assert_eq!(missing(&asked, ExchangeType::Topic, "logs", None), command);
        }
    }

    #[test]
    fn the_way_ends_where_nothing_leads_on() {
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
        assert_eq!(end_of_way("shop", &route(Vec::new())), "shop");
        let ended = route(vec![binding("shop", "orders")]);
        assert_eq!(end_of_way("shop", &ended), "orders");
        let further = route(vec![binding("shop", "orders"), otherwise]);
        assert_eq!(end_of_way("shop", &further), "rest");
    }

    #[test]
    fn a_number_is_not_its_text() {
        let binding = |value: HeaderValue| {
            let binding = NewBinding::to_queue("events", "orders");
            binding.header("customer", value).into()
        };
        let args = asked("", &[("customer", "12")]);
        assert!(not_text(&binding(HeaderValue::Integer(12)), &args).is_some());
        assert!(not_text(&binding(HeaderValue::Integer(13)), &args).is_none());
        assert!(not_text(&binding(HeaderValue::from("12")), &args).is_none());
    }

    #[test]
    fn the_nearest_binding_says_which_key_it_takes() {
        let errors = NewBinding::to_queue("logs", "errors").key("*.error").into();
        let text = "the closest match is the binding from logs to queue errors (*.error): \
                    did you mean the key `kern.error`?";
        assert_eq!(nearest_in_words(&errors, Some("kern.error")), text);
    }
}
