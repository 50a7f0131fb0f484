//! Transactional producers: their timeouts, their last epochs, their limits, and positions whose groups change before the commit.

use ticketrail_core::command::*;
use ticketrail_core::limits::{
    DEFAULT_NAMESPACE, PRODUCER_EPOCH_MAX, SEQUENCE_MEMORY_MS, TIMEOUTS_PER_ENTRY_MAX,
    TRANSACTION_PARTITIONS_MAX,
};
use ticketrail_core::{
    GroupName, Outcome, ProducerEpoch, QueueKind, QueueSettings, Rejection, SessionId,
    TransactionalId, UserId, join_group,
};

use super::super::compare::Difference;
use super::Played;
use super::partitions::{batch, grow};
use super::stage::{Stage, attach};
use super::streams::{STREAM, group, with_stream};

const TIMEOUT_MS: u64 = 10_000;
const GROUP: &str = "shop";

/// A producer on one connection, which writes to the stream's first two partitions.
pub(super) struct Writer {
    id: TransactionalId,
    producer: ProducerEpoch,
    serial: u64,
    sequences: [u32; 2],
}

impl Writer {
    /// Opens a transaction.
    pub(super) fn begin(stage: &mut Stage, name: &str) -> Result<Self, Difference> {
        let mut writer = Self {
            id: TransactionalId {
                namespace: DEFAULT_NAMESPACE.to_owned(),
                user: UserId::ANONYMOUS,
                name: name.to_owned(),
            },
            producer: ProducerEpoch {
                id: stage.pair.model.transactionals.len() as u64,
                epoch: 0,
            },
            serial: 0,
            sequences: [0; 2],
        };
        stage.play(vec![writer.init(None), writer.add(STREAM, 2)])?;
        Ok(writer)
    }

    /// Makes a batch the next one of its transaction.
    pub(super) fn sign(&mut self, batch: Produce) -> Produce {
        let next = &mut self.sequences[batch.partition as usize];
        let sequence = BatchSequence {
            user: self.id.user,
            producer: self.producer.id,
            epoch: self.producer.epoch,
            first_sequence: std::mem::replace(next, *next + batch.count),
        };
        Produce {
            sequence: Some(sequence),
            transaction: Some(InTransaction {
                name: self.id.name.clone(),
                sent_after: u64::MAX,
            }),
            ..batch
        }
    }

    pub(super) fn end(&mut self, commits: bool) -> Command {
        Command::EndTransaction(EndTransaction {
            id: self.id.clone(),
            producer: self.producer,
            origin: self.origin(),
            commits,
        })
    }

    fn init(&mut self, current: Option<ProducerEpoch>) -> Command {
        Command::InitTransactional(InitTransactional {
            id: self.id.clone(),
            new_id: self.producer.id + u64::from(current.is_some()),
            current,
            timeout_ms: TIMEOUT_MS,
            origin: self.origin(),
        })
    }

    /// Adds a stream's first partitions, and announces positions.
    fn add(&mut self, stream: &str, partitions: u32) -> Command {
        Command::AddToTransaction(AddToTransaction {
            id: self.id.clone(),
            producer: self.producer,
            origin: self.origin(),
            partitions: [(stream.to_owned(), (0..partitions).collect())].into(),
            announces_positions: true,
        })
    }

    /// Adds the position 1 in a stream's first partitions.
    fn add_positions(&mut self, stream: &str, partitions: u32) -> Command {
        let positions = (0..partitions).map(|partition| position(partition, 1));
        Command::AddPositions(AddPositions {
            id: self.id.clone(),
            producer: self.producer,
            origin: self.origin(),
            group: GROUP.to_owned(),
            member: None,
            positions: [(stream.to_owned(), positions.collect())].into(),
            idle_expiry_ms: None,
        })
    }

    fn origin(&mut self) -> RequestOrigin {
        self.serial += 1;
        RequestOrigin {
            connection: 1,
            connected_at: u64::MAX,
            serial: self.serial,
        }
    }
}

/// More transactions time out than one entry aborts. A consumer gets what was behind them, and their ids are forgotten to the millisecond.
pub(super) fn many_time_out() -> Played {
    let mut stage = with_two_partitions()?;
    let (id, audit) = group(&mut stage, "audit", QueueSettings::default())?;
    stage.one(Command::AttachConsumer(attach(&audit, 1, 1, 10)))?;
    for k in 0..=TIMEOUTS_PER_ENTRY_MAX as u32 {
        let mut writer = Writer::begin(&mut stage, &format!("writer {k:02}"))?;
        stage.one(Command::Produce(writer.sign(batch(k % 2, 2))))?;
    }
    stage.publish(STREAM, 1)?;
    let held = |stage: &Stage| stage.pair.model.queues[&id].held_by(SessionId(1)).len();
    stage.sleep(TIMEOUT_MS)?;
    assert_eq!(held(&stage), 0);
    stage.play(Vec::new())?;
    assert_eq!(held(&stage), 1);
    for (holidays, is_known) in [(SEQUENCE_MEMORY_MS - 1, true), (SEQUENCE_MEMORY_MS, false)] {
        stage.holidays = holidays;
        stage.play(Vec::new())?;
        assert_eq!(stage.pair.model.transactionals.is_empty(), !is_known);
    }
    stage.end()
}

/// A timeout takes the last epoch. The next producer gets a new id, also when it asks twice.
pub(super) fn last_epochs() -> Played {
    let mut stage = with_two_partitions()?;
    let mut writer = Writer::begin(&mut stage, "writer")?;
    let again = Vec::from_iter((1..PRODUCER_EPOCH_MAX).map(|_| writer.init(None)));
    for some in again.chunks(1_000) {
        stage.play(some.to_vec())?;
    }
    writer.producer.epoch = PRODUCER_EPOCH_MAX - 1;
    assert_eq!(stage.one(writer.add(STREAM, 1))?, Outcome::Done);
    stage.sleep(TIMEOUT_MS)?;
    writer.producer.epoch = PRODUCER_EPOCH_MAX;
    for _ in 0..2 {
        let outcome = stage.one(writer.init(Some(writer.producer)))?;
        let new = ProducerEpoch { id: 1, epoch: 0 };
        assert_eq!(outcome, Outcome::ProducerInitialized(new));
    }
    stage.end()
}

/// A group stays as long as a transaction has a position for it. A later commit wins over that position, and so does a deletion.
pub(super) fn pending_positions() -> Played {
    let mut stage = with_two_partitions()?;
    let mut one = Writer::begin(&mut stage, "one")?;
    let mut other = Writer::begin(&mut stage, "other")?;
    let positions = |stage: &Stage| {
        let group = stage
            .pair
            .model
            .queue(DEFAULT_NAMESPACE, &join_group(STREAM, GROUP));
        group.map(|it| Vec::from_iter(it.positions.values().map(|it| it.offset)))
    };
    let group = GroupName::new(DEFAULT_NAMESPACE, GROUP);
    let delete = Command::DeletePositions(DeletePositions {
        group: group.clone(),
        stream: STREAM.to_owned(),
        partitions: vec![1],
    });
    stage.play(vec![
        one.add_positions(STREAM, 1),
        other.add_positions(STREAM, 1),
    ])?;
    stage.play(vec![one.end(false), delete])?;
    assert_eq!(positions(&stage), Some(Vec::new()));
    stage.one(other.end(false))?;
    assert_eq!(positions(&stage), None);

    stage.play(vec![one.add(STREAM, 0), one.add_positions(STREAM, 2)])?;
    stage.one(Command::CommitPositions(CommitPositions {
        group,
        member: None,
        stream: STREAM.to_owned(),
        positions: vec![position(1, 7)],
        idle_expiry_ms: None,
        connected_at: u64::MAX,
    }))?;
    stage.one(one.end(true))?;
    assert_eq!(positions(&stage), Some(vec![1, 7]));

    stage.play(vec![one.add(STREAM, 1), one.add_positions(STREAM, 1)])?;
    stage.one(Command::Produce(one.sign(batch(0, 1))))?;
    stage.one(Command::DeleteQueue(DeleteQueue {
        namespace: DEFAULT_NAMESPACE.to_owned(),
        queue: STREAM.to_owned(),
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    }))?;
    assert_eq!(stage.one(one.end(true))?, Outcome::Done);
    stage.end()
}

/// A transaction has as many partitions and positions as it may, and is refused one more of each.
pub(super) fn largest_transaction() -> Played {
    let mut stage = with_two_partitions()?;
    let settings = QueueSettings {
        kind: QueueKind::Stream,
        partitions: Some(TRANSACTION_PARTITIONS_MAX as u64),
        ..QueueSettings::default()
    };
    stage.queue("wide", settings)?;
    let mut writer = Writer::begin(&mut stage, "writer")?;
    stage.one(writer.add_positions(STREAM, 2))?;
    let rest = TRANSACTION_PARTITIONS_MAX as u32 - 2;
    for request in [Writer::add, Writer::add_positions] {
        let more = stage.one(request(&mut writer, "wide", rest + 1))?;
        assert!(matches!(more, Outcome::Rejected(Rejection::TooMany { .. })));
        assert_eq!(
            stage.one(request(&mut writer, "wide", rest))?,
            Outcome::Done
        );
    }
    stage.one(writer.end(false))?;
    stage.end()
}

fn with_two_partitions() -> Result<Stage, Difference> {
    let mut stage = with_stream(None)?;
    stage.one(grow(2))?;
    Ok(stage)
}

fn position(partition: u32, offset: u64) -> NewPosition {
    NewPosition {
        partition,
        offset,
        metadata: String::new(),
        epoch: None,
    }
}
