//! Groups whose members share out partitions and commit positions, as Kafka's consumers do.
//!
//! The state machine is their coordinator. So any node serves any call from its own state, and a node's death loses nothing, not even in the
//! middle of a rebalance. `members` has the calls of members, `positions` the commits, `pending` those in transactions,
//! `seek` an operator's move in one partition, and `tools` the calls that look at groups or delete them.

mod members;
mod pending;
mod positions;
mod seek;
mod tools;

use std::collections::BTreeSet;

use ticketrail_core::{Command, GroupName, MemberRefusal, Outcome, Rejection, Right, State};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

pub use self::members::{Assigned, Join};
pub use self::pending::TransactionPositions;
pub use self::tools::{Groups, Membership};
use crate::access::Resource;
use crate::broker::AuthorizedBroker;
use crate::log::route::Urgency;

/// Why a call on a group is refused.
#[derive(Clone, Debug)]
pub enum GroupError {
    /// The member must join again, or give up.
    Member(MemberRefusal),
    /// Any other cause.
    Problem(Problem),
}

impl From<MemberRefusal> for GroupError {
    fn from(refusal: MemberRefusal) -> Self {
        Self::Member(refusal)
    }
}

impl From<Problem> for GroupError {
    fn from(problem: Problem) -> Self {
        Self::Problem(problem)
    }
}

impl AuthorizedBroker {
    /// Submits a command whose rights are checked.
    async fn submit_for_group(
        &self,
        command: Command,
        urgency: Urgency,
        deadline: Instant,
    ) -> Result<Outcome, GroupError> {
        let stored = [command.into()];
        self.log().check_size(&stored)?;
        match self
            .log()
            .applied(None, &stored[0].command, &[], urgency, deadline)
            .await?
            .1
        {
            Outcome::Rejected(Rejection::Member(refusal)) => Err(refusal.into()),
            Outcome::Rejected(rejection) => Err(Problem::from(&rejection).into()),
            outcome => Ok(outcome),
        }
    }

    /// Whether the caller has a right on a group in each of these streams. Without streams, it needs the right on that group in any one.
    fn may_in_group<'a>(
        &self,
        right: Right,
        group: &GroupName,
        streams: impl IntoIterator<Item = &'a String>,
    ) -> bool {
        let may = |stream: &String| {
            self.caller().may(
                right,
                Resource::group(&group.namespace, stream, &group.name),
            )
        };
        let mut streams = streams.into_iter().peekable();
        match streams.peek() {
            Some(_) => streams.all(may),
            None => self
                .caller()
                .row()
                .permissions
                .iter()
                .any(|permission| may(&permission.name)),
        }
    }

    /// Refuses a caller who fails [`Self::may_in_group`]. This node must have caught up.
    fn check_in_group<'a>(
        &self,
        right: Right,
        group: &GroupName,
        streams: impl IntoIterator<Item = &'a String>,
    ) -> Result<(), Problem> {
        let check = |stream: &str| {
            self.caller().check(
                right,
                Resource::group(&group.namespace, stream, &group.name),
            )
        };
        let mut streams = streams.into_iter().peekable();
        if streams.peek().is_none() && !self.may_in_group(right, group, []) {
            return check("*");
        }
        streams.try_for_each(|stream| check(stream))
    }

    /// Refuses a caller who has the right in none of the group's streams. By adding a stream of its own, it would hide the group from
    /// its users, or keep them from joining. This node must have caught up.
    fn check_not_foreign(&self, right: Right, group: &GroupName) -> Result<(), Problem> {
        let streams = self.replica().with_state(|state| streams_of(state, group));
        match streams
            .iter()
            .any(|it| self.may_in_group(right, group, [it]))
        {
            true => Ok(()),
            false => self.check_in_group(right, group, &streams),
        }
    }
}

/// The streams that a group's members subscribe to.
fn subscribed(state: &State, group: &GroupName) -> BTreeSet<String> {
    let mut lists: Vec<_> = state
        .members(group)
        .map(|(_, member)| &member.profile.streams)
        .collect();
    // Members mostly have the same list, and comparing is much faster than sorting.
    lists.dedup();
    let names: BTreeSet<_> = lists.into_iter().flatten().collect();
    names.into_iter().cloned().collect()
}

/// The streams that a group subscribes to, or has positions in.
fn streams_of(state: &State, group: &GroupName) -> BTreeSet<String> {
    let mut streams = subscribed(state, group);
    streams.extend(
        state
            .streams_with_positions(group)
            .map(|(stream, _)| stream.to_owned()),
    );
    streams
}
