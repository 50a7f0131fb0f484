//! Reading: linearizable views of the state.

use bytes::Bytes;
use ticketrail_core::view::Peeked;
use ticketrail_core::{Offset, QueueId, Right};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::reader::{CALL_LOOKS, Found, PeekFilter, Reader};
use crate::bodies::Copied;
use crate::broker::Broker;
use crate::broker::on_behalf::OnBehalf;
use crate::runtime::half_way;

/// Messages of a queue that were looked at together.
#[derive(Clone, Debug)]
pub struct PeekedPart {
    /// The queue's incarnation.
    pub queue: QueueId,
    /// The matching messages, ordered by offset.
    pub messages: Vec<Peeked>,
    /// The offset at which to continue; `None` at the end. More may follow even if `messages` is short or empty.
    pub next: Option<Offset>,
}

/// A message as a browser sees it.
#[derive(Clone, Debug)]
pub struct PeekedMessage {
    /// Where it is and what state it is in.
    pub peeked: Peeked,
    /// The exchange that it was published to; empty for the default one.
    pub exchange: String,
    /// The routing key that it was published with.
    pub routing_key: String,
    /// The encoded `store.v1.StoredMessage`.
    pub message: Bytes,
}

impl PeekedMessage {
    pub(crate) fn of(peeked: Peeked, copied: Copied) -> Self {
        Self {
            peeked,
            exchange: copied.exchange,
            routing_key: copied.routing_key,
            message: copied.message,
        }
    }
}

impl OnBehalf {
    /// Returns up to `limit` matching messages from an offset on, and skips a bounded number of others. Changes nothing.
    /// Their content is read one by one, by [`Broker::peeked_message`].
    ///
    /// # Errors
    /// No such namespace or queue; no leader in time; bytes that cannot be read here, where the filter asks for them.
    pub async fn peek(
        &self,
        namespace: &str,
        queue: &str,
        filter: PeekFilter<'_>,
        from: Offset,
        limit: usize,
        deadline: Instant,
    ) -> Result<PeekedPart, Problem> {
        let queue = self.read_queue_as(Right::Peek, namespace, queue, deadline, |_, view| view.id);
        let queue = queue.await?;
        let reader = Reader::new(
            self.replica(),
            self.browsed(),
            queue,
            filter,
            from,
            CALL_LOOKS,
            half_way(deadline),
        );
        let mut reader = reader.for_few(limit);
        let mut messages = Vec::new();
        while messages.len() < limit {
            match reader.next().await {
                Some(Found::Fits(message)) => messages.push(message),
                Some(Found::Unreadable(_, unreadable)) => return Err(unreadable.told()),
                None => break,
            }
        }
        let next = reader.rest_behind(from)?;
        Ok(PeekedPart {
            queue,
            messages,
            next,
        })
    }
}

impl Broker {
    /// Reads the bytes of a peeked message; `None` if it is gone by now. The call that found it has checked the right.
    ///
    /// # Errors
    /// Bytes that cannot be read here, or not in time.
    pub async fn peeked_message(
        &self,
        queue: QueueId,
        peeked: Peeked,
        deadline: Instant,
    ) -> Result<Option<PeekedMessage>, Problem> {
        let (offset, body) = (peeked.offset, peeked.body);
        let found = self
            .browsed()
            .message(queue, offset, body, half_way(deadline));
        let found = found.await?;
        Ok(found.map(|copied| PeekedMessage::of(peeked, copied)))
    }
}
