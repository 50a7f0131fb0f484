//! Settings that a stream or a group cannot have. `input` has the cluster, and sees that they change nothing.

use ticketrail_proto::v1::{self, QueueSettings};
use tonic::Code;

use super::input::{JOINED, told};
use super::{LATEST, create, keeping, mask, ok};
use crate::bad_input::invalid;
use crate::dead_letters::to_queue;
use crate::support::{Cluster, seconds};

type Set = fn(&mut QueueSettings);

fn with(mut settings: QueueSettings, set: Set) -> Option<QueueSettings> {
    set(&mut settings);
    Some(settings)
}

pub(super) async fn of_new_queues(cluster: &Cluster) {
    let table: [(Set, &str); 11] = [
        (|s| s.max_messages = None, "keep_forever"),
        (|s| s.keep_forever = true, "keep_forever"),
        (|s| s.max_age = seconds(0), "max_age"),
        (|s| s.max_age = seconds(-1), "max_age"),
        (|s| s.max_bytes = Some(0), "max_bytes"),
        (|s| s.message_ttl = seconds(60), "message_ttl"),
        (
            |s| s.overflow = v1::OverflowPolicy::RejectPublish as i32,
            "overflow",
        ),
        (|s| s.lease_duration = seconds(30), "lease_duration"),
        (|s| s.dead_letter = to_queue("jobs"), "dead_letter"),
        (|s| s.idle_expiry = seconds(60), "idle_expiry"),
        (|s| (s.kind, s.max_age) = (0, seconds(60)), "max_age"),
    ];
    for (set, setting) in table {
        let request = v1::CreateQueueRequest {
            name: "new".to_owned(),
            settings: with(keeping(3), set),
            ..Default::default()
        };
        invalid(
            cluster.topology(0).create_queue(request).await,
            &format!("settings.{setting}"),
        );
    }
    let as_work_queue = v1::CreateQueueRequest {
        name: "orders".to_owned(),
        ..Default::default()
    };
    let sentence = told(
        cluster.topology(0).create_queue(as_work_queue).await,
        Code::AlreadyExists,
        "ALREADY_EXISTS",
    );
    assert!(sentence.contains("kind"), "{sentence}");
}

pub(super) async fn of_groups(cluster: &Cluster) {
    let mut streams = cluster.streams(0);
    let table: [(Set, &str, &str); 6] = [
        (|s| s.max_age = seconds(60), "max_age", "max_age"),
        (|s| s.max_messages = Some(1), "max_messages", "max_messages"),
        (
            |s| s.message_ttl = seconds(60),
            "message_ttl",
            "message_ttl",
        ),
        (|s| s.kind = 2, "max_deliveries", "kind"),
        (
            |s| s.lease_duration = seconds(0),
            "lease_duration",
            "lease_duration",
        ),
        (
            |s| s.dead_letter = to_queue("orders"),
            "dead_letter",
            "dead_letter",
        ),
    ];
    for (set, path, field) in table {
        let (settings, field) = (
            with(QueueSettings::default(), set),
            format!("settings.{field}"),
        );
        let request = v1::CreateGroupRequest {
            settings: settings.clone(),
            ..create("new", LATEST)
        };
        invalid(streams.create_group(request).await, &field);
        let request = v1::UpdateGroupRequest {
            stream: "orders".to_owned(),
            name: "billing".to_owned(),
            settings,
            update_mask: mask(&[path]),
            ..Default::default()
        };
        invalid(streams.update_group(request).await, &field);
    }
    let other = v1::CreateGroupRequest {
        settings: with(QueueSettings::default(), |s| s.max_deliveries = Some(3)),
        ..create("billing", LATEST)
    };
    let sentence = told(
        streams.create_group(other).await,
        Code::AlreadyExists,
        "ALREADY_EXISTS",
    );
    assert!(
        sentence.contains("the group") && sentence.contains("max_deliveries"),
        "{sentence}"
    );
}

fn update(queue: &str, paths: &[&str], set: Set) -> v1::UpdateQueueRequest {
    v1::UpdateQueueRequest {
        name: queue.to_owned(),
        settings: with(QueueSettings::default(), set),
        update_mask: mask(paths),
        ..Default::default()
    }
}

pub(super) async fn changes_of_queues(cluster: &Cluster) {
    for (request, field) in [
        (
            update("orders", &["max_messages"], |_| {}),
            "settings.keep_forever",
        ),
        (
            update("orders", &["keep_forever", "max_bytes"], |s| {
                (s.keep_forever, s.max_bytes) = (true, Some(9))
            }),
            "settings.keep_forever",
        ),
        (update("orders", &["overflow"], |_| {}), "settings.overflow"),
        (
            update("orders", &["max_age"], |s| {
                (s.kind, s.max_age) = (1, seconds(60))
            }),
            "settings.kind",
        ),
        (
            update("jobs", &["max_age"], |s| s.max_age = seconds(60)),
            "settings.max_age",
        ),
        (
            update("jobs", &["kind"], |s| s.kind = 2),
            "update_mask.paths[0]",
        ),
        (update(JOINED, &["max_deliveries"], |_| {}), "name"),
    ] {
        invalid(cluster.topology(0).update_queue(request).await, field);
    }
}

pub(super) async fn retention_is_changed_by_name(cluster: &Cluster) {
    let mut topology = cluster.topology(0);
    let forever = update("orders", &["keep_forever"], |s| s.keep_forever = true);
    let stream = ok(topology.update_queue(forever).await).queue.unwrap();
    assert_eq!(
        stream.settings,
        with(keeping(3), |s| (s.max_messages, s.keep_forever) =
            (None, true))
    );
    let lower = update("orders", &["max_messages"], |s| s.max_messages = Some(1));
    let stream = ok(topology.update_queue(lower).await).queue.unwrap();
    assert_eq!(
        (stream.settings, stream.stream.unwrap().first_offset),
        (Some(keeping(1)), 4)
    );
}
