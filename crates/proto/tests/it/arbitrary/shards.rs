//! Any placement, as a command and as a row. The samples have the catalog's other changes.

use proptest::prelude::*;
use ticketrail_core::command::{ChangeCatalog, Placed};
use ticketrail_core::shard::{Placement, ShardId};
use ticketrail_core::{Command, Row};

fn placement() -> impl Strategy<Value = Placement> {
    (any::<u32>().prop_map(ShardId), any::<u64>())
        .prop_map(|(shard, revision)| Placement { shard, revision })
}

pub(super) fn command() -> impl Strategy<Value = Command> {
    (super::name(), placement()).prop_map(|(namespace, placement)| {
        let placed = Placed {
            namespace,
            placement,
        };
        Command::ChangeCatalog(ChangeCatalog::Release(placed).into())
    })
}

pub(super) fn row() -> impl Strategy<Value = Row> {
    placement().prop_map(Row::Placement)
}
