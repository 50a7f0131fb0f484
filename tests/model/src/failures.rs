//! How often and why a message failed. No episode has 64 MiB of reasons, so every text is kept.

use ticketrail_core::command::{Settle, SettleRange};
use ticketrail_core::{FailureKind, Failures, Happened, Offset, QueueId, ReasonAt, limits};

use super::state::{Message, Model};

/// What a consumer said of a failure, and where that is in the entry.
pub(super) type Said = Option<(String, ReasonAt)>;

impl Model {
    /// A delivery failed, and its lease ends with that.
    pub(super) fn count_failure(
        &mut self,
        id: QueueId,
        offset: Offset,
        kind: FailureKind,
        said: &Said,
    ) {
        let message = self.queue_mut(id).message_mut(offset);
        let deliveries = message.deliveries;
        let count = deliveries.max(message.failed().saturating_add(1));
        self.record_failure(id, offset, count, kind, said);
        // A claim can lower the delivery count, and the message is then no longer failing.
        let is_failing = self.version >= 3 && deliveries >= 2;
        if is_failing {
            self.reached("failed again");
        }
        self.queue_mut(id).message_mut(offset).is_failing = is_failing;
    }

    /// A reject came after its lease had ended.
    pub(super) fn note_late_reject(&mut self, id: QueueId, offset: Offset, said: &Said) {
        let count = self.queue_mut(id).message_mut(offset).failed().max(1);
        self.record_failure(id, offset, count, FailureKind::Rejected, said);
    }

    fn record_failure(
        &mut self,
        id: QueueId,
        offset: Offset,
        count: u32,
        kind: FailureKind,
        said: &Said,
    ) {
        let (text, reason) = said.clone().unzip();
        self.trace(id, offset, Happened::Failed { kind, reason });
        if self.version < 3 {
            return;
        }
        self.record_traceback(id, offset);
        if text.is_some() {
            self.reached("failed with a reason");
        }
        let message = self.queue_mut(id).message_mut(offset);
        message.set_aside = None;
        message.failures = Some(Failures {
            count,
            kind,
            reason: text.unwrap_or_default(),
        });
    }
}

impl Message {
    fn failed(&self) -> u32 {
        self.failures.as_ref().map_or(0, |failures| failures.count)
    }

    /// It is redriven: only an undo brings its failures back.
    pub(super) fn set_failures_aside(&mut self) {
        self.set_aside = self.failures.take();
        self.is_failing = false;
    }
}

/// The reason of a range of the `Settle` at `place`, as far as it is kept.
pub(super) fn said(place: u32, settle: &Settle, range: &SettleRange) -> Said {
    let index = range.reason?;
    let mut text = settle.reasons.get(usize::from(index))?.clone();
    while text.len() > limits::REASON_BYTES_MAX {
        text.pop();
    }
    (!text.is_empty()).then_some((text, ReasonAt { place, index }))
}
