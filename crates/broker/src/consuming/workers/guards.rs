//! Guards that register a stream or a `Receive` call in the roster of workers, and record its end when dropped.

use std::sync::Arc;

use ticketrail_core::QueueId;

use super::roster::StreamKey;
use super::{Identity, Worker};
use crate::access::Caller;
use crate::consuming::Deliverer;
use crate::consuming::deliver::Delivery;
use crate::consuming::requests::ClientInfo;

/// Marks a consumer stream as open in the roster until dropped.
pub(crate) struct StreamGuard {
    deliverer: Arc<Deliverer>,
    listed: Listed,
}

enum Listed {
    Stream(StreamKey),
    /// A client that fetches its messages one by one counts as one long call of `Receive`.
    Call(QueueId, Identity),
    /// The roster was full.
    Nowhere,
}

/// Marks a `Receive` call as active in the roster until dropped.
pub(crate) struct CallGuard<'a> {
    deliverer: &'a Deliverer,
    queue: QueueId,
    /// The calling program's key in the roster; `None` if the roster was full.
    identity: Option<Identity>,
}

impl Deliverer {
    /// Creates the record for a worker that has just connected to this node.
    pub(crate) fn new_worker(&self, name: &str, caller: &Caller, client: &ClientInfo) -> Worker {
        let now = self.log.wall_now();
        Worker {
            name: name.into(),
            user: caller.name().into(),
            program: client.program.as_str().into(),
            protocol: client.protocol.into(),
            client: client.address,
            node: self.log.node(),
            since: Some(now),
            seen_at: now,
            ..Worker::default()
        }
    }
}

impl StreamGuard {
    /// Registers an attached consumer in the roster. A worker without a session is one that only fetches.
    pub(crate) fn new(
        deliverer: &Arc<Deliverer>,
        queue: QueueId,
        connection: u64,
        worker: Worker,
    ) -> Self {
        let key = (queue, connection);
        let listed = if worker.session.is_some() {
            deliverer.roster().stream_opened(key, worker);
            Listed::Stream(key)
        } else {
            let identity = deliverer.roster().call_began(queue, worker);
            identity.map_or(Listed::Nowhere, |identity| Listed::Call(queue, identity))
        };
        let deliverer = Arc::clone(deliverer);
        Self { deliverer, listed }
    }

    /// Adds a delivered batch to the stream's message count.
    pub(crate) fn got(&self, batch: &[Delivery]) {
        let mut roster = self.deliverer.roster();
        match &self.listed {
            Listed::Stream(key) => roster.stream_got(*key, batch.len()),
            Listed::Call(queue, identity) => roster.call_got(*queue, identity, batch),
            Listed::Nowhere => {}
        }
    }

    /// Like [`Self::got`], for messages that a caller took without a lease.
    pub(crate) fn took(&self, messages: usize) {
        if let Listed::Call(queue, identity) = &self.listed {
            self.deliverer
                .roster()
                .call_took(*queue, identity, messages);
        }
    }
}

impl Drop for StreamGuard {
    fn drop(&mut self) {
        let now = self.deliverer.log.wall_now();
        let mut roster = self.deliverer.roster();
        match &self.listed {
            Listed::Stream(key) => roster.stream_ended(*key, now),
            Listed::Call(queue, identity) => roster.call_ended(*queue, identity, now),
            Listed::Nowhere => {}
        }
    }
}

impl<'a> CallGuard<'a> {
    /// Registers a `Receive` call in the roster. The queue must exist.
    pub(crate) fn new(deliverer: &'a Deliverer, queue: QueueId, caller: Worker) -> Self {
        let identity = deliverer.roster().call_began(queue, caller);
        Self {
            deliverer,
            queue,
            identity,
        }
    }

    /// The queue that the call waits on.
    pub(crate) fn queue(&self) -> QueueId {
        self.queue
    }

    /// Records the messages that the call received.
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
