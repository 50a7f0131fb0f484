//! Checks record batches, and stores them as they came, in the order in which they were sent.

use std::collections::VecDeque;

use bytes::Bytes;
use ticketrail_core::command::{BatchSequence, InTransaction, Produce};
use ticketrail_core::limits::{BATCH_RECORDS_MAX, TRANSACTIONAL_ID_BYTES_MAX};
use ticketrail_core::row::LabelsOf;
use ticketrail_core::version::COMPACTION;
use ticketrail_core::{Command, Labels, Outcome, Rejection, Right, State, TransactionalRefusal};
use ticketrail_proto::batch::{Batch, BatchError, Records, UNPACKED_BYTES_MAX};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::PartitionRef;
use crate::access::Resource;
use crate::bodies::with_records;
use crate::broker::AuthorizedBroker;
use crate::broker::reports::{Decision, PendingPublish};
use crate::input::limits::{
    BODY_BYTES_DEFAULT, RECORD_BYTES_MAX, RECORD_HEADERS_MAX, UNPACKED_RATIO_MAX,
};
use crate::log::submit::{stopped, unexpected};
use crate::publishing::pipeline::Pipeline;
use crate::usage::spans::sampled_parents;

/// How many records without a key one refusal names: as many as librdkafka puts in a batch.
const NAMED_RECORDS_MAX: usize = 10_000;
/// The clocks count as stepped back while the cluster's time is more than this ahead of them.
const STEP_BACK_MS: u64 = 1_000;
/// How far ahead the time in a producer's id may then be. [`BatchSequence::began_at`] accepts that.
const ID_AHEAD_MS_MAX: u64 = 10_000;

/// What a stream demands of its batches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BatchRules {
    /// The largest batch, as it is sent.
    pub bytes_max: usize,
    /// Whether the time of arrival replaces the producer's times.
    pub has_log_append_time: bool,
    /// How far a producer's time may be behind this node's clock.
    pub past_ms_max: i64,
    /// How far it may be ahead.
    pub future_ms_max: i64,
}

impl BatchRules {
    /// A time in the batch that is out of bounds.
    fn wrong_time(self, batch: &Summary, now_ms: i64) -> Option<i64> {
        let (oldest, newest) = batch.times_ms.filter(|_| !self.has_log_append_time)?;
        let old = (now_ms.saturating_sub(oldest) > self.past_ms_max).then_some(oldest);
        old.or((newest.saturating_sub(now_ms) > self.future_ms_max).then_some(newest))
    }
}

/// Why a batch is not stored.
#[derive(Debug, thiserror::Error)]
pub enum BatchRefusal {
    /// It is damaged or malformed.
    #[error(transparent)]
    Batch(#[from] BatchError),
    /// It exceeds a limit.
    #[error("{what} is {found}, and may be {max}; {remedy}")]
    TooLarge {
        /// What is limited.
        what: &'static str,
        /// The batch's value.
        found: usize,
        /// The limit.
        max: usize,
        /// What to do.
        remedy: &'static str,
    },
    /// A record has this time, which is too far from the node's.
    #[error(
        "a record's time {0} is beyond the topic's `message.timestamp.before.max.ms` or `message.timestamp.after.max.ms`; check the producer's clock"
    )]
    Time(i64),
    /// It is part of a transaction, but its request names none.
    #[error(
        "the batch is transactional, but its request has no transactional id; send the id with it"
    )]
    LacksTransaction,
    /// Its request names a transaction, of which it is no part.
    #[error(
        "the request has a transactional id, but its batch is not transactional; begin a transaction, or leave the id out"
    )]
    OutsideTransaction,
    /// Its stream is compacted, and the records at these places have no key.
    #[error("{0}")]
    WithoutKey(Problem, Vec<u32>),
    /// The cause is not in the batch.
    #[error(transparent)]
    Problem(#[from] Problem),
}

/// A batch that is on its way to the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SentBatch {
    /// The time that replaces the producer's, if the stream asks for that.
    pub append_time_ms: Option<i64>,
    /// The start of its partition.
    pub partition_start: u64,
}

/// The batches of one connection, all in one namespace. They advance while [`Self::next`] is awaited, and keep their order across a change
/// of leader. After an unknown outcome, drop it: a later batch could otherwise be stored without an earlier one.
#[derive(Default)]
pub struct BatchPublisher {
    pipeline: Option<Pipeline>,
    /// Of each unconfirmed batch, with the number of its records.
    reports: VecDeque<(PendingPublish, u32)>,
}

/// What the state and the limits need to know of a batch's records.
#[derive(Default)]
struct Summary {
    max_time_ms: Option<i64>,
    /// The least and the greatest time of the records that have one.
    times_ms: Option<(i64, i64)>,
    has_keys: bool,
    has_null_key: bool,
    /// Whether any record is no tombstone.
    has_value: bool,
    record_bytes: usize,
    headers: u32,
    /// The `traceparent` of the sampled records, if the node makes spans.
    parents: Vec<(u32, String)>,
}

impl AuthorizedBroker {
    /// An id for an idempotent producer of batches, made of the time, the node and a count. Nothing is stored until its first batch.
    #[must_use]
    pub fn new_producer_id(&self) -> i64 {
        const COUNTS: u64 = 1 << 11;
        const NODES: u64 = (1 << BatchSequence::SERIAL_BITS) / COUNTS;
        let now = self.log().wall_now().0;
        let rest = if now.saturating_sub(self.log().wall_median_ms()) > STEP_BACK_MS {
            // The time stands still until the next entry. If the count wrapped or began anew before that, a new producer's first
            // batch could be confirmed as a duplicate.
            self.broker().random() as u64 % (ID_AHEAD_MS_MAX << BatchSequence::SERIAL_BITS)
        } else {
            self.log().node().0 % NODES * COUNTS + self.broker().count_producer_id() % COUNTS
        };
        let id = (now << BatchSequence::SERIAL_BITS).wrapping_add(rest);
        id.cast_signed() & i64::MAX
    }
}

impl BatchPublisher {
    /// Checks a batch, and sends it after those before it. `rules` reads the stream's labels.
    ///
    /// # Errors
    /// The caller lacks the `publish` right; no such partition; the batch is wrong or too large. Nothing is stored then.
    pub async fn send(
        &mut self,
        broker: &AuthorizedBroker,
        to: PartitionRef<'_>,
        batch: Bytes,
        rules: &(dyn Fn(&Labels) -> BatchRules + Sync),
        deadline: Instant,
    ) -> Result<SentBatch, BatchRefusal> {
        self.send_in(None, broker, to, batch, rules, deadline).await
    }

    /// Like [`Self::send`], as part of the open transaction of one of the caller's transactional ids, if one is named.
    ///
    /// # Errors
    /// Those of [`Self::send`]; the batch is transactional and no id is named, or the reverse; the cluster is being upgraded.
    pub async fn send_in(
        &mut self,
        transaction: Option<InTransaction>,
        broker: &AuthorizedBroker,
        to: PartitionRef<'_>,
        batch: Bytes,
        rules: &(dyn Fn(&Labels) -> BatchRules + Sync),
        deadline: Instant,
    ) -> Result<SentBatch, BatchRefusal> {
        // The header of a refused batch may claim any count.
        let records = Batch::new(batch.clone()).map_or(1, |it| it.count().min(BATCH_RECORDS_MAX));
        let (namespace, records) = (to.namespace, u64::from(records));
        let sent = self
            .submit(transaction, broker, to, batch, rules, deadline)
            .await;
        match &sent {
            Ok(_) => {}
            Err(BatchRefusal::Problem(why) | BatchRefusal::WithoutKey(why, _)) => {
                broker.report_refusal(namespace, why, records)
            }
            Err(_) => broker.usage().messages.refused.add(records),
        }
        sent
    }

    async fn submit(
        &mut self,
        transaction: Option<InTransaction>,
        broker: &AuthorizedBroker,
        to: PartitionRef<'_>,
        batch: Bytes,
        rules: &(dyn Fn(&Labels) -> BatchRules + Sync),
        deadline: Instant,
    ) -> Result<SentBatch, BatchRefusal> {
        broker
            .caller()
            .require(Right::Publish, Resource::name(to.namespace, to.stream))
            .await?;
        let look = |state: &State| {
            to.find(state).map(|(id, view)| {
                (
                    rules(&state.labels(&LabelsOf::Queue(id))),
                    view,
                    state.is_compacted(id),
                )
            })
        };
        // A refusal must not come from a state that lags.
        let current = || async move {
            let found = broker.broker().read(deadline, look).await?;
            found.map_err(|missing| Problem::from(&missing))
        };
        let (mut rules, view, is_compacted) = match broker.replica().with_state(look) {
            Ok(found) if batch.len() <= found.0.bytes_max => found,
            _ => current().await?,
        };
        at_most(
            "the size of the batch",
            batch.len(),
            rules.bytes_max,
            "raise the topic's `max.message.bytes`",
        )?;
        let mut batch = Batch::new(batch)?;
        let producer = batch.check()?;
        let name = transaction.as_ref().map(|it| it.name.as_str());
        check_transaction(broker, name, &batch, deadline).await?;
        let summary = check_records(broker, &batch).await?;
        if summary.has_null_key && is_compacted && current().await?.2 {
            return Err(without_key(broker, to.stream, &batch).await?);
        }
        let now_ms = broker.log().wall_now().0 as i64;
        if rules.wrong_time(&summary, now_ms).is_some() {
            rules = current().await?.0;
        }
        if let Some(time_ms) = rules.wrong_time(&summary, now_ms) {
            return Err(BatchRefusal::Time(time_ms));
        }
        let append_time_ms = rules.has_log_append_time.then_some(now_ms);
        if let Some(time_ms) = append_time_ms {
            batch = batch.with_append_time(time_ms);
        }
        let knows_compaction = broker.is_upgraded_to(COMPACTION);
        let command = Command::Produce(Produce {
            namespace: to.namespace.to_owned(),
            stream: to.stream.to_owned(),
            partition: to.partition,
            count: batch.count(),
            bytes: batch.bytes().len() as u64,
            max_time_ms: append_time_ms.or(summary.max_time_ms).unwrap_or(-1),
            has_keys: summary.has_keys,
            lacks_key: knows_compaction && summary.has_null_key,
            only_tombstones: knows_compaction && !summary.has_value,
            sequence: producer.map(|it| BatchSequence {
                user: broker.caller().user(),
                producer: it.id,
                epoch: it.epoch.into(),
                first_sequence: it.first_sequence,
            }),
            transaction,
        });
        let pipeline = match &mut self.pipeline {
            Some(pipeline) => pipeline,
            none => none.insert(Pipeline::open(broker, to.namespace, None).await?),
        };
        pipeline.send_command(command, vec![batch.bytes().clone()]);
        let mut report = broker.begin_publish_to(to.namespace, to.stream, batch.count() as usize);
        for (place, parent) in &summary.parents {
            report.trace(*place, to.stream, parent);
        }
        self.reports.push_back((report, batch.count()));
        Ok(SentBatch {
            append_time_ms,
            partition_start: view.start,
        })
    }

    /// The first offset of the oldest unconfirmed batch, once a majority has it on disk; `None`: nothing is unconfirmed. Cancel safe.
    pub async fn next(&mut self) -> Option<Result<u64, Problem>> {
        let pipeline = self.pipeline.as_mut()?;
        let applied = pipeline.next_applied().await?;
        let (report, records) = self.reports.pop_front()?;
        let produced = applied.and_then(|applied| match applied.outcome {
            Outcome::Produced { offset, duplicate } => Ok((offset, applied.position, duplicate)),
            other => Err(unexpected(&other)),
        });
        let decision = produced.as_ref().map(|&(_, position, duplicate)| Decision {
            position: Some(position),
            stored: if duplicate { 0 } else { records.into() },
            ..Decision::default()
        });
        (pipeline.broker).report_publish(&pipeline.namespace, report, decision);
        Some(produced.map(|(offset, ..)| offset))
    }
}

async fn check_transaction(
    broker: &AuthorizedBroker,
    transaction: Option<&str>,
    batch: &Batch,
    deadline: Instant,
) -> Result<(), BatchRefusal> {
    match (transaction, batch.is_transactional()) {
        (None, false) => Ok(()),
        (None, true) => Err(BatchRefusal::LacksTransaction),
        (Some(_), false) => Err(BatchRefusal::OutsideTransaction),
        // No id has such a name, and the log would get it with each batch.
        (Some(name), true) if name.len() > TRANSACTIONAL_ID_BYTES_MAX => {
            let unknown = Rejection::Transactional(TransactionalRefusal::UnknownProducer);
            Err(Problem::from(&unknown).into())
        }
        (Some(_), true) => Ok(broker.await_transactional_ids(deadline).await?),
    }
}

/// Names the records that a compacted stream refuses, so that their producer can send the others again. The state checks once more.
async fn without_key(
    broker: &AuthorizedBroker,
    stream: &str,
    batch: &Batch,
) -> Result<BatchRefusal, BatchRefusal> {
    let find = |records: &Records| {
        let mut places = Vec::new();
        records.each(|record| {
            if record.key.is_none() && places.len() < NAMED_RECORDS_MAX {
                places.push(record.item);
            }
        })?;
        Ok(places)
    };
    let places = with_records(broker.replica(), batch, UNPACKED_BYTES_MAX, find).await;
    let stream = stream.to_owned();
    let problem = Problem::from(&Rejection::KeyRequired { stream });
    Ok(BatchRefusal::WithoutKey(
        problem,
        places.ok_or_else(stopped)??,
    ))
}

/// Walks through all records, since the state trusts their count, and every consumer must be able to read them.
async fn check_records(broker: &AuthorizedBroker, batch: &Batch) -> Result<Summary, BatchRefusal> {
    let usual_max =
        (batch.bytes().len() * UNPACKED_RATIO_MAX).clamp(BODY_BYTES_DEFAULT, UNPACKED_BYTES_MAX);
    let is_traced = broker.spans().is_some();
    let summarize = move |records: &Records| summarize(records, is_traced);
    let summary = with_records(broker.replica(), batch, usual_max, summarize).await;
    let summary = match summary.ok_or_else(stopped)? {
        // So high a ratio takes the whole budget for unpacking, or many small batches could fill the memory.
        Err(BatchError::TooLarge(_)) if usual_max < RECORD_BYTES_MAX => {
            let batch = batch.clone();
            let read = move || summarize(&batch.unpack(RECORD_BYTES_MAX)?);
            let alone = broker.replica().unpack(UNPACKED_BYTES_MAX, read);
            alone.await.map_err(|_| stopped())??
        }
        summary => summary?,
    };
    at_most(
        "the number of records in the batch",
        batch.count() as usize,
        BATCH_RECORDS_MAX as usize,
        "lower the producer's `batch.size`",
    )?;
    at_most(
        "the size of a record",
        summary.record_bytes,
        RECORD_BYTES_MAX,
        "split it, or store it elsewhere and send a reference",
    )?;
    at_most(
        "the number of a record's headers",
        summary.headers as usize,
        RECORD_HEADERS_MAX as usize,
        "move them into its value",
    )?;
    Ok(summary)
}

fn summarize(records: &Records, is_traced: bool) -> Result<Summary, BatchError> {
    let mut all = Summary::default();
    records.each(|record| {
        all.max_time_ms = all.max_time_ms.max(Some(record.time_ms));
        if record.time_ms != -1 {
            let (oldest, newest) = all.times_ms.unwrap_or((i64::MAX, i64::MIN));
            all.times_ms = Some((oldest.min(record.time_ms), newest.max(record.time_ms)));
        }
        all.has_keys |= record.key.is_some_and(|key| !key.is_empty());
        all.has_null_key |= record.key.is_none();
        all.has_value |= record.value.is_some();
        all.record_bytes = all.record_bytes.max(record.bytes);
        all.headers = all.headers.max(record.header_count);
    })?;
    if is_traced {
        all.parents = sampled_parents(records)?;
    }
    Ok(all)
}

fn at_most(
    what: &'static str,
    found: usize,
    max: usize,
    remedy: &'static str,
) -> Result<(), BatchRefusal> {
    (found <= max).then_some(()).ok_or(BatchRefusal::TooLarge {
        what,
        found,
        max,
        remedy,
    })
}
