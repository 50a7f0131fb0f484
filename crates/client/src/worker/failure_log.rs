//! The one line that a worker logs for each failure.
//!
//! The line needs the queue's settings. A task of its own asks for them, so that no settlement and no handler waits for the answer.

use std::panic::Location;
use std::sync::Arc;
use std::time::Duration;

use ticketrail_api::v1::QueueSettings;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

use super::fate;
use crate::client::Client;
use crate::data::settlement::Settlement;
use crate::error::Result;

/// How long the settings are used before the queue is asked again.
const SETTINGS_AGE_MAX: Duration = Duration::from_secs(5);
/// How long a line waits for the settings.
const ASK_TIMEOUT: Duration = Duration::from_secs(2);
/// How many lines may wait. Further ones are written at once, without the settings.
const WAITING_MAX: usize = 1_024;

/// A failed call of a handler.
#[derive(Debug)]
pub(super) struct Failed {
    pub(super) queue: Arc<str>,
    pub(super) message_id: u64,
    pub(super) delivery_count: u32,
    pub(super) has_key: bool,
    pub(super) reason: String,
    pub(super) location: Option<&'static Location<'static>>,
    pub(super) panicked: bool,
    /// `None` if the lease was lost before.
    pub(super) settlement: Option<Settlement>,
}

/// Takes the failures of one worker.
#[derive(Debug, Clone)]
pub(super) struct FailureLog {
    failures: mpsc::Sender<Failed>,
    closed: CancellationToken,
    /// The worker's consumer group, if its queue is a stream.
    group: Option<Arc<str>>,
}

impl FailureLog {
    /// The log, and the future that writes it. That ends after [`close`](Self::close).
    pub(super) fn new(client: Client, group: Option<Arc<str>>) -> (Self, impl Future<Output = ()>) {
        let (failures, waiting) = mpsc::channel(WAITING_MAX);
        let closed = CancellationToken::new();
        let writing = write_all(client, group.clone(), waiting, closed.clone());
        (
            Self {
                failures,
                closed,
                group,
            },
            writing,
        )
    }

    pub(super) fn add(&self, failed: Failed) {
        if let Err(unsent) = self.failures.try_send(failed) {
            unsent.into_inner().write(self.group.as_deref(), None);
        }
    }

    /// Lines that wait are still written. Dropping the log would not do: a handler that blocks its thread keeps a clone.
    pub(super) fn close(&self) {
        self.closed.cancel();
    }
}

async fn write_all(
    client: Client,
    group: Option<Arc<str>>,
    mut waiting: mpsc::Receiver<Failed>,
    closed: CancellationToken,
) {
    let (mut settings, mut asked) = (None, None::<Instant>);
    loop {
        let failed = closed.run_until_cancelled(waiting.recv()).await;
        let Some(failed) = failed.flatten().or_else(|| waiting.try_recv().ok()) else {
            return;
        };
        if asked.is_none_or(|asked| asked.elapsed() >= SETTINGS_AGE_MAX) {
            // Without an answer, the previous settings are used.
            let asking = settings_of(&client, &failed.queue, group.as_deref());
            if let Ok(Ok(told)) = timeout(ASK_TIMEOUT, asking).await {
                settings = told;
            }
            asked = Some(Instant::now());
        }
        failed.write(group.as_deref(), settings.as_ref());
    }
}

async fn settings_of(
    client: &Client,
    queue: &str,
    group: Option<&str>,
) -> Result<Option<QueueSettings>> {
    Ok(match group {
        Some(group) => client.group(queue, group).get().await?.settings,
        None => client.get_queue(queue).await?.settings,
    })
}

impl Failed {
    fn write(&self, group: Option<&str>, settings: Option<&QueueSettings>) {
        let (queue, reason) = (&*self.queue, self.reason.as_str());
        let (message_id, delivery_count) = (self.message_id, self.delivery_count);
        let attempt = fate::attempt(settings, delivery_count);
        let then = match self.settlement {
            Some(how) if self.has_key && fate::holds_key(settings, how, delivery_count) => {
                "parked, and its key is held".to_owned()
            }
            Some(settlement) => fate::then(settings, settlement, delivery_count),
            None => "lease lost".to_owned(),
        };
        if self.panicked {
            // The panic hook has already printed the location.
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
                at = self.location.map(tracing::field::display),
                then,
                "handler failed, {attempt}"
            );
        }
    }
}
