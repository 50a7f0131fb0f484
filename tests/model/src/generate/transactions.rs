//! Transactions: most are right, some have a wrong item, and a few are no transactions at all.

use ticketrail_core::command::{
    Command, Publish, PublishRequest, PublishRun, Settle, SettleKind, SettleRange, Transact,
};
use ticketrail_core::{Fence, SessionId};

use super::super::state::Model;
use super::Generator;

impl Generator {
    pub(super) fn transaction(&mut self, model: &Model) -> Command {
        let mut ranges = self.settlements(model);
        let first = ranges
            .first()
            .and_then(|first| model.queues.get(&first.queue));
        let namespace = match first {
            Some(queue) if !self.wrong() => queue.namespace.clone(),
            _ => self.some_queue(model).0,
        };
        if !self.wrong() {
            let queue = |range: &SettleRange| model.queues.get(&range.queue);
            ranges.retain(|range| queue(range).is_none_or(|queue| queue.namespace == namespace));
        }
        let mut runs: Vec<PublishRun> = Vec::new();
        for _ in 0..self.dice.below(3) {
            let count = u32::try_from(self.dice.between(1, 3)).expect("few");
            let mut run = self.run(model, &namespace, count, 1);
            // What the settlements leave matters most in their own queue.
            if let Some(queue) = first.filter(|_| self.dice.one_in(2)) {
                (run.exchange, run.routing_key) = (String::new(), queue.name.clone());
            }
            runs.push(run);
        }
        let mut transact = Transact {
            request: self.dice.one_in(2).then(|| self.transaction_request(model)),
            settle: Settle {
                session: None,
                owner: None,
                ranges,
                reasons: Vec::new(),
            },
            publish: Publish {
                namespace: namespace.clone(),
                producer: None,
                atomic: true,
                runs,
                takes: None,
                request: None,
                keys: Vec::new(),
                deduplication_ids: Vec::new(),
                publisher: ticketrail_core::UserId::ANONYMOUS,
            },
            namespace,
        };
        if self.wrong() {
            self.spoil(model, &mut transact);
        }
        self.with_reasons(Command::Transact(transact))
    }

    /// Of single messages, each once. Those of one key often come together.
    fn settlements(&mut self, model: &Model) -> Vec<SettleRange> {
        let mut ranges: Vec<SettleRange> = Vec::new();
        for _ in 0..self.dice.below(3) {
            let many = match self.dice.one_in(6) {
                true => self.ended_lease(model),
                false => None,
            };
            let many = many.unwrap_or_else(|| self.settle_range(model));
            for k in 0..u64::from(many.count.min(3)) {
                let mut one = SettleRange {
                    first_offset: ticketrail_core::Offset(many.first_offset.0.wrapping_add(k)),
                    first_fence: Fence(many.first_fence.0.wrapping_add(k)),
                    count: 1,
                    ..many
                };
                if matches!(one.kind, SettleKind::Extend { .. }) {
                    one.kind = SettleKind::Ack;
                }
                let at = |range: &SettleRange| (range.queue, range.first_offset);
                if ranges.iter().all(|other| at(other) != at(&one)) {
                    ranges.push(one);
                }
            }
        }
        ranges
    }

    /// The last lease of a message that nobody holds.
    fn ended_lease(&mut self, model: &Model) -> Option<SettleRange> {
        let ended = model.queues.values().flat_map(|queue| {
            let messages = queue.messages.iter().filter(|m| !m.is_leased());
            messages.filter_map(|m| Some((queue.id, m.offset, m.fence?)))
        });
        let ended: Vec<_> = ended.collect();
        let &(queue, first_offset, first_fence) =
            (!ended.is_empty()).then(|| self.dice.pick(&ended))?;
        Some(SettleRange {
            queue,
            first_offset,
            count: 1,
            first_fence,
            kind: self.settle_kind(),
            reason: None,
        })
    }

    /// A new request, or one that comes again, perhaps with another digest. It may have the id of a request to publish.
    fn transaction_request(&mut self, model: &Model) -> PublishRequest {
        if model.transactions.is_empty() || !self.dice.one_in(3) {
            return self.request(model);
        }
        let known = self.dice.pick(&model.transactions).request;
        PublishRequest {
            id: known.id,
            digest: known.digest ^ u64::from(self.dice.one_in(4)),
        }
    }

    fn spoil(&mut self, model: &Model, c: &mut Transact) {
        match self.dice.below(6) {
            0 => c.settle.session = Some(SessionId(1)),
            1 => c.settle.ranges.extend(c.settle.ranges.first().cloned()),
            2 => c.settle.ranges.push(self.settle_range(model)),
            3 => c.publish.namespace = self.namespace(),
            4 => c.publish.atomic = false,
            _ => c.publish.request = c.request,
        }
    }
}
