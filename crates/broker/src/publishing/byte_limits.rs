//! The limits of bytes in a namespace, as this node knows them. A protocol adapts its publishes to them.

use ticketrail_core::{Quota, QuotaUse, State};

use crate::broker::authorized::AuthorizedBroker;

impl AuthorizedBroker {
    /// The quota of a namespace and its use; `None` if it has no limit of bytes.
    #[must_use]
    pub fn byte_quota(&self, namespace: &str) -> Option<(Quota, QuotaUse)> {
        let quota = self.replica().with_state(|state| state.quota(namespace));
        quota.filter(|(quota, _)| quota.max_bytes > 0)
    }

    /// Whether a publish should tell [the sizes of its bodies](ticketrail_core::command::RunOptions::body_bytes). Messages of different
    /// sizes then share no run, which costs time and memory.
    #[must_use]
    pub fn limits_bodies(&self, namespace: &str) -> bool {
        let look = |state: &State| state.limits_bodies(namespace);
        self.replica().with_state(look)
    }
}
