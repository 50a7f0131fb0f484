//! The filters that select dead letters.

use serde_json::{Value, json};
use ticketrail_client::proto::Header;
use ticketrail_client::{HeaderValue, MessageFilter};

use super::message::{failure_kind, header_json, reason};
use super::{text, time};

/// A message filter as JSON. Unset criteria are null or empty.
pub fn json(filter: &MessageFilter) -> Value {
    let headers = filter.headers.iter().map(|header| {
        let value = value(header).as_ref().map(header_json);
        (header.key.clone(), value.unwrap_or_default())
    });
    json!({
        "message_ids": filter.message_ids,
        "offsets": filter.offsets,
        "reasons": reasons(filter),
        "source_queue": text(&filter.source_queue),
        "source_group": text(&filter.source_group),
        "given_up_after": time(filter.died_after.as_ref()),
        "given_up_before": time(filter.died_before.as_ref()),
        "headers": headers.collect::<serde_json::Map<_, _>>(),
        "body_text": text(&filter.body_text),
        "failure_kinds": failure_kinds(filter),
        "failure_reason": filter.failure_reason,
        "failure_pattern": filter.failure_pattern,
    })
}

/// The names of the death reasons that the filter selects.
pub fn reasons(filter: &MessageFilter) -> Vec<&'static str> {
    filter.reasons().map(reason).collect()
}

/// The names of the failure kinds that the filter selects.
pub fn failure_kinds(filter: &MessageFilter) -> Vec<&'static str> {
    filter.failure_kinds().map(failure_kind).collect()
}

/// The value that a header must have; `None` if any value matches.
pub fn value(header: &Header) -> Option<HeaderValue> {
    let value = header.value.clone()?.value?;
    Some(value.into())
}
