//! The settings for keys and ids: who has them, and how they change.

use ticketrail_proto::v1::{self, DeduplicationMode, KeyFailurePolicy};
use tonic::Status;

use super::{create_group, stream_settings};
use crate::bad_input::invalid;
use crate::support::{Cluster, seconds};

const WINDOW: &str = "settings.deduplication_window";

pub(super) async fn stories(cluster: &Cluster) {
    each_kind_has_its_own(cluster).await;
    an_update_leaves_no_window_beside_until_done(cluster).await;
    a_topology_changes_them(cluster).await;
}

fn window(length: i64) -> v1::QueueSettings {
    v1::QueueSettings {
        deduplication_window: seconds(length),
        ..Default::default()
    }
}

fn until_done() -> v1::QueueSettings {
    v1::QueueSettings {
        deduplication: DeduplicationMode::UntilDone as i32,
        ..Default::default()
    }
}

fn holding() -> v1::QueueSettings {
    v1::QueueSettings {
        on_key_failure: KeyFailurePolicy::Hold as i32,
        ..Default::default()
    }
}

fn of_stream(settings: v1::QueueSettings) -> v1::QueueSettings {
    v1::QueueSettings {
        kind: stream_settings().kind,
        keep_forever: true,
        ..settings
    }
}

async fn create(
    cluster: &Cluster,
    name: &str,
    settings: v1::QueueSettings,
) -> Result<v1::QueueSettings, Status> {
    let request = v1::CreateQueueRequest {
        name: name.to_owned(),
        settings: Some(settings),
        ..Default::default()
    };
    let created = cluster.topology(0).create_queue(request).await?;
    Ok(created.into_inner().queue.unwrap().settings.unwrap())
}

async fn each_kind_has_its_own(cluster: &Cluster) {
    let both = v1::QueueSettings {
        deduplication_window: seconds(60),
        ..until_done()
    };
    for (settings, field) in [
        (window(19), WINDOW),
        (window(7 * 86_400 + 1), WINDOW),
        (both, WINDOW),
        (of_stream(until_done()), "settings.deduplication"),
        (of_stream(holding()), "settings.on_key_failure"),
    ] {
        invalid(create(cluster, "wrong", settings).await, field);
    }
    let told = create(cluster, "kinds", of_stream(window(20)))
        .await
        .unwrap();
    assert_eq!(told.deduplication_window, seconds(20));
    invalid(
        create_group(cluster, "kinds", "a", window(20)).await,
        WINDOW,
    );
    invalid(
        create_group(cluster, "kinds", "a", until_done()).await,
        "settings.deduplication",
    );
    let told = create_group(cluster, "kinds", "a", holding())
        .await
        .unwrap()
        .settings
        .unwrap();
    assert_eq!(told.on_key_failure(), KeyFailurePolicy::Hold);
    create_group(cluster, "kinds", "a", told)
        .await
        .expect("what is told may be declared again");
}

async fn an_update_leaves_no_window_beside_until_done(cluster: &Cluster) {
    create(cluster, "updated", window(600)).await.unwrap();
    let update = async |path: &str, settings| {
        let request = v1::UpdateQueueRequest {
            name: "updated".to_owned(),
            settings: Some(settings),
            update_mask: Some(prost_types::FieldMask {
                paths: vec![path.to_owned()],
            }),
            ..Default::default()
        };
        let updated = cluster.topology(1).update_queue(request).await?;
        Ok::<_, Status>(updated.into_inner().queue.unwrap().settings.unwrap())
    };
    let told = update("on_key_failure", holding()).await.unwrap();
    assert_eq!(
        (told.on_key_failure(), told.deduplication_window),
        (KeyFailurePolicy::Hold, seconds(600))
    );
    invalid(update("deduplication_window", window(19)).await, WINDOW);
    let told = update("deduplication", until_done()).await.unwrap();
    assert_eq!(
        (told.deduplication(), told.deduplication_window),
        (DeduplicationMode::UntilDone, None)
    );
    create(cluster, "updated", told)
        .await
        .expect("what is told may be declared again");
    invalid(update("deduplication_window", window(60)).await, WINDOW);
}

async fn a_topology_changes_them(cluster: &Cluster) {
    let apply = async |settings| {
        let queue = v1::DeclaredQueue {
            name: "declared".to_owned(),
            settings: Some(settings),
            ..Default::default()
        };
        let request = v1::ApplyTopologyRequest {
            topology: Some(v1::Topology {
                queues: vec![queue],
                ..Default::default()
            }),
            ..Default::default()
        };
        let applied = cluster.topology(2).apply_topology(request).await.unwrap();
        let changes = applied.into_inner().changes.into_iter();
        let settings = changes.flat_map(|change| change.settings);
        let words = |change: v1::SettingChange| {
            format!("{}: {} to {}", change.name, change.before, change.after)
        };
        settings.map(words).collect::<Vec<_>>()
    };
    apply(window(600)).await;
    assert_eq!(
        apply(window(300)).await,
        ["deduplication_window: 10m to 5m"]
    );
    assert_eq!(
        apply(until_done()).await,
        ["deduplication: window to until_done"]
    );
    let changed = apply(holding()).await;
    assert_eq!(
        changed,
        [
            "on_key_failure: go_on to hold",
            "deduplication: until_done to window"
        ]
    );
    assert!(apply(holding()).await.is_empty());
}
