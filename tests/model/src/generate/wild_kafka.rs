//! Partitions, members and positions with any values in any field.

use ticketrail_core::command::*;
use ticketrail_core::{
    GroupName, KeyHash, MemberProfile, MemberRef, Offset, QueueId, UserId, limits,
};

use super::super::dice::Dice;
use super::wild::{coin, name, number, small};
use super::wild_streams::likely;

pub(super) fn command(dice: &mut Dice) -> Command {
    let (namespace, stream) = (likely(dice, "default"), likely(dice, "a"));
    let group = GroupName::new(&namespace, &likely(dice, "k"));
    let (id, first) = (QueueId(number(dice)), Offset(number(dice)));
    match dice.below(17) {
        0..=2 => Command::Produce(produce(dice, namespace, stream)),
        3 => Command::TrimPartitions(TrimPartitions {
            namespace,
            stream,
            starts: few(dice, |dice| (partition(dice), number(dice))),
        }),
        4 => Command::LoadKeys(LoadKeys {
            stream: id,
            first,
            keys: few(dice, |dice| dice.maybe(2, number).map(KeyHash::new)),
        }),
        5 => Command::UnloadKeys(UnloadKeys {
            stream: id,
            first,
            count: small(dice),
        }),
        6..=8 => Command::JoinGroup(JoinGroup {
            group,
            member: name(dice),
            is_new: coin(dice),
            protocol_type: likely(dice, "consumer"),
            profile: profile(dice).into(),
            session_ms: small(dice),
            gather_ms: small(dice),
            connected_at: dice.below(3),
        }),
        9 => Command::SyncGroup(SyncGroup {
            group,
            member: member(dice),
            assignments: few(dice, |dice| (name(dice), name(dice).as_bytes().into())),
        }),
        10 => Command::RenewMember(RenewMember {
            group,
            member: name(dice),
            session_ms: small(dice),
        }),
        11 => Command::LeaveGroup(LeaveGroup {
            group,
            member: name(dice),
        }),
        12 => Command::DeleteMembership(DeleteMembership { group }),
        13 => Command::DeletePositions(DeletePositions {
            group,
            stream,
            partitions: few(dice, partition),
        }),
        _ => Command::CommitPositions(CommitPositions {
            group,
            member: dice.maybe(3, member),
            stream,
            positions: few(dice, new_position),
            idle_expiry_ms: dice.maybe(4, number),
            connected_at: dice.below(3),
        }),
    }
}

/// Few or too many, since a group may get a position in each.
pub(super) fn partitions(dice: &mut Dice) -> u64 {
    *dice.pick(&[0, 1, 2, 3, 4, 10_001, 1 << 32, u64::MAX])
}

pub(super) fn new_position(dice: &mut Dice) -> NewPosition {
    NewPosition {
        partition: partition(dice),
        offset: number(dice),
        metadata: name(dice),
        epoch: dice.maybe(4, |dice| dice.below(3) as u32),
    }
}

pub(super) fn partition(dice: &mut Dice) -> u32 {
    dice.maybe(2, small).unwrap_or(0)
}

pub(super) fn few<T>(dice: &mut Dice, one: impl Fn(&mut Dice) -> T) -> Vec<T> {
    (0..dice.below(4)).map(|_| one(dice)).collect()
}

fn produce(dice: &mut Dice, namespace: String, stream: String) -> Produce {
    // The largest valid batches are too slow for the model.
    let count = *dice.pick(&[0, 1, 1, 2, 3, 9, limits::BATCH_RECORDS_MAX + 1, u32::MAX]);
    Produce {
        namespace,
        stream,
        partition: partition(dice),
        count,
        bytes: number(dice).max(1).saturating_mul(count.into()),
        max_time_ms: number(dice).cast_signed(),
        has_keys: coin(dice),
        lacks_key: false,
        only_tombstones: false,
        transaction: None,
        sequence: dice.maybe(2, |dice| BatchSequence {
            user: UserId(dice.below(2)),
            producer: number(dice),
            epoch: small(dice),
            first_sequence: small(dice),
        }),
    }
}

pub(super) fn member(dice: &mut Dice) -> MemberRef {
    MemberRef {
        id: name(dice),
        instance: dice.maybe(3, name),
        generation: small(dice),
    }
}

fn profile(dice: &mut Dice) -> MemberProfile {
    let protocols = 0..*dice.pick(&[0, 1, 1, 2, 2, 16, 17]);
    MemberProfile {
        instance: dice.maybe(3, name),
        client_id: name(dice),
        client_host: name(dice),
        session_timeout_ms: small(dice),
        rebalance_timeout_ms: small(dice),
        protocols: protocols
            .map(|_| (likely(dice, "range"), name(dice).into()))
            .collect(),
        streams: few(dice, name),
    }
}
