//! The calls of consumers, with the rights that they need. `consuming` does the work.

use ticketrail_core::limits::EXCLUSIVE_PREFIX;
use ticketrail_core::{Position, Rejection, Right};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::Broker;
use super::authorized::AuthorizedBroker;
use crate::access::Resource;
use crate::consuming::attachment::Attachment;
use crate::consuming::deliver::Deliveries;
use crate::consuming::requests::{ConsumeRequest, ReceiveRequest};
use crate::consuming::right::ConsumerRight;
use crate::input::hashes::attempt_of_user;
use crate::input::namespace::namespace_or_default;
use crate::overload::Share;

/// The answer to a [`ReceiveRequest`].
#[derive(Debug)]
pub struct Received {
    /// The messages. They have no delivery ids, and are settled by receipt.
    pub deliveries: Vec<v1::Delivery>,
    /// The commit position of their leases; `None` without messages.
    pub position: Option<Position>,
    /// Their share of the memory, to be held until the client has them.
    pub share: Option<Share>,
}

impl AuthorizedBroker {
    /// Attaches a consumer whose user has the right to it.
    pub(crate) async fn attach(
        &self,
        mut request: ConsumeRequest,
        deadline: Instant,
    ) -> Result<Attachment, Problem> {
        let caller = self.caller();
        let is_named_here = request.exclusive && request.queue.is_empty();
        if is_named_here {
            request.queue = format!("{EXCLUSIVE_PREFIX}{:032x}", self.broker().random());
        }
        let (namespace, queue) = (request.namespace.clone(), request.queue.clone());
        let right = match is_named_here || request.session.is_some() {
            true => ConsumerRight::on_own(caller, &namespace, &queue),
            false => ConsumerRight::on(caller, &namespace, &queue),
        };
        right.require().await?;
        if request.exclusive && !is_named_here {
            let resource = Resource::name(&namespace, &queue);
            match request.session {
                None => caller.require(Right::Configure, resource).await?,
                // A resuming client creates a queue only if its session has ended. It must not then get a name that it could not choose.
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

    /// Leases up to `max_messages` that fit into one answer ([`crate::input::limits::ANSWER_BYTES_MAX`]), waiting up to `wait` for the first,
    /// but not once this node stops. Push consumers of the queue are
    /// served first.
    ///
    /// # Errors
    /// The caller may not consume there, or no longer; no such queue; a bound; no leader in time; outcome unknown (repeat with the same
    /// attempt); overloaded by other answers, or by a disk that does not read in time.
    pub async fn receive(
        &self,
        request: ReceiveRequest,
        deadline: Instant,
    ) -> Result<Received, Problem> {
        let receipts = self.receipts(&request.namespace, &request.queue);
        let (position, leased) = self.lease(request, deadline).await?;
        let (leased, share) = leased.into_parts();
        Ok(Received {
            position: position.filter(|_| !leased.is_empty()),
            deliveries: receipts.deliveries(leased, std::iter::repeat(0))?,
            share,
        })
    }

    /// The leases of [`Self::receive`]. Without a position, nothing was there and nothing was written.
    pub(crate) async fn lease(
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
    /// The node stops soon: long polls are answered at once, empty where nothing is ready.
    pub fn begin_drain(&self) {
        self.parts.deliverer.drain.begin();
    }

    /// Resolves when the node has begun to stop.
    pub(crate) async fn drain_begun(&self) {
        self.parts.deliverer.drain.begun().await;
    }

    /// Waits until the log knows of all connections that ended here, and of what their clients have not seen; `false`: not by
    /// `deadline`.
    pub async fn end_drain(&self, deadline: Instant) -> bool {
        self.parts.deliverer.drain.end(deadline).await
    }
}
