//! Which dead letters work is done on.

use serde_json::{Value, json};
use ticketrail_client::proto::Header;
use ticketrail_client::{DeathReason, HeaderValue, MessageFilter};

use super::message::{header_json, reason};
use super::time;

/// A filter: what is not set is null, or empty.
pub fn json(filter: &MessageFilter) -> Value {
    let headers = filter.headers.iter().map(|header| {
        let value = value(header).as_ref().map(header_json);
        (header.key.clone(), value.unwrap_or_default())
    });
    let text = |text: &String| (!text.is_empty()).then(|| text.clone());
    json!({
        "message_ids": filter.message_ids,
        "offsets": filter.offsets,
        "reasons": reasons(filter),
        "source_queue": text(&filter.source_queue),
        "given_up_after": time(filter.died_after.as_ref()),
        "given_up_before": time(filter.died_before.as_ref()),
        "headers": headers.collect::<serde_json::Map<_, _>>(),
        "body_text": text(&filter.body_text),
    })
}

/// The words for its reasons.
pub fn reasons(filter: &MessageFilter) -> Vec<&'static str> {
    let reasons = filter.reasons.iter();
    let known = reasons.filter_map(|reason| DeathReason::try_from(*reason).ok());
    known.map(reason).collect()
}

/// The value that a header must have; none where any will do.
pub fn value(header: &Header) -> Option<HeaderValue> {
    let value = header.value.clone()?.value?;
    Some(value.into())
}
