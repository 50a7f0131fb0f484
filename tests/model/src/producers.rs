//! Idempotent producers: opening, and the check of one sequence number.

use std::collections::BTreeMap;

use ticketrail_core::command::{DeleteProducer, OpenProducer, ProducerPast, ProducerSequence};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{MessageId, ProducerId, UserId, limits};

use super::state::{Model, Producer};
use super::{Answer, normal::invalid, queues::check_name};

/// What the producer's check says of one message.
pub(super) enum Claim {
    /// Next in sequence.
    Fresh,
    /// Stored before under this id; 0 where that is forgotten.
    Stored(MessageId),
}

impl Model {
    pub(super) fn open_producer(&mut self, c: &OpenProducer) -> Answer {
        if let Some(name) = &c.name {
            check_name("name", name)?;
        }
        self.need_namespace(&c.namespace)?;
        let named = c.name.as_ref();
        let named = named.and_then(|name| self.producer_named(&c.namespace, name));
        self.check_owner(c, named)?;
        self.check_past(c, named)?;
        let same = self.producers.get(&c.fresh_id);
        let is_of_another = |p: &Producer| p.name.is_none() && p.user != c.user;
        if same.is_some_and(|p| p.namespace != c.namespace || p.name != c.name || is_of_another(p))
        {
            return Err(invalid("fresh_id"));
        }
        let id = same.map(|_| c.fresh_id).or(named);
        if let Some(id) = id {
            return Ok(self.open_again(id, c.fresh_id, c.user));
        }
        self.check_caps(&c.namespace, c.name.is_some())?;
        let producer = Producer {
            namespace: c.namespace.clone(),
            name: c.name.clone(),
            epoch: 1,
            openers: vec![(c.fresh_id, 1)],
            last_sequence: 0,
            window: Vec::new(),
            landmarks: BTreeMap::new(),
            used_at: self.wall_now,
            rests: false,
            user: c.user,
        };
        self.producers.insert(c.fresh_id, producer);
        Ok(Outcome::Producer {
            id: c.fresh_id,
            epoch: 1,
            last_sequence: 0,
        })
    }

    fn producer_named(&self, namespace: &str, name: &str) -> Option<ProducerId> {
        let mut all = self.producers.iter();
        let found = all.find(|(_, p)| p.namespace == namespace && p.name.as_deref() == Some(name));
        found.map(|(id, _)| *id)
    }

    fn check_owner(&self, c: &OpenProducer, id: Option<ProducerId>) -> Result<(), Rejection> {
        let owner = id.map(|id| self.producers[&id].user);
        let is_taken = owner.is_some_and(|owner| owner != c.user && self.is_named_user(owner));
        match c.name.clone() {
            Some(name) if is_taken && !c.may_take_over => {
                Err(Rejection::ProducerOfOtherUser { name })
            }
            _ => Ok(()),
        }
    }

    /// Whether messages were stored under a name as its user expects. Whoever asks again was told so.
    fn check_past(&self, c: &OpenProducer, id: Option<ProducerId>) -> Result<(), Rejection> {
        let Some(expected) = c.expected.filter(|_| self.serves_programs()) else {
            return Ok(());
        };
        let Some(name) = c.name.clone() else {
            return Err(invalid("expected"));
        };
        let producer = id.map(|id| &self.producers[&id]);
        if producer.is_some_and(|producer| producer.epoch_of(c.fresh_id, id).is_some()) {
            return Ok(());
        }
        let last_sequence = producer.map_or(0, |producer| producer.last_sequence);
        match expected {
            ProducerPast::New if last_sequence > 0 => Err(Rejection::ProducerExists {
                name,
                last_sequence,
            }),
            ProducerPast::Known if last_sequence == 0 => Err(Rejection::ProducerNotFound { name }),
            _ => Ok(()),
        }
    }

    /// Refuses a new producer where there are too many, or too many names.
    fn check_caps(&self, namespace: &str, is_named: bool) -> Result<(), Rejection> {
        let check = |cap, counts: fn(&Producer) -> bool| {
            let all = || self.producers.values().filter(|p| counts(p));
            let own = || all().filter(|p| p.namespace == namespace).count();
            self.check_one_more(cap, all().count(), own)
        };
        check(("producers", limits::PRODUCERS_MAX), |p| !p.rests)?;
        if is_named {
            check(("producer names", limits::PRODUCER_NAMES_MAX), |p| {
                p.name.is_some()
            })?;
        }
        Ok(())
    }

    pub(super) fn delete_producer(&mut self, c: &DeleteProducer) -> Answer {
        self.need_namespace(&c.namespace)?;
        let Some(id) = self.producer_named(&c.namespace, &c.name) else {
            let name = c.name.clone();
            return Err(Rejection::ProducerNotFound { name });
        };
        self.producers.remove(&id);
        Ok(Outcome::Done)
    }

    fn open_again(&mut self, id: ProducerId, fresh_id: ProducerId, user: UserId) -> Outcome {
        let mut producer = self.producers[&id].clone();
        let last_sequence = producer.last_sequence;
        if let Some(epoch) = producer.epoch_of(fresh_id, Some(id)) {
            self.reached("producer opening asked again");
            return Outcome::Producer {
                id,
                epoch,
                last_sequence,
            };
        }
        producer.epoch = producer.epoch.saturating_add(1);
        if std::mem::replace(&mut producer.user, user) != user {
            self.reached("producer taken over by another user");
        }
        self.use_producer(&mut producer);
        let epoch = producer.epoch;
        producer.openers.push((fresh_id, epoch));
        let too_many = producer.openers.len();
        let too_many = too_many.saturating_sub(limits::PRODUCER_OPENERS_MAX);
        producer.openers.drain(..too_many);
        self.producers.insert(id, producer);
        self.reached("producer re-opened");
        Outcome::Producer {
            id,
            epoch,
            last_sequence,
        }
    }

    /// How many messages of each producer are remembered.
    pub(super) fn window_size(&self) -> usize {
        let share = limits::PRODUCER_WINDOWS_TOTAL / self.producers.len().max(1);
        share.clamp(limits::PRODUCER_WINDOW_MIN, limits::PRODUCER_WINDOW_MAX)
    }

    /// The next message in sequence is stored.
    pub(super) fn remember_sequence(&self, producer: &mut Producer, digest: u64, id: MessageId) {
        producer.last_sequence += 1;
        producer.window.push((producer.last_sequence, digest, id));
        let too_many = producer.window.len().saturating_sub(self.window_size());
        producer.window.drain(..too_many);
        let is_first = producer.last_sequence <= limits::PRODUCER_LANDMARKS as u64;
        if self.serves_programs() && producer.name.is_some() && is_first {
            producer.landmarks.insert(producer.last_sequence, digest);
        }
    }

    pub(super) fn use_producer(&mut self, producer: &mut Producer) {
        producer.used_at = self.wall_now;
        if std::mem::take(&mut producer.rests) {
            self.reached("a producer goes on after its rest");
        }
    }

    /// Producers that were not used for too long are forgotten; those with a name rest.
    pub(super) fn end_idle_producers(&mut self) {
        let (now, lasting) = (self.wall_now.0, self.serves_programs());
        let before = self.producers.len();
        let rests = |p: &Producer| lasting && p.name.is_some();
        self.producers
            .retain(|_, p| now < idle_after(p) || rests(p));
        if self.producers.len() < before {
            self.reached("idle producer forgotten");
        }
        let idle = self.producers.values_mut();
        let idle = idle.filter(|p| now >= idle_after(p) && !p.rests);
        let resting = idle.map(Producer::rest).count();
        if resting > 0 {
            self.reached("a producer rests");
        }
    }
}

/// Last use is kept to the hour; idleness is counted from that hour's end.
fn idle_after(producer: &Producer) -> u64 {
    let step = limits::PRODUCER_USE_STEP_MS;
    let hour_ends = (producer.used_at.0 / step).saturating_add(1);
    let hour_ends = hour_ends.saturating_mul(step);
    hour_ends.saturating_add(limits::PRODUCER_IDLE_MS)
}

impl Producer {
    /// The epoch that was opened with this `fresh_id`, as far as that is known.
    fn epoch_of(&self, fresh_id: ProducerId, own: Option<ProducerId>) -> Option<u32> {
        let mut openers = self.openers.iter();
        let opener = openers.find(|(opener, _)| *opener == fresh_id);
        // The first opener may be forgotten as such, but the id is still its own.
        let first = (own == Some(fresh_id)).then_some(1);
        opener.map(|(_, epoch)| *epoch).or(first)
    }

    /// Forgets who opened it, and all but its first and last messages, and of these all but their digests.
    fn rest(&mut self) {
        self.openers.clear();
        let window = self.window.drain(..);
        self.landmarks
            .extend(window.map(|(sequence, digest, _)| (sequence, digest)));
        let few = limits::PRODUCER_LANDMARKS as u64;
        let last = self.last_sequence.saturating_sub(few);
        self.landmarks
            .retain(|sequence, _| *sequence <= few || *sequence > last);
        self.rests = true;
    }
}

/// As many digests as messages.
pub(super) fn check_digests(claim: &ProducerSequence, messages: u64) -> Result<(), Rejection> {
    if claim.digests.len() as u64 != messages {
        return Err(invalid("producer.digests"));
    }
    let former = claim.former_digests.len() as u64;
    if former != 0 && former != messages {
        return Err(invalid("producer.former_digests"));
    }
    Ok(())
}

/// The check of message `k` of a publish, in the order that the specification gives.
pub(super) fn check_claim(
    producer: Option<&Producer>,
    claim: &ProducerSequence,
    knows_former: bool,
    k: usize,
) -> Result<Claim, Rejection> {
    let Some(producer) = producer else {
        return Err(Rejection::UnknownProducer);
    };
    if claim.epoch < producer.epoch {
        let current_epoch = producer.epoch;
        return Err(Rejection::ProducerFenced { current_epoch });
    }
    if claim.user != producer.user {
        return Err(Rejection::UnknownProducer);
    }
    if claim.epoch > producer.epoch {
        return Err(invalid("producer.epoch"));
    }
    let sequence = claim.first_sequence.saturating_add(k as u64);
    if sequence == 0 {
        return Err(invalid("producer.first_sequence"));
    }
    let expected = producer.last_sequence + 1;
    if sequence == expected {
        return Ok(Claim::Fresh);
    }
    if sequence > expected {
        return Err(Rejection::OutOfSequence { expected });
    }
    let window = producer.window.iter().copied();
    let landmarks = producer.landmarks.iter();
    let landmarks = landmarks.map(|(sequence, digest)| (*sequence, *digest, MessageId(0)));
    let mut known = window.chain(landmarks);
    let is_same = |digest| {
        let former = claim.former_digests.get(k).filter(|_| knows_former);
        digest == claim.digests[k] || former == Some(&digest)
    };
    match known.find(|(stored, _, _)| *stored == sequence) {
        None => Ok(Claim::Stored(MessageId(0))),
        Some((_, digest, id)) if is_same(digest) => Ok(Claim::Stored(id)),
        Some(_) => Err(Rejection::SequenceReused { sequence }),
    }
}
