//! OffsetCommit, OffsetFetch and OffsetDelete.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use futures::{StreamExt as _, stream};
use ticketrail_broker::{Groups, Problem};
use ticketrail_core::command::{CommitPositions, DeletePositions, NewPosition};
use ticketrail_core::limits::POSITION_METADATA_BYTES_MAX;
use ticketrail_core::{GroupName, MemberRef, Right};

use super::members::{closing_code_of, code_of, group_name, member_ref, note_if_lost};
use crate::call::Call;
use crate::error::{Code, Error};
use crate::limits::{
    COMMITS_TOGETHER, DESCRIBED_PARTITION_BYTES, METADATA_COPIES, OFFSETS_ANSWER_BYTES_MAX,
};
use crate::wire::*;

pub(crate) async fn commit(call: &Call, request: OffsetCommitRequest) -> OffsetCommitResponse {
    let is_member = request.generation_id >= 0 || !request.member_id.is_empty();
    let member = is_member.then(|| {
        member_ref(
            request.member_id,
            request.group_instance_id,
            request.generation_id,
        )
    });
    let topics = stream::iter(request.topics)
        .map(|topic| commit_topic(call, &request.group_id, member.as_ref(), topic));
    OffsetCommitResponse {
        topics: topics.buffered(COMMITS_TOGETHER).collect().await,
        ..Default::default()
    }
}

async fn commit_topic(
    call: &Call,
    group: &str,
    member: Option<&MemberRef>,
    Topic { name, partitions }: Topic<CommitPartition>,
) -> Topic<PartitionResult> {
    let epoch = call.broker.leader_epoch();
    let all_but = |left_out: &BTreeSet<u32>| -> Vec<NewPosition> {
        let all = partitions.iter().flat_map(|it| position_of(it, epoch));
        all.filter(|new| !left_out.contains(&new.partition))
            .collect()
    };
    let mut growing = BTreeSet::new();
    let mut committed = store(call, group, member, &name, all_but(&growing)).await;
    // The cap refuses a command as a whole, but must not hold up the positions that take no more room.
    if committed == Err(Code::InvalidCommitOffsetSize) {
        committed = match growing_partitions(call, group, &name, all_but(&growing)).await {
            Ok(found) => {
                growing = found;
                store(call, group, member, &name, all_but(&growing)).await
            }
            Err(code) => Err(code),
        };
    }
    if member.is_some() {
        note_if_lost(call, group, committed.err());
    }
    let result = |it: &CommitPartition| {
        let (count, partition) = (committed?, position_of(it, epoch)?.partition);
        if partition >= count {
            Err(Code::UnknownTopicOrPartition)
        } else if growing.contains(&partition) {
            Err(Code::InvalidCommitOffsetSize)
        } else {
            Ok(())
        }
    };
    let partitions = partitions.iter().map(|it| PartitionResult {
        index: it.index,
        error_code: result(it).err().unwrap_or_default(),
    });
    Topic {
        name,
        partitions: partitions.collect(),
    }
}

/// Commits all of these positions or none. Returns the number of the topic's partitions.
async fn store(
    call: &Call,
    group: &str,
    member: Option<&MemberRef>,
    topic: &str,
    positions: Vec<NewPosition>,
) -> Result<u32, Code> {
    // Some consumers that have lost their membership commit once more without it. That offset would skip records after a restore,
    // or after a change of the user's home, which ends the connection on which they joined.
    let has_lost = || call.session.lost_group().as_deref() == Some(group);
    let may_have_moved = || !call.session.has_joined.load(Ordering::Relaxed);
    if member.is_none() && has_lost() && (may_have_moved() || call.broker.leader_epoch() > 0) {
        return Err(Code::UnknownMemberId);
    }
    let commit = CommitPositions {
        group: group_name(call, group)?,
        connected_at: match member {
            Some(_) => call.session.connected_at,
            None => call.received_at,
        },
        member: member.cloned(),
        stream: topic.to_owned(),
        positions,
        idle_expiry_ms: idle_expiry_ms(call),
    };
    call.broker
        .commit_positions(commit, call.deadline)
        .await
        .map_err(|error| match closing_code_of(call, error) {
            // The only such cap that a commit meets is that of positions.
            Code::GroupMaxSizeReached => Code::InvalidCommitOffsetSize,
            code => code,
        })
}

/// The partitions in which one of these positions would be the first, or have more metadata than the stored one.
async fn growing_partitions(
    call: &Call,
    group: &str,
    topic: &str,
    positions: Vec<NewPosition>,
) -> Result<BTreeSet<u32>, Code> {
    let (group, mut growing) = (group_name(call, group)?, BTreeSet::new());
    let groups = call.broker.groups_with_members(call.deadline).await;
    let groups = groups.map_err(code_of)?;
    // One at a time, since no memory is reserved for copies of the stored metadata.
    for new in positions {
        let found = groups.positions(&group, topic, &[new.partition]);
        let old = found.map_err(code_of)?.pop().flatten();
        if old.is_none_or(|old| old.metadata.len() < new.metadata.len()) {
            growing.insert(new.partition);
        }
    }
    Ok(growing)
}

/// The idle expiry of a group that a commit creates.
pub(super) fn idle_expiry_ms(call: &Call) -> Option<u64> {
    let retention = call.settings().position_retention;
    retention.map(|time| time.as_millis() as u64)
}

pub(super) fn position_of(it: &CommitPartition, epoch: i32) -> Result<NewPosition, Code> {
    let metadata = it.metadata.clone().unwrap_or_default();
    if metadata.len() > POSITION_METADATA_BYTES_MAX {
        return Err(Code::OffsetMetadataTooLarge);
    }
    Ok(NewPosition {
        partition: it.index as u32,
        // Clients reset a group by a negative offset. It is kept as one beyond any end, so it has no lag.
        offset: it.offset.cast_unsigned(),
        // A later epoch was copied from another cluster. A Java consumer that got it back would take all our metadata for stale.
        epoch: u32::try_from(it.leader_epoch)
            .ok()
            .filter(|_| it.leader_epoch <= epoch),
        metadata,
    })
}

pub(crate) async fn fetch(
    call: &Call,
    request: OffsetFetchRequest,
) -> Result<OffsetFetchResponse, Problem> {
    let groups = call.broker.groups_with_members(call.deadline).await?;
    // A name that is repeated is answered once, or a small request could ask for a huge answer.
    let asked: BTreeMap<_, _> = match call.version {
        ..8 => [(&request.group_id, &request.topics)].into(),
        _ => request
            .groups
            .iter()
            .map(|it| (&it.group_id, &it.topics))
            .collect(),
    };
    let (mut chosen, mut bytes, mut is_full) = (Vec::new(), 0, false);
    for (id, topics) in asked {
        // Clients retry at this code. One that repeats the whole request, as franz-go does, never gets these groups.
        let later = Code::CoordinatorLoadInProgress;
        let wanted = match is_full {
            true => Err(later),
            false => Wanted::of(call, &groups, id, topics.as_deref(), request.require_stable),
        };
        let more = wanted.as_ref().map_or(0, |wanted| wanted.bytes(&groups));
        // The first group always fits, or its positions could never be read. The cluster's cap bounds them.
        if bytes > 0 && more > 0 && bytes + more > OFFSETS_ANSWER_BYTES_MAX {
            is_full = true;
            chosen.push((id, Err(later)));
        } else {
            bytes += more;
            chosen.push((id, wanted));
        }
    }
    call.reserve_answer(bytes).await?;
    let mut answers = Vec::new();
    for (id, wanted) in chosen {
        let (topics, error_code) = match wanted.and_then(|wanted| wanted.read(&groups)) {
            Ok(topics) => (topics, Code::None),
            Err(code) => (Vec::new(), code),
        };
        answers.push(GroupOffsets {
            group_id: id.to_string(),
            topics,
            error_code,
        });
    }
    Ok(match answers.pop_if(|_| call.version < 8) {
        Some(GroupOffsets {
            topics,
            error_code: Code::None,
            ..
        }) => OffsetFetchResponse {
            topics,
            ..Default::default()
        },
        Some(refused) => request.refuse(&Error::new(refused.error_code, "")),
        None => OffsetFetchResponse {
            groups: answers,
            ..Default::default()
        },
    })
}

/// The positions that a request wants of one group.
struct Wanted {
    group: GroupName,
    /// Topics with their partitions.
    topics: Vec<(String, Vec<u32>)>,
    /// Whether a position that an open transaction is about to move gets an error, at which the client asks again.
    only_stable: bool,
}

impl Wanted {
    /// Without `asked`, all positions of the group.
    fn of(
        call: &Call,
        groups: &Groups<'_>,
        id: &str,
        asked: Option<&[Topic<i32>]>,
        only_stable: bool,
    ) -> Result<Self, Code> {
        let (group, mut seen) = (group_name(call, id)?, BTreeSet::new());
        let mut topics =
            asked.map_or_else(|| Self::all(groups, &group, only_stable), |_| Vec::new());
        for Topic { name, partitions } in asked.unwrap_or_default() {
            let partitions = partitions
                .iter()
                .filter(|index| seen.insert((name, **index)));
            topics.push((
                name.clone(),
                partitions.map(|index| *index as u32).collect(),
            ));
        }
        if asked.is_none() && topics.is_empty() {
            groups.describe(&group, Right::Watch).map_err(code_of)?;
        }
        Ok(Self {
            group,
            topics,
            only_stable,
        })
    }

    /// The partitions in which a group has a position, or with `only_stable` is about to get one.
    fn all(groups: &Groups<'_>, group: &GroupName, only_stable: bool) -> Vec<(String, Vec<u32>)> {
        let mut topics = groups.partitions_with_positions(group);
        for (name, partitions) in topics.iter_mut().filter(|_| only_stable) {
            partitions.extend(groups.pending_partitions(group, name));
            partitions.sort_unstable();
            partitions.dedup();
        }
        topics.retain(|(_, partitions)| !partitions.is_empty());
        topics
    }

    /// The memory that [`Self::read`] and its part of the answer will take.
    fn bytes(&self, groups: &Groups<'_>) -> usize {
        let each = self.topics.iter().map(|(name, partitions)| {
            let metadata = groups.metadata_bytes(&self.group, name, partitions);
            DESCRIBED_PARTITION_BYTES * partitions.len() + METADATA_COPIES * metadata
        });
        each.sum()
    }

    fn read(self, groups: &Groups<'_>) -> Result<Vec<Topic<CommittedOffset>>, Code> {
        let Self {
            group,
            topics,
            only_stable,
        } = self;
        let answer = |(name, partitions): (String, Vec<u32>)| {
            let pending = match only_stable {
                true => groups.pending_partitions(&group, &name),
                false => BTreeSet::new(),
            };
            let found = groups
                .positions(&group, &name, &partitions)
                .map_err(code_of)?;
            let partitions = partitions.into_iter().zip(found).map(|(index, position)| {
                if pending.contains(&index) {
                    return CommittedOffset {
                        index: index as i32,
                        error_code: Code::UnstableOffsetCommit,
                        ..Default::default()
                    };
                }
                let epoch = position.as_ref().and_then(|it| it.epoch);
                let (offset, metadata) =
                    position.map_or((-1, String::new()), |it| (it.offset as i64, it.metadata));
                CommittedOffset {
                    index: index as i32,
                    offset,
                    leader_epoch: epoch.map_or(-1, u32::cast_signed),
                    metadata,
                    ..Default::default()
                }
            });
            Ok(Topic {
                name,
                partitions: partitions.collect(),
            })
        };
        topics.into_iter().map(answer).collect()
    }
}

pub(crate) async fn delete(call: &Call, request: OffsetDeleteRequest) -> OffsetDeleteResponse {
    match deleted(call, request).await {
        Ok(topics) => OffsetDeleteResponse {
            topics,
            ..Default::default()
        },
        Err(error_code) => OffsetDeleteResponse {
            error_code,
            ..Default::default()
        },
    }
}

async fn deleted(
    call: &Call,
    request: OffsetDeleteRequest,
) -> Result<Vec<Topic<PartitionResult>>, Code> {
    let group = group_name(call, &request.group_id)?;
    let groups = call
        .broker
        .groups_with_members(call.deadline)
        .await
        .map_err(code_of)?;
    let found = groups
        .describe(&group, Right::Operate)
        .map_err(code_of)?
        .ok_or(Code::GroupIdNotFound)?;
    let mut topics = Vec::new();
    for Topic { name, partitions } in request.topics {
        let delete = DeletePositions {
            group: group.clone(),
            stream: name.clone(),
            partitions: partitions.iter().map(|it| *it as u32).collect(),
        };
        let error_code = match call
            .broker
            .delete_positions(delete, call.deadline)
            .await
            .map_err(code_of)
        {
            Err(Code::NonEmptyGroup) => Code::GroupSubscribedToTopic,
            Err(Code::GroupIdNotFound)
                if found
                    .members
                    .iter()
                    .any(|(_, member)| member.profile.streams.contains(&name)) =>
            {
                Code::GroupSubscribedToTopic
            }
            Ok(()) | Err(Code::GroupIdNotFound) => Code::None,
            Err(Code::NotCoordinator) => return Err(Code::NotCoordinator),
            Err(code) => code,
        };
        topics.push(Topic {
            name,
            partitions: partitions
                .into_iter()
                .map(|index| PartitionResult { index, error_code })
                .collect(),
        });
    }
    Ok(topics)
}
