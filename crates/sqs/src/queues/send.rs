//! `SendMessage` and `SendMessageBatch`.

use prost_types::Timestamp;
use ticketrail_core::Right;
use ticketrail_proto::v1;

use super::queue::{Queue, seconds};
use crate::context::{Context, sequence_number};
use crate::error::{Error, Kind, Result};
use crate::limits::{
    DELAY_SECONDS, MESSAGE_ATTRIBUTES_MAX, MESSAGE_BYTES_MAX, TRACE_HEADER_BYTES_MAX,
};
use crate::message::{Attribute, Attributes, Draft, Fifo, Value, md5_of};
use crate::wire::{Params, Writer};

pub(crate) async fn one(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let queue = Queue::of(context, params, Right::Publish).await?;
    for sent in send(context, &queue, vec![Entry::read(params)]).await? {
        sent?.write(context, &queue, answer);
    }
    Ok(())
}

pub(crate) async fn batch(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
) -> Result<()> {
    let queue = Queue::of(context, params, Right::Publish).await?;
    let batch = params.batch("Entries", "SendMessageBatchRequestEntry")?;
    let entries: Vec<_> = batch.iter().map(|(_, entry)| Entry::read(*entry)).collect();
    let bytes: usize = entries
        .iter()
        .flatten()
        .map(|entry| entry.draft.bytes())
        .sum();
    if bytes > MESSAGE_BYTES_MAX as usize {
        let message = format!(
            "Batch requests cannot be longer than {MESSAGE_BYTES_MAX} bytes. You have sent {bytes} bytes."
        );
        return Err(Error::new(Kind::BATCH_TOO_LONG, message));
    }
    let sent = send(context, &queue, entries).await?;
    let results = batch.iter().map(|(id, _)| *id).zip(sent).collect();
    let names = ("SendMessageBatchResultEntry", "BatchResultErrorEntry");
    answer.batch_results(names, results, |answer, sent: Sent| {
        sent.write(context, &queue, answer)
    });
    Ok(())
}

async fn send(
    context: &Context<'_>,
    queue: &Queue,
    entries: Vec<Result<Entry<'_>>>,
) -> Result<Vec<Result<Sent>>> {
    // The local state will do for good messages. A refusal must not rest on attributes that another node has just changed.
    let fresh = match entries.iter().flatten().all(|entry| entry.fits(queue)) {
        true => None,
        false => Some(queue.refreshed(context).await?),
    };
    let queue = fresh.as_ref().unwrap_or(queue);
    let (fifo, bytes_max) = (fifo_of(queue), bytes_max_of(queue));
    // As at Amazon, a missing id fails the whole batch.
    if let Some(fifo) = fifo {
        entries
            .iter()
            .flatten()
            .try_for_each(|entry| entry.draft.check_fifo(fifo))?;
    }
    let checksums: Vec<_> = entries
        .iter()
        .map(|entry| entry.as_ref().map(Entry::checksums).unwrap_or_default())
        .collect();
    let items = entries
        .into_iter()
        .map(|entry| entry?.into_item(context, queue, fifo, bytes_max))
        .collect();
    let ids = context.publish(items).await?.into_iter();
    Ok(ids
        .zip(checksums)
        .map(|(id, checksums)| Ok(Sent { id: id?, checksums }))
        .collect())
}

fn fifo_of(queue: &Queue) -> Option<Fifo> {
    queue.is_fifo().then(|| Fifo {
        by_content: queue.label("ContentBasedDeduplication") == Some("true"),
        per_group: queue.label("DeduplicationScope") == Some("messageGroup"),
    })
}

fn bytes_max_of(queue: &Queue) -> u32 {
    let given = queue.number("MaximumMessageSize");
    given.unwrap_or(MESSAGE_BYTES_MAX)
}

/// A message of a request.
struct Entry<'a> {
    draft: Draft<'a>,
    system_attributes: Attributes,
    delay_seconds: Option<u32>,
}

/// The checksums of the body, the attributes and the system attributes.
type Checksums = [Option<String>; 3];

struct Sent {
    id: u64,
    checksums: Checksums,
}

impl<'a> Entry<'a> {
    fn read(params: Params<'a>) -> Result<Self> {
        let mut draft = Draft::read(params, "MessageBody", "MessageAttribute")?;
        let count = draft.attributes.len();
        if count > MESSAGE_ATTRIBUTES_MAX {
            let message = format!(
                "Number of message attributes [{count}] exceeds the allowed maximum [{MESSAGE_ATTRIBUTES_MAX}]."
            );
            return Err(Error::invalid(message));
        }
        let mut system_attributes = Attributes::default();
        for (name, value) in params.map(
            "MessageSystemAttributes",
            "MessageSystemAttribute",
            ("Name", "Value"),
        )? {
            let wrong = || {
                let why = format!(
                    "The only one is AWSTraceHeader, a String of up to {TRACE_HEADER_BYTES_MAX} bytes"
                );
                Error::invalid_value("MessageSystemAttributes", name, why)
            };
            if name != "AWSTraceHeader" {
                return Err(wrong());
            }
            let attribute = Attribute::read(name, value)?;
            match &attribute.value {
                Value::Text(text)
                    if attribute.data_type == "String" && text.len() <= TRACE_HEADER_BYTES_MAX =>
                {
                    draft.stored.trace_header.clone_from(text);
                }
                _ => return Err(wrong()),
            }
            system_attributes.add(attribute);
        }
        Ok(Self {
            draft,
            system_attributes,
            delay_seconds: params.integer("DelaySeconds", DELAY_SECONDS)?,
        })
    }

    /// Whether the queue's attributes allow it.
    fn fits(&self, queue: &Queue) -> bool {
        self.draft.bytes() <= bytes_max_of(queue) as usize
            && fifo_of(queue).is_none_or(|fifo| self.draft.check_fifo(fifo).is_ok())
    }

    fn checksums(&self) -> Checksums {
        [
            Some(md5_of(self.draft.body)),
            self.draft.attributes.md5(),
            self.system_attributes.md5(),
        ]
    }

    fn into_item(
        self,
        context: &Context<'_>,
        queue: &Queue,
        fifo: Option<Fifo>,
        bytes_max: u32,
    ) -> Result<v1::PublishItem> {
        if self.draft.bytes() > bytes_max as usize {
            let message = format!(
                "One or more parameters are invalid. Reason: Message must be shorter than {bytes_max} bytes."
            );
            return Err(Error::invalid(message));
        }
        let mut message = self.draft.into_message(context, fifo)?;
        match (self.delay_seconds, fifo) {
            (Some(delay @ 1..), Some(_)) => {
                let why = "The request include parameter that is not valid for this queue type";
                return Err(Error::invalid_value("DelaySeconds", delay, why));
            }
            (Some(delay @ 1..), None) => {
                message.properties.get_or_insert_default().delay = Some(seconds(delay))
            }
            // A time in the past overrides the delay of the queue, and a delay of 0 does not.
            (Some(0), None) if queue.outline.settings.delivery_delay_ms.is_some() => {
                message.properties.get_or_insert_default().deliver_at = Some(Timestamp {
                    seconds: 1,
                    nanos: 0,
                });
            }
            _ => {}
        }
        Ok(v1::PublishItem {
            routing_key: queue.name.clone(),
            message: Some(message),
            ..Default::default()
        })
    }
}

impl Sent {
    fn write(&self, context: &Context<'_>, queue: &Queue, answer: &mut Writer) {
        answer.text("MessageId", &context.message_id(self.id));
        let names = [
            "MD5OfMessageBody",
            "MD5OfMessageAttributes",
            "MD5OfMessageSystemAttributes",
        ];
        for (name, md5) in names.into_iter().zip(&self.checksums) {
            if let Some(md5) = md5 {
                answer.text(name, md5);
            }
        }
        if queue.is_fifo() {
            answer.text("SequenceNumber", &sequence_number(self.id));
        }
    }
}
