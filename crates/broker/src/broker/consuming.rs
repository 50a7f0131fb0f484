//! The calls of consumers, with the rights that they need. `consuming` does the work.

use ticketrail_core::limits::EXCLUSIVE_PREFIX;
use ticketrail_core::{Position, Rejection, Right};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::Broker;
use super::authorized::AuthorizedBroker;
use super::required_rights::RequiredRights;
use crate::access::Resource;
use crate::consuming::attachment::Attachment;
use crate::consuming::deliver::Deliveries;
use crate::consuming::requests::{ConsumeRequest, ReceiveRequest};
use crate::consuming::right::ConsumerRight;
use crate::input::hashes::attempt_of_user;
use crate::input::names::{ServerName, is_server_named};
use crate::input::namespace::namespace_or_default;
use crate::overload::Share;

/// The answer to a [`ReceiveRequest`].
#[derive(Debug)]
pub struct Received {
    /// The messages. They have no delivery ids, and are settled by receipt.
    pub deliveries: Vec<v1::Delivery>,
    /// The commit position of the messages' leases; `None` if there are no messages.
    pub position: Option<Position>,
    /// The messages' share of the memory budget. Hold it until the client has received them.
    pub share: Option<Share>,
}

impl AuthorizedBroker {
    /// Makes up a name for a new queue.
    #[must_use]
    pub fn server_name(&self, kind: ServerName) -> String {
        kind.with(self.broker().random())
    }

    /// Checks the caller's rights, and attaches a consumer to its queue.
    pub(crate) async fn attach(
        &self,
        mut request: ConsumeRequest,
        deadline: Instant,
    ) -> Result<Attachment, Problem> {
        let caller = self.caller();
        // A protocol with bound sessions has drawn the name itself, and refuses such names from its clients.
        let has_server_name = request.options.mode.bound && is_server_named(&request.queue);
        let is_named_here = request.exclusive && (request.queue.is_empty() || has_server_name);
        if is_named_here && !has_server_name {
            request.queue = self.server_name(ServerName::Exclusive);
        }
        let (namespace, queue) = (request.namespace.clone(), request.queue.clone());
        let is_own = is_named_here
            || request.session.is_some() && queue.starts_with(EXCLUSIVE_PREFIX)
            || has_server_name && self.owns_queue(namespace_or_default(&namespace), &queue);
        let right = match is_own {
            true => ConsumerRight::on_own(caller, &namespace, &queue),
            false => ConsumerRight::on(caller, &namespace, &queue),
        };
        right.require().await?;
        if let Some((settings, _)) = &request.options.declaration
            && let Some(target) = &settings.dead_letter
        {
            self.require_all(&RequiredRights::to_publish(&right.namespace, target))
                .await?;
        }
        if request.exclusive && !is_named_here {
            let resource = Resource::name(&namespace, &queue);
            match request.session {
                None => caller.require(Right::Configure, resource).await?,
                // Resuming an ended session would recreate its exclusive queue. Allow that only if the caller has the rights to that name.
                Some(_) => {
                    request.exclusive = caller.may(Right::Configure, resource)
                        && caller.may(Right::Consume, resource);
                }
            }
        }
        let deliverer = &self.broker().parts.deliverer;
        let attached = deliverer.attach(request, right, deadline).await;
        attached.map_err(|problem| self.with_groups(problem, &namespace, &queue))
    }

    /// Leases up to `max_messages` that fit into one answer ([`crate::input::limits::ANSWER_BYTES_MAX`]).
    /// Waits up to `wait` for the first message, unless this node is shutting down. The queue's push consumers are served first.
    ///
    /// # Errors
    /// The caller lacks or has lost the right to consume; no such queue; a limit is exceeded; no leader in time; outcome unknown (retry
    /// with the same attempt id); overloaded by other answers, or by a slow disk.
    pub async fn receive(
        &self,
        request: ReceiveRequest,
        deadline: Instant,
    ) -> Result<Received, Problem> {
        let receipts = self.receipts(&request.namespace, &request.queue);
        let queue = request.queue.clone();
        let (position, leased) = self.lease(request, deadline).await?;
        let (leased, share) = leased.into_parts();
        // They are settled by receipt, perhaps on another node, so their settlements get no spans.
        self.report_deliveries(&queue, &leased, 0);
        let deliveries = receipts.deliveries(leased, std::iter::repeat(0))?;
        Ok(Received {
            position: position.filter(|_| !deliveries.is_empty()),
            deliveries,
            share,
        })
    }

    /// Leases messages for [`Self::receive`]. The position is `None` if no message was ready, so that nothing was written to the log.
    pub(crate) async fn lease(
        &self,
        mut request: ReceiveRequest,
        deadline: Instant,
    ) -> Result<(Option<Position>, Deliveries), Problem> {
        let caller = self.caller();
        caller.require(Right::Consume, request.target()).await?;
        self.usage().polls(&request.namespace, &request.queue);
        if let Some(key) = caller.key()
            && !request.attempt.is_empty()
        {
            request.attempt = attempt_of_user(key, &request.attempt);
        }
        let deliverer = &self.broker().parts.deliverer;
        let received = deliverer.receive(&request, caller, deadline).await;
        received.map_err(|problem| self.with_groups(problem, &request.namespace, &request.queue))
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
    /// Begins a graceful shutdown: long polls return at once, with no messages if none are ready.
    pub fn begin_drain(&self) {
        self.parts.deliverer.drain.begin();
    }

    /// Resolves when the node has begun to stop.
    pub(crate) async fn drain_begun(&self) {
        self.parts.deliverer.drain.begun().await;
    }

    /// Waits until the pending consumer detaches and releases of undelivered messages have reached the log.
    /// Returns `false` if `deadline` passes first.
    pub async fn end_drain(&self, deadline: Instant) -> bool {
        self.parts.deliverer.drain.end(deadline).await
    }
}
