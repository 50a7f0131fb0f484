//! Publishes, with and without an idempotent producer's claim.

use ticketrail_core::command::{
    Command, ProducerSequence, Publish, PublishRequest, PublishRun, Taken, Timing,
};
use ticketrail_core::{ProducerId, UserId, WallTime, limits};

use super::super::state::{Model, Producer};
use super::Generator;

impl Generator {
    pub(super) fn publish(&mut self, model: &Model) -> Command {
        let any = !model.producers.is_empty() || self.wrong();
        let claimant = match self.dice.below(2) {
            1 if any => Some(self.claimant(model)),
            _ => None,
        };
        // A producer stays in its namespace, unless it errs.
        let known = claimant.and_then(|id| model.producers.get(&id));
        let namespace = match known {
            Some(producer) if !self.wrong() => producer.namespace.clone(),
            _ => self.some_queue(model).0,
        };
        let each = self.size();
        let runs: Vec<PublishRun> = match self.dice.below(40) {
            0 => Vec::new(),
            1 => vec![
                self.run(model, &namespace, 0, each),
                self.run(model, &namespace, 1, each),
            ],
            2 => vec![self.run(model, &namespace, u32::MAX, each); 3],
            3 if self.habits.batch > 100 => {
                let most = u32::try_from(limits::PUBLISH_MESSAGES_MAX).expect("a thousand");
                let count = *self.dice.pick(&[most - 1, most, most, most + 1]);
                vec![self.run(model, &namespace, count, each)]
            }
            _ => (0..self.dice.between(1, 3))
                .map(|_| {
                    let count = self.dice.between(1, self.habits.batch);
                    let count = u32::try_from(count).expect("a batch");
                    self.run(model, &namespace, count, each)
                })
                .collect(),
        };
        let messages: u64 = runs.iter().map(|run| u64::from(run.count)).sum();
        let atomic = self.dice.one_in(2);
        let may_take = atomic && claimant.is_none() || self.wrong();
        let takes = match may_take && self.dice.one_in(8) {
            true => self.edited(model).map(Taken::Letter),
            false => None,
        };
        let may_ask = atomic && claimant.is_none() && takes.is_none() || self.wrong();
        let request = match may_ask && self.dice.one_in(3) {
            true => Some(self.request(model)),
            false => None,
        };
        Command::Publish(Publish {
            namespace,
            producer: claimant.map(|id| self.claim(id, model, messages)),
            atomic,
            runs,
            takes,
            request,
            keys: Vec::new(),
            deduplication_ids: Vec::new(),
            publisher: UserId::ANONYMOUS,
        })
    }

    /// A new request, or one that comes again, perhaps with other messages.
    pub(super) fn request(&mut self, model: &Model) -> PublishRequest {
        if model.requests.is_empty() || self.dice.one_in(2) {
            return PublishRequest {
                id: self.dice.bits().into(),
                digest: self.dice.bits(),
            };
        }
        let known = self.dice.pick(&model.requests);
        PublishRequest {
            id: known.id,
            digest: known.digest ^ u64::from(self.dice.one_in(4)),
        }
    }

    pub(super) fn run(
        &mut self,
        model: &Model,
        namespace: &str,
        count: u32,
        each: u64,
    ) -> PublishRun {
        let routing = match self.dice.one_in(2) {
            true => self.routing(model, namespace),
            false => None,
        };
        let (exchange, routing_key) = match routing {
            Some(routing) => routing,
            None => (String::new(), self.queue_in(model, namespace)),
        };
        PublishRun {
            exchange,
            priority: self.priority(),
            routing_key,
            count,
            bytes: match model.version {
                // Neighbours of one publish may share their bytes.
                1 => each.saturating_mul(count.into()),
                _ => self.size().saturating_mul(count.into()),
            },
            mandatory: self.dice.one_in(3),
            timing: self.timing(model),
            options: Default::default(),
        }
    }

    fn timing(&mut self, model: &Model) -> Timing {
        let mut timing = Timing {
            ttl_ms: self.time_to_live(),
            ..Timing::default()
        };
        let (now, year) = (model.wall_now.0, limits::DELAY_MS_MAX);
        let timed = self.habits.timed;
        if self.dice.one_in(timed) {
            timing.delay_ms = self.dice.below(5_000);
        } else if self.dice.one_in(timed) {
            let at = (now + self.dice.below(5_000)).saturating_sub(1_000);
            timing.deliver_at = Some(WallTime(at));
        }
        if self.wrong() {
            timing.delay_ms = *self.dice.pick(&[1, year, year + 1, u64::MAX]);
        }
        if self.wrong() {
            let far = [0, now + year, now + year + 1, u64::MAX];
            timing.deliver_at = Some(WallTime(*self.dice.pick(&far)));
        }
        timing
    }

    /// Bytes of a message.
    fn size(&mut self) -> u64 {
        match self.dice.below(30) {
            0 => *self.dice.pick(&[700 << 10, 3 << 20, 1 << 44]),
            _ => self.dice.below(2_000),
        }
    }

    fn priority(&mut self) -> u8 {
        let highest = limits::PRIORITY_MAX;
        if self.wrong() && self.dice.one_in(8) {
            return *self.dice.pick(&[highest + 1, u8::MAX]);
        }
        match self.dice.one_in(self.habits.levels) {
            true => *self.dice.pick(&[0, 3, 5, 9, highest]),
            false => limits::PRIORITY_DEFAULT,
        }
    }

    /// Mostly a producer that is there.
    fn claimant(&mut self, model: &Model) -> ProducerId {
        let mut known = model.producers.keys();
        let place = usize::try_from(self.dice.below(model.producers.len() as u64)).expect("few");
        let known = known.nth(place).filter(|_| !self.dice.one_in(30));
        known.copied().unwrap_or(ProducerId(1))
    }

    fn claim(&mut self, id: ProducerId, model: &Model, messages: u64) -> ProducerSequence {
        let Some(producer) = model.producers.get(&id) else {
            let first_sequence = self.dice.between(1, 2);
            return self.claim_as(id, 1, first_sequence, messages);
        };
        let epoch = match self.wrong() {
            true => *self
                .dice
                .pick(&[0, producer.epoch - 1, producer.epoch + 1, u32::MAX]),
            false => producer.epoch,
        };
        let first_sequence = self.sequence(producer);
        self.claim_as(id, epoch, first_sequence, messages)
    }

    fn sequence(&mut self, producer: &Producer) -> u64 {
        let next = producer.last_sequence + 1;
        match self.dice.below(12) {
            0 | 1 => next - self.dice.below(next.min(10)),
            2 => 1,
            3 if self.wrong() => *self.dice.pick(&[0, next + 1, next + 7, u64::MAX]),
            _ => next,
        }
    }

    fn claim_as(
        &mut self,
        id: ProducerId,
        epoch: u32,
        first_sequence: u64,
        messages: u64,
    ) -> ProducerSequence {
        let count = messages.min(2 * limits::PUBLISH_MESSAGES_MAX as u64);
        let last = first_sequence.saturating_add(count);
        let mut digests: Vec<u64> = (first_sequence..last).map(|s| s.wrapping_mul(31)).collect();
        if self.wrong() {
            let place = self.dice.below(digests.len() as u64);
            let place = usize::try_from(place).expect("a place");
            if let Some(digest) = digests.get_mut(place) {
                *digest ^= 1;
            }
        }
        if self.wrong() && self.dice.one_in(4) {
            digests.pop();
        }
        let mut former_digests = Vec::new();
        if self.dice.one_in(8) {
            // As after an upgrade: what was stored before is known by what it was then.
            former_digests = digests.clone();
            digests = digests.iter().map(|digest| digest ^ 2).collect();
        }
        if self.wrong() && self.dice.one_in(4) {
            former_digests.push(7);
        }
        ProducerSequence {
            id,
            epoch,
            first_sequence,
            digests,
            former_digests,
            user: UserId::ANONYMOUS,
        }
    }
}
