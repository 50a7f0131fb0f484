//! Changes of the catalog, among few shards and names.

use ticketrail_core::command::{
    ChangeCatalog, Command, CopyCatalog, CreateNamespace, DeleteNamespace, PlaceNamespace, Placed,
    SetNodes,
};
use ticketrail_core::shard::{Placement, Shard, ShardId, ShardNode};
use ticketrail_core::version::SHARDS;
use ticketrail_core::{ANONYMOUS, NodeId, Secret, SecretId, SecretKind, UserId, UserRow, WallTime};

use super::super::dice::Dice;
use super::super::shards::Catalog;
use super::super::state::Model;
use super::super::users;
use super::Generator;

const NAMESPACES: [&str; 2] = ["clicks of a shard", "views of a shard"];

impl Generator {
    pub(super) fn shards(&mut self, model: &Model) -> Option<Command> {
        let dice = &mut self.shard_dice;
        if model.version < SHARDS || !dice.one_in(8) {
            return None;
        }
        let namespace = (*dice.pick(&NAMESPACES)).to_owned();
        Some(match dice.below(8) {
            0 => Command::CreateNamespace(CreateNamespace { namespace }),
            1 | 2 => Command::DeleteNamespace(DeleteNamespace { namespace }),
            _ => Command::ChangeCatalog(change(dice, &model.catalog).into()),
        })
    }
}

pub(super) fn change(dice: &mut Dice, catalog: &Catalog) -> ChangeCatalog {
    let last = catalog.row.as_ref().map_or(0, |it| it.last_shard.0);
    let shard = ShardId((last + 1).saturating_sub(dice.below(3) as u32));
    let namespace = (*dice.pick(&NAMESPACES)).to_owned();
    let group = |dice: &mut Dice| Shard {
        name: (*dice.pick(&["a", "b", "main", ""])).to_owned(),
        cluster_id: (7 + dice.below(4)).into(),
        hash_seed: dice.below(2),
        ..Shard::default()
    };
    match dice.below(14) {
        0..3 => ChangeCatalog::Add(group(dice)),
        3 => ChangeCatalog::Remove(shard),
        4 => ChangeCatalog::SetNodes(SetNodes {
            shard,
            nodes: vec![ShardNode::default(); dice.below(3) as usize],
            index: dice.below(4),
        }),
        5..9 => ChangeCatalog::Place(PlaceNamespace { namespace, shard }),
        9 | 10 => {
            let mut placement = catalog.placed.get(&namespace).copied().unwrap_or_default();
            placement.revision += u64::from(dice.one_in(4));
            ChangeCatalog::Release(Placed {
                namespace,
                placement,
            })
        }
        11 | 12 => ChangeCatalog::Attach(Shard {
            id: shard,
            nodes_index: dice.below(3),
            ..group(dice)
        }),
        _ => ChangeCatalog::Copy(copy_for_no_shard()),
    }
}

/// A copy with every field set, of which nothing may be applied.
fn copy_for_no_shard() -> CopyCatalog {
    let secret = Secret {
        id: SecretId(2),
        kind: SecretKind::TOKEN,
        verifier: vec![1],
        created_at: WallTime(1),
        ends_at: Some(WallTime(2)),
        session_of: Some(SecretId(1)),
    };
    let user = UserRow {
        id: UserId(1),
        name: "copied".to_owned(),
        description: "of another cluster".to_owned(),
        disabled: true,
        secrets: vec![secret],
        max_connections: 1,
        home: NAMESPACES[0].to_owned(),
        key: 1,
        created_at: WallTime(1),
        ..users::at_first()[ANONYMOUS].clone()
    };
    let node = ShardNode {
        id: NodeId(1),
        peer: "a:7500".to_owned(),
        client: "a:7400".to_owned(),
    };
    CopyCatalog {
        copies: 1,
        own: ShardId(ShardId::LAST.0 + 1),
        revision: Some(1),
        shards: vec![Shard {
            id: ShardId(1),
            nodes: vec![node],
            nodes_index: 1,
            ..Shard::default()
        }],
        removed_users: vec![UserId(2)],
        users: vec![user.into()],
        released: vec![NAMESPACES[1].to_owned()],
        placed: vec![Placed {
            namespace: NAMESPACES[0].to_owned(),
            placement: Placement {
                shard: ShardId(1),
                revision: 1,
            },
        }],
    }
}
