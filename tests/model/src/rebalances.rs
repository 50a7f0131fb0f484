//! One group with members, and its way from phase to phase.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use ticketrail_core::GroupPhase::{self, Empty, Gathering, Joining, Stable, Syncing};
use ticketrail_core::command::JoinGroup;
use ticketrail_core::{LeaseTime, MemberProfile, MemberRefusal, MemberRow, MembershipRow, limits};

#[derive(Clone, Debug, Default)]
pub(super) struct Membership {
    pub(super) row: MembershipRow,
    pub(super) members: BTreeMap<String, MemberRow>,
}

impl Membership {
    pub(super) fn look_up(&self, id: &str, instance: Option<&str>) -> Result<(), MemberRefusal> {
        match instance.map(|name| self.id_of_instance(name)) {
            Some(Some(holder)) if holder == id => Ok(()),
            Some(Some(_)) => Err(MemberRefusal::Fenced),
            None if self.members.contains_key(id) => Ok(()),
            _ => Err(MemberRefusal::Unknown),
        }
    }

    fn id_of_instance(&self, name: &str) -> Option<&String> {
        self.members
            .iter()
            .find_map(|(id, it)| (it.profile.instance.as_deref() == Some(name)).then_some(id))
    }

    /// The id of the member that a join is from or replaces. A member that is quite new has its own.
    fn former_id(&self, c: &JoinGroup) -> Result<String, MemberRefusal> {
        let instance = c.profile.instance.as_deref();
        if !c.is_new {
            self.look_up(&c.member, instance)?;
        }
        let id = instance
            .and_then(|name| self.id_of_instance(name))
            .unwrap_or(&c.member);
        match *id != c.member && self.members.contains_key(&c.member) {
            true => Err(MemberRefusal::Fenced),
            false => Ok(id.clone()),
        }
    }

    /// Answers the member's generation, and the place reached. A refusal leaves the group half changed, so the caller passes a copy.
    pub(super) fn join(
        &mut self,
        c: &JoinGroup,
        now: LeaseTime,
    ) -> Result<(u32, &'static str), MemberRefusal> {
        let former_id = self.former_id(c)?;
        let former = self.members.remove(&former_id);
        if former
            .as_ref()
            .is_some_and(|it| it.connected_at > c.connected_at)
        {
            return Err(MemberRefusal::OldConnection);
        }
        if self.members.is_empty() {
            self.row.protocol_type.clone_from(&c.protocol_type);
        }
        if self.row.protocol_type != c.protocol_type || self.vote(&c.profile).is_none() {
            return Err(MemberRefusal::OtherProtocol);
        }
        if self.row.phase == Empty || self.row.leader == former_id {
            self.row.leader.clone_from(&c.member);
        }
        let quiet = former
            .as_ref()
            .and_then(|it| self.why_no_rebalance(c, &former_id, &it.profile));
        let member = MemberRow {
            profile: c.profile.clone(),
            assignment: former.map(|it| it.assignment).unwrap_or_default(),
            has_joined: quiet.is_none(),
            connected_at: c.connected_at,
            expires_at: now.plus_ms(c.session_ms.into()),
        };
        self.members.insert(c.member.clone(), member);
        if let Some(place) = quiet {
            return Ok((self.row.generation, place));
        }
        let next = self.row.generation + 1;
        if self.row.phase == Empty {
            self.enter(Gathering, now);
        }
        if self.row.phase == Gathering {
            let latest = self.row.since.plus_ms(self.rebalance_timeout_ms());
            self.row.until = Some(latest.min(now.plus_ms(c.gather_ms.into())));
        }
        self.rebalance(now);
        Ok((next, "joined the next generation"))
    }

    fn why_no_rebalance(
        &self,
        c: &JoinGroup,
        former_id: &str,
        former: &MemberProfile,
    ) -> Option<&'static str> {
        let is_stable = self.row.phase == Stable;
        if former_id == c.member {
            let may_stay = self.row.phase == Syncing || is_stable && self.row.leader != c.member;
            (may_stay && former.protocols == c.profile.protocols)
                .then_some("joined again without a rebalance")
        } else {
            let is_alike = former.streams == c.profile.streams
                && c.profile.metadata(&self.row.protocol).is_some();
            (is_stable && is_alike).then_some("static member replaced without a rebalance")
        }
    }

    pub(super) fn lose(&mut self, id: &str, now: LeaseTime) {
        self.members.remove(id);
        self.rebalance(now);
    }

    /// The members have changed.
    fn rebalance(&mut self, now: LeaseTime) {
        if self.members.is_empty() {
            self.enter(Empty, now);
        }
        if matches!(self.row.phase, Syncing | Stable) {
            self.enter(Joining, now);
        }
        if self.row.phase == Joining && self.members.values().all(|it| it.has_joined) {
            self.begin_generation(now);
        }
    }

    /// The phase of a group with members is over. Answers the place reached.
    pub(super) fn time_out(&mut self, now: LeaseTime) -> &'static str {
        let phase = self.row.phase;
        if phase == Syncing {
            self.lose(&self.row.leader.clone(), now);
            return "leader did not assign in time";
        }
        self.members
            .retain(|_, it| it.has_joined || it.profile.instance.is_some());
        if self.members.is_empty() {
            self.enter(Empty, now);
            return "no member joined in time";
        }
        if self.members.values().all(|it| !it.has_joined) {
            self.enter(Joining, now);
            return "rebalance waits anew for static members";
        }
        self.begin_generation(now);
        match phase {
            Gathering => "first members gathered",
            _ => "generation begins without the late members",
        }
    }

    fn begin_generation(&mut self, now: LeaseTime) {
        let joined = self.members.iter().filter(|(_, it)| it.has_joined);
        let (id, leader) = joined
            .min_by_key(|(id, _)| **id != self.row.leader)
            .expect("one has joined");
        let votes = Vec::from_iter(
            self.members
                .values()
                .filter_map(|it| self.vote(&it.profile)),
        );
        let offered = leader.profile.protocols.iter().map(|(name, _)| name);
        let winner =
            offered.min_by_key(|name| Reverse(votes.iter().filter(|it| *it == name).count()));
        self.row
            .protocol
            .clone_from(winner.expect("each member has a protocol"));
        self.row.leader.clone_from(id);
        self.row.generation += 1;
        self.row.is_assigned = false;
        for member in self.members.values_mut() {
            member.has_joined = false;
        }
        self.enter(Syncing, now);
    }

    /// The first of its protocols that all members support.
    fn vote<'a>(&self, profile: &'a MemberProfile) -> Option<&'a String> {
        let mut names = profile.protocols.iter().map(|(name, _)| name);
        names.find(|name| {
            self.members
                .values()
                .all(|it| it.profile.metadata(name).is_some())
        })
    }

    pub(super) fn enter(&mut self, phase: GroupPhase, now: LeaseTime) {
        (self.row.phase, self.row.since) = (phase, now);
        self.row.until = match phase {
            Stable => None,
            Empty => Some(now.plus_ms(limits::EMPTY_MEMBERSHIP_MS)),
            _ => Some(now.plus_ms(self.rebalance_timeout_ms())),
        };
    }

    fn rebalance_timeout_ms(&self) -> u64 {
        let timeouts = self
            .members
            .values()
            .map(|it| it.profile.rebalance_timeout_ms);
        timeouts
            .fold(limits::REBALANCE_TIMEOUT_MS_MIN, u32::max)
            .into()
    }
}
