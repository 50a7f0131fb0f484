//! Lists, describes and deletes groups, and reads their positions.

use std::collections::BTreeSet;

use ticketrail_core::command::{DeleteMembership, DeleteQueue};
use ticketrail_core::{
    Command, GroupName, MemberRow, MembershipRow, PositionRow, Right, State, join_group,
};
use ticketrail_proto::error::{Problem, Reason};
use tokio::task::yield_now;
use tokio::time::Instant;

use super::streams_of;
use crate::access::Resource;
use crate::broker::AuthorizedBroker;
use crate::broker::state::done;

/// How many groups are listed per lock of the state.
const LISTED_PER_LOOK: usize = 256;

/// A group with its members.
#[derive(Clone, Debug)]
pub struct Membership {
    /// The group. One that has only positions has the default row.
    pub group: MembershipRow,
    /// Its members, by id.
    pub members: Vec<(String, MemberRow)>,
}

/// The groups, with all changes that were confirmed before [`AuthorizedBroker::groups_with_members`] was called. The caller sees a group if it
/// may watch it in all its streams.
pub struct Groups<'a>(&'a AuthorizedBroker);

impl Membership {
    pub(super) fn of(state: &State, group: &GroupName, with_members: bool) -> Self {
        let members = state.members(group).take_while(|_| with_members);
        Self {
            group: state.membership(group).cloned().unwrap_or_default(),
            members: members
                .map(|(id, member)| (id.to_owned(), member.clone()))
                .collect(),
        }
    }
}

impl AuthorizedBroker {
    /// Waits until this node has caught up.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn groups_with_members(&self, deadline: Instant) -> Result<Groups<'_>, Problem> {
        self.log()
            .read_barrier(deadline)
            .await
            .map(|()| Groups(self))
    }
}

impl Groups<'_> {
    /// The groups of a namespace that the caller sees, by name.
    pub async fn list(&self, namespace: &str) -> Vec<(String, MembershipRow)> {
        let (mut all, mut after) = (Vec::new(), String::new());
        loop {
            let page: Vec<_> = self.0.replica().with_state(|state| {
                let names = state
                    .membership_names(namespace, &after, LISTED_PER_LOOK)
                    .into_iter();
                let groups = names.map(|name| GroupName::new(namespace, name));
                groups
                    .map(|group| {
                        (
                            streams_of(state, &group),
                            Membership::of(state, &group, false).group,
                            group,
                        )
                    })
                    .collect()
            });
            let Some((.., last)) = page.last() else {
                return all;
            };
            after.clone_from(&last.name);
            let seen = page
                .into_iter()
                .filter(|(streams, _, group)| self.0.may_in_group(Right::Watch, group, streams));
            all.extend(seen.map(|(_, row, group)| (group.name, row)));
            yield_now().await;
        }
    }

    /// A group with its members; `None` if there is no such group.
    ///
    /// # Errors
    /// The caller lacks `right` on the group in one of its streams.
    pub fn describe(&self, group: &GroupName, right: Right) -> Result<Option<Membership>, Problem> {
        let (streams, found) = self.0.replica().with_state(|state| {
            let streams = streams_of(state, group);
            let exists = state.membership(group).is_some() || !streams.is_empty();
            (streams, exists.then(|| Membership::of(state, group, true)))
        });
        self.0
            .check_in_group(right, group, &streams)
            .map(|()| found)
    }

    /// Whether the caller has a right on a group in all its streams.
    #[must_use]
    pub fn may(&self, group: &GroupName, right: Right) -> bool {
        self.0.may_in_group(
            right,
            group,
            &self
                .0
                .replica()
                .with_state(|state| streams_of(state, group)),
        )
    }

    /// The partitions in which a group has positions, for each stream in which the caller may watch it.
    #[must_use]
    pub fn partitions_with_positions(&self, group: &GroupName) -> Vec<(String, Vec<u32>)> {
        let mut all: Vec<(String, _)> = self.0.replica().with_state(|state| {
            let partitions = |id| {
                state
                    .positions(id)
                    .map(|(partition, _)| partition)
                    .collect()
            };
            state
                .streams_with_positions(group)
                .map(|(stream, id)| (stream.to_owned(), partitions(id)))
                .collect()
        });
        all.retain(|(stream, _)| self.0.may_in_group(Right::Watch, group, [stream]));
        all
    }

    /// A group's position in each of these partitions of a stream.
    ///
    /// # Errors
    /// The caller may not watch the stream's group.
    pub fn positions(
        &self,
        group: &GroupName,
        stream: &str,
        partitions: &[u32],
    ) -> Result<Vec<Option<PositionRow>>, Problem> {
        self.0.caller().check(
            Right::Watch,
            Resource::group(&group.namespace, stream, &group.name),
        )?;
        Ok(self.0.replica().with_state(|state| {
            let id = state
                .find_queue(&group.namespace, &join_group(stream, &group.name))
                .ok();
            partitions
                .iter()
                .map(|partition| state.position(id?, *partition).cloned())
                .collect()
        }))
    }

    /// The partitions of a stream in which open transactions have a position for a group. Ask before [`Self::positions`], since a commit
    /// may come between the two.
    #[must_use]
    pub fn pending_partitions(&self, group: &GroupName, stream: &str) -> BTreeSet<u32> {
        self.0.replica().with_state(|state| {
            let id = state.find_queue(&group.namespace, &join_group(stream, &group.name));
            id.map(|id| state.pending_positions(id).collect())
                .unwrap_or_default()
        })
    }

    /// The bytes of metadata that [`Self::positions`] would return.
    #[must_use]
    pub fn metadata_bytes(&self, group: &GroupName, stream: &str, partitions: &[u32]) -> usize {
        let resource = Resource::group(&group.namespace, stream, &group.name);
        if !self.0.caller().may(Right::Watch, resource) {
            return 0;
        }
        self.0.replica().with_state(|state| {
            let id = state
                .find_queue(&group.namespace, &join_group(stream, &group.name))
                .ok();
            let rows = partitions
                .iter()
                .filter_map(|partition| state.position(id?, *partition));
            rows.map(|row| row.metadata.len()).sum::<usize>()
        })
    }

    /// Deletes a group with its positions in all streams. Returns false if there is no such group.
    ///
    /// # Errors
    /// The caller lacks `operate`; the group has members; no leader in time; outcome unknown. A repeated call deletes the rest.
    pub async fn delete(&self, group: &GroupName, deadline: Instant) -> Result<bool, Problem> {
        if self.describe(group, Right::Operate)?.is_none() {
            return Ok(false);
        }
        let (broker, namespace) = (self.0, &group.namespace);
        let forget = Command::DeleteMembership(DeleteMembership {
            group: group.clone(),
        });
        broker
            .write_checked(namespace, None, &forget, deadline, done)
            .await?;
        for (stream, _) in self.partitions_with_positions(group) {
            let delete = Command::DeleteQueue(DeleteQueue {
                namespace: namespace.clone(),
                queue: join_group(&stream, &group.name),
                if_unused: true,
                if_empty: false,
                ignores_leased: false,
            });
            match broker
                .perform(namespace, &delete, deadline, |_| Some(()))
                .await
            {
                Err(problem)
                    if !matches!(
                        problem.reason(),
                        Reason::GroupNotFound | Reason::QueueNotFound
                    ) =>
                {
                    return Err(problem);
                }
                _ => {}
            }
        }
        Ok(true)
    }
}
