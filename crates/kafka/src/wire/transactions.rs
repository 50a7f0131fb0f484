//! The calls of transactional producers, and those that look at their transactions.

use super::{Api, PartitionResult, Request, Topic, map, map_partitions};
use crate::error::{Code, Error};

requests! {
    AddPartitionsToTxnRequest { transactional_id: String, producer_id: i64, producer_epoch: i16, topics: Vec<Topic<i32>> }
}

responses! {
    /// The answer to AddPartitionsToTxn and to TxnOffsetCommit.
    TxnPartitionsResponse { throttle_time_ms: i32, topics: Vec<Topic<PartitionResult>> }
}

impl Request for AddPartitionsToTxnRequest {
    // Later versions are for brokers.
    const API: Api = Api::new(24, "kafka/AddPartitionsToTxn", 0..=3, 3);
    type Response = TxnPartitionsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        let error_code = error.code;
        TxnPartitionsResponse {
            topics: map_partitions(self.topics, |_, index| PartitionResult {
                index,
                error_code,
            }),
            ..Default::default()
        }
    }
}

requests! {
    AddOffsetsToTxnRequest { transactional_id: String, producer_id: i64, producer_epoch: i16, group_id: String }
}

responses! {
    /// The answer to AddOffsetsToTxn and to EndTxn.
    TxnResponse { throttle_time_ms: i32, error_code: Code }
}

impl Request for AddOffsetsToTxnRequest {
    const API: Api = Api::new(25, "kafka/AddOffsetsToTxn", 0..=3, 3);
    type Response = TxnResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        TxnResponse {
            error_code: error.code,
            ..Default::default()
        }
    }
}

requests! {
    EndTxnRequest { transactional_id: String, producer_id: i64, producer_epoch: i16, committed: bool }
}

impl Request for EndTxnRequest {
    const API: Api = Api::new(26, "kafka/EndTxn", 0..=3, 3);
    type Response = TxnResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        TxnResponse {
            error_code: error.code,
            ..Default::default()
        }
    }
}

requests! {
    TxnOffsetCommitRequest {
        transactional_id: String,
        group_id: String,
        producer_id: i64,
        producer_epoch: i16,
        generation_id: i32 [3..] = -1,
        member_id: String [3..],
        group_instance_id: Option<String> [3..],
        topics: Vec<Topic<TxnCommitPartition>>,
    }
    TxnCommitPartition { index: i32, offset: i64, leader_epoch: i32 [2..] = -1, metadata: Option<String> }
}

impl Request for TxnOffsetCommitRequest {
    const API: Api = Api::new(28, "kafka/TxnOffsetCommit", 0..=3, 3);
    type Response = TxnPartitionsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        let refuse = |_: &str, it: TxnCommitPartition| PartitionResult {
            index: it.index,
            error_code: error.code,
        };
        TxnPartitionsResponse {
            topics: map_partitions(self.topics, refuse),
            ..Default::default()
        }
    }
}

requests! {
    DescribeProducersRequest { topics: Vec<Topic<i32>> }
}

responses! {
    DescribeProducersResponse { throttle_time_ms: i32, topics: Vec<Topic<PartitionProducers>> }
    PartitionProducers { index: i32, error_code: Code, error_message: Option<String>, active_producers: Vec<ActiveProducer> }
    ActiveProducer {
        producer_id: i64,
        producer_epoch: i32,
        last_sequence: i32,
        last_timestamp: i64,
        coordinator_epoch: i32,
        current_txn_start_offset: i64,
    }
}

impl Request for DescribeProducersRequest {
    const API: Api = Api::new(61, "kafka/DescribeProducers", 0..=0, 0);
    type Response = DescribeProducersResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        let refuse = |_: &str, index| PartitionProducers {
            index,
            error_code: error.code,
            ..Default::default()
        };
        DescribeProducersResponse {
            topics: map_partitions(self.topics, refuse),
            ..Default::default()
        }
    }
}

requests! {
    DescribeTransactionsRequest { transactional_ids: Vec<String> }
}

responses! {
    DescribeTransactionsResponse { throttle_time_ms: i32, transactions: Vec<DescribedTransaction> }
    DescribedTransaction {
        error_code: Code,
        transactional_id: String,
        state: &'static str,
        timeout_ms: i32,
        start_time_ms: i64 = -1,
        producer_id: i64 = -1,
        producer_epoch: i16 = -1,
        topics: Vec<Topic<i32>>,
    }
}

impl Request for DescribeTransactionsRequest {
    const API: Api = Api::new(65, "kafka/DescribeTransactions", 0..=0, 0);
    type Response = DescribeTransactionsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        let refuse = |transactional_id| DescribedTransaction {
            error_code: error.code,
            transactional_id,
            ..Default::default()
        };
        DescribeTransactionsResponse {
            transactions: map(self.transactional_ids, refuse),
            ..Default::default()
        }
    }
}

requests! {
    ListTransactionsRequest { state_filters: Vec<String>, producer_id_filters: Vec<i64>, duration_filter_ms: i64 [1..] = -1 }
}

responses! {
    ListTransactionsResponse {
        throttle_time_ms: i32,
        error_code: Code,
        unknown_state_filters: Vec<String>,
        transactions: Vec<ListedTransaction>,
    }
    ListedTransaction { transactional_id: String, producer_id: i64, state: &'static str }
}

impl Request for ListTransactionsRequest {
    const API: Api = Api::new(66, "kafka/ListTransactions", 0..=1, 0);
    type Response = ListTransactionsResponse;

    fn refuse(self, error: &Error) -> Self::Response {
        ListTransactionsResponse {
            error_code: error.code,
            ..Default::default()
        }
    }
}
