//! Replaces a dead letter with a corrected message that has a different body, headers or key.

use ticketrail_core::command::{MessageAt, Taken};
use ticketrail_core::version::GROUP_REPAIRS;
use ticketrail_core::{MessageId, Offset, Peeked, QueueId, Rejection, Right, split_group};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::broker::required_rights::RequiredRights;
use crate::broker::state::Committed;
use crate::contents::filter::MessageFilter;
use crate::contents::reader::{CALL_LOOKS, Found, PeekFilter, Reader};
use crate::contents::replace::in_place_of;
use crate::input::message::NewMessage;
use crate::input::names::QueueRef;
use crate::log::submit::not_proposed;

/// The maximum number of letters with the same id that a refusal lists.
const LISTED_MAX: usize = 10;

/// Identifies the dead letter to replace by its id, its offset or both, and says how to replace it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Replacement {
    /// The dead letter's message id. Other copies of the same message share this id.
    message_id: Option<MessageId>,
    /// The dead letter's offset in its queue.
    offset: Option<Offset>,
    /// Whether the new message shows the dead letter's time to live and delay. Neither timer is restarted.
    keep_times: bool,
}

impl Replacement {
    /// Names the letter. With `keep_times` the new message shows the letter's time to live and delay.
    ///
    /// # Errors
    /// Neither an id nor an offset is given.
    pub fn new(
        message_id: Option<MessageId>,
        offset: Option<Offset>,
        keep_times: bool,
    ) -> Result<Self, Problem> {
        if message_id.is_none() && offset.is_none() {
            let must = "that of a dead letter";
            return Err(Problem::invalid_field("message_id", must));
        }
        Ok(Self {
            message_id,
            offset,
            keep_times,
        })
    }
}

impl AuthorizedBroker {
    /// Replaces a dead letter with a new message, in one command. Returns the new id and the number of queues that accepted it.
    /// A message without exchange and routing key goes to the source queue, which last dead-lettered it. An unroutable message is refused,
    /// since both messages would be lost. The caller needs `operate` and `peek`, plus `publish` on the destination.
    /// For the source queue, `operate` can replace `publish`; if the source is a consumer group, `operate` is required.
    ///
    /// # Errors
    /// No such namespace or queue; the letter is gone or leased; several letters match; any error of a publish; no leader in time.
    pub async fn replace_dead_letter(
        &self,
        queue: QueueRef<'_>,
        replacement: Replacement,
        mut message: NewMessage,
        deadline: Instant,
    ) -> Result<Committed<(MessageId, u32)>, Problem> {
        let (namespace, queue) = (queue.namespace(), &*queue.joined());
        let rights = RequiredRights::on(Right::Operate, namespace, queue).and(Right::Peek, queue);
        let rights = match (message.exchange.as_str(), message.routing_key.as_str()) {
            ("", "") => rights,
            ("", to) if split_group(to).1.is_some() => rights.and(Right::Operate, to),
            ("", to) | (to, _) => rights.and(Right::Publish, to),
        };
        self.require_all(&rights).await?;
        self.check_replacement(&message, replacement.keep_times)?;
        let id = self.read_queue(Right::Watch, namespace, queue, deadline, |_, view| view.id);
        let id = id.await?;
        let not_found = || self.problem_for(&Rejection::DeadLetterNotFound);
        let mut found = self.find_letters(id, replacement, deadline).await?;
        if found.len() > 1 {
            return Err(ambiguous(&found));
        }
        let found = found.pop().ok_or_else(not_found)?;
        let takes = MessageAt {
            queue: id,
            offset: found.offset,
            message: found.message_id,
        };
        let letter = self.broker().peeked_message(id, found, deadline).await?;
        let letter = letter.ok_or_else(not_found)?;
        // Without an exchange and a routing key, the replacement goes to the queue that last dead-lettered the message.
        if message.exchange.is_empty()
            && message.routing_key.is_empty()
            && let Some(last) = letter.peeked.deaths.last()
        {
            let source = last.queue.as_str();
            // Require a right on the source queue too: unlike a redrive, this writes a body of the caller's choice into it.
            if split_group(source).1.is_some() && source != queue {
                self.read_queue(Right::Operate, namespace, source, deadline, |_, _| ())
                    .await?;
                if self.log().state_version() < GROUP_REPAIRS {
                    return Err(Problem::being_upgraded(
                        "correcting a letter of a dead-letter queue for one group",
                    ));
                }
            } else if !self.visibility().may(Right::Operate, namespace, source) {
                self.require(Right::Publish, namespace, source).await?;
            }
            message.routing_key = source.to_owned();
        }
        let (message, detail) = in_place_of(letter, queue, message, replacement.keep_times)?;
        let act = self.act("ReplaceDeadLetter", namespace, queue, detail);
        self.publish_in_place(namespace, act, Taken::Letter(takes), message, deadline)
            .await
    }

    /// Finds up to `LISTED_MAX + 1` matching dead letters.
    async fn find_letters(
        &self,
        queue: QueueId,
        replacement: Replacement,
        deadline: Instant,
    ) -> Result<Vec<Peeked>, Problem> {
        let filter = MessageFilter::of(replacement.message_id, replacement.offset);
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
            let bodies = self.broker().browsed();
            let mut reader = Reader::new(bodies, queue, filter, from, CALL_LOOKS, deadline);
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
        let offset = letter.offset.0;
        match split_group(source) {
            (queue, None) => format!("offset {offset} from `{queue}`"),
            (stream, Some(group)) => format!("offset {offset} from group `{group}` of `{stream}`"),
        }
    });
    let listed = listed.collect::<Vec<_>>().join(", ");
    let more = match letters.len() > LISTED_MAX {
        true => ", and more",
        false => "",
    };
    let must = format!("given, since several dead letters have this id: {listed}{more}");
    Problem::invalid_field("offset", must)
}
