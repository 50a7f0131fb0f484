//! Quota usage of namespaces. The counts are updated incrementally, so no command has to scan a namespace.

use crate::command::Allowance;
use crate::data::id::{ExchangeId, QueueId};
use crate::data::limits::{NAMESPACE_DEDUPLICATION_IDS_MAX, QUOTA_ALLOWANCE_BYTES_MAX};
use crate::data::outcome::Rejection;
use crate::data::quota::{Quota, QuotaUse};
use crate::state::State;
use crate::state::namespace::Namespace;

impl State {
    /// The quota of a namespace, and how much of it is used. None if it has no limit, or is not there.
    #[must_use]
    pub fn quota(&self, namespace: &str) -> Option<(Quota, QuotaUse)> {
        let space = self.namespaces.get(namespace)?;
        let used = QuotaUse {
            queues: (space.queues.len() + space.groups.len()) as u64,
            bytes: u64::try_from(self.bytes_in(space)).unwrap_or(u64::MAX),
            routes: space.bindings + space.exchanges.len() as u64 + space.schedules,
            deduplication_ids: self.context.deduplication.counts.of(namespace),
        };
        (space.row.quota != Quota::default()).then_some((space.row.quota, used))
    }

    pub(crate) fn bytes_in(&self, namespace: &Namespace) -> u128 {
        self.context.messages.meters.bytes(namespace.meter)
    }

    /// Whether the namespace may have one more queue, stream or group.
    pub(crate) fn check_queue_quota(&self, namespace: &str) -> Result<(), Rejection> {
        self.check_queue_quota_after(namespace, 0)
    }

    /// The same, once it has so many `others` more.
    pub(crate) fn check_queue_quota_after(
        &self,
        namespace: &str,
        others: u64,
    ) -> Result<(), Rejection> {
        let (quota, used) = self.quota(namespace).unwrap_or_default();
        check_count(
            namespace,
            "max_queues",
            quota.max_queues,
            used.queues + others,
        )
    }

    /// Whether the namespace may have one more exchange, binding or schedule.
    pub(crate) fn check_route_quota(&self, namespace: &str) -> Result<(), Rejection> {
        let (quota, used) = self.quota(namespace).unwrap_or_default();
        check_count(namespace, "max_routes", quota.max_routes, used.routes)
    }

    /// Must be called when a quota of deduplication ids changes.
    pub(crate) fn count_extra_ids(&mut self) {
        let limits = self
            .namespaces
            .values()
            .map(Namespace::deduplication_ids_max);
        let extras = limits.map(|limit| limit.saturating_sub(NAMESPACE_DEDUPLICATION_IDS_MAX));
        self.extra_ids = extras.fold(0, u64::saturating_add);
    }

    /// Starts counting a new or restored queue's messages towards its namespace's quota. Skips consumer groups, which own no messages.
    pub(crate) fn meter_queue(&mut self, id: QueueId) {
        let Some(queue) = self.queues.get(&id).filter(|queue| !queue.is_group()) else {
            return;
        };
        let Some(namespace) = self.namespaces.get_unmarked(&*queue.namespace) else {
            return;
        };
        let store = &mut self.context.messages;
        let meter = *namespace.meter.get_or_insert_with(|| store.meters.open());
        for source in [Some(queue.source), queue.kept].into_iter().flatten() {
            store.connect(source, meter);
        }
    }

    /// Adds `more` (negative for removals) to the binding counts of the cluster and of the exchange's namespace.
    pub(crate) fn count_bindings(&mut self, exchange: ExchangeId, more: i64) {
        self.binding_count = self.binding_count.saturating_add_signed(more);
        if let Some(exchange) = self.exchanges.get(&exchange)
            && let Some(namespace) = self.namespaces.get_unmarked(&exchange.row.namespace)
        {
            namespace.bindings = namespace.bindings.saturating_add_signed(more);
        }
    }
}

impl Namespace {
    /// How many bytes a namespace with a quota of bytes may hold after a publish. An allowance that has a condition counts as none.
    pub(crate) fn bytes_max(&self, allowance: Allowance) -> u128 {
        let (limit, excess) = (self.row.quota.max_bytes, u128::from(self.row.excess_bytes));
        let whole = u128::from(limit.min(QUOTA_ALLOWANCE_BYTES_MAX));
        u128::from(limit)
            + match allowance {
                Allowance::None | Allowance::HalfIfTemporary | Allowance::HalfIfCompacted => 0,
                Allowance::Half => excess + whole / 2,
                Allowance::Whole => excess + whole,
            }
    }

    pub(crate) fn deduplication_ids_max(&self) -> u64 {
        match self.row.quota.max_deduplication_ids {
            0 => NAMESPACE_DEDUPLICATION_IDS_MAX,
            limit => limit,
        }
    }
}

fn check_count(
    namespace: &str,
    quota: &'static str,
    limit: u64,
    used: u64,
) -> Result<(), Rejection> {
    if limit == 0 || used < limit {
        return Ok(());
    }
    Err(Rejection::QuotaExceeded {
        namespace: namespace.into(),
        quota,
        limit,
    })
}
