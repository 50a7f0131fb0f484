//! A stream with the most partitions, and a group with the most members.

use std::sync::Arc;

use ticketrail_core::command::*;
use ticketrail_core::*;

use crate::bench::*;
use crate::commands::*;

#[test]
fn the_most_partitions() {
    let partitions = limits::PARTITIONS_MAX.min(size() as u32 / 10);
    let mut bench = Bench::new("10,000 partitions");
    let create = create_queue("s", |settings| {
        *settings = QueueSettings::default();
        (settings.kind, settings.partitions) = (QueueKind::Stream, Some(partitions.into()));
    });
    bench.apply("declare", [create]);
    let produce = |producer: u64| {
        let sequence = Some(BatchSequence {
            user: UserId::ANONYMOUS,
            producer,
            epoch: 0,
            first_sequence: 0,
        });
        Command::Produce(Produce {
            namespace: NAMESPACE.into(),
            stream: "s".into(),
            partition: producer as u32 % partitions,
            count: 1,
            bytes: 100,
            max_time_ms: 0,
            has_keys: true,
            lacks_key: false,
            only_tombstones: false,
            sequence,
            transaction: None,
        })
    };
    bench.apply("produce", (0..=size()).map(produce));
    assert_eq!(
        bench.state.sequences(),
        limits::SEQUENCES_MAX.min(size() as usize + 1)
    );
    bench.checkpoint();
    let offset = size() / u64::from(partitions) - 1;
    let positions = (0..partitions)
        .map(|partition| NewPosition {
            partition,
            offset,
            metadata: String::new(),
            epoch: None,
        })
        .collect();
    let group = GroupName::new(NAMESPACE, "g");
    bench.apply(
        "commit",
        [Command::CommitPositions(CommitPositions {
            group,
            member: None,
            stream: "s".into(),
            positions,
            idle_expiry_ms: None,
            connected_at: 0,
        })],
    );
    let starts = (0..partitions)
        .map(|partition| (partition, offset))
        .collect();
    bench.apply(
        "trim",
        [Command::TrimPartitions(TrimPartitions {
            namespace: NAMESPACE.into(),
            stream: "s".into(),
            starts,
        })],
    );
    let lag = bench.hold("lag", |state| {
        state.queue(NAMESPACE, &join_group("s", "g")).unwrap().ready
    });
    assert_eq!(lag, bench.queue("s").stream.unwrap().kept());
    bench.purge_and_delete("s");
    bench.report();
}

#[test]
fn the_most_members() {
    let members = limits::GROUP_MEMBERS_MAX.min(size() as usize / 100);
    let (mut bench, group) = (Bench::new("5,000 members"), GroupName::new(NAMESPACE, "g"));
    let join = |n: usize| {
        let profile = MemberProfile {
            instance: Some(n.to_string()),
            rebalance_timeout_ms: 60_000,
            protocols: vec![("range".into(), vec![0; 100])],
            ..MemberProfile::default()
        };
        Command::JoinGroup(JoinGroup {
            group: group.clone(),
            member: n.to_string(),
            is_new: true,
            connected_at: 0,
            protocol_type: "consumer".into(),
            profile: Arc::new(profile),
            session_ms: 10_000,
            gather_ms: 1_000,
        })
    };
    bench.apply("join", (0..members).map(join));
    bench.pass("begin a generation", 1_000);
    assert_eq!(bench.state.members(&group).count(), members);
    bench.checkpoint();
    bench.pass("expire", 10_000);
    while bench.state.members(&group).next().is_some() {
        bench.apply("expire", []);
    }
    bench.report();
}
