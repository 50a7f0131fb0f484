//! `ReceiveMessage`.

use std::time::{Duration, SystemTime};

use prost_types::Timestamp;
use ticketrail_broker::{
    Bound, QueueRef, ReceiveRequest, Received, Wanted, group_queue_name, receive_count,
};
use ticketrail_core::Right;
use ticketrail_core::settings::QueueKind;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use tokio::time::{Instant, sleep_until};

use super::attributes::visibility_ms;
use super::queue::{Queue, seconds};
use super::settle::{handle_of, hiding, settle};
use crate::context::{ACCOUNT, Context, sequence_number};
use crate::error::Result;
use crate::limits::{
    AFTER_WAIT_MAX, BATCH_ENTRIES_MAX, BRIEF_LEASE_SECONDS, VAIN_TURNS_MAX, VISIBILITY_SECONDS,
    WAIT_SECONDS,
};
use crate::message::{Content, group_id_of, id_of, md5_of};
use crate::wire::{Params, Writer};

/// Changes what a receiver gets of a message that a topic has routed to this queue.
pub(crate) type Wrap = fn(&Context<'_>, &str, &v1::Delivery, &mut Content);

pub(crate) async fn receive(
    context: &Context<'_>,
    params: Params<'_>,
    answer: &mut Writer,
    wrap: Wrap,
) -> Result<()> {
    let count = params.integer("MaxNumberOfMessages", 1..=BATCH_ENTRIES_MAX)?;
    let visibility = params.integer("VisibilityTimeout", VISIBILITY_SECONDS)?;
    let wait = params.integer("WaitTimeSeconds", WAIT_SECONDS)?;
    let attempt = id_of(params, "ReceiveRequestAttemptId")?;
    let asked = Asked::read(params)?;
    let queue = Queue::of(context, params, Right::Consume).await?;
    if queue.outline.settings.kind == QueueKind::Stream {
        return Err(needs_group(&queue.name).into());
    }
    let consumed = queue.consumed(context)?;

    let wait = wait
        .or_else(|| queue.number("ReceiveMessageWaitTimeSeconds"))
        .unwrap_or(0);
    let until = context.arrived + Duration::from_secs(wait.min(*WAIT_SECONDS.end()).into());
    let deadline = context.deadline.max(until + AFTER_WAIT_MAX);
    let time = visibility.unwrap_or_else(|| visibility_ms(&queue).div_ceil(1_000) as u32);
    let request = v1::ReceiveRequest {
        namespace: context.namespace.to_owned(),
        queue: consumed.queue().to_owned(),
        group: consumed.group().unwrap_or_default().to_owned(),
        max_messages: count,
        key_prefetch: count.filter(|_| queue.is_fifo()),
        lease_duration: (time == 0)
            .then_some(BRIEF_LEASE_SECONDS)
            .or(visibility)
            .map(seconds),
        receive_attempt_id: attempt
            .filter(|_| queue.is_fifo())
            .unwrap_or_default()
            .to_owned(),
        ..Default::default()
    };
    let Received {
        mut deliveries,
        share,
        ..
    } = poll(context, consumed, &request, until, deadline).await?;

    // No lease lasts 0 s, so such a one is ended now. A repeated attempt finds its leases partly used, and begins them anew.
    let is_used = |delivery: &v1::Delivery| {
        delivery.lease_remaining.unwrap_or_default().seconds + 1 < time.into()
    };
    if time == 0 || !request.receive_attempt_id.is_empty() && deliveries.iter().any(is_used) {
        let items = deliveries
            .iter()
            .map(|delivery| hiding(delivery.receipt.clone(), time))
            .collect();
        let results = settle(context, &queue, items, deadline).await?;
        // Another worker may have a message whose lease ended in between.
        let mut outcomes = results.iter().map(v1::SettleResult::outcome);
        deliveries.retain(|_| time == 0 || outcomes.next() == Some(v1::SettleOutcome::Ok));
    }

    // Programs written for Amazon test whether the field is there.
    if !deliveries.is_empty() {
        answer.list("Messages", "Message", &deliveries, |answer, delivery| {
            let none = v1::Message::default();
            let message = delivery.message.as_ref().unwrap_or(&none);
            let mut content = Content::of(message);
            let first_queue = first_queue(delivery, &queue);
            wrap(context, first_queue, delivery, &mut content);
            let id = match delivery.exchange.is_empty() {
                true => context.message_id(delivery.message_id),
                false => context.id_of_copy(delivery.message_id, first_queue),
            };
            answer.text("MessageId", &id);
            answer.text("ReceiptHandle", &handle_of(context, &queue, delivery));
            answer.text("MD5OfBody", &md5_of(&content.body));
            answer.text("Body", &content.body);
            if !asked.system.is_empty() {
                let all = system_attributes(context, &queue, delivery, message, &content, &id);
                let chosen: Vec<_> = all
                    .iter()
                    .filter(|(name, text)| !text.is_empty() && asked.has_system(name))
                    .collect();
                if !chosen.is_empty() {
                    answer.text_map(
                        "Attributes",
                        "Attribute",
                        ("Name", "Value"),
                        chosen.iter().map(|(name, text)| (name, text)),
                    );
                }
            }
            content
                .attributes
                .retain(|attribute| asked.has(&attribute.name));
            content.attributes.write(answer);
        });
        answer.hold(share);
    }
    Ok(())
}

fn needs_group(stream: &str) -> Problem {
    let message = format!(
        "`{stream}` is a stream, so receive from one of its consumer groups, whose queue name is `{}`; create one with \
         `ticketrail group create`",
        group_queue_name(stream, "GROUP")
    );
    Problem::new(Reason::GroupRequired, message)
}

/// The queue that a message was routed to, before it became a dead letter.
fn first_queue<'a>(delivery: &'a v1::Delivery, queue: &'a Queue) -> &'a str {
    let deaths = delivery.deaths.iter();
    let first = deaths.min_by_key(|death| milliseconds(death.first_time));
    first.map_or(queue.store(), |death| death.queue.as_str())
}

/// Whether a message has been a dead letter, or an operator has moved it here from the queue that it was sent to.
fn has_moved(delivery: &v1::Delivery, queue: &Queue) -> bool {
    let is_direct = delivery.exchange.is_empty() && !delivery.routing_key.is_empty();
    !delivery.deaths.is_empty() || is_direct && delivery.routing_key != queue.store()
}

/// Leases messages, and waits for them until a time. It waits in this node's line, so that one message does not send every long poll
/// to the log.
async fn poll(
    context: &Context<'_>,
    queue: QueueRef<'_>,
    request: &v1::ReceiveRequest,
    until: Instant,
    deadline: Instant,
) -> Result<Received> {
    let (broker, stopping) = (&context.broker, &context.gateway.stopping);
    let client = context.connection.client_info();
    let receive = || async {
        broker
            .receive(ReceiveRequest::new(request, client.clone())?, deadline)
            .await
    };
    let mut received = receive().await?;
    if !received.deliveries.is_empty() || Instant::now() >= until || stopping.is_refusing() {
        return Ok(received);
    }
    let holder = broker.holder(context.namespace);
    let _slot = context.gateway.slot(Bound::LongPolls, holder)?;
    let _listed = broker.poller(queue, &client);
    let wanted = match queue.group() {
        Some(group) => Wanted::Delivery {
            stream: request.queue.clone(),
            group: group.to_owned(),
        },
        None => Wanted::Lease(request.queue.clone()),
    };
    let mut waiter = broker.wait_for(context.namespace, vec![wanted]);
    let mut turns = 0;
    while received.deliveries.is_empty()
        && (request.receive_attempt_id.is_empty() || turns < VAIN_TURNS_MAX)
    {
        let _turn = tokio::select! {
            biased;
            () = stopping.refuses() => break,
            () = sleep_until(until) => break,
            turn = waiter.turn() => turn?,
        };
        turns += 1;
        received = receive().await?;
    }
    Ok(received)
}

/// The names of the attributes that a receiver wants.
struct Asked<'a> {
    system: Vec<&'a str>,
    own: Vec<&'a str>,
}

impl<'a> Asked<'a> {
    fn read(params: Params<'a>) -> Result<Self> {
        let mut system = params.texts("AttributeNames", "AttributeName")?;
        system.extend(params.texts("MessageSystemAttributeNames", "MessageSystemAttributeName")?);
        Ok(Self {
            system,
            own: params.texts("MessageAttributeNames", "MessageAttributeName")?,
        })
    }

    fn has_system(&self, name: &str) -> bool {
        self.system
            .iter()
            .any(|asked| *asked == name || matches!(*asked, "All" | ".*" | "*"))
    }

    fn has(&self, name: &str) -> bool {
        let covers = |asked: &&str| match asked.strip_suffix(".*") {
            Some(prefix) => name.starts_with(prefix),
            None => *asked == name || matches!(*asked, "All" | "*"),
        };
        name == Content::BODY_ENCODING || self.own.iter().any(covers)
    }
}

/// One that the message does not have is empty.
fn system_attributes(
    context: &Context<'_>,
    queue: &Queue,
    delivery: &v1::Delivery,
    message: &v1::Message,
    Content { stored, .. }: &Content,
    id: &str,
) -> [(&'static str, String); 9] {
    let or = |text: &str, other: &str| if text.is_empty() { other } else { text }.to_owned();
    let sent = milliseconds(delivery.published_at);
    let receives = receive_count(delivery);
    // The cluster does not keep the time of the first receive.
    let first_receive = match receives {
        1 => sent.max(milliseconds(Some(SystemTime::now().into()))),
        _ => sent,
    };
    let source = delivery
        .deaths
        .iter()
        .find(|death| death.is_last && death.queue != queue.store());
    let deduplication_id = message
        .properties
        .as_ref()
        .map_or("", |properties| &properties.deduplication_id);
    // Scripts send a dead letter back with this id, and its first queue may still remember the sender's. Amazon replaces it, too.
    let deduplication_id = match !deduplication_id.is_empty() && has_moved(delivery, queue) {
        true => id.to_owned(),
        false => or(&stored.deduplication_id, deduplication_id),
    };
    [
        ("SenderId", or(&stored.sender, ACCOUNT)),
        ("SentTimestamp", sent.to_string()),
        ("ApproximateReceiveCount", receives.to_string()),
        (
            "ApproximateFirstReceiveTimestamp",
            first_receive.to_string(),
        ),
        ("MessageGroupId", group_id_of(message).to_owned()),
        ("MessageDeduplicationId", deduplication_id),
        (
            "SequenceNumber",
            if queue.is_fifo() {
                sequence_number(delivery.message_id)
            } else {
                String::new()
            },
        ),
        ("AWSTraceHeader", stored.trace_header.clone()),
        (
            "DeadLetterQueueSourceArn",
            source
                .map(|death| context.arn("sqs", &death.queue))
                .unwrap_or_default(),
        ),
    ]
}

pub(super) fn milliseconds(time: Option<Timestamp>) -> u64 {
    time.map_or(0, |time| {
        time.seconds as u64 * 1_000 + time.nanos as u64 / 1_000_000
    })
}
