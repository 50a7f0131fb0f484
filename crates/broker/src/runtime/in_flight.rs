//! A set of concurrent futures that may complete in any order.

use std::future::{Future, pending};

use futures::future::BoxFuture;
use futures::stream::{FuturesUnordered, StreamExt};

/// A `FuturesUnordered` that always holds one extra, never-ready future. Without it, every future started in an empty set would cause
/// a redundant wake-up of the task, which costs as much as the work itself.
pub(crate) struct InFlight<T>(FuturesUnordered<BoxFuture<'static, T>>);

impl<T: 'static> InFlight<T> {
    pub(crate) fn new() -> Self {
        Self(FuturesUnordered::from_iter([Box::pin(pending()) as _]))
    }

    /// Adds a future. It starts running when [`Self::next`] is awaited.
    pub(crate) fn push(&self, work: impl Future<Output = T> + Send + 'static) {
        self.0.push(Box::pin(work));
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len() - 1
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The next result; `None`: nothing is under way. Cancel safe.
    pub(crate) async fn next(&mut self) -> Option<T> {
        match self.is_empty() {
            true => None,
            false => self.0.next().await,
        }
    }
}
