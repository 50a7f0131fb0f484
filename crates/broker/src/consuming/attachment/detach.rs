//! Records in the log that a consumer's connection has ended.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use ticketrail_core::command::DetachConsumer;
use ticketrail_core::version::LASTING_NAMES;
use ticketrail_core::{Command, Owner, SessionId};
use ticketrail_proto::error::Reason;
use tokio::time::Instant;

use crate::consuming::Deliverer;
use crate::consuming::drain::Detaching;

/// How long to try to record the end of a connection in the log. After that, `sessions::reconcile` detaches the session.
pub(super) const DETACH_MAX: Duration = Duration::from_secs(10);

/// How a connection ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Detach {
    /// The session cannot be resumed, so it ends at once.
    Release,
    /// The client closed cleanly.
    InOrder,
    /// The connection broke without a clean close.
    Broken,
}

pub(super) fn detach_in_background(
    deliverer: &Arc<Deliverer>,
    session: SessionId,
    owner: Owner,
    how: Detach,
) {
    let Ok(runtime) = tokio::runtime::Handle::try_current() else {
        return;
    };
    let detaching = Detaching::begin(deliverer);
    let enclose = Arc::clone(&deliverer.enclose);
    let task = async move {
        let detach = Command::DetachConsumer(DetachConsumer {
            session,
            owner,
            release: how == Detach::Release,
            // Set `in_order` only once all nodes support it: an older node would ignore the field, and its state would diverge.
            in_order: how == Detach::InOrder
                && detaching.deliverer().log.state_version() >= LASTING_NAMES,
        });
        let result = detaching
            .deliverer()
            .log
            .submit_whole(&detach, Instant::now() + DETACH_MAX)
            .await;
        if let Err(problem) = result
            && problem.reason() != Reason::SessionNotFound
        {
            tracing::debug!(%session, %problem, "the end of a connection was not recorded");
        }
    };
    runtime.spawn(enclose(task.boxed()));
}
