//! The stored forms of the catalog's command and rows.

use ticketrail_core::command::{ChangeCatalog, CopyCatalog, PlaceNamespace, Placed, SetNodes};
use ticketrail_core::shard::{CatalogRow, Placement, Shard, ShardId, ShardNode};

use super::field::{Decoded, Field, convert};
use crate::store;

convert! {
    struct Shard => store::Shard { id, name, cluster_id, hash_seed, nodes, nodes_index }
    struct ShardNode => store::ShardNode { id, peer, client }
    struct CatalogRow => store::CatalogRow { own, revision, last_shard, shards, copies, deleted }
    struct Placement => store::Placement { shard, revision }
    struct SetNodes => store::SetNodes { shard, nodes, index }
    struct PlaceNamespace => store::PlaceNamespace { namespace, shard }
    struct Placed => store::Placed { namespace, placement }
    struct CopyCatalog => store::CopyCatalog {
        copies, own, revision, shards, removed_users, users, released, placed,
    }
}

convert! {
    oneof ChangeCatalog => store::change_catalog::Change { Add, Remove, SetNodes, Place, Release, Copy, Attach }
}

convert! { newtype u32: ShardId }

impl Field<store::ChangeCatalog> for ChangeCatalog {
    fn to_stored(&self) -> store::ChangeCatalog {
        let change = Field::to_stored(self);
        store::ChangeCatalog { change }
    }

    fn from_stored(stored: store::ChangeCatalog, _: &'static str) -> Decoded<Self> {
        Field::from_stored(stored.change, "ChangeCatalog.change")
    }
}
