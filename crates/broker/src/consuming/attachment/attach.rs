//! Attaches a consumer to a queue, with a new or a resumed session.

use std::collections::VecDeque;
use std::sync::Arc;

use ticketrail_core::command::{AttachConsumer, QueueDeclaration};
use ticketrail_core::limits::PREFETCH_MAX;
use ticketrail_core::{Command, Fence, Outcome, Owner, SessionId};
use ticketrail_proto::error::{Problem, Reason};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::detach::{Detach, detach_in_background};
use super::{Attachment, AttachmentHandle, last_fence};
use crate::consuming::Deliverer;
use crate::consuming::deliver::Seen;
use crate::consuming::requests::ConsumeRequest;
use crate::consuming::right::ConsumerRight;
use crate::consuming::workers::Worker;
use crate::consuming::workers::guards::StreamGuard;
use crate::input::namespace::namespace_or_default;
use crate::log::submit::unexpected;

/// Extra slots in a session's event buffer, beyond those for its prefetch.
const EVENTS_SPARE: usize = 1_024;

impl Deliverer {
    /// Attaches a consumer to its queue. `right` must already have been checked.
    pub(crate) async fn attach(
        self: &Arc<Self>,
        request: ConsumeRequest,
        right: ConsumerRight,
        deadline: Instant,
    ) -> Result<Attachment, Problem> {
        let deliverer = Arc::clone(self);
        let session = request.session.unwrap_or_else(|| deliverer.fresh_session());
        let owner = deliverer.connect();
        let worker = Worker {
            // A passive session is listed like a program that calls `Receive`.
            session: (!request.options.mode.passive).then_some(session),
            prefetch: request.credit.messages,
            ..deliverer.new_worker(&request.consumer_name, &right.caller, &request.client)
        };
        let options = request.options;
        // A session that only owns its queue does no work.
        let worker = (!(request.exclusive && options.mode.passive)).then_some(worker);
        let declaration = options
            .declaration
            .map(|(settings, labels)| QueueDeclaration {
                settings: settings.0,
                labels: labels.0,
            });
        let attach = AttachConsumer {
            namespace: namespace_or_default(&request.namespace).to_owned(),
            queue: request.queue,
            session,
            owner,
            prefetch: request.credit.messages,
            prefetch_bytes: request.credit.bytes,
            key_prefetch: request.key_prefetch,
            lease_ms: request.lease_ms,
            priority: request.priority,
            client: request.client.address,
            exclusive: request.exclusive,
            consumer_name: request.consumer_name,
            user: right.caller.user(),
            mode: options.mode,
            queue_owner: options.queue_owner,
            declaration: declaration.map(Box::new),
        };
        // Subscribe first, since the entry that attaches the consumer also carries its first grants. The capacity covers the largest
        // credit, which the client may ask for later; unused capacity takes no memory.
        let capacity = PREFETCH_MAX as usize + EVENTS_SPARE;
        let events = deliverer.log.hub.serve(session, owner.connection, capacity);
        let mut guard = AttachGuard {
            deliverer: &deliverer,
            session,
            owner,
            is_new: request.session.is_none(),
            armed: true,
            detach: true,
        };
        let attached = deliverer
            .log
            .submit(&Command::AttachConsumer(attach), deadline)
            .await;
        if let Err(problem) = &attached {
            guard.detach = problem.reason() == Reason::OutcomeUnknown;
        }
        let (position, outcome) = attached?;
        let Outcome::Attached {
            queue,
            resumed,
            mut held,
        } = outcome
        else {
            return Err(unexpected(&outcome));
        };
        guard.armed = false;
        let seen = Seen {
            lease_now: deliverer.log.hub.lease_now(),
            at: Instant::now(),
        };
        // Resend in the order of granting, because settling a lease renews only the leases that were granted after it.
        held.sort_by_key(|grant| grant.first_fence);
        let told = held.iter().map(last_fence).max().unwrap_or(Fence(0));
        let has_statuses = !held.is_empty();
        let grants = held.into_iter().map(|grant| (grant, seen, true)).collect();
        drop(guard);
        Ok(Attachment {
            entered: worker
                .map(|worker| StreamGuard::new(&deliverer, queue, owner.connection, worker)),
            handle: AttachmentHandle {
                deliverer,
                session,
                owner,
                queue,
                turn: Arc::new(Semaphore::new(1)),
            },
            resumed,
            position,
            events,
            grants,
            attached_at: position.index,
            told,
            later: VecDeque::new(),
            auto_ack: request.auto_ack,
            prefetches_keys: request.key_prefetch > 1,
            has_statuses,
            acknowledging: None,
            wait: None,
            ended: false,
            left_in_order: false,
            may_resume: false,
            right,
            checked_at: None,
        })
    }
}

/// Cleans up when attaching fails or is cancelled: unsubscribes the session, and detaches it if the command may have been applied.
struct AttachGuard<'a> {
    deliverer: &'a Arc<Deliverer>,
    session: SessionId,
    owner: Owner,
    /// Whether the session is new. No client knows it yet, so its leases are released at once; a resumed one gets its grace period.
    is_new: bool,
    armed: bool,
    /// Whether cleanup must detach the session, because the attach command may have been applied.
    detach: bool,
}

impl Drop for AttachGuard<'_> {
    fn drop(&mut self) {
        if !self.armed {
            return;
        }
        self.deliverer
            .log
            .hub
            .unserve(self.session, self.owner.connection);
        if self.detach {
            let how = match self.is_new {
                true => Detach::Release,
                false => Detach::Broken,
            };
            detach_in_background(self.deliverer, self.session, self.owner, how);
        }
    }
}
