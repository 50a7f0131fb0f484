//! An ack that arrives after its message has moved to the dead-letter queue, for a protocol in which that ack still counts.
//!
//! A receipt names a place in the queue that the message has left. So such a protocol gives its clients a *tracer* with each receipt, which
//! says what the message would be as a dead letter. It is signed like the receipt, since its holder needs no right on the dead-letter queue.

use bytes::{Buf, BufMut};
use ticketrail_core::command::{MessageRef, RemoveMessages};
use ticketrail_core::version::LATE_DELETES;
use ticketrail_core::{Command, MessageId, MessageState, Offset, Peeked, QueueView, Right, State};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::task::yield_now;
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::contents::reader::{CALL_LOOKS, LOOK_MESSAGES};
use crate::input::names::QueueRef;

/// A message as it is once a certain delivery has failed for good. The numbers tell that delivery from all others of the message.
#[derive(Clone, Copy)]
struct Tracer {
    message: MessageId,
    /// The second of its publish. The search ends at the letters that died before.
    published_s: u32,
    deaths: u32,
    failures: u32,
}

const TRACER_BYTES: usize = 8 + 3 * 4;

/// How often a message has been received, including this time. A dead letter goes on counting, and a redrive begins anew.
#[must_use]
pub fn receive_count(delivery: &v1::Delivery) -> u32 {
    // The failures of a dead letter include those in its dead-letter queue.
    let failed = delivery.failures.as_ref().map_or(0, |all| all.count);
    delivery.delivery_count.max(failed.saturating_add(1))
}

impl AuthorizedBroker {
    /// The tracer of a delivery to the caller. There is none while a node of the cluster could not read it.
    #[must_use]
    pub fn tracer(&self, delivery: &v1::Delivery) -> Option<Vec<u8>> {
        if !self.is_upgraded_to(LATE_DELETES) {
            return None;
        }
        let deaths: u64 = delivery.deaths.iter().map(|death| death.count).sum();
        let mut bytes = Vec::with_capacity(TRACER_BYTES + 8);
        bytes.put_u64(delivery.message_id);
        bytes.put_u32(u32::try_from(delivery.published_at?.seconds).ok()?);
        bytes.put_u32(u32::try_from(deaths + 1).ok()?);
        bytes.put_u32(receive_count(delivery));
        bytes.put_u64(self.sign_with_receipt(&delivery.receipt, &bytes));
        Some(bytes)
    }

    /// Deletes the dead letter that a delivery from `queue` has become, unless somebody has received or moved it since. It searches the
    /// newest 100,000 or so places of the dead-letter queue.
    ///
    /// # Errors
    /// The caller may not consume the queue; the tracer is not that of the receipt; no leader in time.
    pub async fn ack_dead_letter(
        &self,
        queue: QueueRef<'_>,
        receipt: &[u8],
        tracer: &[u8],
        deadline: Instant,
    ) -> Result<(), Problem> {
        let (namespace, queue) = (queue.namespace(), &*queue.joined());
        self.require(Right::Consume, namespace, queue).await?;
        let source = self.read_receipt_of(&self.receipts(namespace, queue), receipt)?;
        let tracer = self.read_tracer(receipt, tracer);
        let tracer = tracer.ok_or_else(|| Problem::invalid_field("receipt", "unchanged"))?;
        let mut end = Offset(u64::MAX);
        for _ in 0..CALL_LOOKS {
            let look = |state: &State| {
                let target = target_of(state, state.queue_by_id(source.queue)?)?;
                let first = state.peek(target.id, None, Offset(0), 1).pop()?.offset;
                let end = end.min(target.next_offset);
                let from = Offset(end.0.saturating_sub(LOOK_MESSAGES as u64));
                let (letters, _) =
                    state.dead_letters(target.id, from, LOOK_MESSAGES, LOOK_MESSAGES);
                (first < end).then(|| (target.name.to_owned(), from, letters))
            };
            let Some((target, from, letters)) = self.replica().with_state(look) else {
                break;
            };
            if let Some(letter) = letters.iter().find(|letter| tracer.is(letter, queue)) {
                let command = Command::RemoveMessages(RemoveMessages {
                    namespace: namespace.to_owned(),
                    queue: target,
                    messages: vec![MessageRef {
                        offset: letter.offset,
                        message: letter.message_id,
                    }],
                    to_queue: None,
                });
                let removing = self.submit_checked(namespace, None, &command, &[], deadline);
                return removing.await.map(drop);
            }
            if letters.first().is_some_and(|first| tracer.follows(first)) {
                break;
            }
            end = from;
            yield_now().await;
        }
        Ok(())
    }

    fn read_tracer(&self, receipt: &[u8], tracer: &[u8]) -> Option<Tracer> {
        let (body, signature) = tracer.split_first_chunk::<TRACER_BYTES>()?;
        let mut fields = &body[..];
        (signature == self.sign_with_receipt(receipt, body).to_be_bytes()).then(|| Tracer {
            message: MessageId(fields.get_u64()),
            published_s: fields.get_u32(),
            deaths: fields.get_u32(),
            failures: fields.get_u32(),
        })
    }
}

/// The work queue that gets the dead letters of `source`.
fn target_of<'a>(state: &'a State, source: QueueView<'a>) -> Option<QueueView<'a>> {
    let name = source.settings.dead_letter.as_ref()?.to_queue()?;
    let target = state.queue(source.namespace, name)?;
    target.stream.is_none().then_some(target)
}

impl Tracer {
    /// Whether this letter is the message, as `source` gave it up after the delivery.
    fn is(self, letter: &Peeked, source: &str) -> bool {
        let deaths: u64 = letter.deaths.iter().map(|death| death.count).sum();
        letter.message_id == self.message
            && letter
                .deaths
                .last()
                .is_some_and(|last| last.queue == source)
            && deaths == u64::from(self.deaths)
            && letter.failures.as_ref().map(|all| all.count) == Some(self.failures)
            && letter.state == MessageState::Ready
            && letter.delivery_count == 0
    }

    /// Whether the message was published after this letter had arrived. A redriven one arrived later than it died.
    fn follows(self, letter: &Peeked) -> bool {
        let last = letter
            .deaths
            .last()
            .filter(|_| letter.redriven_by.is_none());
        last.is_some_and(|last| last.last_time.0 / 1_000 < u64::from(self.published_s))
    }
}
