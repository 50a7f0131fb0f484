//! Transactions: all is tried on a copy of the whole model, and done only if nothing was wrong there.

use std::collections::BTreeSet;

use ticketrail_core::command::{PublishRequest, Settle, SettleKind, SettleRange, Transact};
use ticketrail_core::outcome::{AcceptedRange, Outcome, Rejection, SettleException, SettleStatus};
use ticketrail_core::{DeathReason, LeaseTime, Position, WallTime, limits};

use super::settle::{current_lease, is_invalid, status_of_stale};
use super::state::{Message, Model, Phase};
use super::{Answer, normal::invalid};

/// A transaction that is known again by the id of its request.
#[derive(Clone, Debug)]
pub struct Transaction {
    /// The id, and the digest of what it did.
    pub request: PublishRequest,
    /// When it took effect.
    pub at: WallTime,
    /// It is known before this time.
    pub until: LeaseTime,
    /// What was answered.
    pub accepted: Vec<AcceptedRange>,
}

impl Model {
    pub(super) fn transact(&mut self, position: Position, c: &Transact) -> Answer {
        self.check_transaction(c)?;
        self.need_namespace(&c.namespace)?;
        if let Some(answer) = self.transacted_before(c) {
            return answer;
        }
        if let Some(session) = c.settle.session {
            self.connected(session, c.settle.owner.ok_or(Rejection::SessionNotFound)?)?;
            self.reached("transaction of a session");
        }
        let mut named = c.settle.ranges.iter().map(|r| self.queues.get(&r.queue));
        if named.any(|queue| queue.is_some_and(|queue| queue.namespace != c.namespace)) {
            return Err(invalid("settle.ranges"));
        }
        let (mut copy, settlements) = self.try_settlements(position.place, &c.settle);
        let is_right = |index: u32| settlements.iter().all(|wrong| wrong.range != index);
        let ranges = (0..).zip(&c.settle.ranges);
        let acks = ranges.filter(|(index, r)| r.kind == SettleKind::Ack && is_right(*index));
        let room = self.room(&c.namespace, acks.map(|(_, r)| (r.queue, r.first_offset)));
        let judged = copy.judge_all(position, &c.publish, None, room);
        let items = judged.refused();
        if !settlements.is_empty() || !items.is_empty() {
            if !settlements.is_empty() && !items.is_empty() {
                self.reached("transaction with wrong items in both lists");
            }
            return Ok(Outcome::TransactionRefused { settlements, items });
        }
        if !c.settle.ranges.is_empty() {
            let room = self.room(&c.namespace, None);
            let before = self.judge_all(position, &c.publish, None, room);
            if !before.refused().is_empty() {
                self.reached("transaction uses the capacity that it frees");
            }
            self.settle(position.place, &c.settle)?;
        }
        let (accepted, _) = self.store(position, &c.publish, judged);
        if let Some(request) = c.request {
            self.transactions.push(Transaction {
                request,
                at: self.wall_now,
                until: self.lease_now.plus_ms(limits::TRANSACTION_MEMORY_MS),
                accepted: accepted.clone(),
            });
        }
        let duplicate = false;
        Ok(Outcome::Transacted {
            accepted,
            duplicate,
        })
    }

    fn check_transaction(&self, c: &Transact) -> Result<(), Rejection> {
        if !self.has_keys() {
            return Err(invalid("transaction"));
        }
        if c.settle.session.is_some() && (self.version < 5 || !c.settle.ranges.is_empty()) {
            return Err(invalid("settle.session"));
        }
        let (ranges, p) = (&c.settle.ranges, &c.publish);
        let is_wrong = |range: &SettleRange| {
            range.count != 1 || is_invalid(range) || matches!(range.kind, SettleKind::Extend { .. })
        };
        let messages: BTreeSet<_> = ranges.iter().map(|r| (r.queue, r.first_offset)).collect();
        if ranges.len() > limits::TRANSACTION_SETTLEMENTS_MAX
            || ranges.is_empty() && p.runs.is_empty()
            || ranges.iter().any(is_wrong)
            || messages.len() < ranges.len()
        {
            return Err(invalid("settle.ranges"));
        }
        let is_plain = p.producer.is_none() && p.request.is_none() && p.takes.is_none();
        let has_lists = !p.keys.is_empty() || !p.deduplication_ids.is_empty();
        if p.namespace != c.namespace || !p.atomic || !is_plain || p.runs.is_empty() && has_lists {
            return Err(invalid("publish"));
        }
        match p.runs.is_empty() {
            true => Ok(()),
            false => self.check_publish(p, limits::PUBLISH_MESSAGES_MAX),
        }
    }

    /// The answer to a transaction that took effect before; none if it is new.
    fn transacted_before(&mut self, c: &Transact) -> Option<Answer> {
        let request = c.request?;
        let made = self.namespaces_made.get(&c.namespace).copied();
        let mut known = self.transactions.iter().rev();
        let known = known.find(|t| t.request.id == request.id && made <= Some(t.at))?;
        if known.request.digest != request.digest {
            return Some(Err(Rejection::RequestReused));
        }
        let (accepted, duplicate) = (known.accepted.clone(), true);
        self.reached("transaction that came again");
        Some(Ok(Outcome::Transacted {
            accepted,
            duplicate,
        }))
    }

    pub(super) fn forget_transactions(&mut self) {
        let (now, before) = (self.lease_now, self.transactions.len());
        self.transactions.retain(|known| now < known.until);
        if self.transactions.len() < before {
            self.reached("transaction forgotten");
        }
    }

    /// A copy of the model as the messages of a transaction meet it, and the settlements that are wrong.
    fn try_settlements(&mut self, place: u32, c: &Settle) -> (Self, Vec<SettleException>) {
        let (mut copy, mut wrong) = (self.clone(), Vec::new());
        for (index, range) in (0..).zip(&c.ranges) {
            let gives_back = !matches!(range.kind, SettleKind::Ack | SettleKind::Reject);
            match copy.judge_settlement(range) {
                Ok(()) => {
                    if !self.is_current(range) {
                        self.reached("late settlement in a transaction");
                    }
                    if self.queues[&range.queue].is_cancelled(range.first_offset) {
                        self.reached("cancelled message in a transaction");
                    }
                    let one = Settle {
                        ranges: vec![range.clone()],
                        ..c.clone()
                    };
                    copy.settle(place, &one).expect("one range is allowed");
                }
                Err(_) if gives_back && self.is_current(range) => {
                    self.reached("recalled by its own transaction");
                }
                Err(status) => wrong.push(SettleException {
                    range: index,
                    first_offset: range.first_offset,
                    count: 1,
                    status,
                }),
            }
        }
        // What the settlements make ready takes capacity, but cannot be pushed out. Under `rabbitmq_rules` only letters that arrive do.
        for (id, queue) in &mut copy.queues {
            for message in queue.messages.iter_mut().filter(|m| m.is_ready()) {
                let before = self.queues[id].message(message.offset);
                if !before.map_or(queue.settings.rabbitmq_rules, Message::is_ready) {
                    let due = self.lease_now;
                    message.phase = Phase::Delayed { due };
                }
            }
        }
        (copy, wrong)
    }

    fn is_current(&self, range: &SettleRange) -> bool {
        let queue = self.queues.get(&range.queue);
        queue.is_some_and(|q| current_lease(q, range.first_offset, range.first_fence).is_some())
    }

    fn judge_settlement(&self, range: &SettleRange) -> Result<(), SettleStatus> {
        let (offset, fence) = (range.first_offset, range.first_fence);
        if !self.was_used(range.queue, offset) {
            return Err(SettleStatus::NotFound);
        }
        let queue = &self.queues[&range.queue];
        let status = status_of_stale(queue, offset, fence, self.lease_now);
        let was_last = queue.message(offset).filter(|m| m.fence == Some(fence));
        let counts_late = was_last.is_some_and(|message| match (message.phase, range.kind) {
            (Phase::Parked { reason, .. }, SettleKind::Ack) => reason != DeathReason::Rejected,
            (Phase::Parked { .. }, _) => false,
            (_, kind) => matches!(kind, SettleKind::Ack | SettleKind::Reject),
        });
        let counts_late = counts_late
            && status != SettleStatus::AlreadySettled
            && queue.group.is_none_or(|group| fence >= group.first_fence);
        match self.is_current(range) || counts_late {
            true => Ok(()),
            false => Err(status),
        }
    }
}
