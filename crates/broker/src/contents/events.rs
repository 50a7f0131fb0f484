//! What happened to one message, as far as this node's ring of events knows.
//!
//! The ring records a settlement by queue and offset, without message ids. So it is read twice: first for the locations of the message,
//! then for all events at those locations. The task yields after each block.
//! In a consumer group, a corrected message reuses the location of the original.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use ticketrail_core::{MessageId, Offset, QueueId, Right, State, WallTime};
use ticketrail_proto::error::Problem;
use ticketrail_proto::{public, v1};
use tokio::task::{consume_budget, yield_now};
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::hub::event_ring::{Block, Event, EventKind};
use crate::input::limits::LISTED_EVENTS_MAX;
use crate::input::names::{Namespace, QueueName};
use crate::log::visibility::Visibility;

/// Where the copies of a message are, or were.
#[derive(Default)]
struct Locations {
    all: BTreeSet<(QueueId, Offset)>,
    /// The names of the queues that hold or held a copy.
    names: BTreeMap<QueueId, String>,
    /// The (lowest, highest) offset of any copy, used to rule out most events quickly.
    offsets: Option<(Offset, Offset)>,
}

impl AuthorizedBroker {
    /// Lists the events of all copies of a message, in the namespace's existing queues that the caller may watch.
    /// Failure reasons and body hashes need the `peek` right: a reason may quote the message, and a hash may reveal a short body.
    ///
    /// # Errors
    /// No such namespace; no leader in time.
    pub async fn message_events(
        &self,
        Namespace(namespace): Namespace<'_>,
        message: MessageId,
        deadline: Instant,
    ) -> Result<v1::ListMessageEventsResponse, Problem> {
        if message == MessageId(0) {
            let must = "the id of a message; ids begin at 1";
            return Err(Problem::invalid_field("message_id", must));
        }
        let seen = |_: &State, visibility: &Visibility| visibility.clone();
        let visibility = self.read_namespace(namespace, deadline, seen).await?;
        let remembered = self.log().hub.events.remembered();
        let locations = self
            .locations(&visibility, &remembered.blocks, namespace, message)
            .await;
        let (mut last, mut omitted) = (VecDeque::new(), 0);
        // Locations that a different message currently occupies. Their events are skipped.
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
            let mut shown = self.describe_event(&visibility, block, event.what);
            if !visibility.may(Right::Peek, namespace, &queue) {
                shown.failure_reason.clear();
                shown.old_body_sha256.clear();
            }
            (shown.queue, shown.group) = QueueName(queue).into_fields();
            shown.time = Some(public::timestamp(block.time_of(event)));
            shown.offset = offset.0;
            shown
        });
        let events = events.collect();
        let now = || WallTime(self.broker().wall_now_ms());
        Ok(v1::ListMessageEventsResponse {
            events,
            omitted,
            known_since: Some(public::timestamp(
                remembered.known_since.unwrap_or_else(now),
            )),
            node_id: self.log().node().0,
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
                // Let other tasks run: a message may have copies in thousands of queues.
                consume_budget().await;
            }
            yield_now().await;
        }
        locations
    }

    /// The fields of an event that depend on its kind. A target queue that is deleted or hidden has an empty name.
    fn describe_event(
        &self,
        visibility: &Visibility,
        block: &Block,
        what: EventKind,
    ) -> v1::MessageEvent {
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
        let mut event = v1::MessageEvent::default();
        let kind = match what {
            EventKind::Delivered(delivery_count, id) => {
                let (consumer_name, client) = note(id);
                event.delivery_count = delivery_count;
                event.consumer_name = consumer_name.to_owned();
                event.client = client.map(|client| client.to_string()).unwrap_or_default();
                v1::MessageEventKind::Delivered
            }
            EventKind::Acknowledged => v1::MessageEventKind::Acknowledged,
            EventKind::Failed(kind, id) => {
                event.set_failure_kind(public::failure_kind(kind));
                event.failure_reason = note(id).0.to_owned();
                v1::MessageEventKind::Failed
            }
            EventKind::Released => v1::MessageEventKind::Released,
            EventKind::Parked(reason) => {
                event.set_death_reason(public::death_reason(reason));
                v1::MessageEventKind::Parked
            }
            EventKind::DeadLettered(reason, to) => {
                event.set_death_reason(public::death_reason(reason));
                event.to_queue = name(to);
                v1::MessageEventKind::DeadLettered
            }
            EventKind::Dropped(reason) => {
                event.set_death_reason(public::death_reason(reason));
                v1::MessageEventKind::Dropped
            }
            EventKind::Moved(to) => {
                // If the target is a consumer group, report only the name of its stream.
                (event.to_queue, _) = QueueName(name(to)).into_fields();
                v1::MessageEventKind::Moved
            }
            EventKind::Deleted => v1::MessageEventKind::Deleted,
            EventKind::Replaced(by, id) => {
                (event.replaced_by, event.old_body_sha256) = (by.0, note(id).0.to_owned());
                v1::MessageEventKind::Deleted
            }
        };
        event.set_kind(kind);
        event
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
