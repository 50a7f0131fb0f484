//! Fetch, ListOffsets and DeleteRecords. A negative partition or offset is passed on as a huge one, which does not exist either.

use std::time::Duration;

use ticketrail_broker::{Fetch, FetchFrom, OffsetQuery, Problem};

use crate::call::{Call, stream_name};
use crate::error::{Code, Subject};
use crate::limits::{FETCH_WAIT_MAX, LARGE_FETCH_WAIT_MAX};
use crate::wire::*;

pub(crate) async fn fetch(call: &Call, request: FetchRequest) -> Result<FetchResponse, Problem> {
    // No answer opens a session, so clients always send whole requests. This client has had one with another broker.
    if request.session_epoch > 0 {
        return Ok(FetchResponse {
            error_code: Code::FetchSessionIdNotFound,
            ..Default::default()
        });
    }
    let size = |number: i32| usize::try_from(number).unwrap_or(0);
    let partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|it| FetchFrom {
            partition: call.partition(&topic.name, it.index),
            offset: it.fetch_offset as u64,
            bytes_max: size(it.max_bytes),
        })
    });
    let wait_max = if call.session.kept().is_empty() {
        FETCH_WAIT_MAX
    } else {
        LARGE_FETCH_WAIT_MAX
    };
    let wanted = Fetch {
        partitions: partitions.collect(),
        bytes_min: size(request.min_bytes),
        bytes_max: size(request.max_bytes),
        wait: Duration::from_millis(size(request.max_wait_ms) as u64).min(wait_max),
    };
    let fetched = call
        .broker
        .fetch(&wanted, call.deadline + wanted.wait)
        .await?;
    fetched.share.into_iter().for_each(|share| call.keep(share));
    let mut answers = fetched.partitions.into_iter();
    let topics = map_partitions(
        request.topics,
        |_, FetchPartition { index, .. }| match answers
            .next()
            .expect("each partition has an answer")
        {
            Ok(read) => FetchedPartition {
                index,
                high_watermark: read.view.end as i64,
                last_stable_offset: read.view.end as i64,
                log_start_offset: read.view.start as i64,
                records: read.batches,
                ..Default::default()
            },
            Err(problem) => FetchedPartition {
                index,
                error_code: Code::of(&problem, Subject::Reading),
                ..Default::default()
            },
        },
    );
    if let Some(client) = &call.session.connection.client {
        let read = topics.iter().filter(|topic| {
            topic
                .partitions
                .iter()
                .any(|it| it.error_code == Code::None)
        });
        read.for_each(|topic| client.polls(call.namespace(), &topic.name));
    }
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
    let mut response = ListOffsetsResponse::default();
    for Topic {
        name,
        partitions: asked,
    } in request.topics
    {
        let mut partitions = Vec::with_capacity(asked.len());
        for ListOffsetsPartition {
            index, timestamp, ..
        } in asked
        {
            tokio::task::consume_budget().await;
            let query = match timestamp {
                0.. => Ok(OffsetQuery::Time(timestamp)),
                -1 => Ok(OffsetQuery::End),
                -2 => Ok(OffsetQuery::Start),
                -3 if call.version >= 7 => Ok(OffsetQuery::MaxTime),
                _ => Err(Code::UnsupportedVersion),
            };
            let found = async {
                offsets
                    .find(call.partition(&name, index), query?)
                    .await
                    .map_err(|it| Code::of(&it, Subject::Reading))
            };
            partitions.push(match found.await {
                Ok(Some(found)) => ListedOffset {
                    index,
                    offset: found.offset as i64,
                    timestamp: found.time_ms.unwrap_or(-1),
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
