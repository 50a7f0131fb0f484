//! The encoding against frames that pika wrote, and against damaged ones.

use std::collections::BTreeSet;

use bytes::{Bytes, BytesMut};

use super::*;
use crate::limits::NESTING_MAX;

/// Each frame of the fixture, and what pika was told to put into it.
fn frames_of_pika() -> impl Iterator<Item = (Vec<u8>, &'static str)> {
    let lines = include_str!("../../fixtures/pika_frames.txt").lines();
    lines.filter(|line| !line.starts_with('#')).map(|line| {
        let (hex, meaning) = line.split_once(' ').unwrap();
        let byte = |at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap();
        ((0..hex.len()).step_by(2).map(byte).collect(), meaning)
    })
}

fn decode(bytes: &[u8]) -> Result<Option<Frame>, WireError> {
    Frame::decode(&mut bytes.into(), FrameSize::MAX)
}

fn encode(frame: &Frame, size: FrameSize) -> BytesMut {
    let mut out = BytesMut::new();
    frame.encode(&mut out, size).unwrap();
    out
}

fn with_length(bytes: &[u8]) -> Vec<u8> {
    [&(bytes.len() as u32).to_be_bytes(), bytes].concat()
}

fn raw_frame(kind: u8, payload: &[u8]) -> Vec<u8> {
    [&[kind, 0, 1][..], &with_length(payload), b"\xCE"].concat()
}

/// A `queue.declare` whose argument `k` has this encoded value.
fn declare_with(value: &[u8]) -> Vec<u8> {
    let arguments = with_length(&[b"\x01k", value].concat());
    raw_frame(1, &[&[0, 50, 0, 10, 0, 0, 0, 0][..], &arguments].concat())
}

fn arguments(declare: &[u8]) -> Table {
    match decode(declare).unwrap().unwrap().payload {
        Payload::Method(Method::QueueDeclare(declare)) => declare.arguments,
        other => panic!("{other:?}"),
    }
}

#[test]
fn all_methods_and_properties_are_read_and_written_as_pika_does() {
    let mut methods = BTreeSet::new();
    for (bytes, meaning) in frames_of_pika() {
        let frame = decode(&bytes).unwrap().unwrap();
        assert_eq!(frame.channel, 258);
        assert!(
            format!("{frame:?}").contains(meaning),
            "{frame:?} lacks {meaning}"
        );
        assert_eq!(encode(&frame, FrameSize::MIN), bytes, "{meaning}");
        if let Payload::Method(method) = frame.payload {
            let name = meaning.split(' ').next().unwrap().to_lowercase();
            assert_eq!(method.name().replace(['.', '-'], ""), name);
            methods.insert(method.ids());
        }
    }
    assert_eq!(methods.len(), 66);
}

#[test]
fn frames_that_arrive_byte_by_byte_are_read_with_their_last_byte() {
    let mut input = BytesMut::new();
    for (bytes, _) in frames_of_pika() {
        for byte in &bytes {
            assert_eq!(Frame::decode(&mut input, FrameSize::MIN), Ok(None));
            input.extend([byte]);
        }
        assert_eq!(Frame::decode(&mut input, FrameSize::MIN), decode(&bytes));
        assert!(input.is_empty());
    }
}

#[test]
fn a_payload_that_is_too_short_or_too_long_is_refused() {
    for (bytes, meaning) in frames_of_pika() {
        let payload = &bytes[7..bytes.len() - 1];
        for length in 0..payload.len() {
            let short = raw_frame(bytes[0], &payload[..length]);
            assert_eq!(decode(&short), Err(WireError::Truncated), "{meaning}");
        }
        let long = raw_frame(bytes[0], &bytes[7..]);
        assert_eq!(decode(&long), Err(WireError::TrailingBytes(1)));
    }
}

#[test]
fn a_frame_with_a_flipped_bit_is_refused_or_fully_readable() {
    let mut accepted = 0;
    for (bytes, _) in frames_of_pika() {
        for bit in 0..bytes.len() * 8 {
            let mut damaged = bytes.clone();
            damaged[bit / 8] ^= 1 << (bit % 8);
            if let Ok(Some(frame)) = decode(&damaged) {
                let again = decode(&encode(&frame, FrameSize::MAX)).unwrap().unwrap();
                // Printing walks through all tables.
                assert_eq!(format!("{again:?}"), format!("{frame:?}"));
                accepted += 1;
            }
        }
    }
    assert!(accepted > 1_000, "{accepted}");
}

#[test]
fn wrong_frames_get_a_code_and_their_cause() {
    let cases: [(&[u8], u16, &str); 9] = [
        // RabbitMQ 3.10 answers these with the same codes.
        (b"\x08\0\0\0\0\0\0\0", 501, "does not end"),
        (b"\x09\0\x01\0\0\0\0", 501, "9 is not a frame type"),
        (b"\x03\0\x01\xFF\xFF\xFF\xFF", 501, "4294967303 bytes"),
        (&raw_frame(8, b""), 505, "not on channel 1"),
        (&raw_frame(2, &[0, 50, 0, 0]), 505, "not class 50"),
        (&raw_frame(2, &[0, 60, 0, 1]), 505, "weight 1"),
        // It resets the connection for an unknown method or type.
        (&raw_frame(1, &[0, 60, 0, 7]), 540, "no method 7"),
        (&declare_with(b"U\0\0"), 501, "`U` is not a type"),
        (&declare_with(b"A\0\0\0\x01\n"), 501, "`\\n` is not a type"),
    ];
    for (bytes, code, cause) in cases {
        let error = decode(bytes).unwrap_err();
        assert_eq!(
            crate::exception::Exception::from(error.clone()).code as u16,
            code,
            "{error}"
        );
        assert!(error.to_string().contains(cause), "{error}");
    }
}

#[test]
fn each_value_keeps_its_type() {
    let entry = |value| (ShortString::new("k").unwrap(), value);
    let (scale, digits) = (2, -314);
    let flags = Array::from_iter([false, true].map(Value::Bool));
    let table = Table::from_iter([entry(Value::Null)]);
    let cases: [(&[u8], Value); 17] = [
        (b"t\x01", Value::Bool(true)),
        (b"b\xFE", Value::I8(-2)),
        (b"B\xFE", Value::U8(254)),
        (b"s\xFF\xFE", Value::I16(-2)),
        (b"u\xFF\xFE", Value::U16(65_534)),
        (b"I\x80\0\0\0", Value::I32(i32::MIN)),
        (b"i\x80\0\0\0", Value::U32(1 << 31)),
        (b"l\x80\0\0\0\0\0\0\0", Value::I64(i64::MIN)),
        (b"f\x3F\xC0\0\0", Value::F32(1.5)),
        (b"d\x3F\xF8\0\0\0\0\0\0", Value::F64(1.5)),
        (b"D\x02\xFF\xFF\xFE\xC6", Value::Decimal { scale, digits }),
        (b"S\0\0\0\x01\xFF", Value::String(vec![0xFF].into())),
        (b"x\0\0\0\0", Value::Bytes(Bytes::new())),
        (b"T\0\0\0\0\0\0\0\x3C", Value::Timestamp(60)),
        (b"A\0\0\0\x04t\0t\x01", Value::Array(flags)),
        (b"F\0\0\0\x03\x01kV", Value::Table(table)),
        (b"V", Value::Null),
    ];
    for (bytes, value) in cases {
        let read = arguments(&declare_with(bytes));
        assert_eq!(Vec::from_iter(read.iter()), [entry(value.clone())]);
        assert_eq!(read, Table::from_iter([entry(value)]));
    }
    let read = arguments(&declare_with(b"L\0\0\0\0\0\0\0\x07"));
    assert_eq!(Vec::from_iter(read.iter()), [entry(Value::I64(7))]);
}

#[test]
fn nesting_is_bounded() {
    for (kind, key) in [(b"F", &b"\0"[..]), (b"A", b"")] {
        let wrap = |inner: Vec<u8>, _| [&kind[..], &with_length(&[key, &inner].concat())].concat();
        let nested = |depth| decode(&declare_with(&(1..depth).fold(b"V".to_vec(), wrap)));
        assert!(nested(NESTING_MAX).unwrap().is_some());
        assert_eq!(nested(NESTING_MAX + 1), Err(WireError::NestedTooDeeply));
        assert_eq!(nested(10_000), Err(WireError::NestedTooDeeply));
    }
}

#[test]
fn a_body_is_split_at_the_frame_size_and_read_without_a_copy() {
    for (length, frames) in [(0, 0), (4_088, 1), (4_089, 2), (10_000, 3)] {
        let body = Bytes::from_iter((0..length).map(|at: u32| at as u8));
        let (channel, payload) = (1, Payload::Body(body.clone()));
        let mut input = encode(&Frame { channel, payload }, FrameSize::MIN);
        let (buffer, mut parts) = (input.as_ptr_range(), Vec::new());
        while let Some(frame) = Frame::decode(&mut input, FrameSize::MIN).unwrap() {
            let Payload::Body(part) = frame.payload else {
                panic!("{frame:?}");
            };
            assert!(buffer.contains(&part.as_ptr()));
            parts.push(part);
        }
        assert_eq!((parts.len(), parts.concat()), (frames, body.to_vec()));
    }
}

#[test]
fn a_frame_may_exceed_the_size_by_its_overhead_only_when_it_is_read() {
    let with_payload = |bytes: usize| {
        let text = with_length(&vec![b'x'; bytes - 19]);
        let declare = declare_with(&[b"S", &text[..]].concat());
        Frame::decode(&mut declare[..].into(), FrameSize::MIN)
    };
    let too_large = |bytes| WireError::FrameTooLarge {
        bytes,
        bytes_max: 4_096,
    };
    assert_eq!(with_payload(4_097), Err(too_large(4_105)));

    let frame = with_payload(4_096).unwrap().unwrap();
    let mut out = BytesMut::from("earlier frames");
    assert_eq!(
        frame.encode(&mut out, FrameSize::MIN),
        Err(too_large(4_104))
    );
    assert_eq!(out, "earlier frames");
}
