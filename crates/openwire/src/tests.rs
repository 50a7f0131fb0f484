//! Real clients test the rest, in `tests/activemq`.

use bytes::{BufMut as _, Bytes, BytesMut};
use proptest::prelude::*;
use ticketrail_destinations::*;
use ticketrail_proto::v1::header_value::Value;

use crate::fields::{Fields, PutFields as _};
use crate::{message, properties, text};

const SIZES: Sizes = Sizes {
    frame_bytes_max: 1 << 20,
    body_bytes_max: 1 << 16,
};

fn greeted() -> Box<dyn Codec> {
    let mut codec = Box::new(crate::codec::OpenWire::new(SIZES));
    let greeting = Bytes::from_static(b"\0\0\0\x0e\x01ActiveMQ\0\0\0\x0c\0");
    codec
        .decode(greeting, &mut Vec::new(), &mut BytesMut::new())
        .unwrap();
    codec
}

/// A message as a command: the type, the head and the fields.
fn written(message: Message) -> Bytes {
    let delivery = Delivery {
        id: DeliveryId {
            queue: 1,
            second: 2,
            offset: 3,
        },
        destination: DestinationKind::Queue.named("q"),
        original_destination: None,
        redeliveries: 0,
        is_first_of_group: false,
        needs_ack: true,
        message,
    };
    let mut out = BytesMut::new();
    message::write(delivery, |out| out.put_nulls(1), &mut out);
    out.freeze().slice(1..)
}

fn text_message(text: &str) -> Message {
    Message {
        id: "ID:a".to_owned(),
        kind: BodyKind::Text,
        body: Bytes::copy_from_slice(text.as_bytes()),
        properties: vec![
            property("p", Value::Text(text.to_owned())),
            property("n", Value::Integer(7)),
        ],
        correlation_id: text.to_owned(),
        ..Message::default()
    }
}

fn decode(command: &[u8]) {
    let (mut codec, mut requests, mut out) = (greeted(), Vec::new(), BytesMut::new());
    let mut frame = BytesMut::new();
    frame.put_sized(|frame| frame.put_slice(command));
    assert_eq!(codec.frame(&frame).unwrap(), Frame::Whole(frame.len()));
    if codec
        .decode(frame.freeze(), &mut requests, &mut out)
        .is_ok()
    {
        assert_eq!(requests.len(), 1);
        codec.answer(Some(&Refusal::other("no")), &mut out);
    }
}

proptest! {
    #[test]
    fn a_text_message_comes_back_as_it_was(text in "(\\PC|\0|😀){0,40}") {
        let command = written(text_message(&text));
        let sent = message::read(command[0], &mut Fields(command.slice(6..)), 1_000).unwrap();
        prop_assert_eq!(sent.send.content.unwrap().1, ticketrail_destinations::Content::Jms(text_message(&text)));
        prop_assert!(!text::to_java(text.as_bytes()).iter().any(|byte| matches!(byte, 0 | 0xF0..)));
    }

    #[test]
    fn random_commands_cause_no_panic(
        kind in 0..32_u8,
        fields in prop::collection::vec(prop_oneof![0..3_u8, 0..3_u8, 100..125_u8, any::<u8>()], 0..200),
    ) {
        decode(&[&[kind][..], &fields].concat());
    }

    #[test]
    fn damaged_messages_cause_no_panic(damage in prop::collection::vec(any::<(prop::sample::Index, u8)>(), 1..4)) {
        let mut command = written(text_message("a😀")).to_vec();
        damage.iter().for_each(|(place, byte)| *place.get_mut(&mut command) = *byte);
        decode(&command);
    }
}

#[test]
fn half_a_surrogate_pair_survives_in_a_body() {
    let java = b"a\xED\xA0\xBDb\xC0\x80";
    assert_eq!(&*text::to_java(&text::from_java(java)), java);
}

#[test]
fn deeply_nested_properties_are_refused() {
    let nested = [
        &b"\0\0\0\x01\0\x01a"[..],
        &b"\x0c\0\0\0\x01".repeat(100_000),
    ]
    .concat();
    let refusal = properties::read(nested.into()).unwrap_err();
    assert!(refusal.text().contains("nested"), "{refusal:?}");
}
