//! The calls that create, change and delete topics, and describe their settings.

use super::{Api, Request, map};
use crate::error::{Code, Error};

requests! {
    CreateTopicsRequest { topics: Vec<NewTopic>, timeout_ms: i32, validate_only: bool [1..] }
    NewTopic {
        name: String,
        partitions: i32 = -1,
        replication_factor: i16 = -1,
        assignments: Vec<ReplicaAssignment>,
        configs: Vec<ConfigValue>,
    }
    ReplicaAssignment { index: i32, broker_ids: Vec<i32> }
    ConfigValue { name: String, value: Option<String> }
}

responses! {
    CreateTopicsResponse { throttle_time_ms: i32 [2..], topics: Vec<CreatedTopic> }
    CreatedTopic {
        name: String,
        topic_id: u128 [7..],
        error_code: Code,
        error_message: Option<String> [1..],
        partitions: i32 [5..] = -1,
        replication_factor: i16 [5..] = -1,
        configs: Vec<CreatedConfig> [5..],
    }
    CreatedConfig { name: &'static str, value: String, read_only: bool, source: i8, is_sensitive: bool }
}

impl Request for CreateTopicsRequest {
    const API: Api = Api::new(19, "kafka/CreateTopics", 0..=7, 5);
    type Response = CreateTopicsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        CreateTopicsResponse {
            topics: map(self.topics, |it| CreatedTopic {
                name: it.name,
                error_code: error.code,
                error_message: error.message.clone(),
                ..Default::default()
            }),
            ..Default::default()
        }
    }
}

requests! {
    DeleteTopicsRequest { topics: Vec<NameOrId> [6..], topic_names: Vec<String> [0..=5], timeout_ms: i32 }
    NameOrId { name: Option<String>, topic_id: u128 }
}

responses! {
    DeleteTopicsResponse { throttle_time_ms: i32 [1..], results: Vec<DeletedTopic> }
    DeletedTopic { name: Option<String>, topic_id: u128 [6..], error_code: Code, error_message: Option<String> [5..] }
}

impl Request for DeleteTopicsRequest {
    const API: Api = Api::new(20, "kafka/DeleteTopics", 0..=6, 4);
    type Response = DeleteTopicsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        DeleteTopicsResponse {
            results: map(self.into_topics(), |it| DeletedTopic {
                name: it.name,
                topic_id: it.topic_id,
                error_code: error.code,
                error_message: error.message.clone(),
            }),
            ..Default::default()
        }
    }
}

impl DeleteTopicsRequest {
    /// The topics, in any version.
    pub(crate) fn into_topics(mut self) -> Vec<NameOrId> {
        let named = |name| NameOrId {
            name: Some(name),
            topic_id: 0,
        };
        self.topics.extend(map(self.topic_names, named));
        self.topics
    }
}

requests! {
    CreatePartitionsRequest { topics: Vec<NewPartitions>, timeout_ms: i32, validate_only: bool }
    NewPartitions { name: String, count: i32, assignments: Option<Vec<Replicas>> }
    Replicas { broker_ids: Vec<i32> }
}

responses! {
    CreatePartitionsResponse { throttle_time_ms: i32, results: Vec<EnlargedTopic> }
    EnlargedTopic { name: String, error_code: Code, error_message: Option<String> }
}

impl Request for CreatePartitionsRequest {
    const API: Api = Api::new(37, "kafka/CreatePartitions", 0..=3, 2);
    type Response = CreatePartitionsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        CreatePartitionsResponse {
            results: map(self.topics, |it| EnlargedTopic {
                name: it.name,
                error_code: error.code,
                error_message: error.message.clone(),
            }),
            ..Default::default()
        }
    }
}

requests! {
    DescribeConfigsRequest { resources: Vec<ConfigKeys>, include_synonyms: bool [1..], include_documentation: bool [3..] }
    ConfigKeys { resource_type: i8, name: String, keys: Option<Vec<String>> }
}

responses! {
    DescribeConfigsResponse { throttle_time_ms: i32, results: Vec<DescribedResource> }
    DescribedResource {
        error_code: Code,
        error_message: Option<String>,
        resource_type: i8,
        name: String,
        configs: Vec<DescribedConfig>,
    }
    DescribedConfig {
        name: &'static str,
        value: String,
        read_only: bool,
        is_default: bool [0],
        source: i8 [1..],
        is_sensitive: bool,
        synonyms: Vec<Synonym> [1..],
        config_type: i8 [3..],
        documentation: Option<&'static str> [3..],
    }
    Synonym { name: &'static str, value: String, source: i8 }
}

impl Request for DescribeConfigsRequest {
    const API: Api = Api::new(32, "kafka/DescribeConfigs", 0..=4, 4);
    type Response = DescribeConfigsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        DescribeConfigsResponse {
            results: map(self.resources, |it| DescribedResource {
                error_code: error.code,
                error_message: error.message.clone(),
                resource_type: it.resource_type,
                name: it.name,
                configs: Vec::new(),
            }),
            ..Default::default()
        }
    }
}

requests! {
    AlterConfigsRequest { resources: Vec<ConfigValues>, validate_only: bool }
    ConfigValues { resource_type: i8, name: String, configs: Vec<ConfigValue> }
}

responses! {
    AlterConfigsResponse { throttle_time_ms: i32, results: Vec<AlteredResource> }
    AlteredResource { error_code: Code, error_message: Option<String>, resource_type: i8, name: String }
}

impl Request for AlterConfigsRequest {
    const API: Api = Api::new(33, "kafka/AlterConfigs", 0..=2, 2);
    type Response = AlterConfigsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        AlterConfigsResponse {
            results: map(self.resources, |it| AlteredResource {
                error_code: error.code,
                error_message: error.message.clone(),
                resource_type: it.resource_type,
                name: it.name,
            }),
            ..Default::default()
        }
    }
}

requests! {
    IncrementalAlterConfigsRequest { resources: Vec<ConfigEdits>, validate_only: bool }
    ConfigEdits { resource_type: i8, name: String, configs: Vec<ConfigEdit> }
    ConfigEdit { name: String, operation: i8, value: Option<String> }
}

impl Request for IncrementalAlterConfigsRequest {
    const API: Api = Api::new(44, "kafka/IncrementalAlterConfigs", 0..=1, 1);
    type Response = AlterConfigsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        AlterConfigsResponse {
            results: map(self.resources, |it| AlteredResource {
                error_code: error.code,
                error_message: error.message.clone(),
                resource_type: it.resource_type,
                name: it.name,
            }),
            ..Default::default()
        }
    }
}
