//! Leases as an operator sees them: who holds messages of a queue, and how to take them back from somebody who will not settle them any
//! more.

use std::time::Duration;

use ticketrail_core::command::{EndLeases, Holder};
use ticketrail_core::limits::ATTEMPT_ID_BYTES_MAX;
use ticketrail_core::{Command, HolderCount, HolderView, LeaseTime, Outcome, Right, State};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::Committed;
use crate::input::check;
use crate::input::names::QueueRef;

/// The pause between two locks of the state. The lock is not fair, so retaking it at once could starve the task that applies entries.
const BETWEEN_PARTS: Duration = Duration::from_millis(1);

/// Who holds messages of a queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeaseHolders {
    /// The replicated lease time, against which the holders' times are read.
    pub now: LeaseTime,
    /// The holders; the one with the most messages comes first.
    pub holders: Vec<HolderView>,
}

impl AuthorizedBroker {
    /// Returns the holders of a queue's messages. Many leases are counted in parts, between which entries are applied.
    ///
    /// # Errors
    /// No such namespace or queue; no leader in time.
    pub async fn lease_holders(
        &self,
        queue: QueueRef<'_>,
        deadline: Instant,
    ) -> Result<LeaseHolders, Problem> {
        let (namespace, queue) = (queue.namespace(), &*queue.joined());
        let id = self.read_queue(Right::Watch, namespace, queue, deadline, |_, view| view.id);
        let mut count = HolderCount::new(id.await?);
        while !self.replica().with_state(|state| count.go_on(state)) {
            tokio::time::sleep(BETWEEN_PARTS).await;
        }
        Ok(LeaseHolders {
            now: self.replica().with_state(State::lease_now),
            holders: count.holders(),
        })
    }

    /// Ends the leases of one holder or of all, and returns how many. The messages become ready again without counting a delivery.
    /// Many leases take several commands, between which other commands run; the position is that of the last one.
    ///
    /// # Errors
    /// No such namespace or queue; no leader in time. After any error, some leases may have ended; retry to end the rest.
    pub async fn end_leases(
        &self,
        queue: QueueRef<'_>,
        holder: Option<Holder>,
        deadline: Instant,
    ) -> Result<Committed<u64>, Problem> {
        if let Some(Holder::Attempt(id)) = &holder {
            if id.is_empty() {
                let must = "a value that ListLeases returned, it is empty";
                return Err(Problem::invalid_field("receive_attempt_id", must));
            }
            check::at_most(id.len(), ATTEMPT_ID_BYTES_MAX, "receive_attempt_id")?;
        }
        let (namespace, queue) = (queue.namespace(), &*queue.joined());
        // Count the current leases to bound the loop below, so that it does not keep ending newly granted ones.
        let held = self.read_queue(Right::Pause, namespace, queue, deadline, |_, view| {
            view.in_flight
        });
        let held = held.await?;
        let command = Command::EndLeases(EndLeases {
            namespace: namespace.to_owned(),
            queue: queue.to_owned(),
            holder,
        });
        let (mut ended, mut act) = (0, self.act_of(&command));
        loop {
            let take = |outcome: &Outcome| match *outcome {
                Outcome::LeasesEnded { messages, more } => Some((messages, more)),
                _ => None,
            };
            let committed = self.write_checked(namespace, act.take(), &command, deadline, take);
            let Committed { position, value } = committed.await?;
            let (messages, more) = value;
            ended += messages;
            if !more || ended >= held {
                let value = ended;
                return Ok(Committed { position, value });
            }
        }
    }
}
