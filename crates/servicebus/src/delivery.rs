//! A message as a receiver gets it. Its sequence number is its offset plus 1.

use std::time::Duration;

use ticketrail_amqp1::{Message, Properties, Value, milliseconds};
use ticketrail_azure::DEAD_LETTERS;
use ticketrail_broker::AuthorizedBroker;
use ticketrail_destinations::now_ms;
use ticketrail_proto::receipt::ShortReceipt;
use ticketrail_proto::v1::get_message_status_request::Key;
use ticketrail_proto::v1::{self, DeathReason, MessageState};

use crate::entity::{Access, Entity, deadline};
use crate::sending::SCHEDULED_AT;
use crate::settling::{DESCRIPTION, REASON, SEE_TRACEBACK, token_of};

/// The values of `x-opt-message-state`.
pub(crate) const ACTIVE: i32 = 0;
pub(crate) const DEFERRED: i32 = 1;
const SCHEDULED: i32 = 2;

/// Converts the messages of one entity.
#[derive(Clone)]
pub(crate) struct Reader {
    pub(crate) access: Access,
    pub(crate) broker: AuthorizedBroker,
    pub(crate) entity: Entity,
}

pub(crate) fn state_of(peeked: &v1::PeekedMessage) -> i32 {
    match (peeked.state(), peeked.time_remaining) {
        (MessageState::Delayed, None) => DEFERRED,
        (MessageState::Delayed, _) if peeked.failures.is_none() => SCHEDULED,
        _ => ACTIVE,
    }
}

pub(crate) fn session_of(message: Option<&v1::Message>) -> Option<&str> {
    let properties = message?.properties.as_ref()?;
    let long = || str::from_utf8(&properties.extra.as_ref()?.key).ok();
    Some(&*properties.group_key)
        .filter(|it| !it.is_empty())
        .or_else(long)
        .filter(|it| !it.is_empty())
}

pub(crate) fn name_lock(message: &mut Message, token: ShortReceipt) {
    let annotations = &mut message.delivery_annotations;
    annotations.set(Value::symbol("x-opt-lock-token"), Value::Uuid(token.0));
}

impl Reader {
    /// Messages with their locks.
    pub(crate) async fn locked(
        &self,
        deliveries: Vec<v1::Delivery>,
        state: i32,
    ) -> Vec<(ShortReceipt, Message)> {
        let mut all = Vec::with_capacity(deliveries.len());
        for delivery in deliveries {
            let token = token_of(&delivery);
            let left = delivery
                .lease_remaining
                .and_then(|it| Duration::try_from(it).ok());
            let until = now_ms() + left.unwrap_or_default().as_millis() as i64;
            let peeked = v1::PeekedMessage {
                state: MessageState::InFlight.into(),
                message_id: delivery.message_id,
                offset: delivery.offset,
                delivery_count: delivery.delivery_count,
                published_at: delivery.published_at,
                message: delivery.message,
                deaths: delivery.deaths,
                failures: delivery.failures,
                ..Default::default()
            };
            let mut message = self.message(peeked, state).await;
            message
                .annotations
                .set(Value::symbol("x-opt-locked-until"), Value::Timestamp(until));
            all.push((token, message));
        }
        all
    }

    pub(crate) async fn message(&self, mut peeked: v1::PeekedMessage, state: i32) -> Message {
        let mut message = Message::restore(peeked.message.take().unwrap_or_default(), false);
        message.delivery_count = peeked
            .delivery_count
            .saturating_sub((peeked.state() == MessageState::InFlight).into());
        let of_entity = self
            .entity
            .time_to_live
            .and_then(|it| u32::try_from(it.as_millis()).ok());
        message.ttl_ms = message.ttl_ms.into_iter().chain(of_entity).min();
        let id = &mut message.properties.0[Properties::MESSAGE_ID];
        if *id == Value::Null {
            *id = Value::String(format!("{:032x}", peeked.message_id));
        }
        let published_at = peeked.published_at.map_or(0, milliseconds);
        let scheduled_at = message
            .annotations
            .get(SCHEDULED_AT)
            .integer()
            .filter(|_| state != SCHEDULED);
        let number = Value::Long(peeked.offset as i64 + 1);
        let mut set = |name, value| message.annotations.set(Value::symbol(name), value);
        set(
            "x-opt-enqueued-time",
            Value::Timestamp(published_at.max(scheduled_at.unwrap_or(0).min(now_ms()))),
        );
        set("x-opt-sequence-number", number.clone());
        set("x-opt-enqueue-sequence-number", number);
        set("x-opt-message-state", Value::Int(state));
        if let Some(death) = peeked
            .deaths
            .iter()
            .find(|it| it.is_last && it.queue != *self.access.path)
        {
            if !self.access.path.ends_with(DEAD_LETTERS) {
                set(
                    "x-opt-deadletter-source",
                    Value::String(death.queue.clone()),
                );
            }
            for (name, text) in [REASON, DESCRIPTION]
                .into_iter()
                .zip(self.cause(&peeked, death).await)
            {
                if !text.is_empty() {
                    message.application.set(name.into(), Value::String(text));
                }
            }
        }
        message
    }

    /// The reason and the description of a dead letter.
    async fn cause(&self, letter: &v1::PeekedMessage, death: &v1::DeathRecord) -> [String; 2] {
        let failures = letter.failures.clone().unwrap_or_default();
        let cause = match death.reason() {
            DeathReason::MaxDeliveries => {
                let text = format!(
                    "Message could not be consumed after {} delivery attempts.",
                    failures.count
                );
                return ["MaxDeliveryCountExceeded".to_owned(), text];
            }
            DeathReason::Expired => [
                "TTLExpiredException",
                "The message expired and was dead lettered.",
            ],
            DeathReason::MaxLength => ["QuotaExceeded", "The queue had reached its limit."],
            DeathReason::Rejected | DeathReason::Unspecified => [&*failures.reason, ""],
        };
        if let Some(start) = cause[0].strip_suffix(SEE_TRACEBACK) {
            let request = v1::GetMessageStatusRequest {
                namespace: self.access.namespace().to_owned(),
                queue: self.access.path.to_string(),
                key: Some(Key::MessageId(letter.message_id)),
                ..Default::default()
            };
            let status = self.broker.message_status(&request, deadline()).await;
            let (status, _) = status.unwrap_or_default();
            // A user who may not peek, and a letter that has failed again, still have the start of the reason.
            let (reason, description) = status.traceback.split_once("\n\n").unwrap_or((start, ""));
            return [reason, description].map(str::to_owned);
        }
        cause.map(str::to_owned)
    }
}
