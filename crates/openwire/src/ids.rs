//! Destinations, and the ids of consumers, messages and transactions.

use bytes::{BufMut as _, Bytes, BytesMut};
use ticketrail_destinations::{DeliveryId, Destination, DestinationKind, Refusal};

use crate::fields::{Fields, PutFields as _, Result, malformed, utf8};

const MESSAGE_ID: u8 = 110;
const LOCAL_TRANSACTION: u8 = 111;
const XA_TRANSACTION: u8 = 112;
pub(crate) const CONNECTION_ID: u8 = 120;
pub(crate) const SESSION_ID: u8 = 121;
pub(crate) const CONSUMER_ID: u8 = 122;
pub(crate) const PRODUCER_ID: u8 = 123;

const DESTINATIONS: [(u8, DestinationKind); 4] = [
    (100, DestinationKind::Queue),
    (101, DestinationKind::Topic),
    (102, DestinationKind::TemporaryQueue),
    (103, DestinationKind::TemporaryTopic),
];

pub(crate) struct MessageId {
    /// The id that programs see, if it does not follow from the other fields.
    view: Bytes,
    connection: Bytes,
    session: i64,
    producer: i64,
    sequence: i64,
}

impl MessageId {
    pub(crate) fn text(&self) -> Result<String> {
        let Self {
            session,
            producer,
            sequence,
            ..
        } = self;
        match self.view.is_empty() {
            true => Ok(format!(
                "{}:{session}:{producer}:{sequence}",
                utf8(&self.connection)?
            )),
            false => utf8(&self.view),
        }
    }

    /// The delivery that [`put_message_id`] has named so.
    pub(crate) fn delivery(&self) -> DeliveryId {
        let [queue, second, offset] =
            [self.session, self.producer, self.sequence].map(i64::cast_unsigned);
        DeliveryId {
            queue,
            second,
            offset,
        }
    }
}

impl Fields {
    pub(crate) fn destination(&mut self) -> Result<Option<Destination>> {
        let Some(code) = self.object()? else {
            return Ok(None);
        };
        let found = DESTINATIONS.iter().find(|(it, _)| *it == code);
        let (_, kind) = found.ok_or_else(|| malformed("a destination has an unknown type"))?;
        Ok(Some(kind.named(self.text()?)))
    }

    pub(crate) fn required_destination(&mut self) -> Result<Destination> {
        self.destination()?
            .ok_or_else(|| malformed("a destination is missing"))
    }

    /// The type and the fields of the id of a connection, a session, a consumer or a producer. A session's fields are the beginning of
    /// those of its consumers.
    pub(crate) fn id(&mut self) -> Result<Option<(u8, Bytes)>> {
        let Some(kind) = self.object()? else {
            return Ok(None);
        };
        let numbers = match kind {
            CONNECTION_ID => 0,
            SESSION_ID => 1,
            CONSUMER_ID | PRODUCER_ID => 2,
            _ => return Err(malformed("an id has an unknown type")),
        };
        let whole = self.0.clone();
        self.raw_text()?;
        self.take(8 * numbers)?;
        Ok(Some((kind, whole.slice(..whole.len() - self.0.len()))))
    }

    /// Copies the id, which may be kept for longer than its frame.
    pub(crate) fn id_of(&mut self, expected: u8) -> Result<Bytes> {
        match self.id()? {
            Some((kind, id)) if kind == expected => Ok(Bytes::copy_from_slice(&id)),
            _ => Err(malformed("an id is missing")),
        }
    }

    pub(crate) fn message_id(&mut self) -> Result<Option<MessageId>> {
        match self.object()? {
            None => return Ok(None),
            Some(MESSAGE_ID) => {}
            Some(_) => return Err(malformed("a message's id has an unknown type")),
        }
        let view = self.raw_text()?;
        let (connection, producer, session) = match self.id()? {
            Some((PRODUCER_ID, id)) => {
                let mut id = Self(id);
                (id.raw_text()?, id.long()?, id.long()?)
            }
            _ => Default::default(),
        };
        let (sequence, _in_broker) = (self.long()?, self.long()?);
        Ok(Some(MessageId {
            view,
            connection,
            session,
            producer,
            sequence,
        }))
    }

    /// The inner error refuses XA.
    pub(crate) fn transaction(&mut self) -> Result<Result<Option<Bytes>>> {
        match self.object()? {
            None => Ok(Ok(None)),
            Some(LOCAL_TRANSACTION) => {
                let number = self.take(8)?;
                self.id()?;
                Ok(Ok(Some(number)))
            }
            Some(XA_TRANSACTION) => {
                self.int()?;
                self.nullable(Self::long_bytes)?;
                self.nullable(Self::long_bytes)?;
                Ok(Err(no_xa()))
            }
            Some(_) => Err(malformed("a transaction's id has an unknown type")),
        }
    }
}

/// The fields of a session's id, from those of its producer's: the connection, the producer's number and the session's.
pub(crate) fn session_of(producer: &[u8]) -> Bytes {
    let numbers = producer.split_last_chunk::<16>();
    numbers.map_or_else(Bytes::new, |(connection, numbers)| {
        [connection, &numbers[8..]].concat().into()
    })
}

pub(crate) fn no_xa() -> Refusal {
    Refusal::unsupported("XA transactions", "use a transacted session")
}

pub(crate) fn put_destination(destination: Option<&Destination>, out: &mut BytesMut) {
    let Some(Destination { kind, name }) = destination else {
        return out.put_nulls(1);
    };
    let found = DESTINATIONS.iter().find(|(_, it)| it == kind);
    out.put_object(found.expect("each kind has a code").0);
    out.put_text(name);
}

pub(crate) fn put_producer_id(id: DeliveryId, out: &mut BytesMut) {
    out.put_object(PRODUCER_ID);
    out.put_text("ID:ticketrail");
    out.put_u64(id.second);
    out.put_u64(id.queue);
}

/// Programs see only `view`. The client returns the other fields with its ack, and finds duplicates by them.
pub(crate) fn put_message_id(view: &str, id: DeliveryId, out: &mut BytesMut) {
    out.put_object(MESSAGE_ID);
    out.put_text(view);
    put_producer_id(id, out);
    out.put_u64(id.offset);
    out.put_u64(id.offset);
}
