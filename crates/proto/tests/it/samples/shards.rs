//! The catalog: each of its changes, and its rows.

use bytes::Bytes;
use ticketrail_core::command::{ChangeCatalog, CopyCatalog, PlaceNamespace, Placed, SetNodes};
use ticketrail_core::shard::{CatalogRow, Placement, Shard, ShardId, ShardNode};
use ticketrail_core::{Command, NodeId, Row, RowKey, UserId, UserRow};

use super::ID;

const PLACEMENT: Placement = Placement {
    shard: ShardId(2),
    revision: 17,
};

fn shard() -> Shard {
    Shard {
        id: ShardId(2),
        name: "events".into(),
        cluster_id: ID,
        hash_seed: 0x5eed,
        nodes: vec![ShardNode {
            id: NodeId(4),
            peer: "10.0.0.4:7500".into(),
            client: "10.0.0.4:7400".into(),
        }],
        nodes_index: 9,
    }
}

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let (namespace, id) = (|| "clicks".to_owned(), ShardId(2));
    let placed = || Placed {
        namespace: namespace(),
        placement: PLACEMENT,
    };
    let nodes = SetNodes {
        shard: id,
        nodes: shard().nodes,
        index: 12,
    };
    let place = PlaceNamespace {
        namespace: namespace(),
        shard: id,
    };
    let copy = CopyCatalog {
        copies: 3,
        own: id,
        revision: Some(18),
        shards: vec![shard()],
        removed_users: vec![UserId(5)],
        users: vec![UserRow::anonymous().into()],
        released: vec!["views".into()],
        placed: vec![placed()],
    };
    let all = [
        ("change_catalog", ChangeCatalog::Add(shard())),
        ("change_catalog_remove", ChangeCatalog::Remove(id)),
        ("change_catalog_set_nodes", ChangeCatalog::SetNodes(nodes)),
        ("change_catalog_place", ChangeCatalog::Place(place)),
        ("change_catalog_release", ChangeCatalog::Release(placed())),
        ("change_catalog_copy", ChangeCatalog::Copy(copy)),
        ("change_catalog_attach", ChangeCatalog::Attach(shard())),
    ];
    let command =
        |(name, it): (_, ChangeCatalog)| (name, Command::ChangeCatalog(it.into()), Vec::new());
    all.map(command).into()
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let catalog = CatalogRow {
        own: ShardId(2),
        revision: 18,
        last_shard: ShardId(3),
        shards: vec![shard()],
        copies: 4,
        deleted: vec!["clicks".into()],
    };
    vec![
        ("catalog", RowKey::Catalog, Row::Catalog(catalog.into())),
        (
            "placement",
            RowKey::Placement("clicks".into()),
            Row::Placement(PLACEMENT),
        ),
    ]
}
