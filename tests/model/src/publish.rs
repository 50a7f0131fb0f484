//! Publishing: one message after the other, on trial; then all of it is kept, or none.

mod judge;

use std::collections::BTreeMap;

use ticketrail_core::command::{Publish, PublishRun, RunOptions, Taken, Timing};
use ticketrail_core::outcome::{AcceptedRange, Outcome, RefusedItem, Rejection};
use ticketrail_core::{
    BodyRef, DeduplicationHash, Happened, History, KeyHash, MessageId, Offset, Position, QueueId,
    UserId, WallTime, limits,
};

use super::capacity::Load;
use super::copies::Copies;
use super::producers::check_digests;
use super::quotas::Room;
use super::requests::check_request;
use super::state::{Message, Model, Phase, Producer};
use super::{Answer, normal::invalid};

/// What becomes of one message of a publish.
enum Verdict {
    /// It is put in these queues, or in none.
    Accepted(MessageId, Vec<QueueId>),
    /// Its producer has sent it before.
    Duplicate(MessageId),
    /// All its queues remember its deduplication id.
    Deduplicated(MessageId),
    Refused(Rejection),
}

/// A publish on trial: what is kept only if it is kept at all.
struct Trial {
    producer: Option<Producer>,
    last_message: u64,
    copies: Copies,
    /// To so many queues the messages that are judged one by one may still be routed.
    routes_left: usize,
    /// What is accepted already and comes to each queue.
    coming: BTreeMap<QueueId, Load>,
    /// The deduplication ids of that.
    ids: BTreeMap<(QueueId, DeduplicationHash), MessageId>,
    /// Accepted messages, by their place in the publish, and the queues that remember their ids.
    left_out: Vec<(usize, QueueId)>,
    /// The message that an operator replaces, and its queue.
    replaced: Option<(QueueId, Message)>,
    room: Option<Room>,
    /// Accepted messages that skip a full queue.
    skipped: Vec<RefusedItem>,
    /// The refusal of the first queue that was full for messages of this run which go the same way.
    first_full: Option<Rejection>,
}

/// A message as its publish has it.
struct Stored {
    bytes: u64,
    priority: u8,
    ready_at: Option<WallTime>,
    /// It has no time of its own and replaces nothing, so each queue says when it is ready.
    is_up_to_queue: bool,
    ttl_ms: Option<u64>,
    key: Option<KeyHash>,
    deduplication_id: Option<DeduplicationHash>,
    /// A message of its run has a key or an id.
    is_judged_alone: bool,
    options: RunOptions,
}

/// A publish of which nothing is stored yet.
pub(super) struct Judged {
    verdicts: Vec<Verdict>,
    stored: Vec<Stored>,
    trial: Trial,
}

impl Judged {
    /// The messages that are wrong in themselves.
    pub(super) fn refused(&self) -> Vec<RefusedItem> {
        let refused = (0..).zip(&self.verdicts).filter_map(|(item, verdict)| {
            let Verdict::Refused(rejection) = verdict else {
                return None;
            };
            let rejection = rejection.clone();
            Some(RefusedItem { item, rejection })
        });
        refused.collect()
    }
}

impl Model {
    pub(super) fn publish(&mut self, position: Position, c: &Publish) -> Answer {
        self.check_publish(c, limits::PUBLISH_MESSAGES_MAX)?;
        self.publish_checked(position, c)
    }

    pub(super) fn publish_checked(&mut self, position: Position, c: &Publish) -> Answer {
        self.need_namespace(&c.namespace)?;
        let request = c.request.filter(|_| self.serves_programs());
        if let Some(answer) = request.and_then(|request| self.asked_before(&c.namespace, request)) {
            return answer;
        }
        let takes = c.takes.filter(|_| self.is_careful());
        if let Some(taken) = takes {
            self.need_taken(&c.namespace, taken)?;
            if let Some(group) = self.corrected_group(c, taken) {
                return self.correct_in_group(position, c, taken.at(), group);
            }
        }
        let replaces = matches!(takes, Some(Taken::Message(_)));
        // Judged as if it was gone.
        let takes = takes.map(Taken::at);
        let room = self.room(&c.namespace, takes.map(|at| (at.queue, at.offset)));
        let taken = takes.map(|at| (at.queue, self.queue_mut(at.queue).lift(at.offset)));
        let judged = self.judge_all(position, c, taken.clone().filter(|_| replaces), room);
        if c.atomic && !judged.refused().is_empty() {
            self.reached("atomic publish refused whole");
            if let Some((id, message)) = taken {
                self.queue_mut(id).put_back(message);
            }
            return Ok(refuse_all(judged.verdicts));
        }
        let targets = match judged.verdicts.first() {
            Some(Verdict::Accepted(_, queues)) => queues.as_slice(),
            _ => &[],
        };
        let old = taken.as_ref();
        let continued = old.and_then(|(id, old)| self.hand_over_record(*id, old, targets, None));
        let vacant = taken.and_then(|(id, message)| self.delete_taken(id, message, replaces));
        let (accepted, refused) = self.store(position, c, judged);
        if let Some((id, held, from)) = vacant {
            self.fill_place(id, &held, from);
        }
        if let Some(continued) = continued {
            self.record_correction(continued);
        }
        let answer = Outcome::Published { accepted, refused };
        if let Some(request) = request {
            self.remember_request(request, &answer);
        }
        Ok(answer)
    }

    pub(super) fn check_publish(&self, c: &Publish, most: usize) -> Result<(), Rejection> {
        let messages: u64 = c.runs.iter().map(|run| u64::from(run.count)).sum();
        if messages == 0 || messages > most as u64 {
            return Err(invalid("runs"));
        }
        if c.runs.iter().any(|run| run.count == 0) {
            return Err(invalid("runs.count"));
        }
        if c.runs.iter().any(|run| run.priority > limits::PRIORITY_MAX) {
            return Err(invalid("runs.priority"));
        }
        check_timings(&c.runs, self.version)?;
        if !c
            .runs
            .iter()
            .all(|run| are_valid(&run.options, self.version))
        {
            return Err(invalid("runs.options"));
        }
        if c.takes.is_some() && (!c.atomic || c.producer.is_some()) {
            return Err(invalid("takes"));
        }
        check_request(c)?;
        if let Some(claim) = &c.producer {
            check_digests(claim, messages)?;
        }
        let lists = [
            ("keys", c.keys.len()),
            ("deduplication_ids", c.deduplication_ids.len()),
        ];
        let is_wrong = |(_, length): &(_, usize)| ![0, messages].contains(&(*length as u64));
        match lists.into_iter().find(is_wrong) {
            Some((field, _)) => Err(invalid(field)),
            None => Ok(()),
        }
    }

    /// What a publish takes is gone. If it held its key in a work queue, its place stays vacant for the messages from an offset on.
    fn delete_taken(
        &mut self,
        id: QueueId,
        message: Message,
        replaces: bool,
    ) -> Option<(QueueId, Message, Offset)> {
        self.reached(match replaces {
            true => "replaced by an operator",
            false => "published in place of a dead letter",
        });
        self.traced.push(message.traced(id, Happened::Deleted));
        let queue = self.queue_mut(id);
        queue.tally.moved += 1;
        if message.holds_key() && queue.group.is_none() {
            return Some((id, message, queue.end()));
        }
        queue.move_up(message.key?);
        None
    }

    /// Judges one message after the other, and changes nothing.
    pub(super) fn judge_all(
        &mut self,
        position: Position,
        c: &Publish,
        replaced: Option<(QueueId, Message)>,
        room: Option<Room>,
    ) -> Judged {
        let mut trial = Trial {
            producer: self.claimed_producer(c),
            last_message: self.last_message,
            copies: Copies::new(position.place),
            routes_left: limits::ROUTE_HOPS_MAX,
            coming: BTreeMap::new(),
            ids: BTreeMap::new(),
            left_out: Vec::new(),
            replaced,
            room,
            skipped: Vec::new(),
            first_full: None,
        };
        let stored = self.stored(c);
        let mut verdicts = Vec::new();
        for run in &c.runs {
            trial.copies.begin_run();
            trial.first_full = None;
            for _ in 0..run.count {
                let k = verdicts.len();
                verdicts.push(self.judge(c, run, k, &stored[k], &mut trial));
            }
        }
        Judged {
            verdicts,
            stored,
            trial,
        }
    }

    /// Does what was judged.
    pub(super) fn store(
        &mut self,
        position: Position,
        c: &Publish,
        judged: Judged,
    ) -> (Vec<AcceptedRange>, Vec<RefusedItem>) {
        let Judged {
            verdicts,
            stored,
            trial,
        } = judged;
        self.last_message = trial.last_message;
        if let (Some(claim), Some(mut producer)) = (&c.producer, trial.producer) {
            let accepted = |v: &Verdict| !matches!(v, Verdict::Refused(_));
            if verdicts.iter().any(accepted) {
                self.use_producer(&mut producer);
            }
            self.producers.insert(claim.id, producer);
        }
        for (_, queue) in &trial.left_out {
            self.queue_mut(*queue).tally.deduplicated += 1;
        }
        self.use_queues(c, &verdicts, &trial.left_out);
        self.count_unroutable(c, &verdicts);
        let mut answer = self.keep(position, c.publisher, verdicts, &stored);
        if !trial.skipped.is_empty() {
            self.reached("stored in the queues that have room");
        }
        answer.1.extend(trial.skipped);
        answer.1.sort_by_key(|refused| refused.item);
        for (k, queue) in trial.left_out {
            let hash = stored[k].deduplication_id.expect("it was left out for one");
            let item = k as u32;
            self.record_duplicate(queue, hash, c.publisher, BodyRef { position, item });
        }
        answer
    }

    /// Only what is published to a queue by its name is a use of it.
    fn use_queues(&mut self, c: &Publish, verdicts: &[Verdict], left_out: &[(usize, QueueId)]) {
        let runs = c.runs.iter();
        let runs: Vec<&PublishRun> = runs
            .flat_map(|run| (0..run.count).map(move |_| run))
            .collect();
        let mut used = left_out.to_vec();
        for (k, verdict) in verdicts.iter().enumerate() {
            if let Verdict::Accepted(_, queues) = verdict {
                used.extend(queues.iter().map(|queue| (k, *queue)));
            }
        }
        for (k, queue) in used {
            if runs[k].exchange.is_empty() {
                self.use_queue(queue);
            }
        }
    }

    /// Since version 3 each exchange knows how many of its messages were stored nowhere.
    fn count_unroutable(&mut self, c: &Publish, verdicts: &[Verdict]) {
        let runs = c.runs.iter();
        let runs = runs.flat_map(|run| (0..run.count).map(move |_| run));
        for (run, verdict) in runs.zip(verdicts) {
            let is_lost = matches!(verdict, Verdict::Accepted(_, queues) if queues.is_empty());
            for exchange in &mut self.exchanges {
                let is_it = exchange.namespace == c.namespace && exchange.name == run.exchange;
                exchange.unroutable += u64::from(self.version >= 3 && is_lost && is_it);
            }
        }
    }

    fn claimed_producer(&self, c: &Publish) -> Option<Producer> {
        let claim = c.producer.as_ref()?;
        let producer = self.producers.get(&claim.id);
        let producer = producer.filter(|p| p.namespace == c.namespace);
        producer.cloned()
    }

    /// When a message is ready in one of its queues; none if it is at once.
    fn ready_in(&self, id: QueueId, stored: &Stored) -> Option<WallTime> {
        match stored.is_up_to_queue {
            true => self.delayed_until(id),
            false => stored.ready_at,
        }
    }

    /// A queue delays the message that is about to get this offset.
    fn delay(&mut self, id: QueueId, offset: Offset, stored: &Stored) {
        let queue = self.queue_mut(id);
        if stored.key.is_some() {
            queue.last_delayed_with_key = Some(offset);
        }
        let place = match queue.settings.delivery_delay_ms {
            Some(_) => "delayed by its queue",
            None => "delayed behind a key after the queue's delay was removed",
        };
        self.reached(place);
    }

    fn stored(&self, c: &Publish) -> Vec<Stored> {
        let priority = |run: &PublishRun| match self.has_priorities() {
            true => run.priority,
            false => limits::PRIORITY_DEFAULT,
        };
        let has_ids = self.has_keys() && c.takes.is_none();
        let key = |k: usize| *c.keys.get(k).filter(|_| self.has_keys())?;
        let id = |k: usize| *c.deduplication_ids.get(k).filter(|_| has_ids)?;
        let mut stored = Vec::new();
        for run in &c.runs {
            let items = stored.len()..stored.len() + run.count as usize;
            let is_judged_alone = items.clone().any(|k| key(k).is_some() || id(k).is_some());
            stored.extend(
                items
                    .zip(sizes(run.bytes, run.count))
                    .map(|(k, bytes)| Stored {
                        bytes,
                        priority: priority(run),
                        ready_at: self.ready_at(&run.timing),
                        is_up_to_queue: run.timing.delay_ms == 0
                            && run.timing.deliver_at.is_none()
                            && c.takes.is_none(),
                        ttl_ms: run.timing.ttl_ms,
                        key: key(k),
                        deduplication_id: id(k),
                        is_judged_alone,
                        options: run.options.clone(),
                    }),
            );
        }
        stored
    }

    pub(super) fn new_message(&self, id: MessageId, body: BodyRef, bytes: u64) -> Message {
        Message {
            offset: Offset(0),
            id,
            body,
            bytes,
            body_bytes: None,
            corrected: None,
            nacks: 0,
            has_uncounted_delivery: false,
            was_deferred: false,
            priority: limits::PRIORITY_DEFAULT,
            published_priority: limits::PRIORITY_DEFAULT,
            key: None,
            is_unloaded: false,
            place: None,
            until_done: None,
            published_at: self.wall_now,
            deliveries: 0,
            history: History::default(),
            failures: None,
            set_aside: None,
            is_failing: false,
            expendable: Default::default(),
            expires_at: None,
            fence: None,
            granted_at: None,
            alone: false,
            phase: Phase::Ready,
        }
    }

    fn keep(
        &mut self,
        position: Position,
        publisher: UserId,
        verdicts: Vec<Verdict>,
        stored: &[Stored],
    ) -> (Vec<AcceptedRange>, Vec<RefusedItem>) {
        let (mut accepted, mut refused) = (Vec::new(), Vec::new());
        for ((item, verdict), stored) in (0..).zip(verdicts).zip(stored) {
            let (id, queues, duplicate) = match verdict {
                Verdict::Accepted(id, queues) => {
                    let message = Message {
                        priority: stored.priority,
                        published_priority: stored.priority,
                        key: stored.key,
                        body_bytes: stored.options.body_bytes,
                        ..self.new_message(id, BodyRef { position, item }, stored.bytes)
                    };
                    for queue in &queues {
                        let routing = stored.options.routing.as_ref();
                        let at_exchange = routing.filter(|_| self.is_delay_queue(*queue));
                        let ready_at = match at_exchange {
                            Some(extra) => {
                                self.reached("waits in a delay queue");
                                self.after_delay(extra.delay_ms)
                            }
                            None => self.ready_in(*queue, stored),
                        };
                        let expires_at = self.end_of(*queue, ready_at, stored.ttl_ms);
                        let (message, offset) = (message.clone(), self.queues[queue].end());
                        if stored.is_up_to_queue && at_exchange.is_none() && ready_at.is_some() {
                            self.delay(*queue, offset, stored);
                        }
                        self.append(
                            *queue,
                            Message {
                                expires_at,
                                phase: ready_at.map_or(Phase::Ready, |at| Phase::Scheduled { at }),
                                ..message
                            },
                        );
                        self.queue_mut(*queue).tally.published += 1;
                        self.record_publish(*queue, offset, publisher, stored.deduplication_id);
                        if let Some(hash) = stored.deduplication_id {
                            self.remember_id(*queue, offset, hash, id);
                        }
                    }
                    if queues.is_empty() {
                        self.unroutable += 1;
                    }
                    if queues.len() > 1 {
                        self.reached("published to many queues");
                    }
                    (id, u32::try_from(queues.len()).expect("few"), false)
                }
                Verdict::Duplicate(id) => {
                    if id == MessageId(0) {
                        self.reached("duplicate whose id is forgotten");
                    }
                    self.reached("duplicate publish");
                    (id, 0, true)
                }
                Verdict::Deduplicated(id) => {
                    self.reached("deduplicated");
                    (id, 0, true)
                }
                Verdict::Refused(rejection) => {
                    refused.push(RefusedItem { item, rejection });
                    continue;
                }
            };
            accepted.push(AcceptedRange {
                first_item: item,
                count: 1,
                first_message_id: id,
                queues,
                duplicate,
            });
        }
        (accepted, refused)
    }
}

/// Bytes of each message: they share those of the run evenly, and add up to them.
pub(super) fn sizes(bytes: u64, count: u32) -> impl Iterator<Item = u64> {
    let (bytes, count) = (u128::from(bytes), u128::from(count));
    let upto = move |k: u128| bytes * k / count;
    let sizes = (0..count).map(move |k| upto(k + 1) - upto(k));
    sizes.map(|size| u64::try_from(size).expect("a part"))
}

fn check_timings(runs: &[PublishRun], version: u32) -> Result<(), Rejection> {
    let mut timings = runs.iter().map(|run| &run.timing);
    let ttls = match version {
        ..4 => 1..=limits::TTL_MS_MAX,
        _ => 1..=limits::LONG_TTL_MS_MAX,
    };
    let is_bad = |timing: &Timing| timing.ttl_ms.is_some_and(|ms| !ttls.contains(&ms));
    if timings.clone().any(is_bad) {
        return Err(invalid("runs.timing.ttl_ms"));
    }
    let is_twice = |timing: &Timing| timing.delay_ms > 0 && timing.deliver_at.is_some();
    if timings.any(|timing| timing.delay_ms > limits::DELAY_MS_MAX || is_twice(timing)) {
        return Err(invalid("runs.timing.delay_ms"));
    }
    Ok(())
}

fn are_valid(options: &RunOptions, version: u32) -> bool {
    let extra = options.routing.clone().unwrap_or_default();
    (version >= 5 || *options == RunOptions::default())
        && extra.more_keys.len() <= limits::EXTRA_ROUTES_MAX
        && extra.delayed_by.len() <= limits::EXTRA_ROUTES_MAX
        && extra.delay_ms <= limits::DELAY_MS_MAX
}

fn refuse_all(verdicts: Vec<Verdict>) -> Outcome {
    let refused = (0..).zip(verdicts).map(|(item, verdict)| RefusedItem {
        item,
        rejection: match verdict {
            Verdict::Refused(rejection) => rejection,
            _ => Rejection::BatchRefused,
        },
    });
    Outcome::Published {
        accepted: Vec::new(),
        refused: refused.collect(),
    }
}
