//! Applies one log entry: advances the clocks, runs the commands and timers, and checks the invariants at the end.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use super::together::Admission;
use crate::command::{Command, Entry, Stamps};
use crate::data::event::Event;
use crate::data::exchange::MessageHeaders;
use crate::data::id::{Position, QueueId, saturating_u32};
use crate::data::outcome::Outcome;
use crate::data::trace::Traced;
use crate::data::version::{REQUESTS_OUTLAST_OUTAGES, SHORT_ENTRIES, STATE_VERSION};
use crate::data::{digest, limits};
use crate::state::State;

/// What an entry did.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EntryEffects {
    /// The outcome of each command, in order.
    pub outcomes: Vec<Outcome>,
    /// The events, in the order in which they happened.
    pub events: Vec<Event>,
    /// What happened to individual messages, in chronological order. The state's digest does not cover the trace.
    pub trace: Vec<Traced>,
}

/// The node must stop: an invariant is broken, or the log asks for a version that this program
/// does not know. The entry is not answered and the state must not be used again.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Halt {
    /// What is wrong and what to do.
    pub reason: String,
}

impl fmt::Display for Halt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.reason)
    }
}

impl core::error::Error for Halt {}

impl State {
    /// Applies the entry at `index`, which must be beyond [`State::applied_index`]; `headers` are those of the messages in it.
    ///
    /// # Errors
    /// [`Halt`]: nothing was answered, and the state must not be used again. If the reason is a
    /// version that this program does not know, nothing of the entry was applied either.
    pub fn apply(
        &mut self,
        index: u64,
        entry: &Entry,
        headers: &dyn MessageHeaders,
    ) -> Result<EntryEffects, Halt> {
        self.apply_observed(index, entry, headers, &mut |_, _| {})
    }

    /// Like [`Self::apply`], and shows the state to `observer` before each command, with its place, and after the last, with the next place.
    /// So a node can answer reads that lie between the writes of one client, although the log has only the writes.
    ///
    /// # Errors
    /// As [`Self::apply`].
    pub fn apply_observed(
        &mut self,
        index: u64,
        entry: &Entry,
        headers: &dyn MessageHeaders,
        observer: &mut dyn FnMut(u32, &Self),
    ) -> Result<EntryEffects, Halt> {
        self.admit(index, entry)?;
        self.advance_clocks(entry.stamps);
        self.begin_entry();
        self.cut_by_age();
        self.hand_out();
        let mut outcomes = Vec::with_capacity(entry.commands.len());
        let (mut routine, mut admission) = (Vec::new(), Admission::default());
        for (place, command) in entry.commands.iter().enumerate() {
            let (later, place) = (&entry.commands[place + 1..], saturating_u32(place as u64));
            observer(place, self);
            let subject = entry.acts.first().and_then(|_| self.subject_of(command));
            let at = Position { index, place };
            let outcome = self.command_among(at, (command, later), &mut admission, headers);
            if let Ok(
                Outcome::Published { accepted, .. }
                | Outcome::Transacted {
                    accepted,
                    duplicate: false,
                },
            ) = &outcome
            {
                self.shed_more_for(accepted);
            }
            if let (Some(before), Ok(outcome)) = (&subject, &outcome)
                && self.is_routine(command, before, outcome)
            {
                routine.push(place);
            }
            outcomes.push(outcome.unwrap_or_else(Outcome::Rejected));
            self.hand_out_between(command, later.first());
        }
        observer(saturating_u32(outcomes.len() as u64), self);
        self.record_acts(entry, &outcomes, &routine);
        self.resume_policies();
        self.fire_due();
        self.time_out_transactions(index);
        self.forget_due();
        self.free_cut();
        self.end_entry()?;
        let events = core::mem::take(&mut self.context.events);
        let clocks = (self.lease_now(), self.wall_now());
        self.digest = digest::after_entry(self.digest, index, clocks, &outcomes, &events);
        self.applied_index = index;
        self.meta_dirty = true;
        let trace = core::mem::take(&mut self.context.trace);
        Ok(EntryEffects {
            outcomes,
            events,
            trace,
        })
    }

    /// Notes that the log's entries up to `index` hold nothing for the state machine.
    pub fn skip(&mut self, index: u64) {
        if index > self.applied_index {
            self.applied_index = index;
            self.meta_dirty = true;
        }
    }

    fn admit(&self, index: u64, entry: &Entry) -> Result<(), Halt> {
        if let Some(reason) = &self.context.broken {
            return Err(Halt {
                reason: reason.clone(),
            });
        }
        if index <= self.applied_index {
            let reason = format!(
                "entry {index} was applied before; the state is at {}",
                self.applied_index
            );
            return Err(Halt { reason });
        }
        for command in &entry.commands {
            if let Command::SetVersion(set) = command
                && set.version > STATE_VERSION
            {
                let reason = format!(
                    "entry {index} raises the state machine to version {}, this program knows up to \
                     {STATE_VERSION}: start the release of the other nodes",
                    set.version
                );
                return Err(Halt { reason });
            }
        }
        Ok(())
    }

    fn advance_clocks(&mut self, stamps: Stamps) {
        let now = self.context.lease_now;
        let limit = now.plus_ms(limits::LEASE_STEP_MS_MAX);
        self.context.lease_now = now.max(stamps.lease_now.min(limit));
        let before = self.context.wall_now;
        self.context.wall_now = before.max(stamps.wall_now);
        if self.has(REQUESTS_OUTLAST_OUTAGES) {
            self.requests.note_step(before, self.context.wall_now);
        }
    }

    /// Resets the entry's budgets for automatic work, and resumes the work that the last entry left over.
    fn begin_entry(&mut self) {
        let context = &mut self.context;
        context.deduplication.forget_due(context.lease_now);
        (context.statuses).forget_due(context.wall_now, &mut context.messages);
        context.expired_left = limits::EXPIRED_PER_ENTRY_MAX;
        context.expired.clear();
        context.wanting_keys.clear();
        context.wake_left = limits::WOKEN_PER_ENTRY_MAX;
        context.sweep_left = limits::SWEPT_PER_ENTRY_MAX;
        context.aborted_left = limits::ABORTED_PIECES_PER_ENTRY_MAX;
        (context.expired_besides_left, context.shed_left) = match context.has(SHORT_ENTRIES) {
            true => (
                limits::EXPIRED_BESIDES_MAX,
                limits::SHED_BEYOND_PUBLISHED_MAX,
            ),
            false => (0, limits::SHED_PER_ENTRY_MAX),
        };
        context.shed_besides_left = limits::SHED_PER_ENTRY_MAX - context.shed_left;
        for id in core::mem::take(&mut context.handing_out) {
            context.touch(id);
        }
    }

    pub(crate) fn end_entry(&mut self) -> Result<(), Halt> {
        let touched = self.context.touched.take();
        for id in &touched {
            self.end_queue(*id);
        }
        self.context.touched.reuse(touched);
        let changed = core::mem::take(&mut self.context.messages.changed);
        self.context.dirty.extend(changed);
        self.keep_work_for_readers();
        match &self.context.broken {
            None => Ok(()),
            Some(reason) => Err(Halt {
                reason: reason.clone(),
            }),
        }
    }

    /// Finishes a queue that the entry changed: checks its counts, and emits `Event::Ready` if newly ready messages remain undelivered.
    fn end_queue(&mut self, id: QueueId) {
        self.context.dirty.insert(id);
        let Some(queue) = self.queues.get_mut(&id) else {
            return;
        };
        if !queue.is_conserved(&self.context.messages) {
            let reason = format!("the counts of queue {id} do not add up");
            self.context.halt(&reason);
        }
        queue.page_in_passed(&mut self.context.messages);
        queue.watch_list(&mut self.context);
        if queue.next_unloaded(&self.context.messages).is_some() {
            self.context
                .wanting_keys
                .push(self.context.messages[queue.source].owner);
        }
        queue.group.is_handing_out = queue.left_to_hand_out(&self.context) == 0;
        queue.group.handed_out = 0;
        if queue.group.is_handing_out {
            self.context.handing_out.insert(id);
        }
        let became_ready = core::mem::take(&mut queue.group.became_ready);
        if became_ready && queue.is_stream() {
            return self.context.events.push(Event::Ready { queue: id });
        }
        if became_ready
            && queue.ready_count(&self.context.messages) > 0
            && queue.is_receivable(&self.context)
            && !queue.is_behind(&mut self.context)
        {
            self.context.events.push(Event::Ready { queue: id });
        }
    }
}
