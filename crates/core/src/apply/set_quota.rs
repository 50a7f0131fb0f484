//! `SetQuota`. Its tests are in `stories/quotas.rs`.

use super::Answer;
use crate::command::SetQuota;
use crate::data::outcome::{Outcome, Rejection};
use crate::data::version::{DEDUPLICATION_QUOTAS, RUN_OPTIONS};
use crate::state::State;

impl State {
    pub(super) fn set_quota(&mut self, command: &SetQuota) -> Answer {
        let namespace = self.namespaces.get(&command.namespace);
        let used = namespace.filter(|_| self.has(RUN_OPTIONS));
        let used = used.map_or(0, |namespace| self.bytes_in(namespace));
        let max_ids = command
            .max_deduplication_ids
            .filter(|_| self.has(DEDUPLICATION_QUOTAS));
        let Some(namespace) = self.namespaces.get_mut(&command.namespace) else {
            return Err(Rejection::NamespaceNotFound {
                namespace: command.namespace.clone(),
            });
        };
        if let Some(limit) = command.max_bytes {
            let excess = u64::try_from(used.saturating_sub(limit.into())).unwrap_or(u64::MAX);
            namespace.row.excess_bytes = if limit == 0 { 0 } else { excess };
        }
        let quota = &mut namespace.row.quota;
        quota.max_queues = command.max_queues.unwrap_or(quota.max_queues);
        quota.max_bytes = command.max_bytes.unwrap_or(quota.max_bytes);
        quota.max_routes = command.max_routes.unwrap_or(quota.max_routes);
        if let Some(max_ids) = max_ids {
            quota.max_deduplication_ids = max_ids;
            self.count_extra_ids();
        }
        Ok(Outcome::Done)
    }
}
