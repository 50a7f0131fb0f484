//! ListTransactions, DescribeTransactions and DescribeProducers. A user sees only its own transactional ids.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_broker::{
    OwnTransactions, PartitionProducer, Problem, TransactionalOutline, TransactionalPhase,
};
use tokio::task::coop::consume_budget;

use crate::call::Call;
use crate::error::{Code, Subject};
use crate::limits::{DESCRIBED_PARTITION_BYTES, ITEM_BYTES, STRING_COPIES};
use crate::wire::*;

/// The states that a filter may name. The last three never occur here.
const STATES: [&str; 8] = [
    "Empty",
    "Ongoing",
    "PrepareAbort",
    "CompleteCommit",
    "CompleteAbort",
    "PrepareCommit",
    "PrepareEpochFence",
    "Dead",
];

/// Tools ask every broker and join the answers, so each lists only its share.
pub(crate) async fn list(
    call: &Call,
    request: ListTransactionsRequest,
) -> Result<ListTransactionsResponse, Problem> {
    let (brokers, ids) = (call.brokers().await?, own(call).await?);
    let states: BTreeSet<String> = request.state_filters.into_iter().collect();
    let producers: BTreeSet<i64> = request.producer_id_filters.into_iter().collect();
    let duration_ms = u64::try_from(request.duration_filter_ms).ok();
    let began_before_ms = duration_ms.map(|it| ids.now_ms().saturating_sub(it));
    let is_wanted = |name: &str, it: TransactionalOutline| {
        brokers.is_own_share(name)
            && (states.is_empty() || states.contains(state_name(it.phase)))
            && (producers.is_empty() || producers.contains(&it.producer.id.cast_signed()))
            && began_before_ms.is_none_or(|limit| it.began_at_ms.is_some_and(|at| at < limit))
    };
    let mut bytes = 0;
    ids.each(|name, it| {
        if is_wanted(name, it) {
            bytes += size_of::<ListedTransaction>() + STRING_COPIES * name.len();
        }
    })
    .await;
    call.reserve_answer(bytes).await?;
    let mut transactions = Vec::new();
    ids.each(|name, it| {
        transactions.extend(is_wanted(name, it).then(|| ListedTransaction {
            transactional_id: name.to_owned(),
            producer_id: it.producer.id.cast_signed(),
            state: state_name(it.phase),
        }));
    })
    .await;
    let unknown = states.iter().filter(|it| !STATES.contains(&it.as_str()));
    Ok(ListTransactionsResponse {
        unknown_state_filters: unknown.cloned().collect(),
        transactions,
        ..Default::default()
    })
}

pub(crate) async fn describe(
    call: &Call,
    request: DescribeTransactionsRequest,
) -> Result<DescribeTransactionsResponse, Problem> {
    let ids = own(call).await?;
    // A name that is repeated is answered once, or a small request could ask for a huge answer.
    let names: BTreeSet<String> = request.transactional_ids.into_iter().collect();
    let mut bytes = 0;
    for name in &names {
        consume_budget().await;
        for (_, partitions) in ids.describe(name).map(|it| it.1).unwrap_or_default() {
            bytes += ITEM_BYTES + DESCRIBED_PARTITION_BYTES * partitions.len();
        }
    }
    call.reserve_answer(bytes).await?;
    let mut response = DescribeTransactionsResponse::default();
    for name in names {
        consume_budget().await;
        response.transactions.push(described(&ids, name));
    }
    Ok(response)
}

pub(crate) async fn describe_producers(
    call: &Call,
    request: DescribeProducersRequest,
) -> Result<DescribeProducersResponse, Problem> {
    let mut asked = BTreeMap::<String, BTreeSet<i32>>::new();
    for Topic { name, partitions } in request.topics {
        asked.entry(name).or_default().extend(partitions);
    }
    let mut partitions = Vec::new();
    for (name, indexes) in &asked {
        partitions.extend(indexes.iter().map(|index| call.partition(name, *index)));
    }
    let found = own(call).await?.producers(&partitions).await;
    let count: usize = found.iter().flatten().map(Vec::len).sum();
    // Each is in the answer, and in its frame.
    call.reserve_answer(2 * count * size_of::<ActiveProducer>())
        .await?;
    let (mut found, mut response) = (found.into_iter(), DescribeProducersResponse::default());
    for (name, indexes) in asked {
        let partitions = indexes.into_iter().zip(&mut found).map(producers_of);
        response.topics.push(Topic {
            name,
            partitions: partitions.collect(),
        });
    }
    Ok(response)
}

async fn own(call: &Call) -> Result<OwnTransactions<'_>, Problem> {
    call.broker
        .own_transactions(call.namespace(), call.deadline)
        .await
}

fn described(ids: &OwnTransactions<'_>, transactional_id: String) -> DescribedTransaction {
    let Some((found, streams)) = ids.describe(&transactional_id) else {
        return DescribedTransaction {
            error_code: Code::TransactionalIdNotFound,
            transactional_id,
            ..Default::default()
        };
    };
    let topic = |(name, partitions): (String, Vec<u32>)| Topic {
        name,
        partitions: partitions.into_iter().map(u32::cast_signed).collect(),
    };
    DescribedTransaction {
        error_code: Code::None,
        transactional_id,
        state: state_name(found.phase),
        timeout_ms: found.timeout_ms as i32,
        start_time_ms: found.began_at_ms.map_or(-1, u64::cast_signed),
        producer_id: found.producer.id.cast_signed(),
        producer_epoch: found.producer.epoch as i16,
        topics: streams.into_iter().map(topic).collect(),
    }
}

fn producers_of(
    (index, found): (i32, Result<Vec<PartitionProducer>, Problem>),
) -> PartitionProducers {
    let active = |it: PartitionProducer| ActiveProducer {
        producer_id: it.producer.id.cast_signed(),
        producer_epoch: it.producer.epoch.cast_signed(),
        last_sequence: it.last_sequence.map_or(-1, u32::cast_signed),
        last_timestamp: it.used_at_ms.cast_signed(),
        coordinator_epoch: -1,
        current_txn_start_offset: it.transaction_start.map_or(-1, u64::cast_signed),
    };
    match found {
        Ok(producers) => PartitionProducers {
            index,
            active_producers: producers.into_iter().map(active).collect(),
            ..Default::default()
        },
        Err(problem) => PartitionProducers {
            index,
            error_code: Code::of(&problem, Subject::Reading),
            ..Default::default()
        },
    }
}

fn state_name(phase: TransactionalPhase) -> &'static str {
    match phase {
        TransactionalPhase::Unused => "Empty",
        TransactionalPhase::Open => "Ongoing",
        TransactionalPhase::Aborting => "PrepareAbort",
        TransactionalPhase::Committed => "CompleteCommit",
        TransactionalPhase::Aborted => "CompleteAbort",
    }
}
