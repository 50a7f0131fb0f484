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
    /// Replaces an unleased message with a new one at the end of the queue, and returns the new id. Consumers see the old message's exchange
    /// and routing key, not those of `message`. With `keep_times` they also see the old time to live and delay.
    ///
    /// # Errors
    /// No such namespace or queue; the old message is gone or leased; any error of a publish; no leader in time.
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

    /// Validates a replacement early, before the old message is read.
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

    /// Publishes a replacement built by [`in_place_of`]. Returns its id and the number of queues that accepted it.
    pub(crate) async fn publish_in_place(
        &self,
        namespace: &str,
        act: Act,
        takes: Taken,
        message: NewMessage,
        deadline: Instant,
    ) -> Result<Committed<(MessageId, u32)>, Problem> {
        self.check_extras(&message)?;
        let publishing = Publishing {
            known_by: None,
            publisher: self.caller().user(),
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

/// Builds the message that replaces `old`, and returns it with the detail text for the audit log.
/// If it goes to the default exchange, consumers see the old exchange and routing key.
/// If it has no ordering key, it inherits the old one, so that it does not overtake the other messages of that key.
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
        && let Some(former) = &former
        && let Some(key) = key_hash(former.ordering_key())
    {
        new.key = Some(key);
        let properties = message.properties.get_or_insert_default();
        properties.group_key.clone_from(&former.group_key);
        if let Some(extra) = former.extra.as_ref().filter(|extra| !extra.key.is_empty()) {
            properties.extra.get_or_insert_default().key = extra.key.clone();
        }
    }
    // A correction may keep the name of the old message's publisher, so that name needs no check.
    if let Some(extras) = &mut new.extras
        && let Some(former) = former.as_ref().and_then(|given| given.extra.as_ref())
        && extras.user_id == former.user_id
    {
        extras.user_id.clear();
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
        // Require a route: an unroutable replacement would be lost along with the old message.
        mandatory: true,
        // Skip deduplication, or the replacement could be dropped as a duplicate of the old message.
        deduplication_id: None,
        message: encode_corrected(&message, correction),
        ..new
    };
    Ok((message, detail))
}
