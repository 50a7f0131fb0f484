//! The status of a message as a client sees it.

use ticketrail_core::{LeaseTime, MovedTo, Output, Stage, StatusView, WallTime, split_group};
use ticketrail_proto::public::{self, timestamp};
use ticketrail_proto::v1::{self, MessageStatusKind};

use crate::broker::AuthorizedBroker;

/// A message's status, with what else the state said at that moment.
pub(super) struct Snapshot {
    pub(super) view: StatusView,
    /// The name of the queue that has the message.
    pub(super) queue: Option<String>,
    lease_now: LeaseTime,
    wall_now: WallTime,
}

impl Snapshot {
    /// Whether the message has ended.
    pub(super) fn is_final(&self) -> bool {
        matches!(
            self.view.stage,
            Stage::Done { .. } | Stage::Dead { .. } | Stage::Cancelled(_) | Stage::Gone
        )
    }

    /// The result or the traceback. No message has both.
    pub(super) fn output(&self) -> Option<Output> {
        match self.view.stage {
            Stage::Done { result, .. } => result,
            _ => self.view.traceback,
        }
    }

    fn wall_time(&self, time: LeaseTime) -> WallTime {
        self.wall_now
            .plus_ms(time.0.saturating_sub(self.lease_now.0))
    }
}

impl AuthorizedBroker {
    /// Reads the status of the message that is or was at `at` from this node's state; `None` if it is forgotten.
    pub(super) fn snapshot(&self, at: MovedTo) -> Option<Snapshot> {
        self.replica().with_state(|state| {
            let view = state.status(at)?;
            let is_there = match view.stage {
                Stage::Dead { is_kept, .. } => is_kept,
                Stage::Done { .. } | Stage::Cancelled(_) | Stage::Gone => false,
                _ => true,
            };
            let queue = state.queue_by_id(view.place.queue).filter(|_| is_there);
            Some(Snapshot {
                queue: queue.map(|queue| split_group(queue.name).0.to_owned()),
                view,
                lease_now: state.lease_now(),
                wall_now: state.wall_now(),
            })
        })
    }

    /// The public form of a status, without its output. The queue `asked`, which the caller has named, is never hidden.
    pub(super) fn describe_status(
        &self,
        namespace: &str,
        asked: &str,
        snapshot: &Snapshot,
    ) -> v1::MessageStatus {
        let view = &snapshot.view;
        let mut status = v1::MessageStatus {
            message_id: view.message_id.0,
            published_at: view.published_at.map(timestamp),
            delivery_count: view.delivery_count,
            progress: view.progress.as_ref().map(public::progress),
            failures: view.failures.clone().map(public::failures),
            ..v1::MessageStatus::default()
        };
        let is_shown =
            |queue: &&String| *queue == asked || self.visibility().sees(namespace, queue);
        if let Some(queue) = snapshot.queue.as_ref().filter(is_shown) {
            (status.queue, status.offset) = (queue.clone(), view.place.offset.0);
        }
        let (kind, until, ended_at) = match view.stage {
            Stage::Delayed(until) => (MessageStatusKind::Delayed, Some(until), None),
            Stage::Ready => (MessageStatusKind::Ready, None, None),
            Stage::InFlight {
                until,
                session,
                client,
                cancel_requested,
            } => {
                status.consumer_name = self.log().hub.events.holder_name(view.place, session);
                status.client = client.map(|it| it.to_string()).unwrap_or_default();
                status.cancel_requested = cancel_requested;
                (MessageStatusKind::InFlight, Some(until), None)
            }
            Stage::Retrying(until) => (MessageStatusKind::Retrying, Some(until), None),
            Stage::Done { at, .. } => (MessageStatusKind::Done, None, Some(at)),
            Stage::Dead { at, reason, .. } => {
                status.set_death_reason(public::death_reason(reason));
                (MessageStatusKind::Dead, None, Some(at))
            }
            Stage::Cancelled(at) => (MessageStatusKind::Cancelled, None, Some(at)),
            Stage::Gone => (MessageStatusKind::Gone, None, None),
        };
        status.set_kind(kind);
        let until = until.filter(|until| *until != ticketrail_core::LeaseTime::NEVER);
        status.until = until.map(|until| timestamp(snapshot.wall_time(until)));
        status.ended_at = ended_at.map(timestamp);
        status
    }
}
