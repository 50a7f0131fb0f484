//! A client's message filter, and how messages are matched against it.

use std::str::FromStr;

use prost::Message as _;
use ticketrail_core::limits::{JOB_FILTER_BYTES_MAX, NAME_BYTES_MAX, REASON_BYTES_MAX};
use ticketrail_core::{
    Death, DeathReason, Failures, MessageId, Offset, Peeked, WallTime, split_group,
};
use ticketrail_proto::error::Problem;
use ticketrail_proto::failure::pattern;
use ticketrail_proto::v1::header_value::Value;
use ticketrail_proto::{public, v1};

use crate::input::check::{at_most, count, name, wall_time};
use crate::input::limits::{HEADER_KEY_BYTES_MAX, HEADERS_BYTES_MAX};
use crate::input::message::check_headers;
use crate::log::visibility::NOT_SHOWN;

/// The maximum number of ids, and of offsets, in a filter.
const IDS_MAX: usize = 1_000;
/// The maximum number of headers in a filter.
const HEADERS_MAX: usize = 16;
/// The maximum size of a filter's search text.
const TEXT_BYTES_MAX: usize = 1_024;

// Assert that the largest encoded filter fits into a job. An id or offset takes up to 10 bytes, and the framing of a header or name
// takes no more than the maximum key length.
const _: () = {
    let ids = 2 * 10 * IDS_MAX;
    let headers = HEADERS_BYTES_MAX + HEADERS_MAX * HEADER_KEY_BYTES_MAX;
    let texts = TEXT_BYTES_MAX + 2 * REASON_BYTES_MAX + 2 * NAME_BYTES_MAX;
    assert!(ids + headers + texts + 1_024 <= JOB_FILTER_BYTES_MAX);
};

/// A client's validated filter. The default one matches all messages.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MessageFilter {
    /// The filter as the client sent it, with its ids and offsets sorted.
    given: v1::MessageFilter,
    reasons: Vec<DeathReason>,
    died_after: Option<WallTime>,
    died_before: Option<WallTime>,
    reach: Reach,
}

/// What a job's stored filter has beside the public fields. An older leader overlooks it.
#[derive(Clone, Copy, PartialEq, prost::Message)]
struct Reach {
    /// The job takes all messages of its queue, not only dead letters.
    #[prost(bool, tag = "1000")]
    all_messages: bool,
}

impl MessageFilter {
    /// The filter of a redrive that is to empty its queue. The job counts each message that it cannot move as left.
    #[must_use]
    pub fn beyond_dead_letters() -> Self {
        Self {
            reach: Reach { all_messages: true },
            ..Self::default()
        }
    }

    /// Whether a job with this filter looks only at dead letters.
    pub(crate) fn is_for_dead_letters(&self) -> bool {
        !self.reach.all_messages
    }

    /// Checks a filter against its limits. `None` matches all messages.
    ///
    /// # Errors
    /// A field is out of its bounds. Its path begins at `filter`.
    pub fn new(filter: Option<v1::MessageFilter>) -> Result<Self, Problem> {
        let checked = Self::checked(filter.unwrap_or_default());
        checked.map_err(|problem| problem.inside("filter"))
    }

    fn checked(mut given: v1::MessageFilter) -> Result<Self, Problem> {
        let ids = given.message_ids.len();
        if ids > IDS_MAX {
            let must = format!("up to {IDS_MAX} ids, it has {ids}");
            return Err(Problem::invalid_field("message_ids", must));
        }
        count(given.offsets.len(), IDS_MAX, "offsets")?;
        let reasons = reasons(&given.reasons)?;
        if !given.source_queue.is_empty() {
            name(&given.source_queue, "source_queue")?;
        }
        if !given.source_group.is_empty() {
            name(&given.source_group, "source_group")?;
            if given.source_queue.is_empty() {
                let must = "given with `source_group`: it is the stream of that group";
                return Err(Problem::invalid_field("source_queue", must));
            }
        }
        let after = given.died_after.as_ref();
        let after = after.map(|at| wall_time((at.seconds, at.nanos), "died_after"));
        let before = given.died_before.as_ref();
        let before = before.map(|at| wall_time((at.seconds, at.nanos), "died_before"));
        let (died_after, died_before) = (after.transpose()?, before.transpose()?);
        if died_before.is_some_and(|before| Some(before) <= died_after) {
            return Err(Problem::invalid_field(
                "died_before",
                "later than `died_after`",
            ));
        }
        count(given.headers.len(), HEADERS_MAX, "headers")?;
        let header_bytes = check_headers(&with_values(&given.headers))?;
        at_most(header_bytes, HEADERS_BYTES_MAX, "headers")?;
        at_most(given.body_text.len(), TEXT_BYTES_MAX, "body_text")?;
        check_failure(&given)?;
        given.failure_kinds.sort_unstable();
        given.failure_kinds.dedup();
        given.message_ids.sort_unstable();
        given.message_ids.dedup();
        given.offsets.sort_unstable();
        given.offsets.dedup();
        given.reasons.sort_unstable();
        given.reasons.dedup();
        Ok(Self {
            given,
            reasons,
            died_after,
            died_before,
            reach: Reach::default(),
        })
    }

    /// A filter that matches this message id and this offset. `None` matches any.
    pub(crate) fn of(message: Option<MessageId>, offset: Option<Offset>) -> Self {
        let given = v1::MessageFilter {
            message_ids: message.iter().map(|message| message.0).collect(),
            offsets: offset.iter().map(|offset| offset.0).collect(),
            ..v1::MessageFilter::default()
        };
        Self {
            given,
            ..Self::default()
        }
    }

    /// Encodes the filter for storage with a job.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        [self.given.encode_to_vec(), self.reach.encode_to_vec()].concat()
    }

    /// Decodes a job's filter; `None` if this program cannot read it.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let given = v1::MessageFilter::decode(bytes).ok()?;
        Some(Self {
            reach: Reach::decode(bytes).ok()?,
            ..Self::checked(given).ok()?
        })
    }

    /// Returns the filter as the client sent it; `None` if it matches all messages.
    pub(crate) fn into_proto(self) -> Option<v1::MessageFilter> {
        (!self.fits_all()).then_some(self.given)
    }

    /// Whether the filter needs the `peek` right: it tests message content, or failure reasons, which may quote that content.
    pub(crate) fn needs_peek(&self) -> bool {
        let given = &self.given;
        self.asks_for_content()
            || !given.failure_reason().is_empty()
            || !given.failure_pattern().is_empty()
    }

    /// Redacts the filter for a caller who may not read messages: it shows that there are texts, but not which.
    pub(crate) fn without_content(mut self) -> Self {
        let given = &mut self.given;
        given.headers.truncate(1);
        for header in &mut given.headers {
            header.value = None;
        }
        let keys = given.headers.iter_mut().map(|header| &mut header.key);
        let texts = keys
            .chain([&mut given.body_text])
            .chain(&mut given.failure_reason)
            .chain(&mut given.failure_pattern);
        for text in texts.filter(|text| !text.is_empty()) {
            NOT_SHOWN.clone_into(text);
        }
        self
    }

    /// Whether the filter is empty, and so matches every message.
    pub(crate) fn fits_all(&self) -> bool {
        self.given == v1::MessageFilter::default()
    }

    /// Whether a message's metadata in the state matches. Headers and body are not checked.
    pub(crate) fn fits(&self, message: &Peeked) -> bool {
        let is_among = |all: &[u64], one| all.is_empty() || all.binary_search(&one).is_ok();
        is_among(&self.given.message_ids, message.message_id.0)
            && is_among(&self.given.offsets, message.offset.0)
            && self.fits_death(message.deaths.last())
            && self.fits_failures(message.failures.as_ref())
    }

    /// The first offset at or after `from` that the filter can match.
    pub(crate) fn first_from(&self, from: Offset) -> Option<Offset> {
        let offsets = &self.given.offsets;
        if offsets.is_empty() {
            return Some(from);
        }
        let next = offsets.partition_point(|offset| *offset < from.0);
        offsets.get(next).copied().map(Offset)
    }

    fn fits_death(&self, last: Option<&Death>) -> bool {
        let (reasons, source) = (&self.reasons, &self.given.source_queue);
        let Some(last) = last else {
            let asks_for_time = self.died_after.is_some() || self.died_before.is_some();
            return reasons.is_empty() && source.is_empty() && !asks_for_time;
        };
        let (queue, group) = split_group(&last.queue);
        let source_group = self.given.source_group.as_str();
        (reasons.is_empty() || reasons.contains(&last.reason))
            && (source.is_empty() || source == queue)
            && (source_group.is_empty() || Some(source_group) == group)
            && self.died_after.is_none_or(|after| last.last_time >= after)
            && self
                .died_before
                .is_none_or(|before| last.last_time < before)
    }

    /// Whether a message's last failure matches. No failure counts as the kind `UNSPECIFIED` with an empty reason, as in summaries.
    fn fits_failures(&self, failures: Option<&Failures>) -> bool {
        let given = &self.given;
        let kind = failures.map_or(v1::FailureKind::Unspecified, |last| {
            public::failure_kind(last.kind)
        });
        let reason = failures.map_or("", |last| &last.reason);
        let (exact, like) = (&given.failure_reason, &given.failure_pattern);
        (given.failure_kinds.is_empty() || given.failure_kinds.contains(&kind.into()))
            && exact.as_ref().is_none_or(|exact| exact == reason)
            && like.as_ref().is_none_or(|like| *like == pattern(reason))
    }

    /// Whether the filter tests headers or the body, so that the stored message must be read.
    pub(crate) fn asks_for_content(&self) -> bool {
        !self.given.headers.is_empty() || !self.given.body_text.is_empty()
    }

    /// Whether the content of a message matches.
    pub(crate) fn fits_content(&self, message: &v1::Message) -> bool {
        let mut headers = self.given.headers.iter();
        headers.all(|wanted| message.headers.iter().any(|there| is_like(wanted, there)))
            && has_text(&message.body, &self.given.body_text)
    }
}

fn reasons(given: &[i32]) -> Result<Vec<DeathReason>, Problem> {
    let reason = |(place, reason): (usize, &i32)| match v1::DeathReason::try_from(*reason) {
        Ok(v1::DeathReason::Rejected) => Ok(DeathReason::Rejected),
        Ok(v1::DeathReason::Expired) => Ok(DeathReason::Expired),
        Ok(v1::DeathReason::MaxDeliveries) => Ok(DeathReason::MaxDeliveries),
        Ok(v1::DeathReason::MaxLength) => Ok(DeathReason::MaxLength),
        Ok(v1::DeathReason::Unspecified) | Err(_) => {
            let must = format!("REJECTED, EXPIRED, MAX_DELIVERIES or MAX_LENGTH, it is {reason}");
            Err(Problem::invalid_field(format!("reasons[{place}]"), must))
        }
    };
    given.iter().enumerate().map(reason).collect()
}

fn check_failure(given: &v1::MessageFilter) -> Result<(), Problem> {
    for (place, kind) in given.failure_kinds.iter().enumerate() {
        if v1::FailureKind::try_from(*kind).is_err() {
            let must = format!(
                "NACKED, REJECTED, LEASE_EXPIRED, CONSUMER_LOST or UNSPECIFIED, it is {kind}"
            );
            let field = format!("failure_kinds[{place}]");
            return Err(Problem::invalid_field(field, must));
        }
    }
    let (reason, pattern) = (given.failure_reason(), given.failure_pattern());
    at_most(reason.len(), REASON_BYTES_MAX, "failure_reason")?;
    at_most(pattern.len(), REASON_BYTES_MAX, "failure_pattern")
}

/// Copies a filter's headers, replacing each "any value" with an empty value so that they look like a message's headers.
fn with_values(headers: &[v1::Header]) -> Vec<v1::Header> {
    let mut headers = headers.to_vec();
    for header in &mut headers {
        let value = || Value::Text(String::new()).into();
        header.value.get_or_insert_with(value);
    }
    headers
}

/// Whether the message header `there` matches the filter header `wanted`.
fn is_like(wanted: &v1::Header, there: &v1::Header) -> bool {
    wanted.key == there.key
        && match (value(wanted), value(there)) {
            _ if wanted.value.is_none() => true,
            (Some(Value::Text(text)), Some(there)) => is_written(text, there),
            (Some(wanted), Some(there)) => wanted == there,
            _ => false,
        }
}

fn value(header: &v1::Header) -> Option<&Value> {
    header.value.as_ref()?.value.as_ref()
}

/// Whether `text` equals the value's text form. This lets users at a terminal, who can type only text, match typed values.
fn is_written(text: &str, value: &Value) -> bool {
    match value {
        Value::Text(there) => text == there,
        Value::Integer(there) => says(text, there),
        Value::Real(there) => says(text, there),
        Value::Boolean(there) => says(text, there),
        Value::Time(there) => says(text, there),
        Value::Bytes(_) => false,
    }
}

fn says<T: FromStr + PartialEq>(text: &str, value: &T) -> bool {
    text.parse().is_ok_and(|said: T| said == *value)
}

/// Whether a body contains a text, even if it is not all UTF-8. A match lies within one valid part, since no character begins
/// with a byte that could continue an invalid sequence.
fn has_text(body: &[u8], text: &str) -> bool {
    let mut parts = body.utf8_chunks();
    text.is_empty() || parts.any(|part| part.valid().contains(text))
}

#[cfg(test)]
mod tests;
