//! The methods of AMQP 0-9-1, with RabbitMQ's extensions.
//!
//! Fields have the specification's names, except that `kind` is its `type`. Reserved fields have the names that they had in AMQP 0-9.
#![allow(
    missing_docs,
    reason = "the specification describes each method and field"
)]

use std::fmt;

use bytes::Bytes;

use super::error::WireError;
use super::field::{Field, Reader, ShortString, Writer};
use super::table::Table;

macro_rules! methods {
    ($($class:literal $id:literal $name:literal $method:ident { $($field:ident: $type:ty),* $(,)? })*) => {
        $(
            #[derive(Clone, Debug, Default, PartialEq, Eq)]
            pub struct $method {
                $(pub $field: $type,)*
            }
        )*

        /// Any method.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum Method {
            $($method($method),)*
        }

        impl Method {
            /// The ids of the class and the method, by which a `close` names its cause.
            pub fn ids(&self) -> (u16, u16) {
                match self {
                    $(Self::$method(_) => ($class, $id),)*
                }
            }

            /// The specification's name, such as `basic.publish`.
            pub fn name(&self) -> &'static str {
                match self {
                    $(Self::$method(_) => $name,)*
                }
            }
        }

        impl Field for Method {
            fn read(reader: &mut Reader) -> Result<Self, WireError> {
                match (reader.read()?, reader.read()?) {
                    $(($class, $id) => Ok(Self::$method($method { $($field: reader.read()?,)* })),)*
                    (class, method) => Err(WireError::UnknownMethod { class, method }),
                }
            }

            fn write(&self, writer: &mut Writer<'_>) {
                let (class, method) = self.ids();
                writer.write(&class).write(&method);
                match self {
                    $(Self::$method($method { $($field,)* }) => { $(writer.write($field);)* })*
                }
            }
        }
    };
}

methods! {
    10 10 "connection.start" ConnectionStart {
        version_major: u8, version_minor: u8, server_properties: Table, mechanisms: Bytes, locales: Bytes,
    }
    10 11 "connection.start-ok" ConnectionStartOk { client_properties: Table, mechanism: ShortString, response: Secret, locale: ShortString }
    10 20 "connection.secure" ConnectionSecure { challenge: Bytes }
    10 21 "connection.secure-ok" ConnectionSecureOk { response: Secret }
    10 30 "connection.tune" ConnectionTune { channel_max: u16, frame_max: u32, heartbeat: u16 }
    10 31 "connection.tune-ok" ConnectionTuneOk { channel_max: u16, frame_max: u32, heartbeat: u16 }
    10 40 "connection.open" ConnectionOpen { virtual_host: ShortString, capabilities: ShortString, insist: bool }
    10 41 "connection.open-ok" ConnectionOpenOk { known_hosts: ShortString }
    10 50 "connection.close" ConnectionClose { reply_code: u16, reply_text: ShortString, class_id: u16, method_id: u16 }
    10 51 "connection.close-ok" ConnectionCloseOk {}
    10 60 "connection.blocked" ConnectionBlocked { reason: ShortString }
    10 61 "connection.unblocked" ConnectionUnblocked {}
    10 70 "connection.update-secret" ConnectionUpdateSecret { new_secret: Secret, reason: ShortString }
    10 71 "connection.update-secret-ok" ConnectionUpdateSecretOk {}

    20 10 "channel.open" ChannelOpen { out_of_band: ShortString }
    20 11 "channel.open-ok" ChannelOpenOk { channel_id: Bytes }
    20 20 "channel.flow" ChannelFlow { active: bool }
    20 21 "channel.flow-ok" ChannelFlowOk { active: bool }
    20 40 "channel.close" ChannelClose { reply_code: u16, reply_text: ShortString, class_id: u16, method_id: u16 }
    20 41 "channel.close-ok" ChannelCloseOk {}

    // AMQP 0-9-1 dropped this class, but RabbitMQ still answers it.
    30 10 "access.request" AccessRequest { realm: ShortString, exclusive: bool, passive: bool, active: bool, write: bool, read: bool }
    30 11 "access.request-ok" AccessRequestOk { ticket: u16 }

    40 10 "exchange.declare" ExchangeDeclare {
        ticket: u16, exchange: ShortString, kind: ShortString,
        passive: bool, durable: bool, auto_delete: bool, internal: bool, no_wait: bool, arguments: Table,
    }
    40 11 "exchange.declare-ok" ExchangeDeclareOk {}
    40 20 "exchange.delete" ExchangeDelete { ticket: u16, exchange: ShortString, if_unused: bool, no_wait: bool }
    40 21 "exchange.delete-ok" ExchangeDeleteOk {}
    40 30 "exchange.bind" ExchangeBind {
        ticket: u16, destination: ShortString, source: ShortString, routing_key: ShortString, no_wait: bool, arguments: Table,
    }
    40 31 "exchange.bind-ok" ExchangeBindOk {}
    40 40 "exchange.unbind" ExchangeUnbind {
        ticket: u16, destination: ShortString, source: ShortString, routing_key: ShortString, no_wait: bool, arguments: Table,
    }
    40 51 "exchange.unbind-ok" ExchangeUnbindOk {}

    50 10 "queue.declare" QueueDeclare {
        ticket: u16, queue: ShortString, passive: bool, durable: bool, exclusive: bool, auto_delete: bool, no_wait: bool, arguments: Table,
    }
    50 11 "queue.declare-ok" QueueDeclareOk { queue: ShortString, message_count: u32, consumer_count: u32 }
    50 20 "queue.bind" QueueBind {
        ticket: u16, queue: ShortString, exchange: ShortString, routing_key: ShortString, no_wait: bool, arguments: Table,
    }
    50 21 "queue.bind-ok" QueueBindOk {}
    50 30 "queue.purge" QueuePurge { ticket: u16, queue: ShortString, no_wait: bool }
    50 31 "queue.purge-ok" QueuePurgeOk { message_count: u32 }
    50 40 "queue.delete" QueueDelete { ticket: u16, queue: ShortString, if_unused: bool, if_empty: bool, no_wait: bool }
    50 41 "queue.delete-ok" QueueDeleteOk { message_count: u32 }
    50 50 "queue.unbind" QueueUnbind { ticket: u16, queue: ShortString, exchange: ShortString, routing_key: ShortString, arguments: Table }
    50 51 "queue.unbind-ok" QueueUnbindOk {}

    60 10 "basic.qos" BasicQos { prefetch_size: u32, prefetch_count: u16, global: bool }
    60 11 "basic.qos-ok" BasicQosOk {}
    60 20 "basic.consume" BasicConsume {
        ticket: u16, queue: ShortString, consumer_tag: ShortString,
        no_local: bool, no_ack: bool, exclusive: bool, no_wait: bool, arguments: Table,
    }
    60 21 "basic.consume-ok" BasicConsumeOk { consumer_tag: ShortString }
    60 30 "basic.cancel" BasicCancel { consumer_tag: ShortString, no_wait: bool }
    60 31 "basic.cancel-ok" BasicCancelOk { consumer_tag: ShortString }
    60 40 "basic.publish" BasicPublish { ticket: u16, exchange: ShortString, routing_key: ShortString, mandatory: bool, immediate: bool }
    60 50 "basic.return" BasicReturn { reply_code: u16, reply_text: ShortString, exchange: ShortString, routing_key: ShortString }
    60 60 "basic.deliver" BasicDeliver {
        consumer_tag: ShortString, delivery_tag: u64, redelivered: bool, exchange: ShortString, routing_key: ShortString,
    }
    60 70 "basic.get" BasicGet { ticket: u16, queue: ShortString, no_ack: bool }
    60 71 "basic.get-ok" BasicGetOk {
        delivery_tag: u64, redelivered: bool, exchange: ShortString, routing_key: ShortString, message_count: u32,
    }
    60 72 "basic.get-empty" BasicGetEmpty { cluster_id: ShortString }
    60 80 "basic.ack" BasicAck { delivery_tag: u64, multiple: bool }
    60 90 "basic.reject" BasicReject { delivery_tag: u64, requeue: bool }
    60 100 "basic.recover-async" BasicRecoverAsync { requeue: bool }
    60 110 "basic.recover" BasicRecover { requeue: bool }
    60 111 "basic.recover-ok" BasicRecoverOk {}
    60 120 "basic.nack" BasicNack { delivery_tag: u64, multiple: bool, requeue: bool }

    85 10 "confirm.select" ConfirmSelect { no_wait: bool }
    85 11 "confirm.select-ok" ConfirmSelectOk {}

    90 10 "tx.select" TxSelect {}
    90 11 "tx.select-ok" TxSelectOk {}
    90 20 "tx.commit" TxCommit {}
    90 21 "tx.commit-ok" TxCommitOk {}
    90 30 "tx.rollback" TxRollback {}
    90 31 "tx.rollback-ok" TxRollbackOk {}
}

/// A long string that contains a password or a token, and is therefore never printed.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Secret(pub Bytes);

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

impl Field for Secret {
    fn read(reader: &mut Reader) -> Result<Self, WireError> {
        reader.read().map(Self)
    }

    fn write(&self, writer: &mut Writer<'_>) {
        writer.write(&self.0);
    }
}
