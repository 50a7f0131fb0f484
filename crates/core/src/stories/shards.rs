//! Tests of the catalog: a namespace has one owner at any time, and the other shards get their users from `main`.

use std::sync::Arc;
use std::vec;

use super::script::*;
use crate::command::{
    ChangeCatalog, CopyCatalog, CreateNamespace, CreateQueue, DeleteNamespace, DeleteUser,
    PlaceNamespace, Placed,
};
use crate::shard::{Shard, ShardId};
use crate::*;

const EVENTS: ShardId = ShardId(1);

fn change(change: ChangeCatalog) -> Command {
    Command::ChangeCatalog(change.into())
}

fn create_clicks() -> Command {
    let namespace = "clicks".into();
    Command::CreateNamespace(CreateNamespace { namespace })
}

fn place(shard: ShardId) -> Command {
    let namespace = "clicks".into();
    change(ChangeCatalog::Place(PlaceNamespace { namespace, shard }))
}

fn placed(main: &Script) -> Placed {
    Placed {
        namespace: "clicks".into(),
        placement: main.state.placement("clicks").unwrap(),
    }
}

fn copy(shard: &mut Script, differences: CopyCatalog) {
    let copy = CopyCatalog {
        copies: shard.state.catalog().map_or(0, |it| it.copies),
        own: EVENTS,
        ..differences
    };
    assert_eq!(shard.run(change(ChangeCatalog::Copy(copy))), Outcome::Done);
}

fn copy_placement(shard: &mut Script, placed: Placed) {
    let placed = vec![placed];
    copy(
        shard,
        CopyCatalog {
            placed,
            ..Default::default()
        },
    );
}

fn field(rejection: Rejection) -> &'static str {
    match rejection {
        Rejection::InvalidField { field, .. } => field,
        other => panic!("{other:?}"),
    }
}

/// `main` with two other shards, and the first of those.
fn cluster() -> (Script, Script) {
    let (mut main, mut events) = (Script::newest(), Script::newest());
    for (name, cluster_id) in [("events", 8), ("jobs", 9)] {
        let name = name.into();
        main.run(change(ChangeCatalog::Add(Shard {
            name,
            cluster_id,
            ..Shard::default()
        })));
    }
    copy(&mut events, CopyCatalog::default());
    (main, events)
}

#[test]
fn a_name_is_free_again_only_when_its_owner_has_deleted_it() {
    let (mut main, mut events) = cluster();
    assert_eq!(field(events.refused(create_clicks())), "placement");
    main.run(place(EVENTS));
    assert_eq!(field(main.refused(create_clicks())), "placement");
    assert_eq!(field(main.refused(place(ShardId(2)))), "shard");
    assert_eq!(
        field(main.refused(change(ChangeCatalog::Remove(EVENTS)))),
        "shard"
    );
    let first = placed(&main);
    copy_placement(&mut events, first.clone());
    assert!(events.state.namespaces().eq(["clicks"]));

    let namespace = "clicks".into();
    events.run(Command::DeleteNamespace(DeleteNamespace { namespace }));
    copy_placement(&mut events, first.clone());
    assert!(!events.state.has_namespace("clicks"));
    assert_eq!(events.state.catalog().unwrap().deleted, ["clicks"]);
    main.run(change(ChangeCatalog::Release(first.clone())));

    // A late repetition must not free the next namespace of that name.
    main.run(place(EVENTS));
    main.run(change(ChangeCatalog::Release(first)));
    copy_placement(&mut events, placed(&main));
    assert!(events.state.has_namespace("clicks"));
    assert!(events.state.catalog().unwrap().deleted.is_empty());
}

#[test]
fn differences_from_an_older_copy_are_ignored() {
    let (mut main, mut events) = cluster();
    main.run(place(EVENTS));
    let late = CopyCatalog {
        own: EVENTS,
        placed: vec![placed(&main)],
        ..CopyCatalog::default()
    };
    events.run(change(ChangeCatalog::Copy(late)));
    assert_eq!(events.state.namespaces().count(), 0);
}

#[test]
fn a_shard_has_ids_of_its_own() {
    let (mut main, mut events) = cluster();
    main.run(place(EVENTS));
    copy_placement(&mut events, placed(&main));
    events.run(Command::CreateQueue(CreateQueue {
        namespace: "clicks".into(),
        queue: "q".into(),
        settings: QueueSettings::default(),
    }));
    let restored = State::restore(events.state.rows()).unwrap();
    assert_eq!(
        ShardId::of_id(restored.queue("clicks", "q").unwrap().id.0),
        EVENTS
    );
}

#[test]
fn a_group_that_has_served_cannot_become_a_shard() {
    let mut used = Script::newest_with(QueueSettings::default());
    let first = CopyCatalog {
        own: EVENTS,
        ..Default::default()
    };
    assert_eq!(
        field(used.refused(change(ChangeCatalog::Copy(first)))),
        "shard"
    );
}

#[test]
fn users_change_only_by_a_copy_and_one_displaces_its_namesake() {
    let (_, mut events) = cluster();
    for id in [UserId(4), UserId(5)] {
        let name = "tracker".into();
        let users = vec![Arc::new(UserRow {
            id,
            name,
            ..UserRow::anonymous()
        })];
        copy(
            &mut events,
            CopyCatalog {
                users,
                ..Default::default()
            },
        );
    }
    let restored = State::restore(events.state.rows()).unwrap();
    assert_eq!(restored.user("tracker").unwrap().id, UserId(5));
    assert_eq!(restored.user_by_id(UserId(4)), None);
    let name = "tracker".into();
    assert_eq!(
        field(events.refused(Command::DeleteUser(DeleteUser { name }))),
        "shard"
    );
}

#[test]
fn a_restored_shard_knows_no_nodes_and_takes_the_place_of_the_old_one() {
    let (mut main, mut events) = cluster();
    main.run(place(EVENTS));
    let mut shards = main.state.catalog().unwrap().shards.clone();
    shards[0].nodes.push(Default::default());
    let with_nodes = CopyCatalog {
        shards,
        ..Default::default()
    };
    copy(&mut events, with_nodes);
    events.state.take_over(77, 5).unwrap();
    let restored = State::restore(events.state.rows()).unwrap();
    let known = restored.catalog().unwrap();
    assert!(known.shards.iter().all(|it| it.nodes.is_empty()));

    let back = known.shard(EVENTS).unwrap().clone();
    let as_jobs = Shard {
        id: ShardId(2),
        ..back.clone()
    };
    assert_eq!(
        field(main.refused(change(ChangeCatalog::Attach(as_jobs)))),
        "shard"
    );
    main.run(change(ChangeCatalog::Attach(back)));
    let now = main.state.catalog().unwrap().shard(EVENTS).unwrap();
    assert_eq!((now.cluster_id, now.hash_seed), (77, 5));
    assert_eq!(placed(&main).placement.shard, EVENTS);
}
