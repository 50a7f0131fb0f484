//! Settling leases by receipt, on any node.

use std::collections::BTreeSet;

use futures::future::join_all;
use ticketrail_core::command::{Settle, SettleRange};
use ticketrail_core::limits::{PREFETCH_MAX, SETTLE_RANGES_MAX, SETTLED_PER_COMMAND_MAX};
use ticketrail_core::outcome::SettleException;
use ticketrail_core::version::{CAREFUL_DELIVERY, SETTLEMENTS_BY_OWNER};
use ticketrail_core::{Command, Outcome, Owner, Position, SessionId, SettleFate};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use super::Deliverer;
use super::reasons::FailureReasons;
use crate::input::limits::SETTLEMENT_MESSAGES_MAX;
use crate::log::route::Urgency;
use crate::log::submit::{RETRY_AFTER, unexpected};

/// The maximum number of messages in one settle call, counting duplicates. A large call is split into several commands.
pub(crate) const SETTLE_MESSAGES_MAX: u64 = 4 * PREFETCH_MAX as u64;
const _: () = assert!(2 * SETTLEMENT_MESSAGES_MAX <= SETTLE_MESSAGES_MAX);
/// The maximum number of distinct failure reasons per command, which keeps them within the size of a delivery batch.
/// A settlement with more is split into several commands.
const REASONS_PER_COMMAND_MAX: usize = 1_000;

/// The result of a settle call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settled {
    /// Commit position.
    pub position: Position,
    /// The leases whose settlement did not return OK, in request order.
    pub exceptions: Vec<SettleException>,
    /// What happened to the nacked and rejected messages, in request order.
    pub fates: Vec<SettleFate>,
}

impl Deliverer {
    /// Settles ranges of leases independently. `session` tells the queue which consumer's stream the settlement came from, if any.
    /// With `owner`, nothing is settled once another connection has taken over that session.
    pub(crate) async fn settle(
        &self,
        session: Option<SessionId>,
        owner: Option<Owner>,
        ranges: Vec<SettleRange>,
        reasons: &FailureReasons,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<Settled, Problem> {
        let messages: u64 = ranges.iter().map(|range| u64::from(range.count)).sum();
        if messages > SETTLE_MESSAGES_MAX {
            let must =
                format!("of at most {SETTLE_MESSAGES_MAX} messages together, not {messages}");
            return Err(Problem::invalid_field("ranges", must));
        }
        // Send these only once all nodes support them: an older node would ignore them, and its state would diverge.
        let version = self.log.hub.state_version();
        let session = session.filter(|_| version >= CAREFUL_DELIVERY);
        let owner = owner.filter(|_| version >= SETTLEMENTS_BY_OWNER);
        let settle = |ranges| {
            let command = reasons.command(session, ranges);
            self.settle_at_once(Settle { owner, ..command }, urgency, deadline)
        };
        let fits = messages <= u64::from(SETTLED_PER_COMMAND_MAX)
            && reasons.len() <= REASONS_PER_COMMAND_MAX;
        // Submit an empty or overlong list of ranges unsplit, so that the state machine refuses it.
        if fits || ranges.is_empty() || ranges.len() > SETTLE_RANGES_MAX {
            return settle(ranges).await;
        }
        // Submit all parts concurrently, so that a later settlement cannot overtake any of them.
        let (places, parts): (Vec<_>, Vec<_>) = parts(ranges).into_iter().unzip();
        let answers = join_all(parts.into_iter().map(settle)).await;
        let (mut position, mut exceptions, mut fates) =
            (Position::default(), Vec::new(), Vec::new());
        for (place, answer) in places.into_iter().zip(answers) {
            let part = answer.map_err(|problem| match problem.reason() {
                // `NoLeader` would promise that nothing was done, but the other parts may have been committed.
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
            fates.extend(part.fates.into_iter().map(|run| SettleFate {
                range: place + run.range,
                ..run
            }));
        }
        Ok(Settled {
            position,
            exceptions,
            fates,
        })
    }

    async fn settle_at_once(
        &self,
        settle: Settle,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<Settled, Problem> {
        let (log, command) = (&self.log, Command::Settle(settle));
        let submitted = log.submit_with(None, &command, &[], urgency, deadline);
        match submitted.await? {
            (position, Outcome::Settled { exceptions, fates }) => Ok(Settled {
                position,
                exceptions,
                fates,
            }),
            (_, other) => Err(unexpected(&other)),
        }
    }
}

/// Splits ranges into parts that each fit into one command. Returns (index of the part's first range in the input, the part's ranges).
fn parts(ranges: Vec<SettleRange>) -> Vec<(u32, Vec<SettleRange>)> {
    let (mut parts, mut left) = (Vec::new(), 0);
    let mut reasons = BTreeSet::new();
    for (place, mut range) in (0..).zip(ranges) {
        loop {
            let is_new = range.reason.is_some_and(|index| !reasons.contains(&index));
            if left == 0 || is_new && reasons.len() == REASONS_PER_COMMAND_MAX {
                reasons.clear();
                parts.push((place, Vec::new()));
                left = SETTLED_PER_COMMAND_MAX;
            }
            reasons.extend(range.reason);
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

#[cfg(test)]
mod tests {
    use ticketrail_core::command::SettleKind;
    use ticketrail_core::{Fence, Offset, QueueId};

    use super::*;

    #[test]
    fn many_reasons_take_several_commands_each_with_its_own() {
        let mut reasons = FailureReasons::default();
        let text = |offset: u64| format!("order {} is unknown", offset / 2);
        let reject = |offset| SettleRange {
            queue: QueueId(1),
            first_offset: Offset(offset),
            count: 1,
            first_fence: Fence(offset + 1),
            kind: SettleKind::Reject,
            reason: reasons.add(&text(offset)),
        };
        let ranges = (0..4_200).map(reject).collect();
        let mut sizes = Vec::new();
        for (place, part) in parts(ranges) {
            let command = reasons.command(None, part);
            for range in &command.ranges {
                let reason = command.reason(range.reason.unwrap());
                assert_eq!(reason, text(range.first_offset.0));
            }
            sizes.push((place, command.reasons.len()));
        }
        assert_eq!(sizes, [(0, 1_000), (2_000, 1_000), (4_000, 100)]);
    }
}
