//! Stores the messages of senders.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use ticketrail_amqp1::{Message, Properties, timestamp};
use ticketrail_broker::{CallBudgets, CallKind, MessageLimits, NewMessage, PublishBatch, Trace};
use ticketrail_core::limits::{KEY_BYTES_MAX, PUBLISH_MESSAGES_MAX};
use ticketrail_core::{Rejection, Right};
use ticketrail_destinations::{patiently, property};
use ticketrail_filters::SERVICE_BUS_HEADERS;
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1::header_value::Value;

use crate::entity::{Access, Entity};
use crate::error::{INVALID, NOT_ALLOWED, Result, TOO_LARGE, unsupported};
use crate::limits::BATCH_PARTS_MAX;

/// The format of a message whose sections of data are whole messages.
const BATCH_FORMAT: u32 = 0x8001_3700;
pub(crate) const SCHEDULED_AT: &str = "x-opt-scheduled-enqueue-time";

/// Stores messages and batches, each given with its format, and returns the ids of the messages. Up to [`PUBLISH_MESSAGES_MAX`] are stored
/// all or none; an error that comes with a count above 0 says that the first ones are.
pub(crate) async fn send(
    access: &Access,
    payloads: &[(u32, Bytes)],
    ids: &mut Vec<u64>,
) -> Result<()> {
    let port = &access.port;
    let budgets = CallBudgets::new(
        port.gateway.admission(),
        CallKind::PublishStream,
        Some(&port.connection.publish),
    );
    let _share = budgets
        .take(payloads.iter().map(|(_, it)| it.len()).sum())
        .await;
    let broker = access.admit("send", CallKind::Publish).await?.broker;
    let entity = access.entity(&broker, Right::Publish).await?;
    let mut messages = Vec::new();
    for (format, payload) in payloads {
        let parts = match *format {
            0 => vec![payload.clone()],
            BATCH_FORMAT => Message::decode(payload.clone())?.body.data()?,
            _ => {
                return Err(unsupported(
                    "this format of messages",
                    "send single messages or batches",
                ));
            }
        };
        if parts.len() > BATCH_PARTS_MAX {
            return Err(TOO_LARGE.because(format!(
                "a batch may have {BATCH_PARTS_MAX} messages; send smaller ones"
            )));
        }
        for part in parts {
            messages.push(check(access, &entity, Message::decode(part)?)?);
        }
    }
    let limits = MessageLimits {
        batch_messages_max: PUBLISH_MESSAGES_MAX,
        ..port.gateway.limits
    };
    for part in messages.chunks(PUBLISH_MESSAGES_MAX) {
        // The request id lets it be repeated when a change of leader hides its outcome. The cluster may be short of room for such ids.
        let (id, needs_id, lacks_room) = (
            format!("{:032x}", rand::random::<u128>()),
            AtomicBool::new(false),
            AtomicBool::new(false),
        );
        let published = patiently(async |deadline| {
            let id = if lacks_room.load(Relaxed) && !needs_id.load(Relaxed) {
                ""
            } else {
                &id
            };
            let batch = PublishBatch::new(
                access.namespace(),
                None,
                id,
                part.iter().cloned().map(Ok),
                &limits,
            )?;
            let published = broker.publish(batch, deadline).await;
            match published.as_ref().err().map(|it| it.reason()) {
                Some(Reason::OutcomeUnknown) => needs_id.store(true, Relaxed),
                Some(Reason::Overloaded) => lacks_room.store(true, Relaxed),
                _ => {}
            }
            published
        });
        let published = published.await?;
        let mut causes = published.refused.iter().map(|item| &item.rejection);
        if let Some(cause) = causes.find(|cause| **cause != Rejection::BatchRefused) {
            return Err(broker.refusal_for(access.namespace(), cause).into());
        }
        let ranges = published.accepted.iter();
        ids.extend(ranges.flat_map(|it| (it.first_message_id.0..).take(it.count as usize)));
    }
    Ok(())
}

fn check(access: &Access, entity: &Entity, message: Message) -> Result<NewMessage> {
    let text = |place: usize| message.properties.0[place].text().map(str::to_owned);
    let for_rules = [Properties::TO, Properties::REPLY_TO_GROUP_ID].map(text);
    let session = text(Properties::GROUP_ID).unwrap_or_default();
    if session.is_empty() && entity.requires_session == Some(true) {
        let path = &access.path;
        return Err(NOT_ALLOWED.because(format!(
            "the entity `{path}` requires sessions; give each message a session id"
        )));
    }
    if session.chars().count() > KEY_BYTES_MAX {
        return Err(INVALID.because(format!("a session id may have {KEY_BYTES_MAX} characters")));
    }
    let scheduled_at = message
        .annotations
        .get(SCHEDULED_AT)
        .integer()
        .filter(|at| *at > 0);
    // Its SDKs leave the flag out, and other protocols would then promise less.
    let mut stored = Message {
        is_durable: true,
        ..message
    }
    .store()?;
    let properties = stored.properties.get_or_insert_default();
    properties.deliver_at = scheduled_at.map(timestamp);
    if let (true, Some(extra)) = (entity.detects_duplicates, &properties.extra) {
        properties.deduplication_id.clone_from(&extra.message_id);
    }
    let mut route = (String::new(), access.path.to_string());
    if entity.is_topic {
        route = (route.1, route.0);
        let own = properties.ttl.and_then(|it| Duration::try_from(it).ok());
        properties.ttl = own
            .into_iter()
            .chain(entity.time_to_live)
            .min()
            .and_then(|it| it.try_into().ok());
        let headers = SERVICE_BUS_HEADERS.into_iter().zip(for_rules);
        stored
            .headers
            .extend(headers.filter_map(|(name, text)| Some(property(name, Value::Text(text?)))));
    }
    let body_bytes_max = access.port.gateway.limits.body_bytes_max;
    Ok(NewMessage::new(
        route.0,
        route.1,
        !entity.is_topic,
        &stored,
        &Trace::default(),
        body_bytes_max,
    )?)
}
