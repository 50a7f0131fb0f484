//! Stores the messages of a publish that were accepted.

use alloc::vec::Vec;

use super::judge::{Judged, Verdict};
use super::router::Queues;
use crate::command::{MessageAt, Publish, PublishRun};
use crate::context::ApplyContext;
use crate::data::exchange::MessageHeaders;
use crate::data::id::{
    BodyRef, DeduplicationHash, KeyHash, MessageId, Position, QueueId, UserId, saturating_u32,
};
use crate::data::outcome::{AcceptedRange, RefusedItem};
use crate::data::row::{Run, UntilDoneId, WindowId, share};
use crate::data::status::Exit;
use crate::data::version::{LASTING_NAMES, TIMES_AND_LIMITS, UNROUTABLE_BY_EXCHANGE};
use crate::queue::delay::{Readiness, delayed_until};
use crate::queue::{Arrival, Queue};
use crate::state::State;
use crate::state::producer::window;

/// Consecutive messages of a `PublishRun` that are stored together.
#[derive(Clone, Copy)]
struct Piece<'a> {
    run: &'a PublishRun,
    row: Run,
    readiness: Readiness,
    /// One key per message, or empty.
    keys: &'a [Option<KeyHash>],
    /// One deduplication id per message, or empty.
    ids: &'a [Option<DeduplicationHash>],
    /// One digest per message with a deduplication id, or empty.
    contents: &'a [Option<u64>],
    publisher: UserId,
}

impl State {
    pub(crate) fn store(
        &mut self,
        at: Position,
        command: &Publish,
        judged: Judged,
        headers: &dyn MessageHeaders,
    ) -> (Vec<AcceptedRange>, Vec<RefusedItem>) {
        let mut accepted: Vec<AcceptedRange> = Vec::new();
        let mut refused = Vec::new();
        for verdict in judged.verdicts {
            let range = match verdict {
                Verdict::New {
                    run,
                    first_item,
                    count,
                    queues,
                } => {
                    let id = self.take_ids(count);
                    self.note_stored(command, first_item, count, id);
                    let body = BodyRef {
                        position: at,
                        item: first_item,
                    };
                    if let Some(run) = command.runs.get(run) {
                        let piece = self.piece(command, run, body, count, id);
                        self.put(&queues, piece, headers);
                        if queues == Queues::None {
                            self.count_unroutable(&command.namespace, &run.exchange, count);
                        }
                    }
                    AcceptedRange {
                        first_item,
                        count,
                        first_message_id: id,
                        queues: saturating_u32(queues.len() as u64),
                        duplicate: false,
                    }
                }
                Verdict::Duplicate { item, id } => duplicate(item, id),
                Verdict::Deduplicated { item, id } => {
                    self.note_stored(command, item, 1, id);
                    duplicate(item, id)
                }
                Verdict::Refused(item) => {
                    refused.push(item);
                    continue;
                }
            };
            add_accepted(&mut accepted, range);
        }
        if !judged.skipped.is_empty() {
            refused.extend(judged.skipped);
            refused.sort_by_key(|refused| refused.item);
        }
        for (run, item, queues) in &judged.left_out {
            let (position, item) = (at, *item);
            self.count_deduplicated(queues, command, *run, BodyRef { position, item }, headers);
        }
        if let (Some(claim), false) = (&command.producer, accepted.is_empty()) {
            let window = window(self.working_producers());
            if let Some(producer) = self.producers.get_mut(&claim.id) {
                producer.trim(window);
            }
            self.use_producer(claim.id);
        }
        (accepted, refused)
    }

    /// Stores a publish in the place of the message `old`, whose status continues with the first new message.
    pub(super) fn store_in_place_of(
        &mut self,
        old: MessageAt,
        at: Position,
        command: &Publish,
        judged: Judged,
        headers: &dyn MessageHeaders,
    ) -> (Vec<AcceptedRange>, Vec<RefusedItem>) {
        let (heir, new_id) = (self.heir_among(judged.first_queues()), self.next_message_id);
        let status = self.status_for_heir(old.queue, old.offset, heir);
        let exit = heir.map_or(Exit::Deleted, |to| Exit::Moved { to, death: None });
        let place = self.delete_taken(old, exit);
        let stored = self.store(at, command, judged, headers);
        self.fill_place(place);
        if let Some((to, mut status)) = heir.zip(status)
            && let Some(queue) = self.queues.get(&to.queue)
        {
            status.message_id = new_id;
            let status = status.with_details(|details| {
                (details.progress, details.is_out_of_order) = (None, false);
            });
            queue.put_status(to.offset, status, &mut self.context);
        }
        stored
    }

    pub(crate) fn take_ids(&mut self, count: u32) -> MessageId {
        let id = self.next_message_id;
        match id.0.checked_add(u64::from(count)) {
            Some(next) => self.next_message_id = MessageId(next),
            None => self.context.halt("message ids are used up"),
        }
        id
    }

    fn note_stored(&mut self, command: &Publish, first_item: u32, count: u32, id: MessageId) {
        let Some(claim) = &command.producer else {
            return;
        };
        let first = first_item as usize;
        let digests = claim
            .digests
            .get(first..first.saturating_add(count as usize));
        let keeps_landmarks = self.has(LASTING_NAMES);
        if let (Some(digests), Some(producer)) = (digests, self.producers.get_mut(&claim.id)) {
            if keeps_landmarks && producer.row.name.is_some() {
                producer.set_landmarks(digests);
            }
            producer.store(digests, id);
        }
    }

    fn piece<'a>(
        &self,
        command: &'a Publish,
        run: &'a PublishRun,
        body: BodyRef,
        count: u32,
        id: MessageId,
    ) -> Piece<'a> {
        let row = Run {
            count,
            first_message_id: id,
            body,
            published_at: self.context.wall_now,
            bytes: share(run.bytes, count, run.count),
            shared: false,
        };
        let items = body.item as usize..body.item as usize + count as usize;
        let keys = self.keys_of(command).get(items.clone());
        let ids = self.deduplication_ids_of(command).get(items);
        Piece {
            run,
            row,
            readiness: Readiness::of(&run.timing, command.takes.is_some(), row.published_at),
            keys: keys.unwrap_or_default(),
            ids: ids.unwrap_or_default(),
            contents: &[],
            publisher: command.publisher,
        }
    }

    fn put(&mut self, queues: &Queues, piece: Piece<'_>, headers: &dyn MessageHeaders) {
        let contents = &self.contents(queues.ids(), piece.row.body, piece.ids, headers);
        let mut piece = Piece { contents, ..piece };
        piece.row.shared = queues.len() > 1;
        for queue in queues.ids() {
            self.put_in(*queue, &piece);
        }
    }

    /// Counts a message as deduplicated in `queues`, which skip it because they already know its deduplication id.
    fn count_deduplicated(
        &mut self,
        queues: &Queues,
        command: &Publish,
        run: usize,
        body: BodyRef,
        headers: &dyn MessageHeaders,
    ) {
        let run = command.runs.get(run);
        let hash = command.deduplication_ids.get(body.item as usize);
        let contents = self.contents(queues.ids(), body, hash.copied().as_slice(), headers);
        let content = contents.first().copied().flatten();
        for id in queues.ids() {
            if let Some((queue, context)) = self.change(*id) {
                queue.counters.deduplicated = queue.counters.deduplicated.saturating_add(1);
                if let Some(Some(hash)) = hash {
                    queue.add_publisher(*hash, content, command.publisher, context);
                }
                if run.is_some_and(|run| run.exchange.is_empty()) {
                    queue.note_use(context);
                }
            }
        }
    }

    /// Counts accepted messages that reached no queue, both cluster-wide and for the exchange that they were published to.
    fn count_unroutable(&mut self, namespace: &str, exchange: &str, count: u32) {
        let count = u64::from(count);
        self.unroutable = self.unroutable.saturating_add(count);
        let namespace = self.namespaces.get(namespace);
        let id = namespace.and_then(|namespace| namespace.exchanges.get(exchange).copied());
        if self.has(UNROUTABLE_BY_EXCHANGE)
            && let Some(exchange) = id.and_then(|id| self.exchanges.get_mut(&id))
        {
            exchange.row.unroutable = exchange.row.unroutable.saturating_add(count);
        }
    }

    fn put_in(&mut self, queue: QueueId, piece: &Piece<'_>) {
        let Piece { run, row, keys, .. } = *piece;
        let Some((queue, context)) = self.change(queue) else {
            return self.context.halt("a message was routed to no queue");
        };
        let counters = &mut queue.counters;
        counters.published = counters.published.saturating_add(u64::from(row.count));
        counters.published_bytes = counters.published_bytes.saturating_add(row.bytes);
        let mut arrival = Arrival {
            priority: run.priority,
            body_bytes: run.options.body_bytes,
            ready_at: None,
            expires_at: None,
            keys,
        };
        if context.has(TIMES_AND_LIMITS) {
            let now = context.wall_now;
            arrival.ready_at = match &run.options.routing {
                Some(extra) if queue.is_delay_queue() => delayed_until(extra.delay_ms, now),
                _ => {
                    let ready_at = queue.ready_at(piece.readiness);
                    if let (Some(_), Readiness::ByQueue(_)) = (ready_at, piece.readiness) {
                        queue.note_delayed(context.messages[queue.source].next_offset, keys);
                    }
                    ready_at
                }
            };
            let from = arrival.ready_at.unwrap_or(now);
            arrival.expires_at = queue.expires_at(run.timing.ttl_ms, from);
        }
        queue.remember_ids(piece, context);
        if queue.settings.keep_results_ms.is_some() {
            queue.open_statuses(&row, piece.ids, piece.contents, piece.publisher, context);
        }
        queue.append(row, &arrival, context);
        if run.exchange.is_empty() {
            queue.note_use(context);
        }
    }
}

impl Queue {
    /// Remembers the deduplication ids of messages that are about to be appended.
    fn remember_ids(&self, piece: &Piece<'_>, context: &mut ApplyContext) {
        for (hash, k) in piece.ids.iter().zip(0..) {
            let Some(hash) = *hash else {
                continue;
            };
            let message_id = piece.row.id_at(k);
            let ids = &mut context.deduplication;
            match self.settings.window_ms() {
                Some(window_ms) => {
                    let id = WindowId {
                        hash,
                        message_id,
                        until: context.lease_now.plus_ms(window_ms),
                    };
                    ids.add_for_window(self.id, &self.namespace, id);
                }
                None => {
                    let id = UntilDoneId {
                        hash,
                        message_id,
                        offset: context.messages[self.source].next_offset.plus(k),
                    };
                    ids.add_until_done(self.id, &self.namespace, id);
                }
            }
        }
    }
}

fn duplicate(item: u32, id: MessageId) -> AcceptedRange {
    AcceptedRange {
        first_item: item,
        count: 1,
        first_message_id: id,
        queues: 0,
        duplicate: true,
    }
}

/// Appends `next` to `accepted`, merging it into the last range if both are contiguous and have the same result.
fn add_accepted(accepted: &mut Vec<AcceptedRange>, next: AcceptedRange) {
    if let Some(last) = accepted.last_mut() {
        let unknown = MessageId(0);
        let follows = last.first_message_id.0.checked_add(u64::from(last.count));
        let id_follows = match (last.first_message_id, next.first_message_id) {
            (last, next) if last == unknown || next == unknown => last == next,
            (_, next) => follows == Some(next.0),
        };
        if id_follows
            && last.first_item.checked_add(last.count) == Some(next.first_item)
            && (last.queues, last.duplicate) == (next.queues, next.duplicate)
        {
            last.count = last.count.saturating_add(next.count);
            return;
        }
    }
    accepted.push(next);
}
