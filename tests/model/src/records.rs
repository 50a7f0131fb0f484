//! Status records: what a work queue remembers about each of its offsets, and for how long.

use ticketrail_core::limits::{self, DELETED_PER_COMMAND_MAX};
use ticketrail_core::version::OWN_DUPLICATES;
use ticketrail_core::{
    BodyRef, DeathReason, DeduplicationHash, Departure, Exit, Failures, MessageHeaders, MessageId,
    MovedTo, Offset, Outcome, Output, Progress, QueueId, UserId, WallTime,
};

use super::headers::DrawnHeaders;
use super::state::{Message, Model, Queue};

/// What a work queue remembers about the message at one offset.
#[derive(Clone, Debug, Default)]
pub struct Record {
    /// The message's id.
    pub id: MessageId,
    /// Who published it, and then who published duplicates of it.
    pub publishers: Vec<UserId>,
    /// The deduplication id with which it was published.
    pub deduplication_id: Option<DeduplicationHash>,
    /// The digest of its content, from version 5 on.
    pub content: Option<u64>,
    /// The retention that it brought from another queue.
    pub keep_ms: u64,
    /// The last progress.
    pub progress: Option<Progress>,
    /// It is leased, and somebody has cancelled it.
    pub is_cancelled: bool,
    /// The traceback of its last failure.
    pub traceback: Option<Output>,
    /// How it left.
    pub departure: Option<Departure>,
    /// Its failures, if it left dead.
    pub failures: Option<Failures>,
}

impl Record {
    fn new(id: MessageId, publisher: UserId) -> Self {
        Self {
            id,
            publishers: vec![publisher],
            ..Self::default()
        }
    }
}

impl Queue {
    pub(super) fn is_work_queue(&self) -> bool {
        self.stream.is_none() && self.group.is_none()
    }

    /// How long the record at an offset is kept once its message has left.
    pub(super) fn retention_ms(&self, offset: Offset) -> u64 {
        let own = self.records.get(&offset).map_or(0, |record| record.keep_ms);
        own.max(self.settings.keep_results_ms.unwrap_or(0))
    }

    /// The record of a message that is here. It gets one if it has none.
    pub(super) fn record_mut(&mut self, offset: Offset) -> &mut Record {
        let new = Record::new(self.message_mut(offset).id, UserId::NOBODY);
        self.records.entry(offset).or_insert(new)
    }

    /// Its results and tracebacks.
    pub(super) fn outputs(&self) -> impl Iterator<Item = Output> {
        self.records.values().flat_map(|record| {
            let result = match record.departure.map(|departure| departure.exit) {
                Some(Exit::Acknowledged(result)) => result,
                _ => None,
            };
            result.into_iter().chain(record.traceback)
        })
    }

    pub(super) fn output_bytes(&self) -> u64 {
        self.outputs().map(|it| u64::from(it.bytes.get())).sum()
    }

    /// The offset of the newest record of the newest message with a deduplication id.
    pub(super) fn newest_with(&self, hash: DeduplicationHash) -> Option<Offset> {
        let records = self.records.iter();
        let with_it = records.filter(|(_, record)| record.deduplication_id == Some(hash));
        let (_, offset) = with_it.map(|(at, record)| (record.id, *at)).max()?;
        Some(offset)
    }
}

impl Model {
    /// A publish has just stored a message at this offset.
    pub(super) fn record_publish(
        &mut self,
        id: QueueId,
        offset: Offset,
        publisher: UserId,
        deduplication_id: Option<DeduplicationHash>,
    ) {
        let has_contents = self.version >= OWN_DUPLICATES;
        let queue = self.queue_mut(id);
        if queue.settings.keep_results_ms.is_some() {
            let content = content_of(queue.message_mut(offset).body);
            let record = queue.record_mut(offset);
            record.content = has_contents.then_some(content);
            (record.publishers, record.deduplication_id) = (vec![publisher], deduplication_id);
        }
    }

    /// A queue has left out a message for its deduplication id.
    pub(super) fn record_duplicate(
        &mut self,
        id: QueueId,
        hash: DeduplicationHash,
        user: UserId,
        body: BodyRef,
    ) {
        let takes_any = self.version < OWN_DUPLICATES;
        let queue = self.queue_mut(id);
        let keeps_results = queue.settings.keep_results_ms.is_some();
        let newest = queue.newest_with(hash).filter(|_| keeps_results);
        if let Some(record) = newest.and_then(|at| queue.records.get_mut(&at))
            && !record.publishers.contains(&user)
            && record.publishers.len() <= limits::OTHER_PUBLISHERS_MAX
        {
            if !takes_any && record.content != Some(content_of(body)) {
                return self.reached("second publisher with other content");
            }
            record.publishers.push(user);
            self.reached("second publisher recorded");
        }
    }

    /// The messages at these offsets are about to leave their queue.
    pub(super) fn record_exits(&mut self, id: QueueId, offsets: &[Offset], exit: Exit) {
        for offset in offsets {
            let message = self.queue_mut(id).message_mut(*offset).clone();
            self.record_exit(id, &message, exit);
        }
    }

    fn record_exit(&mut self, id: QueueId, message: &Message, exit: Exit) {
        let at = self.wall_now;
        let queue = self.queue_mut(id);
        let retention_ms = queue.retention_ms(message.offset);
        if retention_ms == 0 {
            queue.records.remove(&message.offset);
            return;
        }
        let record = queue.records.entry(message.offset);
        let record = record.or_insert_with(|| Record::new(message.id, UserId::NOBODY));
        let until = at.plus_ms(retention_ms);
        record.departure = Some(Departure { at, until, exit });
        (record.progress, record.is_cancelled) = (None, false);
        record.failures = exit.death().and(message.failures.clone());
    }

    /// A message was taken out of its queue, and is about to arrive in `targets`, as a dead letter if there is a `death`.
    pub(super) fn record_move(
        &mut self,
        id: QueueId,
        message: &Message,
        targets: &[QueueId],
        death: Option<DeathReason>,
    ) {
        let continued = self.hand_over_record(id, message, targets, death);
        let mut continued = continued.map(|(_, record)| record);
        for target in targets {
            let queue = self.queue_mut(*target);
            if !queue.is_work_queue() {
                continue;
            }
            let keeps_results = queue.settings.keep_results_ms;
            let new = keeps_results.map(|_| Record::new(message.id, UserId::NOBODY));
            if let Some(record) = continued.take().or(new) {
                queue.records.insert(queue.end(), record);
            }
        }
    }

    /// Records that a message leaves for `targets`. Returns the record with which the first work queue among them continues, and its place.
    pub(super) fn hand_over_record(
        &mut self,
        id: QueueId,
        message: &Message,
        targets: &[QueueId],
        death: Option<DeathReason>,
    ) -> Option<(MovedTo, Record)> {
        let mut queues = targets.iter().map(|target| &self.queues[target]);
        let heir = queues.find(|queue| queue.is_work_queue());
        let heir = heir.map(|queue| MovedTo {
            queue: queue.id,
            offset: queue.end(),
        });
        let elsewhere = targets.first().map(|&queue| MovedTo {
            queue,
            offset: Offset(0),
        });
        let queue = self.queue_mut(id);
        let keep_ms = queue.retention_ms(message.offset);
        let old = queue.records.get(&message.offset).cloned();
        let new = (keep_ms > 0).then(|| Record::new(message.id, UserId::NOBODY));
        let continued = heir.zip(old.or(new).map(|record| Record { keep_ms, ..record }));
        if let Some(record) = heir.and(queue.records.get_mut(&message.offset))
            && record.traceback.take().is_some()
        {
            self.reached("traceback moved with its message");
        }
        let moved = heir.or(elsewhere).map(|to| Exit::Moved { to, death });
        self.record_exit(id, message, moved.unwrap_or(Exit::Deleted));
        continued
    }

    /// A correction has just been stored at the place where the record of the old message continues.
    pub(super) fn record_correction(&mut self, (place, old): (MovedTo, Record)) {
        self.reached("status continued by a correction");
        let record = self.queue_mut(place.queue).record_mut(place.offset);
        *record = Record {
            id: record.id,
            progress: None,
            ..old
        };
    }

    /// Forgets the records whose time has come, as many as one entry may.
    pub(super) fn forget_records(&mut self) {
        let now = self.wall_now;
        let mut over: Vec<_> = self.record_ends().filter(|end| end.0 <= now).collect();
        over.sort_unstable();
        if over.len() > limits::FORGOTTEN_STATUSES_PER_ENTRY_MAX {
            self.reached("more records were due than one entry may forget");
        }
        over.truncate(limits::FORGOTTEN_STATUSES_PER_ENTRY_MAX);
        for (_, id, offset) in over {
            self.reached("record forgotten");
            self.queue_mut(id).records.remove(&offset);
        }
    }

    /// When an entry is due to forget a record.
    pub(super) fn next_record_end(&self) -> Option<WallTime> {
        let (until, ..) = self.record_ends().min()?;
        let tick = until.0.checked_next_multiple_of(limits::STATUS_TICK_MS);
        Some(match tick {
            Some(tick) if until > self.wall_now => WallTime(tick),
            _ => until,
        })
    }

    fn record_ends(&self) -> impl Iterator<Item = (WallTime, QueueId, Offset)> {
        self.queues.values().flat_map(|queue| {
            let records = queue.records.iter();
            records.filter_map(|(at, record)| Some((record.departure?.until, queue.id, *at)))
        })
    }

    /// Removes a part of a queue's records, if these are too many to go with it.
    pub(super) fn delete_some_records(&mut self, id: QueueId) -> Option<Outcome> {
        let records = &mut self.queue_mut(id).records;
        let rest = *records.keys().nth(DELETED_PER_COMMAND_MAX)?;
        *records = records.split_off(&rest);
        self.reached("records deleted in parts");
        let (messages, bindings) = (0, 0);
        Some(Outcome::PartlyDeleted { messages, bindings })
    }
}

fn content_of(body: BodyRef) -> u64 {
    DrawnHeaders.content(body.position.place, body.item)
}
