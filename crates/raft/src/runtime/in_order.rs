//! Futures that start, and return their results, in the order in which they were pushed.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures::Stream;
use futures::future::{Future, MaybeDone, maybe_done};
use tokio::task::coop::{Unconstrained, unconstrained};

/// A queue of futures that are expected to finish in order. Each is polled once to start it; after that only the oldest is
/// polled. `FuturesOrdered` would wake the task again for each new future, which costs as much as a request.
pub struct InOrder<F: Future> {
    futures: VecDeque<Pin<Box<MaybeDone<Unconstrained<F>>>>>,
    /// How many of the futures have been polled.
    begun: usize,
}

impl<F: Future> Default for InOrder<F> {
    fn default() -> Self {
        Self {
            futures: VecDeque::new(),
            begun: 0,
        }
    }
}

impl<F: Future> InOrder<F> {
    /// Adds a future at the end. It starts when the queue is next polled.
    pub fn push(&mut self, future: F) {
        // Exempt from tokio's cooperative budget, which could let a later future start before this one.
        self.futures
            .push_back(Box::pin(maybe_done(unconstrained(future))));
    }

    /// How many futures have not returned their result.
    #[must_use]
    pub fn len(&self) -> usize {
        self.futures.len()
    }

    /// Whether no future is pending.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.futures.is_empty()
    }
}

impl<F: Future> Stream for InOrder<F> {
    type Item = F::Output;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<F::Output>> {
        let this = self.get_mut();
        let Some(first) = this.futures.front_mut() else {
            return Poll::Ready(None);
        };
        let ended = first.as_mut().poll(context).is_ready();
        this.begun = this.begun.max(1);
        while let Some(next) = this.futures.get_mut(this.begun) {
            // `MaybeDone` keeps the result of a future that finishes early.
            let _ = next.as_mut().poll(context);
            this.begun += 1;
        }
        if !ended {
            return Poll::Pending;
        }
        this.begun -= 1;
        let first = this.futures.pop_front();
        Poll::Ready(first.and_then(|mut first| first.as_mut().take_output()))
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use futures::{FutureExt, StreamExt};
    use tokio::sync::oneshot;

    use super::*;

    #[test]
    fn all_begin_in_their_order_and_results_wait_for_those_before_them() {
        let begun = Arc::new(Mutex::new(Vec::new()));
        let mut row = InOrder::default();
        assert!(row.next().now_or_never() == Some(None));
        let mut ends = Vec::new();
        for number in 0..4 {
            let (end, ended) = oneshot::channel::<()>();
            let begun = begun.clone();
            row.push(async move {
                begun.lock().unwrap().push(number);
                ended.await.unwrap();
                number
            });
            ends.push(end);
            assert_eq!(row.next().now_or_never(), None);
        }
        assert_eq!(*begun.lock().unwrap(), [0, 1, 2, 3]);
        for end in [2, 1, 0].map(|place| ends.remove(place)) {
            assert_eq!(row.next().now_or_never(), None);
            end.send(()).unwrap();
        }
        for number in 0..3 {
            assert_eq!(row.next().now_or_never(), Some(Some(number)));
        }
        assert_eq!((row.next().now_or_never(), row.len()), (None, 1));
    }
}
