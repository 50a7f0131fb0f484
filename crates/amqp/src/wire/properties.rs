//! The properties of a message.

use bytes::{Bytes, BytesMut};

use super::error::WireError;
use super::field::{Field, Reader, ShortString, Writer};
use super::table::Table;

macro_rules! properties {
    ($($bit:literal $name:ident: $type:ty,)*) => {
        /// The properties of a message. An empty one differs from an absent one.
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        #[allow(missing_docs, reason = "the specification names them, except that `kind` is its `type`")]
        pub struct Properties {
            $(pub $name: Option<$type>,)*
        }

        impl Field for Properties {
            fn read(reader: &mut Reader) -> Result<Self, WireError> {
                // The two lowest bits are ignored, as in RabbitMQ.
                let present: u16 = reader.read()?;
                Ok(Self {
                    $($name: (present & (1 << $bit) != 0).then(|| reader.read()).transpose()?,)*
                })
            }

            fn write(&self, writer: &mut Writer<'_>) {
                writer.write(&($((u16::from(self.$name.is_some()) << $bit))|*));
                $(if let Some(value) = &self.$name {
                    writer.write(value);
                })*
            }
        }
    };
}

properties! {
    15 content_type: ShortString,
    14 content_encoding: ShortString,
    13 headers: Table,
    12 delivery_mode: u8,
    11 priority: u8,
    10 correlation_id: ShortString,
    9 reply_to: ShortString,
    8 expiration: ShortString,
    7 message_id: ShortString,
    6 timestamp: u64,
    5 kind: ShortString,
    4 user_id: ShortString,
    3 app_id: ShortString,
    2 cluster_id: ShortString,
}

impl Properties {
    /// The flags and values, as in a content header.
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = BytesMut::new();
        Writer::new(&mut out).write(self);
        out.freeze()
    }

    pub(crate) fn decode(bytes: Bytes) -> Result<Self, WireError> {
        Reader::new(bytes).read()
    }
}
