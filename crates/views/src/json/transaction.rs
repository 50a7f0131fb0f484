//! The transactions of Kafka's producers as JSON.

use serde_json::{Value, json};
use ticketrail_client::proto::{ProducerTransaction, ProducerTransactionState};

use super::{text, time};

/// A transaction as JSON. Its `user` is null if that user was deleted.
pub fn json(transaction: &ProducerTransaction) -> Value {
    let streams = transaction.streams.iter().map(|stream| &stream.name);
    let partitions = transaction.streams.iter().map(|stream| {
        json!({
            "stream": stream.name,
            "added": stream.partitions,
            "written": stream.written_partitions,
        })
    });
    let groups = transaction.groups.iter();
    let groups = groups.map(|group| json!({ "stream": group.stream, "group": group.name }));
    json!({
        "transactional_id": transaction.transactional_id,
        "user": text(&transaction.user),
        "producer_id": transaction.producer_id,
        "epoch": transaction.epoch,
        "state": state(transaction),
        "began_index": transaction.began_index,
        "began_at": time(transaction.began_at.as_ref()),
        "times_out_at": time(transaction.times_out_at.as_ref()),
        "streams": streams.collect::<Vec<_>>(),
        "unlisted_streams": transaction.unlisted_streams,
        "partitions": partitions.collect::<Vec<_>>(),
        "groups": groups.collect::<Vec<_>>(),
    })
}

/// The word for a transaction's state.
pub fn state(transaction: &ProducerTransaction) -> &'static str {
    match transaction.state() {
        ProducerTransactionState::Unspecified => "unknown",
        ProducerTransactionState::Open => "open",
        ProducerTransactionState::Aborting => "aborting",
    }
}
