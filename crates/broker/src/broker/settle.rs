//! Settling by receipt, on any node and without a consumer.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_core::outcome::SettleException;
use ticketrail_core::version::RESERVED_LEASES;
use ticketrail_core::{Command, Offset, Outcome, Rejection, SettleFate, State};
use ticketrail_proto::error::Problem;
use ticketrail_proto::receipt::Receipt;
use ticketrail_proto::{public, v1};
use tokio::time::Instant;

use super::authorized::AuthorizedBroker;
use crate::consuming::reasons::FailureReasons;
use crate::consuming::settle::Settled;
use crate::input::check;
use crate::input::limits::SETTLE_ITEMS_MAX;
use crate::input::namespace::namespace_or_default;
use crate::input::settlement::kind_of_item;
use crate::log::route::Urgency;
use crate::log::submit::unexpected;

impl AuthorizedBroker {
    /// Settles deliveries by their receipts. Each succeeds or fails independently.
    ///
    /// # Errors
    /// A field or receipt is invalid; the caller may not consume one of the queues; no such queue; no leader in time; outcome unknown
    /// (retry the call: deliveries that the same receipt has already settled are reported as such).
    pub async fn settle(
        &self,
        request: &v1::SettleRequest,
        deadline: Instant,
    ) -> Result<v1::SettleResponse, Problem> {
        let batch = self.checked_batch(request, deadline).await?;
        let settled =
            self.settle_leases(batch.ranges.clone(), &batch.reasons, Urgency::Now, deadline);
        Ok(batch.response(&settled.await?))
    }

    /// As [`Self::settle`], but each release defers its message: only a [request for its offset](crate::ReceiveRequest::at) gets it again.
    ///
    /// # Errors
    /// Those of [`Self::settle`].
    pub async fn defer(
        &self,
        request: &v1::SettleRequest,
        deadline: Instant,
    ) -> Result<v1::SettleResponse, Problem> {
        let mut batch = self.checked_batch(request, deadline).await?;
        for range in &mut batch.ranges {
            if let SettleKind::Release { .. } = range.kind {
                range.kind = SettleKind::DEFER;
            }
        }
        let settled =
            self.settle_leases(batch.ranges.clone(), &batch.reasons, Urgency::Now, deadline);
        Ok(batch.response(&settled.await?))
    }

    /// As [`Self::settle`], for a few items. An extended lease then lasts even if an earlier message of its key returns: that one waits.
    /// Until the cluster is upgraded, the lease is recalled like any other.
    ///
    /// # Errors
    /// Those of [`Self::settle`].
    pub async fn reserve(
        &self,
        request: &v1::SettleRequest,
        deadline: Instant,
    ) -> Result<v1::SettleResponse, Problem> {
        if self.log().state_version() < RESERVED_LEASES {
            return self.settle(request, deadline).await;
        }
        let batch = self.checked_batch(request, deadline).await?;
        self.require_leases(&batch.ranges, deadline).await?;
        let command = Command::Reserve(batch.reasons.command(None, batch.ranges.clone()));
        let submitted = self.submit_checked(&request.namespace, None, &command, &[], deadline);
        match submitted.await? {
            (position, Outcome::Settled { exceptions, fates }) => Ok(batch.response(&Settled {
                position,
                exceptions,
                fates,
            })),
            (_, other) => Err(unexpected(&other)),
        }
    }

    /// Checks a request, and reads its receipts.
    async fn checked_batch(
        &self,
        request: &v1::SettleRequest,
        deadline: Instant,
    ) -> Result<SettleBatch, Problem> {
        let (namespace, queue, items) = (&request.namespace, &request.queue, &request.items);
        check::namespace(namespace)?;
        let batch = if queue.is_empty() {
            let batch = SettleBatch::new(items, |receipt| self.read_receipt(receipt));
            if batch.is_err() && !items.is_empty() {
                self.require_to_settle(namespace, "").await?;
            }
            let batch = batch?;
            if !namespace.is_empty() {
                self.check_namespace(namespace, &batch.ranges, "items")?;
            }
            batch
        } else {
            check::name(queue, "queue")?;
            self.require_to_settle(namespace, queue).await?;
            let receipts = self.receipts(namespace, queue);
            let batch =
                SettleBatch::new(items, |receipt| self.read_receipt_of(&receipts, receipt))?;
            // The receipts identify their queue by id, but a queue with the requested name must still exist.
            let is_known = |state: &State| {
                state
                    .queue(namespace_or_default(namespace), queue)
                    .is_some()
            };
            if !self.replica().with_state(is_known)
                && !self.broker().read(deadline, is_known).await?
            {
                return Err(self.not_found(namespace, queue));
            }
            batch
        };
        Ok(batch)
    }

    /// Settles ranges of leases that come from the caller's receipts.
    pub(crate) async fn settle_leases(
        &self,
        ranges: Vec<SettleRange>,
        reasons: &FailureReasons,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<Settled, Problem> {
        self.require_leases(&ranges, deadline).await?;
        let deliverer = &self.broker().parts.deliverer;
        deliverer
            .settle(None, None, ranges, reasons, urgency, deadline)
            .await
    }

    /// The error for a settlement whose result or traceback the log has refused.
    pub(crate) fn output_refusal(&self, rejection: &Rejection) -> Problem {
        match rejection {
            Rejection::QuotaFull {
                namespace, limit, ..
            } => Problem::quota_full_for_output(namespace, *limit),
            Rejection::InvalidField { field: "queue", .. } => not_of_a_work_queue().inside("item"),
            _ => self.problem_for(rejection),
        }
    }

    /// Fails at the first receipt that belongs to another namespace; receipts of deleted queues are accepted.
    /// `ranges` must have one lease per item of the request's list `field`, so that the error can give the item's index.
    pub(crate) fn check_namespace(
        &self,
        namespace: &str,
        ranges: &[SettleRange],
        field: &str,
    ) -> Result<(), Problem> {
        self.replica().with_state(|state| {
            let mut place = 0;
            for neighbours in ranges.chunk_by(|one, next| one.queue == next.queue) {
                let queue = state.queue_by_id(neighbours[0].queue);
                if queue.is_some_and(|queue| queue.namespace != namespace) {
                    let field = format!("{field}[{place}].receipt");
                    let must = "a receipt from the named namespace, but it is from another";
                    return Err(Problem::invalid_field(field, must));
                }
                place += neighbours.iter().map(|range| range.count).sum::<u32>();
            }
            Ok(())
        })
    }
}

pub(crate) fn not_of_a_work_queue() -> Problem {
    let must = "from a work queue: the messages of a consumer group have no status";
    Problem::invalid_field("receipt", must)
}

/// Checks an item, and returns the range of its one lease. Field paths are relative to the item.
pub(crate) fn lease_of(
    item: &v1::SettleItem,
    read: impl Fn(&[u8]) -> Result<Receipt, Problem>,
    reasons: &mut FailureReasons,
) -> Result<SettleRange, Problem> {
    let kind = kind_of_item(item)?;
    let receipt = read(&item.receipt)?;
    Ok(SettleRange {
        queue: receipt.queue,
        first_offset: receipt.offset,
        count: 1,
        first_fence: receipt.fence,
        kind,
        reason: reasons.add(&item.failure_reason),
    })
}

/// The items of a settle request, with consecutive leases merged into ranges.
#[derive(Default)]
struct SettleBatch {
    ranges: Vec<SettleRange>,
    reasons: FailureReasons,
    /// For each range, the index of its first item.
    first_items: Vec<usize>,
}

impl SettleBatch {
    fn new(
        items: &[v1::SettleItem],
        read: impl Fn(&[u8]) -> Result<Receipt, Problem>,
    ) -> Result<Self, Problem> {
        if items.is_empty() || items.len() > SETTLE_ITEMS_MAX {
            let must = format!("1..{SETTLE_ITEMS_MAX} items, it has {}", items.len());
            return Err(Problem::invalid_field("items", must));
        }
        let mut batch = Self::default();
        for (place, item) in items.iter().enumerate() {
            let next = lease_of(item, &read, &mut batch.reasons);
            let next = next.map_err(|problem| problem.inside(&format!("items[{place}]")))?;
            if let Some(last) = batch.ranges.last_mut()
                && (last.queue, last.kind, last.reason) == (next.queue, next.kind, next.reason)
                && last.first_offset.plus(last.count.into()) == next.first_offset
                && last.first_fence.0.checked_add(last.count.into()) == Some(next.first_fence.0)
            {
                last.count += 1;
            } else {
                batch.first_items.push(place);
                batch.ranges.push(next);
            }
        }
        Ok(batch)
    }

    fn response(&self, settled: &Settled) -> v1::SettleResponse {
        v1::SettleResponse {
            results: self.results(&settled.exceptions),
            position: Some(public::commit_position(settled.position)),
            fates: self.fates(&settled.fates),
        }
    }

    /// One result for each item.
    fn results(&self, exceptions: &[SettleException]) -> Vec<v1::SettleResult> {
        let result = |outcome: v1::SettleOutcome, lease: Option<Duration>| v1::SettleResult {
            outcome: outcome as i32,
            lease_remaining: lease.map(public::duration_to_proto),
        };
        let mut results = Vec::new();
        for range in &self.ranges {
            let lease = match range.kind {
                SettleKind::Extend { lease_ms } => Some(Duration::from_millis(lease_ms)),
                _ => None,
            };
            results.extend((0..range.count).map(|_| result(v1::SettleOutcome::Ok, lease)));
        }
        for exception in exceptions {
            let items = self.items(exception.range, exception.first_offset, exception.count);
            results[items].fill(result(public::settle_outcome(exception.status), None));
        }
        results
    }

    /// What happened to each nacked or rejected message, keyed by the index of its item in the request.
    fn fates(&self, fates: &[SettleFate]) -> BTreeMap<u32, v1::Fate> {
        let each = fates.iter().flat_map(|run| {
            let items = self.items(run.range, run.first_offset, run.count);
            items.map(|item| (item as u32, public::fate(run.fate.clone())))
        });
        each.collect()
    }

    /// Maps `count` messages of a range, starting at `first_offset`, to the indexes of their items in the request.
    fn items(&self, range: u32, first_offset: Offset, count: u32) -> Range<usize> {
        let Some(whole) = self.ranges.get(range as usize) else {
            return 0..0;
        };
        let skipped = (first_offset.0 - whole.first_offset.0) as usize;
        let first = self.first_items[range as usize] + skipped;
        first..first + count as usize
    }
}
