//! Fetches for a subscription that gets no credit: one with a selector on a queue, or one whose client pulls.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::{Consumer, Picker};
use ticketrail_core::filter::Filter;
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

#[derive(Default)]
pub(super) struct Fetcher {
    pub(super) filter: Option<Arc<Filter>>,
    /// A pull that has no answer yet, and when it ends.
    pull: Option<Option<Instant>>,
    /// Whether it stops waiting for messages that pass the filter.
    is_draining: bool,
    /// The picker between two fetches. It remembers which messages have failed the filter.
    idle: Option<Picker>,
    fetching: Option<BoxFuture<'static, (Picker, Result<bool, Problem>)>>,
}

impl Fetcher {
    pub(super) fn new(filter: Option<Arc<Filter>>) -> Self {
        Self {
            filter,
            ..Self::default()
        }
    }

    pub(super) fn pull(&mut self, until: Option<Instant>) {
        (self.pull, self.fetching) = (Some(until), None);
    }

    /// Fetches what passes the filter now. It then ends like a pull without a message.
    pub(super) fn drain(&mut self) {
        if !std::mem::replace(&mut self.is_draining, true) {
            self.fetching = None;
        }
    }

    /// Fetches until the consumer holds `credit` messages, or its pull is answered. Ready if a pull ends without a message.
    pub(super) fn poll(
        &mut self,
        consumer: &Consumer,
        credit: u32,
        cx: &mut Context<'_>,
    ) -> Poll<Result<(), Problem>> {
        loop {
            if self.fetching.is_none() {
                let held = || consumer.load().map_or(u64::MAX, |load| load.held);
                let (most, until) = match (self.pull, &self.filter) {
                    (Some(until), _) => (1, until),
                    (None, Some(_)) => {
                        let until = self.is_draining.then(Instant::now);
                        (u64::from(credit).saturating_sub(held()), until)
                    }
                    (None, None) => (0, None),
                };
                if most == 0 {
                    self.is_draining = false;
                    return Poll::Pending;
                }
                let idle = self.idle.take();
                let mut picker = idle.unwrap_or_else(|| Picker::new(consumer, self.filter.clone()));
                self.fetching = Some(Box::pin(async move {
                    let fetched = picker.fetch(most as usize, until).await;
                    (picker, fetched)
                }));
            }
            let fetching = self.fetching.as_mut().expect("it has just begun");
            let (picker, fetched) = ready!(fetching.poll_unpin(cx));
            (self.idle, self.fetching, self.pull) = (Some(picker), None, None);
            if !fetched? {
                self.is_draining = false;
                return Poll::Ready(Ok(()));
            }
        }
    }
}
