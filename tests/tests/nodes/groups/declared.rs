//! Streams and groups in a declared topology.

use ticketrail_broker::limits::TOPOLOGY_GROUPS_MAX;
use ticketrail_proto::v1::stream_position::Kind;
use ticketrail_proto::v1::{self, topology_change};
use tonic::{Code, Response, Status};

use super::{EARLIEST, LATEST, at, keeping, ok, seek};
use crate::bad_input::{invalid, refused};
use crate::support::{Cluster, seconds};

fn group(name: &str, start: Option<v1::StreamPosition>) -> v1::DeclaredGroup {
    v1::DeclaredGroup {
        name: name.to_owned(),
        start,
        settings: None,
    }
}

fn topology(settings: v1::QueueSettings, groups: Vec<v1::DeclaredGroup>) -> v1::Topology {
    let stream = v1::DeclaredQueue {
        name: "orders".to_owned(),
        settings: Some(settings),
        groups,
        ..Default::default()
    };
    v1::Topology {
        queues: vec![stream],
        ..Default::default()
    }
}

async fn apply(
    cluster: &Cluster,
    topology: v1::Topology,
    delete_others: bool,
) -> Result<Response<v1::ApplyTopologyResponse>, Status> {
    let request = v1::ApplyTopologyRequest {
        topology: Some(topology),
        delete_others,
        ..Default::default()
    };
    cluster.topology(0).apply_topology(request).await
}

async fn changes(cluster: &Cluster, topology: v1::Topology, delete_others: bool) -> Vec<String> {
    let one = |change: &v1::TopologyChange| {
        let Some(topology_change::Subject::Queue(queue)) = &change.subject else {
            panic!("{change:?}")
        };
        let settings = change
            .settings
            .iter()
            .map(|setting| format!(" {}={}", setting.name, setting.after));
        format!(
            "{:?} {queue}/{}{}",
            change.kind(),
            change.group,
            settings.collect::<String>()
        )
    };
    let applied = ok(apply(cluster, topology, delete_others).await);
    applied.changes.iter().map(one).collect()
}

async fn exported(cluster: &Cluster) -> v1::Topology {
    let request = v1::ExportTopologyRequest::default();
    ok(cluster.topology(0).export_topology(request).await)
        .topology
        .unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn groups_are_declared_with_their_stream_and_keep_their_position() {
    let cluster = Cluster::start(1).await;
    let first = topology(keeping(10), vec![group("billing", EARLIEST)]);
    assert_eq!(
        changes(&cluster, first.clone(), false).await,
        ["Create orders/", "Create orders/billing"]
    );
    assert_eq!(exported(&cluster).await, first);
    cluster.publish(0, 0..5).await;

    let patient = v1::DeclaredGroup {
        settings: Some(v1::QueueSettings {
            lease_duration: seconds(60),
            ..Default::default()
        }),
        ..group("billing", LATEST)
    };
    let shorter = v1::QueueSettings {
        max_age: seconds(3_600),
        ..keeping(4)
    };
    let second = topology(
        shorter.clone(),
        vec![patient.clone(), group("mails", at(Kind::Offset(3)))],
    );
    let expected = [
        "Update orders/ max_age=1h max_messages=4",
        "Update orders/billing lease_duration=1m",
        "Create orders/mails",
    ];
    assert_eq!(changes(&cluster, second, false).await, expected);
    assert_eq!(cluster.group(0, "billing").await.lag, 4);
    assert_eq!(cluster.group(0, "mails").await.next_offset, 3);
    let before = exported(&cluster).await;
    assert_eq!(changes(&cluster, before.clone(), true).await, [""; 0]);

    wrong_declarations(&cluster).await;
    let without_mails = topology(shorter, vec![patient]);
    let lagging = apply(&cluster, without_mails.clone(), true).await;
    refused(lagging, Code::FailedPrecondition, "QUEUE_NOT_EMPTY", "");
    assert_eq!(exported(&cluster).await, before);
    ok(cluster.streams(0).seek_group(seek("mails", LATEST)).await);
    assert_eq!(
        changes(&cluster, without_mails, true).await,
        ["Delete orders/mails"]
    );
    ten_thousand_groups_are_planned(&cluster).await;
}

async fn ten_thousand_groups_are_planned(cluster: &Cluster) {
    let plan = async |count: usize| {
        let groups = (0..count).map(|number| group(&number.to_string(), EARLIEST));
        let request = v1::ApplyTopologyRequest {
            topology: Some(topology(keeping(4), groups.collect())),
            validate_only: true,
            ..Default::default()
        };
        cluster.topology(0).apply_topology(request).await
    };
    let planned = ok(plan(10_000).await).changes;
    let of_groups = planned.iter().filter(|change| !change.group.is_empty());
    assert_eq!(of_groups.count(), 10_000);
    let status = plan(TOPOLOGY_GROUPS_MAX + 1).await.unwrap_err();
    assert_eq!(status.code(), Code::InvalidArgument);
    assert!(status.message().contains("consumer groups"), "{status}");
}

/// Each would also change the retention.
async fn wrong_declarations(cluster: &Cluster) {
    let new = |start| group("new", start);
    let limited = v1::DeclaredGroup {
        settings: Some(v1::QueueSettings {
            max_bytes: Some(9),
            ..Default::default()
        }),
        ..new(LATEST)
    };
    let work_queue = v1::QueueSettings::default;
    for (settings, groups, field) in [
        (keeping(9), vec![new(None)], "groups[0].start"),
        (
            keeping(9),
            vec![new(at(Kind::Offset(0)))],
            "groups[0].start",
        ),
        (keeping(9), vec![new(LATEST), new(LATEST)], "groups[1].name"),
        (keeping(9), vec![limited], "groups[0].settings.max_bytes"),
        (work_queue(), vec![new(LATEST)], "groups"),
        (work_queue(), vec![], "settings.kind"),
    ] {
        invalid(
            apply(cluster, topology(settings, groups), false).await,
            &format!("topology.queues[0].{field}"),
        );
    }
}
