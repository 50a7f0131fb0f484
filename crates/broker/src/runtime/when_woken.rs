//! A wrapper that polls a future only after the future's own waker has fired.
//!
//! On every frame, a stream's loop polls all its futures. Some of them, such as the shutdown signal, take locks shared by all streams.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures::task::AtomicWaker;

/// Wraps a future so that it is polled again only after its waker was called.
pub struct WhenWoken<F> {
    future: Pin<Box<F>>,
    signal: Arc<Signal>,
}

/// The waker given to the inner future: it sets `is_woken`, then wakes the task.
struct Signal {
    is_woken: AtomicBool,
    task: AtomicWaker,
}

impl<F> WhenWoken<F> {
    /// Wraps `future`. The first poll always reaches it.
    pub fn new(future: F) -> Self {
        let signal = Signal {
            is_woken: AtomicBool::new(true),
            task: AtomicWaker::new(),
        };
        Self {
            future: Box::pin(future),
            signal: Arc::new(signal),
        }
    }
}

impl<F: Future> Future for WhenWoken<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<F::Output> {
        // Register before checking the flag, so that no wake-up in between is lost.
        self.signal.task.register(cx.waker());
        if !self.signal.is_woken.swap(false, Ordering::AcqRel) {
            return Poll::Pending;
        }
        let waker = Waker::from(Arc::clone(&self.signal));
        let polled = self.future.as_mut().poll(&mut Context::from_waker(&waker));
        if polled.is_ready() {
            // Let the next poll through too: some futures may be polled again after they complete.
            self.signal.is_woken.store(true, Ordering::Release);
        }
        polled
    }
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Ordering::Release);
        self.task.wake();
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::future::poll_fn;

    use futures::{FutureExt as _, poll};
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn the_future_is_polled_at_first_and_when_it_is_woken() {
        let (send, mut receive) = oneshot::channel();
        let polls = Cell::new(0);
        let mut waiting = WhenWoken::new(poll_fn(|cx| {
            polls.set(polls.get() + 1);
            receive.poll_unpin(cx)
        }));
        for _ in 0..3 {
            assert!(poll!(&mut waiting).is_pending());
        }
        tokio::spawn(async { send.send(7) });
        assert_eq!((waiting.await, polls.get()), (Ok(7), 2));
    }
}
