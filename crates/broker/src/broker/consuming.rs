//! The calls of consumers. `consuming` does the work.

use ticketrail_core::Position;
use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_core::limits::EXCLUSIVE_PREFIX;
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::Broker;
use crate::consuming::consume::{ConsumeRequest, Consumer};
use crate::consuming::deliver::Deliveries;
use crate::consuming::reasons::FailureReasons;
use crate::consuming::receive::ReceiveRequest;
use crate::consuming::settle::Settled;
use crate::log::route::Urgency;

impl Broker {
    /// A name for a queue that is made for one consumer, and that nobody else has.
    #[must_use]
    pub fn exclusive_name(&self) -> String {
        format!("{EXCLUSIVE_PREFIX}{:032x}", self.random())
    }

    /// Attaches a consumer.
    ///
    /// # Errors
    /// No such queue; a bound; the session is on another queue; no leader in time.
    pub async fn consume(
        &self,
        request: ConsumeRequest,
        deadline: Instant,
    ) -> Result<Consumer, Problem> {
        self.parts.deliverer.consume(request, deadline).await
    }

    /// Leases up to `max_messages` that fit into one answer ([`crate::input::limits::ANSWER_BYTES_MAX`]), waiting up to `wait` for the first,
    /// but not once this node stops. `None` position: nothing was there and nothing was written. Push consumers of the queue are
    /// served first.
    ///
    /// # Errors
    /// No such queue; a bound; no leader in time; outcome unknown (repeat with the same attempt); overloaded by other
    /// answers, or by a disk that does not read in time.
    pub async fn receive(
        &self,
        request: ReceiveRequest,
        deadline: Instant,
    ) -> Result<(Option<Position>, Deliveries), Problem> {
        self.parts.deliverer.receive(request, deadline).await
    }

    /// Settles ranges of leases, each on its own.
    ///
    /// # Errors
    /// No range, too many, or too many messages in them; no leader in time; outcome unknown (repeat it: what was settled by
    /// the same receipt says so).
    pub async fn settle(
        &self,
        ranges: Vec<SettleRange>,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<Settled, Problem> {
        self.settle_with_reasons(ranges, &FailureReasons::default(), urgency, deadline)
            .await
    }

    /// The same for ranges that name reasons.
    ///
    /// # Errors
    /// As [`Self::settle`].
    pub async fn settle_with_reasons(
        &self,
        ranges: Vec<SettleRange>,
        reasons: &FailureReasons,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<Settled, Problem> {
        self.parts
            .deliverer
            .settle(None, ranges, reasons, urgency, deadline)
            .await
    }

    /// A settlement of a stream, if all nodes understand it: a stream does not wait for that.
    ///
    /// # Errors
    /// `NOT_YET`: the cluster is being upgraded.
    pub fn understood_settlement(&self, kind: SettleKind) -> Result<(), Problem> {
        self.log().check_settlement(kind)
    }

    /// The node stops soon: long polls are answered at once, empty where nothing is ready.
    pub fn begin_farewell(&self) {
        self.parts.deliverer.farewell.begin();
    }

    /// Resolves when that has begun.
    pub(crate) async fn farewell_begun(&self) {
        self.parts.deliverer.farewell.begun().await;
    }

    /// Waits until the log knows of all connections that ended here, and of what their clients have not seen; `false`: not by
    /// `deadline`.
    pub async fn end_farewell(&self, deadline: Instant) -> bool {
        self.parts.deliverer.farewell.end(deadline).await
    }
}
