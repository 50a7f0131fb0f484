//! The calls of consumers, with the rights that they need. `consuming` does the work.

use ticketrail_core::command::{SettleKind, SettleRange};
use ticketrail_core::limits::EXCLUSIVE_PREFIX;
use ticketrail_core::{Position, Rejection, Right, SessionId, SessionView, State};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use super::Broker;
use super::on_behalf::OnBehalf;
use crate::access::On;
use crate::consuming::attachment::{Attachment, ConsumeRequest};
use crate::consuming::deliver::Deliveries;
use crate::consuming::reasons::FailureReasons;
use crate::consuming::receive::ReceiveRequest;
use crate::consuming::right::ConsumerRight;
use crate::consuming::settle::Settled;
use crate::input::hashes::attempt_of_user;
use crate::input::namespace::namespace_or_default;
use crate::log::route::Urgency;

impl OnBehalf {
    /// Attaches a consumer.
    ///
    /// # Errors
    /// The caller may not consume there, or not make the queue; no such queue; a bound; the session is on another queue, or another
    /// user's; no leader in time.
    pub async fn consume(
        &self,
        mut request: ConsumeRequest,
        deadline: Instant,
    ) -> Result<Attachment, Problem> {
        let caller = self.caller();
        let is_named_here = request.exclusive && request.queue.is_empty();
        if is_named_here {
            request.queue = format!("{EXCLUSIVE_PREFIX}{:032x}", self.random());
        }
        let (namespace, queue) = (request.namespace.clone(), request.queue.clone());
        let right = match is_named_here || request.session.is_some() {
            true => ConsumerRight::on_own(caller, &namespace, &queue),
            false => ConsumerRight::on(caller, &namespace, &queue),
        };
        right.require().await?;
        if request.exclusive && !is_named_here {
            let on = On::name(&namespace, &queue);
            match request.session {
                None => caller.require(Right::Configure, on).await?,
                // A resuming client creates a queue only if its session has ended. It must not then get a name that it could not choose.
                Some(_) => {
                    request.exclusive =
                        caller.may(Right::Configure, on) && caller.may(Right::Consume, on);
                }
            }
        }
        let deliverer = &self.broker().parts.deliverer;
        let attached = deliverer.consume(request, right, deadline).await;
        attached.map_err(|problem| self.with_groups(problem, &namespace, &queue))
    }

    /// Looks up a session that the caller wants to resume on this queue. Call it before [`Self::consume`], which would create it.
    ///
    /// # Errors
    /// The caller may not consume there; no such queue; the session has ended, or is another user's; no leader in time.
    pub async fn own_session(
        &self,
        namespace: &str,
        queue: &str,
        session: SessionId,
        deadline: Instant,
    ) -> Result<SessionView, Problem> {
        let right = ConsumerRight::on_own(self.caller(), namespace, queue);
        right.require().await?;
        let find = |state: &State| {
            let view = state.queue(&right.namespace, queue);
            view.map(|_| state.session(session))
        };
        let found = self.read(deadline, find).await?;
        let found = found.ok_or_else(|| self.not_found(namespace, queue))?;
        let own = found.filter(|found| found.user == self.caller().user());
        own.ok_or_else(|| Problem::from(&Rejection::SessionNotFound))
    }

    /// The name of the queue that a session of the caller consumes; the joined name for a consumer group.
    ///
    /// # Errors
    /// The session has ended, or is another user's; no leader in time.
    pub async fn queue_of_session(
        &self,
        session: SessionId,
        deadline: Instant,
    ) -> Result<String, Problem> {
        let user = self.caller().user();
        let find = |state: &State| {
            let own = state.session(session).filter(|found| found.user == user)?;
            Some(state.queue_by_id(own.queue)?.name.to_owned())
        };
        let name = self.read(deadline, find).await?;
        name.ok_or_else(|| Problem::from(&Rejection::SessionNotFound))
    }

    /// Leases up to `max_messages` that fit into one answer ([`crate::input::limits::ANSWER_BYTES_MAX`]), waiting up to `wait` for the first,
    /// but not once this node stops. `None` position: nothing was there and nothing was written. Push consumers of the queue are
    /// served first.
    ///
    /// # Errors
    /// The caller may not consume there, or no longer; no such queue; a bound; no leader in time; outcome unknown (repeat with the same
    /// attempt); overloaded by other answers, or by a disk that does not read in time.
    pub async fn receive(
        &self,
        mut request: ReceiveRequest,
        deadline: Instant,
    ) -> Result<(Option<Position>, Deliveries), Problem> {
        let caller = self.caller();
        caller.require(Right::Consume, request.target()).await?;
        if let Some(key) = caller.key()
            && !request.attempt.is_empty()
        {
            request.attempt = attempt_of_user(key, &request.attempt);
        }
        let deliverer = &self.broker().parts.deliverer;
        let received = deliverer.receive(&request, caller, deadline).await;
        received.map_err(|problem| self.with_groups(problem, &request.namespace, &request.queue))
    }

    /// Settles ranges of leases, each on its own. They must come from receipts that [`Self::read_receipt`] has read.
    ///
    /// # Errors
    /// The caller may not consume one of their queues; no range, too many, or too many messages in them; no leader in time; outcome unknown
    /// (repeat it: what was settled by the same receipt says so).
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
        self.require_leases(&ranges, deadline).await?;
        let deliverer = &self.broker().parts.deliverer;
        deliverer
            .settle(None, ranges, reasons, urgency, deadline)
            .await
    }

    /// Rebuilds an error about a group, so that it names the other groups that the caller may watch.
    fn with_groups(&self, problem: Problem, namespace: &str, queue: &str) -> Problem {
        match problem.reason() {
            Reason::GroupNotFound => self.not_found(namespace, queue),
            Reason::GroupRequired => self.problem_for(&Rejection::GroupRequired {
                namespace: namespace_or_default(namespace).to_owned(),
                stream: queue.to_owned(),
            }),
            _ => problem,
        }
    }
}

impl Broker {
    /// Checks that all nodes understand this kind of settlement. A stream does not wait for an upgrade.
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

    /// Resolves when the node has begun to stop.
    pub(crate) async fn farewell_begun(&self) {
        self.parts.deliverer.farewell.begun().await;
    }

    /// Waits until the log knows of all connections that ended here, and of what their clients have not seen; `false`: not by
    /// `deadline`.
    pub async fn end_farewell(&self, deadline: Instant) -> bool {
        self.parts.deliverer.farewell.end(deadline).await
    }
}
