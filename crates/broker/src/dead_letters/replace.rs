//! A dead letter that is sent again with another body, other headers or another key.

use ticketrail_core::command::MessageAt;
use ticketrail_core::{MessageId, Offset, Outcome, Peeked, QueueId, Rejection};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::filter::MessageFilter;
use super::reader::{CALL_LOOKS, Found, Reader};
use crate::broker::Broker;
use crate::message::NewMessage;
use crate::publish::{Publishing, command, unexpected};
use crate::submit::not_proposed;
use crate::topology::Written;
use crate::view::PeekFilter;

impl Broker {
    /// Publishes a message in the place of a dead letter, which is gone then, in one step; its id, and how many queues took it. With neither
    /// exchange nor key it goes to the queue that gave the letter up last. One that reaches no queue is refused, as nothing would be left.
    ///
    /// # Errors
    /// No such namespace or queue; the letter is not there any more, or somebody holds it; what a publish may be refused for; no leader
    /// in time.
    pub async fn replace_dead_letter(
        &self,
        namespace: &str,
        queue: &str,
        letter: MessageId,
        message: NewMessage,
        deadline: Instant,
    ) -> Result<Written<(MessageId, u32)>, Problem> {
        self.inner.admission.check_publish()?;
        self.check_deliver_at(&message)?;
        let queue = self.read_queue(namespace, queue, deadline, |_, view| view.id);
        let queue = queue.await?;
        let found = self.find_letter(queue, letter, deadline).await?;
        let found = found.ok_or_else(|| self.inner.problem(&Rejection::DeadLetterNotFound))?;
        let takes = MessageAt {
            queue,
            offset: found.offset,
            message: letter,
        };
        let message = NewMessage {
            mandatory: true,
            ..addressed(message, &found)
        };
        let (command, bodies) = command(
            namespace,
            Publishing {
                known_by: None,
                atomic: true,
                takes: Some(takes),
                state_version: self.inner.state_version(),
            },
            vec![message],
        );
        let (position, outcome) = self.inner.submit(&command, &bodies, deadline).await?;
        let Outcome::Published { accepted, refused } = &outcome else {
            return Err(unexpected(&outcome));
        };
        match (accepted.first(), refused.first()) {
            (Some(stored), _) => Ok(Written {
                position: Some(position),
                value: (stored.first_message_id, stored.queues),
            }),
            (None, Some(refused)) => Err(self.refusal(namespace, &refused.rejection)),
            (None, None) => Err(unexpected(&outcome)),
        }
    }

    async fn find_letter(
        &self,
        queue: QueueId,
        letter: MessageId,
        deadline: Instant,
    ) -> Result<Option<Peeked>, Problem> {
        let filter = MessageFilter::of(letter);
        let filter = PeekFilter {
            states: &[],
            messages: &filter,
            dead_letters_only: true,
        };
        let mut next = Some(Offset(0));
        while let Some(from) = next {
            if Instant::now() >= deadline {
                return Err(not_proposed());
            }
            let mut reader = Reader::new(&self.inner, queue, filter, from, CALL_LOOKS, deadline);
            if let Some(Found::Fits(found)) = reader.next().await {
                return Ok(Some(found));
            }
            next = reader.rest();
        }
        Ok(None)
    }
}

/// A message that says nothing of where it goes is for the queue that gave the letter up last.
fn addressed(mut message: NewMessage, letter: &Peeked) -> NewMessage {
    if message.exchange.is_empty()
        && message.routing_key.is_empty()
        && let Some(last) = letter.deaths.last()
    {
        message.routing_key = last.queue.clone();
    }
    message
}
