//! The types of AMQP 1.0 (part 1 of the standard).

mod read;
mod write;

use bytes::Bytes;

pub(crate) use self::read::Reader;
pub(crate) use self::write::{put_binary, put_descriptor, put_fields, put_text};

/// The numbers of the standard's described types.
pub(crate) mod code {
    pub(crate) const OPEN: u64 = 0x10;
    pub(crate) const BEGIN: u64 = 0x11;
    pub(crate) const ATTACH: u64 = 0x12;
    pub(crate) const FLOW: u64 = 0x13;
    pub(crate) const TRANSFER: u64 = 0x14;
    pub(crate) const DISPOSITION: u64 = 0x15;
    pub(crate) const DETACH: u64 = 0x16;
    pub(crate) const END: u64 = 0x17;
    pub(crate) const CLOSE: u64 = 0x18;
    pub(crate) const ERROR: u64 = 0x1d;
    pub(crate) const ACCEPTED: u64 = 0x24;
    pub(crate) const REJECTED: u64 = 0x25;
    pub(crate) const RELEASED: u64 = 0x26;
    pub(crate) const MODIFIED: u64 = 0x27;
    pub(crate) const SOURCE: u64 = 0x28;
    pub(crate) const TARGET: u64 = 0x29;
    pub(crate) const COORDINATOR: u64 = 0x30;
    pub(crate) const DECLARE: u64 = 0x31;
    pub(crate) const DISCHARGE: u64 = 0x32;
    pub(crate) const DECLARED: u64 = 0x33;
    pub(crate) const TRANSACTIONAL_STATE: u64 = 0x34;
    pub(crate) const SASL_MECHANISMS: u64 = 0x40;
    pub(crate) const SASL_INIT: u64 = 0x41;
    pub(crate) const SASL_OUTCOME: u64 = 0x44;
    pub(crate) const HEADER: u64 = 0x70;
    pub(crate) const DELIVERY_ANNOTATIONS: u64 = 0x71;
    pub(crate) const MESSAGE_ANNOTATIONS: u64 = 0x72;
    pub(crate) const PROPERTIES: u64 = 0x73;
    pub(crate) const APPLICATION_PROPERTIES: u64 = 0x74;
    pub(crate) const DATA: u64 = 0x75;
    pub(crate) const SEQUENCE: u64 = 0x76;
    pub(crate) const VALUE: u64 = 0x77;
    pub(crate) const FOOTER: u64 = 0x78;
    pub(crate) const NO_LOCAL: u64 = 0x468c_0000_0003;
    pub(crate) const SELECTOR: u64 = 0x468c_0000_0004;

    /// A client may write these names in place of the numbers.
    #[rustfmt::skip]
    pub(super) const NAMES: [(&str, u64); 33] = [
        ("amqp:open:list", OPEN), ("amqp:begin:list", BEGIN), ("amqp:attach:list", ATTACH), ("amqp:flow:list", FLOW),
        ("amqp:transfer:list", TRANSFER), ("amqp:disposition:list", DISPOSITION), ("amqp:detach:list", DETACH), ("amqp:end:list", END),
        ("amqp:close:list", CLOSE), ("amqp:error:list", ERROR), ("amqp:accepted:list", ACCEPTED), ("amqp:rejected:list", REJECTED),
        ("amqp:released:list", RELEASED), ("amqp:modified:list", MODIFIED), ("amqp:source:list", SOURCE), ("amqp:target:list", TARGET),
        ("amqp:coordinator:list", COORDINATOR), ("amqp:declare:list", DECLARE), ("amqp:discharge:list", DISCHARGE),
        ("amqp:transactional-state:list", TRANSACTIONAL_STATE), ("amqp:sasl-init:list", SASL_INIT), ("amqp:header:list", HEADER),
        ("amqp:delivery-annotations:map", DELIVERY_ANNOTATIONS), ("amqp:message-annotations:map", MESSAGE_ANNOTATIONS),
        ("amqp:properties:list", PROPERTIES), ("amqp:application-properties:map", APPLICATION_PROPERTIES), ("amqp:data:binary", DATA),
        ("amqp:amqp-sequence:list", SEQUENCE), ("amqp:amqp-value:*", VALUE), ("amqp:value:*", VALUE), ("amqp:footer:map", FOOTER),
        ("apache.org:no-local-filter:list", NO_LOCAL), ("apache.org:selector-filter:string", SELECTOR),
    ];
}

/// A value of any type.
#[derive(Clone, Debug, Default, PartialEq)]
#[expect(missing_docs, reason = "the standard's names")]
pub enum Value {
    #[default]
    Null,
    Bool(bool),
    Ubyte(u8),
    Ushort(u16),
    Uint(u32),
    Ulong(u64),
    Byte(i8),
    Short(i16),
    Int(i32),
    Long(i64),
    Float(f32),
    Double(f64),
    /// Milliseconds since 1970.
    Timestamp(i64),
    Uuid(u128),
    Binary(Bytes),
    String(String),
    Symbol(String),
    List(Vec<Value>),
    Map(Map),
    Array(Vec<Value>),
    /// A descriptor, and what it describes.
    Described(Box<(Value, Value)>),
    /// A character or a decimal: its constructor and its bytes.
    Other(u8, Bytes),
}

/// The entries of a map, in their order.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Map(pub Vec<(Value, Value)>);

static NULL: Value = Value::Null;

impl Value {
    /// A symbol.
    #[must_use]
    pub fn symbol(name: &str) -> Self {
        Self::Symbol(name.to_owned())
    }

    /// A described list.
    #[must_use]
    pub fn record(code: u64, fields: impl Into<Vec<Self>>) -> Self {
        Self::Described(Box::new((Self::Ulong(code), Self::List(fields.into()))))
    }

    /// The text of a string or a symbol.
    #[must_use]
    pub fn text(&self) -> Option<&str> {
        match self {
            Self::String(text) | Self::Symbol(text) => Some(text),
            _ => None,
        }
    }

    /// A whole number of any width, or a timestamp.
    #[must_use]
    pub fn integer(&self) -> Option<i64> {
        match *self {
            Self::Ubyte(it) => Some(it.into()),
            Self::Ushort(it) => Some(it.into()),
            Self::Uint(it) => Some(it.into()),
            Self::Ulong(it) => it.try_into().ok(),
            Self::Byte(it) => Some(it.into()),
            Self::Short(it) => Some(it.into()),
            Self::Int(it) => Some(it.into()),
            Self::Long(it) | Self::Timestamp(it) => Some(it),
            _ => None,
        }
    }

    pub(crate) fn uint(&self) -> Option<u32> {
        self.integer()?.try_into().ok()
    }

    pub(crate) fn is_true(&self) -> bool {
        matches!(self, Self::Bool(true))
    }

    /// The bytes of a binary.
    #[must_use]
    pub fn binary(&self) -> Option<&Bytes> {
        match self {
            Self::Binary(bytes) => Some(bytes),
            _ => None,
        }
    }

    /// The elements of a list or an array. Any other value but null stands for an array of one.
    #[must_use]
    pub fn elements(&self) -> &[Self] {
        match self {
            Self::Null => &[],
            Self::List(all) | Self::Array(all) => all,
            one => std::slice::from_ref(one),
        }
    }

    /// The number of its descriptor.
    #[must_use]
    pub fn code(&self) -> Option<u64> {
        match self {
            Self::Described(both) => both.0.as_code(),
            _ => None,
        }
    }

    /// Itself, without a descriptor.
    #[must_use]
    pub fn plain(&self) -> &Self {
        match self {
            Self::Described(both) => &both.1,
            plain => plain,
        }
    }

    /// A field of a list, which may be described. Null if there is none.
    #[must_use]
    pub fn at(&self, place: usize) -> &Self {
        match self.plain() {
            Self::List(all) => all.get(place).unwrap_or(&NULL),
            _ => &NULL,
        }
    }

    /// The value of a map under this string or symbol. Null if there is none.
    #[must_use]
    pub fn get(&self, key: &str) -> &Self {
        match self {
            Self::Map(map) => map.get(key),
            _ => &NULL,
        }
    }

    pub(crate) fn into_plain(self) -> Self {
        match self {
            Self::Described(both) => both.1,
            plain => plain,
        }
    }

    pub(crate) fn into_list(self) -> Vec<Self> {
        match self.into_plain() {
            Self::List(all) => all,
            _ => Vec::new(),
        }
    }

    pub(crate) fn into_map(self) -> Map {
        match self.into_plain() {
            Self::Map(map) => map,
            _ => Map::default(),
        }
    }

    fn as_code(&self) -> Option<u64> {
        match self {
            Self::Ulong(code) => Some(*code),
            Self::Symbol(name) => code::NAMES.iter().find(|it| it.0 == name).map(|it| it.1),
            _ => None,
        }
    }
}

impl Map {
    /// A map whose keys are strings.
    pub fn of<'a>(entries: impl IntoIterator<Item = (&'a str, Value)>) -> Self {
        Self(
            entries
                .into_iter()
                .map(|(key, it)| (key.into(), it))
                .collect(),
        )
    }

    /// The value under this string or symbol. Null if there is none.
    #[must_use]
    pub fn get(&self, key: &str) -> &Value {
        let found = self.0.iter().find(|(it, _)| it.text() == Some(key));
        found.map_or(&NULL, |(_, value)| value)
    }

    /// Removes the value under this string or symbol.
    pub fn take(&mut self, key: &str) -> Option<Value> {
        let place = self.0.iter().position(|(it, _)| it.text() == Some(key))?;
        Some(self.0.remove(place).1)
    }

    /// Sets the value under a string or a symbol.
    pub fn set(&mut self, key: Value, value: Value) {
        key.text().and_then(|key| self.take(key));
        self.0.push((key, value));
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::String(text.to_owned())
    }
}

impl From<Map> for Value {
    /// An empty map is left out.
    fn from(map: Map) -> Self {
        match map.0.is_empty() {
            true => Self::Null,
            false => Self::Map(map),
        }
    }
}

impl<T: Into<Self>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Null, Into::into)
    }
}
