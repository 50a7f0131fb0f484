//! Checks the target of dead letters, or of a redrive.

use ticketrail_core::DeadLetter;
use ticketrail_core::limits::ROUTING_KEY_BYTES_MAX;
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;

use super::Checked;
use crate::input::check::{at_most, name};

/// Validates a queue's dead-letter target. Under RabbitMQ's rules it may be the default exchange with each message's own key.
pub(super) fn dead_letter(
    wire: &v1::DeadLetterTarget,
    rabbitmq_rules: bool,
) -> Checked<DeadLetter> {
    if rabbitmq_rules && *wire == v1::DeadLetterTarget::default() {
        return Ok(DeadLetter {
            exchange: String::new(),
            routing_key: None,
        });
    }
    target(wire, "settings.dead_letter")
}

/// Validates a dead-letter or redrive target. `field` is its path in errors.
pub(crate) fn target(wire: &v1::DeadLetterTarget, field: &str) -> Checked<DeadLetter> {
    let key_field = format!("{field}.routing_key");
    if wire.exchange.is_empty() {
        let queue = wire.routing_key.as_deref().ok_or_else(|| {
            let must = "given: it is the name of the queue where there is no `exchange`";
            Problem::invalid_field(&key_field, must)
        })?;
        name(queue, &key_field)?;
    } else {
        name(&wire.exchange, &format!("{field}.exchange"))?;
        let bytes = wire.routing_key.as_ref().map_or(0, String::len);
        at_most(bytes, ROUTING_KEY_BYTES_MAX, &key_field)?;
    }
    Ok(DeadLetter {
        exchange: wire.exchange.clone(),
        routing_key: wire.routing_key.clone(),
    })
}

#[cfg(test)]
mod tests {
    use ticketrail_proto::public;

    use super::*;

    fn wire(exchange: &str, routing_key: Option<&str>) -> v1::DeadLetterTarget {
        v1::DeadLetterTarget {
            exchange: exchange.to_owned(),
            routing_key: routing_key.map(str::to_owned),
        }
    }

    #[test]
    fn a_queue_or_an_exchange_with_or_without_a_key_goes_there_and_back() {
        for good in [
            wire("", Some("dead")),
            wire("failures", None),
            wire("failures", Some("")),
            wire("failures", Some("orders.dead")),
        ] {
            let there = target(&good, "to").unwrap();
            assert_eq!(there.to_queue().is_some(), good.exchange.is_empty());
            assert_eq!(public::target(&there), good);
        }
    }

    #[test]
    fn what_leads_nowhere_is_named() {
        let long = "k".repeat(256);
        for (bad, field) in [
            (wire("", None), "to.routing_key"),
            (wire("", Some("")), "to.routing_key"),
            (wire("a\nb", None), "to.exchange"),
            (wire("failures", Some(&long)), "to.routing_key"),
        ] {
            let problem = target(&bad, "to").unwrap_err();
            let named = format!("`{field}` must be");
            assert!(problem.message().starts_with(&named), "{field}: {problem}");
        }
    }
}
