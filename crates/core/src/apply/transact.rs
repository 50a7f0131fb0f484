//! Applies the `Transact` command.
//!
//! The state has no rollback. So the effects of the settlements are first predicted (`delivery/preview.rs`), and the messages are checked
//! against that prediction. Only then is anything changed.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use super::publish::{IncomingLoad, PendingEffects, PendingKeys, check_publish};
use super::settle::is_in_bounds;
use super::{Answer, check};
use crate::command::{Settle, SettleKind, SettleRange, Transact};
use crate::data::exchange::MessageHeaders;
use crate::data::id::Position;
use crate::data::limits::TRANSACTION_SETTLEMENTS_MAX;
use crate::data::outcome::{Outcome, Rejection, SettleException};
use crate::data::version::{KEY_OWNERS, TRANSACTIONS};
use crate::delivery::preview::SettlementPreview;
use crate::state::State;
use crate::state::namespace::Namespace;

impl State {
    pub(super) fn transact(
        &mut self,
        at: Position,
        command: &Transact,
        headers: &dyn MessageHeaders,
    ) -> Answer {
        let must = "wait until the cluster is upgraded";
        check(self.has(TRANSACTIONS), "transaction", must)?;
        check_shape(command, self.version())?;
        let namespace = self.find_namespace(&command.namespace)?;
        if let Some(request) = command.request
            && let Some(accepted) = self.known_transaction(request, namespace.row.created_at)?
        {
            return Ok(Outcome::Transacted {
                accepted,
                duplicate: true,
            });
        }
        if let Some(session) = command.settle.session {
            let owner = command.settle.owner.ok_or(Rejection::SessionNotFound)?;
            self.connected_session(session, owner)?;
        }
        let ranges = command.settle.ranges.iter();
        let mut queues = ranges.filter_map(|range| self.queues.get(&range.queue));
        let are_here = queues.all(|queue| *queue.namespace == *command.namespace);
        let must = "name only queues of the namespace";
        check(are_here, "settle.ranges", must)?;
        let (pending, settlements) = self.judge_settlements(namespace, &command.settle);
        let judged = self.judge(namespace, at, &command.publish, headers, pending);
        if !settlements.is_empty() || judged.has_refusal() {
            let items = judged.into_refused().collect();
            return Ok(Outcome::TransactionRefused { settlements, items });
        }
        self.settle_as_foreseen(at.place, &command.settle);
        let (accepted, _) = self.store(at, &command.publish, judged, headers);
        if let Some(request) = command.request {
            self.remember_transaction(request, &accepted);
        }
        Ok(Outcome::Transacted {
            accepted,
            duplicate: false,
        })
    }

    /// Returns the predicted effect of the valid settlements, and the invalid settlements.
    fn judge_settlements(
        &self,
        namespace: &Namespace,
        settle: &Settle,
    ) -> (PendingEffects, Vec<SettleException>) {
        let (mut preview, mut wrong) = (SettlementPreview::default(), Vec::new());
        let (has_quota, mut acked_bytes) = (namespace.row.quota.max_bytes > 0, 0);
        for (range, place) in settle.ranges.iter().zip(0..) {
            if let Err(status) = preview.add(self, range) {
                wrong.push(SettleException {
                    range: place,
                    first_offset: range.first_offset,
                    count: 1,
                    status,
                });
            } else if has_quota && range.kind == SettleKind::Ack {
                acked_bytes += self.bytes_freed_by(range);
            }
        }
        let pending = PendingEffects {
            pending_keys: PendingKeys::after(self, &preview),
            incoming: IncomingLoad::after(preview.held),
            acked_bytes,
        };
        (pending, wrong)
    }

    /// The quota bytes that an ack frees. An ack in a consumer group frees none, because the stream keeps the message.
    fn bytes_freed_by(&self, ack: &SettleRange) -> u128 {
        let queue = self.queues.get(&ack.queue);
        let queue = queue.filter(|queue| queue.is_work_queue());
        let store = &self.context.messages;
        queue.map_or(0, |queue| store[queue.source].bytes_of(ack.first_offset, 1))
    }

    fn settle_as_foreseen(&mut self, place: u32, settle: &Settle) {
        if settle.ranges.is_empty() {
            return;
        }
        // Tolerate a failed nack or release: an earlier settlement of the same key may have ended its lease, which also requeued the message.
        let is_harmless = |exception: &SettleException| {
            let range = settle.ranges.get(exception.range as usize);
            !range.is_some_and(|range| matches!(range.kind, SettleKind::Ack | SettleKind::Reject))
        };
        match self.settle(place, settle) {
            Ok(Outcome::Settled { exceptions, .. }) if exceptions.iter().all(is_harmless) => {}
            _ => self.context.halt("a transaction was done in part"),
        }
    }
}

fn check_shape(command: &Transact, version: u32) -> Result<(), Rejection> {
    let (ranges, publish) = (&command.settle.ranges, &command.publish);
    let may_have_session = version >= KEY_OWNERS && ranges.is_empty();
    let is_allowed = may_have_session || command.settle.session.is_none();
    check(is_allowed, "settle.session", "not be set")?;
    let field = "settle.ranges";
    let count = ranges.len();
    check(
        count <= TRANSACTION_SETTLEMENTS_MAX,
        field,
        "be up to 1,000",
    )?;
    let must = "not be empty where nothing is published";
    check(count > 0 || !publish.runs.is_empty(), field, must)?;
    let ends_one = |range: &SettleRange| {
        range.count == 1 && is_in_bounds(range) && !matches!(range.kind, SettleKind::Extend { .. })
    };
    check(ranges.iter().all(ends_one), field, "each end one lease")?;
    let mut named = BTreeSet::new();
    let is_first = |range: &SettleRange| named.insert((range.queue, range.first_offset));
    let must = "name each message only once";
    check(ranges.iter().all(is_first), field, must)?;
    let is_plain = publish.namespace == command.namespace
        && publish.atomic
        && publish.producer.is_none()
        && publish.request.is_none()
        && publish.takes.is_none();
    let has_marks = !(publish.keys.is_empty() && publish.deduplication_ids.is_empty());
    let must = "be a plain atomic publish in the same namespace";
    if publish.runs.is_empty() {
        return check(is_plain && !has_marks, "publish", must);
    }
    check(is_plain, "publish", must)?;
    check_publish(publish, version)
}
