//! What happened to one message, as far as this node's ring of events knows.
//!
//! A settlement is in the ring by queue and offset, without ids. So the ring is read twice: once for the locations that the message had,
//! and once for all events at these locations. Others have their turn after each block. In a group of a stream, a message and its
//! correction take turns at one location.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::SocketAddr;
use std::sync::Arc;

use ticketrail_core::{
    DeathReason, FailureKind, MessageId, Offset, QueueId, Right, State, WallTime,
};
use ticketrail_proto::error::Problem;
use tokio::task::{consume_budget, yield_now};
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::hub::event_ring::{Block, Event, EventKind};
use crate::input::limits::LISTED_EVENTS_MAX;
use crate::input::names::{Namespace, QueueName};
use crate::log::visibility::Visibility;

/// The past of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageEvents {
    /// The latest events, oldest first.
    pub events: Vec<MessageEvent>,
    /// The number of older events.
    pub omitted: u64,
    /// This node knows all events from this time on.
    pub known_since: WallTime,
}

/// Something that happened to a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MessageEvent {
    /// When it happened.
    pub time: WallTime,
    /// The queue that contained the message.
    pub queue: QueueName,
    /// Its offset there.
    pub offset: Offset,
    /// What happened.
    pub kind: MessageEventKind,
}

/// [`ticketrail_core::Happened`], with texts. The name of a target queue is empty if that was deleted since, or is hidden.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MessageEventKind {
    /// A consumer got it.
    Delivered {
        /// The number of its deliveries, this one included.
        delivery_count: u32,
        /// The consumer's name; may be empty.
        consumer_name: String,
        /// The consumer's address.
        client: Option<SocketAddr>,
    },
    /// The consumer acknowledged it.
    Acknowledged,
    /// The delivery failed, with the consumer's reason.
    Failed(FailureKind, String),
    /// It went back, and the delivery does not count.
    Released,
    /// The queue gave it up and kept it.
    Parked(DeathReason),
    /// It moved to this queue as a dead letter.
    DeadLettered(DeathReason, String),
    /// The queue gave it up and deleted it.
    Dropped(DeathReason),
    /// An operator moved it to this queue.
    Moved(QueueName),
    /// An operator deleted it.
    Deleted,
    /// An operator replaced it with this message. The text is the SHA-256 of its own body.
    Replaced(MessageId, String),
}

/// Where the copies of a message are, or were.
#[derive(Default)]
struct Locations {
    all: BTreeSet<(QueueId, Offset)>,
    /// The names of their queues.
    names: BTreeMap<QueueId, String>,
    /// The lowest and the highest of their offsets. Most events are ruled out by these.
    offsets: Option<(Offset, Offset)>,
}

impl AuthorizedBroker {
    /// The events of all copies of a message, in the queues of a namespace that still exist and that the caller may watch.
    /// The reason of a failure may quote the message, and a hash may betray a short body, so both need `peek`.
    ///
    /// # Errors
    /// No such namespace; no leader in time.
    pub async fn message_events(
        &self,
        Namespace(namespace): Namespace<'_>,
        message: MessageId,
        deadline: Instant,
    ) -> Result<MessageEvents, Problem> {
        if message == MessageId(0) {
            let must = "the id of a message; ids begin at 1";
            return Err(Problem::invalid_field("message_id", must));
        }
        let seen = |_: &State, visibility: &Visibility| visibility.clone();
        let visibility = self.read_namespace(namespace, deadline, seen).await?;
        let remembered = self.log().hub.events().remembered();
        let locations = self
            .locations(&visibility, &remembered.blocks, namespace, message)
            .await;
        let (mut last, mut omitted) = (VecDeque::new(), 0);
        // The locations at which another message was seen last.
        let mut taken = BTreeSet::new();
        let blocks = remembered.blocks.iter();
        for block in blocks.take_while(|_| !locations.all.is_empty()) {
            for event in block.events() {
                for location in locations.of(event) {
                    let is_its = event.offset_of(message) == Some(location.1);
                    if let EventKind::Replaced(..) = event.what {
                        let is_deletion = |(_, event, at): &&mut (_, &Event, _)| {
                            is_its && *at == location && event.what == EventKind::Deleted
                        };
                        if let Some(deletion) = last.iter_mut().rfind(is_deletion) {
                            *deletion = (block, event, location);
                        }
                        continue;
                    }
                    if is_its {
                        taken.remove(&location);
                    } else if event.has_ids() {
                        taken.insert(location);
                    }
                    if !taken.contains(&location) {
                        last.push_back((block, event, location));
                    }
                    if last.len() > LISTED_EVENTS_MAX {
                        last.pop_front();
                        omitted += 1;
                    }
                }
            }
            yield_now().await;
        }
        let events = last.into_iter().map(|(block, event, (queue, offset))| {
            let queue = locations.names.get(&queue).cloned().unwrap_or_default();
            let mut kind = self.event_kind(&visibility, block, event.what);
            if let MessageEventKind::Failed(_, text) | MessageEventKind::Replaced(_, text) =
                &mut kind
                && !visibility.may(Right::Peek, namespace, &queue)
            {
                text.clear();
            }
            MessageEvent {
                time: block.time_of(event),
                queue: QueueName(queue),
                offset,
                kind,
            }
        });
        let events = events.collect();
        let now = || WallTime(self.broker().wall_now_ms());
        Ok(MessageEvents {
            events,
            omitted,
            known_since: remembered.known_since.unwrap_or_else(now),
        })
    }

    async fn locations(
        &self,
        visibility: &Visibility,
        blocks: &[Arc<Block>],
        namespace: &str,
        message: MessageId,
    ) -> Locations {
        let mut locations = Locations::default();
        for block in blocks {
            for event in block.events() {
                let Some(offset) = event.offset_of(message) else {
                    continue;
                };
                let name = |state: &State| {
                    let view = state.queue_by_id(event.queue)?;
                    (view.namespace == namespace && visibility.sees(namespace, view.name))
                        .then(|| view.name.to_owned())
                };
                if let Some(name) = self.replica().with_state(name) {
                    locations.add(event.queue, name, offset);
                }
                // A message may have a copy in each of thousands of queues.
                consume_budget().await;
            }
            yield_now().await;
        }
        locations
    }

    fn event_kind(
        &self,
        visibility: &Visibility,
        block: &Block,
        what: EventKind,
    ) -> MessageEventKind {
        let name = |queue| {
            let name = |state: &State| {
                let view = state.queue_by_id(queue)?;
                visibility
                    .sees(view.namespace, view.name)
                    .then(|| view.name.to_owned())
            };
            self.replica().with_state(name).unwrap_or_default()
        };
        let note = |id| block.note(id).unwrap_or_default();
        match what {
            EventKind::Delivered(delivery_count, id) => MessageEventKind::Delivered {
                delivery_count,
                consumer_name: note(id).0.to_owned(),
                client: note(id).1,
            },
            EventKind::Acknowledged => MessageEventKind::Acknowledged,
            EventKind::Failed(kind, id) => MessageEventKind::Failed(kind, note(id).0.to_owned()),
            EventKind::Released => MessageEventKind::Released,
            EventKind::Parked(reason) => MessageEventKind::Parked(reason),
            EventKind::DeadLettered(reason, to) => MessageEventKind::DeadLettered(reason, name(to)),
            EventKind::Dropped(reason) => MessageEventKind::Dropped(reason),
            EventKind::Moved(to) => MessageEventKind::Moved(QueueName(name(to))),
            EventKind::Deleted => MessageEventKind::Deleted,
            EventKind::Replaced(by, id) => MessageEventKind::Replaced(by, note(id).0.to_owned()),
        }
    }
}

impl Locations {
    fn add(&mut self, queue: QueueId, name: String, offset: Offset) {
        self.all.insert((queue, offset));
        self.names.insert(queue, name);
        let (lowest, highest) = self.offsets.unwrap_or((offset, offset));
        self.offsets = Some((lowest.min(offset), highest.max(offset)));
    }

    /// The locations that an event is about.
    fn of(&self, event: &Event) -> impl Iterator<Item = (QueueId, Offset)> {
        let (first, end) = (
            event.first_offset,
            event.first_offset.plus(event.count.into()),
        );
        let offsets = self.offsets;
        let is_near = offsets.is_some_and(|(lowest, highest)| first <= highest && lowest < end);
        let found = is_near.then(|| self.all.range((event.queue, first)..(event.queue, end)));
        found.into_iter().flatten().copied()
    }
}
