//! Publishing: one message after the other, on trial; then all of it is kept, or none.

use std::collections::BTreeMap;

use ticketrail_core::command::{Publish, PublishRun, Taken, Timing};
use ticketrail_core::outcome::{AcceptedRange, Outcome, RefusedItem, Rejection};
use ticketrail_core::{
    BodyRef, Happened, History, MessageId, Offset, Position, QueueId, WallTime, limits,
};

use super::capacity::Load;
use super::copies::Copies;
use super::producers::{Claim, check_claim, check_digests};
use super::requests::check_request;
use super::state::{Message, Model, Producer, Standing};
use super::{Answer, normal::invalid};

/// What becomes of one message of a publish.
enum Verdict {
    /// It is put in these queues, or in none.
    Accepted(MessageId, Vec<QueueId>),
    Duplicate(MessageId),
    Refused(Rejection),
}

/// A publish on trial: what is kept only if it is kept at all.
struct Trial {
    producer: Option<Producer>,
    last_message: u64,
    copies: Copies,
    /// What is accepted already and comes to each queue.
    coming: BTreeMap<QueueId, Load>,
    /// The message that an operator replaces, and its queue.
    replaced: Option<(QueueId, Message)>,
}

/// A message as its publish has it.
struct Stored {
    bytes: u64,
    priority: u8,
    ready_at: Option<WallTime>,
    ttl_ms: Option<u64>,
}

impl Model {
    pub(super) fn publish(&mut self, position: Position, c: &Publish) -> Answer {
        let messages: u64 = c.runs.iter().map(|run| u64::from(run.count)).sum();
        if messages == 0 || messages > limits::PUBLISH_MESSAGES_MAX as u64 {
            return Err(invalid("runs"));
        }
        if c.runs.iter().any(|run| run.count == 0) {
            return Err(invalid("runs.count"));
        }
        if c.runs.iter().any(|run| run.priority > limits::PRIORITY_MAX) {
            return Err(invalid("runs.priority"));
        }
        check_timings(&c.runs)?;
        let takes = c.takes.filter(|_| self.is_careful());
        if c.takes.is_some() && (!c.atomic || c.producer.is_some()) {
            return Err(invalid("takes"));
        }
        check_request(c)?;
        if let Some(claim) = &c.producer {
            check_digests(claim, messages)?;
        }
        self.need_namespace(&c.namespace)?;
        let request = c.request.filter(|_| self.serves_programs());
        if let Some(answer) = request.and_then(|request| self.asked_before(&c.namespace, request)) {
            return answer;
        }
        if let Some(taken) = takes {
            self.need_taken(&c.namespace, taken)?;
        }
        let replaces = matches!(takes, Some(Taken::Message(_)));
        let takes = takes.map(Taken::at);
        // Judged as if it was gone.
        let taken = takes.map(|letter| self.queue_mut(letter.queue).take(letter.offset));
        let mut trial = Trial {
            producer: self.claimed_producer(c),
            last_message: self.last_message,
            copies: Copies::new(position.place),
            coming: BTreeMap::new(),
            replaced: takes
                .map(|at| at.queue)
                .zip(taken.clone())
                .filter(|_| replaces),
        };
        let stored = self.stored(c);
        let mut verdicts = Vec::new();
        for run in &c.runs {
            trial.copies.begin_run();
            for _ in 0..run.count {
                let k = verdicts.len();
                verdicts.push(self.judge(c, run, k, &stored[k], &mut trial));
            }
        }
        let refused = verdicts.iter().any(|v| matches!(v, Verdict::Refused(_)));
        if c.atomic && refused {
            self.reached("atomic publish refused whole");
            if let (Some(letter), Some(message)) = (takes, taken) {
                self.queue_mut(letter.queue).put_back(message);
            }
            return Ok(refuse_all(verdicts));
        }
        self.last_message = trial.last_message;
        if let (Some(claim), Some(mut producer)) = (&c.producer, trial.producer) {
            let accepted = |v: &Verdict| !matches!(v, Verdict::Refused(_));
            if verdicts.iter().any(accepted) {
                self.use_producer(&mut producer);
            }
            self.producers.insert(claim.id, producer);
        }
        if let (Some(letter), Some(message)) = (takes, taken) {
            self.reached(match replaces {
                true => "replaced by an operator",
                false => "published in place of a dead letter",
            });
            self.traced
                .push(message.traced(letter.queue, Happened::Deleted));
            self.queue_mut(letter.queue).tally.moved += 1;
        }
        self.use_queues(c, &verdicts);
        self.count_unroutable(c, &verdicts);
        let answer = self.keep(position, verdicts, &stored);
        if let Some(request) = request {
            self.remember_request(request, &answer);
        }
        Ok(answer)
    }

    /// Only what is published to a queue by its name is a use of it.
    fn use_queues(&mut self, c: &Publish, verdicts: &[Verdict]) {
        let runs = c.runs.iter();
        let runs = runs.flat_map(|run| (0..run.count).map(move |_| run));
        for (run, verdict) in runs.zip(verdicts) {
            if let (true, Verdict::Accepted(_, queues)) = (run.exchange.is_empty(), verdict) {
                for queue in queues {
                    self.use_queue(*queue);
                }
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

    fn judge(
        &mut self,
        c: &Publish,
        run: &PublishRun,
        k: usize,
        stored: &Stored,
        trial: &mut Trial,
    ) -> Verdict {
        if let Some(claim) = &c.producer {
            match check_claim(trial.producer.as_ref(), claim, self.serves_programs(), k) {
                Ok(Claim::Fresh) => {}
                Ok(Claim::Stored(id)) => return Verdict::Duplicate(id),
                Err(rejection) => return Verdict::Refused(rejection),
            }
        }
        let queues = self.queues_for(&c.namespace, run, k, &mut trial.copies);
        let queues = queues.and_then(|queues| {
            let is_known = c.atomic || run.count == 1;
            self.check_capacity(&queues, stored, (c.atomic, is_known), trial)?;
            Ok(queues)
        });
        let queues = match queues {
            Ok(queues) => queues,
            Err(rejection) => {
                if let (true, Some(producer)) = (c.atomic, &mut trial.producer) {
                    // All are refused anyway; those behind it are judged as if it had been accepted,
                    // so that only the culprits are named.
                    producer.last_sequence += 1;
                }
                return Verdict::Refused(rejection);
            }
        };
        trial.last_message += 1;
        let id = MessageId(trial.last_message);
        if let (Some(claim), Some(producer)) = (&c.producer, &mut trial.producer) {
            self.remember_sequence(producer, claim.digests[k], id);
        }
        Verdict::Accepted(id, queues)
    }

    /// Refuses a message where one of its queues has no capacity left behind what is accepted already.
    fn check_capacity(
        &self,
        queues: &[QueueId],
        stored: &Stored,
        (atomic, is_known): (bool, bool),
        trial: &mut Trial,
    ) -> Result<(), Rejection> {
        let coming = &mut trial.coming;
        let message = Load::one(stored.bytes, stored.ready_at.is_none());
        for id in queues.iter().filter(|_| self.has_limits()) {
            let others = coming.get(id).copied().unwrap_or_default();
            if let Some((queue, old)) = &trial.replaced
                && queue == id
                && self.queues[id].is_no_fuller(old, others.and(message))
            {
                continue;
            }
            // Of neighbours that stand alone only the size together is known.
            let least = match atomic {
                true => others.and(message),
                false => message,
            };
            let least = is_known.then_some(least);
            self.queues[id].refuse_full(others, message, least)?;
        }
        for id in queues {
            let others = coming.entry(*id).or_default();
            *others = others.and(message);
        }
        Ok(())
    }

    fn stored(&self, c: &Publish) -> Vec<Stored> {
        let priority = |run: &PublishRun| match self.has_priorities() {
            true => run.priority,
            false => limits::PRIORITY_DEFAULT,
        };
        let stored = c.runs.iter().flat_map(|run| {
            sizes(run).map(move |bytes| Stored {
                bytes,
                priority: priority(run),
                ready_at: self.ready_at(&run.timing),
                ttl_ms: run.timing.ttl_ms,
            })
        });
        stored.collect()
    }

    fn keep(&mut self, position: Position, verdicts: Vec<Verdict>, stored: &[Stored]) -> Outcome {
        let (mut accepted, mut refused) = (Vec::new(), Vec::new());
        for ((item, verdict), stored) in (0..).zip(verdicts).zip(stored) {
            let (id, queues, duplicate) = match verdict {
                Verdict::Accepted(id, queues) => {
                    let message = Message {
                        offset: Offset(0),
                        id,
                        body: BodyRef { position, item },
                        bytes: stored.bytes,
                        priority: stored.priority,
                        published_at: self.wall_now,
                        deliveries: 0,
                        history: History::default(),
                        failures: None,
                        set_aside: None,
                        is_failing: false,
                        expires_at: None,
                        fence: None,
                        granted_at: None,
                        alone: false,
                        standing: match stored.ready_at {
                            Some(at) => Standing::Scheduled { at },
                            None => Standing::Ready,
                        },
                    };
                    for queue in &queues {
                        let expires_at = self.end_of(*queue, stored.ready_at, stored.ttl_ms);
                        let message = message.clone();
                        self.append(
                            *queue,
                            Message {
                                expires_at,
                                ..message
                            },
                        );
                        self.queue_mut(*queue).tally.published += 1;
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
        Outcome::Published { accepted, refused }
    }
}

/// Bytes of each message: they share those of the run evenly, and add up to them.
fn sizes(run: &PublishRun) -> impl Iterator<Item = u64> {
    let (bytes, count) = (u128::from(run.bytes), u128::from(run.count));
    let upto = move |k: u128| bytes * k / count;
    let sizes = (0..count).map(move |k| upto(k + 1) - upto(k));
    sizes.map(|size| u64::try_from(size).expect("a part"))
}

fn check_timings(runs: &[PublishRun]) -> Result<(), Rejection> {
    let mut timings = runs.iter().map(|run| &run.timing);
    let ttls = 1..=limits::TTL_MS_MAX;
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
