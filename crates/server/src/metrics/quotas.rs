//! How much of their quotas namespaces use.

use ticketrail_core::State;

use super::names as n;
use super::text::Text;
use crate::limits;

/// All quota limits that are set. Only those closest to being reached appear in the metrics.
pub(super) struct Quotas(Vec<Limit>);

struct Limit {
    namespace: String,
    quota: &'static str,
    used: u64,
    max: u64,
}

impl Quotas {
    pub(super) fn of(state: &State) -> Self {
        let mut all = Vec::new();
        for namespace in state.namespaces() {
            let (max, used) = state.quota(namespace).unwrap_or_default();
            let parts = [
                ("max_bytes", used.bytes, max.max_bytes),
                ("max_queues", used.queues, max.max_queues),
                ("max_routes", used.routes, max.max_routes),
                (
                    "max_deduplication_ids",
                    used.deduplication_ids,
                    max.max_deduplication_ids,
                ),
            ];
            for (quota, used, max) in parts.into_iter().filter(|(.., max)| *max > 0) {
                let namespace = namespace.to_owned();
                all.push(Limit {
                    namespace,
                    quota,
                    used,
                    max,
                });
            }
        }
        Self(all)
    }

    pub(super) fn write(mut self, text: &mut Text) {
        let share = |limit: &Limit| limit.used as f64 / limit.max as f64;
        self.0.sort_by(|a, b| share(b).total_cmp(&share(a)));
        self.0.truncate(limits::QUOTAS_SHOWN_MAX);
        text.begin(&n::QUOTA_USED);
        for limit in &self.0 {
            text.sample(&n::QUOTA_USED, &[&limit.namespace, limit.quota], limit.used);
        }
        text.begin(&n::QUOTA_MAX);
        for limit in &self.0 {
            text.sample(&n::QUOTA_MAX, &[&limit.namespace, limit.quota], limit.max);
        }
    }
}
