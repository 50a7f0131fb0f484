//! Which dead letters a job works on.

use prost_types::Timestamp;
use ticketrail_client::MessageFilter;
use ticketrail_views::json::filter::{failure_kinds, reasons, value};

use super::message::{header_text, shorten};

/// How many characters of a filter fit a table row.
const CHARS: usize = 40;

/// A filter in a few words: `expired, from jobs, customer=12`; empty if it matches all dead letters.
pub(super) fn in_short(filter: &MessageFilter) -> String {
    let numbers = |noun: &str, all: &[u64]| match all {
        [] => None,
        [one] => Some(format!("{noun} {one}")),
        _ => Some(format!("{} {noun}s", all.len())),
    };
    let reasons = reasons(filter).join(" or ");
    let kinds = failure_kinds(filter).join(" or ");
    let failure = filter
        .failure_reason
        .as_ref()
        .or(filter.failure_pattern.as_ref());
    let source = super::group::cell(&filter.source_queue, &filter.source_group);
    let others = [
        numbers("id", &filter.message_ids),
        numbers("offset", &filter.offsets),
        Some(reasons).filter(|reasons| !reasons.is_empty()),
        Some(kinds).filter(|kinds| !kinds.is_empty()),
        failure.map(|failure| format!("failed with \"{failure}\"")),
        (!source.is_empty()).then(|| format!("from {source}")),
        second(filter.died_after).map(|time| format!("since {time}")),
        second(filter.died_before).map(|time| format!("before {time}")),
        (!filter.body_text.is_empty()).then(|| format!("\"{}\"", filter.body_text)),
    ];
    let headers = filter.headers.iter().map(|header| match value(header) {
        Some(value) => format!("{}={}", header.key, header_text(&value)),
        None => header.key.clone(),
    });
    let parts: Vec<String> = others.into_iter().flatten().chain(headers).collect();
    shorten(&parts.join(", "), CHARS)
}

/// A time to the second.
fn second(time: Option<Timestamp>) -> Option<String> {
    let whole = Timestamp { nanos: 0, ..time? };
    Some(whole.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value, json};
    use ticketrail_client::DeathReason;
    use ticketrail_client::proto::Header;
    use ticketrail_client::{Message, proto};

    #[test]
    fn a_filter_is_told_in_a_few_words() {
        let all = MessageFilter::default();
        assert_eq!(in_short(&all), "");
        let message = Message::default().header("customer", 12);
        let mut headers = proto::Message::from(message).headers;
        headers.push(Header {
            key: "city".to_owned(),
            value: None,
            ..Default::default()
        });
        let filter = MessageFilter {
            message_ids: vec![7],
            reasons: vec![DeathReason::Expired.into()],
            headers,
            ..all
        };
        assert_eq!(in_short(&filter), "id 7, expired, customer=12, city");
        let object = ticketrail_views::json::filter::json(&filter);
        assert_eq!(object["headers"], json!({ "customer": 12, "city": null }));
        assert_eq!(
            (&object["reasons"], &object["source_queue"]),
            (&json!(["expired"]), &Value::Null)
        );
        let long = MessageFilter {
            body_text: "x".repeat(100),
            died_after: Some(Timestamp {
                seconds: 60,
                nanos: 5,
            }),
            ..MessageFilter::default()
        };
        let text = in_short(&long);
        assert!(
            text.starts_with("since 1970-01-01T00:01:00Z, \"x"),
            "{text}"
        );
        assert_eq!(text.chars().count(), CHARS);
    }
}
