//! Bounds the memory of messages whose bodies are still arriving.
//!
//! They have a budget of their own, and take from it only once a frame's worth has arrived. So a client that stalls holds up no
//! small message of others. A connection makes one reservation for all its channels, since it could wait for ever for a second one.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::{Budget, Share};
use tokio::time::{Instant, Sleep, sleep};

use crate::exception::{Code, Exception};
use crate::limits::{BODY_WAIT_MAX, FRAME_BYTES_MAX};
use crate::shared::Shared;

pub(super) struct Unfinished {
    budget: Budget,
    body_bytes_max: usize,
    bytes: usize,
    bytes_max: usize,
    reservation: Reservation,
}

enum Reservation {
    None,
    Waiting(BoxFuture<'static, Share>),
    Held {
        _share: Share,
        deadline: Pin<Box<Sleep>>,
    },
}

impl Unfinished {
    pub(super) fn new(shared: &Shared, budget: Budget) -> Self {
        Self {
            budget,
            body_bytes_max: shared.gateway.limits.body_bytes_max,
            bytes: 0,
            bytes_max: shared.connection.publish.max() as usize,
            reservation: Reservation::None,
        }
    }

    pub(super) fn add(&mut self, bytes: usize) -> Result<(), Exception> {
        self.bytes += bytes;
        if self.bytes > self.bytes_max {
            let text = "the unfinished messages of this connection exceed `limits.connection_bytes_max`; publish on fewer channels at once";
            return Err(Exception::new(Code::ResourceError, text));
        }
        Ok(())
    }

    /// Records that a message of this size is complete or abandoned.
    pub(super) fn remove(&mut self, bytes: usize) {
        self.bytes -= bytes;
        if let Reservation::Held { deadline, .. } = &mut self.reservation {
            deadline.as_mut().reset(Instant::now() + BODY_WAIT_MAX);
        }
    }

    pub(super) fn clear(&mut self) {
        (self.bytes, self.reservation) = (0, Reservation::None);
    }

    /// Ready when the next frame may be read.
    pub(super) fn poll_reserved(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.bytes <= FRAME_BYTES_MAX as usize {
            self.reservation = Reservation::None;
        } else if matches!(self.reservation, Reservation::None) {
            let (budget, bytes) = (self.budget.clone(), self.body_bytes_max);
            self.reservation =
                Reservation::Waiting(async move { budget.take(bytes).await }.boxed());
        }
        if let Reservation::Waiting(taking) = &mut self.reservation {
            self.reservation = Reservation::Held {
                _share: ready!(taking.poll_unpin(cx)),
                deadline: Box::pin(sleep(BODY_WAIT_MAX)),
            };
        }
        Poll::Ready(())
    }

    /// Ready when the client has held the reservation for too long.
    pub(super) fn poll_overdue(&mut self, cx: &mut Context<'_>) -> Poll<Exception> {
        let Reservation::Held { deadline, .. } = &mut self.reservation else {
            return Poll::Pending;
        };
        deadline.poll_unpin(cx).map(|()| {
            let text = format!(
                "a message's body did not arrive within {BODY_WAIT_MAX:?}; publish it again"
            );
            Exception::new(Code::ResourceError, text)
        })
    }
}
