//! Maps of typed values. Each is stored as the nearest kind of header, so that every client can read it. Its label is AMQP's letter
//! for the type, where AMQP has it.

use bytes::{BufMut as _, Bytes, BytesMut};
use ticketrail_destinations::{Refusal, RefusalKind};
use ticketrail_proto::v1::Header;
use ticketrail_proto::v1::header_value::Value;

use crate::fields::{Fields, PutFields as _, Result, malformed, utf8};

const NULL: u8 = 0;
const BOOLEAN: u8 = 1;
const BYTE: u8 = 2;
const CHAR: u8 = 3;
const SHORT: u8 = 4;
const INT: u8 = 5;
const LONG: u8 = 6;
const DOUBLE: u8 = 7;
const FLOAT: u8 = 8;
const STRING: u8 = 9;
const BYTES: u8 = 10;
const MAP: u8 = 11;
const LIST: u8 = 12;
const BIG_STRING: u8 = 13;

/// The label of a map or a list, which stays as Java wrote it.
const NESTED: &str = "openwire";
const NESTING_MAX: usize = 32;
/// More than the broker stores, so that its error names the limit.
const PROPERTIES_MAX: i32 = 2_048;

pub(crate) fn read(bytes: Bytes) -> Result<Vec<Header>> {
    let mut fields = Fields(bytes);
    let count = if fields.0.is_empty() {
        0
    } else {
        fields.int()?
    };
    if count > PROPERTIES_MAX {
        let text = format!("a message cannot have {count} properties; move them into its body");
        return Err(Refusal::new(RefusalKind::MessageFormat, text));
    }
    let header = |_| {
        let key = utf8(&fields.short_bytes()?)?;
        let (value, label) = value(&mut fields, 0)?;
        Ok(Header {
            key,
            value: Some(value.into()),
            type_label: label.to_owned(),
        })
    };
    (0..count).map(header).collect()
}

fn value(fields: &mut Fields, depth: usize) -> Result<(Value, &'static str)> {
    let whole = fields.0.clone();
    Ok(match fields.byte()? {
        NULL => (Value::Bytes(Bytes::new()), "V"),
        BOOLEAN => (Value::Boolean(fields.flag()?), ""),
        BYTE => (
            Value::Integer(fields.array().map(i8::from_be_bytes)?.into()),
            "b",
        ),
        CHAR => (
            Value::Text(String::from_utf16_lossy(&[fields
                .array()
                .map(u16::from_be_bytes)?])),
            "char",
        ),
        SHORT => (
            Value::Integer(fields.array().map(i16::from_be_bytes)?.into()),
            "s",
        ),
        INT => (Value::Integer(fields.int()?.into()), "I"),
        LONG => (Value::Integer(fields.long()?), ""),
        DOUBLE => (Value::Real(fields.array().map(f64::from_be_bytes)?), ""),
        FLOAT => (
            Value::Real(fields.array().map(f32::from_be_bytes)?.into()),
            "f",
        ),
        STRING => (Value::Text(utf8(&fields.short_bytes()?)?), ""),
        BIG_STRING => (Value::Text(utf8(&fields.long_bytes()?)?), ""),
        BYTES => (Value::Bytes(fields.long_bytes()?), ""),
        MAP | LIST if depth == NESTING_MAX => {
            let text = format!("a property is nested in more than {NESTING_MAX} levels");
            return Err(Refusal::new(RefusalKind::MessageFormat, text));
        }
        kind @ (MAP | LIST) => {
            // Each element takes a byte at least, so a false count soon runs out of them.
            for _ in 0..fields.array().map(u32::from_be_bytes)? {
                if kind == MAP {
                    utf8(&fields.short_bytes()?)?;
                }
                value(fields, depth + 1)?;
            }
            (
                Value::Bytes(whole.slice(..whole.len() - fields.0.len())),
                NESTED,
            )
        }
        _ => return Err(malformed("a property has an unknown type")),
    })
}

pub(crate) fn write(headers: &[Header], out: &mut BytesMut) {
    let present = || {
        let all = headers.iter();
        all.filter_map(|it| Some((it, it.value.as_ref()?.value.as_ref()?)))
    };
    out.put_u32(present().count() as u32);
    for (header, value) in present() {
        out.put_short(&header.key);
        write_value(value, &header.type_label, out);
    }
}

/// Clients of other protocols may write any label, or change a value and keep its label. Then the label does not count.
fn write_value(given: &Value, label: &str, out: &mut BytesMut) {
    let mut put = |kind: u8, bytes: &[u8]| {
        out.put_u8(kind);
        if matches!(kind, BYTES | BIG_STRING) {
            out.put_u32(bytes.len() as u32);
        }
        out.put_slice(bytes);
    };
    let is_nested = |bytes: &Bytes| {
        let mut fields = Fields(bytes.clone());
        value(&mut fields, 0).is_ok_and(|(_, label)| label == NESTED) && fields.0.is_empty()
    };
    match (given, label) {
        (Value::Boolean(flag), _) => put(BOOLEAN, &[(*flag).into()]),
        (&Value::Integer(it), "b") if i8::try_from(it).is_ok() => put(BYTE, &[it as u8]),
        (&Value::Integer(it), "s" | "B") if i16::try_from(it).is_ok() => {
            put(SHORT, &(it as i16).to_be_bytes())
        }
        (&Value::Integer(it), "I" | "u") if i32::try_from(it).is_ok() => {
            put(INT, &(it as i32).to_be_bytes())
        }
        (Value::Integer(it), _) => put(LONG, &it.to_be_bytes()),
        (&Value::Real(it), "f") if f64::from(it as f32) == it || it.is_nan() => {
            put(FLOAT, &(it as f32).to_be_bytes())
        }
        (Value::Real(it), _) => put(DOUBLE, &it.to_be_bytes()),
        (Value::Text(text), "char") if text.encode_utf16().count() == 1 => {
            put(CHAR, &text.encode_utf16().sum::<u16>().to_be_bytes());
        }
        // Java's client decodes the texts of properties as ordinary UTF-8.
        (Value::Text(text), _) => put(BIG_STRING, text.as_bytes()),
        (Value::Bytes(_), "V") => put(NULL, &[]),
        (Value::Bytes(bytes), NESTED) if is_nested(bytes) => put(bytes[0], &bytes[1..]),
        (Value::Bytes(bytes), _) => put(BYTES, bytes),
        (Value::Time(at), _) => {
            let ms = at
                .seconds
                .saturating_mul(1_000)
                .saturating_add((at.nanos / 1_000_000).into());
            put(LONG, &ms.to_be_bytes());
        }
    }
}
