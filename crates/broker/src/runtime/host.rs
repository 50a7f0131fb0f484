//! What an open consumer or publisher must know of its node and of its client's connection.

use std::sync::Arc;

use futures::future::BoxFuture;
use ticketrail_proto::error::Problem;

use super::when_woken::WhenWoken;
use crate::input::batch::MessageLimits;

/// The node that serves a consumer or publisher. The gateway implements it.
pub trait Host: Send + Sync {
    /// Resolves when clients are to finish their work and go to another node.
    fn draining(self: Arc<Self>) -> BoxFuture<'static, ()>;

    /// Resolves when work in flight can no longer be finished: the stop has run out of time, or the quorum is lost.
    fn interrupted(self: Arc<Self>) -> BoxFuture<'static, Problem>;

    /// The error for a client that has finished its work on a draining node.
    fn drained(&self) -> Problem;

    /// The bounds of what clients may send.
    fn message_limits(&self) -> MessageLimits;
}

/// How much a protocol has buffered for a client and not written yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Buffered {
    /// The output buffer is empty. A consumer gets deliveries only in this state.
    Nothing,
    /// The output buffer holds data, and has room for more responses.
    Some,
    /// The output buffer is full, so no more input is read.
    Full,
}

/// What was ready first: an event of the broker, or the protocol's own IO.
#[derive(Debug)]
pub enum Step<E, W, R> {
    /// An event for the client.
    Event(E),
    /// The result of the protocol's write.
    Wrote(W),
    /// The result of the protocol's read.
    Read(R),
}

/// Futures for the external events that end a consumer or publisher. They are created once and reused, because starting and ending a
/// wait both take a lock. None of them may be polled again after it has resolved.
pub(crate) struct Signals {
    pub(crate) interrupted: WhenWoken<BoxFuture<'static, Problem>>,
    pub(crate) draining: WhenWoken<BoxFuture<'static, ()>>,
    /// Resolves when the user loses the right to consume or publish.
    pub(crate) revoked: WhenWoken<BoxFuture<'static, Problem>>,
}

impl Signals {
    pub(crate) fn new(host: &Arc<dyn Host>, revoked: BoxFuture<'static, Problem>) -> Self {
        Self {
            interrupted: WhenWoken::new(Arc::clone(host).interrupted()),
            draining: WhenWoken::new(Arc::clone(host).draining()),
            revoked: WhenWoken::new(revoked),
        }
    }
}
