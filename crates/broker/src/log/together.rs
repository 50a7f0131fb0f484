//! Submits several commands for one entry, in which they are neighbours.
//!
//! Only the last has an origin, so they have one waiter. Neither the route nor the proposer separates a command without an origin from
//! the next one. So all are applied or none, and the log needs no field that says so.

use std::sync::Arc;

use ticketrail_core::version::LISTS_AND_NAMES;
use ticketrail_core::{Outcome, Position};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::stored::StoredCommand;
use tokio::time::Instant;

use super::Log;
use super::route::Urgency;
use super::submit::Attempt;
use crate::hub::witness::{Outcomes, Witness};

/// The maximum size of commands that stay together: the largest batch with many names, and less than Raft accepts.
const TOGETHER_BYTES_MAX: usize = 24 << 20;

impl Log {
    /// Like [`Self::submit`], for commands that stay together. The witness gets their outcomes. Returns the position of the last.
    pub(crate) async fn submit_together(
        &self,
        commands: &[StoredCommand],
        witness: Arc<dyn Witness>,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<Position, Problem> {
        let Some((last, before)) = commands.split_last() else {
            return Ok(Position::default());
        };
        let since = Instant::now();
        for stored in commands {
            self.await_version(&stored.command, deadline).await?;
        }
        // An older leader might separate them.
        if self.state_version() < LISTS_AND_NAMES {
            return Err(Problem::being_upgraded(
                "writing to lists and streams by place",
            ));
        }
        self.check_size(commands)?;
        let _observing = witness.reads().then(|| self.hub.observe());
        let position = loop {
            if !witness.is_wanted() {
                return Err(Problem::new(Reason::NotProposed, "the call was withdrawn"));
            }
            let (before, last) = (before.to_vec(), Box::new(last.clone()));
            let witness = Some(Arc::clone(&witness));
            let attempt = self.attempt_all(before, last, witness, urgency, None, deadline);
            if let Attempt::Applied(applied) = attempt.await? {
                break applied.position;
            }
            self.before_again(deadline).await?;
        };
        for stored in commands {
            self.hub.counts.note_confirm(&stored.command, since);
        }
        Ok(position)
    }

    /// Like [`Self::submit_together`], for a caller that needs only the outcomes.
    pub(crate) async fn outcomes_of(
        &self,
        commands: &[StoredCommand],
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<(Position, Vec<Outcome>), Problem> {
        let witness = Arc::new(Outcomes::of(commands.len()));
        let submitted =
            self.submit_together(commands, Arc::clone(&witness) as _, urgency, deadline);
        Ok((submitted.await?, witness.take()))
    }

    /// An entry that the leader cannot store would leave its callers waiting until their deadline.
    pub(crate) fn check_size(&self, commands: &[StoredCommand]) -> Result<(), Problem> {
        let max = TOGETHER_BYTES_MAX.min(self.replica.entry_bytes_max() / 8 * 7);
        let bytes = commands.iter().map(StoredCommand::bytes_max).sum();
        crate::input::check::at_most(bytes, max, "operations")
    }
}
