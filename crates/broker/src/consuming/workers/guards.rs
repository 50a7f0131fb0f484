//! Keeps a stream or a call in the roster, however it ends.

use std::sync::Arc;

use ticketrail_core::QueueId;

use super::roster::StreamKey;
use super::{Identity, Worker};
use crate::consuming::Deliverer;
use crate::consuming::deliver::Delivery;
use crate::consuming::requests::ClientInfo;

/// A stream, which is open until this is dropped.
pub(crate) struct StreamGuard {
    deliverer: Arc<Deliverer>,
    key: StreamKey,
}

/// A call of `Receive`, which goes on until this is dropped.
pub(crate) struct CallGuard<'a> {
    deliverer: &'a Deliverer,
    queue: QueueId,
    /// `None` if the roster had no place for its program.
    identity: Option<Identity>,
}

impl Deliverer {
    /// A worker that comes to this node now.
    pub(crate) fn new_worker(&self, name: &str, client: &ClientInfo) -> Worker {
        let now = self.log.wall_now();
        Worker {
            name: name.into(),
            program: client.program.as_str().into(),
            client: client.address,
            node: self.log.node(),
            since: Some(now),
            seen_at: now,
            ..Worker::default()
        }
    }
}

impl StreamGuard {
    /// Enters a consumer whose session is attached.
    pub(crate) fn new(
        deliverer: &Arc<Deliverer>,
        queue: QueueId,
        connection: u64,
        worker: Worker,
    ) -> Self {
        let key = (queue, connection);
        deliverer.roster().stream_opened(key, worker);
        let deliverer = Arc::clone(deliverer);
        Self { deliverer, key }
    }

    /// Counts a batch.
    pub(crate) fn got(&self, batch: &[Delivery]) {
        self.deliverer.roster().stream_got(self.key, batch.len());
    }
}

impl Drop for StreamGuard {
    fn drop(&mut self) {
        let now = self.deliverer.log.wall_now();
        self.deliverer.roster().stream_ended(self.key, now);
    }
}

impl<'a> CallGuard<'a> {
    /// Enters a call on a queue that exists.
    pub(crate) fn new(deliverer: &'a Deliverer, queue: QueueId, caller: Worker) -> Self {
        let identity = deliverer.roster().call_began(queue, caller);
        Self {
            deliverer,
            queue,
            identity,
        }
    }

    /// The queue that it waits on.
    pub(crate) fn queue(&self) -> QueueId {
        self.queue
    }

    /// Counts its answer.
    pub(crate) fn got(&self, answer: &[Delivery]) {
        if let Some(identity) = &self.identity {
            self.deliverer
                .roster()
                .call_got(self.queue, identity, answer);
        }
    }
}

impl Drop for CallGuard<'_> {
    fn drop(&mut self) {
        if let Some(identity) = &self.identity {
            let now = self.deliverer.log.wall_now();
            self.deliverer
                .roster()
                .call_ended(self.queue, identity, now);
        }
    }
}
