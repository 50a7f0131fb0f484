//! The failure records of a group's messages, stored by range, so that messages that fail together share one record.
//!
//! [`crate::Failures`] has the rules. The reason texts are interned in [`Reasons`], with one reference counted per message.

use crate::collections::on_demand::Empty;
use crate::collections::spans::{Spans, Value};
use crate::context::reasons::Reasons;
use crate::data::failure::{FailureKind, Failures};
use crate::data::id::{Offset, ReasonId};
use crate::data::limits::REASON_ID_MAX;

/// The failure records of a group's messages, by offset range.
#[derive(Default)]
pub(crate) struct Failed {
    pub(crate) records: Spans<Record>,
    /// The messages that are [`FailureStatus::Failing`]. This set is not stored.
    failing: Spans<()>,
}

/// The failed deliveries of a message.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Record {
    pub(crate) count: u32,
    pub(crate) kind: FailureKind,
    pub(crate) reason: Option<ReasonId>,
    pub(crate) standing: FailureStatus,
    /// How many deliveries in this queue the consumer never answered; below 255. `None` means all of them, as before version 4.
    pub(crate) unanswered: Option<u8>,
}

/// Whether a message's failure record is visible to clients, and whether the message counts as failing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum FailureStatus {
    /// The failures are visible to clients, but the message does not count as failing.
    Shown,
    /// The failures are shown, and the queue counts the message as failing.
    Failing,
    /// The message was redriven. Its failures are kept only for an undo.
    SetAside,
}

impl Empty for Failed {
    const EMPTY: &'static Self = &Self {
        records: Spans::new(),
        failing: Spans::new(),
    };
}

impl Failed {
    pub(crate) fn is_empty(&self) -> bool {
        self.records.len() == 0
    }

    /// The failures of the message at `at`; `None` if it has none, or they are kept only to undo a redrive.
    pub(crate) fn shown(&self, at: Offset, reasons: &Reasons) -> Option<Failures> {
        let record = self.records.get(at)?.shown()?;
        Some(Failures {
            count: record.count,
            kind: record.kind,
            reason: reasons.text(record.reason).into(),
        })
    }

    /// How many messages are failing.
    pub(crate) fn failing(&self) -> u64 {
        self.failing.len()
    }

    pub(crate) fn first_failing(&self) -> Option<(Offset, Record)> {
        let (first, _) = self.failing.first()?;
        Some((first, self.records.get(first)?))
    }

    /// Replaces the failure record of each message in `first..end` with `change(current record)`.
    pub(crate) fn change(
        &mut self,
        first: Offset,
        end: Offset,
        reasons: &mut Reasons,
        change: impl Fn(Option<Record>) -> Option<Record>,
    ) {
        let mut at = first;
        while at < end {
            let (old, stop) = self.records.alike(at, end);
            let (new, count) = (change(old), stop.0 - at.0);
            if new != old {
                // Reference the new reason before releasing the old one: if they are the same, its reference count must not drop to 0 in between.
                reasons.hold(new.and_then(|new| new.reason), count);
                if let Some(old) = old {
                    self.remove(at, stop, old);
                    reasons.release(old.reason, count);
                }
                if let Some(new) = new {
                    self.insert(at, count, new);
                }
            }
            at = stop;
        }
    }

    /// How many messages of `first..end` have a record.
    pub(crate) fn count_in(&self, first: Offset, end: Offset) -> u64 {
        let (mut at, mut count) = (first, 0);
        while at < end {
            let (record, stop) = self.records.alike(at, end);
            count += record.map_or(0, |_| stop.0 - at.0);
            at = stop;
        }
        count
    }

    /// Releases the reasons of all messages, when the queue is deleted.
    pub(crate) fn cancel(&self, reasons: &mut Reasons) {
        for (_, span) in self.records.iter() {
            reasons.release(span.value.reason, span.count);
        }
    }

    /// Rebuilds `failing` and the reasons' reference counts after loading. Returns false if a record refers to an unknown reason.
    pub(crate) fn derive(&mut self, reasons: &mut Reasons) -> bool {
        self.records.iter().all(|(first, span)| {
            if span.value.standing == FailureStatus::Failing {
                self.failing.insert(first, span.count, ());
            }
            reasons.hold(span.value.reason, span.count)
        })
    }

    fn remove(&mut self, first: Offset, end: Offset, record: Record) {
        self.records.remove(first, end);
        if record.standing == FailureStatus::Failing {
            self.failing.remove(first, end);
        }
    }

    fn insert(&mut self, first: Offset, count: u64, record: Record) {
        self.records.insert(first, count, record);
        if record.standing == FailureStatus::Failing {
            self.failing.insert(first, count, ());
        }
    }
}

impl Record {
    /// Returns the record, unless it is kept only to undo a redrive.
    pub(crate) fn shown(self) -> Option<Self> {
        (self.standing != FailureStatus::SetAside).then_some(self)
    }

    /// How many of the message's `deliveries` in this queue went unanswered. Capped at `deliveries`: the record may predate a move or redrive.
    pub(crate) fn unanswered_of(self, deliveries: u32) -> u32 {
        self.unanswered
            .map_or(deliveries, |count| deliveries.min(count.into()))
    }

    pub(crate) fn with(self, standing: FailureStatus) -> Self {
        Self { standing, ..self }
    }
}

/// The bit positions of a record's parts in its word, as [`crate::RowKey::FailureSpans`] describes. The kind has the lowest bits.
const STANDING_SHIFT: u32 = 2;
const REASON_SHIFT: u32 = 4;
const COUNT_SHIFT: u32 = 24;
const UNANSWERED_SHIFT: u32 = COUNT_SHIFT + u32::BITS;
const _: () = assert!(REASON_ID_MAX == (1 << (COUNT_SHIFT - REASON_SHIFT)) - 1);

impl Value for Record {
    fn word(self) -> u64 {
        let kind = match self.kind {
            FailureKind::Nacked => 0,
            FailureKind::Rejected => 1,
            FailureKind::LeaseExpired => 2,
            FailureKind::ConsumerLost => 3,
        };
        let standing = match self.standing {
            FailureStatus::Shown => 0,
            FailureStatus::Failing => 1,
            FailureStatus::SetAside => 2,
        };
        let reason = u64::from(self.reason.map_or(0, |id| id.0));
        kind | standing << STANDING_SHIFT
            | reason << REASON_SHIFT
            | u64::from(self.count) << COUNT_SHIFT
            | self.unanswered.map_or(0, |count| u64::from(count) + 1) << UNANSWERED_SHIFT
    }

    fn of(word: u64) -> Option<Self> {
        let count = (word >> COUNT_SHIFT) as u32;
        let reason = (word >> REASON_SHIFT) as u32 & REASON_ID_MAX;
        let record = Self {
            count,
            kind: match word & 3 {
                0 => FailureKind::Nacked,
                1 => FailureKind::Rejected,
                2 => FailureKind::LeaseExpired,
                _ => FailureKind::ConsumerLost,
            },
            unanswered: ((word >> UNANSWERED_SHIFT) as u8).checked_sub(1),
            reason: (reason > 0).then_some(ReasonId(reason)),
            standing: match word >> STANDING_SHIFT & 3 {
                0 => FailureStatus::Shown,
                1 => FailureStatus::Failing,
                2 => FailureStatus::SetAside,
                _ => return None,
            },
        };
        (count > 0).then_some(record)
    }
}
