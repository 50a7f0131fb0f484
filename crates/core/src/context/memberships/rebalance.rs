//! Moves a group through its phases. [`JoinGroup`] has the rules.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;

use super::Memberships;
use crate::command::{JoinGroup, SyncGroup};
use crate::data::id::LeaseTime;
use crate::data::limits::{
    EMPTY_MEMBERSHIP_MS, MEMBERS_VISITED_PER_ENTRY_MAX, REBALANCE_TIMEOUT_MS_MIN,
};
use crate::data::membership::GroupPhase::{self, Empty, Gathering, Joining, Stable, Syncing};
use crate::data::membership::{GroupName, MemberRow, MembershipRow};

impl Memberships {
    /// Applies a checked join. `former` is the id of the member that joins again or is replaced. Returns the generation that it joins.
    pub(crate) fn join(&mut self, join: &JoinGroup, former: Option<&str>, now: LeaseTime) -> u32 {
        let (group, id) = (&join.group, join.member.as_str());
        let row = self.groups.get(group).cloned().unwrap_or_default();
        let before = former.and_then(|former| Some((former, self.member(group, former)?)));
        let stays =
            before.is_some_and(|(former, member)| keeps_generation(&row, join, former, member));
        let member = MemberRow {
            profile: Arc::clone(&join.profile),
            assignment: before
                .map_or_else(Arc::default, |(_, member)| Arc::clone(&member.assignment)),
            has_joined: !stays,
            connected_at: join.connected_at,
            expires_at: now.plus_ms(join.session_ms.into()),
        };
        if let Some(replaced) = former.filter(|former| *former != id) {
            self.take_member(group, replaced);
        }
        self.put_member(group, id, member);
        self.change_group(group, |row| {
            row.protocol_type.clone_from(&join.protocol_type);
            if row.phase == Empty || Some(row.leader.as_str()) == former {
                row.leader = id.into();
            }
        });
        match row.phase {
            _ if stays => return row.generation,
            Empty | Gathering => {
                let since = if row.phase == Empty { now } else { row.since };
                let until = now
                    .plus_ms(join.gather_ms.into())
                    .min(self.after_rebalance_timeout(group, since));
                self.enter(group, Gathering, since, Some(until));
            }
            Joining | Syncing | Stable => self.rebalance(group, now),
        }
        row.generation.saturating_add(1)
    }

    /// Applies the checked assignments of a group's leader.
    pub(crate) fn assign(&mut self, sync: &SyncGroup, now: LeaseTime) {
        let group = &sync.group;
        let assignments: BTreeMap<_, _> = sync
            .assignments
            .iter()
            .map(|(id, bytes)| (id, bytes))
            .collect();
        for id in self.ids_where(group, |_| true) {
            let assignment = assignments
                .get(&id)
                .map_or_else(Arc::default, |bytes| Arc::clone(bytes));
            if let Some(member) = self.members.get_mut(&(group.clone(), id)) {
                self.bytes
                    .change(&group.namespace, member.assignment.len(), assignment.len());
                member.assignment = assignment;
            }
        }
        self.change_group(group, |row| row.is_assigned = true);
        self.enter(group, Stable, now, None);
    }

    pub(crate) fn leave(&mut self, group: &GroupName, id: &str, now: LeaseTime) {
        self.take_member(group, id);
        self.rebalance(group, now);
    }

    /// Fires the timers that are due, up to the entry's limit.
    #[inline]
    pub(crate) fn fire_due(&mut self, now: LeaseTime) {
        let mut visited = 0;
        while visited < MEMBERS_VISITED_PER_ENTRY_MAX
            && let Some((_, group, member)) =
                self.timers.first().filter(|(due, ..)| *due <= now).cloned()
        {
            visited += 1 + self.members_of(&group).count();
            let row = self.groups.get(&group).cloned().unwrap_or_default();
            match (member, row.phase) {
                (Some(id), _) => self.leave(&group, &id, now),
                (None, Empty) => drop(self.forget(&group)),
                (None, Gathering | Joining) => self.end_joining(&group, now),
                (None, Syncing | Stable) => self.leave(&group, &row.leader, now),
            }
        }
    }

    /// Begins or continues a rebalance, after the members have changed.
    fn rebalance(&mut self, group: &GroupName, now: LeaseTime) {
        let phase = self.groups.get(group).map_or(Empty, |row| row.phase);
        if self.members_of(group).next().is_none() {
            self.emptied.push(group.clone());
            self.enter(group, Empty, now, Some(now.plus_ms(EMPTY_MEMBERSHIP_MS)));
        } else if phase != Gathering && self.members_of(group).all(|(_, member)| member.has_joined)
        {
            self.begin_generation(group, now);
        } else if matches!(phase, Syncing | Stable) {
            self.enter(
                group,
                Joining,
                now,
                Some(self.after_rebalance_timeout(group, now)),
            );
        }
    }

    fn end_joining(&mut self, group: &GroupName, now: LeaseTime) {
        for late in self.ids_where(group, |member| {
            !member.has_joined && member.profile.instance.is_none()
        }) {
            self.take_member(group, &late);
        }

        if self.members_of(group).any(|(_, member)| member.has_joined) {
            self.begin_generation(group, now);
        } else if self.members_of(group).next().is_some() {
            self.enter(
                group,
                Joining,
                now,
                Some(self.after_rebalance_timeout(group, now)),
            );
        } else {
            self.rebalance(group, now);
        }
    }

    fn begin_generation(&mut self, group: &GroupName, now: LeaseTime) {
        let joined = self.ids_where(group, |member| member.has_joined);
        let leader = self
            .groups
            .get(group)
            .map(|row| &row.leader)
            .filter(|leader| joined.contains(leader));
        let leader = leader.or(joined.first()).cloned().unwrap_or_default();
        let protocol = self.vote(group, &leader).unwrap_or_default();
        for id in joined {
            if let Some(member) = self.members.get_mut(&(group.clone(), id)) {
                member.has_joined = false;
            }
        }
        self.change_group(group, |row| {
            row.generation = row.generation.saturating_add(1);
            (row.is_assigned, row.leader, row.protocol) = (false, leader, protocol);
        });
        self.enter(
            group,
            Syncing,
            now,
            Some(self.after_rebalance_timeout(group, now)),
        );
    }

    fn vote(&self, group: &GroupName, leader: &str) -> Option<String> {
        let profiles = || self.members_of(group).map(|(_, member)| &member.profile);
        let offered = self
            .member(group, leader)?
            .profile
            .protocols
            .iter()
            .map(|(name, _)| name);
        let common: Vec<&String> = offered
            .filter(|name| profiles().all(|profile| profile.metadata(name).is_some()))
            .collect();
        let votes: Vec<&String> = profiles()
            .filter_map(|profile| {
                profile
                    .protocols
                    .iter()
                    .map(|(name, _)| name)
                    .find(|name| common.contains(name))
            })
            .collect();
        // Of equal maxima, `max_by_key` returns the last.
        common
            .into_iter()
            .rev()
            .max_by_key(|name| votes.iter().filter(|vote| *vote == name).count())
            .cloned()
    }

    fn enter(
        &mut self,
        group: &GroupName,
        phase: GroupPhase,
        since: LeaseTime,
        until: Option<LeaseTime>,
    ) {
        self.change_group(group, |row| {
            (row.phase, row.since, row.until) = (phase, since, until)
        });
    }

    fn after_rebalance_timeout(&self, group: &GroupName, from: LeaseTime) -> LeaseTime {
        let timeouts = self
            .members_of(group)
            .map(|(_, member)| member.profile.rebalance_timeout_ms);
        from.plus_ms(timeouts.fold(REBALANCE_TIMEOUT_MS_MIN, u32::max).into())
    }

    fn ids_where(&self, group: &GroupName, test: impl Fn(&MemberRow) -> bool) -> Vec<String> {
        self.members_of(group)
            .filter(|(_, member)| test(member))
            .map(|(id, _)| id.into())
            .collect()
    }
}

/// Whether a join in the place of the member `former` needs no rebalance.
fn keeps_generation(
    row: &MembershipRow,
    join: &JoinGroup,
    former: &str,
    member: &MemberRow,
) -> bool {
    let (old, new) = (&member.profile, &join.profile);
    match (row.phase, former == join.member) {
        (Syncing, true) => old.protocols == new.protocols,
        // The leader joins again when it sees new partitions.
        (Stable, true) => old.protocols == new.protocols && row.leader != former,
        (Stable, false) => old.streams == new.streams && new.metadata(&row.protocol).is_some(),
        _ => false,
    }
}
