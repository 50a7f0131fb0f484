//! The groups that have members, with their timers. `rebalance` moves a group through its phases.

mod rebalance;

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::collections::tally::Tally;
use crate::collections::tracked::Tracked;
use crate::data::id::LeaseTime;
use crate::data::membership::{
    GroupName, GroupPhase, MemberRef, MemberRefusal, MemberRow, MembershipRow,
};
use crate::data::row::{Row, RowKey};

#[derive(Default)]
pub(crate) struct Memberships {
    pub(crate) groups: Tracked<GroupName, MembershipRow>,
    /// By group and id.
    pub(crate) members: Tracked<(GroupName, String), MemberRow>,
    /// The ends of phases and, with an id, of members' sessions. None is stale.
    timers: BTreeSet<(LeaseTime, GroupName, Option<String>)>,
    pub(crate) group_counts: Tally,
    pub(crate) member_counts: Tally,
    /// The size of all profiles and assignments.
    pub(crate) bytes: Tally,
    /// See [`crate::State::membership_changes`].
    pub(crate) changes: u64,
    /// The groups that have just lost their last member.
    pub(crate) emptied: Vec<GroupName>,
}

impl Memberships {
    pub(crate) fn members_of(
        &self,
        group: &GroupName,
    ) -> impl Iterator<Item = (&str, &MemberRow)> + use<'_> {
        let next = GroupName {
            namespace: group.namespace.clone(),
            name: format!("{}\0", group.name),
        };
        let members = self
            .members
            .range((group.clone(), String::new())..(next, String::new()));
        members.map(|((_, id), member)| (id.as_str(), member))
    }

    pub(crate) fn member(&self, group: &GroupName, id: &str) -> Option<&MemberRow> {
        self.members.get(&(group.clone(), id.into()))
    }

    /// The id of the member with this instance name.
    pub(crate) fn id_of_instance(&self, group: &GroupName, instance: &str) -> Option<&str> {
        let mut members = self.members_of(group);
        Some(
            members
                .find(|(_, member)| member.profile.instance.as_deref() == Some(instance))?
                .0,
        )
    }

    pub(crate) fn look_up(
        &self,
        group: &GroupName,
        id: &str,
        instance: Option<&str>,
    ) -> Result<&MemberRow, MemberRefusal> {
        let has_instance = |member: &&MemberRow| {
            instance.is_none() || member.profile.instance.as_deref() == instance
        };
        self.member(group, id).filter(has_instance).ok_or_else(|| {
            match instance.and_then(|instance| self.id_of_instance(group, instance)) {
                Some(_) => MemberRefusal::Fenced,
                None => MemberRefusal::Unknown,
            }
        })
    }

    /// Looks up a member of the newest generation.
    pub(crate) fn current(
        &self,
        group: &GroupName,
        member: &MemberRef,
    ) -> Result<(&MembershipRow, &MemberRow), MemberRefusal> {
        let found = self.look_up(group, &member.id, member.instance.as_deref())?;
        let row = self
            .groups
            .get(group)
            .filter(|row| row.generation == member.generation);
        Ok((row.ok_or(MemberRefusal::OtherGeneration)?, found))
    }

    pub(crate) fn check_commit(
        &self,
        group: &GroupName,
        member: Option<&MemberRef>,
    ) -> Result<(), MemberRefusal> {
        match member {
            None if self.members_of(group).next().is_some() => Err(MemberRefusal::Unknown),
            Some(member) if self.current(group, member)?.0.phase == GroupPhase::Syncing => {
                Err(MemberRefusal::Rebalancing)
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn has_newer_connection(
        &self,
        group: &GroupName,
        id: &str,
        connected_at: u64,
    ) -> bool {
        self.member(group, id)
            .is_some_and(|member| member.connected_at > connected_at)
    }

    pub(crate) fn note_connection(&mut self, group: &GroupName, id: &str, connected_at: u64) {
        let key = (group.clone(), id.into());
        if let Some(member) = self
            .members
            .get_unmarked(&key)
            .filter(|member| member.connected_at < connected_at)
        {
            member.connected_at = connected_at;
            self.members.mark(&key);
        }
    }

    /// Adds or replaces a member, without any effect on its group's phase.
    pub(crate) fn put_member(&mut self, group: &GroupName, id: &str, member: MemberRow) {
        if let Some(old) = self
            .members
            .insert((group.clone(), id.into()), member.clone())
        {
            self.unindex(group, id, &old);
        }
        self.index(group, id, &member);
    }

    /// Removes a member, without any effect on its group's phase.
    fn take_member(&mut self, group: &GroupName, id: &str) {
        if let Some(member) = self.members.remove(&(group.clone(), id.into())) {
            self.unindex(group, id, &member);
            self.changes += 1;
        }
    }

    fn index(&mut self, group: &GroupName, id: &str, member: &MemberRow) {
        let bytes = member.profile.bytes() + member.assignment.len();
        self.bytes.add(&group.namespace, bytes);
        self.member_counts.add(&group.namespace, 1);
        self.timers
            .insert((member.expires_at, group.clone(), Some(id.into())));
    }

    fn unindex(&mut self, group: &GroupName, id: &str, member: &MemberRow) {
        let bytes = member.profile.bytes() + member.assignment.len();
        self.bytes.take(&group.namespace, bytes);
        self.member_counts.take(&group.namespace, 1);
        self.timers
            .remove(&(member.expires_at, group.clone(), Some(id.into())));
    }

    /// Changes a group's row, and moves its timer.
    fn change_group(&mut self, group: &GroupName, change: impl FnOnce(&mut MembershipRow)) {
        let mut row = self.forget(group).unwrap_or_default();
        let before = (row.phase, row.generation);
        change(&mut row);
        self.changes += u64::from(before != (row.phase, row.generation));
        self.timers
            .extend(row.until.map(|until| (until, group.clone(), None)));
        self.groups.insert(group.clone(), row);
        self.group_counts.add(&group.namespace, 1);
    }

    /// Removes a group's row, but not its members.
    pub(crate) fn forget(&mut self, group: &GroupName) -> Option<MembershipRow> {
        let row = self.groups.remove(group)?;
        self.group_counts.take(&group.namespace, 1);
        if let Some(until) = row.until {
            self.timers.remove(&(until, group.clone(), None));
        }
        Some(row)
    }

    pub(crate) fn next_deadline(&self) -> Option<LeaseTime> {
        self.timers.first().map(|(due, ..)| *due)
    }

    pub(crate) fn load_group(&mut self, group: GroupName, row: MembershipRow) -> bool {
        self.timers
            .extend(row.until.map(|until| (until, group.clone(), None)));
        self.group_counts.add(&group.namespace, 1);
        self.groups.load(group, row)
    }

    pub(crate) fn load_member(&mut self, group: GroupName, id: String, member: MemberRow) -> bool {
        self.index(&group, &id, &member);
        self.members.load((group, id), member)
    }

    /// Whether each restored member has a group.
    pub(crate) fn is_whole(&self) -> bool {
        self.members
            .keys()
            .all(|(group, _)| self.groups.get(group).is_some())
    }

    pub(crate) fn rows(&self, rows: &mut Vec<(RowKey, Row)>) {
        for (group, row) in self.groups.iter() {
            rows.push((
                RowKey::Membership(group.clone().into()),
                Row::Membership(row.clone()),
            ));
        }
        for (key, row) in self.members.iter() {
            rows.push((RowKey::Member(key.clone().into()), Row::Member(row.clone())));
        }
    }

    pub(crate) fn drain_changes(
        &mut self,
        rows_left: &mut usize,
        tell: &mut dyn FnMut(RowKey, Option<Row>),
    ) {
        self.groups.drain_dirty(rows_left, |group, row| {
            tell(
                RowKey::Membership(group.clone().into()),
                row.cloned().map(Row::Membership),
            );
        });
        self.members.drain_dirty(rows_left, |key, row| {
            tell(
                RowKey::Member(key.clone().into()),
                row.cloned().map(Row::Member),
            );
        });
    }
}
