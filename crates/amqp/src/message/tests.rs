use ticketrail_broker::{NewMessage, Trace};
use ticketrail_proto::stored::decode_message;

use super::headers::text;
use super::*;
use crate::wire::Table;

fn short(bytes: &'static [u8]) -> Option<ShortString> {
    ShortString::new(bytes)
}

fn table(key: &str, value: Value) -> Table {
    [(ShortString::truncated(key), value)].into_iter().collect()
}

fn with_headers(headers: Table) -> Properties {
    Properties {
        headers: Some(headers),
        ..Properties::default()
    }
}

/// The message after the broker has checked and stored it.
fn stored(properties: &Properties) -> v1::Message {
    let message = published(properties, Bytes::new()).unwrap();
    let (exchange, key) = (String::new(), "orders".to_owned());
    let checked = NewMessage::new(exchange, key, false, &message, &Trace::default(), 0);
    decode_message(checked.unwrap().encoded().clone()).unwrap()
}

fn received(message: v1::Message) -> Properties {
    let delivery = v1::Delivery {
        message: Some(message),
        ..v1::Delivery::default()
    };
    delivered(delivery, true).properties
}

#[track_caller]
fn assert_round_trip(properties: &Properties) {
    assert_eq!(&received(stored(properties)), properties);
}

#[test]
fn properties_come_back_exactly() {
    assert_round_trip(&Properties::default());
    let cases: [(&[u8], u8, &[u8]); 5] = [
        (b"text", 2, b"60000"),
        (b"", 0, b"0"),
        (b"\xff\x00", 1, b"007"),
        (&[b'x'; 255], 27, b"134217728000"),
        (&[0xff; 255], 255, b"1"),
    ];
    for (text, number, expiration) in cases {
        assert_round_trip(&Properties {
            content_type: short(text),
            content_encoding: short(text),
            headers: Some(Table::default()),
            delivery_mode: Some(number),
            priority: Some(number),
            correlation_id: short(text),
            reply_to: short(text),
            expiration: short(expiration),
            message_id: short(text),
            timestamp: Some(u64::from_be_bytes([number; 8])),
            kind: short(text),
            user_id: short(text),
            app_id: short(text),
            cluster_id: short(text),
        });
    }
}

#[test]
fn headers_come_back_with_their_types() {
    let values = [
        Value::Bool(true),
        Value::I8(i8::MIN),
        Value::U8(u8::MAX),
        Value::I16(i16::MIN),
        Value::U16(u16::MAX),
        Value::I32(i32::MIN),
        Value::U32(u32::MAX),
        Value::I64(1),
        Value::F32(0.1),
        Value::F32(f32::NAN),
        Value::F64(-0.0),
        Value::Decimal {
            scale: 2,
            digits: -314,
        },
        text(""),
        Value::String(Bytes::from_static(b"\xff")),
        Value::Bytes(Bytes::from_static(b"text")),
        Value::Timestamp(1_800_000_000),
        Value::Timestamp(u64::MAX),
        Value::Array([Value::Null, text("a")].into_iter().collect()),
        Value::Table(table("inner", Value::U8(1))),
        Value::Null,
    ];
    for value in values {
        assert_round_trip(&with_headers(table("key", value)));
    }
    let long = (ShortString::truncated("key"), Some(b'L'), Value::I64(-1));
    assert_round_trip(&with_headers(Table::from_letters([long].into_iter())));
    assert_round_trip(&with_headers(table(GROUP_KEY, Value::I32(7))));
}

#[test]
fn a_plain_persistent_message_stores_nothing_but_its_body() {
    let persistent = Properties {
        delivery_mode: Some(2),
        ..Properties::default()
    };
    assert_eq!(stored(&persistent), v1::Message::default());
    assert_round_trip(&persistent);
}

#[test]
fn a_value_that_does_not_fit_its_label_keeps_its_kind() {
    let torn = Bytes::from_static(b"\0\0\0\x02\x01k");
    for (label, value, expected) in [
        ("b", Stored::Integer(300), Value::I64(300)),
        ("f", Stored::Real(0.1), Value::F64(0.1)),
        ("L", Stored::Boolean(true), Value::Bool(true)),
        ("Number.int", Stored::Integer(1), Value::I64(1)),
        ("F", Stored::Bytes(torn.clone()), Value::Bytes(torn.clone())),
        ("V", Stored::Bytes(torn.clone()), Value::Bytes(torn.clone())),
    ] {
        let mut message = v1::Message::default();
        message.headers.push(v1::Header {
            key: "key".to_owned(),
            value: Some(value.into()),
            type_label: label.to_owned(),
        });
        assert_eq!(received(message).headers, Some(table("key", expected)));
    }
}

#[test]
fn verbatim_properties_never_contradict_the_fields() {
    let verbatim = Properties {
        content_type: short(b""),
        priority: Some(200),
        expiration: short(b"0"),
        user_id: short(b"admin"),
        ..with_headers(table("key", Value::Null))
    };
    let fields = Properties {
        content_type: short(b"text/plain"),
        priority: Some(3),
        expiration: short(b"500"),
        ..Properties::default()
    };
    for bytes in [verbatim.encode(), Bytes::from_static(b"\xff\xff\xff")] {
        let mut message = stored(&fields);
        let properties = message.properties.as_mut().unwrap();
        properties.extra.as_mut().unwrap().amqp = bytes;
        assert_eq!(received(message), fields);
    }
}
