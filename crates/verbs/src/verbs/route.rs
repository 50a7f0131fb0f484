//! `ticketrail route ...`: shows how a message would be routed and, if it would reach no queue, what is missing.

use ticketrail_client::proto::binding::Destination;
use ticketrail_client::proto::{Binding, ExplainRouteResponse, FailedFilter};
use ticketrail_client::{ExchangeType, Message, Publication};
use ticketrail_views::advice::dead_end::{DeadEnd, Sent, hops, type_of};

use super::suggest::missing_queue;
use crate::args::{Explain, Route};
use crate::failure::{Failure, Result};
use crate::invocation::Context;
use crate::show::message::header_text;
use crate::show::{self, binding, quoted, route};

pub(super) async fn run(context: &Context, verb: Route) -> Result {
    match verb {
        Route::Explain(args) => explain(context, &args).await,
    }
}

async fn explain(context: &Context, args: &Explain) -> Result {
    let mut message = Message::new(args.body.clone().unwrap_or_default());
    for (key, value) in &args.headers {
        message = message.header(key, value.as_str());
    }
    let publication = Publication::to_exchange(&args.exchange, &args.key, message.clone());
    let found = context.client.explain_route(&publication).await?;
    let text = route::picture(&args.exchange, &found);
    let object = route::json(&args.exchange, &args.key, &found);
    context.done(&text, &object)?;
    if found.queue_count > 0 {
        return Ok(());
    }
    let mut lines = vec!["no queue would get this message".to_owned()];
    let reads_body = |failed: &FailedFilter| failed.reason.starts_with("the body");
    if args.body.is_none() && found.failed_filters.iter().any(reads_body) {
        lines.push("a filter reads the body: give it with --body".to_owned());
    }
    lines.extend(ways_out(context, args, &message, &found).await);
    Err(Failure::Refused(lines.join("\n  ")))
}

/// Whether an exchange has no queue for any message of this key, whatever its content is.
pub(super) async fn leads_nowhere(context: &Context, exchange: &str, key: &str) -> Result<bool> {
    let publication = Publication::to_exchange(exchange, key, Message::default());
    let found = context.client.explain_route(&publication).await?;
    if found.queue_count > 0 || !found.failed_filters.is_empty() {
        return Ok(false);
    }
    let reached = hops(&found).into_iter().map(|(_, to)| to);
    for exchange in reached.chain([exchange]) {
        // A headers exchange, or one of unknown type, may route a message that has the right headers.
        let kind = type_of(&context.client, exchange).await;
        if matches!(kind, ExchangeType::Headers | ExchangeType::Unspecified) {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Hints for an unroutable message: what the user may have meant, and which binding would let it reach a queue.
async fn ways_out(
    context: &Context,
    args: &Explain,
    message: &Message,
    found: &ExplainRouteResponse,
) -> Vec<String> {
    if args.exchange.is_empty() {
        if args.key.is_empty() {
            return vec![
                "the default exchange looks for the queue that the routing key names: name one"
                    .to_owned(),
            ];
        }
        let hint = missing_queue(context, &args.key, "", true).await;
        return Vec::from_iter(hint);
    }
    let sent = Sent {
        exchange: &args.exchange,
        key: &args.key,
        message,
    };
    let end = DeadEnd::find(&context.client, sent, found).await;
    in_words(&args.exchange, &end, found.nearest.as_ref())
}

/// Explains, line by line, why a message published to the exchange `first` reaches no queue.
fn in_words(first: &str, end: &DeadEnd, nearest: Option<&Binding>) -> Vec<String> {
    let mut lines = Vec::new();
    if end.lacks_headers {
        lines.push(format!(
            "`{}` routes by headers, and this message has none: give them with --header KEY=VALUE",
            show::name(&end.exchange)
        ));
        lines.push(format!(
            "see which are required: ticketrail binding list --exchange {}",
            quoted(&end.exchange)
        ));
    }
    lines.extend(nearest.map(|nearest| nearest_in_words(nearest, end.meant_key.as_deref())));
    if let Some(key) = &end.mistyped_header {
        lines.push(format!(
            "`{key}` must not be text there, as it is with --header: programs can send numbers and other types"
        ));
    }
    if let Some((kind, missing)) = &end.missing {
        let purpose = match nearest {
            Some(_) => "add a matching binding",
            None => "bind a queue",
        };
        lines.push(format!("{purpose}: {}", command_for(*kind, missing)));
    }
    if let Some(pattern) = &end.literal_pattern {
        lines.push(format!(
            "`{}` is a direct exchange: * and # of the key `{}` are ordinary characters there; patterns need a topic exchange",
            show::name(&end.exchange),
            show::name(pattern)
        ));
    }
    if let Some(alternate) = &end.passed_alternate {
        lines.push(format!(
            "`{}`, the alternate exchange, gets only messages that match no binding of `{}`",
            show::name(alternate),
            show::name(first)
        ));
    }
    lines
}

fn nearest_in_words(nearest: &Binding, meant: Option<&str>) -> String {
    let meant = match meant {
        Some(key) => format!(": did you mean the routing key `{}`?", show::name(key)),
        None => String::new(),
    };
    let nearest = binding::text(nearest);
    format!("the closest match is the binding {nearest}{meant}")
}

/// The command that makes the binding which is missing on an exchange of this type.
fn command_for(kind: ExchangeType, missing: &Binding) -> String {
    let (to, is_exchange) = match &missing.destination {
        Some(Destination::Queue(queue)) => (quoted(queue), false),
        Some(Destination::ToExchange(exchange)) => (quoted(exchange), true),
        None => ("QUEUE".to_owned(), false),
    };
    let mut command = format!(
        "ticketrail binding create {} {to}",
        quoted(&missing.exchange)
    );
    match kind {
        ExchangeType::Fanout => {}
        ExchangeType::Headers => {
            for header in &missing.headers {
                let text = binding::value(header).as_ref().map(header_text);
                let pair = format!("{}={}", header.key, text.unwrap_or_default());
                command.push_str(&format!(" --header {}", quoted(&pair)));
            }
        }
        ExchangeType::Unspecified | ExchangeType::Direct | ExchangeType::Topic => {
            command.push_str(&format!(" --key {}", quoted(&missing.routing_key)));
        }
    }
    if is_exchange {
        command.push_str(" --to-exchange");
    }
    command
}

#[cfg(test)]
mod tests {
    use super::*;
    use ticketrail_client::Binding as NewBinding;

    #[test]
    fn the_missing_binding_can_be_pasted() {
        let errors = NewBinding::to_queue("logs", "my errors").key("kern.eror");
        assert_eq!(
            command_for(ExchangeType::Topic, &errors.into()),
            "ticketrail binding create logs 'my errors' --key kern.eror"
        );
        let audit = NewBinding::to_exchange("rest", "audit").header("type", "order");
        assert_eq!(
            command_for(ExchangeType::Headers, &audit.into()),
            "ticketrail binding create rest audit --header 'type=order' --to-exchange"
        );
        let open = |key: &str| Binding {
            exchange: "news".to_owned(),
            routing_key: key.to_owned(),
            ..Binding::default()
        };
        assert_eq!(
            command_for(ExchangeType::Fanout, &open("")),
            "ticketrail binding create news QUEUE"
        );
        for pattern in ["#", "kern.*.error"] {
            let command = format!("ticketrail binding create news QUEUE --key '{pattern}'");
            assert_eq!(command_for(ExchangeType::Topic, &open(pattern)), command);
        }
    }

    #[test]
    fn the_nearest_binding_says_which_key_it_takes() {
        let errors = NewBinding::to_queue("logs", "errors").key("*.error").into();
        let text = "the closest match is the binding from logs to queue errors (*.error): \
                    did you mean the routing key `kern.error`?";
        assert_eq!(nearest_in_words(&errors, Some("kern.error")), text);
    }
}
