//! Partitions, record batches, members and positions.

use std::sync::Arc;

use bytes::Bytes;
use ticketrail_core::command::*;
use ticketrail_core::row::*;
use ticketrail_core::*;
use ticketrail_proto::batch::BatchWriter;
use ticketrail_proto::stored::StoredCommand;
use ticketrail_proto::v1;

use super::rows::{queue_row, span};

const STREAM: QueueId = QueueId(20);
const TIME_MS: i64 = 1_800_000_000_000;

/// A batch with a record for each of these values.
pub(crate) fn produce(stream: &str, values: &[&'static str]) -> StoredCommand {
    let mut batch = Vec::new();
    let mut writer = BatchWriter::new(0, &mut batch);
    for value in values {
        let message = v1::Message {
            body: Bytes::from(*value),
            ..v1::Message::default()
        };
        assert!(writer.push(&message, TIME_MS, usize::MAX, &mut batch));
    }
    writer.finish(None, &mut batch);
    let command = Command::Produce(Produce {
        namespace: "shop".to_owned(),
        stream: stream.to_owned(),
        partition: 5,
        count: values.len() as u32,
        bytes: batch.len() as u64,
        max_time_ms: TIME_MS,
        has_keys: true,
        lacks_key: false,
        only_tombstones: false,
        transaction: None,
        sequence: Some(BatchSequence {
            user: UserId(6),
            producer: 1 << 50,
            epoch: 7,
            first_sequence: 800,
        }),
    });
    StoredCommand {
        messages: vec![batch.into()],
        ..command.into()
    }
}

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let (stream, first) = (STREAM, Offset(1 << 33));
    let trim = TrimPartitions {
        namespace: "shop".to_owned(),
        stream: "events".to_owned(),
        starts: vec![(5, 900), (0, 1)],
    };
    let load = LoadKeys {
        stream,
        first,
        keys: vec![Some(KeyHash::new(1 << 60)), None],
    };
    let unload = UnloadKeys {
        stream,
        first,
        count: 4_096,
    };
    let join = JoinGroup {
        group: group(),
        member: member().id,
        is_new: true,
        protocol_type: "consumer".to_owned(),
        profile: profile(),
        session_ms: 50_000,
        gather_ms: 3_000,
        connected_at: 77,
    };
    let sync = SyncGroup {
        group: group(),
        member: member(),
        assignments: vec![(member().id, [1, 2].into())],
    };
    let renew = RenewMember {
        group: group(),
        member: member().id,
        session_ms: 50_000,
    };
    let leave = LeaveGroup {
        group: group(),
        member: member().id,
    };
    let forget = DeleteMembership { group: group() };
    let commit = CommitPositions {
        group: group(),
        member: Some(member()),
        stream: "events".to_owned(),
        positions: vec![NewPosition {
            partition: 5,
            offset: 900,
            metadata: "note".to_owned(),
            epoch: None,
        }],
        idle_expiry_ms: Some(604_800_000),
        connected_at: 77,
    };
    let delete = DeletePositions {
        group: group(),
        stream: "events".to_owned(),
        partitions: vec![5, 0],
    };
    let mut with_epoch = commit.clone();
    with_epoch.positions[0].epoch = Some(0);
    let others = [
        ("trim_partitions", Command::TrimPartitions(trim)),
        ("load_keys", Command::LoadKeys(load)),
        ("unload_keys", Command::UnloadKeys(unload)),
        ("join_group", Command::JoinGroup(join)),
        ("sync_group", Command::SyncGroup(sync)),
        ("renew_member", Command::RenewMember(renew)),
        ("leave_group", Command::LeaveGroup(leave)),
        ("delete_membership", Command::DeleteMembership(forget)),
        ("commit_positions", Command::CommitPositions(commit)),
        (
            "commit_positions_with_epoch",
            Command::CommitPositions(with_epoch),
        ),
        ("delete_positions", Command::DeletePositions(delete)),
    ];
    let batch = produce("events", &["one", "two"]);
    let mut all = vec![("produce", batch.command, batch.messages)];
    all.extend(others.map(|(name, command)| (name, command, Vec::new())));
    all
}

pub(super) fn partition_rows() -> Vec<(&'static str, RowKey, Row)> {
    let at = Offset(1 << 33);
    let pieces = vec![
        Piece {
            offset: 900,
            stream_offset: at,
            count: 3,
            max_time_ms: TIME_MS,
            is_batch: false,
            transaction: None,
        },
        Piece {
            offset: 903,
            stream_offset: at.plus(40),
            count: 2,
            max_time_ms: -1,
            is_batch: true,
            transaction: None,
        },
    ];
    let producer = SequenceKey {
        stream: STREAM,
        partition: 5,
        user: UserId(6),
        producer: 1 << 50,
    };
    let sequence = SequenceRow {
        epoch: 7,
        used_at: WallTime(1_800_000_000_000),
        batches: vec![SequencedBatch {
            first_sequence: 800,
            count: 2,
            offset: 903,
        }],
    };
    let spans = || Row::Spans(vec![span(9, 2, 0)]);
    vec![
        (
            "pieces",
            RowKey::Pieces(STREAM, 5, 900),
            Row::Pieces(pieces),
        ),
        (
            "partition_start",
            RowKey::PartitionStart(STREAM, 5),
            Row::PartitionStart(901),
        ),
        (
            "unloaded_key_spans",
            RowKey::UnloadedKeySpans(STREAM, at),
            spans(),
        ),
        (
            "loaded_key_spans",
            RowKey::LoadedKeySpans(STREAM, at),
            spans(),
        ),
        (
            "sequence",
            RowKey::Sequence(producer),
            Row::Sequence(sequence),
        ),
    ]
}

pub(super) fn group_rows() -> Vec<(&'static str, RowKey, Row)> {
    let with_cursor = |name, id, key_wait, has_positions| {
        let cursor = CursorRow {
            stream: STREAM,
            key_wait,
            has_positions,
            ..CursorRow::default()
        };
        let row = QueueRow {
            name: join_group("events", "billing"),
            cursor: Some(cursor),
            ..queue_row()
        };
        (name, RowKey::Queue(QueueId(id)), Row::Queue(row.into()))
    };
    let position = PositionRow {
        offset: 900,
        metadata: "note".to_owned(),
        cut_from: 901,
        epoch: None,
        committed_at: 0,
    };
    let membership = MembershipRow {
        phase: GroupPhase::Joining,
        since: LeaseTime(100_000),
        until: Some(LeaseTime(400_000)),
        generation: 12,
        is_assigned: true,
        protocol_type: "consumer".to_owned(),
        protocol: "range".to_owned(),
        leader: member().id,
    };
    let row = MemberRow {
        profile: profile(),
        assignment: [1, 2].into(),
        has_joined: true,
        connected_at: 77,
        expires_at: LeaseTime(150_000),
    };
    vec![
        with_cursor("group_with_positions", 40, KeyWait::No, true),
        with_cursor("group_waiting_for_keys", 41, KeyWait::Waiting, false),
        with_cursor("group_with_loaded_keys", 42, KeyWait::Loaded, false),
        (
            "position_with_epoch",
            RowKey::Position(QueueId(40), 6),
            Row::Position(PositionRow {
                epoch: Some(0),
                committed_at: 6_000,
                ..position.clone()
            }),
        ),
        (
            "meta_after_restore",
            RowKey::Meta,
            Row::Meta(ticketrail_core::row::MetaRow {
                ancestors: vec![ticketrail_core::Ancestor {
                    cluster_id: 77 << 64 | 1,
                    next_message_id: ticketrail_core::MessageId(1_000),
                    until: WallTime(1_790_000_000_001),
                    next_epoch: 54_310_400,
                }],
                sequence_losses: ticketrail_core::SequenceLosses {
                    forgotten_through: Some(WallTime(1_790_000_001_000)),
                    stream_deleted_at: Some(WallTime(1_790_000_002_000)),
                },
                ..super::rows::meta()
            }),
        ),
        (
            "position",
            RowKey::Position(QueueId(40), 5),
            Row::Position(position),
        ),
        (
            "membership",
            RowKey::Membership(group().into()),
            Row::Membership(membership),
        ),
        (
            "member",
            RowKey::Member((group(), member().id).into()),
            Row::Member(row),
        ),
    ]
}

fn group() -> GroupName {
    GroupName::new("shop", "billing")
}

pub(super) fn member() -> MemberRef {
    MemberRef {
        id: "worker-1f".to_owned(),
        instance: Some("pod-0".to_owned()),
        generation: 12,
    }
}

fn profile() -> Arc<MemberProfile> {
    Arc::new(MemberProfile {
        instance: member().instance,
        client_id: "worker".to_owned(),
        client_host: "192.0.2.7".to_owned(),
        session_timeout_ms: 45_000,
        rebalance_timeout_ms: 300_000,
        protocols: vec![("range".to_owned(), vec![0, 255])],
        streams: vec!["events".to_owned()],
    })
}
