//! Deferred messages, which are delayed for ever. [`crate::command::SettleKind::DEFER`] has the rules.

use crate::context::ApplyContext;
use crate::data::grant::Grant;
use crate::data::id::{LeaseTime, Offset};
use crate::queue::Queue;
use crate::queue::credit::Credit;

impl Queue {
    pub(crate) fn is_deferred(&self, at: Offset) -> bool {
        self.group.delayed.get(at) == Some(LeaseTime::NEVER)
    }

    /// Whether the message is leased, and was deferred before.
    pub(super) fn was_deferred(&self, at: Offset) -> bool {
        let lease = self.group.lease_of(at);
        lease.is_some_and(|(_, lease)| lease.was_deferred)
    }

    /// Grants a deferred message to a `Receive`. One that has expired becomes ready instead.
    pub(crate) fn grant_deferred(
        &mut self,
        at: Offset,
        credit: &mut Credit,
        deadline: LeaseTime,
        context: &mut ApplyContext,
    ) -> Option<Grant> {
        let expires_at = context.messages[self.source].expires_at(at);
        if expires_at.is_some_and(|end| end <= context.wall_now) {
            self.take_out(at, 1, context);
            let deliveries = self.group.returned.get(at).unwrap_or(0);
            self.make_ready(at, 1, deliveries, context);
            return None;
        }
        let (grant, mut lease) = self.next_grant(at, 1, credit, deadline, None, context)?;
        lease.was_deferred = true;
        self.take_out(at, 1, context);
        self.begin_lease(at, lease, context);
        Some(grant)
    }
}
