//! Releases the leases of a `Receive` that never reached its client, without counting a delivery.

use std::mem;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_core::{Fence, Grant};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio::time::{Instant, timeout_at};

use super::Deliverer;
use super::drain::Detaching;
use super::reasons::FailureReasons;
use crate::log::route::Urgency;

/// How long to try to release leases. After that they are left to expire.
pub(crate) const GIVE_BACK_MAX: Duration = Duration::from_secs(10);

/// A guard that releases undelivered leases on an error, or when the call is dropped. A dropped call keeps its leases if the client may
/// retry the attempt, since a retry on another node could otherwise get leases that are being released here.
pub(crate) struct Unseen {
    deliverer: Arc<Deliverer>,
    leases: Vec<SettleRange>,
    may_repeat: bool,
}

impl Unseen {
    /// Guards the leases of `grants`. `may_repeat` is true if the client gave an attempt id, and so may retry the call.
    pub(crate) fn of(deliverer: &Arc<Deliverer>, grants: &[Grant], may_repeat: bool) -> Self {
        Self {
            deliverer: Arc::clone(deliverer),
            leases: leased(grants),
            may_repeat,
        }
    }

    /// Keeps the leases, because the client is about to get their messages.
    pub(crate) fn seen(mut self) {
        self.leases.clear();
    }

    /// Releases the leases, and waits until their messages are ready again, but no longer than `until`.
    pub(crate) async fn give_back(mut self, until: Instant) {
        if let Some(given_back) = release(&self.deliverer, mem::take(&mut self.leases)) {
            // The release continues after a timeout.
            let _ = timeout_at(until, given_back).await;
        }
    }
}

impl Drop for Unseen {
    fn drop(&mut self) {
        if !self.may_repeat {
            drop(release(&self.deliverer, mem::take(&mut self.leases)));
        }
    }
}

/// Releases leases in a separate task, since the call that they were granted to may have ended.
fn release(deliverer: &Arc<Deliverer>, leases: Vec<SettleRange>) -> Option<JoinHandle<()>> {
    if leases.is_empty() {
        return None;
    }
    let runtime = Handle::try_current().ok()?;
    let releasing = Detaching::begin(deliverer);
    let enclose = Arc::clone(&deliverer.enclose);
    let task = async move {
        let deadline = Instant::now() + GIVE_BACK_MAX;
        let reasons = FailureReasons::default();
        let released =
            releasing
                .deliverer()
                .settle(None, None, leases, &reasons, Urgency::Now, deadline);
        if let Err(problem) = released.await {
            tracing::debug!(%problem, "messages that no client has seen will be redelivered when their leases expire");
        }
    };
    Some(runtime.spawn(enclose(task.boxed())))
}

/// The leases of `grants`, merged into ranges. Skips grants with fence 0, which show messages without leasing them.
fn leased(grants: &[Grant]) -> Vec<SettleRange> {
    let mut ranges: Vec<SettleRange> = Vec::new();
    for grant in grants.iter().filter(|grant| grant.first_fence != Fence(0)) {
        match ranges.last_mut() {
            Some(last)
                if last.first_offset.plus(u64::from(last.count)) == grant.first_offset
                    && last.first_fence.0 + u64::from(last.count) == grant.first_fence.0 =>
            {
                last.count += grant.count;
            }
            _ => ranges.push(release_of(grant)),
        }
    }
    ranges
}

/// The settlement that releases all leases of a grant.
pub(super) fn release_of(grant: &Grant) -> SettleRange {
    SettleRange {
        queue: grant.queue,
        first_offset: grant.first_offset,
        count: grant.count,
        first_fence: grant.first_fence,
        kind: SettleKind::Release { delay_ms: 0 },
        reason: None,
    }
}
