//! What clients send and get on the message path.

use bytes::Bytes;
use prost_types::{Duration, Timestamp};
use ticketrail_proto::v1::*;

use super::golden;
use crate::samples;

fn position() -> Option<CommitPosition> {
    Some(CommitPosition {
        index: 5_000,
        place: 3,
    })
}

fn seconds(seconds: i64) -> Option<Duration> {
    Some(Duration { seconds, nanos: 0 })
}

fn items() -> Vec<PublishItem> {
    vec![PublishItem {
        exchange: "events".to_owned(),
        routing_key: "orders".to_owned(),
        mandatory: true,
        message: Some(samples::message()),
    }]
}

fn result() -> PublishResult {
    PublishResult {
        message_id: 77,
        queues: 1,
        duplicate: true,
    }
}

fn refusal() -> Refusal {
    Refusal {
        code: 8,
        reason: "QUEUE_FULL".to_owned(),
        message: "queue `orders` is full".to_owned(),
        metadata: [("queue".to_owned(), "orders".to_owned())].into(),
        field: "message.body".to_owned(),
        retry_after: seconds(1),
    }
}

fn delivery() -> Delivery {
    Delivery {
        delivery_id: 12,
        receipt: Bytes::from_static(b"receipt"),
        message_id: 77,
        offset: 9,
        delivery_count: 2,
        corrected_from: None,
        keeps_result: false,
        progress: None,
        cancel_requested: false,
        failures: None,
        lease_remaining: seconds(30),
        published_at: Some(Timestamp {
            seconds: 1_800_000_000,
            nanos: 0,
        }),
        position: position(),
        exchange: "events".to_owned(),
        routing_key: "orders".to_owned(),
        message: Some(samples::message()),
        deaths: vec![DeathRecord {
            queue: "orders".to_owned(),
            reason: DeathReason::MaxDeliveries.into(),
            count: 2,
            first_time: Some(Timestamp {
                seconds: 1_800_000_000,
                nanos: 0,
            }),
            last_time: Some(Timestamp {
                seconds: 1_800_000_001,
                nanos: 0,
            }),
            original_exchange: "events".to_owned(),
            original_routing_key: "orders".to_owned(),
            group: String::new(),
            is_last: false,
            arrived_by: None,
        }],
        redelivered_to_session: true,
        delivered_before: false,
        arrived_by: None,
    }
}

fn item() -> SettleItem {
    SettleItem {
        receipt: Bytes::from_static(b"receipt"),
        kind: SettleKind::Extend.into(),
        delay: seconds(5),
        lease_duration: seconds(60),
        failure_reason: String::new(),
    }
}

#[test]
fn publishing() {
    let producer = ProducerSequence {
        producer_id: Bytes::from_static(&[7; 16]),
        epoch: 3,
        first_sequence: 900,
    };
    golden(
        "v1/publish_request",
        &PublishRequest {
            namespace: "default".to_owned(),
            items: items(),
            producer: Some(producer),
            request_id: "request".to_owned(),
        },
    );
    golden(
        "v1/publish_response",
        &PublishResponse {
            results: vec![result()],
            position: position(),
        },
    );
    let batch = PublishBatch {
        first_sequence: 900,
        items: items(),
    };
    golden(
        "v1/publish_stream_batch",
        &PublishStreamRequest {
            frame: Some(publish_stream_request::Frame::Batch(batch)),
        },
    );
    let exception = |sequence, kind| PublishException {
        sequence,
        kind: Some(kind),
    };
    let confirm = PublishConfirm {
        through_sequence: 1_000,
        ranges: vec![ConfirmedRange {
            first_sequence: 900,
            count: 98,
            first_message_id: 77,
            queues: 1,
            position: position(),
        }],
        exceptions: vec![
            exception(998, publish_exception::Kind::Refusal(refusal())),
            exception(999, publish_exception::Kind::Result(result())),
        ],
    };
    golden(
        "v1/publish_stream_confirm",
        &PublishStreamResponse {
            frame: Some(publish_stream_response::Frame::Confirm(confirm)),
        },
    );
}

#[test]
fn consuming() {
    golden(
        "v1/receive_response",
        &ReceiveResponse {
            deliveries: vec![delivery()],
            receive_attempt_id: "attempt".to_owned(),
            position: position(),
        },
    );
    let deliveries = ConsumeDeliveries {
        deliveries: vec![delivery()],
    };
    golden(
        "v1/consume_deliveries",
        &ConsumeResponse {
            frame: Some(consume_response::Frame::Deliveries(deliveries)),
        },
    );
    let range = SettleRange {
        first_delivery_id: 1,
        last_delivery_id: 12,
        kind: SettleKind::Nack.into(),
        delay: seconds(5),
        lease_duration: seconds(60),
        failure_reason: String::new(),
    };
    let settlement = ConsumeSettlement {
        ranges: vec![range],
        items: Vec::new(),
    };
    golden(
        "v1/consume_settlement",
        &ConsumeRequest {
            frame: Some(consume_request::Frame::Settlement(settlement)),
        },
    );
    let exception = SettleException {
        settlement: 4,
        first_delivery_id: 2,
        last_delivery_id: 3,
        outcome: SettleOutcome::LeaseLost.into(),
        receipt: Bytes::new(),
        refusal: None,
    };
    let settled = ConsumeSettled {
        through_settlement: 5,
        exceptions: vec![exception],
        fates: Vec::new(),
        position: position(),
    };
    golden(
        "v1/consume_settled",
        &ConsumeResponse {
            frame: Some(consume_response::Frame::Settled(settled)),
        },
    );
    let item = item();
    golden(
        "v1/settle_request",
        &SettleRequest {
            namespace: "default".to_owned(),
            queue: "orders".to_owned(),
            items: vec![item],
        },
    );
}

#[test]
fn settling_with_outputs_on_a_stream() {
    let output = ConsumeOutput {
        settlement: Some(SettleRange {
            first_delivery_id: 3,
            kind: SettleKind::Ack.into(),
            ..Default::default()
        }),
        result: Bytes::from_static(b"42"),
        content_type: "text/plain".to_owned(),
        traceback: "line 7".to_owned(),
    };
    let outputs = vec![output];
    golden(
        "v1/consume_outputs",
        &ConsumeRequest {
            frame: Some(consume_request::Frame::Outputs(ConsumeOutputs { outputs })),
        },
    );
}

#[test]
fn settling_by_receipts_on_a_stream() {
    let settlement = ConsumeSettlement {
        ranges: Vec::new(),
        items: vec![item()],
    };
    golden(
        "v1/consume_settlement_by_receipt",
        &ConsumeRequest {
            frame: Some(consume_request::Frame::Settlement(settlement)),
        },
    );
    let exception = SettleException {
        settlement: 4,
        first_delivery_id: 0,
        last_delivery_id: 0,
        outcome: SettleOutcome::Invalid.into(),
        receipt: Bytes::from_static(b"receipt"),
        refusal: Some(refusal()),
    };
    let settled = ConsumeSettled {
        through_settlement: 5,
        exceptions: vec![exception],
        fates: Vec::new(),
        position: position(),
    };
    golden(
        "v1/consume_settled_with_a_refusal",
        &ConsumeResponse {
            frame: Some(consume_response::Frame::Settled(settled)),
        },
    );
}
