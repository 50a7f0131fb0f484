//! `ticketrail binding ...`

use std::collections::BTreeSet;

use serde_json::json;
use ticketrail_client::proto::binding::Destination;
use ticketrail_client::{Binding, BindingFilter, ExchangeType, Labelled, Labels, proto};
use ticketrail_views::advice::dead_end::looks_like_pattern;
use ticketrail_views::settings::{HeadersMatch, X_MATCH};

use crate::args::{Binding as Verb, BindingOptions, LabelChanges};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::queues::labels;
use crate::show::{self, quoted};

pub(super) async fn run(context: &Context, verb: Verb) -> Result {
    match verb {
        Verb::Create { binding, labels } => {
            create(context, &binding, labels::given(&labels.labels)?).await
        }
        Verb::Label { binding, changes } => label(context, &binding, &changes).await,
        Verb::List { exchange, queue } => list(context, exchange, queue).await,
        Verb::Delete(options) => delete(context, &options).await,
    }
}

/// Converts the options to an API binding.
fn declared(options: &BindingOptions) -> Result<proto::Binding> {
    let mut seen = BTreeSet::new();
    let mut keys = options.headers.iter().map(|(key, _)| key.as_str());
    if let Some(again) = keys.find(|key| !seen.insert(*key)) {
        return Err(Failure::Usage(format!(
            "a binding matches one value of each header, and `{again}` has several: create one binding for each value"
        )));
    }
    let (exchange, to) = (options.exchange.as_str(), options.to.as_str());
    let mut binding = match options.to_exchange {
        true => Binding::to_exchange(exchange, to),
        false => Binding::to_queue(exchange, to),
    };
    binding = binding.key(options.key.as_deref().unwrap_or_default());
    binding = binding.filter(options.filter.as_deref().unwrap_or_default());
    for (key, value) in &options.headers {
        binding = match value {
            Some(value) => binding.header(key, value.as_str()),
            None => binding.header_exists(key),
        };
    }
    Ok(match options.headers_match {
        Some(HeadersMatch::Any) => binding.any_header().into(),
        Some(HeadersMatch::All) | None => binding.into(),
    })
}

async fn create(context: &Context, options: &BindingOptions, labels: Labels) -> Result {
    if options.headers.iter().any(|(key, _)| key == X_MATCH) {
        return Err(Failure::Usage(format!(
            "`{X_MATCH}` is an option here: use --match any, or nothing for all"
        )));
    }
    let also = labels::also_set(&labels);
    let binding = proto::Binding {
        labels,
        ..declared(options)?
    };
    let response = context.client.create_binding(binding.clone()).await?;
    let text = show::binding::text(&binding);
    let sentence = match response.already_existed {
        true => format!("binding {text} exists already{also}"),
        false => format!("binding {text} created"),
    };
    let mut object = show::binding::json(&binding);
    object["labels"] = json!(response.labels);
    object["already_existed"] = response.already_existed.into();
    context.done(&sentence, &object)?;
    warn_of_key(context, options).await;
    Ok(())
}

/// Warns of a key that is valid but probably a mistake.
async fn warn_of_key(context: &Context, options: &BindingOptions) {
    let remark = match &options.key {
        None if options.headers.is_empty() => {
            "without --key this binding matches only messages with an empty routing key"
        }
        Some(key) if looks_like_pattern(key) => {
            "* and # are ordinary characters there; patterns need a topic exchange"
        }
        _ => return,
    };
    // The command has succeeded, so a failure of this lookup is ignored.
    let Ok(found) = context.client.get_exchange(&options.exchange).await else {
        return;
    };
    let settings = found.settings.unwrap_or_default();
    if settings.r#type() == ExchangeType::Direct {
        let exchange = &options.exchange;
        show::remark(&format!("`{exchange}` is a direct exchange: {remark}"));
    }
}

async fn list(context: &Context, exchange: Option<String>, queue: Option<String>) -> Result {
    let next = match (&exchange, &queue) {
        (Some(exchange), _) => format!("ticketrail binding create {} QUEUE", quoted(exchange)),
        (None, Some(queue)) => format!("ticketrail binding create EXCHANGE {}", quoted(queue)),
        (None, None) => "ticketrail binding create EXCHANGE QUEUE".to_owned(),
    };
    let filter = exchange.map(BindingFilter::Exchange);
    let filter = filter.or(queue.map(BindingFilter::Queue));
    let bindings = context.client.list_bindings(filter).await?;
    if context.show.is_json() {
        return context.json_lines(bindings.iter().map(show::binding::with_labels));
    }
    if bindings.is_empty() {
        show::remark(&format!("there are no bindings: {next}"));
        return Ok(());
    }
    let rows: Vec<_> = bindings.iter().map(show::binding::row).collect();
    let table = show::table_of(&show::binding::TITLES, &rows, &["FILTER", "LABELS"]);
    Ok(context.show.line(&table)?)
}

async fn label(context: &Context, options: &BindingOptions, changes: &LabelChanges) -> Result {
    let mut binding = declared(options)?;
    if !binding.headers.is_empty()
        && let Some(meant) = only_alike(context, &binding).await
    {
        binding = meant;
    }
    let labelled = Labelled::Binding(binding);
    labels::run(context, &context.client, labelled, changes).await
}

async fn delete(context: &Context, options: &BindingOptions) -> Result {
    let mut binding = declared(options)?;
    let mut deleted = context.client.delete_binding(binding.clone()).await;
    let is_missing = matches!(&deleted, Err(error) if error.reason() == "BINDING_NOT_FOUND");
    if is_missing && let Some(meant) = only_alike(context, &binding).await {
        deleted = context.client.delete_binding(meant.clone()).await;
        binding = meant;
    }
    deleted.map_err(|error| match error.reason() {
        "BINDING_NOT_FOUND" => Failure::from(error).hint(format!(
            "list the existing bindings with: ticketrail binding list --exchange {}",
            quoted(&options.exchange)
        )),
        _ => error.into(),
    })?;
    let sentence = format!("binding {} deleted", show::binding::text(&binding));
    let object = json!({ "binding": show::binding::json(&binding), "deleted": true });
    context.done(&sentence, &object)
}

/// The one existing binding, if unique, that differs at most in its header types. Header values from the command line are always text.
async fn only_alike(context: &Context, binding: &proto::Binding) -> Option<proto::Binding> {
    let filter = match binding.destination.clone()? {
        Destination::Queue(queue) => BindingFilter::Queue(queue),
        Destination::ToExchange(exchange) => BindingFilter::ToExchange(exchange),
    };
    // An error of this lookup is ignored, because it would hide the error that is being explained.
    let there = context.client.list_bindings(Some(filter)).await.ok()?;
    let mut alike = there.into_iter();
    let mut next = || alike.find(|other| show::binding::are_alike(binding, other));
    let found = next()?;
    next().is_none().then_some(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Args, Command, FromArgMatches};

    fn options(line: &str) -> BindingOptions {
        let command = BindingOptions::augment_args(Command::new("create").no_binary_name(true));
        let matches = command.try_get_matches_from(line.split_whitespace());
        BindingOptions::from_arg_matches(&matches.unwrap()).unwrap()
    }

    #[test]
    fn a_header_has_one_value() {
        let twice = declared(&options("events orders -H land=de -H size -H land=fr"));
        let text = twice.unwrap_err().lines().remove(0);
        assert!(text.contains("`land` has several: create one"), "{text}");
    }

    #[test]
    fn patterns_are_told_from_plain_keys() {
        for (key, is_one) in [
            ("kern.*", true),
            ("err*", true),
            ("#", true),
            ("order.#", true),
            ("c#", false),
            ("kern.error", false),
            ("", false),
        ] {
            assert_eq!(looks_like_pattern(key), is_one, "{key}");
        }
    }

    #[test]
    fn options_say_where_it_leads_and_what_it_takes() {
        for (line, text) in [
            ("news inbox", "from news to queue inbox"),
            (
                "logs errors --key *.error",
                "from logs to queue errors (*.error)",
            ),
            (
                "logs audit --key # --to-exchange",
                "from logs to exchange audit (#)",
            ),
            (
                "events orders -H type=order -H customer",
                "from events to queue orders (type=order and customer)",
            ),
            (
                "events orders -H type=order -H customer=12 --match any",
                "from events to queue orders (type=order or customer=\"12\")",
            ),
        ] {
            let binding = declared(&options(line)).unwrap();
            assert_eq!(show::binding::text(&binding), text, "{line}");
        }
    }
}
