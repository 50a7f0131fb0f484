//! Members of groups and their positions. Members mostly do what the phase of their group asks for.

use std::sync::Arc;

use ticketrail_core::command::*;
use ticketrail_core::{GroupName, GroupPhase, MemberProfile, MemberRef};

use super::super::rebalances::Membership;
use super::super::state::{Model, Queue};
use super::Generator;

/// Groups that lease have the last name, too.
pub(super) const GROUPS: [&str; 6] = ["shop", "shop", "shop", "shop", "shop 2", "audit"];
const TIMES_MS: [u32; 5] = [0, 700, 3_000, 20_000, 60_000];

impl Generator {
    pub(super) fn membership(&mut self, model: &Model, stream: &Queue) -> Command {
        let group = GroupName::new(&stream.namespace, self.dice.pick::<&str>(&GROUPS));
        let there = model.memberships.get(&group).cloned().unwrap_or_default();
        let member = self.member(&there);
        match (self.dice.below(20), there.row.phase) {
            (0, _) | (1..=5, GroupPhase::Syncing) => {
                let assignments = (0..self.dice.below(5))
                    .map(|k| (self.member_id(), [k as u8].into()))
                    .collect();
                Command::SyncGroup(SyncGroup {
                    group,
                    member,
                    assignments,
                })
            }
            (1..=8, _) => self.join(group, &there, member.id, stream),
            (9, _) => Command::RenewMember(RenewMember {
                group,
                member: member.id,
                session_ms: *self.dice.pick(&TIMES_MS),
            }),
            (10 | 11, _) => Command::LeaveGroup(LeaveGroup {
                group,
                member: member.id,
            }),
            (12, _) => Command::DeleteMembership(DeleteMembership { group }),
            (13 | 14, _) => Command::DeletePositions(DeletePositions {
                group,
                stream: stream.name.clone(),
                partitions: (0..self.dice.below(4))
                    .map(|_| self.place_in(model, stream).0)
                    .collect(),
            }),
            _ => Command::CommitPositions(CommitPositions {
                group,
                member: (there.members.is_empty() == self.wrong()).then_some(member),
                stream: stream.name.clone(),
                positions: (0..self.dice.between(1, 3))
                    .map(|_| self.new_position(model, stream))
                    .collect(),
                idle_expiry_ms: self.dice.maybe(3, |dice| (*dice.pick(&TIMES_MS)).into()),
                connected_at: match model.version >= 5 && there.members.is_empty() {
                    true => u64::MAX * u64::from(!self.dice.one_in(8)),
                    false => (!self.dice.one_in(8)).into(),
                },
            }),
        }
    }

    fn member_id(&mut self) -> String {
        format!("m{}", self.dice.below(self.habits.names + 1))
    }

    /// Mostly a member that the group waits for.
    pub(super) fn member(&mut self, group: &Membership) -> MemberRef {
        let awaited = group
            .members
            .iter()
            .filter(|(id, it)| match group.row.phase {
                GroupPhase::Syncing => **id == group.row.leader,
                _ => !it.has_joined,
            });
        let awaited = Vec::from_iter(awaited);
        let (id, instance) = if awaited.is_empty() || self.dice.one_in(4) {
            (
                self.member_id(),
                self.dice.maybe(4, |_| "host 0".to_owned()),
            )
        } else {
            let (id, member) = *self.dice.pick(&awaited);
            (id.clone(), member.profile.instance.clone())
        };
        let generation = group.row.generation.wrapping_sub(self.wrong().into());
        MemberRef {
            id,
            instance,
            generation,
        }
    }

    fn join(
        &mut self,
        group: GroupName,
        there: &Membership,
        id: String,
        stream: &Queue,
    ) -> Command {
        let known = there.members.get(&id);
        let is_new = known.is_none() != self.dice.one_in(5);
        Command::JoinGroup(JoinGroup {
            group,
            member: if is_new { self.member_id() } else { id },
            is_new,
            protocol_type: if self.wrong() { "connect" } else { "consumer" }.to_owned(),
            profile: match known {
                Some(member) if !self.dice.one_in(5) => member.profile.clone(),
                _ => self.profile(stream),
            },
            session_ms: *self.dice.pick(&TIMES_MS[1..]),
            gather_ms: *self.dice.pick(&TIMES_MS[..3]),
            connected_at: (!self.dice.one_in(8)).into(),
        })
    }

    fn profile(&mut self, stream: &Queue) -> Arc<MemberProfile> {
        let dice = &mut self.dice;
        let protocols = (0..dice.between(1, 4)).map(|k| {
            (
                dice.pick(&["range", "sticky", "roundrobin"]).to_string(),
                vec![k as u8],
            )
        });
        Arc::new(MemberProfile {
            protocols: protocols.collect(),
            instance: dice.maybe(2, |dice| format!("host {}", dice.below(2))),
            rebalance_timeout_ms: *dice.pick(&TIMES_MS[..4]),
            streams: Vec::from_iter(dice.maybe(2, |_| stream.name.clone())),
            ..MemberProfile::default()
        })
    }

    pub(super) fn new_position(&mut self, model: &Model, stream: &Queue) -> NewPosition {
        let (partition, offset) = self.place_in(model, stream);
        let lengths = if self.wrong() { [4_096, 4_097] } else { [0, 1] };
        let metadata = "x".repeat(*self.dice.pick(&lengths));
        NewPosition {
            partition,
            offset,
            metadata,
            epoch: (model.version >= 5 && offset % 2 == 1).then_some(partition),
        }
    }
}
