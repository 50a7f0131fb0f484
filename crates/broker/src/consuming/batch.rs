//! A batch of deliveries on its way to a protocol. gRPC sends the stored messages as they are, and the others decode them.

use bytes::{BufMut, Bytes};
use prost::Message as _;
use prost::encoding::{WireType, encode_key, encode_varint, uint64};
use ticketrail_proto::error::Problem;
use ticketrail_proto::receipt::SIGNED_RECEIPT_BYTES;
use ticketrail_proto::stored::{correction_of, without_correction};
use ticketrail_proto::v1;

use super::deliver::Delivery;
use super::public::lease_and_history;
use super::receipts::Receipts;
use crate::input::names::is_same_name;

// The numbers of fields in `consumer_service.proto`.
const FRAME_DELIVERIES: u32 = 2;
const DELIVERIES: u32 = 1;
const DELIVERY_ID: u32 = 1;
const RECEIPT: u32 = 2;
const MESSAGE_ID: u32 = 3;
const OFFSET: u32 = 4;
const MESSAGE: u32 = 11;

/// The usual size of an encoded delivery without its message.
const HEAD_BYTES: usize = 128;

/// Deliveries with consecutive ids.
#[derive(Debug)]
pub struct DeliveryBatch {
    pub(crate) deliveries: Vec<Delivery>,
    pub(crate) receipts: Receipts,
    pub(crate) first_id: u64,
}

/// An encoded `ConsumeResponse` with deliveries. Their messages are still slices of the log's entries.
pub struct EncodedDeliveries {
    /// For each delivery, the bytes before its message.
    heads: Vec<u8>,
    /// Each message, with the end of its head.
    messages: Vec<(usize, Bytes)>,
    /// The size of all heads and messages.
    bytes: usize,
}

impl DeliveryBatch {
    /// The number of deliveries.
    #[must_use]
    pub fn count(&self) -> usize {
        self.deliveries.len()
    }

    /// The deliveries in their public form.
    ///
    /// # Errors
    /// A stored message does not decode. The consumer should end then.
    pub fn decode(self) -> Result<Vec<v1::Delivery>, Problem> {
        self.receipts.deliveries(self.deliveries, self.first_id..)
    }

    /// Encodes a frame with the deliveries of [`Self::decode`].
    #[must_use]
    pub fn encode(self) -> EncodedDeliveries {
        let count = self.count();
        let (mut heads, mut messages) = (
            Vec::with_capacity(count * HEAD_BYTES),
            Vec::with_capacity(count),
        );
        let (mut head, mut shared, mut bytes) = (Vec::with_capacity(HEAD_BYTES), Vec::new(), 0);
        let mut receipt = Vec::with_capacity(SIGNED_RECEIPT_BYTES);
        let mut deliveries = self.deliveries.into_iter();
        let (mut id, mut is_alike) = (self.first_id, false);
        while let Some(delivery) = deliveries.next() {
            if !is_alike {
                shared.clear();
                shared_fields(&delivery).encode_raw(&mut shared);
            }
            is_alike = deliveries
                .as_slice()
                .first()
                .is_some_and(|next| are_alike(&delivery, next));
            receipt.clear();
            self.receipts.write(&delivery, &mut receipt);
            let message = without_correction(delivery.message);

            head.clear();
            uint64::encode(DELIVERY_ID, &id, &mut head);
            begin_field(RECEIPT, receipt.len(), &mut head);
            head.extend_from_slice(&receipt);
            uint64::encode(MESSAGE_ID, &delivery.message_id.0, &mut head);
            uint64::encode(OFFSET, &delivery.offset.0, &mut head);
            head.extend_from_slice(&shared);
            begin_field(MESSAGE, message.len(), &mut head);

            begin_field(DELIVERIES, head.len() + message.len(), &mut heads);
            heads.extend_from_slice(&head);
            bytes += message.len();
            messages.push((heads.len(), message));
            id += 1;
        }
        EncodedDeliveries {
            bytes: bytes + heads.len(),
            heads,
            messages,
        }
    }
}

impl EncodedDeliveries {
    /// The size of the frame.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        1 + prost::length_delimiter_len(self.bytes) + self.bytes
    }

    /// Appends the frame.
    pub fn write(&self, out: &mut impl BufMut) {
        begin_field(FRAME_DELIVERIES, self.bytes, out);
        let mut start = 0;
        for (end, message) in &self.messages {
            out.put_slice(&self.heads[start..*end]);
            out.put_slice(message);
            start = *end;
        }
    }
}

/// The fields that neighbours mostly share, which are encoded once for all of them.
fn shared_fields(delivery: &Delivery) -> v1::Delivery {
    v1::Delivery {
        exchange: delivery.exchange.clone(),
        routing_key: delivery.routing_key.clone(),
        ..lease_and_history(delivery)
    }
}

/// Whether two deliveries have the same [`shared_fields`].
fn are_alike(one: &Delivery, other: &Delivery) -> bool {
    let Delivery {
        queue: _,
        offset: _,
        fence: _,
        message_id: _,
        delivery_count,
        delivered_before,
        lease_left,
        published_at,
        position,
        deaths,
        failures,
        status,
        resent,
        exchange,
        routing_key,
        message,
    } = one;
    (*position, *published_at, *lease_left)
        == (other.position, other.published_at, other.lease_left)
        && (*delivery_count, *delivered_before, *resent)
            == (other.delivery_count, other.delivered_before, other.resent)
        && (deaths, failures, status) == (&other.deaths, &other.failures, &other.status)
        && is_same_name(exchange, &other.exchange)
        && is_same_name(routing_key, &other.routing_key)
        && correction_of(message) == correction_of(&other.message)
}

/// Appends the key and the length of a field that holds bytes or a message.
#[inline]
fn begin_field(number: u32, length: usize, out: &mut impl BufMut) {
    encode_key(number, WireType::LengthDelimited, out);
    encode_varint(length as u64, out);
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use proptest::prelude::*;
    use ticketrail_core::{Fence, MessageId, Offset, WallTime};
    use ticketrail_proto::store::StoredCorrection;
    use ticketrail_proto::stored::{encode_corrected, encode_message, has_ordering_key};
    use ticketrail_proto::v1::consume_response::Frame;

    use super::super::public::tests::large;
    use super::*;

    /// Changes one field, so that neighbours differ in nothing else.
    fn change(delivery: &mut Delivery, field: u8, value: u64) {
        let (is_odd, text) = (value % 2 == 1, "x".repeat(value as usize % 3));
        let message = v1::Message {
            body: vec![7; value as usize % 300].into(),
            properties: is_odd.then(|| v1::Properties {
                group_key: text.clone(),
                extra: Some(Box::new(v1::ExtraProperties {
                    key: vec![0; value as usize % 5].into(),
                    ..Default::default()
                })),
                ..Default::default()
            }),
            headers: Vec::new(),
        };
        match field {
            0 => {
                (delivery.offset, delivery.fence, delivery.message_id) =
                    (Offset(value), Fence(value), MessageId(value))
            }
            1 => delivery.delivery_count = value as u32,
            2 => delivery.delivered_before = is_odd,
            3 => delivery.lease_left = Duration::from_micros(value),
            4 => delivery.published_at = WallTime(value),
            5 => delivery.position.index = value,
            6 => delivery.deaths = large().deaths.split_off(value as usize % 3),
            7 => delivery.failures = large().failures.filter(|_| is_odd),
            8 => delivery.status = large().status.filter(|_| is_odd),
            9 => delivery.resent = is_odd,
            10 => delivery.exchange = text,
            11 => delivery.routing_key = text,
            12 => delivery.message = encode_message(&message),
            _ => {
                let correction = StoredCorrection {
                    offset: value,
                    ..Default::default()
                };
                delivery.message = encode_corrected(&message, correction);
            }
        }
    }

    proptest! {
        #[test]
        fn an_encoded_batch_has_the_deliveries_of_a_decoded_one(
            changes in prop::collection::vec((0..14_u8, prop_oneof![0..4_u64, any::<u64>()]), 1..40),
            user_key: Option<u128>,
            first_id in 1..1_000_u64,
        ) {
            let mut delivery = large();
            let deliveries = Vec::from_iter(changes.into_iter().map(|(field, value)| {
                change(&mut delivery, field, value);
                delivery.clone()
            }));
            let receipts = Receipts::new(1, user_key, "default", "orders");
            let batch = || DeliveryBatch { deliveries: deliveries.clone(), receipts, first_id };
            let (decoded, encoded, mut frame) = (batch().decode().unwrap(), batch().encode(), Vec::new());
            encoded.write(&mut frame);
            prop_assert_eq!(frame.len(), encoded.encoded_len());
            for (stored, public) in deliveries.iter().zip(&decoded) {
                let message = public.message.as_ref().unwrap();
                prop_assert_eq!(without_correction(stored.message.clone()), message.encode_to_vec());
                let key = message.properties.as_ref().map(v1::Properties::ordering_key);
                prop_assert_eq!(has_ordering_key(&stored.message), !key.unwrap_or_default().is_empty());
            }
            let expected = Frame::Deliveries(v1::ConsumeDeliveries { deliveries: decoded });
            prop_assert_eq!(v1::ConsumeResponse::decode(&*frame).unwrap().frame, Some(expected));
        }
    }
}
