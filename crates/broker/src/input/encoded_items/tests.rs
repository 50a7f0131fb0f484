//! Compares the checks of encoded items with those of the items that prost decodes.

use proptest::prelude::*;
use prost::encoding::{WireType, encode_key, encode_varint};

use super::*;

const LIMITS: MessageLimits = MessageLimits {
    body_bytes_max: 150,
    batch_messages_max: 4,
    batch_bytes_max: 1_000,
};

/// A field with a length. With `is_padded`, the length takes one byte more than it needs, which protobuf allows.
fn field(number: u32, bytes: &[u8], is_padded: bool) -> Vec<u8> {
    let mut field = Vec::new();
    encode_key(number, WireType::LengthDelimited, &mut field);
    encode_varint(bytes.len() as u64, &mut field);
    if is_padded {
        *field.last_mut().unwrap() |= 0x80;
        field.push(0);
    }
    [&field, bytes].concat()
}

fn within(number: u32, bytes: impl Strategy<Value = Vec<u8>>) -> impl Strategy<Value = Vec<u8>> {
    (bytes, prop::bool::weighted(0.03))
        .prop_map(move |(bytes, is_padded)| field(number, &bytes, is_padded))
}

/// Mostly the fields of a message in their order. Sometimes one is unknown, repeated or out of place, or a byte is damaged.
fn joined(fields: impl Strategy<Value = Vec<Vec<u8>>>) -> impl Strategy<Value = Vec<u8>> {
    (fields, 0..150_u8, any::<prop::sample::Index>(), any::<u8>()).prop_map(
        |(mut fields, how, at, byte)| {
            let place = at.index(fields.len());
            match how {
                0 | 1 => fields.push(fields[place].clone()),
                2 | 3 => fields.swap(0, place),
                // Only a node may write this field: it says that the message replaced a dead letter.
                4 | 5 => fields.insert(place, field(15, b"\x10\x07", false)),
                6 => fields.insert(place, vec![byte & 0x7f, 1, 0, 0, 0]),
                _ => {}
            }
            let mut bytes = fields.concat();
            let place = at.index(bytes.len() + 1);
            match how {
                7 => bytes.truncate(place),
                8 if place < bytes.len() => bytes[place] = byte,
                _ => {}
            }
            bytes
        },
    )
}

fn maybe(field: impl Strategy<Value = Vec<u8>>) -> impl Strategy<Value = Vec<u8>> {
    prop::option::of(field).prop_map(Option::unwrap_or_default)
}

fn text() -> impl Strategy<Value = Vec<u8>> {
    let texts = ["", "a", "orders", "traceparent", "größe", "a\nb"];
    prop::sample::select(texts.to_vec()).prop_map(|text| text.into())
}

fn message() -> impl Strategy<Value = Vec<u8>> {
    let body = within(1, prop::collection::vec(any::<u8>(), 0..160));
    let header = || {
        let parts = (within(1, text()), within(2, within(1, text())));
        maybe(within(
            2,
            joined(parts.prop_map(|(key, value)| vec![key, value])),
        ))
    };
    let priority = maybe((0..34_u8).prop_map(|priority| vec![8, priority]));
    let tombstone = maybe(within(10, Just(vec![11 << 3, 1])));
    let properties = (
        priority,
        maybe(within(5, text())),
        maybe(within(6, text())),
        tombstone,
    );
    let properties = maybe(within(
        3,
        joined(properties.prop_map(|(a, b, c, d)| vec![a, b, c, d])),
    ));
    joined((maybe(body), header(), header(), properties).prop_map(|(a, b, c, d)| vec![a, b, c, d]))
}

/// The fields of a `PublishBatch`, or with `first` as text those of a `PublishRequest`.
fn batch(first: Vec<u8>) -> impl Strategy<Value = Vec<u8>> {
    let mandatory = maybe((0..3_u8).prop_map(|value| vec![3 << 3, value]));
    let fields = (
        maybe(within(1, text())),
        maybe(within(2, text())),
        mandatory,
        within(4, message()),
    );
    let item = within(2, joined(fields.prop_map(|(a, b, c, d)| vec![a, b, c, d])));
    joined(
        prop::collection::vec(item, 0..6)
            .prop_map(move |items| [vec![first.clone()], items].concat()),
    )
}

fn frame() -> impl Strategy<Value = Vec<u8>> {
    let open = prop::option::weighted(0.05, within(1, within(1, text())))
        .prop_map(Option::unwrap_or_default);
    joined((open, within(2, batch(vec![8, 5]))).prop_map(|(open, batch)| vec![open, batch]))
}

fn trace(is_traced: bool) -> Trace {
    let parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    Trace::of(|key| (is_traced && key == "traceparent").then_some(parent))
}

/// `None` if the whole batch is refused.
fn by_prost(items: Vec<v1::PublishItem>, trace: &Trace) -> Option<Vec<Checked>> {
    LIMITS.check_count(items.len()).ok()?;
    Some(LIMITS.messages(items, trace).collect())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn a_request_is_checked_as_if_prost_had_decoded_it(request in batch(field(1, b"shop", false)), is_traced: bool) {
        let (request, trace) = (Bytes::from(request), trace(is_traced));
        let expected = v1::PublishRequest::decode(request.clone()).ok().and_then(|mut request| {
            let messages = by_prost(std::mem::take(&mut request.items), &trace)?;
            Some((request, messages))
        });
        let found = EncodedItems::of_request(&request).ok();
        let found = found.and_then(|(request, items)| Some((request, items.check(&LIMITS, &trace).ok()?)));
        prop_assert_eq!(found, expected);
    }

    #[test]
    fn a_frame_is_checked_as_if_prost_had_decoded_it(frame in frame(), is_traced: bool) {
        let (frame, trace) = (Bytes::from(frame), trace(is_traced));
        let expected = match v1::PublishStreamRequest::decode(frame.clone()).map(|request| request.frame) {
            Ok(Some(Frame::Batch(batch))) => by_prost(batch.items, &trace).map(|messages| (batch.first_sequence, messages)),
            _ => None,
        };
        let found = match EncodedItems::of_frame(&frame) {
            Ok((Some(Frame::Batch(batch)), items)) => items.check(&LIMITS, &trace).ok().map(|messages| (batch.first_sequence, messages)),
            _ => None,
        };
        prop_assert_eq!(found, expected);
    }
}

#[test]
fn a_message_is_stored_as_a_slice_of_its_request() {
    let message = v1::Message {
        body: "coffee".into(),
        properties: Some(v1::Properties {
            content_type: "text/plain".to_owned(),
            ..Default::default()
        }),
        headers: Vec::new(),
    };
    let request = Bytes::from(field(2, &field(4, &message.encode_to_vec(), false), false));
    let (_, items) = EncodedItems::of_request(&request).unwrap();
    let checked = items.check(&LIMITS, &Trace::default()).unwrap();
    let stored = checked[0].as_ref().unwrap().encoded();
    assert_eq!(stored.as_ptr_range().end, request.as_ptr_range().end);
}
