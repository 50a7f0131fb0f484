//! The delivery tags of a channel. They run over all its consumers and gets, while the broker numbers each consumer's deliveries.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use tokio::time::{Instant, Sleep, sleep_until};

use super::Key;
use crate::exception::{Code, Exception};
use crate::shared::Counted;

/// A delivery that the client has not settled.
pub(crate) struct Unsettled<'a> {
    pub(super) tag: u64,
    pub(super) subscription: Key,
    pub(super) delivery_id: u64,
    /// Empty for a message of a stream.
    pub(super) receipt: Bytes,
    pub(super) redelivered: bool,
    pub(super) delivery_count: u32,
    /// When its consumer's timeout ends.
    pub(super) deadline: Option<Instant>,
    pub(super) _counted: Counted<'a>,
}

#[derive(Default)]
pub(crate) struct Ledger<'a> {
    pub(super) last_tag: u64,
    unsettled: BTreeMap<u64, Unsettled<'a>>,
    /// The subscription of each delivery that has a deadline, by that and its tag.
    deadlines: BTreeMap<(Instant, u64), Key>,
    /// Is set to the first deadline, or to an earlier one that has gone.
    timer: Option<Pin<Box<Sleep>>>,
}

impl<'a> Ledger<'a> {
    pub(crate) fn count(&self) -> usize {
        self.unsettled.len()
    }

    pub(crate) fn insert(&mut self, delivery: Unsettled<'a>) {
        if let Some(deadline) = delivery.deadline {
            self.deadlines
                .insert((deadline, delivery.tag), delivery.subscription);
        }
        self.unsettled.insert(delivery.tag, delivery);
    }

    /// Removes the delivery with this tag. With `multiple`, also all earlier ones, and the tag 0 means all.
    pub(crate) fn take(
        &mut self,
        tag: u64,
        multiple: bool,
        mut each: impl FnMut(Unsettled<'a>),
    ) -> Result<(), Exception> {
        let last = match self.unsettled.remove(&tag) {
            None if !(multiple && tag == 0) => {
                let text = format!(
                    "unknown delivery tag {tag}; settle each delivery once, on the channel that it came on, and not with `no_ack`"
                );
                return Err(Exception::new(Code::PreconditionFailed, text));
            }
            last => last,
        };
        let mut each = |delivery: Unsettled<'a>| {
            if let Some(deadline) = delivery.deadline {
                self.deadlines.remove(&(deadline, delivery.tag));
            }
            each(delivery);
        };
        while multiple
            && let Some(first) = self.unsettled.first_entry()
            && (tag == 0 || *first.key() < tag)
        {
            each(first.remove());
        }
        last.into_iter().for_each(each);
        Ok(())
    }

    /// All deliveries, the oldest first.
    pub(super) fn into_deliveries(self) -> impl Iterator<Item = Unsettled<'a>> {
        self.unsettled.into_values()
    }

    /// Lets the deliveries of a subscription that has ended stay unsettled for any time.
    pub(super) fn forget_deadlines(&mut self, ended: Key) {
        self.deadlines.retain(|_, key| *key != ended);
    }

    /// The subscription of a delivery whose deadline has passed. The channel ends then, so all deadlines are forgotten.
    pub(super) fn poll_overdue(&mut self, cx: &mut Context<'_>) -> Poll<Key> {
        while let Some((&(first, _), &key)) = self.deadlines.first_key_value() {
            if first <= Instant::now() {
                self.deadlines.clear();
                return Poll::Ready(key);
            }
            let timer = self
                .timer
                .get_or_insert_with(|| Box::pin(sleep_until(first)));
            if timer.is_elapsed() || first < timer.deadline() {
                timer.as_mut().reset(first);
            }
            ready!(timer.as_mut().poll(cx));
        }
        Poll::Pending
    }
}
