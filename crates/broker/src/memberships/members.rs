//! The calls of a group's members: join, sync, heartbeat and leave. [`JoinGroup`] has the rules.

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::command::{JoinGroup, LeaveGroup, RenewMember, SyncGroup};
use ticketrail_core::limits::LEASE_STEP_MS_MAX;
use ticketrail_core::{
    Cap, Command, GroupName, GroupPhase, MemberProfile, MemberRef, MemberRefusal, MemberRow,
    MembershipRow, Outcome, Rejection, Right, State, join_group,
};
use ticketrail_proto::error::Problem;
use tokio::time::{Instant, timeout_at};

use super::{GroupError, Membership, subscribed};
use crate::broker::AuthorizedBroker;
use crate::log::route::Urgency;
use crate::log::submit::unexpected;

/// A session up to this long ends exactly at its timeout, and each heartbeat is written to the log.
const EXACT_SESSION_MS_MAX: u32 = 10_000;

/// A member that wants to join.
#[derive(Clone, Debug)]
pub struct Join {
    /// Its id.
    pub member: String,
    /// Whether the id has just come from [`AuthorizedBroker::new_member_id`].
    pub is_new: bool,
    /// Its kind.
    pub protocol_type: String,
    /// What it says about itself.
    pub profile: MemberProfile,
    /// How long a group's first members wait for another.
    pub gather: Duration,
    /// See [`JoinGroup::connected_at`].
    pub connected_at: u64,
}

/// A member's part of its generation.
#[derive(Clone, Debug)]
pub struct Assigned {
    /// The group.
    pub group: MembershipRow,
    /// The bytes that the leader has assigned.
    pub assignment: Arc<[u8]>,
}

impl AuthorizedBroker {
    /// An id that no member has had. It begins with `name`, since clients sort members by their ids when they assign.
    #[must_use]
    pub fn new_member_id(&self, name: &str) -> String {
        let name: String = name
            .chars()
            .filter(|it| !it.is_control())
            .take(50)
            .collect();
        format!("{name}-{:032x}", self.broker().random())
    }

    /// Joins a group, and waits until the generation begins. Only its leader is told the members.
    ///
    /// A member may become the leader, and then decides for all. So it needs `consume` on the streams of the others, too.
    ///
    /// # Errors
    /// A right is missing; a stream's group of this name leases, or there is no room for it; the rejections of [`JoinGroup`]; no leader by `deadline`.
    pub async fn join(
        &self,
        group: &GroupName,
        join: Join,
        deadline: Instant,
    ) -> Result<Membership, GroupError> {
        let (id, profile) = (join.member, Arc::new(join.profile));
        let others = self
            .broker()
            .read(deadline, |state| subscribed(state, group))
            .await?;
        self.check_in_group(Right::Consume, group, profile.streams.iter().chain(&others))?;
        if others.is_empty() {
            self.check_not_foreign(Right::Consume, group)?;
        }
        self.replica()
            .with_state(|state| check_can_commit(state, group, &profile.streams))
            .map_err(|rejection| Problem::from(&rejection))?;
        let command = Command::JoinGroup(JoinGroup {
            group: group.clone(),
            member: id.clone(),
            is_new: join.is_new,
            connected_at: join.connected_at,
            protocol_type: join.protocol_type,
            profile: Arc::clone(&profile),
            session_ms: session_ms(&profile),
            gather_ms: join.gather.as_millis().try_into().unwrap_or(u32::MAX),
        });
        let generation = match self
            .submit_for_group(command, Urgency::Now, deadline)
            .await?
        {
            Outcome::Joined { generation } => generation,
            other => return Err(unexpected(&other).into()),
        };
        let begun = |state: &State| {
            state.member(group, &id, profile.instance.as_deref())?;
            let row = state
                .membership(group)
                .filter(|row| row.generation >= generation);
            Ok(row.map(|row| Membership::of(state, group, row.leader == id)))
        };
        let joined = self.wait_as_member(group, &id, &profile, &begun).await?;
        if joined.group.leader == id {
            self.check_leader(group)?;
        }
        Ok(joined)
    }

    /// Members may have joined after the leader's own rights were checked.
    fn check_leader(&self, group: &GroupName) -> Result<(), Problem> {
        self.check_in_group(
            Right::Consume,
            group,
            &self.replica().with_state(|state| subscribed(state, group)),
        )
    }

    /// Stores the assignments if the member leads, and waits for its own.
    ///
    /// # Errors
    /// As [`Self::heartbeat`].
    pub async fn sync(&self, sync: SyncGroup, deadline: Instant) -> Result<Assigned, GroupError> {
        let (group, member) = (sync.group.clone(), sync.member.clone());
        let (row, own) = self.hear_from(&group, &member, deadline).await?;
        if row.leader == member.id && row.phase == GroupPhase::Syncing {
            self.check_leader(&group)?;
            self.submit_for_group(Command::SyncGroup(sync), Urgency::Now, deadline)
                .await?;
        }
        let assigned = |state: &State| match state.current_member(&group, &member)? {
            // The next rebalance may have begun before this node has looked. The member learns that from its next heartbeat.
            (row, own) if row.is_assigned => Ok(Some(Assigned {
                group: row.clone(),
                assignment: Arc::clone(&own.assignment),
            })),
            (row, _) if row.phase == GroupPhase::Syncing => Ok(None),
            _ => Err(MemberRefusal::Rebalancing),
        };
        self.wait_as_member(&group, &member.id, &own.profile, &assigned)
            .await
    }

    /// Keeps a member's session alive.
    ///
    /// # Errors
    /// The member is not one of the newest generation, or must join again; the caller lacks `consume` on its streams; no leader in time.
    pub async fn heartbeat(
        &self,
        group: &GroupName,
        member: &MemberRef,
        deadline: Instant,
    ) -> Result<(), GroupError> {
        match self.hear_from(group, member, deadline).await?.0.phase {
            GroupPhase::Syncing | GroupPhase::Stable => Ok(()),
            _ => Err(MemberRefusal::Rebalancing.into()),
        }
    }

    /// Removes a member. With an empty id, it is found by its instance name.
    ///
    /// # Errors
    /// No such member; the caller has neither `consume` nor `operate` on its streams; no leader in time; outcome unknown.
    pub async fn leave(
        &self,
        group: &GroupName,
        id: &str,
        instance: Option<&str>,
        deadline: Instant,
    ) -> Result<(), GroupError> {
        let find = |state: &State| {
            let mut members = state
                .members(group)
                .take_while(|_| id.is_empty() && instance.is_some());
            let id = members
                .find(|(_, member)| member.profile.instance.as_deref() == instance)
                .map_or(id, |(id, _)| id);
            state
                .member(group, id, instance)
                .map(|member| (id.to_owned(), Arc::clone(&member.profile)))
        };
        let (member, profile) = self.broker().read(deadline, find).await??;
        if !self.may_in_group(Right::Operate, group, &profile.streams) {
            self.check_in_group(Right::Consume, group, &profile.streams)?;
        }
        let command = Command::LeaveGroup(LeaveGroup {
            group: group.clone(),
            member,
        });
        self.submit_for_group(command, Urgency::Now, deadline)
            .await
            .map(drop)
    }

    /// Looks a member up, and makes sure that its session lasts for a whole timeout from now.
    async fn hear_from(
        &self,
        group: &GroupName,
        member: &MemberRef,
        deadline: Instant,
    ) -> Result<(MembershipRow, MemberRow), GroupError> {
        let find = |state: &State| {
            state
                .current_member(group, member)
                .map(|(row, own)| (row.clone(), own.clone(), state.lease_now()))
        };
        let (row, own, now) = self.broker().read(deadline, find).await??;
        self.check_in_group(Right::Consume, group, &own.profile.streams)?;
        // The state's clock is up to one step behind.
        if own.expires_at
            < now.plus_ms(LEASE_STEP_MS_MAX + u64::from(own.profile.session_timeout_ms))
        {
            self.renew(group, &member.id, &own.profile, deadline)
                .await?;
        }
        Ok((row, own))
    }

    /// Renews the session of a member that commits, if half of it has passed. Its heartbeats may wait behind many commits on its connection.
    pub(super) async fn renew_if_overdue(
        &self,
        group: &GroupName,
        member: &MemberRef,
        deadline: Instant,
    ) -> Result<(), GroupError> {
        let overdue = self.replica().with_state(|state: &State| {
            let (_, own) = state.current_member(group, member).ok()?;
            let half_ms = u64::from(own.profile.session_timeout_ms / 2);
            (own.expires_at < state.lease_now().plus_ms(LEASE_STEP_MS_MAX + half_ms))
                .then(|| Arc::clone(&own.profile))
        });
        match overdue {
            Some(profile) => self.renew(group, &member.id, &profile, deadline).await,
            None => Ok(()),
        }
    }

    async fn renew(
        &self,
        group: &GroupName,
        id: &str,
        profile: &MemberProfile,
        deadline: Instant,
    ) -> Result<(), GroupError> {
        let command = Command::RenewMember(RenewMember {
            group: group.clone(),
            member: id.to_owned(),
            session_ms: session_ms(profile),
        });
        self.submit_for_group(command, Urgency::WithOthers, deadline)
            .await
            .map(drop)
    }

    /// Waits until `look` has an answer, which the group's timers bound. A client sends no heartbeats meanwhile, so this renews its session.
    async fn wait_as_member<T>(
        &self,
        group: &GroupName,
        id: &str,
        profile: &MemberProfile,
        look: &(impl Fn(&State) -> Result<Option<T>, MemberRefusal> + Sync),
    ) -> Result<T, GroupError> {
        let timeout = Duration::from_millis(profile.session_timeout_ms.into());
        let mut renew_at = Instant::now() + timeout / 3;
        loop {
            let changed = self.log().hub.partitions.memberships.notified();
            if let Some(answer) = self.replica().with_state(look)? {
                return Ok(answer);
            }
            if Instant::now() >= renew_at || timeout_at(renew_at, changed).await.is_err() {
                self.renew(group, id, profile, Instant::now() + timeout)
                    .await?;
                renew_at = Instant::now() + timeout / 3;
            }
        }
    }
}

/// How long a renewed session lasts. A long one gets more than its timeout, so that most heartbeats need no entry.
fn session_ms(profile: &MemberProfile) -> u32 {
    let timeout_ms = profile.session_timeout_ms;
    timeout_ms.saturating_add(timeout_ms.saturating_sub(EXACT_SESSION_MS_MAX) / 4)
}

/// Refuses a member that could read but never commit. Clients report a refused join, but hardly a refused commit.
pub(super) fn check_can_commit(
    state: &State,
    group: &GroupName,
    streams: &[String],
) -> Result<(), Rejection> {
    let (namespace, mut missing) = (&group.namespace, Vec::new());
    for stream in streams {
        match state.find_queue(namespace, &join_group(stream, &group.name)) {
            Ok(id) if state.positions(id).next().is_none() => {
                return Err(Rejection::WrongGroupType {
                    stream: stream.clone(),
                    group: group.name.clone(),
                    has_positions: false,
                });
            }
            Ok(_) => {}
            Err(_) => missing.extend(state.find_stream_id(namespace, stream).ok()),
        }
    }
    state.check_first_positions(&missing)?;
    let missing = missing.len();
    state.check_share(Cap::Queues, namespace, missing)?;
    let (quota, used) = state.quota(namespace).unwrap_or_default();
    match missing {
        0 => Ok(()),
        _ if quota.max_queues > 0 && used.queues + missing as u64 > quota.max_queues => {
            Err(Rejection::QuotaExceeded {
                namespace: namespace.clone(),
                quota: "max_queues",
                limit: quota.max_queues,
            })
        }
        _ => Ok(()),
    }
}
