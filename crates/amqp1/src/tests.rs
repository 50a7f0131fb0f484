use std::task::{Context, Waker};

use bytes::{Bytes, BytesMut};
use proptest::prelude::*;
use ticketrail_destinations::{Codec, Frame, Sizes};

use crate::endpoint::AMQP_HEADER;
use crate::limits::AMQP1_LINKS_MAX;
use crate::message::{Body, Message, Properties};
use crate::wire::{Map, Reader, Value, code, put_fields};

fn scalar() -> impl Strategy<Value = Value> + Clone {
    prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::Bool),
        any::<u8>().prop_map(Value::Ubyte),
        (0..4_u32).prop_map(Value::Uint),
        any::<u32>().prop_map(Value::Uint),
        any::<u64>().prop_map(Value::Ulong),
        any::<i16>().prop_map(Value::Short),
        any::<i32>().prop_map(Value::Int),
        any::<i64>().prop_map(Value::Timestamp),
        (-1e9..1e9_f32).prop_map(Value::Float),
        any::<u128>().prop_map(Value::Uuid),
        ".{0,300}".prop_map(Value::String),
        "[a-z]{0,8}".prop_map(Value::Symbol),
        any::<Vec<u8>>().prop_map(|it| Value::Binary(it.into())),
    ]
}

fn value() -> impl Strategy<Value = Value> {
    scalar().prop_recursive(3, 20, 4, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..12).prop_map(Value::List),
            prop::collection::vec((inner.clone(), inner.clone()), 0..3)
                .prop_map(|it| Value::Map(Map(it))),
            (inner.clone(), 0..3_usize).prop_map(|(one, count)| Value::Array(vec![one; count])),
            (0x1d..0x35_u64, prop::collection::vec(inner, 0..4))
                .prop_map(|(code, fields)| Value::record(code, fields)),
        ]
    })
}

fn frame(performative: u64, fields: &[Value], payload: &[u8]) -> Vec<u8> {
    let mut body = BytesMut::new();
    put_fields(performative, fields, &mut body);
    let size = (8 + body.len() + payload.len()) as u32;
    [&size.to_be_bytes()[..], &[2, 0, 0, 0], &body, payload].concat()
}

/// Answers each request at once. Returns the output, and the error that ended the connection.
fn feed(input: &[u8]) -> (BytesMut, Option<String>) {
    let sizes = Sizes {
        frame_bytes_max: 4_096,
        body_bytes_max: 1_024,
    };
    let mut codec: Box<dyn Codec> = crate::codec(sizes, None);
    let (mut input, mut out) = (Bytes::copy_from_slice(input), BytesMut::new());
    while let Ok(Frame::Whole(size)) = codec.frame(&input) {
        let mut requests = Vec::new();
        if let Err(why) = codec.decode(input.split_to(size), &mut requests, &mut out) {
            codec.goodbye(&why, &mut out);
            return (out, Some(why.text()));
        }
        requests.iter().for_each(|_| codec.answer(None, &mut out));
    }
    codec.poll(true, &mut out, &mut Context::from_waker(Waker::noop()));
    (out, None)
}

/// A connection with a session, a sender with the handle 0, and a receiver with the handle 1.
fn attached() -> Vec<u8> {
    let end = |code| Value::record(code, ["jobs".into()]);
    let attach = |handle| {
        let (name, role) = (
            Value::String(format!("link {handle}")),
            Value::Bool(handle == 1),
        );
        let fields = [
            name,
            Value::Uint(handle),
            role,
            Value::Null,
            Value::Null,
            end(code::SOURCE),
            end(code::TARGET),
        ];
        frame(code::ATTACH, &fields, b"")
    };
    let (open, begin) = (
        frame(code::OPEN, &["test".into()], b""),
        frame(code::BEGIN, &[], b""),
    );
    [AMQP_HEADER.to_vec(), open, begin, attach(0), attach(1)].concat()
}

proptest! {
    #[test]
    fn a_value_is_read_as_it_was_written(value in value()) {
        prop_assert_eq!(Reader::new(value.encode()).value(), Ok(value));
    }

    #[test]
    fn a_message_comes_back_from_its_stored_form(
        ids in prop::array::uniform3(scalar()),
        properties in prop::collection::btree_map("[a-w]{1,4}", value(), 0..4),
        annotation in value(),
        body in prop_oneof![
            any::<Vec<u8>>().prop_map(|it| Body::Data(it.into())),
            ".*".prop_map(|it| Body::Text(it.into())),
            prop::collection::vec(scalar(), 0..3).prop_map(|it| Body::of(&Value::List(it))),
            Just(Body::default()),
        ],
    ) {
        let mut message = Message {
            annotations: Map(vec![(Value::symbol("x-a"), annotation)]),
            application: Map(properties.into_iter().map(|(key, it)| (Value::String(key), it)).collect()),
            body,
            ..Message::default()
        };
        for (place, id) in [Properties::MESSAGE_ID, Properties::CORRELATION_ID, Properties::TO].into_iter().zip(ids) {
            message.properties.0[place] = if id == Value::Bool(false) { Value::Null } else { id };
        }
        let stored = Message::decode(message.clone().encode()).unwrap().store().unwrap();
        prop_assert_eq!(Message::restore(stored, true), message);
    }

    #[test]
    fn no_bytes_make_a_connection_panic(bytes in any::<Vec<u8>>(), place in 0..200_usize) {
        let mut input = attached();
        let place = place.min(input.len());
        input.splice(place..(place + bytes.len() / 2).min(input.len()), bytes.clone());
        feed(&input);
        drop(Message::decode(bytes.into()));
    }

    #[test]
    fn no_frames_make_a_connection_panic(
        frames in prop::collection::vec(
            (0x11..0x18_u64, prop::collection::vec(prop_oneof![(0..3_u32).prop_map(Value::Uint), value()], 0..12), value()),
            0..8,
        ),
    ) {
        let frames = frames.iter().map(|(code, fields, body)| {
            let message = Message { body: Body::of(body), ..Message::default() };
            frame(*code, fields, &message.encode())
        });
        feed(&[attached(), frames.flatten().collect()].concat());
    }
}

#[test]
fn false_lengths_and_deep_nesting_are_refused_before_they_take_memory() {
    let deep = [[0_u8; 100].as_slice(), &[0x40; 101]].concat();
    for (bytes, why) in [
        (&[0xb1, 0xff, 0xff, 0xff, 0xff, b'a'][..], "longer than"),
        (
            &[0xf0, 0, 0, 0, 5, 0xff, 0xff, 0xff, 0xff, 0x40],
            "more values than bytes",
        ),
        (&deep, "nested"),
    ] {
        let error = Reader::new(Bytes::copy_from_slice(bytes))
            .value()
            .unwrap_err();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn a_message_beyond_the_limit_is_rejected() {
    let fields = [
        Value::Uint(0),
        Value::Uint(0),
        Value::Null,
        Value::Null,
        Value::Null,
        Value::Bool(true),
    ];
    let part = frame(code::TRANSFER, &fields, &[0; 3_000]);
    let last = frame(code::TRANSFER, &fields[..2], &[]);
    let (out, end) = feed(&[attached(), part.clone(), part.clone(), part, last].concat());
    assert!(String::from_utf8_lossy(&out).contains("amqp:link:message-size-exceeded"));
    assert_eq!(end, None);
}

#[test]
fn a_connection_ends_when_it_has_too_many_links_or_a_name_is_too_long() {
    let attach = |name: &str, handle| frame(code::ATTACH, &[name.into(), Value::Uint(handle)], b"");
    let many = (2..=AMQP1_LINKS_MAX as u32).flat_map(|handle| attach("a", handle));
    for more in [many.collect(), attach(&"a".repeat(1_025), 2)] {
        let (_, end) = feed(&[attached(), more].concat());
        assert!(end.unwrap().contains("may have 10000 links"));
    }
}

#[test]
fn an_array_cannot_multiply_its_descriptor() {
    // A hundred nulls, each described by a list.
    let array = [0xe0, 7, 100, 0x00, 0xc0, 2, 1, 0x40, 0x40];
    let error = Reader::new(Bytes::copy_from_slice(&array)).value();
    assert!(error.unwrap_err().contains("no number or symbol"));
}

#[test]
fn plain_data_is_stored_without_properties() {
    let message = Message {
        is_durable: true,
        body: Body::Data("text".into()),
        ..Message::default()
    };
    let stored = message.clone().store().unwrap();
    assert_eq!(stored.properties, None);
    assert_eq!(Message::restore(stored, true), message);
}
