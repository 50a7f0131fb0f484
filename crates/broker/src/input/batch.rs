//! Messages that come together: a batch has bounds of its own, beside those of each message.

use std::mem;

use ticketrail_proto::error::Problem;

use super::limits;
use super::message::NewMessage;

/// Bounds of what clients may send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageLimits {
    /// Largest body.
    pub body_bytes_max: usize,
    /// Most messages of a batch.
    pub batch_messages_max: usize,
    /// Most bytes of a batch; at least a body's.
    pub batch_bytes_max: usize,
}

/// Messages of a stream's frame that go to the broker together, or one that is wrong in itself.
#[derive(Debug)]
pub enum BatchPart {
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
    /// The messages of a batch, in their order, ready to be stored. `items` makes them ready one after the
    /// other, or says what is wrong with them.
    ///
    /// # Errors
    /// The first that is wrong in itself, as `items[3]`; too many, or too many bytes, as `items`.
    pub fn batch(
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
    ///
    /// # Errors
    /// Too many, or too many bytes, as `items`.
    pub fn parts(
        &self,
        items: impl ExactSizeIterator<Item = Result<NewMessage, Problem>>,
    ) -> Result<Vec<BatchPart>, Problem> {
        let mut capacity = items.len();
        let mut parts = Vec::with_capacity(1);
        self.each(items, |message| {
            match (message, parts.last_mut()) {
                (Ok(message), Some(BatchPart::Messages(messages))) => messages.push(message),
                (Ok(message), _) => {
                    // Most frames are one part.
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
        let (max, found) = (self.batch_messages_max, items.len());
        if found == 0 || found > max {
            return Err(Problem::invalid_field(
                "items",
                format!("1..{max} messages, it has {found}"),
            ));
        }
        // One message alone is held to the bounds of its parts.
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
    /// How many messages it stands for.
    #[must_use]
    pub fn count(&self) -> usize {
        match self {
            Self::Messages(messages) => messages.len(),
            Self::Wrong(_) => 1,
        }
    }

    /// Bytes that are to be stored.
    #[must_use]
    pub fn bytes(&self) -> u64 {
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
    use ticketrail_core::command::Timing;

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
}
