//! Any row by which a retry is recognised: requests, transactions and deduplication ids.

use proptest::collection::vec;
use proptest::prelude::*;
use ticketrail_core::row::*;
use ticketrail_core::*;

use super::deduplication_hash;

pub(super) fn row() -> BoxedStrategy<Row> {
    let transaction = (request(), any::<u64>().prop_map(LeaseTime))
        .prop_map(|(request, until)| TransactionRow { request, until });
    let id = || {
        (
            deduplication_hash(),
            any::<u64>().prop_map(MessageId),
            any::<u64>(),
        )
    };
    let in_window = id().prop_map(|(hash, message_id, until)| WindowId {
        hash,
        message_id,
        until: LeaseTime(until),
    });
    let until_done = id().prop_map(|(hash, message_id, offset)| UntilDoneId {
        hash,
        message_id,
        offset: Offset(offset),
    });
    prop_oneof![
        vec(request(), 0..5).prop_map(Row::Requests),
        vec(transaction, 0..5).prop_map(Row::Transactions),
        vec(in_window, 0..5).prop_map(Row::WindowIds),
        vec(until_done, 0..5).prop_map(Row::UntilDoneIds),
    ]
    .boxed()
}

fn copies() -> impl Strategy<Value = Copies> {
    let duplicate_of = prop_oneof![3 => Just(0), 1 => any::<u64>()].prop_map(MessageId);
    (any::<(u32, u32)>(), duplicate_of).prop_map(|((messages, queues), duplicate_of)| Copies {
        messages,
        queues,
        duplicate_of,
    })
}

fn request() -> BoxedStrategy<RequestRow> {
    let parts = (
        any::<(u128, u64, u64, u64)>(),
        copies(),
        vec(copies(), 0..3),
    );
    let request = parts.prop_map(
        |((id, digest, stored_at, message_id), first, more)| RequestRow {
            id,
            digest,
            stored_at: WallTime(stored_at),
            first_message_id: MessageId(message_id),
            first,
            more,
        },
    );
    request.boxed()
}
