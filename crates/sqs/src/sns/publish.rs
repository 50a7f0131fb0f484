//! `Publish` and `PublishBatch`.

use serde_json::{Map, Value as Json};
use ticketrail_core::Right;
use ticketrail_core::version::FILTERS;
use ticketrail_proto::v1;

use super::envelope::Notification;
use super::errors::{error, invalid};
use super::topic::{self, Topic};
use super::{bindings, spread, topic_attributes};
use crate::context::{Context, sequence_number};
use crate::error::{Error, Kind, Result};
use crate::limits::BINDINGS_NOTED_MAX;
use crate::message::Draft;
use crate::queues::is_fifo;
use crate::wire::{Params, Writer, is_allowed_text};

pub(super) async fn publish(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    if params.has("PhoneNumber") {
        return Err(invalid(
            "PhoneNumber Reason: Ticketrail sends no SMS. Publish to a TopicArn",
        ));
    }
    let parameter = match params.has("TargetArn") && !params.has("TopicArn") {
        true => "TargetArn",
        false => "TopicArn",
    };
    let topic = topic::named_by(params, parameter)?;
    for id in store(context, topic, &[params]).await? {
        write_ids(context, topic, id?, answer);
    }
    Ok(())
}

pub(super) async fn publish_batch(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let topic = topic::named_by(params, "TopicArn")?;
    let batch = params.batch(
        "PublishBatchRequestEntries",
        "PublishBatchRequestEntries.member",
    )?;
    let (ids, entries): (Vec<&str>, Vec<Params<'_>>) = batch.into_iter().unzip();
    let stored = store(context, topic, &entries).await?;
    let results = ids
        .into_iter()
        .zip(stored.into_iter().map(|id| id.map_err(error)));
    answer.batch_results(
        ("Successful.member", "Failed.member"),
        results.collect(),
        |entry, id| {
            write_ids(context, topic, id, entry);
        },
    );
    Ok(())
}

fn write_ids(context: &Context<'_>, topic: &str, id: u64, answer: &mut Writer) {
    answer.text("MessageId", &context.message_id(id));
    if is_fifo(topic) {
        answer.text("SequenceNumber", &sequence_number(id));
    }
}

/// Returns the message id of each entry.
async fn store(
    context: &Context<'_>,
    name: &str,
    entries: &[Params<'_>],
) -> Result<Vec<Result<u64>>> {
    // The local state will do for good messages. A refusal must not rest on attributes that another node has just changed.
    let known =
        Topic::known(context, name).and_then(|topic| messages(context, &topic, entries).ok());
    let subscriptions = || bindings::known_subscriptions(context, name, None, usize::MAX);
    let needs_marks = |messages: &[Result<v1::Message>]| {
        messages.iter().flatten().any(spread::escapes_bindings)
            && (!context.broker.is_upgraded_to(FILTERS)
                || subscriptions().iter().any(|one| one.is_spread))
    };
    let messages = match known.filter(|all| all.iter().all(Result::is_ok) && !needs_marks(all)) {
        Some(messages) => messages,
        None => {
            let topic = Topic::existing(context, name, Right::Publish).await?;
            let mut messages = messages(context, &topic, entries)?;
            if needs_marks(&messages) {
                spread::mark_passed(&subscriptions(), messages.iter_mut().flatten());
            }
            messages
        }
    };
    let item = |message| v1::PublishItem {
        exchange: name.to_owned(),
        message: Some(message),
        ..Default::default()
    };
    let items = messages.into_iter().map(|message| message.map(item));
    context.publish(items.collect()).await
}

/// Checks each entry. Fails as a whole where Amazon does.
fn messages(
    context: &Context<'_>,
    topic: &Topic,
    entries: &[Params<'_>],
) -> Result<Vec<Result<v1::Message>>> {
    let (fifo, bytes_max) = (
        topic_attributes::fifo(topic),
        topic_attributes::message_bytes_max(topic),
    );
    let read = |entry| Draft::read(entry, "Message", "MessageAttributes.entry");
    let drafts: Vec<Result<Draft<'_>>> = entries.iter().copied().map(read).collect();
    let bytes: usize = drafts.iter().flatten().map(Draft::bytes).sum();
    if bytes > bytes_max {
        let why = format!(
            "{bytes} bytes with the attributes, and the topic's MaximumMessageSize is {bytes_max}"
        );
        return Err(match entries.iter().any(|entry| entry.has("Id")) {
            true => Error::new(
                Kind::BATCH_TOO_LONG,
                format!("The messages of the batch have {why}"),
            ),
            false => invalid(format_args!("Message too long: it has {why}")),
        });
    }
    if let Some(fifo) = fifo {
        for draft in drafts.iter().flatten() {
            if draft.group_id.is_none() {
                return Err(invalid(
                    "The MessageGroupId parameter is required for FIFO topics",
                ));
            }
            if draft.deduplication_id.is_none() && !fifo.by_content {
                return Err(invalid(
                    "The topic should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly",
                ));
            }
        }
    }
    let subscriptions =
        bindings::known_subscriptions(context, &topic.name, None, BINDINGS_NOTED_MAX);
    let notification = Notification::new(&topic.name, &subscriptions);
    let message = |(draft, entry): (Result<Draft<'_>>, &Params<'_>)| {
        let draft = draft?;
        if fifo.is_none() && draft.deduplication_id.is_some() {
            return Err(invalid(
                "MessageDeduplicationId Reason: The request includes MessageDeduplicationId parameter that is not valid for this topic type",
            ));
        }
        let subject = entry.text("Subject")?.unwrap_or_default();
        topic_attributes::check_line(subject)
            .map_err(|why| invalid(format_args!("Subject Reason: {why}")))?;
        let chosen = entry
            .text("MessageStructure")?
            .map(|structure| body_for_queues(structure, draft.body))
            .transpose()?;
        let mut draft = Draft {
            body: chosen.as_deref().unwrap_or(draft.body),
            topic: &topic.name,
            ..draft
        };
        draft.stored.sns = notification.encoded_with(subject);
        draft.into_message(context, fifo)
    };
    Ok(drafts.into_iter().zip(entries).map(message).collect())
}

/// Chooses from a message that has a text for each protocol.
fn body_for_queues(structure: &str, message: &str) -> Result<String> {
    let refusal = |why: &str| invalid(format_args!("Message Structure - {why}"));
    if structure != "json" {
        return Err(refusal("MessageStructure must be `json`, or left out"));
    }
    let texts: Map<String, Json> =
        serde_json::from_str(message).map_err(|_| refusal("JSON message body failed to parse"))?;
    let text = |protocol| texts.get(protocol).and_then(Json::as_str);
    let default =
        text("default").ok_or_else(|| refusal("No default entry in JSON message body"))?;
    let chosen = text("sqs").unwrap_or(default);
    match is_allowed_text(chosen) {
        true => Ok(chosen.to_owned()),
        false => Err(refusal(
            "the text for queues has characters that SQS forbids",
        )),
    }
}
