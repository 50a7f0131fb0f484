//! Writes values.

use bytes::{BufMut as _, Bytes, BytesMut};

use super::Value;

impl Value {
    /// Its bytes.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut out = BytesMut::new();
        self.put(&mut out);
        out.freeze()
    }

    pub(crate) fn put(&self, out: &mut BytesMut) {
        match self {
            Self::Null => out.put_u8(0x40),
            Self::Bool(flag) => out.put_u8(0x42 - u8::from(*flag)),
            Self::Uint(small @ ..256) => out.put_slice(&[0x52, *small as u8]),
            // Some clients read a descriptor only in this form.
            Self::Ulong(small @ ..256) => out.put_slice(&[0x53, *small as u8]),
            Self::Binary(bytes) => put_binary(bytes, out),
            Self::String(text) => put_text(text.as_bytes(), out),
            Self::Symbol(name) => put_variable(0xa3, name.as_bytes(), out),
            Self::List(all) if all.is_empty() => out.put_u8(0x45),
            Self::Described(both) => {
                out.put_u8(0);
                both.0.put(out);
                both.1.put(out);
            }
            wide => {
                wide.put_constructor(out);
                wide.put_content(out);
            }
        }
    }

    /// The constructor that fits every value of its type, as an array needs it.
    fn put_constructor(&self, out: &mut BytesMut) {
        out.put_u8(match self {
            Self::Null => 0x40,
            Self::Bool(_) => 0x56,
            Self::Ubyte(_) => 0x50,
            Self::Ushort(_) => 0x60,
            Self::Uint(_) => 0x70,
            Self::Ulong(_) => 0x80,
            Self::Byte(_) => 0x51,
            Self::Short(_) => 0x61,
            Self::Int(_) => 0x71,
            Self::Long(_) => 0x81,
            Self::Float(_) => 0x72,
            Self::Double(_) => 0x82,
            Self::Timestamp(_) => 0x83,
            Self::Uuid(_) => 0x98,
            Self::Binary(_) => 0xb0,
            Self::String(_) => 0xb1,
            Self::Symbol(_) => 0xb3,
            Self::List(_) => 0xd0,
            Self::Map(_) => 0xd1,
            Self::Array(_) => 0xf0,
            Self::Described(_) => 0x00,
            Self::Other(constructor, _) => *constructor,
        });
        if let Self::Described(both) = self {
            both.0.put(out);
            both.1.put_constructor(out);
        }
    }

    fn put_content(&self, out: &mut BytesMut) {
        match self {
            Self::Null => {}
            Self::Bool(flag) => out.put_u8((*flag).into()),
            Self::Ubyte(it) => out.put_u8(*it),
            Self::Ushort(it) => out.put_u16(*it),
            Self::Uint(it) => out.put_u32(*it),
            Self::Ulong(it) => out.put_u64(*it),
            Self::Byte(it) => out.put_i8(*it),
            Self::Short(it) => out.put_i16(*it),
            Self::Int(it) => out.put_i32(*it),
            Self::Long(it) | Self::Timestamp(it) => out.put_i64(*it),
            Self::Float(it) => out.put_f32(*it),
            Self::Double(it) => out.put_f64(*it),
            Self::Uuid(it) => out.put_u128(*it),
            Self::Binary(bytes) => put_sized(out, |out| out.put_slice(bytes)),
            Self::String(text) | Self::Symbol(text) => {
                put_sized(out, |out| out.put_slice(text.as_bytes()))
            }
            Self::List(all) => put_list(all, out),
            Self::Map(map) => put_sized(out, |out| {
                out.put_u32(2 * map.0.len() as u32);
                for (key, value) in &map.0 {
                    key.put(out);
                    value.put(out);
                }
            }),
            Self::Array(all) => put_sized(out, |out| {
                out.put_u32(all.len() as u32);
                all.first().unwrap_or(&Self::Null).put_constructor(out);
                all.iter().for_each(|it| it.put_content(out));
            }),
            Self::Described(both) => both.1.put_content(out),
            Self::Other(_, bytes) => out.put_slice(bytes),
        }
    }
}

/// One of the standard's descriptors.
pub(crate) fn put_descriptor(code: u64, out: &mut BytesMut) {
    out.put_slice(&[0x00, 0x53, code as u8]);
}

/// A described list. Some clients fail if the nulls at its end are left out.
pub(crate) fn put_fields(code: u64, fields: &[Value], out: &mut BytesMut) {
    put_descriptor(code, out);
    out.put_u8(0xd0);
    put_list(fields, out);
}

pub(crate) fn put_binary(bytes: &[u8], out: &mut BytesMut) {
    put_variable(0xa0, bytes, out);
}

pub(crate) fn put_text(text: &[u8], out: &mut BytesMut) {
    put_variable(0xa1, text, out);
}

fn put_variable(short_constructor: u8, bytes: &[u8], out: &mut BytesMut) {
    match u8::try_from(bytes.len()) {
        Ok(size) => out.put_slice(&[short_constructor, size]),
        Err(_) => {
            out.put_u8(short_constructor | 0x10);
            out.put_u32(bytes.len() as u32);
        }
    }
    out.put_slice(bytes);
}

fn put_list(all: &[Value], out: &mut BytesMut) {
    put_sized(out, |out| {
        out.put_u32(all.len() as u32);
        all.iter().for_each(|it| it.put(out));
    });
}

fn put_sized(out: &mut BytesMut, content: impl FnOnce(&mut BytesMut)) {
    let start = out.len();
    out.put_u32(0);
    content(out);
    let size = (out.len() - start - 4) as u32;
    out[start..start + 4].copy_from_slice(&size.to_be_bytes());
}
