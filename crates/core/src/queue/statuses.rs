//! Keeps the status records of a work queue in step with its messages. [`crate::command::statuses`] has the rules.

use alloc::boxed::Box;

use super::Queue;
use crate::context::ApplyContext;
use crate::data::id::{DeduplicationHash, MessageId, Offset, UserId};
use crate::data::limits::OTHER_PUBLISHERS_MAX;
use crate::data::row::Run;
use crate::data::status::{Departure, Exit, Output, StatusDetails, StatusRecord};
use crate::data::trace::Happened;

impl Queue {
    /// Whether messages that leave the queue may have or need a record. For other queues, this check is the whole cost of statuses.
    #[inline]
    pub(crate) fn has_statuses(&self, context: &ApplyContext) -> bool {
        self.settings.keep_results_ms.is_some() || context.statuses.of(self.id).is_some()
    }

    /// How long a record is kept after its message has left.
    pub(crate) fn retention_ms(&self, record: Option<&StatusRecord>) -> u64 {
        let inherited = record.and_then(|record| record.details.as_ref());
        let inherited = inherited.map_or(0, |details| details.keep_ms);
        inherited.max(self.settings.keep_results_ms.unwrap_or(0))
    }

    /// Makes the records of published messages that are about to be appended.
    pub(crate) fn open_statuses(
        &self,
        run: &Run,
        ids: &[Option<DeduplicationHash>],
        contents: &[Option<u64>],
        publisher: UserId,
        context: &mut ApplyContext,
    ) {
        let first = context.messages[self.source].next_offset;
        for k in 0..u64::from(run.count) {
            let id = ids.get(k as usize).copied().flatten();
            let record = StatusRecord::new(run.id_at(k), publisher);
            let content = contents.get(k as usize).copied().flatten();
            let record = record.with_details(|details| {
                (details.deduplication_id, details.content) = (id, content);
            });
            self.put_status(first.plus(k), record, context);
        }
    }

    /// Lets the user who has published a duplicate read the status of the original. An id can be guessed, so the `content` must be equal,
    /// too. It is `None` before version 5, where no record has one.
    pub(crate) fn add_publisher(
        &self,
        id: DeduplicationHash,
        content: Option<u64>,
        user: UserId,
        context: &mut ApplyContext,
    ) {
        let found = context.statuses.of(self.id).and_then(|statuses| {
            let at = statuses.find_deduplication_id(id)?;
            let record = statuses.get(at)?;
            let is_alike = record.details.as_ref()?.content == content;
            (is_alike && !record.is_published_by(user)).then_some(at)
        });
        if let Some(at) = found.filter(|_| self.settings.keep_results_ms.is_some()) {
            self.change_details(at, context, |details| {
                if details.other_publishers.len() < OTHER_PUBLISHERS_MAX {
                    details.other_publishers =
                        [&*details.other_publishers, &[user]].concat().into();
                }
            });
        }
    }

    pub(crate) fn put_status(&self, at: Offset, record: StatusRecord, context: &mut ApplyContext) {
        let (statuses, store) = (&mut context.statuses, &mut context.messages);
        statuses.change((self.id, self.source, &*self.namespace), at, store, |_| {
            Some(record)
        });
    }

    /// Changes the details of a record. A message that has none gets one.
    pub(crate) fn change_details(
        &self,
        at: Offset,
        context: &mut ApplyContext,
        change: impl FnOnce(&mut StatusDetails),
    ) {
        let new = self.missing_status(at, context);
        let (statuses, store) = (&mut context.statuses, &mut context.messages);
        statuses.change((self.id, self.source, &*self.namespace), at, store, |old| {
            Some(old.or(new)?.with_details(change))
        });
    }

    /// A record for the message at `at`, if it has none.
    fn missing_status(&self, at: Offset, context: &ApplyContext) -> Option<StatusRecord> {
        if context.statuses.get(self.id, at).is_some() {
            return None;
        }
        let message = context.messages[self.source].get(at)?;
        Some(late_status(message.id))
    }

    /// Replaces the tracebacks of messages whose delivery has failed.
    pub(super) fn note_traceback(
        &self,
        first: Offset,
        end: Offset,
        traceback: Option<Output>,
        context: &mut ApplyContext,
    ) {
        if traceback.is_none() && context.statuses.of(self.id).is_none() {
            return;
        }
        for at in (first.0..end.0).map(Offset) {
            let record = context.statuses.get(self.id, at);
            if record.and_then(StatusRecord::traceback) != traceback {
                self.change_details(at, context, |details| details.traceback = traceback);
            }
        }
    }

    /// Forgets messages that the caller has taken out of their state, and records how they left.
    #[inline]
    pub(crate) fn depart(
        &mut self,
        first: Offset,
        count: u64,
        exit: Exit,
        context: &mut ApplyContext,
    ) {
        if self.has_statuses(context) {
            for k in 0..count {
                self.close_status(first.plus(k), exit, context);
            }
        }
        self.forget(first, count, context);
    }

    fn close_status(&self, at: Offset, exit: Exit, context: &mut ApplyContext) {
        let record = context.statuses.get(self.id, at);
        let retention_ms = self.retention_ms(record);
        if record.is_none() && retention_ms == 0 {
            return;
        }
        let departure = Departure {
            at: context.wall_now,
            until: context.wall_now.plus_ms(retention_ms),
            exit,
        };
        let failures = exit.death().and_then(|_| self.failures(at, context));
        let new = self.missing_status(at, context);
        let (statuses, store) = (&mut context.statuses, &mut context.messages);
        statuses.change((self.id, self.source, &*self.namespace), at, store, |old| {
            let mut record = old.or(new).filter(|_| retention_ms > 0)?;
            record.departure = Some(departure);
            Some(record.with_details(|details| {
                (details.progress, details.cancel_requested) = (None, false);
                details.failures = failures.map(Box::new);
            }))
        });
    }

    /// The record with which another queue continues the status of a message that is about to move there. It takes the traceback along.
    pub(crate) fn hand_over_status(
        &self,
        at: Offset,
        context: &mut ApplyContext,
    ) -> Option<StatusRecord> {
        let old = context.statuses.get(self.id, at).cloned();
        let keep_ms = self.retention_ms(old.as_ref());
        if let Some(traceback) = old.as_ref().and_then(StatusRecord::traceback) {
            context.messages.live.note_move(traceback.body());
            self.change_details(at, context, |details| details.traceback = None);
        }
        let new = || (keep_ms > 0).then(|| self.missing_status(at, context))?;
        Some(old.or_else(new)?.with_details(|details| {
            (details.keep_ms, details.is_out_of_order) = (keep_ms, true);
        }))
    }

    /// Makes the record of a message that has moved to `at`, from the one that was handed over, if any.
    pub(crate) fn take_over_status(
        &self,
        at: Offset,
        handed_over: Option<StatusRecord>,
        context: &mut ApplyContext,
    ) {
        let keeps_results = self.settings.keep_results_ms.is_some();
        let new = || keeps_results.then(|| self.missing_status(at, context))?;
        if let Some(record) = handed_over.or_else(new) {
            self.put_status(at, record, context);
        }
    }

    /// The first message of `first..end` that has a cancel mark.
    #[inline]
    pub(crate) fn first_cancelled(
        &self,
        first: Offset,
        end: Offset,
        context: &ApplyContext,
    ) -> Option<Offset> {
        let cancelled = &context.statuses.of(self.id)?.indexes.cancelled;
        cancelled.range(first..end).next().copied()
    }

    pub(crate) fn is_cancelled(&self, at: Offset, context: &ApplyContext) -> bool {
        self.first_cancelled(at, at.plus(1), context).is_some()
    }

    /// Deletes a cancelled message whose lease has just ended.
    pub(crate) fn remove_cancelled(&mut self, at: Offset, context: &mut ApplyContext) {
        self.trace(at, Happened::Deleted, context);
        self.withdraw_ids(at, at.plus(1), context);
        self.depart(at, 1, Exit::Deleted, context);
        self.counters.moved = self.counters.moved.saturating_add(1);
    }

    /// Whether the records agree with the messages, after a restore.
    pub(crate) fn statuses_agree(&self, context: &ApplyContext) -> bool {
        let Some(statuses) = context.statuses.of(self.id) else {
            return true;
        };
        let mut open = statuses
            .from(Offset(0))
            .filter(|(_, it)| it.departure.is_none());
        let is_leased = |at: &Offset| self.group.lease_of(*at).is_some();
        self.is_work_queue()
            && open.all(|(at, _)| self.has_offset(&context.messages, at))
            && statuses.indexes.cancelled.iter().all(is_leased)
    }
}

/// A record that is made after its message was published.
fn late_status(id: MessageId) -> StatusRecord {
    StatusRecord::new(id, UserId::NOBODY).with_details(|details| details.is_out_of_order = true)
}
