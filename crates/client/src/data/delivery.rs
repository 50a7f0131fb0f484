//! One message, leased to this client.

mod frame;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use prost_types::Timestamp;
use ticketrail_api::v1;
use tokio::time::Instant;

pub(crate) use self::frame::Received;
use super::convert;
use super::message::Message;

/// The token of a lease: opaque, and valid on any node until the lease ends.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Receipt(Bytes);

impl Receipt {
    /// Restores a receipt from the bytes returned by [`as_bytes`](Self::as_bytes).
    pub fn from_bytes(bytes: impl Into<Bytes>) -> Self {
        Self(bytes.into())
    }

    /// The receipt's raw bytes, for storing it or passing it on.
    pub fn as_bytes(&self) -> &Bytes {
        &self.0
    }
}

impl fmt::Debug for Receipt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Receipt({} bytes)", self.0.len())
    }
}

/// A message and the lease on it. Its `Debug` shows neither the body nor the headers.
#[derive(Clone)]
pub struct Delivery {
    message: Message,
    receipt: Receipt,
    /// The id on the stream by which it came.
    pub(crate) delivery_id: u64,
    message_id: u64,
    offset: u64,
    pub(crate) lease_end: Instant,
    was_cancelled: bool,
    /// The other fields, which neighbours in a batch mostly share.
    rest: Arc<v1::Delivery>,
}

impl Delivery {
    /// Converts a delivery that arrived at `now`.
    pub(crate) fn new(mut delivery: v1::Delivery, now: Instant) -> Self {
        Self {
            message: delivery.message.take().unwrap_or_default().into(),
            receipt: Receipt(std::mem::take(&mut delivery.receipt)),
            delivery_id: delivery.delivery_id,
            message_id: delivery.message_id,
            offset: delivery.offset,
            lease_end: lease_end(&delivery, now),
            was_cancelled: delivery.cancel_requested,
            rest: Arc::new(delivery),
        }
    }

    /// The payload.
    pub fn body(&self) -> &Bytes {
        self.message.body()
    }

    /// The payload as text.
    ///
    /// # Errors
    ///
    /// It is not UTF-8.
    pub fn text(&self) -> Result<&str, std::str::Utf8Error> {
        self.message.text()
    }

    /// The value of a header, if it is text. [`message`](Self::message) has the other types.
    pub fn header_text(&self, key: &str) -> Option<&str> {
        self.message.header_text(key)
    }

    /// The value of a header, if it is a whole number.
    pub fn header_integer(&self, key: &str) -> Option<i64> {
        self.message.header_integer(key)
    }

    /// Its [ordering key](Message::group_key), if it has one.
    pub fn group_key(&self) -> Option<&str> {
        let key = self.message.properties()?.group_key.as_str();
        (!key.is_empty()).then_some(key)
    }

    /// As [`group_key`](Self::group_key), but it also returns the binary or long key of a Kafka record.
    pub fn ordering_key(&self) -> Option<&[u8]> {
        let key = self.message.properties()?.ordering_key();
        (!key.is_empty()).then_some(key)
    }

    /// Its [deduplication id](Message::deduplication_id), if it has one.
    pub fn deduplication_id(&self) -> Option<&str> {
        let id = self.message.properties()?.deduplication_id.as_str();
        (!id.is_empty()).then_some(id)
    }

    /// Body, headers and properties.
    pub fn message(&self) -> &Message {
        &self.message
    }

    /// The receipt with which any node can settle the message.
    pub fn receipt(&self) -> &Receipt {
        &self.receipt
    }

    /// The message's id: unique in the cluster, and increasing within a namespace.
    pub fn message_id(&self) -> u64 {
        self.message_id
    }

    /// The message's place in its queue, from 0.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// How many times the message has been delivered, including this time. Above 1, a consumer has received it before.
    pub fn delivery_count(&self) -> u32 {
        self.rest.delivery_count
    }

    /// The time left on the lease as it was delivered; settle or extend the lease before then.
    /// This does not include extensions, or renewals by settling earlier deliveries.
    pub fn lease_remaining(&self) -> Duration {
        self.lease_end.saturating_duration_since(Instant::now())
    }

    /// When the message was committed, by the cluster's clock.
    pub fn published_at(&self) -> Option<&Timestamp> {
        self.rest.published_at.as_ref()
    }

    /// The log position at which the message was committed to this queue.
    pub fn position(&self) -> Option<&v1::CommitPosition> {
        self.rest.position.as_ref()
    }

    /// The exchange that it was published to; empty is the default exchange.
    pub fn exchange(&self) -> &str {
        &self.rest.exchange
    }

    /// The routing key that it was published with.
    pub fn routing_key(&self) -> &str {
        &self.rest.routing_key
    }

    /// The message's dead-letter history: one record per queue and reason, oldest first. Empty if it was never dead-lettered.
    pub fn deaths(&self) -> &[v1::DeathRecord] {
        &self.rest.deaths
    }

    /// The original message, if this one was published as its replacement.
    pub fn corrected_from(&self) -> Option<&v1::CorrectedFrom> {
        self.rest.corrected_from.as_ref()
    }

    /// For a dead letter, the failed deliveries that led to dead-lettering: their number, and how and why the last one failed. `None` for other
    /// messages, and for a dead letter that never failed, such as one that expired.
    pub fn failures(&self) -> Option<&v1::Failures> {
        self.rest.failures.as_ref()
    }

    /// The record of the message's most recent dead-lettering; `None` if it was never dead-lettered.
    pub fn last_death(&self) -> Option<&v1::DeathRecord> {
        last_death(&self.rest.deaths)
    }

    /// Whether an ack may carry a result: see [`keep_results`](crate::QueueOptions::keep_results).
    pub fn keeps_result(&self) -> bool {
        self.rest.keeps_result
    }

    /// The last progress that an earlier delivery reported. A long job can resume from its note.
    pub fn progress(&self) -> Option<&v1::Progress> {
        self.rest.progress.as_deref()
    }

    /// Whether the message had been [cancelled](crate::Client::cancel_message) when the program got this delivery.
    /// [`Job::cancel_requested`](crate::Job::cancel_requested) also tells of a later cancellation.
    pub fn was_cancelled(&self) -> bool {
        self.was_cancelled
    }

    pub(crate) fn set_cancelled(&mut self) {
        self.was_cancelled = true;
    }

    /// Writes the `Debug` output of a type that wraps the delivery and is called `name`.
    pub(crate) fn describe(
        &self,
        name: &str,
        queue: Option<&str>,
        f: &mut fmt::Formatter<'_>,
    ) -> fmt::Result {
        let mut fields = f.debug_struct(name);
        if let Some(queue) = queue {
            fields.field("queue", &queue);
        }
        fields
            .field("message_id", &self.message_id())
            .field("delivery_count", &self.delivery_count())
            .field("body_bytes", &self.body().len())
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Delivery {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.describe("Delivery", None, f)
    }
}

fn lease_end(delivery: &v1::Delivery, arrived: Instant) -> Instant {
    arrived + convert::from_proto(delivery.lease_remaining).unwrap_or_default()
}

/// The death record that says why the message is a dead letter now.
pub fn last_death(deaths: &[v1::DeathRecord]) -> Option<&v1::DeathRecord> {
    let marked = deaths.iter().find(|death| death.is_last);
    // Fall back to the final record, because nodes of release 0.1.0 do not set `is_last`.
    marked.or(deaths.last())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_death_may_be_in_any_line() {
        let death = |queue: &str, is_last| v1::DeathRecord {
            queue: queue.to_owned(),
            is_last,
            ..Default::default()
        };
        let last = |deaths: &[v1::DeathRecord]| Some(last_death(deaths)?.queue.clone());
        assert_eq!(last(&[]), None);
        let again = [death("jobs", true), death("late", false)];
        assert_eq!(last(&again).as_deref(), Some("jobs"));
        let unmarked = [death("jobs", false), death("late", false)];
        assert_eq!(last(&unmarked).as_deref(), Some("late"));
    }
}
