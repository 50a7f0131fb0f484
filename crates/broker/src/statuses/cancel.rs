//! Cancels a message, wherever it is now.

use std::sync::atomic::Ordering;

use ticketrail_core::command::{CancelMessage, MessageAt};
use ticketrail_core::{Command, Outcome, Removal, Right, Stage};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use ticketrail_proto::v1::cancel_message_request::Key;
use tokio::time::Instant;

use super::describe::Snapshot;
use super::locate::{Located, Wanted};
use crate::access::Resource;
use crate::broker::AuthorizedBroker;
use crate::input::names::Name;

impl AuthorizedBroker {
    /// Deletes a waiting message, or marks a leased one. Returns its status afterwards, without result and traceback.
    ///
    /// # Errors
    /// A field is invalid; the caller may not operate the queue and has not published the message; no such queue; no leader in time;
    /// outcome unknown.
    pub async fn cancel_message(
        &self,
        request: &v1::CancelMessageRequest,
        deadline: Instant,
    ) -> Result<v1::MessageStatus, Problem> {
        let name = Name::new(&request.namespace, &request.queue, "queue")?;
        let wanted = match &request.key {
            Some(Key::MessageId(id)) => Wanted::new(name, Some(*id), ""),
            Some(Key::DeduplicationId(id)) => Wanted::new(name, None, id),
            None => Wanted::new(name, None, ""),
        }?;
        let (namespace, caller) = (wanted.namespace, self.caller());
        let is_publisher =
            |located: Located| located.is_own && caller.may_somewhere(Right::Publish, namespace);
        let is_exempt = |located: Located| {
            let queue = || self.snapshot(located.at)?.queue;
            let may = |queue: String| caller.may(Right::Operate, Resource::name(namespace, &queue));
            is_publisher(located) || queue().is_some_and(may)
        };
        let located = match self
            .locate(wanted, Right::Operate, is_exempt, deadline)
            .await?
        {
            Ok(located) => located,
            Err(status) => return Ok(status),
        };
        let cancelled = self.cancel_at(namespace, located, is_publisher(located), deadline);
        let Some(snapshot) = cancelled.await? else {
            return Ok(wanted.gone());
        };
        let mut status = self.describe_status(namespace, wanted.queue, &snapshot);
        // A note or a reason may quote the message.
        if !located.is_own && !caller.may(Right::Peek, Resource::name(namespace, wanted.queue)) {
            status.progress.iter_mut().for_each(|it| it.note = None);
            status.failures.iter_mut().for_each(|it| it.reason.clear());
        }
        Ok(status)
    }

    /// Cancels the message unless it has ended, and returns its status; `None` if it is forgotten.
    async fn cancel_at(
        &self,
        namespace: &str,
        located: Located,
        is_publisher: bool,
        deadline: Instant,
    ) -> Result<Option<Snapshot>, Problem> {
        loop {
            let mut snapshot = match self.snapshot(located.at) {
                Some(snapshot) if !snapshot.is_final() => snapshot,
                ended => return Ok(ended),
            };
            if !is_publisher {
                self.require_to_cancel(namespace, &snapshot).await?;
            }
            // Only those who cancel their own message leave no audit entry.
            let act = (!(is_publisher && located.is_first)).then(|| {
                let queue = snapshot.queue.as_deref().unwrap_or_default();
                let detail = format!("message {}", snapshot.view.message_id);
                self.act("CancelMessage", namespace, queue, detail)
            });
            let view = &mut snapshot.view;
            if let Stage::InFlight {
                cancel_requested: true,
                ..
            } = view.stage
            {
                return Ok(Some(snapshot));
            }
            let at = MessageAt {
                queue: view.place.queue,
                offset: view.place.offset,
                message: view.message_id,
            };
            let command = Command::CancelMessage(CancelMessage { at });
            let take = |outcome: &Outcome| match outcome {
                Outcome::Removed { outcomes } => outcomes.first().copied(),
                _ => None,
            };
            let removal = self.write_checked(namespace, act, &command, deadline, take);
            let removal = removal.await?.value;
            if removal == Removal::NotFound {
                // The message has moved or ended meanwhile.
                continue;
            }
            self.log()
                .hub
                .counts
                .cancelled
                .fetch_add(1, Ordering::Relaxed);
            let now = self.snapshot(located.at);
            if now.is_some() || removal != Removal::Done {
                return Ok(now);
            }
            // A queue without `keep_results` has already forgotten the message.
            view.stage = Stage::Cancelled(self.log().hub.wall_now());
            (view.published_at, view.delivery_count) = (None, 0);
            (view.failures, view.progress, snapshot.queue) = (None, None, None);
            return Ok(Some(snapshot));
        }
    }

    /// Requires `operate` on the queue that has the message now.
    async fn require_to_cancel(&self, namespace: &str, snapshot: &Snapshot) -> Result<(), Problem> {
        let queue = snapshot.queue.as_deref().unwrap_or_default();
        // The first check gives the error, which must not name a hidden queue.
        let shown = self.visibility().shown(namespace, queue);
        self.require(Right::Operate, namespace, &shown).await?;
        self.caller()
            .check(Right::Operate, Resource::name(namespace, queue))
    }
}
