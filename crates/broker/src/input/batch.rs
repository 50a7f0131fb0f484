//! Validates batches of messages. A batch has its own limits, in addition to those of each message.

use std::mem;

use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;

use super::limits;
use super::message::{NewMessage, check_body};
use super::trace::Trace;

/// Bounds of what clients may send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageLimits {
    /// Largest body.
    pub body_bytes_max: usize,
    /// The maximum number of messages in a batch.
    pub batch_messages_max: usize,
    /// The maximum size of a batch; at least `body_bytes_max`.
    pub batch_bytes_max: usize,
}

/// A part of a publish frame: either a run of valid messages or a single invalid one.
#[derive(Debug)]
pub(crate) enum BatchPart {
    /// Consecutive valid messages.
    Messages(Vec<NewMessage>),
    /// The error of one invalid message.
    Wrong(Problem),
}

impl Default for MessageLimits {
    fn default() -> Self {
        Self {
            body_bytes_max: limits::BODY_BYTES_DEFAULT,
            batch_messages_max: limits::BATCH_MESSAGES_DEFAULT,
            batch_bytes_max: limits::BATCH_BYTES_DEFAULT,
        }
    }
}

impl MessageLimits {
    /// Checks the size of a body, for a protocol that learns it before it reads the body.
    ///
    /// # Errors
    /// The body is too large.
    pub fn check_body(&self, bytes: usize) -> Result<(), Problem> {
        check_body(bytes, self.body_bytes_max)
    }

    /// Lazily checks and encodes the messages of a request.
    pub fn messages(
        &self,
        items: Vec<v1::PublishItem>,
        trace: &Trace,
    ) -> impl ExactSizeIterator<Item = Result<NewMessage, Problem>> {
        items.into_iter().map(move |item| self.message(item, trace))
    }

    pub(super) fn message(
        &self,
        item: v1::PublishItem,
        trace: &Trace,
    ) -> Result<NewMessage, Problem> {
        let missing = || Problem::invalid_field("message", "given");
        let message = item.message.as_ref().ok_or_else(missing)?;
        let (exchange, key, bytes_max) = (item.exchange, item.routing_key, self.body_bytes_max);
        NewMessage::new(exchange, key, item.mandatory, message, trace, bytes_max)
    }

    pub(super) fn check_count(&self, found: usize) -> Result<(), Problem> {
        let max = self.batch_messages_max;
        if found == 0 || found > max {
            let must = format!("1..{max} messages, it has {found}");
            return Err(Problem::invalid_field("items", must));
        }
        Ok(())
    }

    /// Collects the checked messages of a batch. The first invalid message fails the whole batch.
    pub(crate) fn batch(
        &self,
        items: impl ExactSizeIterator<Item = Result<NewMessage, Problem>>,
    ) -> Result<Vec<NewMessage>, Problem> {
        let mut messages = Vec::with_capacity(items.len());
        self.each(items, |message| {
            let place = messages.len();
            messages.push(message.map_err(|problem| problem.inside(&format!("items[{place}]")))?);
            Ok(())
        })?;
        Ok(messages)
    }

    /// Splits a batch into parts, so that an invalid message does not fail the others.
    pub(crate) fn parts(
        &self,
        items: impl ExactSizeIterator<Item = Result<NewMessage, Problem>>,
    ) -> Result<Vec<BatchPart>, Problem> {
        let mut capacity = items.len();
        let mut parts = Vec::with_capacity(1);
        self.each(items, |message| {
            match (message, parts.last_mut()) {
                (Ok(message), Some(BatchPart::Messages(messages))) => messages.push(message),
                (Ok(message), _) => {
                    // Give the first part capacity for the whole frame, since most frames have only one part.
                    let mut messages = Vec::with_capacity(mem::take(&mut capacity));
                    messages.push(message);
                    parts.push(BatchPart::Messages(messages));
                }
                (Err(problem), _) => parts.push(BatchPart::Wrong(problem)),
            }
            Ok(())
        })?;
        Ok(parts)
    }

    fn each(
        &self,
        items: impl ExactSizeIterator<Item = Result<NewMessage, Problem>>,
        mut take: impl FnMut(Result<NewMessage, Problem>) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let found = items.len();
        self.check_count(found)?;
        // A single message is limited only by the bounds of its body and headers.
        let bytes_max = match found {
            1 => usize::MAX,
            _ => self.batch_bytes_max,
        };
        let mut bytes = 0;
        for message in items {
            bytes += message.as_ref().map_or(0, |message| message.message.len());
            take(message)?;
        }
        if bytes > bytes_max {
            let must = format!("up to {bytes_max} bytes of messages, it has {bytes}");
            return Err(Problem::invalid_field("items", must));
        }
        Ok(())
    }
}

impl BatchPart {
    /// The number of messages in this part.
    pub(crate) fn count(&self) -> usize {
        match self {
            Self::Messages(messages) => messages.len(),
            Self::Wrong(_) => 1,
        }
    }

    /// Bytes that are to be stored.
    pub(crate) fn bytes(&self) -> u64 {
        match self {
            Self::Messages(messages) => messages
                .iter()
                .map(|message| message.message.len() as u64)
                .sum(),
            Self::Wrong(_) => 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use prost::Message as _;
    use ticketrail_core::command::Timing;
    use ticketrail_proto::error::Reason;
    use ticketrail_proto::stored::encode_message;

    const LIMITS: MessageLimits = MessageLimits {
        body_bytes_max: 8,
        batch_messages_max: 3,
        batch_bytes_max: 40,
    };

    fn message(bytes: usize) -> NewMessage {
        NewMessage {
            exchange: String::new(),
            routing_key: "orders".to_owned(),
            mandatory: false,
            priority: 4,
            timing: Timing::default(),
            key: None,
            deduplication_id: None,
            message: Bytes::from(vec![0; bytes]),
            given: None,
            essence: None,
            extras: None,
            options: Default::default(),
        }
    }

    #[test]
    fn a_wrong_message_refuses_its_batch_or_stands_alone() {
        let wrong = || Problem::invalid_field("message.body", "shorter");
        let items = || [Ok(message(1)), Ok(message(2)), Err(wrong())].into_iter();
        assert_eq!(LIMITS.batch(items()), Err(wrong().inside("items[2]")));
        let parts = LIMITS.parts(items()).unwrap();
        let found: Vec<_> = parts
            .iter()
            .map(|part| (part.count(), part.bytes()))
            .collect();
        assert_eq!(found, [(2, 3), (1, 0)]);
    }

    #[test]
    fn a_batch_has_bounds_and_one_message_alone_has_its_own() {
        let batch = |sizes: &[usize]| LIMITS.batch(sizes.iter().map(|bytes| Ok(message(*bytes))));
        assert!(batch(&[20, 20]).is_ok() && batch(&[41]).is_ok());
        let wrong: [&[usize]; 3] = [&[], &[1; 4], &[20, 21]];
        for sizes in wrong {
            let problem = batch(sizes).unwrap_err();
            assert!(
                problem.message().starts_with("`items` must be "),
                "{problem}"
            );
        }
    }

    fn item(body: &'static [u8]) -> v1::PublishItem {
        v1::PublishItem {
            routing_key: "orders".to_owned(),
            message: Some(v1::Message {
                body: Bytes::from_static(body),
                ..v1::Message::default()
            }),
            ..v1::PublishItem::default()
        }
    }

    fn batch(
        items: Vec<v1::PublishItem>,
        limits: &MessageLimits,
        trace: &Trace,
    ) -> Result<Vec<NewMessage>, Problem> {
        limits.batch(limits.messages(items, trace))
    }

    fn check(items: Vec<v1::PublishItem>) -> Result<Vec<NewMessage>, Problem> {
        batch(items, &LIMITS, &Trace::default())
    }

    #[test]
    fn a_batch_at_its_bounds_passes_in_order() {
        let messages = check(vec![item(b"1"), item(b"12345678"), item(b"3")]).unwrap();
        let stored = messages
            .iter()
            .map(|m| v1::Message::decode(m.message.clone()).unwrap().body);
        assert_eq!(stored.collect::<Vec<_>>(), [&b"1"[..], b"12345678", b"3"]);
        assert_eq!(messages[2].routing_key, "orders");

        let limits = MessageLimits {
            batch_bytes_max: 8,
            ..LIMITS
        };
        let alone = batch(vec![item(b"12345678")], &limits, &Trace::default());
        assert!(alone.is_ok(), "a body may have all that its limit says");
    }

    #[test]
    fn each_bad_batch_names_its_field() {
        type Change = fn(&mut Vec<v1::PublishItem>);
        let table: &[(Change, Reason, &str)] = &[
            (Vec::clear, Reason::InvalidField, "items"),
            (|i| i.push(i[0].clone()), Reason::InvalidField, "items"),
            (
                |i| i[1].exchange = "a\nb".into(),
                Reason::InvalidField,
                "items[1].exchange",
            ),
            (
                |i| i[2].routing_key = "k".repeat(256),
                Reason::InvalidField,
                "items[2].routing_key",
            ),
            (
                |i| i[1].message = None,
                Reason::InvalidField,
                "items[1].message",
            ),
            (
                |i| i[1] = item(b"123456789"),
                Reason::InvalidField,
                "items[1].message.body",
            ),
        ];
        for (change, reason, field) in table {
            let mut items = vec![item(b"1"), item(b"2"), item(b"3")];
            change(&mut items);
            let problem = check(items).unwrap_err();
            assert_eq!(problem.reason(), *reason, "{problem}");
            assert!(
                problem.message().starts_with(&format!("`{field}`")),
                "{field}: {problem}"
            );
        }
        let mut large = vec![item(b"12345678"); 3];
        for (place, item) in large.iter_mut().enumerate() {
            let properties = v1::Properties {
                reply_to: format!("{place:06}"),
                ..Default::default()
            };
            item.message.as_mut().unwrap().properties = Some(properties);
        }
        let problem = check(large).unwrap_err();
        assert!(
            problem
                .message()
                .starts_with("`items` must be up to 40 bytes"),
            "{problem}"
        );
    }

    #[test]
    fn what_was_given_is_known_where_a_trace_was_added() {
        let parent = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
        let trace = Trace::of(|key| (key == "traceparent").then_some(parent));
        let limits = MessageLimits {
            batch_bytes_max: 1_000,
            ..LIMITS
        };
        let stored = batch(vec![item(b"x")], &limits, &trace).unwrap();
        let given = encode_message(item(b"x").message.as_ref().unwrap());
        assert_eq!(stored[0].given.as_ref(), Some(&given));
        let untraced = batch(vec![item(b"x")], &limits, &Trace::default()).unwrap();
        assert_eq!((&untraced[0].given, &untraced[0].message), (&None, &given));
    }
}
