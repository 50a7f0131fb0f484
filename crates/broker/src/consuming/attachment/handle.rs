//! Settles and changes a session, while another future waits for its deliveries.

use std::sync::Arc;

use ticketrail_core::command::{DetachConsumer, Fetch, SetPrefetch, SettleRange};
use ticketrail_core::{Command, Offset, Outcome, Owner, QueueId, SessionId, State};
use ticketrail_proto::error::Problem;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::consuming::Deliverer;
use crate::consuming::reasons::FailureReasons;
use crate::consuming::settle::Settled;
use crate::log::route::Urgency;
use crate::log::submit::{not_proposed, stopped, unexpected};

/// Settles for a consumer, changes its prefetch, and closes it.
#[derive(Clone)]
pub struct AttachmentHandle {
    pub(super) deliverer: Arc<Deliverer>,
    pub(super) session: SessionId,
    pub(super) owner: Owner,
    pub(super) queue: QueueId,
    /// Allows one change of the session at a time. Two in flight could be reordered by a change of leader, and the older prefetch would
    /// win.
    pub(super) turn: Arc<Semaphore>,
}

impl AttachmentHandle {
    /// The session's id, with which a client can resume it.
    #[must_use]
    pub fn session(&self) -> SessionId {
        self.session
    }

    pub(crate) fn owner(&self) -> Owner {
        self.owner
    }

    /// The queue's id. A recreated queue has a new id.
    pub(crate) fn queue(&self) -> QueueId {
        self.queue
    }

    /// Whether the session holds any lease. This asks the state, which also knows of settlements by other calls.
    pub(crate) fn holds_any(&self) -> bool {
        let session = self.session;
        let held = |state: &State| state.session(session).is_some_and(|view| view.held > 0);
        self.deliverer.log.replica.with_state(held)
    }

    /// Settles ranges of leases.
    ///
    /// # Errors
    /// As `AuthorizedBroker::settle`.
    pub async fn settle(
        &self,
        ranges: Vec<SettleRange>,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<Settled, Problem> {
        self.settle_with_reasons(ranges, &FailureReasons::default(), urgency, deadline)
            .await
    }

    /// Like [`Self::settle`], for ranges that carry failure reasons.
    pub(crate) async fn settle_with_reasons(
        &self,
        ranges: Vec<SettleRange>,
        reasons: &FailureReasons,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<Settled, Problem> {
        let session = Some(self.session);
        self.deliverer
            .settle(session, None, ranges, reasons, urgency, deadline)
            .await
    }

    /// Releases leases that this connection has not delivered.
    ///
    /// # Errors
    /// The session has moved to another connection, which delivers them; no leader in time.
    pub(super) async fn release_undelivered(
        &self,
        ranges: Vec<SettleRange>,
        deadline: Instant,
    ) -> Result<Settled, Problem> {
        let (session, owner) = (Some(self.session), Some(self.owner));
        let reasons = FailureReasons::default();
        self.deliverer
            .settle(session, owner, ranges, &reasons, Urgency::Now, deadline)
            .await
    }

    /// Changes the prefetch and its byte limit; 0 stops deliveries.
    ///
    /// # Errors
    /// The session has ended or moved to another connection; no leader in time.
    pub async fn set_prefetch(
        &self,
        prefetch: u32,
        prefetch_bytes: Option<u64>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let (session, owner) = (self.session, self.owner);
        let command = Command::SetPrefetch(SetPrefetch {
            session,
            owner,
            prefetch,
            prefetch_bytes,
            passive: false,
        });
        self.steer(command, deadline).await
    }

    /// Stops deliveries for good. The session keeps its leases, and no longer counts as a consumer.
    pub(crate) async fn make_passive(&self, deadline: Instant) -> Result<(), Problem> {
        let command = Command::SetPrefetch(SetPrefetch {
            session: self.session,
            owner: self.owner,
            prefetch: 0,
            prefetch_bytes: None,
            passive: true,
        });
        self.steer(command, deadline).await
    }

    /// Has one message granted, if there is one. Returns how many are ready after that.
    pub(crate) async fn fetch(&self, deadline: Instant) -> Result<u64, Problem> {
        let log = &self.deliverer.log;
        // Programs poll empty queues in tight loops. That writes nothing, unless it keeps the queue from expiring.
        let has_no_effect = |state: &State| {
            let queue = state.queue_by_id(self.queue);
            queue.is_some_and(|queue| queue.ready == 0 && queue.settings.idle_expiry_ms.is_none())
        };
        if log.replica.with_state(has_no_effect) {
            log.read_barrier(deadline).await?;
            if log.replica.with_state(has_no_effect) {
                return Ok(0);
            }
        }
        Ok(self.fetch_at(Vec::new(), deadline).await?.1)
    }

    /// Submits a [`Fetch`]. Returns whether it granted anything, and how many messages are ready after that.
    pub(crate) async fn fetch_at(
        &self,
        offsets: Vec<Offset>,
        deadline: Instant,
    ) -> Result<(bool, u64), Problem> {
        let (session, owner) = (self.session, self.owner);
        let command = Command::Fetch(Fetch {
            session,
            owner,
            offsets,
        });
        match self.deliverer.log.submit(&command, deadline).await?.1 {
            Outcome::Fetched { granted, ready } => Ok((granted, ready)),
            other => Err(unexpected(&other)),
        }
    }

    /// Ends the session, and releases its leases at once without counting a delivery.
    ///
    /// # Errors
    /// The session has ended or moved to another connection; no leader in time.
    pub async fn close(&self, deadline: Instant) -> Result<(), Problem> {
        let (session, owner) = (self.session, self.owner);
        let command = Command::DetachConsumer(DetachConsumer {
            session,
            owner,
            release: true,
            in_order: false,
        });
        self.steer(command, deadline).await
    }

    /// Submits a command that changes the session, after all earlier such commands have finished.
    async fn steer(&self, command: Command, deadline: Instant) -> Result<(), Problem> {
        let turn = tokio::time::timeout_at(deadline, self.turn.acquire()).await;
        let _turn = turn.map_err(|_| not_proposed())?.map_err(|_| stopped())?;
        self.deliverer.log.submit_whole(&command, deadline).await
    }
}
