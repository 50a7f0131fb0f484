//! Reads archived messages before the command that hands them out, so that a failure of the bucket refuses it before anything has changed.
//!
//! The entry may meet other messages than this node expects. A pop is final, so it names what was fetched, and takes no other archived
//! message. A group's read only leases, even if it is to acknowledge: `handover` ends those leases.

use std::collections::BTreeMap;

use ticketrail_core::command::{Among, AsConsumer, ConsumerAction, Pop};
use ticketrail_core::{
    BodyRef, Command, End, Located, MessageState, Offset, QueueId, State, TimedOffset, join_group,
};
use tokio::time::Instant;

use super::fetched::{Fetched, NotFetched};
use crate::bodies::{Bodies, NotRead};
use crate::hub::lines::takeable;

/// How many more elements a pop fetches, in case other clients come first.
const SPARE_ELEMENTS: usize = 32;

/// What a call does before its entry, in a cluster with an archive.
pub(super) struct Prefetch<'a> {
    bodies: &'a Bodies,
    pub(super) fetched: Fetched,
    /// The last element that the call's pops so far are expected to take, for each list and end.
    popped: BTreeMap<(QueueId, u8), (End, Offset)>,
}

impl<'a> Prefetch<'a> {
    pub(super) fn new(bodies: &'a Bodies, deadline: Instant) -> Self {
        Self {
            bodies,
            fetched: Fetched::new(deadline),
            popped: BTreeMap::new(),
        }
    }

    /// Fetches what the command is expected to take, and fits it to that.
    pub(super) async fn prepare(&mut self, command: &mut Command) -> Result<(), NotRead> {
        match command {
            Command::Pop(pop) => self.for_pop(pop).await,
            Command::AsConsumer(call) => self.for_consumer(call).await,
            _ => Ok(()),
        }
    }

    async fn for_pop(&mut self, pop: &mut Pop) -> Result<(), NotRead> {
        let bodies = self.bodies;
        let (end, (expected, spare)) = bodies
            .replica
            .with_state(|state| (state.packed_end(), self.elements(state, pop)));
        let (mut ids, mut needs_spare) = (Vec::new(), false);
        for (nth, element) in expected.iter().chain(&spare).enumerate() {
            let is_spare = nth >= expected.len();
            let Some(body) = element.body.filter(|it| it.position.index < end) else {
                continue;
            };
            if is_spare && !needs_spare {
                break;
            }
            match self.fetched.add(bodies, body).await {
                Ok(()) => ids.push(element.id),
                // Another client may have taken it.
                Err(NotFetched::Failed(NotRead::Unreadable(_))) => {}
                Err(NotFetched::Failed(why)) if !is_spare => return Err(why),
                Err(_) => break,
            }
            needs_spare = true;
        }
        ids.sort_unstable();
        pop.fetched = Some(ids);
        Ok(())
    }

    /// The elements that a pop is expected to take, and the spare ones after them. None of a list whose elements are all on the disk.
    fn elements(&mut self, state: &State, pop: &Pop) -> (Vec<Located>, Vec<Located>) {
        let lists = pop.queues.iter();
        let mut lists = lists.filter_map(|name| state.queue(&pop.namespace, name));
        let list = lists.find(|list| takeable(list) > 0);
        let Some(list) = list.filter(|list| list.counters.has_moved_in()) else {
            return Default::default();
        };
        let end = list.entrance.map_or(End::Left, |_| pop.end);
        let (key, count) = ((list.id, end as u8), pop.count as usize);
        let after = self.popped.get(&key).copied();
        let mut expected = state.elements_from(list.id, end, after, count + SPARE_ELEMENTS);
        let spare = expected.split_off(count.min(expected.len()));
        if let Some((arrived_at, last)) = expected.last() {
            self.popped.insert(key, (*arrived_at, last.at.offset));
        }
        // With priorities or keys, the next one need not be the outermost.
        let next = state.next_to_pop(list.id, pop.end).into_iter();
        (
            next.chain(expected.into_iter().map(|it| it.1)).collect(),
            spare.into_iter().map(|it| it.1).collect(),
        )
    }

    async fn for_consumer(&mut self, call: &mut AsConsumer) -> Result<(), NotRead> {
        let is_read = matches!(call.action, ConsumerAction::Read { .. });
        if !is_read && !self.bodies.replica.archiver().is_offloaded() {
            return Ok(());
        }
        let look = |state: &State| (state.packed_end(), expected_for(state, call));
        let (end, expected) = self.bodies.replica.with_state(look);
        if let ConsumerAction::Read { acknowledge, .. } = &mut call.action {
            *acknowledge = false;
        }
        let expected = (0..).zip(expected);
        for (nth, body) in expected.filter(|(_, body)| body.position.index < end) {
            match self.fetched.add(self.bodies, body).await {
                // Its stream may have cut it.
                Ok(()) | Err(NotFetched::Failed(NotRead::Unreadable(_))) => {}
                Err(NotFetched::Failed(why)) => return Err(why),
                Err(NotFetched::NoRoom) => {
                    if let ConsumerAction::Read { count, .. } = &mut call.action {
                        *count = nth.max(1);
                    }
                    break;
                }
            }
        }
        Ok(())
    }
}

/// The bodies that a named consumer would get in this state.
fn expected_for(state: &State, call: &AsConsumer) -> Vec<BodyRef> {
    let Some(group) = state.queue(&call.namespace, &join_group(&call.stream, &call.group)) else {
        return Vec::new();
    };
    let peek = |only, from, count: u32| state.peek(group.id, Some(only), from, count as usize);
    let pending = |from: &TimedOffset, count| peek(MessageState::InFlight, from.offset, count);
    let messages = match &call.action {
        ConsumerAction::Read { count, .. } => peek(MessageState::Ready, Offset(0), *count),
        ConsumerAction::Reread { from, count } => pending(from, *count),
        ConsumerAction::Claim(claim) => match &claim.among {
            Among::Messages(all) => all.iter().flat_map(|at| pending(at, 1)).collect(),
            Among::From { from, count } => pending(from, *count),
        },
        ConsumerAction::Join | ConsumerAction::Leave => Vec::new(),
    };
    messages.into_iter().map(|it| it.body).collect()
}
