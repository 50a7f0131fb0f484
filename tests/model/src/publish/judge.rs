//! The verdict on one message of a publish: its sequence, its route, its deduplication id, and the room for it.

use std::collections::BTreeMap;

use ticketrail_core::command::{Allowance, Publish, PublishRun};
use ticketrail_core::outcome::{RefusedItem, Rejection};
use ticketrail_core::{MessageId, QueueId, limits};

use super::super::capacity::Load;
use super::super::producers::{Claim, check_claim};
use super::super::state::{Message, Model};
use super::{Stored, Trial, Verdict};

impl Model {
    pub(super) fn judge(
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
            let mut targets = queues.iter().map(|id| &self.queues[id]);
            let compacted = targets.find(|queue| queue.settings.compact);
            if let (Some(queue), None) = (compacted, stored.key) {
                let stream = queue.name.clone();
                return Err(Rejection::KeyRequired { stream });
            }
            let (mut queues, known) = self.leave_out(queues, stored, trial)?;
            if queues.is_empty() && !known.is_empty() {
                return Ok((queues, known));
            }
            let stop = trial.room.as_ref().and_then(|room| room.refusal.clone());
            let stop = stop.filter(|_| run.options.stops_at_quota);
            let together = (c.atomic, c.atomic || run.count == 1);
            if stored.deduplication_id.is_some() {
                let may_skip = run.options.skips_full_queues && stop.is_none();
                let mut open = queues.clone();
                open.retain(|id| {
                    !may_skip || self.check_queue(*id, stored, together, trial).is_ok()
                });
                let storing = if open.is_empty() { &queues } else { &open };
                self.check_quota_of_ids(storing, trial.ids.len())?;
            }
            stop.map_or(Ok(()), Err)?;
            if stored.is_judged_alone || !(run.exchange.is_empty() || trial.copies.is_counted) {
                trial.first_full = None;
            }
            let skipped = self.skip_full(&mut queues, stored, together, trial)?;
            self.check_capacity(&queues, stored, together, trial)?;
            let item = u32::try_from(k).expect("a thousand");
            trial
                .skipped
                .extend(skipped.map(|rejection| RefusedItem { item, rejection }));
            Ok((queues, known))
        });
        let (queues, known) = match queues {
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
        trial.left_out.extend(known.keys().map(|queue| (k, *queue)));
        let first = known.values().min().filter(|_| queues.is_empty());
        trial.last_message += u64::from(first.is_none());
        let id = first.copied().unwrap_or(MessageId(trial.last_message));
        if let (Some(claim), Some(producer)) = (&c.producer, &mut trial.producer) {
            self.remember_sequence(producer, claim.digests[k], id);
        }
        if first.is_some() {
            return Verdict::Deduplicated(id);
        }
        if !known.is_empty() {
            self.reached("deduplicated in some of its queues");
        }
        if let Some(hash) = stored.deduplication_id {
            trial
                .ids
                .extend(queues.iter().map(|queue| ((*queue, hash), id)));
        }
        Verdict::Accepted(id, queues)
    }

    /// The queues that are to store a message, and those that remember its id, each with the message that it was stored for.
    fn leave_out(
        &self,
        mut queues: Vec<QueueId>,
        stored: &Stored,
        trial: &mut Trial,
    ) -> Result<(Vec<QueueId>, BTreeMap<QueueId, MessageId>), Rejection> {
        if stored.is_judged_alone {
            let limit = limits::ROUTE_HOPS_MAX as u64;
            let left = trial.routes_left.checked_sub(queues.len());
            trial.routes_left = left.ok_or(Rejection::TooManyCopies { limit })?;
        }
        let first = |queue: &QueueId| {
            let hash = stored.deduplication_id?;
            let mut before = self.queues[queue].deduplication_ids();
            let before = before.find_map(|(id, message)| (id == hash).then_some(message));
            Some((*queue, before.or(trial.ids.get(&(*queue, hash)).copied())?))
        };
        let known: BTreeMap<QueueId, MessageId> = queues.iter().filter_map(first).collect();
        queues.retain(|queue| !known.contains_key(queue));
        Ok((queues, known))
    }

    /// Takes the full queues from those of a message that may skip them, and returns the refusal of one. It fails if all are full.
    fn skip_full(
        &self,
        queues: &mut Vec<QueueId>,
        stored: &Stored,
        together: (bool, bool),
        trial: &mut Trial,
    ) -> Result<Option<Rejection>, Rejection> {
        let refusal = |id: &QueueId| self.check_queue(*id, stored, together, trial).err();
        let first = queues.iter().find_map(refusal);
        let Some(first) = first.filter(|_| stored.options.skips_full_queues) else {
            return Ok(None);
        };
        queues.retain(|id| refusal(id).is_none());
        let first = trial.first_full.get_or_insert(first).clone();
        match queues.is_empty() {
            true => Err(first),
            false => Ok(Some(first)),
        }
    }

    /// Refuses a message where a queue has no capacity left behind what is accepted already.
    fn check_queue(
        &self,
        id: QueueId,
        stored: &Stored,
        (atomic, is_known): (bool, bool),
        trial: &Trial,
    ) -> Result<(), Rejection> {
        let message = self.load_in(id, stored);
        let others = trial.coming.get(&id).copied().unwrap_or_default();
        let replaced = trial.replaced.as_ref().filter(|(queue, _)| *queue == id);
        if !self.has_limits()
            || replaced
                .is_some_and(|(_, old)| self.queues[&id].is_no_fuller(old, others.and(message)))
        {
            return Ok(());
        }
        let queue = &self.queues[&id];
        let is_waiting = !queue.settings.paused && !queue.messages.iter().any(Message::is_ready);
        if self.version >= 5 && queue.settings.rabbitmq_rules && is_waiting && !atomic {
            let takers = self.takers(queue).into_iter();
            let credit: u128 = takers.map(|id| u128::from(self.credit(queue, id))).sum();
            if queue.has_capacity(Load::default(), others.and(message).without(credit)) {
                return Ok(());
            }
        }
        // Of neighbours that stand alone only the size together is known.
        let least = match atomic {
            true => others.and(message),
            false => message,
        };
        self.queues[&id].refuse_full(others, message, is_known.then_some(least))
    }

    /// Refuses a message where one of its queues, or its namespace, has no capacity left behind what is accepted already.
    fn check_capacity(
        &self,
        queues: &[QueueId],
        stored: &Stored,
        (atomic, is_known): (bool, bool),
        trial: &mut Trial,
    ) -> Result<(), Rejection> {
        if self.is_admitted {
            return Ok(());
        }
        for id in queues {
            self.check_queue(*id, stored, (atomic, is_known), trial)?;
        }
        let coming = &mut trial.coming;
        let mut targets = queues.iter().map(|id| &self.queues[id]);
        let are_compacted = targets.clone().all(|q| q.settings.compact);
        let are_temporary = targets.all(|q| q.settings.auto_delete || q.exclusive.is_some());
        let halves = match stored.options.allowance {
            Allowance::None => 0,
            Allowance::HalfIfTemporary => are_temporary.into(),
            Allowance::HalfIfCompacted => are_compacted.into(),
            Allowance::Half => 1,
            Allowance::Whole => 2,
        };
        if let Some(room) = &mut trial.room {
            let bytes = u128::from(stored.bytes) * queues.len() as u128;
            room.take((bytes, halves), (atomic, is_known))?;
        }
        for id in queues {
            let others = coming.entry(*id).or_default();
            *others = others.and(self.load_in(*id, stored));
        }
        Ok(())
    }

    /// A message as the limits of one of its queues see it.
    fn load_in(&self, id: QueueId, stored: &Stored) -> Load {
        let size = self.queues[&id].counted_bytes(stored.bytes, stored.options.body_bytes);
        Load::one(size, self.ready_in(id, stored).is_none())
    }
}
