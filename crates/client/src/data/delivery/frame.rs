//! Decodes the frames of a subscription. The fields that neighbouring deliveries share are decoded and stored once.

use std::sync::Arc;

use bytes::Bytes;
use prost::{DecodeError, Message as _};
use ticketrail_api::encoded::{Fields, Value};
use ticketrail_api::v1;
use ticketrail_api::v1::consume_response::Frame;
use tokio::time::Instant;

use super::{Delivery, Receipt, lease_end};

// The numbers of fields in `consumer_service.proto`.
const FRAME_DELIVERIES: u32 = 2;
const DELIVERIES: u32 = 1;
const DELIVERY_ID: u32 = 1;
const RECEIPT: u32 = 2;
const MESSAGE_ID: u32 = 3;
const OFFSET: u32 = 4;
const MESSAGE: u32 = 11;

/// A decoded `ConsumeResponse`.
#[derive(Debug, Default)]
pub(crate) struct Received {
    pub(crate) deliveries: Vec<Delivery>,
    /// A frame of another kind.
    pub(crate) other: Option<Frame>,
}

impl Received {
    /// Decodes a frame that arrived at `now`.
    pub(crate) fn decode(frame: &Bytes, now: Instant) -> Result<Self, DecodeError> {
        let (mut deliveries, mut other) = (Vec::new(), v1::ConsumeResponse::default());
        for field in Fields(frame) {
            let field = field?;
            match (field.number, field.value) {
                (FRAME_DELIVERIES, Value::Bytes(batch)) => {
                    decode_batch(frame, batch, now, &mut deliveries)?
                }
                _ => other.merge(field.encoded)?,
            }
        }
        let other = other.frame;
        Ok(Self { deliveries, other })
    }
}

fn decode_batch(
    frame: &Bytes,
    batch: &[u8],
    now: Instant,
    deliveries: &mut Vec<Delivery>,
) -> Result<(), DecodeError> {
    deliveries.reserve(Fields(batch).count());
    // The encoded shared fields of this delivery, and of the one before it.
    let (mut shared, mut shared_before) = (Vec::new(), Vec::new());
    for field in Fields(batch) {
        let field = field?;
        let (DELIVERIES, Value::Bytes(encoded)) = (field.number, field.value) else {
            continue;
        };
        let (mut delivery_id, mut message_id, mut offset) = (0, 0, 0);
        let (mut receipt, mut message) = (Bytes::new(), v1::Message::default());
        for field in Fields(encoded) {
            let field = field?;
            match (field.number, field.value) {
                (DELIVERY_ID, Value::Varint(value)) => delivery_id = value,
                (RECEIPT, Value::Bytes(bytes)) => receipt = frame.slice_ref(bytes),
                (MESSAGE_ID, Value::Varint(value)) => message_id = value,
                (OFFSET, Value::Varint(value)) => offset = value,
                (MESSAGE, Value::Bytes(bytes)) => message.merge(frame.slice_ref(bytes))?,
                _ => shared.extend_from_slice(field.encoded),
            }
        }
        let (rest, lease_end) = match deliveries.last() {
            Some(last) if !shared.is_empty() && shared == shared_before => {
                (Arc::clone(&last.rest), last.lease_end)
            }
            _ => {
                let rest = v1::Delivery::decode(&*shared)?;
                let end = lease_end(&rest, now);
                (Arc::new(rest), end)
            }
        };
        std::mem::swap(&mut shared, &mut shared_before);
        shared.clear();
        deliveries.push(Delivery {
            message: message.into(),
            receipt: Receipt(receipt),
            delivery_id,
            message_id,
            offset,
            lease_end,
            was_cancelled: rest.cancel_requested,
            rest,
        });
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn delivery() -> impl Strategy<Value = v1::Delivery> {
        (
            any::<[u64; 3]>(),
            "[a-z]{0,3}",
            "a?",
            0..2_i64,
            prop::bool::weighted(0.1),
        )
            .prop_map(
                |(
                    [delivery_id, message_id, offset],
                    text,
                    routing_key,
                    seconds,
                    cancel_requested,
                )| v1::Delivery {
                    delivery_id,
                    message_id,
                    offset,
                    receipt: text.clone().into(),
                    message: Some(
                        crate::Message::new(text.repeat(2))
                            .header("text", text)
                            .into(),
                    ),
                    routing_key,
                    lease_remaining: Some(prost_types::Duration { seconds, nanos: 0 }),
                    cancel_requested,
                    ..Default::default()
                },
            )
    }

    /// The delivery as prost would have decoded it.
    fn whole(delivery: Delivery) -> v1::Delivery {
        v1::Delivery {
            delivery_id: delivery.delivery_id,
            message_id: delivery.message_id,
            offset: delivery.offset,
            receipt: delivery.receipt.0,
            message: Some(delivery.message.into()),
            cancel_requested: delivery.was_cancelled,
            ..Arc::unwrap_or_clone(delivery.rest)
        }
    }

    proptest! {
        #[test]
        fn deliveries_are_decoded_as_by_prost(deliveries in prop::collection::vec(delivery(), 1..20), cut: prop::sample::Index) {
            let frame = Frame::Deliveries(v1::ConsumeDeliveries { deliveries: deliveries.clone() });
            let frame = Bytes::from(v1::ConsumeResponse { frame: Some(frame) }.encode_to_vec());
            let now = Instant::now();
            let received = Received::decode(&frame, now).unwrap().deliveries;
            for (received, sent) in received.iter().zip(&deliveries) {
                prop_assert_eq!(received.lease_end, lease_end(sent, now));
            }
            prop_assert_eq!(Vec::from_iter(received.into_iter().map(whole)), deliveries);
            prop_assert!(Received::decode(&frame.slice(..1 + cut.index(frame.len() - 1)), now).is_err());
        }
    }
}
