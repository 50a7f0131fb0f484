//! A page's selection of dead letters.

use serde::Deserialize;
use serde_json::{Map, Value};
use ticketrail_client::proto::{self, FailureKind, Header};
use ticketrail_client::{DeathReason, Message, MessageFilter};
use ticketrail_views::json::message;

use crate::api::messages::exact::Exact;
use crate::api::messages::header;
use crate::http::answer::Refused;

/// A filter on dead letters, as the browser sends it.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct LetterFilter {
    ids: Vec<Exact>,
    offsets: Vec<Exact>,
    /// Selects only messages dead-lettered before this cluster time, to exclude any that arrived after the page showed its count.
    before: Option<String>,
    /// The reason for which the messages were dead-lettered.
    reason: Option<String>,
    source: Option<String>,
    source_group: Option<String>,
    /// How a letter's last delivery failed; `unknown` if no failure is recorded.
    kind: Option<String>,
    /// The pattern of the failure reason that the consumer gave. Empty selects letters without a reason.
    pattern: Option<String>,
    /// The exact failure reason that the consumer gave.
    failure: Option<String>,
    headers: Map<String, Value>,
    text: String,
}

impl LetterFilter {
    /// Returns `None` if all letters are selected.
    pub(super) fn filter(self) -> Result<Option<MessageFilter>, Refused> {
        let reason = self.reason.filter(|reason| !reason.is_empty());
        let reason = reason.as_deref().map(reason_of).transpose()?;
        let kind = self.kind.as_deref().map(kind_of).transpose()?;
        let before = self.before.map(|time| time.parse()).transpose();
        let before =
            before.map_err(|_| Refused::field("before", "`before` is not a valid time"))?;
        let filter = MessageFilter {
            message_ids: self.ids.into_iter().map(u64::from).collect(),
            offsets: self.offsets.into_iter().map(u64::from).collect(),
            died_before: before,
            reasons: Vec::from_iter(reason.map(i32::from)),
            source_queue: self.source.unwrap_or_default(),
            source_group: self.source_group.unwrap_or_default(),
            failure_kinds: Vec::from_iter(kind.map(i32::from)),
            failure_pattern: self.pattern,
            failure_reason: self.failure,
            headers: filter_headers(self.headers),
            body_text: self.text,
            ..MessageFilter::default()
        };
        Ok((filter != MessageFilter::default()).then_some(filter))
    }
}

fn reason_of(word: &str) -> Result<DeathReason, Refused> {
    let mut reasons = (1..).map_while(|number| DeathReason::try_from(number).ok());
    let found = reasons.find(|reason| message::reason(*reason) == word);
    found.ok_or_else(|| Refused::field("reason", &format!("`{word}` is not a dead-letter reason")))
}

fn kind_of(word: &str) -> Result<FailureKind, Refused> {
    let text = "`kind` must be nacked, rejected, lease_expired, consumer_lost or unknown";
    message::failure_kind_of(word).ok_or_else(|| Refused::field("kind", text))
}

/// Converts each value to text, which matches a header of any type with the same spelling.
fn filter_headers(headers: Map<String, Value>) -> Vec<Header> {
    let mut wanted = Message::default();
    for (key, value) in headers {
        wanted = wanted.header(key, message::header_text(&header(value)));
    }
    proto::Message::from(wanted).headers
}
