//! The calls with which a client logs in, and learns of versions, brokers and topics.

use bytes::Bytes;

use super::{Api, Encode, OPERATIONS_OMITTED, Request, Topic, Writer, map};
use crate::error::{Code, Error};

requests! {
    ApiVersionsRequest { client_software_name: String [3..], client_software_version: String [3..] }
}

responses! {
    ApiVersionsResponse { error_code: Code, api_keys: Vec<ApiVersion>, throttle_time_ms: i32 [1..] }
    ApiVersion { api_key: i16, min_version: i16, max_version: i16 }
}

impl Request for ApiVersionsRequest {
    const API: Api = Api::new(18, "kafka/ApiVersions", 0..=4, 3);
    type Response = ApiVersionsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        ApiVersionsResponse {
            error_code: error.code,
            ..Default::default()
        }
    }
}

requests! {
    SaslHandshakeRequest { mechanism: String }
}

responses! {
    SaslHandshakeResponse { error_code: Code, mechanisms: Vec<&'static str> }
}

impl Request for SaslHandshakeRequest {
    const API: Api = Api::new(17, "kafka/SaslHandshake", 0..=1, Api::NEVER_FLEXIBLE);
    type Response = SaslHandshakeResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        SaslHandshakeResponse {
            error_code: error.code,
            ..Default::default()
        }
    }
}

requests! {
    SaslAuthenticateRequest { auth_bytes: Bytes }
}

responses! {
    SaslAuthenticateResponse {
        error_code: Code,
        error_message: Option<String>,
        auth_bytes: Bytes,
        session_lifetime_ms: i64 [1..],
    }
}

impl Request for SaslAuthenticateRequest {
    const API: Api = Api::new(36, "kafka/SaslAuthenticate", 0..=2, 2);
    type Response = SaslAuthenticateResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        SaslAuthenticateResponse {
            error_code: error.code,
            error_message: error.message.clone(),
            ..Default::default()
        }
    }
}

requests! {
    MetadataRequest {
        topics: Option<Vec<MetadataTopic>>,
        allow_auto_topic_creation: bool [4..] = true,
        include_cluster_authorized_operations: bool [8..=10],
        include_topic_authorized_operations: bool [8..],
    }
    MetadataTopic { topic_id: u128 [10..], name: Option<String> }
}

responses! {
    MetadataResponse {
        throttle_time_ms: i32 [3..],
        brokers: Vec<MetadataBroker>,
        cluster_id: Option<String> [2..],
        controller_id: i32 [1..] = -1,
        topics: Vec<DescribedTopic>,
        cluster_authorized_operations: i32 [8..=10] = OPERATIONS_OMITTED,
    }
    MetadataBroker { node_id: i32, host: String, port: i32, rack: Option<String> [1..] }
    DescribedTopic {
        error_code: Code,
        name: Option<String>,
        topic_id: u128 [10..],
        is_internal: bool [1..],
        partitions: EqualPartitions,
        authorized_operations: i32 [8..] = OPERATIONS_OMITTED,
    }
    DescribedPartition {
        error_code: Code,
        index: i32,
        leader_id: i32,
        leader_epoch: i32 [7..] = -1,
        replica_nodes: Vec<i32>,
        isr_nodes: Vec<i32>,
        offline_replicas: Vec<i32> [5..],
    }
}

impl Request for MetadataRequest {
    const API: Api = Api::new(3, "kafka/Metadata", 0..=12, 9);
    type Response = MetadataResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        MetadataResponse {
            topics: map(self.topics.unwrap_or_default(), |it| DescribedTopic {
                error_code: error.code,
                name: it.name.or(Some(String::new())),
                topic_id: it.topic_id,
                ..Default::default()
            }),
            ..Default::default()
        }
    }

    /// A client that may try again must not conclude that all brokers or topics are gone.
    fn takes_refusal(&self, error: &Error, _: i16) -> bool {
        let names_topics = self.topics.as_ref().is_some_and(|it| !it.is_empty());
        names_topics && error.code == Code::TopicAuthorizationFailed
    }
}

/// The partitions of a topic, which differ only in their index.
#[derive(Clone, Default)]
pub(crate) struct EqualPartitions {
    pub(crate) count: usize,
    pub(crate) each: DescribedPartition,
}

impl Encode for EqualPartitions {
    fn encode(&self, writer: &mut Writer) {
        let mut partition = self.each.clone();
        writer.length(self.count);
        for _ in 0..self.count {
            writer.write(&partition);
            partition.index += 1;
        }
    }
}

requests! {
    FindCoordinatorRequest { key: String [0..=3], key_type: i8 [1..], keys: Vec<String> [4..] }
}

responses! {
    FindCoordinatorResponse {
        throttle_time_ms: i32 [1..],
        error_code: Code [0..=3],
        error_message: Option<String> [1..=3],
        node_id: i32 [0..=3] = -1,
        host: String [0..=3],
        port: i32 [0..=3] = -1,
        coordinators: Vec<Coordinator> [4..],
    }
    Coordinator {
        key: String,
        node_id: i32 = -1,
        host: String,
        port: i32 = -1,
        error_code: Code,
        error_message: Option<String>,
    }
}

impl Request for FindCoordinatorRequest {
    const API: Api = Api::new(10, "kafka/FindCoordinator", 0..=4, 3);
    type Response = FindCoordinatorResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        let error_code = match error.code {
            Code::NotCoordinator => Code::CoordinatorNotAvailable,
            code => code,
        };
        FindCoordinatorResponse {
            error_code,
            error_message: error.message.clone(),
            coordinators: map(self.keys, |key| Coordinator {
                key,
                error_code,
                error_message: error.message.clone(),
                ..Default::default()
            }),
            ..Default::default()
        }
    }
}

requests! {
    DescribeClusterRequest { include_authorized_operations: bool, endpoint_type: i8 [1..] = BROKER_ENDPOINTS }
}

responses! {
    DescribeClusterResponse {
        throttle_time_ms: i32,
        error_code: Code,
        error_message: Option<String>,
        endpoint_type: i8 [1..] = BROKER_ENDPOINTS,
        cluster_id: String,
        controller_id: i32 = -1,
        brokers: Vec<ClusterBroker>,
        authorized_operations: i32 = OPERATIONS_OMITTED,
    }
    ClusterBroker { node_id: i32, host: String, port: i32, rack: Option<String> }
}

impl Request for DescribeClusterRequest {
    const API: Api = Api::new(60, "kafka/DescribeCluster", 0..=1, 0);
    type Response = DescribeClusterResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        DescribeClusterResponse {
            error_code: error.code,
            error_message: error.message.clone(),
            ..Default::default()
        }
    }
}

/// The endpoint type of brokers, as opposed to controllers.
pub(crate) const BROKER_ENDPOINTS: i8 = 1;

requests! {
    DescribeLogDirsRequest { topics: Option<Vec<Topic<i32>>> }
}

responses! {
    DescribeLogDirsResponse { throttle_time_ms: i32, error_code: Code [3..], results: Vec<LogDir> }
    LogDir {
        error_code: Code,
        log_dir: String,
        topics: Vec<Topic<PartitionSize>>,
        total_bytes: i64 [4..] = -1,
        usable_bytes: i64 [4..] = -1,
    }
    PartitionSize { index: i32, size: i64, offset_lag: i64, is_future: bool }
}

impl Request for DescribeLogDirsRequest {
    const API: Api = Api::new(35, "kafka/DescribeLogDirs", 0..=4, 2);
    type Response = DescribeLogDirsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        DescribeLogDirsResponse {
            error_code: error.code,
            ..Default::default()
        }
    }

    /// Before version 3, an empty response means that the caller lacks a right.
    fn takes_refusal(&self, error: &Error, version: i16) -> bool {
        version >= 3 || error.code == Code::ClusterAuthorizationFailed
    }
}
