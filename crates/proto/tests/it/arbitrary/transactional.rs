//! Any command or row of a transactional producer.

use proptest::collection::{btree_map, vec};
use proptest::option::of;
use proptest::prelude::*;
use proptest::sample::select;
use ticketrail_core::command::*;
use ticketrail_core::*;

use super::kafka::{member, new_position};
use super::name;

pub(super) fn command() -> BoxedStrategy<Command> {
    let call = || (id(), producer(), origin());
    let init = (id(), any::<[u64; 2]>(), of(producer()), origin());
    let init = init.prop_map(|(id, [new_id, timeout_ms], current, origin)| {
        Command::InitTransactional(InitTransactional {
            id,
            new_id,
            current,
            timeout_ms,
            origin,
        })
    });
    let partitions = btree_map(name(), vec(any::<u32>(), 0..3), 0..3);
    let add = (call(), partitions, any::<bool>());
    let add = add.prop_map(
        |((id, producer, origin), partitions, announces_positions)| {
            Command::AddToTransaction(AddToTransaction {
                id,
                producer,
                origin,
                partitions,
                announces_positions,
            })
        },
    );
    let by_stream = btree_map(name(), vec(new_position(), 0..3), 0..3);
    let positions = (call(), name(), of(member()), by_stream, of(0..3_u64));
    let positions = positions.prop_map(|(call, group, member, positions, idle_expiry_ms)| {
        let (id, producer, origin) = call;
        Command::AddPositions(AddPositions {
            id,
            producer,
            origin,
            group,
            member,
            positions,
            idle_expiry_ms,
        })
    });
    let end = (call(), any::<bool>()).prop_map(|((id, producer, origin), commits)| {
        Command::EndTransaction(EndTransaction {
            id,
            producer,
            origin,
            commits,
        })
    });
    let abort = (id(), any::<u64>()).prop_map(|(id, began_index)| {
        Command::AbortTransaction(AbortTransaction { id, began_index })
    });
    prop_oneof![
        init.boxed(),
        add.boxed(),
        positions.boxed(),
        end.boxed(),
        abort.boxed()
    ]
    .boxed()
}

/// Few namespaces and users, so that the order of keys is often decided by their last parts. A user's id has zero bytes.
pub(super) fn id() -> BoxedStrategy<TransactionalId> {
    let parts = ("[a ]{0,2}", select(&[0, 1, 256, u64::MAX][..]), name());
    let id = parts.prop_map(|(namespace, user, name)| TransactionalId {
        namespace,
        user: UserId(user),
        name,
    });
    id.boxed()
}

pub(super) fn row() -> BoxedStrategy<Row> {
    let last = || {
        any::<[u64; 3]>().prop_map(|[connection, serial, index]| LastRequest {
            connection,
            serial,
            index,
        })
    };
    let parts = (
        (producer(), of(producer())),
        any::<(u64, u64, u64, Option<bool>)>(),
        (last(), last(), last()),
        of(transaction()),
    );
    let row = parts.prop_map(|((producer, previous), numbers, requests, transaction)| {
        let (timeout_ms, used_at, aborted_at, has_committed) = numbers;
        let (last_init, last_request, last_positions) = requests;
        Row::Transactional(Box::new(TransactionalRow {
            producer,
            previous,
            timeout_ms,
            used_at: WallTime(used_at),
            last_init,
            last_request,
            last_positions,
            aborted_at,
            has_committed,
            transaction: transaction.map(Box::new),
        }))
    });
    row.boxed()
}

fn transaction() -> BoxedStrategy<OpenTransaction> {
    let at = || (any::<u64>().prop_map(QueueId), any::<u32>());
    let written = any::<[u64; 4]>().prop_map(|[first, at, remove_from, remove_below]| Written {
        first,
        stream_offset: Offset(at),
        remove_from,
        remove_below,
    });
    let position = (new_position(), any::<u64>()).prop_map(|(it, added_at)| PendingPosition {
        offset: it.offset,
        metadata: it.metadata,
        epoch: it.epoch,
        added_at,
    });
    let parts = (
        any::<([u64; 3], [bool; 3])>(),
        btree_map(at(), of(written), 0..3),
        btree_map(at(), position, 0..3),
    );
    let transaction = parts.prop_map(|((numbers, flags), partitions, positions)| {
        let [began_at, began_index, deadline] = numbers;
        let [is_aborting, takes_positions, awaits_positions] = flags;
        OpenTransaction {
            began_at: WallTime(began_at),
            began_index,
            deadline: LeaseTime(deadline),
            is_aborting,
            partitions,
            takes_positions,
            awaits_positions,
            positions,
        }
    });
    transaction.boxed()
}

fn producer() -> impl Strategy<Value = ProducerEpoch> {
    any::<(u64, u32)>().prop_map(|(id, epoch)| ProducerEpoch { id, epoch })
}

fn origin() -> impl Strategy<Value = RequestOrigin> {
    any::<[u64; 3]>().prop_map(|[connection, connected_at, serial]| RequestOrigin {
        connection,
        connected_at,
        serial,
    })
}
