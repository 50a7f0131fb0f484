//! `SetQuota`. Its tests are in `stories/quotas.rs`.

use super::Answer;
use crate::command::SetQuota;
use crate::data::outcome::{Outcome, Rejection};
use crate::state::State;

impl State {
    pub(super) fn set_quota(&mut self, command: &SetQuota) -> Answer {
        let Some(namespace) = self.namespaces.get_mut(&command.namespace) else {
            return Err(Rejection::NamespaceNotFound {
                namespace: command.namespace.clone(),
            });
        };
        let quota = &mut namespace.row.quota;
        quota.max_queues = command.max_queues.unwrap_or(quota.max_queues);
        quota.max_bytes = command.max_bytes.unwrap_or(quota.max_bytes);
        quota.max_routes = command.max_routes.unwrap_or(quota.max_routes);
        Ok(Outcome::Done)
    }
}
