//! A dead letter that is sent again with another body, other headers or another key.

use ticketrail_core::command::{MessageAt, Timing};
use ticketrail_core::{MessageId, Offset, Outcome, Peeked, QueueId, Rejection};
use ticketrail_proto::error::Problem;
use ticketrail_proto::store::StoredCorrection;
use ticketrail_proto::stored::encode_corrected;
use tokio::time::Instant;

use crate::broker::Broker;
use crate::broker::state::Written;
use crate::contents::filter::MessageFilter;
use crate::contents::peek::PeekedMessage;
use crate::contents::reader::{CALL_LOOKS, Found, PeekFilter, Reader};
use crate::input::message::{NewMessage, read_message};
use crate::log::submit::{not_proposed, unexpected};
use crate::publishing::publish::{Publishing, command};

/// So many letters of one id are listed in a refusal.
const LISTED_MAX: usize = 10;

/// Which dead letter is replaced, and how. It has an id, an offset, or both.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replacing {
    /// The letter's id, which the other copies of its message have, too.
    pub message_id: Option<MessageId>,
    /// Its offset.
    pub offset: Option<Offset>,
    /// The new message shows the letter's time to live and delay, which do not begin again.
    pub keep_times: bool,
}

impl From<MessageId> for Replacing {
    fn from(message_id: MessageId) -> Self {
        Self {
            message_id: Some(message_id),
            offset: None,
            keep_times: false,
        }
    }
}

impl Broker {
    /// Publishes a message in the place of a dead letter, which is gone then, in one command; its id, and how many queues took it. With neither
    /// exchange nor key it goes to the queue that gave the letter up last. One that reaches no queue is refused, as nothing would be left.
    ///
    /// # Errors
    /// No such namespace or queue; the letter is not there any more, or somebody holds it; several letters fit; what a publish may be
    /// refused for; no leader in time.
    pub async fn replace_dead_letter(
        &self,
        namespace: &str,
        queue: &str,
        replacing: Replacing,
        message: NewMessage,
        deadline: Instant,
    ) -> Result<Written<(MessageId, u32)>, Problem> {
        self.admission().check_publish()?;
        if !replacing.keep_times {
            self.check_deliver_at(&message)?;
        }
        let id = self.read_queue(namespace, queue, deadline, |_, view| view.id);
        let id = id.await?;
        let not_found = || self.log().problem(&Rejection::DeadLetterNotFound);
        let mut found = self.find_letters(id, replacing, deadline).await?;
        if found.len() > 1 {
            return Err(ambiguous(&found));
        }
        let found = found.pop().ok_or_else(not_found)?;
        let takes = MessageAt {
            queue: id,
            offset: found.offset,
            message: found.message_id,
        };
        let letter = self.peeked_message(id, found, deadline).await?;
        let letter = letter.ok_or_else(not_found)?;
        let message = in_place_of(letter, queue, message, replacing.keep_times)?;
        let (command, bodies) = command(
            namespace,
            Publishing {
                known_by: None,
                atomic: true,
                takes: Some(takes),
                state_version: self.log().state_version(),
            },
            vec![message],
        );
        let (position, outcome) = self.log().submit(&command, &bodies, deadline).await?;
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

    /// The letters that fit, up to one more than are listed.
    async fn find_letters(
        &self,
        queue: QueueId,
        replacing: Replacing,
        deadline: Instant,
    ) -> Result<Vec<Peeked>, Problem> {
        let filter = MessageFilter::of(replacing.message_id, replacing.offset);
        let filter = PeekFilter {
            states: &[],
            messages: &filter,
            dead_letters_only: true,
        };
        let (mut found, mut next) = (Vec::new(), Some(Offset(0)));
        while let Some(from) = next.filter(|_| found.len() <= LISTED_MAX) {
            if Instant::now() >= deadline {
                return Err(not_proposed());
            }
            let mut reader = Reader::new(
                self.replica(),
                self.browsed(),
                queue,
                filter,
                from,
                CALL_LOOKS,
                deadline,
            );
            if let Some(Found::Fits(letter)) = reader.next().await {
                found.push(letter);
            }
            next = reader.rest();
        }
        Ok(found)
    }
}

/// Refuses an id that several letters have, and lists them.
fn ambiguous(letters: &[Peeked]) -> Problem {
    let listed = letters.iter().take(LISTED_MAX).map(|letter| {
        let source = letter.deaths.last().map_or("", |death| &death.queue);
        format!("offset {} from `{source}`", letter.offset.0)
    });
    let listed = listed.collect::<Vec<_>>().join(", ");
    let more = match letters.len() > LISTED_MAX {
        true => ", and more",
        false => "",
    };
    let must = format!("given, since several dead letters have this id: {listed}{more}");
    Problem::invalid_field("offset", must)
}

/// The message as it is published in the place of a letter of this queue.
fn in_place_of(
    letter: PeekedMessage,
    queue: &str,
    mut new: NewMessage,
    keep_times: bool,
) -> Result<NewMessage, Problem> {
    let mut message = read_message(new.message)?;
    if keep_times {
        let old = read_message(letter.message)?.properties;
        if old.is_some() || message.properties.is_some() {
            let old = old.unwrap_or_default();
            let times = message.properties.get_or_insert_default();
            (times.ttl, times.delay, times.deliver_at) = (old.ttl, old.delay, old.deliver_at);
        }
        new.timing = Timing::default();
    }
    let (exchange, routing_key) = match new.exchange.is_empty() {
        true => (letter.exchange, letter.routing_key),
        false => (new.exchange.clone(), new.routing_key.clone()),
    };
    // A message that says nothing of where it goes is for the queue that gave the letter up last.
    if new.exchange.is_empty()
        && new.routing_key.is_empty()
        && let Some(last) = letter.peeked.deaths.last()
    {
        new.routing_key = last.queue.clone();
    }
    let correction = StoredCorrection {
        queue: queue.to_owned(),
        offset: letter.peeked.offset.0,
        message_id: letter.peeked.message_id.0,
        exchange,
        routing_key,
    };
    Ok(NewMessage {
        mandatory: true,
        message: encode_corrected(&message, correction),
        ..new
    })
}
