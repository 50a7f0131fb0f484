//! The partitions and members of a group of Kafka's consumers, as `GetGroup` shows them.

use bytes::Buf;
use ticketrail_core::{GroupName, GroupPhase, MemberRow, PartitionView, QueueId, State};
use ticketrail_proto::v1;

const MEMBERS_MAX: usize = 1_000;
/// A member's names are cut at this many characters, so that all members fit into one answer.
const NAME_CHARACTERS_MAX: usize = 255;

/// Adds the positions and members to the description of the group `id`.
pub(super) fn add_positions(state: &State, id: QueueId, group: &mut v1::Group) {
    let Ok(stream) = state.find_stream_id(&group.namespace, &group.stream) else {
        return;
    };
    let positions = (0..).map_while(|partition| {
        let offset = state.position(id, partition).map(|row| row.offset);
        let PartitionView {
            start,
            stable_end,
            end,
        } = state.partition(stream, partition)?;
        let from = offset.unwrap_or(end).max(start);
        // A client takes a negative offset for none.
        Some(v1::PartitionPosition {
            partition,
            offset: offset.map_or(-1, |it| it.cast_signed().max(-1)),
            first_offset: start,
            end_offset: end,
            lag: state.count_in_partition(stream, partition, from, stable_end),
        })
    });
    group.positions = positions.collect();

    let name = GroupName::new(&group.namespace, &group.name);
    let phase = state.membership(&name).map(|row| row.phase);
    group.rebalancing = !matches!(phase, None | Some(GroupPhase::Empty | GroupPhase::Stable));
    // A correct assignment names each partition once, so this bounds only a wrong one.
    let mut unassigned = state.partition_count(stream) as usize;
    for (id, row) in state.members(&name).take(MEMBERS_MAX) {
        let partitions = assigned(&row.assignment, &group.stream, unassigned).unwrap_or_default();
        unassigned -= partitions.len();
        group.members.push(member(id, row, partitions));
    }
}

fn member(id: &str, row: &MemberRow, mut partitions: Vec<u32>) -> v1::GroupMember {
    let short = |name: &str| name.chars().take(NAME_CHARACTERS_MAX).collect();
    partitions.sort_unstable();
    v1::GroupMember {
        member_id: short(id),
        instance_id: short(row.profile.instance.as_deref().unwrap_or_default()),
        client_id: short(&row.profile.client_id),
        // Kafka writes a host as Java does, after a slash.
        client_host: short(row.profile.client_host.trim_start_matches('/')),
        partitions,
    }
}

/// Up to `max` partitions of a stream from Kafka's `ConsumerProtocolAssignment`. A client wrote these bytes, so they may be anything.
fn assigned(mut bytes: &[u8], stream: &str, max: usize) -> Option<Vec<u32>> {
    let _version = bytes.try_get_u16().ok()?;
    for _ in 0..bytes.try_get_u32().ok()? {
        let length = usize::from(bytes.try_get_u16().ok()?);
        let topic = bytes.split_off(..length)?;
        let count = bytes.try_get_u32().ok()? as usize;
        let partitions = bytes.split_off(..count.checked_mul(4)?)?;
        if topic == stream.as_bytes() {
            let numbers = partitions.chunks(4).map(|mut number| number.get_u32());
            return Some(numbers.take(max).collect());
        }
    }
    None
}
