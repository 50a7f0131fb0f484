//! FindCoordinator, DescribeCluster and DescribeLogDirs.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use ticketrail_broker::StreamOutline;
use ticketrail_core::Right;
use ticketrail_proto::error::{Problem, Reason};

use super::{operations, unsupported};
use crate::addresses::{Broker, Brokers};
use crate::call::Call;
use crate::error::{Code, Error};
use crate::limits::{DESCRIBED_PARTITION_BYTES, DESCRIBED_PARTITIONS_MAX, ITEM_BYTES};
use crate::topics::Topics;
use crate::wire::{
    BROKER_ENDPOINTS, ClusterBroker, Coordinator, DescribeClusterRequest, DescribeClusterResponse,
    DescribeLogDirsRequest, DescribeLogDirsResponse, FindCoordinatorRequest,
    FindCoordinatorResponse, LogDir, PartitionSize, Request, Topic,
};

// The key types of FindCoordinator.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const SHARE: i8 = 2;

/// Stands for the data folder, whose path is no business of clients.
const LOG_DIR: &str = "/ticketrail";

pub(crate) async fn find_coordinator(
    call: &Call,
    request: FindCoordinatorRequest,
) -> Result<FindCoordinatorResponse, Problem> {
    match request.key_type {
        GROUP => {}
        TRANSACTION => match call.broker.await_transactional_ids(call.deadline).await {
            Err(problem) if problem.reason() == Reason::NotYet => {
                return Ok(request.refuse(&unsupported::coordinator_during_upgrade(call)));
            }
            ready => ready?,
        },
        SHARE => return Ok(unsupported::share_groups(call, request).await),
        _ => {
            return Err(Problem::invalid_field(
                "key_type",
                "0 for a group, or 1 for a transaction",
            ));
        }
    }
    let brokers = call.brokers().await?;
    call.note_directed(&brokers);
    let coordinator = |key: String| {
        let Broker { id, host, port } = brokers.choose(&key).clone();
        Coordinator {
            key,
            node_id: id,
            host,
            port: port.into(),
            ..Default::default()
        }
    };
    let only = coordinator(request.key);
    Ok(FindCoordinatorResponse {
        node_id: only.node_id,
        host: only.host,
        port: only.port,
        coordinators: request.keys.into_iter().map(coordinator).collect(),
        ..Default::default()
    })
}

pub(crate) async fn describe(
    call: &Call,
    request: DescribeClusterRequest,
) -> Result<DescribeClusterResponse, Problem> {
    if request.endpoint_type != BROKER_ENDPOINTS {
        let text = "this cluster has no separate controllers; use `bootstrap.servers`";
        return Ok(request.refuse(&Error::new(Code::UnsupportedEndpointType, text)));
    }
    let brokers = call.brokers().await?;
    let broker = |it: &Broker| ClusterBroker {
        node_id: it.id,
        host: it.host.clone(),
        port: it.port.into(),
        rack: None,
    };
    Ok(DescribeClusterResponse {
        cluster_id: cluster_id(call),
        controller_id: controller_id(&brokers),
        brokers: brokers.all().iter().map(broker).collect(),
        authorized_operations: operations::on_cluster(call, request.include_authorized_operations),
        ..Default::default()
    })
}

/// Topics and partitions that are missing or hidden are left out, as by Kafka.
pub(crate) async fn describe_log_dirs(
    call: &Call,
    request: DescribeLogDirsRequest,
) -> Result<DescribeLogDirsResponse, Problem> {
    let topics = Topics::read(call).await?;
    let topics = match request.topics {
        Some(asked) => {
            let describe = |it: Topic<i32>| {
                Some(sizes(
                    topics.by_name(&it.name, Right::Watch).ok()?,
                    it.partitions,
                ))
            };
            asked.into_iter().filter_map(describe).collect()
        }
        None => {
            let all = topics.all().await;
            let count = all.iter().map(|it| it.shape.partitions as usize).sum();
            reserve_partitions(call, all.len(), count).await?;
            let describe = |it: StreamOutline| {
                let indexes = (0..it.shape.partitions as i32).collect();
                sizes(it, indexes)
            };
            all.into_iter().map(describe).collect()
        }
    };
    Ok(DescribeLogDirsResponse {
        results: vec![LogDir {
            log_dir: LOG_DIR.to_owned(),
            topics,
            ..Default::default()
        }],
        ..Default::default()
    })
}

pub(super) fn cluster_id(call: &Call) -> String {
    URL_SAFE_NO_PAD.encode(call.gateway().cluster_id.to_be_bytes())
}

/// Any node serves the calls for a controller. All nodes name the same one.
pub(super) fn controller_id(brokers: &Brokers) -> i32 {
    brokers.choose("").id
}

/// Waits for the memory of an answer that describes partitions.
pub(super) async fn reserve_partitions(
    call: &Call,
    topics: usize,
    partitions: usize,
) -> Result<(), Problem> {
    if partitions > DESCRIBED_PARTITIONS_MAX {
        let must = format!(
            "have at most {DESCRIBED_PARTITIONS_MAX} partitions together; name fewer topics"
        );
        return Err(Problem::field_must("topics", must));
    }
    call.reserve_answer(topics * ITEM_BYTES + partitions * DESCRIBED_PARTITION_BYTES)
        .await
}

/// Only the size of the whole stream is recorded, so each partition gets an even part.
fn sizes(topic: StreamOutline, mut indexes: Vec<i32>) -> Topic<PartitionSize> {
    let (bytes, count) = (topic.bytes as i64, topic.shape.partitions as i64);
    indexes.retain(|it| (0..count).contains(&i64::from(*it)));
    let size = |index| PartitionSize {
        index,
        size: (bytes + i64::from(index)) / count,
        ..Default::default()
    };
    Topic {
        name: topic.name,
        partitions: indexes.into_iter().map(size).collect(),
    }
}
