//! Shows a user its transactional ids, and the producers of partitions.

use std::collections::BTreeMap;

use ticketrail_core::limits::ROWS_PER_HOLD;
use ticketrail_core::{ProducerEpoch, QueueId, Right, SequenceRow, State, TransactionalRow};
use ticketrail_proto::error::Problem;
use tokio::task::{coop, yield_now};
use tokio::time::Instant;

use super::PartitionRef;
use crate::access::Resource;
use crate::broker::AuthorizedBroker;
use crate::input::limits::DESCRIBED_PRODUCERS_MAX;

/// The caller's transactional ids in a namespace, with all changes that were confirmed before [`AuthorizedBroker::own_transactions`].
pub struct OwnTransactions<'a> {
    broker: &'a AuthorizedBroker,
    namespace: &'a str,
}

/// The names of streams, each with some of its partitions.
type PartitionsByStream = Vec<(String, Vec<u32>)>;

/// What a transactional id is doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionalPhase {
    /// Its producer has begun no transaction.
    Unused,
    /// A transaction is open.
    Open,
    /// The records of an aborted transaction are being removed.
    Aborting,
    /// Its last transaction was committed.
    Committed,
    /// Its last transaction was aborted.
    Aborted,
}

/// A transactional id.
#[derive(Clone, Copy, Debug)]
pub struct TransactionalOutline {
    /// Its producer.
    pub producer: ProducerEpoch,
    /// What it is doing.
    pub phase: TransactionalPhase,
    /// How long a transaction may stay open.
    pub timeout_ms: u64,
    /// When its unfinished transaction began, in ms since 1970.
    pub began_at_ms: Option<u64>,
}

/// An idempotent or transactional producer in one partition.
#[derive(Clone, Copy, Debug)]
pub struct PartitionProducer {
    /// Its id, and its newest epoch there.
    pub producer: ProducerEpoch,
    /// The sequence of its last record.
    pub last_sequence: Option<u32>,
    /// Roughly when it last stored a batch, in ms since 1970.
    pub used_at_ms: u64,
    /// The offset of the first record of its unfinished transaction.
    pub transaction_start: Option<u64>,
}

/// The producers of one partition, by id.
type Producers = BTreeMap<u64, PartitionProducer>;

impl AuthorizedBroker {
    /// Waits until this node has caught up.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn own_transactions<'a>(
        &'a self,
        namespace: &'a str,
        deadline: Instant,
    ) -> Result<OwnTransactions<'a>, Problem> {
        self.log().read_barrier(deadline).await?;
        Ok(OwnTransactions {
            broker: self,
            namespace,
        })
    }
}

impl OwnTransactions<'_> {
    /// This node's time, in ms since 1970.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        self.broker.log().wall_now().0
    }

    /// Passes each id to `visit`, by name. The state is locked meanwhile.
    pub async fn each(&self, mut visit: impl FnMut(&str, TransactionalOutline) + Send) {
        let (user, mut after) = (self.broker.caller().user(), Some(String::new()));
        while let Some(from) = after {
            after = self.broker.replica().with_state(|state| {
                let rows = state.transactionals(self.namespace, user, &from);
                for (place, (id, row)) in rows.enumerate() {
                    visit(&id.name, outline(row));
                    if place == ROWS_PER_HOLD {
                        return Some(id.name.clone());
                    }
                }
                None
            });
            yield_now().await;
        }
    }

    /// An id, and the partitions of its unfinished transaction in the streams that the caller may watch.
    #[must_use]
    pub fn describe(&self, name: &str) -> Option<(TransactionalOutline, PartitionsByStream)> {
        let id = self.broker.own_transactional_id(self.namespace, name);
        let (found, mut streams) = self.broker.replica().with_state(|state| {
            let row = state.transactional(&id)?;
            Some((outline(row), partitions_by_stream(state, row)))
        })?;
        let caller = self.broker.caller();
        streams.retain(|(name, _)| caller.may(Right::Watch, Resource::name(self.namespace, name)));
        Some((found, streams))
    }

    /// The producers of each partition, of all users: those with an unfinished transaction there, and as many others as one answer may have.
    /// A partition has an error if it is missing, or if the caller lacks `peek` on its stream.
    pub async fn producers(
        &self,
        partitions: &[PartitionRef<'_>],
    ) -> Vec<Result<Vec<PartitionProducer>, Problem>> {
        let (caller, replica) = (self.broker.caller(), self.broker.replica());
        let each_max = (DESCRIBED_PRODUCERS_MAX / partitions.len().max(1)).min(ROWS_PER_HOLD);
        let (mut keys, mut found) = (Vec::new(), BTreeMap::new());
        for &at in partitions {
            coop::consume_budget().await;
            let look = |state: &State| {
                let (stream, _) = at.find(state).map_err(|missing| Problem::from(&missing))?;
                let rows = state.partition_producers(stream, at.partition);
                let rows = rows.take(each_max).map(|(id, row)| (id, producer(id, row)));
                found.insert((stream, at.partition), rows.collect::<Producers>());
                Ok::<_, Problem>((stream, at.partition))
            };
            let may = caller.check(Right::Peek, Resource::name(at.namespace, at.stream));
            keys.push(may.and_then(|()| replica.with_state(look)));
        }
        replica.with_state(|state| add_unfinished(state, &mut found));
        let mut listed = |key: (QueueId, u32)| found.remove(&key).unwrap_or_default().into_values();
        keys.into_iter()
            .map(|key| key.map(|key| listed(key).collect()))
            .collect()
    }
}

fn outline(row: &TransactionalRow) -> TransactionalOutline {
    let transaction = row.transaction.as_deref();
    TransactionalOutline {
        producer: row.producer,
        phase: match (transaction, row.has_committed) {
            (Some(it), _) if it.is_aborting => TransactionalPhase::Aborting,
            (Some(_), _) => TransactionalPhase::Open,
            (None, Some(true)) => TransactionalPhase::Committed,
            (None, Some(false)) => TransactionalPhase::Aborted,
            (None, None) => TransactionalPhase::Unused,
        },
        timeout_ms: row.timeout_ms,
        began_at_ms: transaction.map(|it| it.began_at.0),
    }
}

fn partitions_by_stream(state: &State, row: &TransactionalRow) -> PartitionsByStream {
    let mut by_id = BTreeMap::<QueueId, Vec<u32>>::new();
    for &(stream, partition) in row.transaction.iter().flat_map(|it| it.partitions.keys()) {
        by_id.entry(stream).or_default().push(partition);
    }
    let named = |(id, partitions)| Some((state.queue_by_id(id)?.name.to_owned(), partitions));
    by_id.into_iter().filter_map(named).collect()
}

fn producer(id: u64, row: &SequenceRow) -> PartitionProducer {
    let last = row.batches.last().filter(|it| it.count > 0);
    PartitionProducer {
        producer: ProducerEpoch {
            id,
            epoch: row.epoch,
        },
        last_sequence: last.map(|it| it.first_sequence.wrapping_add(it.count - 1) % (1 << 31)),
        used_at_ms: row.used_at.0,
        transaction_start: None,
    }
}

/// Flink finds the transactions that it must abort by these producers, so none may be left out.
fn add_unfinished(state: &State, found: &mut BTreeMap<(QueueId, u32), Producers>) {
    for (_, row) in state.unfinished_transactions() {
        let Some(transaction) = &row.transaction else {
            continue;
        };
        for (at, written) in &transaction.partitions {
            if let (Some(producers), Some(written)) = (found.get_mut(at), written) {
                let unlisted = PartitionProducer {
                    producer: row.producer,
                    last_sequence: None,
                    used_at_ms: transaction.began_at.0,
                    transaction_start: None,
                };
                let listed = producers.entry(row.producer.id).or_insert(unlisted);
                listed.transaction_start = Some(written.first);
            }
        }
    }
}
