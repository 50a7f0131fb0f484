//! Transactional producers and removals from streams, with any values in any field.

use std::collections::BTreeMap;

use ticketrail_core::command::*;
use ticketrail_core::{
    Offset, ProducerEpoch, QueueChanges, QueueId, QueueKind, TransactionalId, UserId, WallTime,
};

use super::super::dice::Dice;
use super::wild::{coin, number, small};
use super::wild_kafka::{few, member, new_position, partition};
use super::wild_streams::likely;

pub(super) fn add_to(dice: &mut Dice, commands: &mut Vec<Command>) {
    for command in commands.iter_mut() {
        match command {
            Command::Produce(c) => change_batch(dice, c),
            Command::CreateQueue(c) if c.settings.kind == QueueKind::Stream || dice.one_in(20) => {
                c.settings = c.settings.changed(&cleaning(dice, QueueChanges::default()));
            }
            Command::CreateGroup(c) if dice.one_in(8) => {
                c.settings = c.settings.changed(&cleaning(dice, QueueChanges::default()));
            }
            Command::UpdateQueue(c) if dice.one_in(4) => {
                c.changes = cleaning(dice, c.changes.clone());
            }
            _ => {}
        }
    }
    commands.extend(dice.maybe(2, command));
}

fn cleaning(dice: &mut Dice, others: QueueChanges) -> QueueChanges {
    let mut any = || dice.maybe(2, |dice| dice.maybe(2, number));
    QueueChanges {
        min_compaction_lag_ms: any(),
        max_compaction_lag_ms: any(),
        tombstone_retention_ms: any(),
        max_partition_bytes: any(),
        compact: dice.maybe(2, coin),
        ..others
    }
}

fn change_batch(dice: &mut Dice, c: &mut Produce) {
    (c.lacks_key, c.only_tombstones) = (dice.one_in(4), dice.one_in(4));
    c.transaction = dice.maybe(2, |dice| InTransaction {
        name: likely(dice, "t"),
        sent_after: dice.bits() >> dice.below(64),
    });
    if let Some(sequence) = c.sequence.as_mut().filter(|_| coin(dice)) {
        let ProducerEpoch { id, epoch } = producer(dice);
        (sequence.producer, sequence.epoch) = (id, epoch);
    }
}

fn command(dice: &mut Dice) -> Command {
    let id = TransactionalId {
        namespace: likely(dice, "default"),
        user: UserId(dice.below(2)),
        name: likely(dice, "t"),
    };
    let origin = RequestOrigin {
        connection: number(dice),
        connected_at: dice.maybe(3, number).unwrap_or(u64::MAX),
        serial: number(dice),
    };
    let stream = QueueId(number(dice));
    match dice.below(12) {
        0 | 1 => Command::RemoveRecords(RemoveRecords {
            stream,
            cause: *dice.pick(&[RemovalCause::Compaction, RemovalCause::Retention]),
            ranges: few(dice, |dice| RecordRange {
                partition: partition(dice),
                offset: number(dice),
                count: small(dice),
            }),
        }),
        2 => Command::NoteCompaction(NoteCompaction {
            stream,
            below: Offset(number(dice)),
            revisited: dice.maybe(2, number).map(WallTime),
            has_leftovers: coin(dice),
        }),
        3 => Command::InitTransactional(InitTransactional {
            id,
            new_id: producer(dice).id,
            current: dice.maybe(2, producer),
            timeout_ms: dice.maybe(2, number).unwrap_or(60_000),
            origin,
        }),
        4..=6 => Command::AddToTransaction(AddToTransaction {
            id,
            producer: producer(dice),
            origin,
            partitions: by_stream(dice, partition),
            announces_positions: coin(dice),
        }),
        7 | 8 => Command::AddPositions(AddPositions {
            id,
            producer: producer(dice),
            origin,
            group: likely(dice, "k"),
            member: dice.maybe(3, member),
            positions: by_stream(dice, new_position),
            idle_expiry_ms: dice.maybe(4, number),
        }),
        9 | 10 => Command::EndTransaction(EndTransaction {
            id,
            producer: producer(dice),
            origin,
            commits: coin(dice),
        }),
        _ => Command::AbortTransaction(AbortTransaction {
            id,
            began_index: number(dice),
        }),
    }
}

fn producer(dice: &mut Dice) -> ProducerEpoch {
    ProducerEpoch {
        id: dice.maybe(4, number).unwrap_or(1),
        epoch: small(dice),
    }
}

fn by_stream<T>(dice: &mut Dice, one: fn(&mut Dice) -> T) -> BTreeMap<String, Vec<T>> {
    let streams = few(dice, |dice| (likely(dice, "a"), few(dice, one)));
    streams.into_iter().collect()
}
