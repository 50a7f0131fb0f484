//! Settling leases by receipt, on any node.

use futures::future::join_all;
use ticketrail_core::command::{Settle, SettleRange};
use ticketrail_core::limits::{PREFETCH_MAX, SETTLE_RANGES_MAX, SETTLED_PER_COMMAND_MAX};
use ticketrail_core::outcome::SettleException;
use ticketrail_core::version::CAREFUL_DELIVERY;
use ticketrail_core::{Command, Outcome, Position, SessionId};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use super::Deliverer;
use crate::input::limits::SETTLEMENT_MESSAGES_MAX;
use crate::log::route::Urgency;
use crate::log::submit::{RETRY_AFTER, unexpected};

/// Messages that the ranges of one settle may name, repetitions included. Many of them take several commands.
pub const SETTLE_MESSAGES_MAX: u64 = 4 * PREFETCH_MAX as u64;
const _: () = assert!(2 * SETTLEMENT_MESSAGES_MAX <= SETTLE_MESSAGES_MAX);

/// What became of a settle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settled {
    /// Commit position.
    pub position: Position,
    /// What was not OK, in request order.
    pub exceptions: Vec<SettleException>,
}

impl Deliverer {
    /// Settles ranges of leases, each on its own. `session` is told of what comes on its stream, so that the queue hears of it.
    pub(crate) async fn settle(
        &self,
        session: Option<SessionId>,
        ranges: Vec<SettleRange>,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<Settled, Problem> {
        let messages: u64 = ranges.iter().map(|range| u64::from(range.count)).sum();
        if messages > SETTLE_MESSAGES_MAX {
            let must =
                format!("of at most {SETTLE_MESSAGES_MAX} messages together, not {messages}");
            return Err(Problem::invalid_field("ranges", must));
        }
        // A program that does not know it would pass over it, and decide otherwise than the others.
        let session = session.filter(|_| self.log.hub.state_version() >= CAREFUL_DELIVERY);
        let settle = |ranges| self.settle_at_once(Settle { session, ranges }, urgency, deadline);
        // Too many ranges are for the state machine to refuse.
        if messages <= u64::from(SETTLED_PER_COMMAND_MAX) || ranges.len() > SETTLE_RANGES_MAX {
            return settle(ranges).await;
        }
        // All parts go at once, so that a later settlement does not overtake them.
        let (places, parts): (Vec<_>, Vec<_>) = parts(ranges).into_iter().unzip();
        let answers = join_all(parts.into_iter().map(settle)).await;
        let (mut position, mut exceptions) = (Position::default(), Vec::new());
        for (place, answer) in places.into_iter().zip(answers) {
            let part = answer.map_err(|problem| match problem.reason() {
                // It says that nothing was done, which is so for this part only.
                Reason::NoLeader => Problem::outcome_unknown(RETRY_AFTER),
                _ => problem,
            })?;
            position = position.max(part.position);
            exceptions.extend(
                part.exceptions
                    .into_iter()
                    .map(|exception| SettleException {
                        range: place + exception.range,
                        ..exception
                    }),
            );
        }
        Ok(Settled {
            position,
            exceptions,
        })
    }

    async fn settle_at_once(
        &self,
        settle: Settle,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<Settled, Problem> {
        let command = Command::Settle(settle);
        match self
            .log
            .submit_with(&command, &[], urgency, deadline)
            .await?
        {
            (position, Outcome::Settled { exceptions }) => Ok(Settled {
                position,
                exceptions,
            }),
            (_, other) => Err(unexpected(&other)),
        }
    }
}

/// Cuts ranges into those of several commands. Each part comes with the place of the range that it begins in.
fn parts(ranges: Vec<SettleRange>) -> Vec<(u32, Vec<SettleRange>)> {
    let (mut parts, mut left) = (Vec::new(), 0);
    for (place, mut range) in (0..).zip(ranges) {
        loop {
            if left == 0 {
                parts.push((place, Vec::new()));
                left = SETTLED_PER_COMMAND_MAX;
            }
            let count = range.count.min(left);
            let (_, part) = parts.last_mut().expect("one was begun");
            part.push(SettleRange { count, ..range });
            left -= count;
            range.count -= count;
            if range.count == 0 {
                break;
            }
            range.first_offset = range.first_offset.plus(count.into());
            range.first_fence.0 = range.first_fence.0.saturating_add(count.into());
        }
    }
    parts
}
