//! Tells a publisher's client when to pause. The notice is repeated during the pause, so that the client does not take the silence for a
//! broken connection.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use crate::input::limits;
use crate::overload::{Admission, Blocked, BudgetSource};
use crate::runtime::sleep_until_some;
use crate::runtime::when_woken::WhenWoken;

/// The pause message for when other publishes have exhausted the budget of in-flight bytes.
const BUSY: &str = "this node has reached its limit of publishes in flight (`limits.publish_bytes_max`, `limits.connection_bytes_max`)";

type Change = WhenWoken<Pin<Box<dyn Future<Output = ()> + Send + Sync>>>;

/// Why a client must pause publishing.
#[derive(Debug)]
pub struct Pause {
    /// How long the pause is expected to last.
    pub retry_after: Duration,
    /// Which resource is exhausted.
    pub message: String,
}

/// Flow control for a publish stream: tracks whether the client must pause, and whether it has been notified.
pub(super) struct Flow {
    admission: Arc<Admission>,
    blocked: watch::Receiver<Option<Blocked>>,
    /// When the stream's next message began to wait for byte budget; `None` if it is not waiting.
    waiting: watch::Receiver<Option<Instant>>,
    /// Resolves when `blocked` or `waiting` changes. Reused across frames, because starting and ending a wait both take locks.
    changed: Change,
    source: BudgetSource,
    /// When the pause notice is repeated; set while the client is paused.
    again_at: Option<Instant>,
}

impl Flow {
    pub(super) fn new(
        admission: &Arc<Admission>,
        waiting: Option<watch::Receiver<Option<Instant>>>,
    ) -> Self {
        let blocked = admission.blocked();
        let waiting = waiting.unwrap_or_else(|| watch::channel(None).1);
        Self {
            admission: Arc::clone(admission),
            changed: next_change(&blocked, &waiting),
            blocked,
            waiting,
            source: admission.publish.of_streams(),
            again_at: None,
        }
    }

    /// Whether publishes are blocked by a resource shortage, so that no input should be read from the client.
    pub(super) fn is_blocked(&self) -> bool {
        self.blocked.borrow().is_some()
    }

    /// Whether the client was told to pause, so that another notice will follow.
    pub(super) fn is_paused(&self) -> bool {
        self.again_at.is_some()
    }

    /// Waits for the next notice to send to the client: `Some` to pause, or `None` to resume. Cancel safe.
    pub(super) async fn next(&mut self) -> Option<Pause> {
        loop {
            let now = Instant::now();
            let due = match (self.pause(now), self.again_at) {
                (Some(retry_after), again_at) if again_at.is_none_or(|at| at <= now) => {
                    self.again_at = Some(now + limits::FLOW_AGAIN);
                    return Some(Pause {
                        retry_after,
                        message: self.why(),
                    });
                }
                (None, Some(_)) => {
                    self.again_at = None;
                    return None;
                }
                (Some(_), again_at) => again_at,
                (None, None) => self.waiting_told_at(),
            };
            tokio::select! {
                biased;
                () = &mut self.changed => self.changed = next_change(&self.blocked, &self.waiting),
                () = sleep_until_some(due) => {}
            }
        }
    }

    /// How long the client should pause, if at all.
    fn pause(&self, now: Instant) -> Option<Duration> {
        if let Some(blocked) = *self.blocked.borrow() {
            return Some(blocked.retry_after());
        }
        let told_at = self.waiting_told_at()?;
        (told_at <= now).then(|| self.source.retry_after())
    }

    /// Describes which resource is exhausted.
    fn why(&self) -> String {
        let blocked = *self.blocked.borrow();
        blocked.map_or_else(
            || BUSY.to_owned(),
            |blocked| {
                let problem = self.admission.blocked_problem(&blocked);
                problem.message().to_owned()
            },
        )
    }

    fn waiting_told_at(&self) -> Option<Instant> {
        let since = *self.waiting.borrow();
        since.map(|since| since + limits::FLOW_PATIENCE)
    }
}

/// Returns a future that resolves at the next change of `blocked` or `waiting`.
fn next_change(
    blocked: &watch::Receiver<Option<Blocked>>,
    waiting: &watch::Receiver<Option<Instant>>,
) -> Change {
    let (mut blocked, mut waiting) = (blocked.clone(), waiting.clone());
    blocked.mark_unchanged();
    waiting.mark_unchanged();
    WhenWoken::new(Box::pin(async move {
        tokio::select! {
            Ok(()) = blocked.changed() => {}
            Ok(()) = waiting.changed() => {}
            // The node is stopping; the stream is notified of that elsewhere.
            else => std::future::pending().await,
        }
    }))
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;
    use crate::overload::AdmissionConfig;

    #[tokio::test(start_paused = true)]
    async fn a_pause_is_told_again_and_again_and_its_end_once() {
        let admission = Arc::new(Admission::new(AdmissionConfig {
            disk_free_bytes_min: 100,
            disk_free_percent_min: 0,
            ..AdmissionConfig::default()
        }));
        let mut flow = Flow::new(&admission, None);
        assert!(flow.next().now_or_never().is_none());
        admission.disk_measured(99, 1_000);
        assert!(flow.is_blocked());
        let told = flow.next().now_or_never().unwrap().unwrap();
        assert!(told.message.contains("disk space"), "{told:?}");
        assert!(flow.next().now_or_never().is_none());
        let before = Instant::now();
        assert!(flow.next().await.is_some());
        assert_eq!(before.elapsed(), limits::FLOW_AGAIN);
        admission.disk_measured(900, 1_000);
        let told = flow.next().now_or_never().unwrap();
        assert!(told.is_none());
        assert!(flow.next().now_or_never().is_none());
    }
}
