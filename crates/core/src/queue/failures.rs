//! Records and reports the failed deliveries of a queue's messages. `group/failed.rs` stores the records.

use crate::context::ApplyContext;
use crate::data::failure::{FailureKind, Failures};
use crate::data::id::Offset;
use crate::data::limits::FAILING_DELIVERIES_MIN;
use crate::data::status::Output;
use crate::data::trace::{Happened, ReasonAt};
use crate::data::version::{FAILURES, ISOLATION_AFTER_SILENCE};
use crate::data::view::FailingView;
use crate::group::failed::{FailureStatus, Record};
use crate::queue::Queue;

/// How a delivery failed, and what its consumer said.
#[derive(Clone, Copy)]
pub(crate) struct Cause<'a> {
    pub(crate) kind: FailureKind,
    /// The reason that the consumer gave, as (non-empty text, its location in the entry).
    pub(crate) reason: Option<(&'a str, ReasonAt)>,
    pub(crate) traceback: Option<Output>,
}

/// Classifies a failed delivery by what happens to the message next.
#[derive(Clone, Copy)]
pub(crate) enum Delivery {
    /// The delivery with this count failed, and the queue retries.
    Retried(u32),
    /// The delivery with this count failed, and the queue gives the message up.
    Last(u32),
    /// The last allowed delivery, with this count, failed. The message is retried alone, since another message may have crashed the consumer.
    Spared(u32),
    /// The delivery had already ended: a reject came late.
    Ended,
}

impl Cause<'_> {
    /// A cause without a reason from the consumer.
    pub(crate) fn silent(kind: FailureKind) -> Self {
        Self {
            kind,
            reason: None,
            traceback: None,
        }
    }
}

impl Queue {
    /// Notes that a delivery of neighbouring messages failed.
    pub(crate) fn note_failure(
        &mut self,
        first: Offset,
        count: u64,
        delivery: Delivery,
        cause: Cause<'_>,
        context: &mut ApplyContext,
    ) {
        let (kind, reason) = (cause.kind, cause.reason.map(|(_, at)| at));
        context.trace_leases(self.id, first, count, Happened::Failed { kind, reason });
        if !context.has(FAILURES) {
            return;
        }
        self.note_traceback(first, first.plus(count), cause.traceback, context);
        let counts_answers = context.has(ISOLATION_AFTER_SILENCE);
        let reasons = &mut context.reasons;
        let reason = cause.reason.and_then(|(text, _)| reasons.id_of(text));
        let failed = &mut self.group.failed;
        failed.change(first, first.plus(count), reasons, |before| {
            let before = before.and_then(Record::shown);
            Some(Record {
                count: delivery.count_after(before.map_or(0, |before| before.count)),
                kind,
                reason,
                standing: delivery.standing(),
                unanswered: delivery
                    .unanswered_after(before, kind)
                    .filter(|_| counts_answers),
            })
        });
    }

    /// Applies `change` to each existing failure record in `first..end`. A result of `None` removes the record.
    pub(crate) fn change_failures(
        &mut self,
        first: Offset,
        end: Offset,
        context: &mut ApplyContext,
        change: impl Fn(Record) -> Option<Record>,
    ) {
        if !self.group.failed.is_empty() {
            let (failed, reasons) = (&mut self.group.failed, &mut context.reasons);
            failed.change(first, end, reasons, |record| record.and_then(&change));
        }
    }

    pub(crate) fn failures(&self, at: Offset, context: &ApplyContext) -> Option<Failures> {
        self.group.failed.shown(at, &context.reasons)
    }

    pub(crate) fn first_failing<'a>(&self, context: &'a ApplyContext) -> Option<FailingView<'a>> {
        let (offset, record) = self.group.failed.first_failing()?;
        Some(FailingView {
            offset,
            message_id: self.message(&context.messages, offset)?.id,
            count: record.count,
            kind: record.kind,
            reason: context.reasons.text(record.reason),
        })
    }
}

impl Delivery {
    fn count_after(self, before: u32) -> u32 {
        match self {
            Self::Retried(count) | Self::Last(count) | Self::Spared(count) => {
                before.saturating_add(1).max(count)
            }
            Self::Ended => before.max(1),
        }
    }

    fn unanswered_after(self, before: Option<Record>, kind: FailureKind) -> Option<u8> {
        let Self::Retried(count) = self else {
            return None;
        };
        let earlier = count.saturating_sub(1);
        let earlier = before.map_or(earlier, |before| before.unanswered_of(earlier));
        let unanswered = earlier + u32::from(!kind.is_answer());
        u8::try_from(unanswered)
            .ok()
            .filter(|few| unanswered < count && *few < u8::MAX)
    }

    fn standing(self) -> FailureStatus {
        match self {
            Self::Retried(FAILING_DELIVERIES_MIN..) | Self::Spared(_) => FailureStatus::Failing,
            Self::Retried(_) | Self::Last(_) | Self::Ended => FailureStatus::Shown,
        }
    }
}
