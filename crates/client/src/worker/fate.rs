//! What a queue does with a message that failed, worked out from its settings, in words for the log.

use std::time::Duration;

use ticketrail_api::v1::{
    DeadLetterTarget, KeyFailurePolicy, QueueSettings, RejectPolicy, RetryBackoff,
};

use crate::data::convert::from_proto;
use crate::data::settlement::Settlement;

/// `try 2 of 5`; `try 2` if there is no limit, or the settings are not known.
pub(super) fn attempt(settings: Option<&QueueSettings>, delivery_count: u32) -> String {
    match settings.map_or(0, QueueSettings::max_deliveries) {
        0 => format!("try {delivery_count}"),
        max => format!("try {delivery_count} of {max}"),
    }
}

/// What follows a nack or a reject of this delivery.
pub(super) fn then(
    settings: Option<&QueueSettings>,
    settlement: Settlement,
    delivery_count: u32,
) -> String {
    let is_rejected = settlement == Settlement::Reject;
    let Some(settings) = settings else {
        return if is_rejected { "rejected" } else { "nacked" }.to_owned();
    };
    let is_last = (1..=delivery_count).contains(&settings.max_deliveries());
    match (&settings.dead_letter, settlement) {
        (Some(target), _) if is_rejected || is_last => dead_letter(target),
        (None, Settlement::Reject) if settings.on_reject() != RejectPolicy::Park => {
            "dropped, as the queue has no dead-letter target".to_owned()
        }
        (None, _) if is_rejected || is_last => "parked".to_owned(),
        (_, Settlement::Nack(Some(delay))) => again("in", delay),
        _ => {
            let backoff = settings.retry_backoff.unwrap_or_default();
            let has_jitter = backoff.jitter_percent() > 0;
            let word = if has_jitter { "within" } else { "in" };
            again(word, wait(&backoff, delivery_count))
        }
    }
}

/// Whether this failure makes a message with a key hold up that key.
pub(super) fn holds_key(
    settings: Option<&QueueSettings>,
    settlement: Settlement,
    delivery_count: u32,
) -> bool {
    settings.is_some_and(|settings| {
        let is_last = (1..=delivery_count).contains(&settings.max_deliveries());
        let is_given_up = is_last || settlement == Settlement::Reject;
        is_given_up && settings.on_key_failure() == KeyFailurePolicy::Hold
    })
}

fn dead_letter(target: &DeadLetterTarget) -> String {
    match target.exchange.as_str() {
        "" => format!("now a dead letter in `{}`", target.routing_key()),
        exchange => format!("now a dead letter, sent to exchange `{exchange}`"),
    }
}

/// The wait after this delivery, before jitter shortens it.
fn wait(backoff: &RetryBackoff, delivery_count: u32) -> Duration {
    let base = from_proto(backoff.base).unwrap_or_default();
    let first_wait = 1 + u32::from(backoff.first_at_once);
    let Some(growths) = delivery_count.checked_sub(first_wait) else {
        return Duration::ZERO;
    };
    let max = from_proto(backoff.max).unwrap_or(base);
    let seconds = base.as_secs_f64() * backoff.factor.unwrap_or(2.0).powf(growths.into());
    Duration::try_from_secs_f64(seconds).map_or(max, |wait| wait.min(max))
}

fn again(word: &str, wait: Duration) -> String {
    match wait.as_millis() {
        0 => "again at once".to_owned(),
        ms @ 1..1_000 => format!("again {word} {ms} ms"),
        ms @ 1_000..120_000 => format!("again {word} {} s", ms.div_ceil(1_000)),
        ms @ 120_000..7_200_000 => format!("again {word} {} min", ms.div_ceil(60_000)),
        ms => format!("again {word} {} h", ms.div_ceil(3_600_000)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Target;
    use crate::data::convert::to_proto;

    const NACK: Settlement = Settlement::Nack(None);

    fn settings(max_deliveries: u32, target: Option<Target>) -> QueueSettings {
        let backoff = RetryBackoff {
            base: Some(to_proto(Duration::from_secs(1))),
            factor: Some(2.0),
            max: Some(to_proto(Duration::from_secs(600))),
            jitter_percent: Some(25),
            first_at_once: true,
        };
        QueueSettings {
            max_deliveries: Some(max_deliveries),
            dead_letter: target.map(Into::into),
            retry_backoff: Some(backoff),
            ..QueueSettings::default()
        }
    }

    #[test]
    fn the_next_try_follows_the_backoff() {
        let endless = settings(0, None);
        let said = [1, 2, 4, u32::MAX].map(|count| then(Some(&endless), NACK, count));
        let expected = ["at once", "within 1 s", "within 4 s", "within 10 min"];
        assert_eq!(said, expected.map(|when| format!("again {when}")));
        let own = Settlement::Nack(Some(Duration::from_millis(200)));
        assert_eq!(then(Some(&endless), own, 1), "again in 200 ms");
        assert_eq!(attempt(Some(&endless), 2), "try 2");
        assert_eq!(attempt(Some(&settings(5, None)), 2), "try 2 of 5");
    }

    #[test]
    fn the_last_try_says_where_the_message_is() {
        let (queue, exchange) = (Target::queue("dead"), Target::exchange("failed"));
        let dropped = "dropped, as the queue has no dead-letter target";
        for (target, nacked, rejected) in [
            (None, "parked", Some(dropped)),
            (Some(queue), "now a dead letter in `dead`", None),
            (
                Some(exchange),
                "now a dead letter, sent to exchange `failed`",
                None,
            ),
        ] {
            let settings = settings(3, target);
            assert_eq!(then(Some(&settings), NACK, 3), nacked);
            let said = then(Some(&settings), Settlement::Reject, 1);
            assert_eq!(said, rejected.unwrap_or(nacked));
        }
        assert_eq!(then(None, NACK, 3), "nacked");
    }
}
