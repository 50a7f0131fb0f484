//! Logs one line for each failure of a handler.
//!
//! The line says what happens to the message next, which the cluster reports in its answer to the settlement. The worker's task waits for
//! that answer, so that handlers do not have to.

use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::Shared;
use ticketrail_api::v1::{Fate, FateKind};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::data::convert::from_proto;
use crate::data::settlement::{Settled, Settlement};
use crate::error::Result;

/// How long a log line is held back while waiting for the cluster's answer to the settlement.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);
/// How many log lines may wait for the cluster's answer. Further lines are written at once, without saying what became of the message.
const WAITING_MAX: usize = 1_024;

/// The pending answer to a settlement. Both the log and the job's task may wait for it.
pub(super) type Answer = Shared<oneshot::Receiver<Result<Settled>>>;

/// A failed call of a handler.
#[derive(Debug)]
pub(super) struct Failed {
    pub(super) queue: Arc<str>,
    pub(super) message_id: u64,
    pub(super) delivery_count: u32,
    pub(super) reason: String,
    pub(super) location: Option<&'static Location<'static>>,
    pub(super) panicked: bool,
    /// How the message was settled. `None` if its lease had already been lost.
    pub(super) settlement: Option<Settlement>,
    pub(super) answer: Answer,
    pub(super) at: Instant,
}

/// The handle through which one worker's handler failures are queued for logging.
#[derive(Debug, Clone)]
pub(super) struct FailureLog {
    lines: mpsc::Sender<Line>,
    closed: CancellationToken,
    /// The worker's consumer group, if its queue is a stream.
    group: Option<Arc<str>>,
}

/// A pending log line. It is written on drop, so neither a full channel nor a runtime shutdown can lose it.
struct Line {
    failed: Failed,
    group: Option<Arc<str>>,
    fate: Fate,
}

impl FailureLog {
    /// Returns the log and the future that writes its lines. The future completes after [`close`](Self::close).
    pub(super) fn new(group: Option<Arc<str>>) -> (Self, impl Future<Output = ()>) {
        let (lines, waiting) = mpsc::channel(WAITING_MAX);
        let closed = CancellationToken::new();
        let writing = write_all(waiting, closed.clone());
        let log = Self {
            lines,
            closed,
            group,
        };
        (log, writing)
    }

    pub(super) fn add(&self, failed: Failed) {
        let (group, fate) = (self.group.clone(), Fate::default());
        drop(self.lines.try_send(Line {
            failed,
            group,
            fate,
        }));
    }

    /// Stops the writer once the queued lines are written. Dropping the log is not enough: a handler that blocks its thread keeps a clone.
    pub(super) fn close(&self) {
        self.closed.cancel();
    }
}

async fn write_all(mut waiting: mpsc::Receiver<Line>, closed: CancellationToken) {
    loop {
        let line = closed.run_until_cancelled(waiting.recv()).await;
        let Some(mut line) = line.flatten().or_else(|| waiting.try_recv().ok()) else {
            return;
        };
        let deadline = line.failed.at + ANSWER_TIMEOUT;
        if let Ok(Ok(Ok(settled))) = timeout_at(deadline, &mut line.failed.answer).await {
            line.fate = settled.fate.unwrap_or_default();
        }
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        let (failed, group, fate) = (&self.failed, self.group.as_deref(), &self.fate);
        let (queue, reason) = (&*failed.queue, failed.reason.as_str());
        let (message_id, delivery_count) = (failed.message_id, failed.delivery_count);
        let attempt = match fate.max_deliveries {
            0 => format!("try {delivery_count}"),
            max => format!("try {delivery_count} of {max}"),
        };
        let then = describe(fate, failed.settlement);
        if failed.panicked {
            // Omit the source location, which the panic hook has already printed.
            tracing::error!(
                queue,
                group,
                message_id,
                delivery_count,
                panic = reason,
                then,
                "handler panicked, {attempt}"
            );
        } else {
            tracing::warn!(
                queue,
                group,
                message_id,
                delivery_count,
                error = reason,
                at = failed.location.map(tracing::field::display),
                then,
                "handler failed, {attempt}"
            );
        }
    }
}

fn describe(fate: &Fate, settlement: Option<Settlement>) -> String {
    let target = &fate.dead_letter_target;
    match fate.kind() {
        FateKind::Retried => match from_proto(fate.retry_delay).unwrap_or_default().as_millis() {
            0 => "again at once".to_owned(),
            ms @ 1..1_000 => format!("again in {ms} ms"),
            ms @ 1_000..120_000 => format!("again in {} s", ms.div_ceil(1_000)),
            ms @ 120_000..7_200_000 => format!("again in {} min", ms.div_ceil(60_000)),
            ms => format!("again in {} h", ms.div_ceil(3_600_000)),
        },
        FateKind::DeadLettered => format!("now a dead letter in `{target}`"),
        FateKind::Forwarded => format!("now a dead letter, sent to exchange `{target}`"),
        FateKind::Parked => "parked".to_owned(),
        FateKind::Held => "parked, and its ordering key is blocked".to_owned(),
        FateKind::Dropped => "dropped, as the queue has no dead-letter target".to_owned(),
        FateKind::Cut => "gone, as the stream has deleted it".to_owned(),
        FateKind::Cancelled => "deleted, as it was cancelled".to_owned(),
        FateKind::Unspecified => match settlement {
            Some(Settlement::Reject) => "rejected".to_owned(),
            Some(_) => "nacked".to_owned(),
            None => "lease lost".to_owned(),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::convert::to_proto;
    use futures_util::FutureExt;

    const NACK: Option<Settlement> = Some(Settlement::Nack(None));

    #[test]
    fn a_line_has_the_fate_or_else_the_settlement() {
        for (kind, delay_ms, text) in [
            (FateKind::Retried, 0, "again at once"),
            (FateKind::Retried, 200, "again in 200 ms"),
            (FateKind::Retried, 600_000, "again in 10 min"),
            (FateKind::DeadLettered, 0, "now a dead letter in `dead`"),
            (FateKind::Parked, 0, "parked"),
        ] {
            let fate = Fate {
                kind: kind.into(),
                retry_delay: Some(to_proto(Duration::from_millis(delay_ms))),
                dead_letter_target: "dead".to_owned(),
                ..Fate::default()
            };
            assert_eq!(describe(&fate, NACK), text);
        }
        let without =
            [NACK, Some(Settlement::Reject), None].map(|how| describe(&Fate::default(), how));
        assert_eq!(without, ["nacked", "rejected", "lease lost"]);
    }

    #[tokio::test(start_paused = true)]
    async fn lines_without_an_answer_wait_for_one_timeout_together() {
        let (log, writing) = FailureLog::new(None);
        let (_silent, answer) = oneshot::channel();
        let (answer, at) = (answer.shared(), Instant::now());
        for message_id in 0..3 {
            log.add(Failed {
                queue: "orders".into(),
                message_id,
                delivery_count: 1,
                reason: String::new(),
                location: None,
                panicked: false,
                settlement: NACK,
                answer: answer.clone(),
                at,
            });
        }
        log.close();
        writing.await;
        assert_eq!(at.elapsed().as_secs(), ANSWER_TIMEOUT.as_secs());
    }
}
