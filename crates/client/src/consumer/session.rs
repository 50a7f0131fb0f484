//! One open stream of a consumer.

use std::time::Duration;

use ticketrail_api::v1;
use ticketrail_api::v1::consume_request::Frame as Out;
use tokio::sync::mpsc;
use tokio::sync::mpsc::error::SendTimeoutError;
use tokio::time::Instant;

use super::leases::extend_after;
use super::prefetch::Credit;
use crate::error::{Error, Result};
use crate::transport::pool::Pick;
use crate::transport::stream::Inbound;

/// How long a settlement may wait for its answer before another node is asked.
pub(super) const SILENCE_MAX: Duration = Duration::from_secs(5);
/// How long to wait for a stopping node to answer the settlements already sent to it, before moving the session
/// to another node anyway.
const LEAVE_MAX: Duration = Duration::from_secs(1);

pub(super) struct Session {
    pub(super) outbound: mpsc::Sender<v1::ConsumeRequest>,
    pub(super) inbound: Inbound,
    pub(super) pick: Pick,
    /// The last credit sent to the node.
    credit: Credit,
    /// The number of the first settlement frame after `credit`, or 0. Credits get no reply, so this frame's reply confirms the credit.
    frame_after_credit: u64,
    /// Since when a settlement waits for an answer.
    pub(super) waiting_since: Option<Instant>,
    pub(super) next_extension: Instant,
    /// When the node announced that it is stopping, if it has.
    pub(super) leaving_since: Option<Instant>,
    /// Set once the node was asked to stop delivering; says what happens to the held deliveries.
    stopped: Option<Stopped>,
    /// No more deliveries will arrive.
    pub(super) drained: bool,
    /// Whether results and tracebacks may go on this stream.
    pub(super) takes_outputs: bool,
}

/// What happens to a consumer's unsettled deliveries when it asks the node to stop delivering.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Stopped {
    /// The client settles each delivery itself.
    Settles,
    /// The node releases all unsettled deliveries, without counting them as delivery attempts.
    GivesBack,
}

impl Session {
    pub(super) fn new(
        outbound: mpsc::Sender<v1::ConsumeRequest>,
        inbound: Inbound,
        pick: Pick,
        credit: Credit,
    ) -> Self {
        Self {
            outbound,
            inbound,
            pick,
            credit,
            frame_after_credit: 0,
            waiting_since: None,
            next_extension: Instant::now(),
            leaving_since: None,
            stopped: None,
            drained: false,
            takes_outputs: false,
        }
    }

    pub(super) async fn send(&self, frame: Out) -> Result<()> {
        let frame = v1::ConsumeRequest { frame: Some(frame) };
        match self.outbound.send_timeout(frame, SILENCE_MAX).await {
            Ok(()) => Ok(()),
            Err(SendTimeoutError::Timeout(_)) => {
                Err(Error::timed_out(&self.pick.endpoint, SILENCE_MAX))
            }
            Err(SendTimeoutError::Closed(_)) => Err(Error::stream_ended(&self.pick.endpoint)),
        }
    }

    /// The last credit sent, if the node is known to have applied it.
    pub(super) fn applied_credit(&self, first_unanswered_frame: u64) -> Option<Credit> {
        (self.frame_after_credit < first_unanswered_frame).then_some(self.credit)
    }

    /// Sends this credit to the node, if it has changed.
    pub(super) async fn set_credit(&mut self, credit: Credit, next_frame: u64) -> Result<()> {
        if std::mem::replace(&mut self.credit, credit) == credit {
            return Ok(());
        }
        self.frame_after_credit = next_frame;
        let frame = v1::ConsumeCredit {
            prefetch: credit.messages,
            prefetch_bytes: credit.bytes,
        };
        self.send(Out::Credit(frame)).await
    }

    /// Asks the node to stop delivering. Does nothing if that was already requested.
    pub(super) async fn stop(&mut self, stopped: Stopped) -> Result<()> {
        if self.stopped.is_some() {
            return Ok(());
        }
        self.stopped = Some(stopped);
        let release_unsettled = stopped == Stopped::GivesBack;
        self.send(Out::Drain(v1::ConsumeDrain { release_unsettled }))
            .await
    }

    /// Whether the node releases all held deliveries by itself.
    pub(super) fn gives_back(&self) -> bool {
        self.stopped == Some(Stopped::GivesBack)
    }

    /// Schedules the next extension before `first_end`, the earliest lease expiry. After a reconnect, leases may be about to expire.
    pub(super) fn extend_before(&mut self, first_end: Option<Instant>, lease: Duration) {
        let due = first_end.and_then(|end| end.checked_sub(extend_after(lease)));
        self.next_extension = due.map_or(self.next_extension, |due| due.min(self.next_extension));
    }

    pub(super) fn has_left(&self) -> bool {
        self.leaving_since
            .is_some_and(|since| since.elapsed() >= LEAVE_MAX)
    }

    pub(super) fn is_silent(&self) -> bool {
        self.waiting_since
            .is_some_and(|since| since.elapsed() >= SILENCE_MAX)
    }

    pub(super) fn wake(&self) -> Duration {
        let extension = self
            .next_extension
            .saturating_duration_since(Instant::now());
        let longest = match self.leaving_since {
            Some(since) => LEAVE_MAX.saturating_sub(since.elapsed()),
            None => Duration::from_secs(1),
        };
        extension.min(longest).max(Duration::from_millis(10))
    }
}
