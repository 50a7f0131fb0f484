//! Random commands for partitions, members and positions, on the streams that all other commands use.

use ticketrail_core::command::*;
use ticketrail_core::*;

use super::Generator;
use super::streams::STREAMS;

impl Generator {
    pub(super) fn kafka(&mut self, state: &State) -> Command {
        let (namespace, stream) = (self.namespace(), self.random.pick(&STREAMS).to_owned());
        let id = state
            .find_stream_id(&namespace, &stream)
            .unwrap_or(QueueId(0));
        let partition = self.number32(state.partition_count(id).max(1).into());
        let kept = state.partition(id, partition).unwrap_or_default();
        let offset = self.from(kept.start, kept.end - kept.start + 2);
        let kept = state.queue_by_id(id).and_then(|view| view.stream);
        let first = Offset(kept.map_or(0, |it| self.from(it.first_offset.0, it.kept() / 2 + 1)));
        let group = GroupName::new(&namespace, self.random.pick(&["k", "k", "l"]));
        match self.random.below(24) {
            0..=3 => self.produce(namespace, stream, partition),
            4 => Command::TrimPartitions(TrimPartitions {
                namespace,
                stream,
                starts: vec![(partition, offset)],
            }),
            5 => Command::UpdateQueue(UpdateQueue {
                namespace,
                queue: stream,
                changes: QueueChanges {
                    partitions: Some(Some(self.number(5))),
                    ..QueueChanges::default()
                },
                revision: None,
            }),
            6..=9 => {
                let first = state
                    .keys_to_load(id)
                    .first()
                    .map_or(first, |run| run.first_offset);
                let key = |k| {
                    Some(first.plus(k).0 % 4)
                        .filter(|key| *key > 0)
                        .map(KeyHash::new)
                };
                Command::LoadKeys(LoadKeys {
                    stream: id,
                    first,
                    keys: (0..self.random.below(30)).map(key).collect(),
                })
            }
            10 => Command::UnloadKeys(UnloadKeys {
                stream: id,
                first,
                count: self.number32(30),
            }),
            11 => Command::DeletePositions(DeletePositions {
                group,
                stream,
                partitions: vec![partition],
            }),
            12..=15 => Command::CommitPositions(CommitPositions {
                member: state
                    .members(&group)
                    .next()
                    .map(|_| self.member(state, &group)),
                group,
                stream,
                positions: vec![NewPosition {
                    partition,
                    offset,
                    metadata: self.random.pick(&["", "note"]).into(),
                    epoch: None,
                }],
                idle_expiry_ms: self.random.one_in(3).then(|| self.number(60_000)),
                connected_at: (!self.random.one_in(8)).into(),
            }),
            _ => self.membership(state, group, stream),
        }
    }

    fn produce(&mut self, namespace: String, stream: String, partition: u32) -> Command {
        Command::Produce(Produce {
            namespace,
            stream,
            partition,
            count: self.random.pick(&[0, 1, 1, 2, 2, 7, 20, u32::MAX]),
            bytes: self.number(5_000),
            max_time_ms: self.number(1_000_000).cast_signed(),
            has_keys: self.random.one_in(2),
            lacks_key: self.has_gaps && self.random.one_in(8),
            only_tombstones: self.has_gaps && self.random.one_in(8),
            transaction: None,
            sequence: self.random.one_in(2).then(|| BatchSequence {
                user: UserId::ANONYMOUS,
                producer: self.number(2),
                epoch: self.number32(2),
                first_sequence: self.number32(3),
            }),
        })
    }

    fn member(&mut self, state: &State, group: &GroupName) -> MemberRef {
        MemberRef {
            id: self.random.pick(&["a", "a", "b", "c"]).into(),
            instance: self.random.one_in(4).then(|| "host".into()),
            generation: state.membership(group).map_or(0, |row| row.generation),
        }
    }

    fn membership(&mut self, state: &State, group: GroupName, stream: String) -> Command {
        let (member, session_ms) = (self.member(state, &group), self.number32(60_000));
        match self.random.below(10) {
            0 => Command::DeleteMembership(DeleteMembership { group }),
            1 => Command::LeaveGroup(LeaveGroup {
                group,
                member: member.id,
            }),
            2 => Command::RenewMember(RenewMember {
                group,
                member: member.id,
                session_ms,
            }),
            3..=5 => Command::SyncGroup(SyncGroup {
                group,
                member,
                assignments: vec![("a".into(), stream.as_bytes().into())],
            }),
            _ => {
                let profile = MemberProfile {
                    instance: member.instance,
                    rebalance_timeout_ms: self.number32(20_000),
                    protocols: vec![("range".into(), stream.clone().into())],
                    streams: vec![stream],
                    ..MemberProfile::default()
                };
                Command::JoinGroup(JoinGroup {
                    group,
                    member: member.id,
                    is_new: !self.random.one_in(3),
                    protocol_type: "consumer".into(),
                    profile: profile.into(),
                    session_ms,
                    gather_ms: self.number32(3_000),
                    connected_at: (!self.random.one_in(8)).into(),
                })
            }
        }
    }
}
