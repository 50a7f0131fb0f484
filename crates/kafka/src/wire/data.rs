//! The calls that write, read and delete records.

use bytes::Bytes;

use super::{Api, NoItems, Request, Topic, map_partitions};
use crate::error::{Code, Error};

requests! {
    ProduceRequest {
        transactional_id: Option<String> [3..],
        acks: i16,
        timeout_ms: i32,
        topics: Vec<Topic<ProducePartition>>,
    }
    ProducePartition { index: i32, records: Bytes }
}

responses! {
    ProduceResponse { topics: Vec<Topic<ProducedPartition>>, throttle_time_ms: i32 [1..] }
    ProducedPartition {
        index: i32,
        error_code: Code,
        base_offset: i64 = -1,
        log_append_time_ms: i64 [2..] = -1,
        log_start_offset: i64 [5..] = -1,
        record_errors: Vec<RecordError> [8..],
        error_message: Option<String> [8..],
    }
    RecordError { batch_index: i32, message: Option<String> }
}

impl Request for ProduceRequest {
    // Versions 0 to 2 are refused. If they were not listed, librdkafka 2.0 would silently stop compressing.
    const API: Api = Api::new(0, "kafka/Produce", 0..=9, 9);
    type Response = ProduceResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        let refuse = |_: &str, it: ProducePartition| ProducedPartition {
            index: it.index,
            error_code: error.code,
            error_message: error.message.clone(),
            ..Default::default()
        };
        ProduceResponse {
            topics: map_partitions(self.topics, refuse),
            ..Default::default()
        }
    }

    fn takes_refusal(&self, _: &Error, _: i16) -> bool {
        self.acks != 0
    }
}

requests! {
    InitProducerIdRequest {
        transactional_id: Option<String>,
        transaction_timeout_ms: i32,
        producer_id: i64 [3..] = -1,
        producer_epoch: i16 [3..] = -1,
    }
}

responses! {
    InitProducerIdResponse { throttle_time_ms: i32, error_code: Code, producer_id: i64 = -1, producer_epoch: i16 = -1 }
}

impl Request for InitProducerIdRequest {
    const API: Api = Api::new(22, "kafka/InitProducerId", 0..=4, 2);
    type Response = InitProducerIdResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        InitProducerIdResponse {
            error_code: error.code,
            ..Default::default()
        }
    }
}

requests! {
    FetchRequest {
        replica_id: i32,
        max_wait_ms: i32,
        min_bytes: i32,
        max_bytes: i32,
        isolation_level: i8,
        session_id: i32 [7..],
        session_epoch: i32 [7..] = -1,
        topics: Vec<Topic<FetchPartition>>,
        forgotten_topics: Vec<Topic<i32>> [7..],
        rack_id: String [11..],
    }
    FetchPartition {
        index: i32,
        current_leader_epoch: i32 [9..] = -1,
        fetch_offset: i64,
        last_fetched_epoch: i32 [12..] = -1,
        log_start_offset: i64 [5..] = -1,
        max_bytes: i32,
    }
}

responses! {
    FetchResponse {
        throttle_time_ms: i32,
        error_code: Code [7..],
        session_id: i32 [7..],
        topics: Vec<Topic<FetchedPartition>>,
    }
    FetchedPartition {
        index: i32,
        error_code: Code,
        high_watermark: i64 = -1,
        last_stable_offset: i64 = -1,
        log_start_offset: i64 [5..] = -1,
        aborted_transactions: NoItems,
        preferred_read_replica: i32 [11..] = -1,
        records: Bytes,
    }
}

impl Request for FetchRequest {
    const API: Api = Api::new(1, "kafka/Fetch", 4..=12, 12);
    type Response = FetchResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        let refuse = |_: &str, it: FetchPartition| FetchedPartition {
            index: it.index,
            error_code: error.code,
            ..Default::default()
        };
        FetchResponse {
            topics: map_partitions(self.topics, refuse),
            ..Default::default()
        }
    }
}

requests! {
    ListOffsetsRequest { replica_id: i32, isolation_level: i8 [2..], topics: Vec<Topic<ListOffsetsPartition>> }
    ListOffsetsPartition { index: i32, current_leader_epoch: i32 [4..] = -1, timestamp: i64 }
}

responses! {
    ListOffsetsResponse { throttle_time_ms: i32 [2..], topics: Vec<Topic<ListedOffset>> }
    ListedOffset { index: i32, error_code: Code, timestamp: i64 = -1, offset: i64 = -1, leader_epoch: i32 [4..] = -1 }
}

impl Request for ListOffsetsRequest {
    const API: Api = Api::new(2, "kafka/ListOffsets", 1..=7, 6);
    type Response = ListOffsetsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        let refuse = |_: &str, it: ListOffsetsPartition| ListedOffset {
            index: it.index,
            error_code: error.code,
            ..Default::default()
        };
        ListOffsetsResponse {
            topics: map_partitions(self.topics, refuse),
            ..Default::default()
        }
    }
}

requests! {
    OffsetForLeaderEpochRequest { replica_id: i32 [3..], topics: Vec<Topic<EpochPartition>> }
    EpochPartition { index: i32, current_leader_epoch: i32 [2..] = -1, leader_epoch: i32 }
}

responses! {
    OffsetForLeaderEpochResponse { throttle_time_ms: i32 [2..], topics: Vec<Topic<EpochEnd>> }
    EpochEnd { error_code: Code, index: i32, leader_epoch: i32 [1..] = -1, end_offset: i64 = -1 }
}

impl Request for OffsetForLeaderEpochRequest {
    const API: Api = Api::new(23, "kafka/OffsetForLeaderEpoch", 0..=4, 4);
    type Response = OffsetForLeaderEpochResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        let refuse = |_: &str, it: EpochPartition| EpochEnd {
            index: it.index,
            error_code: error.code,
            ..Default::default()
        };
        OffsetForLeaderEpochResponse {
            topics: map_partitions(self.topics, refuse),
            ..Default::default()
        }
    }
}

requests! {
    DeleteRecordsRequest { topics: Vec<Topic<DeleteRecordsPartition>>, timeout_ms: i32 }
    DeleteRecordsPartition { index: i32, offset: i64 }
}

responses! {
    DeleteRecordsResponse { throttle_time_ms: i32, topics: Vec<Topic<DeletedRecords>> }
    DeletedRecords { index: i32, low_watermark: i64 = -1, error_code: Code }
}

impl Request for DeleteRecordsRequest {
    const API: Api = Api::new(21, "kafka/DeleteRecords", 0..=2, 2);
    type Response = DeleteRecordsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        let refuse = |_: &str, it: DeleteRecordsPartition| DeletedRecords {
            index: it.index,
            error_code: error.code,
            ..Default::default()
        };
        DeleteRecordsResponse {
            topics: map_partitions(self.topics, refuse),
            ..Default::default()
        }
    }
}
