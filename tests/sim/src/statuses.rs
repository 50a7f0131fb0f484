//! Tells the invariants of statuses and schedules what the committed log does.

use std::collections::BTreeMap;

use bytes::Bytes;
use ticketrail_core::command::SettleKind;
use ticketrail_core::{
    BodyRef, Command, Fence, MessageId, OccurrenceOutcome, Outcome, Position, QueueId, Removal,
    WallTime,
};
use ticketrail_proto::stored::decode_bodies;
use ticketrail_raft::AppliedEntry;

use super::counts::Counts;
use super::invariants::{Occurrences, Statuses, Violation, Writes};

/// The invariants, and the results that every node must keep.
#[derive(Default)]
pub(crate) struct StatusLedger {
    pub(crate) statuses: Statuses,
    occurrences: Occurrences,
    /// Where each result is in the log, and its stored bytes. None is forgotten within a simulation.
    pub(crate) results: Vec<(BodyRef, Bytes)>,
}

impl StatusLedger {
    /// An entry of the time `now` is applied for the first time anywhere. `last_fences` include its grants.
    pub(crate) fn committed(
        &mut self,
        applied: &AppliedEntry<'_>,
        now: WallTime,
        last_fences: &BTreeMap<QueueId, Fence>,
        (writes, counts): (&mut Writes, &mut Counts),
    ) -> Result<(), Violation> {
        let answered = applied.entry.commands.iter().zip(applied.outcomes);
        for (place, pair) in (0..).zip(answered) {
            match pair {
                (Command::SettleWithOutput(c), Outcome::Settled { exceptions, .. })
                    if exceptions.is_empty() && c.settle.ranges[0].kind == SettleKind::Ack =>
                {
                    self.results.push(only_body(applied, place)?);
                    counts.results += 1;
                }
                (Command::CancelMessage(c), Outcome::Removed { outcomes })
                    if outcomes[0] != Removal::NotFound =>
                {
                    let last = last_fences.get(&c.at.queue).copied().unwrap_or_default();
                    self.statuses.cancelled(c.at.message, last);
                    match outcomes[0] {
                        Removal::InFlight => counts.cancelled_in_flight += 1,
                        _ => counts.cancelled_waiting += 1,
                    }
                }
                (Command::CreateSchedule(c), Outcome::Schedule { changed: true, .. }) => {
                    self.occurrences.created(&c.schedule.name, c.first);
                }
                (Command::AdvanceSchedule(c), Outcome::Advanced { count, outcome }) => {
                    self.occurrences
                        .passed(&c.schedule.name, c.due, *count, now)?;
                    match outcome {
                        OccurrenceOutcome::Published(id) => {
                            counts.occurrences += 1;
                            published(writes, *id, only_body(applied, place)?.1)?;
                        }
                        _ => counts.occurrences_skipped += 1,
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }
}

/// A schedule's message has its name and its time in headers, so the invariant of writes sees an occurrence that is stored twice, too.
fn published(writes: &mut Writes, id: MessageId, message: Bytes) -> Result<(), Violation> {
    writes.tried(message.clone());
    writes.stored(id, message)
}

/// The only message of a command.
fn only_body(applied: &AppliedEntry<'_>, place: u32) -> Result<(BodyRef, Bytes), Violation> {
    let (index, item) = (applied.index, 0);
    let bodies = decode_bodies(applied.payload.clone()).map_err(|error| error.to_string())?;
    let body = bodies.get(place, item);
    let body = body.ok_or_else(|| format!("command {place} of entry {index} has no message"))?;
    let position = Position { index, place };
    Ok((BodyRef { position, item }, body.message.clone()))
}
