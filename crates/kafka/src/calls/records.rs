//! Fetch, ListOffsets, OffsetForLeaderEpoch and DeleteRecords. A negative partition or offset is passed on as a huge one, which does not exist
//! either.
//!
//! A restore raises the leader epoch. A consumer then asks where its own epoch ended, and goes back there if it had read further.

use std::cmp::Ordering;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use ticketrail_broker::{
    Fetch, FetchFrom, FoundOffset, OffsetQuery, Offsets, PartitionRef, Problem,
};

use crate::call::{Call, stream_name};
use crate::error::{Code, Subject};
use crate::limits::{FETCH_WAIT_MAX, LARGE_FETCH_WAIT_MAX};
use crate::wire::*;

/// kafka-go, which has no later version than 10, hands a transaction's marker to its program as a record.
const MARKERS_FROM: i16 = 11;
/// The isolation level that stops at a partition's first open transaction.
const READ_COMMITTED: i8 = 1;

pub(crate) async fn fetch(call: &Call, request: FetchRequest) -> Result<FetchResponse, Problem> {
    // No answer opens a session, so clients always send whole requests. This client has had one with another broker.
    if request.session_epoch > 0 {
        return Ok(FetchResponse {
            error_code: Code::FetchSessionIdNotFound,
            ..Default::default()
        });
    }
    let size = |number: i32| usize::try_from(number).unwrap_or(0);
    let epoch = call.broker.leader_epoch();
    let check = |it: &FetchPartition| check_epoch(it.current_leader_epoch, epoch);
    let asked = || request.topics.iter().flat_map(|topic| &topic.partitions);
    let is_outdated = asked().any(|it| check(it).is_err());
    // Until a restore, a client that names no epoch gets each batch as its producer sent it.
    let tells_epoch = epoch > 0 || asked().any(|it| it.current_leader_epoch >= 0);
    let partitions = request.topics.iter().flat_map(|topic| {
        let current = topic.partitions.iter().filter(|it| check(it).is_ok());
        current.map(|it| FetchFrom {
            partition: call.partition(&topic.name, it.index),
            offset: it.fetch_offset as u64,
            bytes_max: size(it.max_bytes),
        })
    });
    let wait_max = if is_outdated {
        Duration::ZERO
    } else if !call.session.is_large.load(Relaxed) {
        FETCH_WAIT_MAX
    } else {
        LARGE_FETCH_WAIT_MAX
    };
    let wanted = Fetch {
        partitions: partitions.collect(),
        bytes_min: size(request.min_bytes),
        bytes_max: size(request.max_bytes),
        wait: Duration::from_millis(size(request.max_wait_ms) as u64).min(wait_max),
        only_committed: request.isolation_level == READ_COMMITTED,
        skips_markers: call.version >= MARKERS_FROM,
        leader_epoch: if tells_epoch { epoch } else { -1 },
    };
    let fetched = call
        .broker
        .fetch(&wanted, call.deadline + wanted.wait)
        .await?;
    fetched.share.into_iter().for_each(|share| call.keep(share));
    let mut answers = fetched.partitions.into_iter();
    let topics = map_partitions(request.topics, |_, it| {
        let read = check(&it).and_then(|()| {
            let answer = answers.next().expect("each partition has an answer");
            answer.map_err(|problem| Code::of(&problem, Subject::Reading))
        });
        match read {
            Ok(read) => FetchedPartition {
                index: it.index,
                high_watermark: read.view.end as i64,
                last_stable_offset: read.view.stable_end as i64,
                log_start_offset: read.view.start as i64,
                records: read.batches,
                ..Default::default()
            },
            Err(error_code) => FetchedPartition {
                index: it.index,
                error_code,
                ..Default::default()
            },
        }
    });
    Ok(FetchResponse {
        topics,
        ..Default::default()
    })
}

pub(crate) async fn list_offsets(
    call: &Call,
    request: ListOffsetsRequest,
) -> Result<ListOffsetsResponse, Problem> {
    let offsets = call.broker.offsets(call.deadline).await?;
    let (epoch, mut response) = (call.broker.leader_epoch(), ListOffsetsResponse::default());
    let only_committed = request.isolation_level == READ_COMMITTED;
    for Topic {
        name,
        partitions: asked,
    } in request.topics
    {
        let mut partitions = Vec::with_capacity(asked.len());
        for ListOffsetsPartition {
            index,
            timestamp,
            current_leader_epoch,
        } in asked
        {
            tokio::task::consume_budget().await;
            let query = match timestamp {
                0.. => Ok(OffsetQuery::Time(timestamp)),
                -1 if only_committed => Ok(OffsetQuery::StableEnd),
                -1 => Ok(OffsetQuery::End),
                -2 => Ok(OffsetQuery::Start),
                -3 if call.version >= 7 => Ok(OffsetQuery::MaxTime),
                _ => Err(Code::UnsupportedVersion),
            };
            let found = async {
                check_epoch(current_leader_epoch, epoch)?;
                find(
                    &offsets,
                    call.partition(&name, index),
                    query?,
                    only_committed,
                )
                .await
                .map_err(|it| Code::of(&it, Subject::Reading))
            };
            partitions.push(match found.await {
                Ok(Some(found)) => ListedOffset {
                    index,
                    offset: found.offset as i64,
                    timestamp: found.time_ms.unwrap_or(-1),
                    leader_epoch: epoch,
                    ..Default::default()
                },
                other => ListedOffset {
                    index,
                    error_code: other.err().unwrap_or_default(),
                    ..Default::default()
                },
            });
        }
        response.topics.push(Topic { name, partitions });
    }
    Ok(response)
}

async fn find(
    offsets: &Offsets<'_>,
    at: PartitionRef<'_>,
    query: OffsetQuery,
    only_committed: bool,
) -> Result<Option<FoundOffset>, Problem> {
    // The stable end is read first: a record that is found before it cannot be aborted any more.
    let end = match query {
        OffsetQuery::Time(_) | OffsetQuery::MaxTime if only_committed => {
            offsets.find(at, OffsetQuery::StableEnd).await?
        }
        _ => None,
    };
    let found = offsets.find(at, query).await?;
    Ok(found.filter(|it| end.is_none_or(|end| it.offset < end.offset)))
}

pub(crate) async fn end_of_epoch(
    call: &Call,
    request: OffsetForLeaderEpochRequest,
) -> Result<OffsetForLeaderEpochResponse, Problem> {
    let offsets = call.broker.offsets(call.deadline).await?;
    let epoch = call.broker.leader_epoch();
    let topics = map_partitions(request.topics, |topic, it| {
        let end = offsets.end_of_epoch(call.partition(topic, it.index), it.leader_epoch as u32);
        let end = end.map_err(|problem| Code::of(&problem, Subject::Reading));
        match check_epoch(it.current_leader_epoch, epoch).and(end) {
            Ok(Some((leader_epoch, end_offset))) => EpochEnd {
                index: it.index,
                leader_epoch: leader_epoch as i32,
                end_offset: end_offset as i64,
                ..Default::default()
            },
            other => EpochEnd {
                index: it.index,
                error_code: other.err().unwrap_or_default(),
                ..Default::default()
            },
        }
    });
    Ok(OffsetForLeaderEpochResponse {
        topics,
        ..Default::default()
    })
}

/// Refuses a client whose metadata is of another epoch. A negative epoch is none.
fn check_epoch(theirs: i32, ours: i32) -> Result<(), Code> {
    match theirs.cmp(&ours) {
        Ordering::Less if theirs >= 0 => Err(Code::FencedLeaderEpoch),
        Ordering::Greater if ours >= 0 => Err(Code::UnknownLeaderEpoch),
        _ => Ok(()),
    }
}

pub(crate) async fn delete(
    call: &Call,
    request: DeleteRecordsRequest,
) -> Result<DeleteRecordsResponse, Problem> {
    let offsets = call.broker.offsets(call.deadline).await?;
    let mut response = DeleteRecordsResponse::default();
    for Topic { name, partitions } in request.topics {
        let starts: Vec<_> = partitions
            .iter()
            .map(|it| {
                (
                    it.index as u32,
                    (it.offset != -1).then_some(it.offset as u64),
                )
            })
            .collect();
        let trimmed = offsets
            .trim(call.namespace(), stream_name(&name), &starts)
            .await;
        let partitions =
            partitions
                .iter()
                .enumerate()
                .map(|(k, &DeleteRecordsPartition { index, .. })| {
                    match trimmed.as_ref().and_then(|all| all[k].as_ref()) {
                        Ok(start) => DeletedRecords {
                            index,
                            low_watermark: *start as i64,
                            ..Default::default()
                        },
                        Err(problem) => DeletedRecords {
                            index,
                            error_code: Code::of(problem, Subject::Writing),
                            ..Default::default()
                        },
                    }
                });
        response.topics.push(Topic {
            name,
            partitions: partitions.collect(),
        });
    }
    Ok(response)
}
