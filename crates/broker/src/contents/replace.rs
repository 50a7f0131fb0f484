//! A message that is replaced by a corrected one: the new one is published and the old one deleted, in one command.

use ticketrail_core::command::{MessageAt, MessageRef, Taken, Timing};
use ticketrail_core::{Act, MessageId, Outcome, Rejection, Right, State};
use ticketrail_proto::error::Problem;
use ticketrail_proto::store::StoredCorrection;
use ticketrail_proto::stored::encode_corrected;
use tokio::time::Instant;

use super::peek::PeekedMessage;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::Committed;
use crate::hub::event_ring::correction_detail;
use crate::input::hashes::key_hash;
use crate::input::message::{NewMessage, read_message};
use crate::input::names::Name;
use crate::input::valid::Valid;
use crate::log::submit::unexpected;
use crate::publishing::publish::{Publishing, command};

impl AuthorizedBroker {
    /// Publishes a message to the end of a queue, replacing one that is not leased. Returns the new id. The exchange and the key of
    /// `message` do not matter: consumers see those of the old one. With `keep_times` they also see its time to live and its delay.
    ///
    /// # Errors
    /// No such namespace or queue; the old message is not there, or somebody holds it; what a publish may be refused for; no leader in time.
    pub async fn replace_message(
        &self,
        queue: Name<'_>,
        Valid(old): Valid<MessageRef>,
        message: NewMessage,
        keep_times: bool,
        deadline: Instant,
    ) -> Result<Committed<MessageId>, Problem> {
        let (namespace, queue) = queue.parts();
        self.require(Right::Operate, namespace, queue).await?;
        self.check_replacement(&message, keep_times)?;
        let id = self.read_queue(Right::Peek, namespace, queue, deadline, |_, view| view.id);
        let id = id.await?;
        let not_found = || self.problem_for(&Rejection::MessageNotFound);
        let look = |state: &State| state.peek(id, None, old.offset, 1).pop();
        let found = self.replica().with_state(look);
        let found = found.filter(|at| (at.offset, at.message_id) == (old.offset, old.message));
        let found = self
            .broker()
            .peeked_message(id, found.ok_or_else(not_found)?, deadline);
        let found = found.await?.ok_or_else(not_found)?;
        let message = NewMessage {
            exchange: String::new(),
            routing_key: queue.to_owned(),
            ..message
        };
        let (message, detail) = in_place_of(found, queue, message, keep_times)?;
        let takes = Taken::Message(MessageAt {
            queue: id,
            offset: old.offset,
            message: old.message,
        });
        let act = self.act("ReplaceMessage", namespace, queue, detail);
        let committed = self.publish_in_place(namespace, act, takes, message, deadline);
        let Committed { position, value } = committed.await?;
        let (value, _queues) = value;
        Ok(Committed { position, value })
    }

    /// Refuses a replacement before anything is read for it.
    pub(crate) fn check_replacement(
        &self,
        message: &NewMessage,
        keep_times: bool,
    ) -> Result<(), Problem> {
        self.admission().check_publish()?;
        match keep_times {
            true => Ok(()),
            false => self.broker().check_deliver_at(message),
        }
    }

    /// Publishes what [`in_place_of`] has made. Returns its id, and how many queues took it.
    pub(crate) async fn publish_in_place(
        &self,
        namespace: &str,
        act: Act,
        takes: Taken,
        message: NewMessage,
        deadline: Instant,
    ) -> Result<Committed<(MessageId, u32)>, Problem> {
        let publishing = Publishing {
            known_by: None,
            atomic: true,
            takes: Some(takes),
            state_version: self.log().state_version(),
        };
        let (command, bodies) = command(namespace, publishing, vec![message]);
        let submitted = self.submit_checked(namespace, Some(act), &command, &bodies, deadline);
        let (position, outcome) = submitted.await?;
        let Outcome::Published { accepted, refused } = &outcome else {
            return Err(unexpected(&outcome));
        };
        match (accepted.first(), refused.first()) {
            (Some(stored), _) => Ok(Committed {
                position: Some(position),
                value: (stored.first_message_id, stored.queues),
            }),
            (None, Some(refused)) => Err(self.refusal_for(namespace, &refused.rejection)),
            (None, None) => Err(unexpected(&outcome)),
        }
    }
}

/// The message as it is published in the place of an old one of this queue. On the default exchange it shows the old one's exchange and
/// routing key. Without a `group_key` of its own it has the old one's, so that it does not overtake the messages of that key.
/// The text is for the audit log.
pub(crate) fn in_place_of(
    old: PeekedMessage,
    queue: &str,
    mut new: NewMessage,
    keep_times: bool,
) -> Result<(NewMessage, String), Problem> {
    let mut message = read_message(new.message)?;
    let former = read_message(old.message)?;
    let detail = correction_detail(old.peeked.message_id, &former.body);
    let former = former.properties;
    if new.key.is_none()
        && let Some(former) = former.as_ref().filter(|given| !given.group_key.is_empty())
    {
        new.key = key_hash(&former.group_key);
        let properties = message.properties.get_or_insert_default();
        properties.group_key.clone_from(&former.group_key);
    }
    if keep_times {
        if former.is_some() || message.properties.is_some() {
            let old = former.unwrap_or_default();
            let times = message.properties.get_or_insert_default();
            (times.ttl, times.delay, times.deliver_at) = (old.ttl, old.delay, old.deliver_at);
        }
        new.timing = Timing::default();
    }
    let (exchange, routing_key) = match new.exchange.is_empty() {
        true => (old.exchange, old.routing_key),
        false => (new.exchange.clone(), new.routing_key.clone()),
    };
    let correction = StoredCorrection {
        queue: queue.to_owned(),
        offset: old.peeked.offset.0,
        message_id: old.peeked.message_id.0,
        exchange,
        routing_key,
    };
    let message = NewMessage {
        // An unroutable replacement would be lost, along with the old message.
        mandatory: true,
        // A replacement that counted as a duplicate of the old message would be lost too.
        deduplication_id: None,
        message: encode_corrected(&message, correction),
        ..new
    };
    Ok((message, detail))
}
