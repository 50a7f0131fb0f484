//! The kinds of links. Each keeps the calls that end with it. What must be finished either way is the connection's.

pub(crate) mod operations;
pub(crate) mod receiver;
pub(crate) mod sender;
pub(crate) mod session;

use std::task::{Context, Poll};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use ticketrail_broker::WhenWoken;

/// A call that may be under way. Polling it costs little while it waits.
pub(crate) struct Call<T>(Option<WhenWoken<BoxFuture<'static, T>>>);

impl<T> Default for Call<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T> Call<T> {
    pub(crate) fn of(call: impl Future<Output = T> + Send + 'static) -> Self {
        Self(Some(WhenWoken::new(call.boxed())))
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.0.is_none()
    }

    /// Its result, once.
    pub(crate) fn poll(&mut self, cx: &mut Context<'_>) -> Option<T> {
        let Poll::Ready(result) = self.0.as_mut()?.poll_unpin(cx) else {
            return None;
        };
        self.0 = None;
        Some(result)
    }
}
