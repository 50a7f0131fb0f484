//! Any command or row of partitions, members and positions.

use std::sync::Arc;

use proptest::collection::vec;
use proptest::option::of;
use proptest::prelude::*;
use proptest::sample::select;
use ticketrail_core::command::*;
use ticketrail_core::*;

use super::{key_hash, name};

/// It is not among the other commands, since it needs a batch beside it.
pub(crate) fn produce() -> BoxedStrategy<Command> {
    let sequence =
        any::<(u64, u64, u32, u32)>().prop_map(|(user, producer, epoch, first_sequence)| {
            BatchSequence {
                user: UserId(user),
                producer,
                epoch,
                first_sequence,
            }
        });
    let parts = (
        name(),
        name(),
        any::<(u32, u32, u64, i64, [bool; 3])>(),
        of(sequence),
        of((name(), any::<u64>())
            .prop_map(|(name, sent_after)| InTransaction { name, sent_after })),
    );
    let produce = parts.prop_map(|(namespace, stream, numbers, sequence, transaction)| {
        let (partition, count, bytes, max_time_ms, flags) = numbers;
        let [has_keys, lacks_key, only_tombstones] = flags;
        Command::Produce(Produce {
            namespace,
            stream,
            partition,
            count,
            bytes,
            max_time_ms,
            has_keys,
            lacks_key,
            only_tombstones,
            sequence,
            transaction,
        })
    });
    produce.boxed()
}

pub(super) fn command() -> BoxedStrategy<Command> {
    let at = || any::<(u64, u64)>().prop_map(|(id, offset)| (QueueId(id), Offset(offset)));
    let trim =
        (name(), name(), vec(any::<(u32, u64)>(), 0..4)).prop_map(|(namespace, stream, starts)| {
            TrimPartitions {
                namespace,
                stream,
                starts,
            }
        });
    let load = (at(), vec(of(key_hash()), 0..4)).prop_map(|((stream, first), keys)| LoadKeys {
        stream,
        first,
        keys,
    });
    let unload = (at(), any::<u32>()).prop_map(|((stream, first), count)| UnloadKeys {
        stream,
        first,
        count,
    });
    let join = (
        group(),
        name(),
        name(),
        profile(),
        any::<(bool, u32, u32)>(),
        any::<u64>(),
    )
        .prop_map(
            |(
                group,
                member,
                protocol_type,
                profile,
                (is_new, session_ms, gather_ms),
                connected_at,
            )| JoinGroup {
                connected_at,
                group,
                member,
                is_new,
                protocol_type,
                profile,
                session_ms,
                gather_ms,
            },
        );
    let assignments = vec((name(), bytes().prop_map(Arc::<[u8]>::from)), 0..3);
    let sync =
        (group(), member(), assignments).prop_map(|(group, member, assignments)| SyncGroup {
            group,
            member,
            assignments,
        });
    let renew =
        (group(), name(), any::<u32>()).prop_map(|(group, member, session_ms)| RenewMember {
            group,
            member,
            session_ms,
        });
    let leave = (group(), name()).prop_map(|(group, member)| LeaveGroup { group, member });
    let commit = (
        group(),
        of(member()),
        name(),
        vec(new_position(), 0..3),
        of(0..3_u64),
        any::<u64>(),
    )
        .prop_map(
            |(group, member, stream, positions, idle_expiry_ms, connected_at)| CommitPositions {
                connected_at,
                group,
                member,
                stream,
                positions,
                idle_expiry_ms,
            },
        );
    let delete =
        (group(), name(), vec(any::<u32>(), 0..3)).prop_map(|(group, stream, partitions)| {
            DeletePositions {
                group,
                stream,
                partitions,
            }
        });
    prop_oneof![
        trim.prop_map(Command::TrimPartitions),
        load.prop_map(Command::LoadKeys),
        unload.prop_map(Command::UnloadKeys),
        join.prop_map(Command::JoinGroup),
        sync.prop_map(Command::SyncGroup),
        renew.prop_map(Command::RenewMember),
        leave.prop_map(Command::LeaveGroup),
        group().prop_map(|group| Command::DeleteMembership(DeleteMembership { group })),
        commit.prop_map(Command::CommitPositions),
        delete.prop_map(Command::DeletePositions),
    ]
    .boxed()
}

/// Few numbers and names, so that the order of keys is often decided by their last parts.
pub(super) fn row_key() -> BoxedStrategy<RowKey> {
    let number = || select(&[1, 256, u64::MAX][..]);
    let at = move || (number(), number()).prop_map(|(id, n)| (QueueId(id), n as u32));
    let group =
        || ("[a ]{0,2}", "[aü]{0,2}").prop_map(|(namespace, name)| GroupName { namespace, name });
    let sequence =
        (at(), number(), number()).prop_map(|((stream, partition), user, producer)| SequenceKey {
            stream,
            partition,
            user: UserId(user),
            producer,
        });
    prop_oneof![
        (at(), number()).prop_map(|((id, partition), n)| RowKey::Pieces(id, partition, n)),
        at().prop_map(|(id, partition)| RowKey::PartitionStart(id, partition)),
        (at(), number()).prop_map(|((id, _), n)| RowKey::UnloadedKeySpans(id, Offset(n))),
        (at(), number()).prop_map(|((id, _), n)| RowKey::LoadedKeySpans(id, Offset(n))),
        (at(), number()).prop_map(|((id, _), n)| RowKey::GapSpans(id, Offset(n))),
        sequence.prop_map(RowKey::Sequence),
        at().prop_map(|(id, partition)| RowKey::Position(id, partition)),
        group().prop_map(|group| RowKey::Membership(group.into())),
        (group(), name()).prop_map(|member| RowKey::Member(member.into())),
    ]
    .boxed()
}

pub(super) fn row() -> BoxedStrategy<Row> {
    let parts = any::<([u64; 3], i64, bool, Option<u64>)>();
    let piece = parts.prop_map(
        |([offset, at, count], max_time_ms, is_batch, transaction)| Piece {
            offset,
            stream_offset: Offset(at),
            count,
            max_time_ms,
            is_batch,
            transaction,
        },
    );
    let batch =
        any::<(u32, u32, u64)>().prop_map(|(first_sequence, count, offset)| SequencedBatch {
            first_sequence,
            count,
            offset,
        });
    let sequence =
        (any::<(u32, u64)>(), vec(batch, 0..6)).prop_map(|((epoch, at), batches)| SequenceRow {
            epoch,
            used_at: WallTime(at),
            batches,
        });
    let position = (any::<(u64, u64, Option<u32>, u64)>(), name()).prop_map(
        |((offset, cut_from, epoch, committed_at), metadata)| PositionRow {
            epoch,
            committed_at,
            offset,
            metadata,
            cut_from,
        },
    );
    let member = (profile(), bytes(), any::<(bool, u64, u64)>()).prop_map(
        |(profile, assignment, (has_joined, at, connected_at))| MemberRow {
            connected_at,
            profile,
            assignment: assignment.into(),
            has_joined,
            expires_at: LeaseTime(at),
        },
    );
    prop_oneof![
        vec(piece, 0..5).prop_map(Row::Pieces),
        any::<u64>().prop_map(Row::PartitionStart),
        sequence.prop_map(Row::Sequence),
        position.prop_map(Row::Position),
        membership().prop_map(Row::Membership),
        member.prop_map(Row::Member),
    ]
    .boxed()
}

fn membership() -> impl Strategy<Value = MembershipRow> {
    use GroupPhase::{Empty, Gathering, Joining, Stable, Syncing};
    let phase = select(&[Empty, Gathering, Joining, Syncing, Stable][..]);
    let parts = (
        phase,
        any::<(u64, Option<u64>, u32, bool)>(),
        [name(), name(), name()],
    );
    parts.prop_map(|(phase, numbers, [protocol_type, protocol, leader])| {
        let (since, until, generation, is_assigned) = numbers;
        MembershipRow {
            phase,
            since: LeaseTime(since),
            until: until.map(LeaseTime),
            generation,
            is_assigned,
            protocol_type,
            protocol,
            leader,
        }
    })
}

fn bytes() -> impl Strategy<Value = Vec<u8>> {
    vec(any::<u8>(), 0..9)
}

fn group() -> impl Strategy<Value = GroupName> {
    (name(), name()).prop_map(|(namespace, name)| GroupName { namespace, name })
}

pub(super) fn new_position() -> BoxedStrategy<NewPosition> {
    let parts = (any::<(u32, u64, Option<u32>)>(), name());
    let position = parts.prop_map(|((partition, offset, epoch), metadata)| NewPosition {
        epoch,
        partition,
        offset,
        metadata,
    });
    position.boxed()
}

pub(super) fn member() -> BoxedStrategy<MemberRef> {
    let parts = (name(), of(name()), any::<u32>());
    parts
        .prop_map(|(id, instance, generation)| MemberRef {
            id,
            instance,
            generation,
        })
        .boxed()
}

fn profile() -> BoxedStrategy<Arc<MemberProfile>> {
    let lists = (vec((name(), bytes()), 0..3), vec(name(), 0..3));
    let parts = (of(name()), name(), name(), any::<(u32, u32)>(), lists);
    let profile = parts.prop_map(|(instance, client_id, client_host, timeouts, lists)| {
        let ((session_timeout_ms, rebalance_timeout_ms), (protocols, streams)) = (timeouts, lists);
        Arc::new(MemberProfile {
            instance,
            client_id,
            client_host,
            session_timeout_ms,
            rebalance_timeout_ms,
            protocols,
            streams,
        })
    });
    profile.boxed()
}
