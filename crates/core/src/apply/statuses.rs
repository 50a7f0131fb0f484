//! `SettleWithOutput`, `ReportProgress` and `CancelMessage`. The tests are in `stories/results.rs` and `stories/cancellation.rs`.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::num::NonZeroU32;

use super::{Answer, check};
use crate::command::{CancelMessage, ReportProgress, SettleKind, SettleRange, SettleWithOutput};
use crate::data::cap::Cap;
use crate::data::event::Event;
use crate::data::exchange::MessageHeaders;
use crate::data::id::{BodyRef, DeduplicationHash, Position, QueueId};
use crate::data::limits::{NOTE_BYTES_MAX, OUTPUT_BYTES_MAX, PROGRESS_WHOLE};
use crate::data::outcome::{Outcome, Rejection, Removal};
use crate::data::status::{Output, Progress, StatusRecord};
use crate::data::version::{DROPPED_RESULTS, OWN_DUPLICATES};
use crate::group::settled::fence_minus_offset;
use crate::state::State;

impl State {
    pub(super) fn settle_with_output(
        &mut self,
        at: Position,
        command: &SettleWithOutput,
    ) -> Answer {
        let ends_work =
            |kind| !matches!(kind, SettleKind::Release { .. } | SettleKind::Extend { .. });
        let range = match command.settle.ranges.as_slice() {
            [range] if range.count == 1 && ends_work(range.kind) => range,
            _ => {
                return Err(invalid(
                    "settle.ranges",
                    "be one ack, nack or reject of one message",
                ));
            }
        };
        let bytes = NonZeroU32::new(command.bytes).filter(|bytes| bytes.get() <= OUTPUT_BYTES_MAX);
        let bytes = bytes.ok_or(invalid("bytes", "be 1 byte to 1 MiB"))?;
        // A full quota is one of the reasons that such an output tells.
        let is_exempt = command.result_dropped && self.has(DROPPED_RESULTS);
        self.check_output(range, bytes.get().into(), is_exempt)?;
        let Position { index, place } = at;
        let output = Output {
            index,
            place,
            bytes,
        };
        self.settle_with(place, &command.settle, Some(output))
    }

    /// Checks that a message can keep an output. A message that has left needs no check: its settlement tells what became of it.
    fn check_output(
        &self,
        range: &SettleRange,
        bytes: u64,
        is_exempt: bool,
    ) -> Result<(), Rejection> {
        let (store, at) = (&self.context.messages, range.first_offset);
        let Some(queue) = self.queues.get(&range.queue) else {
            return Ok(());
        };
        check(queue.is_work_queue(), "queue", "be a work queue")?;
        if !queue.has_offset(store, at) {
            return Ok(());
        }
        let mut freed = 0;
        if range.kind == SettleKind::Ack {
            let is_kept = queue.retention_ms(self.context.statuses.get(queue.id, at)) > 0;
            check(is_kept, "result", "be for a queue with keep_results")?;
            freed = store[queue.source].bytes_of(at, 1);
        }
        let namespace = self.find_namespace(&queue.namespace)?;
        let limit = namespace.row.quota.max_bytes;
        let room = u128::from(limit).saturating_sub(self.bytes_in(namespace)) + freed;
        if limit == 0 || is_exempt || u128::from(bytes) <= room {
            return Ok(());
        }
        Err(Rejection::QuotaFull {
            namespace: (*queue.namespace).into(),
            limit,
            never_fits: bytes > limit,
        })
    }

    /// The digests that status records in `queues` need, for the messages from `first` on, which have these deduplication ids. Empty if
    /// they need none. A digest reads the whole message, so all queues share it.
    pub(super) fn contents(
        &self,
        queues: &[QueueId],
        first: BodyRef,
        ids: &[Option<DeduplicationHash>],
        messages: &dyn MessageHeaders,
    ) -> Vec<Option<u64>> {
        let keeps_results = |id: &QueueId| {
            let queue = self.queues.get(id);
            queue.is_some_and(|queue| queue.settings.keep_results_ms.is_some())
        };
        if ids.is_empty() || !self.has(OWN_DUPLICATES) || !queues.iter().any(keeps_results) {
            return Vec::new();
        }
        let items = ids.iter().zip(first.item..);
        items
            .map(|(id, item)| id.map(|_| messages.content(first.position.place, item)))
            .collect()
    }

    pub(super) fn report_progress(&mut self, command: &ReportProgress) -> Answer {
        let (at, new) = (command.offset, &command.progress);
        let is_fraction = new.millionths.is_none_or(|part| part <= PROGRESS_WHOLE);
        check(is_fraction, "progress.fraction", "be 0 to 1")?;
        let note_bytes = new.note.as_ref().map_or(0, |note| note.len());
        check(
            note_bytes <= NOTE_BYTES_MAX,
            "progress.note",
            "be up to 4 KiB",
        )?;
        let claimed = fence_minus_offset(command.fence, at);
        let queue = self.queues.get(&command.queue);
        let Some(queue) = queue.filter(|queue| queue.group.current_lease(at, claimed).is_some())
        else {
            return Ok(Outcome::ProgressReported {
                stored: false,
                cancel_requested: false,
            });
        };
        check(queue.is_work_queue(), "queue", "be a work queue")?;
        let record = self.context.statuses.get(queue.id, at);
        let growth = note_bytes.saturating_sub(record.map_or(0, StatusRecord::note_bytes));
        self.check_share(Cap::NoteBytes, &queue.namespace, growth)?;
        let cancel_requested = record.is_some_and(StatusRecord::cancel_requested);
        if *new != Progress::default() {
            queue.change_details(at, &mut self.context, |details| {
                let old = details.progress.take().unwrap_or_default();
                details.progress = Some(Box::new(Progress {
                    millionths: new.millionths.or(old.millionths),
                    note: new.note.clone().or(old.note),
                }));
            });
        }
        Ok(Outcome::ProgressReported {
            stored: true,
            cancel_requested,
        })
    }

    pub(super) fn cancel_message(&mut self, command: &CancelMessage) -> Outcome {
        let removed = |removal| Outcome::Removed {
            outcomes: vec![removal],
        };
        let (at, context) = (command.at, &mut self.context);
        let queue = self.queues.get(&at.queue).filter(|queue| {
            queue.is_work_queue()
                && queue.contains(&context.messages, &at)
                && queue.group.parked.get(at.offset).is_none()
        });
        let Some(queue) = queue else {
            return removed(Removal::NotFound);
        };
        let offset = at.offset;
        let Some((_, lease)) = queue.group.lease_of(offset) else {
            self.withdraw_message(at);
            return removed(Removal::Done);
        };
        if !queue.is_cancelled(offset, context) {
            queue.change_details(offset, context, |details| details.cancel_requested = true);
            if let Some(session) = lease.session
                && let Some(owner) = context.sessions.get(&session).map(|it| it.row.owner)
            {
                context.events.push(Event::CancelRequested {
                    session,
                    owner,
                    offset,
                });
            }
        }
        removed(Removal::InFlight)
    }
}

fn invalid(field: &'static str, must: &'static str) -> Rejection {
    Rejection::InvalidField { field, must }
}
