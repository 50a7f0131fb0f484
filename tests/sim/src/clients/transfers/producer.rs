//! A transactional producer. It reads the journal, writes to several partitions with its position, and commits, aborts, or falls silent.
//! Each request comes on a new connection. Some are left behind as on a frozen node, and are submitted during a later transaction.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use ticketrail_broker::{
    BatchPublisher, BatchRefusal, Problem, TransactionCall, TransactionError, TransactionPositions,
};
use ticketrail_core::command::{InTransaction, NewPosition, RequestOrigin};
use ticketrail_core::{ProducerEpoch, TransactionalRefusal};
use ticketrail_proto::batch::{BatchProducer, BatchWriter};
use ticketrail_proto::error::Reason;
use ticketrail_proto::v1;
use tokio::time::Instant;

use super::super::Told;
use super::super::topic::producer::rules;
use super::{BALANCES, Client, JOURNAL, NAMESPACE, PLACES, partition_ref};
use crate::handle::Handle;
use crate::invariants::Place;

const TIMEOUT_MS: u64 = 2_000;
/// A cluster that is upgraded only after its faults gets so many from each producer.
const COMMITS_MIN: u32 = 6;
/// How often a request is tried before its transaction is given up.
const TRIES_MAX: u32 = 8;

#[derive(Clone)]
enum Step {
    Init,
    Add(Place),
    Write(Place, Bytes),
    Position(u64),
    End { commits: bool },
}

#[derive(Clone)]
struct Request {
    name: String,
    producer: ProducerEpoch,
    /// Its serial is the number of the transaction.
    origin: RequestOrigin,
    step: Step,
}

struct Producer {
    client: Client,
    own: ProducerEpoch,
    transaction: u64,
    sequences: BTreeMap<Place, u32>,
    /// In the journal's first partition.
    position: u64,
    left_behind: Vec<Request>,
}

pub(super) async fn run(client: Client) {
    let mut producer = Producer {
        transaction: client.id << 20,
        client,
        own: ProducerEpoch::default(),
        sequences: BTreeMap::new(),
        position: 0,
        left_behind: Vec::new(),
    };
    let (mut commits, mut needs_epoch) = (0, true);
    while commits < COMMITS_MIN || !producer.client.stopped() {
        producer.client.pause(20, 400).await;
        producer.transaction += 1;
        let ended = match needs_epoch {
            true => producer.ask(Step::Init).await.map(|()| false),
            false => producer.transact().await,
        };
        needs_epoch = ended.is_none();
        commits += u32::from(ended == Some(true));
    }
}

impl Producer {
    /// Returns whether it has committed; `None` if it has given up, and needs a new epoch.
    async fn transact(&mut self) -> Option<bool> {
        let read = self.client.fetch_committed((JOURNAL, 0), self.position);
        let position = read.await;
        for _ in 0..self.client.dice.between(2, 3) {
            let place = *self.client.dice.pick(&PLACES);
            self.ask(Step::Add(place)).await?;
            let batch = self.batch(place);
            self.ask(Step::Write(place, batch)).await?;
        }
        self.ask(Step::Position(position)).await?;
        for late in std::mem::take(&mut self.left_behind) {
            if late.origin.serial == self.transaction || self.client.dice.percent(30) {
                self.left_behind.push(late);
            } else {
                // The invariants see in the log what it does.
                self.client.call(|broker, by| late.submit(broker, by)).await;
            }
        }
        match self.client.dice.below(20) {
            0 => return None,
            1 => self.client.pause(TIMEOUT_MS, TIMEOUT_MS + 200).await,
            _ => {}
        }
        let commits = self.client.dice.percent(75);
        self.ask(Step::End { commits }).await?;
        if commits {
            self.position = position;
        }
        Some(commits)
    }

    async fn ask(&mut self, step: Step) -> Option<()> {
        let mut leaves_one = self.client.dice.percent(15);
        for _ in 0..TRIES_MAX {
            self.client.made += 1;
            let mut request = Request {
                name: format!("producer-{}", self.client.id),
                producer: self.own,
                origin: RequestOrigin {
                    connection: (self.client.id << 32) + self.client.made,
                    connected_at: 0,
                    serial: self.transaction,
                },
                step: step.clone(),
            };
            if std::mem::take(&mut leaves_one) {
                let Some(node) = self.client.connection() else {
                    continue;
                };
                request.origin.connected_at =
                    Handle::of_node(&node.broker).applied_position().index;
                self.left_behind.push(request);
                self.client.node = None;
                continue;
            }
            let told = self.client.call(|broker, by| {
                request.origin.connected_at = broker.applied_position().index;
                request.submit(broker, by)
            });
            match told.await {
                Told::Done(Ok(own)) => {
                    if own != self.own {
                        self.own = own;
                        self.sequences.clear();
                    }
                    return Some(());
                }
                Told::Done(Err(TransactionalRefusal::Fenced)) => return None,
                Told::Done(Err(
                    refusal @ (TransactionalRefusal::NotOpen | TransactionalRefusal::NotAdded),
                )) => {
                    let number = self.transaction;
                    let told = format!("transaction {number} is changed by another: {refusal:?}");
                    self.client.history.violation(told);
                    return None;
                }
                Told::Refused(problem) if problem.reason() == Reason::ProducerFenced => {
                    return None;
                }
                _ => self.client.pause(5, 100).await,
            }
        }
        None
    }

    /// Few keys, so that they are often overwritten. Each record has its transaction's number as its time.
    fn batch(&mut self, place: Place) -> Bytes {
        let (mut out, count) = (Vec::new(), self.client.dice.between(1, 4) as u32);
        let mut writer = BatchWriter::new(0, &mut out);
        for _ in 0..count {
            self.client.made += 1;
            let extra = v1::ExtraProperties {
                tombstone: place.0 == BALANCES && self.client.dice.percent(25),
                ..v1::ExtraProperties::default()
            };
            let message = v1::Message {
                body: format!("{}-{}", self.client.id, self.client.made).into(),
                properties: Some(v1::Properties {
                    group_key: format!("key-{}", self.client.dice.below(8)),
                    extra: Some(extra.into()),
                    ..v1::Properties::default()
                }),
                ..v1::Message::default()
            };
            writer.push(&message, self.transaction as i64, usize::MAX, &mut out);
        }
        let sequence = self.sequences.entry(place).or_default();
        let producer = BatchProducer {
            id: self.own.id,
            epoch: self.own.epoch as u16,
            first_sequence: *sequence,
        };
        *sequence += count;
        writer.finish(Some(producer), &mut out);
        // The attribute of a transaction, and the checksum of all from the attributes on.
        out[22] |= 1 << 4;
        let checksum = crc32c::crc32c(&out[21..]);
        out[17..21].copy_from_slice(&checksum.to_be_bytes());
        out.into()
    }
}

impl Request {
    /// Returns the id's producer afterwards.
    async fn submit(
        self,
        broker: Handle,
        by: Instant,
    ) -> Result<Result<ProducerEpoch, TransactionalRefusal>, Problem> {
        let (name, own) = (self.name.as_str(), self.producer);
        let call = TransactionCall {
            namespace: NAMESPACE,
            name,
            origin: self.origin,
        };
        let done = match self.step {
            Step::Init => broker.init_transactional(call, None, TIMEOUT_MS, by).await,
            Step::Add((stream, partition)) => {
                let partitions = [(stream.to_owned(), vec![partition])].into();
                let added = broker.add_to_transaction(call, own, partitions, true, by);
                added.await.map(|()| own)
            }
            Step::Write(place, batch) => {
                let (name, sent_after) = (name.to_owned(), self.origin.connected_at);
                write(
                    &broker,
                    InTransaction { name, sent_after },
                    place,
                    batch,
                    by,
                )
                .await?;
                Ok(own)
            }
            Step::Position(offset) => {
                let position = NewPosition {
                    partition: 0,
                    offset,
                    metadata: self.origin.serial.to_string(),
                    epoch: None,
                };
                let positions = TransactionPositions {
                    group: name,
                    member: None,
                    positions: [(JOURNAL.to_owned(), vec![position])].into(),
                    idle_expiry_ms: None,
                };
                let added = broker.add_positions(call, own, positions, by);
                added.await.map(|()| own)
            }
            Step::End { commits } => {
                let ended = broker.end_transaction(call, own, commits, by);
                ended.await.map(|()| own)
            }
        };
        match done {
            Ok(own) => Ok(Ok(own)),
            Err(TransactionError::Refused(refusal)) => Ok(Err(refusal)),
            Err(TransactionError::Problem(problem)) => Err(problem),
            Err(TransactionError::Member(refusal)) => unreachable!("no member asks: {refusal:?}"),
        }
    }
}

async fn write(
    broker: &Handle,
    transaction: InTransaction,
    place: Place,
    batch: Bytes,
    by: Instant,
) -> Result<u64, Problem> {
    let mut publisher = BatchPublisher::default();
    let sending = publisher.send_in(
        Some(transaction),
        broker,
        partition_ref(place),
        batch,
        &rules,
        by,
    );
    sending.await.map_err(|refusal| match refusal {
        BatchRefusal::Problem(problem) => problem,
        other => Problem::new(Reason::InvalidField, other.to_string()),
    })?;
    let answer = publisher.next().await;
    answer.unwrap_or_else(|| Err(Problem::outcome_unknown(Duration::ZERO)))
}
