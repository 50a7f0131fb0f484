//! The right that a consumer needs, for as long as it consumes.

use std::time::Duration;

use ticketrail_core::Right;
use ticketrail_proto::error::Problem;

use crate::access::{Caller, Resource};
use crate::input::names::is_server_named;
use crate::input::namespace::namespace_or_default;

/// How often an anonymous consumer's activity is recorded again, so that an operator about to require logins also sees long-lived streams.
/// Any consumer is also checked once more this long after a change of rights, since a binding may have been on its way to the log.
const NOTE_AGAIN_AFTER: Duration = Duration::from_secs(10);

/// The permission that a consumer needs to get the messages of one queue or group.
#[derive(Clone)]
pub(crate) struct ConsumerRight {
    pub(crate) caller: Caller,
    pub(crate) namespace: String,
    /// The queue's name, or a consumer group's name combined with its stream's.
    pub(crate) queue: String,
    /// Whether this is an exclusive queue with a broker-generated name. Consuming it needs only some right in the namespace: `publish`
    /// (to receive replies) or `consume` (to get a copy of an exchange's messages).
    is_for_answers: bool,
}

impl ConsumerRight {
    /// The right needed for a queue whose name the caller gave.
    pub(crate) fn on(caller: &Caller, namespace: &str, queue: &str) -> Self {
        Self {
            caller: caller.clone(),
            namespace: namespace_or_default(namespace).to_owned(),
            queue: queue.to_owned(),
            is_for_answers: false,
        }
    }

    /// The right needed for an exclusive queue that the caller creates or owns. The state machine keeps other users out.
    pub(crate) fn on_own(caller: &Caller, namespace: &str, queue: &str) -> Self {
        Self {
            is_for_answers: is_server_named(queue),
            ..Self::on(caller, namespace, queue)
        }
    }

    pub(crate) fn target(&self) -> Resource<'_> {
        Resource::queue(&self.namespace, &self.queue)
    }

    /// Whether the caller has the right now. No use or refusal is recorded.
    pub(crate) fn holds(&self) -> bool {
        let caller = &self.caller;
        let somewhere = |right| caller.may_somewhere(right, &self.namespace);
        caller.may(Right::Consume, self.target())
            || self.is_for_answers && (somewhere(Right::Publish) || somewhere(Right::Consume))
    }

    /// Checks the right before a consumer is attached.
    pub(crate) async fn require(&self) -> Result<(), Problem> {
        self.require_queue().await?;
        if let Some(exchange) = self.caller.revoked_source(&self.namespace, &self.queue) {
            let resource = Resource::name(&self.namespace, &exchange);
            self.caller.require(Right::Consume, resource).await?;
        }
        Ok(())
    }

    async fn require_queue(&self) -> Result<(), Problem> {
        let caller = &self.caller;
        if self.is_for_answers && !caller.may(Right::Consume, self.target()) {
            let namespace = &self.namespace;
            let consumes = caller.may_somewhere(Right::Consume, namespace);
            let right = match consumes {
                true => Right::Consume,
                false => Right::Publish,
            };
            return match caller.require_somewhere(right, namespace).await {
                // Check again after a refusal: this node has just caught up, and may have learned of another right that suffices.
                Err(_) if self.holds() => Ok(()),
                required => required,
            };
        }
        caller.require(Right::Consume, self.target()).await
    }

    /// Checks the right while the consumer is attached. An exclusive queue is its owner's subscription to the exchanges that are bound to
    /// it, so it also ends with the right to one of these.
    pub(crate) fn check(&self) -> Result<(), Problem> {
        match (self.holds(), self.is_for_answers) {
            (true, _) => match self.caller.revoked_source(&self.namespace, &self.queue) {
                Some(exchange) => {
                    (self.caller).check(Right::Consume, Resource::name(&self.namespace, &exchange))
                }
                None => Ok(()),
            },
            (false, true) => {
                (self.caller).check(Right::Publish, Resource::name(&self.namespace, ""))
            }
            (false, false) => self.caller.check(Right::Consume, self.target()),
        }
    }

    /// Records, for the activity report, which right the caller uses to consume this queue.
    fn note(&self) {
        let anywhere = Resource::name(&self.namespace, "");
        match self.caller.may(Right::Consume, self.target()) {
            true => self.caller.note_use(Right::Consume, self.target()),
            false => self.caller.note_use(Right::Publish, anywhere),
        }
    }

    /// Resolves when the caller has lost the right.
    pub(crate) async fn lost(self) -> Problem {
        let mut has_changed = false;
        loop {
            let revision = self.caller.revision();
            if let Err(problem) = self.check() {
                return problem;
            }
            let changed = self.caller.changed(revision);
            let is_noted = self.caller.is_noted();
            if is_noted {
                self.note();
            }
            if is_noted || has_changed {
                has_changed = tokio::time::timeout(NOTE_AGAIN_AFTER, changed)
                    .await
                    .is_ok();
            } else {
                changed.await;
                has_changed = true;
            }
        }
    }
}
