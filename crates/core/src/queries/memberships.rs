//! The groups that have members or positions.

use alloc::collections::BTreeSet;
use alloc::string::String;
use core::ops::Bound::{Excluded, Unbounded};

use crate::data::group_name::split_group;
use crate::data::id::QueueId;
use crate::data::membership::{GroupName, MemberRef, MemberRefusal, MemberRow, MembershipRow};
use crate::data::outcome::Rejection;
use crate::data::partitions::PositionRow;
use crate::state::State;

impl State {
    /// A group that has members, or had some lately.
    #[must_use]
    pub fn membership(&self, group: &GroupName) -> Option<&MembershipRow> {
        self.context.memberships.groups.get(group)
    }

    /// A group's members, by id.
    pub fn members(&self, group: &GroupName) -> impl Iterator<Item = (&str, &MemberRow)> + use<'_> {
        self.context.memberships.members_of(group)
    }

    /// Looks a member up as commands do.
    ///
    /// # Errors
    /// `Unknown`, `Fenced`.
    pub fn member(
        &self,
        group: &GroupName,
        id: &str,
        instance: Option<&str>,
    ) -> Result<&MemberRow, MemberRefusal> {
        self.context.memberships.look_up(group, id, instance)
    }

    /// Looks up a member of the group's newest generation.
    ///
    /// # Errors
    /// `Unknown`, `Fenced`, `OtherGeneration`.
    pub fn current_member(
        &self,
        group: &GroupName,
        member: &MemberRef,
    ) -> Result<(&MembershipRow, &MemberRow), MemberRefusal> {
        self.context.memberships.current(group, member)
    }

    /// Whether the member, or somebody who is none, may commit positions now.
    ///
    /// # Errors
    /// The refusal that [`crate::command::CommitPositions`] would get.
    pub fn check_commit(
        &self,
        group: &GroupName,
        member: Option<&MemberRef>,
    ) -> Result<(), MemberRefusal> {
        self.context.memberships.check_commit(group, member)
    }

    /// Whether a group that is new to these streams could commit a position without metadata in each of their partitions, in any order.
    ///
    /// # Errors
    /// The `TooMany` that [`crate::command::CommitPositions`] would get.
    pub fn check_first_positions(&self, streams: &[QueueId]) -> Result<(), Rejection> {
        let size =
            |stream: &QueueId| self.partition_count(*stream) as usize * self.position_size("");
        let all: usize = streams.iter().map(size).sum();
        streams.iter().try_for_each(|stream| {
            let own = size(stream);
            self.check_position_growth(*stream, own, all - own)
        })
    }

    /// A number that changes whenever any group changes its phase or loses a member. It differs between nodes.
    #[must_use]
    pub fn membership_changes(&self) -> u64 {
        self.context.memberships.changes
    }

    /// The first `limit` names after `after` of the namespace's groups that have a membership or positions.
    #[must_use]
    pub fn membership_names(&self, namespace: &str, after: &str, limit: usize) -> BTreeSet<&str> {
        let groups = self
            .context
            .memberships
            .groups
            .range((Excluded(GroupName::new(namespace, after)), Unbounded));
        let with_members =
            groups.map_while(|(group, _)| (group.namespace == namespace).then_some(&group.name));
        let space = self.namespaces.get(namespace).into_iter();
        let with_positions = space.flat_map(|space| {
            space
                .with_positions
                .range::<str, _>((Excluded(after), Unbounded))
        });
        let names = with_members
            .take(limit)
            .chain(with_positions.map(|(name, _)| name).take(limit));
        names
            .map(String::as_str)
            .collect::<BTreeSet<_>>()
            .into_iter()
            .take(limit)
            .collect()
    }

    /// The streams in which a group has positions, each with the id of its group there.
    pub fn streams_with_positions(
        &self,
        group: &GroupName,
    ) -> impl Iterator<Item = (&str, QueueId)> + use<'_> {
        let ids = self
            .namespaces
            .get(&group.namespace)
            .and_then(|space| space.with_positions.get(&group.name));
        ids.into_iter()
            .flatten()
            .filter_map(|id| Some((split_group(&self.queues.get(id)?.name).0, *id)))
    }

    /// The positions of a stream's group, by partition.
    pub fn positions(&self, group: QueueId) -> impl Iterator<Item = (u32, &PositionRow)> {
        self.context.positions.of(group)
    }

    /// The position of a stream's group in one partition.
    #[must_use]
    pub fn position(&self, group: QueueId, partition: u32) -> Option<&PositionRow> {
        self.context.positions.rows.get(&(group, partition))
    }
}
