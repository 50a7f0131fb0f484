//! Checks the items of a gRPC publish in their encoded form. What is stored of each is a slice of the request, so no body is copied.

use std::ops::Range;

use bytes::Bytes;
use prost::{DecodeError, Message};
use ticketrail_proto::encoded::{Fields, Value};
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::adopt_message;
use ticketrail_proto::v1;
use ticketrail_proto::v1::publish_stream_request::Frame;

use super::batch::MessageLimits;
use super::message::NewMessage;
use super::trace::Trace;

// The numbers of fields in `publisher_service.proto`.
const BATCH: u32 = 2;
const ITEMS: u32 = 2;
const EXCHANGE: u32 = 1;
const ROUTING_KEY: u32 = 2;
const MANDATORY: u32 = 3;
const MESSAGE: u32 = 4;

/// The `items` of a publish, not decoded yet.
pub struct EncodedItems {
    request: Bytes,
    /// Where in the request each item is.
    items: Vec<Range<usize>>,
}

type Checked = Result<NewMessage, Problem>;

impl EncodedItems {
    /// Decodes a request, except for its items.
    ///
    /// # Errors
    /// The bytes are no such request.
    pub fn of_request(encoded: &Bytes) -> Result<(v1::PublishRequest, Self), DecodeError> {
        let (mut request, mut items) = (v1::PublishRequest::default(), Self::none_of(encoded));
        items.merge(&mut request, encoded)?;
        Ok((request, items))
    }

    /// Decodes a frame of a publish stream, except for the items of a batch.
    ///
    /// # Errors
    /// The bytes are no such frame.
    pub fn of_frame(encoded: &Bytes) -> Result<(Option<Frame>, Self), DecodeError> {
        let (mut request, mut items) =
            (v1::PublishStreamRequest::default(), Self::none_of(encoded));
        for field in Fields(encoded) {
            let field = field?;
            let (BATCH, Value::Bytes(bytes)) = (field.number, field.value) else {
                request.merge(field.encoded)?;
                // Protobuf merges a batch that is repeated, but another kind of frame replaces it.
                if let Some(Frame::Open(_)) = request.frame {
                    for item in items.items.drain(..) {
                        v1::PublishItem::decode(&encoded[item])?;
                    }
                }
                continue;
            };
            let mut batch = match request.frame.take() {
                Some(Frame::Batch(batch)) => batch,
                _ => v1::PublishBatch::default(),
            };
            items.merge(&mut batch, bytes)?;
            request.frame = Some(Frame::Batch(batch));
        }
        Ok((request.frame, items))
    }

    fn none_of(request: &Bytes) -> Self {
        Self {
            request: request.clone(),
            items: Vec::new(),
        }
    }

    /// Notes the items in `part` of the request, and merges its other fields into `others`.
    fn merge(&mut self, others: &mut impl Message, part: &[u8]) -> Result<(), DecodeError> {
        for field in Fields(part) {
            let field = field?;
            match (field.number, field.value) {
                (ITEMS, Value::Bytes(item)) => {
                    let start = item.as_ptr().addr() - self.request.as_ptr().addr();
                    self.items.push(start..start + item.len());
                }
                _ => others.merge(field.encoded)?,
            }
        }
        Ok(())
    }

    /// Checks each item, as [`MessageLimits::messages`] does.
    ///
    /// # Errors
    /// There are no items or too many, or one does not decode.
    pub fn check(&self, limits: &MessageLimits, trace: &Trace) -> Result<Vec<Checked>, Problem> {
        limits.check_count(self.items.len())?;
        let mut messages = Vec::with_capacity(self.items.len());
        for (place, item) in self.items.iter().enumerate() {
            let checked = self.check_item(&self.request[item.clone()], limits, trace);
            messages.push(checked.map_err(|_| {
                let must =
                    "an encoded `PublishItem`; generate the client from the published protos";
                Problem::invalid_field(format!("items[{place}]"), must)
            })?);
        }
        Ok(messages)
    }

    fn check_item(
        &self,
        item: &[u8],
        limits: &MessageLimits,
        trace: &Trace,
    ) -> Result<Checked, DecodeError> {
        let Some((exchange, key, mandatory, message)) = usual_fields(item) else {
            return Ok(limits.message(v1::PublishItem::decode(item)?, trace));
        };
        let (message, encoded) = adopt_message(self.request.slice_ref(message))?;
        let (exchange, key, bytes_max) =
            (exchange.to_owned(), key.to_owned(), limits.body_bytes_max);
        Ok(NewMessage::of_encoded(
            exchange,
            key,
            mandatory,
            (&message, encoded),
            trace,
            bytes_max,
        ))
    }
}

/// The exchange, routing key, `mandatory` and message of an item. `None` for any other item than encoders write, which is left to prost.
fn usual_fields(item: &[u8]) -> Option<(&str, &str, bool, &[u8])> {
    let (mut exchange, mut key, mut mandatory, mut message) = ("", "", false, None);
    for field in Fields(item) {
        let field = field.ok()?;
        match (field.number, field.value) {
            (EXCHANGE, Value::Bytes(text)) => exchange = str::from_utf8(text).ok()?,
            (ROUTING_KEY, Value::Bytes(text)) => key = str::from_utf8(text).ok()?,
            (MANDATORY, Value::Varint(value)) => mandatory = value != 0,
            (MESSAGE, Value::Bytes(bytes)) if message.is_none() => message = Some(bytes),
            _ => return None,
        }
    }
    Some((exchange, key, mandatory, message?))
}

#[cfg(test)]
mod tests;
