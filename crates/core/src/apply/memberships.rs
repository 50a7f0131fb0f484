//! The checks of `JoinGroup`, `SyncGroup`, `RenewMember`, `LeaveGroup` and `DeleteMembership`. The tests are in `stories/memberships.rs`.

use alloc::string::String;

use super::{Answer, check, check_cap, check_client_name};
use crate::command::{DeleteMembership, JoinGroup, LeaveGroup, RenewMember, SyncGroup};
use crate::context::memberships::Memberships;
use crate::data::cap::Cap;
use crate::data::limits;
use crate::data::membership::{GroupPhase, MemberRefusal, MemberRow};
use crate::data::outcome::{Outcome, Rejection};
use crate::state::State;

impl State {
    pub(super) fn join_group(&mut self, command: &JoinGroup) -> Answer {
        self.check_queue_name("group", &command.group.name)?;
        check_fields(command)?;
        self.find_namespace(&command.group.namespace)?;
        let all = &self.context.memberships;
        let former = former_id(all, command)?;
        let former = former.as_deref();
        if former
            .is_some_and(|id| all.has_newer_connection(&command.group, id, command.connected_at))
        {
            return Err(MemberRefusal::OldConnection.into());
        }
        check_protocols(all, command, former)?;
        self.check_room_for_member(command, former)?;
        let all = &mut self.context.memberships;
        let generation = all.join(command, former, self.context.lease_now);
        Ok(Outcome::Joined { generation })
    }

    pub(super) fn sync_group(&mut self, command: &SyncGroup) -> Answer {
        let all = &self.context.memberships;
        let (row, _) = all.current(&command.group, &command.member)?;
        if row.is_assigned {
            return Ok(Outcome::Done);
        }
        if row.phase != GroupPhase::Syncing || row.leader != command.member.id {
            return Err(MemberRefusal::Rebalancing.into());
        }
        let sizes = command.assignments.iter().map(|(_, bytes)| bytes.len());
        self.check_member_bytes(&command.group.namespace, sizes.sum())?;
        let all = &mut self.context.memberships;
        all.assign(command, self.context.lease_now);
        Ok(Outcome::Done)
    }

    pub(super) fn renew_member(&mut self, command: &RenewMember) -> Answer {
        let all = &mut self.context.memberships;
        let member = MemberRow {
            expires_at: self.context.lease_now.plus_ms(command.session_ms.into()),
            ..all.look_up(&command.group, &command.member, None)?.clone()
        };
        all.put_member(&command.group, &command.member, member);
        Ok(Outcome::Done)
    }

    pub(super) fn leave_group(&mut self, command: &LeaveGroup) -> Answer {
        let all = &mut self.context.memberships;
        all.look_up(&command.group, &command.member, None)?;
        all.leave(&command.group, &command.member, self.context.lease_now);
        self.use_emptied_groups();
        Ok(Outcome::Done)
    }

    pub(super) fn delete_membership(
        &mut self,
        DeleteMembership { group }: &DeleteMembership,
    ) -> Answer {
        let all = &mut self.context.memberships;
        if let consumers @ 1.. = all.members_of(group).count() as u64 {
            return Err(Rejection::QueueInUse {
                queue: group.name.clone(),
                consumers,
            });
        }
        all.forget(group);
        Ok(Outcome::Done)
    }

    fn check_room_for_member(
        &self,
        command: &JoinGroup,
        former: Option<&str>,
    ) -> Result<(), Rejection> {
        let (all, group) = (&self.context.memberships, &command.group);
        if all.groups.get(group).is_none() {
            self.check_share(Cap::Memberships, &group.namespace, 1)?;
        }
        let former = former.and_then(|id| all.member(group, id));
        if former.is_none() {
            self.check_share(Cap::Members, &group.namespace, 1)?;
            let count = all.members_of(group).count();
            check_cap("members of one group", count, limits::GROUP_MEMBERS_MAX)?;
        }
        let before = former.map_or(0, |member| member.profile.bytes());
        self.check_member_bytes(
            &group.namespace,
            command.profile.bytes().saturating_sub(before),
        )
    }

    fn check_member_bytes(&self, namespace: &str, growth: usize) -> Result<(), Rejection> {
        // The size must stay below this cap, so growth needs one byte more.
        self.check_share(
            Cap::MemberBytes,
            namespace,
            growth + usize::from(growth > 0),
        )
    }
}

fn check_fields(command: &JoinGroup) -> Result<(), Rejection> {
    let profile = &command.profile;
    check_client_name("member", &command.member)?;
    profile
        .instance
        .iter()
        .try_for_each(|instance| check_client_name("instance", instance))?;
    check_client_name("protocol_type", &command.protocol_type)?;
    check(
        (1..=limits::MEMBER_PROTOCOLS_MAX).contains(&profile.protocols.len())
            && profile
                .protocols
                .iter()
                .all(|(name, _)| name.len() <= limits::NAME_BYTES_MAX)
            && profile.bytes() <= limits::MEMBER_BYTES_MAX,
        "protocols",
        "be 1 to 16, with names of up to 255 bytes and subscriptions of up to 1 MiB together",
    )
}

/// The id of the member that joins again or is replaced.
fn former_id(all: &Memberships, command: &JoinGroup) -> Result<Option<String>, MemberRefusal> {
    let (group, id, instance) = (
        &command.group,
        command.member.as_str(),
        command.profile.instance.as_deref(),
    );
    if !command.is_new {
        return all.look_up(group, id, instance).map(|_| Some(id.into()));
    }
    let by_instance = instance.and_then(|instance| all.id_of_instance(group, instance));
    match (by_instance, all.member(group, id).map(|_| id)) {
        (Some(one), Some(other)) if one != other => Err(MemberRefusal::Fenced),
        (one, other) => Ok(one.or(other).map(Into::into)),
    }
}

fn check_protocols(
    all: &Memberships,
    command: &JoinGroup,
    former: Option<&str>,
) -> Result<(), MemberRefusal> {
    let others = || {
        all.members_of(&command.group)
            .filter(|(id, _)| Some(*id) != former)
    };
    let is_common = |name: &str| others().all(|(_, other)| other.profile.metadata(name).is_some());
    let fits = others().next().is_none()
        || all
            .groups
            .get(&command.group)
            .is_some_and(|row| row.protocol_type == command.protocol_type)
            && command
                .profile
                .protocols
                .iter()
                .any(|(name, _)| is_common(name));
    fits.then_some(()).ok_or(MemberRefusal::OtherProtocol)
}
