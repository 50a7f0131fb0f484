//! Reads archived messages before the command that hands them out.
//!
//! A pop is final, and a named consumer's read moves its group, before the bodies are read. So if the archive fails, the call must fail
//! before its entry.

use std::collections::BTreeMap;

use ticketrail_core::command::{Among, ConsumerAction};
use ticketrail_core::{BodyRef, MessageState, Offset, State, join_group};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::adapt::Plan;
use super::types::{Action, GroupAction};
use crate::bodies::NotRead;
use crate::broker::authorized::AuthorizedBroker;
use crate::runtime::half_way;

/// More than any command hands out. What does not stay in the cache is read twice.
const MESSAGES_MAX: usize = 100_000;

impl AuthorizedBroker {
    /// # Errors
    /// The archive has failed; nothing was done.
    pub(super) async fn prefetch(&self, plan: &Plan<'_>, deadline: Instant) -> Result<(), Problem> {
        let (bodies, until) = (self.broker().delivered(), half_way(deadline));
        let wanted = self.replica().with_state(|state| {
            let mut wanted = wanted(state, plan);
            wanted.retain(|body| body.position.index < state.packed_end());
            wanted
        });
        for body in wanted {
            if let Err(why @ NotRead::Unavailable(_)) = bodies.read_stored(body, 1, until).await {
                return Err(why.into_problem());
            }
        }
        Ok(())
    }
}

/// The bodies that the steps would get in this state, at most [`MESSAGES_MAX`].
fn wanted(state: &State, plan: &Plan<'_>) -> Vec<BodyRef> {
    let (mut pops, mut looks) = (BTreeMap::new(), BTreeMap::new());
    let id = |name: &str| state.queue(plan.namespace, name).map(|view| view.id);
    for operation in plan.steps.iter().map(|step| &step.operation) {
        match &operation.action {
            Action::Pop {
                others, end, count, ..
            } => {
                for list in [&operation.name]
                    .into_iter()
                    .chain(others)
                    .filter_map(|it| id(it))
                {
                    pops.entry((list, *end as u8)).or_insert((*end, 0)).1 += *count as usize;
                }
            }
            Action::Group {
                group,
                action: GroupAction::As { action, .. },
            } => {
                let Some(group) = id(&join_group(&operation.name, group)) else {
                    continue;
                };
                let mut look = |from: Option<Offset>, count: u32| {
                    *looks.entry((group, from)).or_default() += count as usize
                };
                match action {
                    ConsumerAction::Read { count, .. } => look(None, *count),
                    ConsumerAction::Reread { from, count } => look(Some(from.offset), *count),
                    ConsumerAction::Claim(claim) => match &claim.among {
                        Among::Messages(all) => all.iter().for_each(|it| look(Some(it.offset), 1)),
                        Among::From { from, count } => look(Some(from.offset), *count),
                    },
                    ConsumerAction::Join | ConsumerAction::Leave => {}
                }
            }
            _ => {}
        }
    }
    let mut wanted = Vec::new();
    for ((list, _), (end, count)) in pops {
        let elements = state.elements_from(list, end, None, count.min(MESSAGES_MAX - wanted.len()));
        wanted.extend(elements.into_iter().filter_map(|(_, it)| it.body));
    }
    for ((group, pending_from), count) in looks {
        let only = pending_from.map_or(MessageState::Ready, |_| MessageState::InFlight);
        let limit = usize::min(count, MESSAGES_MAX - wanted.len());
        let found = state.peek(group, Some(only), pending_from.unwrap_or_default(), limit);
        wanted.extend(found.into_iter().map(|it| it.body));
    }
    wanted
}
