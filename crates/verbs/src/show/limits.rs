//! A queue's limits: capacity, time to live, delivery rate, expiry and overflow policy.

use ticketrail_client::{OverflowPolicy, QueueSettings};
use ticketrail_views::settings::Owner;
use ticketrail_views::text::units::{plural, show_count, show_duration, show_size};

use super::{duration, key, name};

/// One line for each limit that is set.
pub(super) fn pairs(settings: &QueueSettings) -> Vec<(&'static str, String)> {
    let mut pairs = Vec::new();
    if let Some(ttl) = duration(settings.message_ttl.as_ref()) {
        let then = match settings.dead_letter {
            Some(_) => "dead letters",
            None => "dropped and counted",
        };
        pairs.push((
            "message ttl",
            format!("{}, then {then}", show_duration(ttl)),
        ));
    }
    let most = most(settings, " message");
    if !most.is_empty() {
        let then = match settings.overflow() {
            OverflowPolicy::DropHead => "the oldest are dropped",
            OverflowPolicy::DeadLetterHead => "the oldest are dead letters",
            OverflowPolicy::Unspecified | OverflowPolicy::RejectPublish => "more are refused",
        };
        pairs.push(("holds at most", format!("{}; then {then}", most.join(", "))));
    }
    pairs.extend(Owner::Queue.shown(settings));
    pairs
}

/// All limits in a few words, with what becomes of messages: `ttl 1h → late; 10,000 → refused; 100/s`.
pub(super) fn in_short(settings: &QueueSettings) -> String {
    let target = settings.dead_letter.as_ref();
    let target = target.map(|target| match target.exchange.as_str() {
        "" => name(target.routing_key.as_deref().unwrap_or("default exchange")),
        exchange => name(exchange),
    });
    let dead_letters = target.as_deref().unwrap_or("dropped");
    let mut parts = Vec::new();
    if let Some(ttl) = duration(settings.message_ttl.as_ref()) {
        parts.push(format!("ttl {} → {dead_letters}", show_duration(ttl)));
    }
    let most = most(settings, "");
    if !most.is_empty() {
        let then = match settings.overflow() {
            OverflowPolicy::DropHead => "dropped",
            OverflowPolicy::DeadLetterHead => dead_letters,
            OverflowPolicy::Unspecified | OverflowPolicy::RejectPublish => "refused",
        };
        parts.push(format!("{} → {then}", most.join(", ")));
    }
    parts.extend(Owner::Queue.listed(settings));
    parts.extend(key::in_short(settings));
    parts.join("; ")
}

/// The limits on messages and bytes; `unit` follows the number of messages.
pub(super) fn most(settings: &QueueSettings, unit: &str) -> Vec<String> {
    let messages = settings.max_messages.map(|max| match unit {
        "" => show_count(max),
        unit => format!("{}{unit}{}", show_count(max), plural(max)),
    });
    let bytes = settings.max_bytes.map(show_size);
    messages.into_iter().chain(bytes).collect()
}

#[cfg(test)]
mod tests {
    use ticketrail_views::settings::refuses;

    use super::*;
    use ticketrail_client::Target;

    fn limited() -> QueueSettings {
        QueueSettings {
            message_ttl: Some(prost_types::Duration {
                seconds: 3_600,
                nanos: 0,
            }),
            max_messages: Some(10_000),
            max_bytes: Some(1 << 30),
            messages_per_second: Some(0.5),
            idle_expiry: Some(prost_types::Duration {
                seconds: 86_400,
                nanos: 0,
            }),
            ..QueueSettings::default()
        }
    }

    #[test]
    fn each_limit_says_what_becomes_of_messages() {
        let mut settings = limited();
        let told = |settings: &QueueSettings| {
            let pairs = pairs(settings).into_iter();
            let lines = pairs.map(|(name, value)| format!("{name}: {value}"));
            lines.collect::<Vec<_>>()
        };
        let expected = [
            "message ttl: 1h, then dropped and counted",
            "holds at most: 10,000 messages, 1GiB; then more are refused",
            "delivers: at most 0.5 messages a second",
            "idle expiry: deleted after 1d without use",
        ];
        assert_eq!(told(&settings), expected);
        let text = "ttl 1h → dropped; 10,000, 1GiB → refused; 0.5/s; idle 1d → deleted";
        assert_eq!(in_short(&settings), text);

        settings.dead_letter = Some(Target::queue("late").into());
        settings.overflow = OverflowPolicy::DeadLetterHead.into();
        assert!(told(&settings)[0].ends_with("then dead letters"));
        assert!(told(&settings)[1].ends_with("then the oldest are dead letters"));
        let text = "ttl 1h → late; 10,000, 1GiB → late; 0.5/s; idle 1d → deleted";
        assert_eq!(in_short(&settings), text);
        assert!(!refuses(&settings));
        assert_eq!(
            ticketrail_views::json::settings::json(&settings)["overflow"],
            "dead_letter_head"
        );
    }

    #[test]
    fn a_queue_without_limits_has_nothing_to_say() {
        let settings = QueueSettings::default();
        assert_eq!(
            (in_short(&settings).as_str(), pairs(&settings)),
            ("", vec![])
        );
    }
}
