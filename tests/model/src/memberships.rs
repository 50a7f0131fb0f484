//! The commands and timers of groups whose members share out partitions.

use ticketrail_core::command::{DeleteMembership, JoinGroup, LeaveGroup, RenewMember, SyncGroup};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{
    GroupName, GroupPhase, LeaseTime, MemberRef, MemberRefusal, limits, split_group,
};

use super::queues::check_length;
use super::rebalances::Membership;
use super::state::Model;
use super::{Answer, normal::invalid};

impl Model {
    pub(super) fn join_group(&mut self, c: &JoinGroup) -> Answer {
        self.check_queue_name("group", &c.group.name)?;
        check_join(c)?;
        self.need_namespace(&c.group.namespace)?;
        let mut group = self.memberships.get(&c.group).cloned().unwrap_or_default();
        let (generation, place) = group.join(c, self.lease_now)?;
        self.reached(place);
        self.memberships.insert(c.group.clone(), group);
        Ok(Outcome::Joined { generation })
    }

    pub(super) fn sync_group(&mut self, c: &SyncGroup) -> Answer {
        let (row, now) = (
            &self.group_of_current(&c.group, &c.member)?.row,
            self.lease_now,
        );
        if row.is_assigned {
            return Ok(Outcome::Done);
        }
        if row.phase != GroupPhase::Syncing || row.leader != c.member.id {
            return Err(MemberRefusal::Rebalancing.into());
        }
        let group = self.group_of(&c.group, &c.member.id)?;
        for (id, member) in &mut group.members {
            let last = c.assignments.iter().rfind(|(to, _)| to == id);
            member.assignment = last.map(|(_, bytes)| bytes.clone()).unwrap_or_default();
        }
        group.row.is_assigned = true;
        group.enter(GroupPhase::Stable, now);
        Ok(Outcome::Done)
    }

    pub(super) fn renew_member(&mut self, c: &RenewMember) -> Answer {
        let expires_at = self.lease_now.plus_ms(c.session_ms.into());
        let member = self
            .group_of(&c.group, &c.member)?
            .members
            .get_mut(&c.member);
        member.expect("it was looked up").expires_at = expires_at;
        Ok(Outcome::Done)
    }

    pub(super) fn leave_group(&mut self, c: &LeaveGroup) -> Answer {
        let now = self.lease_now;
        self.group_of(&c.group, &c.member)?.lose(&c.member, now);
        self.use_if_emptied(&c.group);
        Ok(Outcome::Done)
    }

    pub(super) fn delete_membership(&mut self, c: &DeleteMembership) -> Answer {
        let consumers = self.member_count(&c.group) as u64;
        if consumers > 0 {
            let queue = c.group.name.clone();
            return Err(Rejection::QueueInUse { queue, consumers });
        }
        self.memberships.remove(&c.group);
        Ok(Outcome::Done)
    }

    pub(super) fn check_commit(
        &self,
        name: &GroupName,
        member: Option<&MemberRef>,
    ) -> Result<(), MemberRefusal> {
        match member {
            None if self.member_count(name) > 0 => Err(MemberRefusal::Unknown),
            Some(it) if self.group_of_current(name, it)?.row.phase == GroupPhase::Syncing => {
                Err(MemberRefusal::Rebalancing)
            }
            _ => Ok(()),
        }
    }

    fn use_if_emptied(&mut self, name: &GroupName) {
        let is_empty = self
            .memberships
            .get(name)
            .is_some_and(|it| it.members.is_empty());
        let its_own = self.queues.values().filter(|it| {
            is_empty
                && it.has_positions()
                && it.namespace == name.namespace
                && split_group(&it.name).1 == Some(&name.name)
        });
        for id in its_own.map(|it| it.id).collect::<Vec<_>>() {
            self.use_queue(id);
        }
    }

    fn member_count(&self, name: &GroupName) -> usize {
        self.memberships.get(name).map_or(0, |it| it.members.len())
    }

    fn group_of(&mut self, name: &GroupName, id: &str) -> Result<&mut Membership, MemberRefusal> {
        let group = self
            .memberships
            .get_mut(name)
            .ok_or(MemberRefusal::Unknown)?;
        group.look_up(id, None)?;
        Ok(group)
    }

    pub(super) fn group_of_current(
        &self,
        name: &GroupName,
        member: &MemberRef,
    ) -> Result<&Membership, MemberRefusal> {
        let group = self.memberships.get(name).ok_or(MemberRefusal::Unknown)?;
        group.look_up(&member.id, member.instance.as_deref())?;
        match member.generation == group.row.generation {
            true => Ok(group),
            false => Err(MemberRefusal::OtherGeneration),
        }
    }

    /// The first timer of all groups: that of a member, or else of the phase.
    pub(super) fn next_group_timer(&self) -> Option<(LeaseTime, &GroupName, Option<&String>)> {
        let timers = self.memberships.iter().flat_map(|(name, group)| {
            let members = group
                .members
                .iter()
                .map(move |(id, it)| (it.expires_at, name, Some(id)));
            members.chain(group.row.until.map(|at| (at, name, None)))
        });
        timers.min()
    }

    pub(super) fn fire_group_timers(&mut self) {
        let (now, mut visited) = (self.lease_now, 0);
        while let Some((_, name, member)) = self.next_group_timer().filter(|(at, ..)| *at <= now) {
            if visited >= limits::MEMBERS_VISITED_PER_ENTRY_MAX {
                return self.reached("more members expired than one entry may visit");
            }
            let (name, member) = (name.clone(), member.cloned());
            let group = self.memberships.get_mut(&name).expect("it has a timer");
            visited += 1 + group.members.len();
            let place = if let Some(id) = member {
                group.lose(&id, now);
                "member expired"
            } else if group.row.phase == GroupPhase::Empty {
                self.memberships.remove(&name);
                "empty group forgotten"
            } else {
                group.time_out(now)
            };
            self.use_if_emptied(&name);
            self.reached(place);
        }
    }
}

fn check_join(c: &JoinGroup) -> Result<(), Rejection> {
    let check_text = |field, text: &str| match text.contains(char::is_control) {
        true => Err(Rejection::InvalidName { field, must: "" }),
        false => check_length(field, text),
    };
    check_text("member", &c.member)?;
    if let Some(instance) = &c.profile.instance {
        check_text("instance", instance)?;
    }
    check_text("protocol_type", &c.protocol_type)?;
    let protocols = &c.profile.protocols;
    let is_good = (1..=16).contains(&protocols.len())
        && protocols.iter().all(|(name, _)| name.len() <= 255)
        && c.profile.bytes() <= 1 << 20;
    is_good.then_some(()).ok_or(invalid("protocols"))
}
