//! The status of the archive, and the objects that fail their check.

use std::time::SystemTime;

use prost_types::Timestamp;
use serde_json::{Value, json};
use ticketrail_client::proto::{ArchiveFault, ArchiveStatus};
use ticketrail_views::json::time;
use ticketrail_views::overview::KnownNode;
use ticketrail_views::text::units::{count_of, show_about, show_bytes};

use super::{about, lines, name, pairs, second, table};

/// One line for each setting.
pub(crate) fn settings(status: &ArchiveStatus) -> [String; 2] {
    let settings = status.settings.unwrap_or_default();
    let local = settings
        .keep_local_bytes
        .map_or("half of a node's disk".to_owned(), show_bytes);
    [
        format!(
            "a restore point is taken every {}, and kept for {}",
            about(status.restore_point_interval.as_ref()),
            about(settings.keep_restore_points.as_ref())
        ),
        format!(
            "the oldest messages of streams leave the disks beyond {local}, except for the newest part of the log"
        ),
    ]
}

pub(crate) fn text(status: &ArchiveStatus, nodes: &[KnownNode<'_>], now: SystemTime) -> String {
    let ago = |at: Timestamp| {
        let age = SystemTime::try_from(at)
            .ok()
            .and_then(|at| now.duration_since(at).ok());
        format!(
            "{} ({} ago)",
            second(Some(&at)),
            show_about(age.unwrap_or_default())
        )
    };
    let point = |at: Option<Timestamp>| at.map_or("none yet".to_owned(), ago);
    let [every, local] = settings(status);
    let mut rows = vec![
        ("url", super::or_dash(name(&status.url).to_string())),
        ("folder", status.folder.clone()),
        (
            "state",
            if status.is_disabling {
                "being disabled"
            } else {
                "on"
            }
            .to_owned(),
        ),
        ("newest restore point", point(status.newest_restore_point)),
        ("oldest restore point", point(status.oldest_restore_point)),
        (
            "restore points",
            format!(
                "{}, with {}; {every}",
                status.restore_points,
                show_bytes(status.restore_point_bytes)
            ),
        ),
        (
            "messages",
            format!(
                "{} in {}; {local}",
                show_bytes(status.pack_bytes),
                count_of(status.packs, "pack")
            ),
        ),
        (
            "not uploaded yet",
            format!("at most {}", show_bytes(status.waiting_bytes)),
        ),
        ("to be deleted", show_bytes(status.retired_bytes)),
    ];
    if !status.needed_folders.is_empty() {
        let (folders, left) = (
            status.needed_folders.join(", "),
            show_bytes(status.bytes_to_copy),
        );
        rows.push((
            "still needs folders",
            format!("{folders}, with {left} left to copy"),
        ));
    }
    let mut of_nodes = table(&["node", "streams", "uploaded", "downloaded", "state"]);
    let mut failures = String::new();
    for node in nodes {
        let id = node.node_id.to_string();
        let Some(own) = own(node) else {
            of_nodes.add_row([&id, "-", "-", "-", "no answer"]);
            continue;
        };
        let state = match (own.failures.is_empty(), status.is_disabling) {
            (false, _) => "failing".to_owned(),
            (true, true) if !status.complete_node_ids.contains(&node.node_id) => {
                format!("fetching, {} left", show_bytes(own.bytes_to_fetch))
            }
            (true, _) => "ok".to_owned(),
        };
        let streams = if own.is_offloaded {
            "partly archived"
        } else {
            "all local"
        }
        .to_owned();
        of_nodes.add_row([
            id,
            streams,
            show_bytes(own.bytes_written),
            show_bytes(own.bytes_read),
            state,
        ]);
        for it in &own.failures {
            let (work, since) = (it.work.replace('_', " "), second(it.since.as_ref()));
            failures += &format!(
                "\nnode {}: {work} fails since {since}: {}",
                node.node_id,
                name(&it.message)
            );
        }
    }
    format!("{}\n\n{}{failures}", pairs(&rows), lines(&of_nodes))
}

/// The lines of `cluster status` for the work that fails on a node. They leave the cause to `archive status`.
pub(crate) fn remarks(node: &KnownNode<'_>) -> Vec<String> {
    let failures = own(node).into_iter().flat_map(|own| &own.failures);
    Vec::from_iter(failures.map(|it| {
        format!(
            "warning: on node {}, the archive's {} fails since {}: see `ticketrail archive status`",
            node.node_id,
            it.work.replace('_', " "),
            second(it.since.as_ref())
        )
    }))
}

fn own<'a>(node: &KnownNode<'a>) -> Option<&'a ArchiveStatus> {
    node.own?.archive.as_ref()
}

pub(crate) fn json(status: &ArchiveStatus) -> Value {
    let settings = status.settings.unwrap_or_default();
    let ms = |it: Option<prost_types::Duration>| {
        it.map(|it| it.seconds * 1_000 + i64::from(it.nanos) / 1_000_000)
    };
    json!({
        "state": if status.is_disabling { "disabling" } else { "on" },
        "url": status.url,
        "folder": status.folder,
        "keep_local_bytes": settings.keep_local_bytes,
        "restore_point_every_ms": ms(settings.restore_point_every),
        "keep_restore_points_ms": ms(settings.keep_restore_points),
        "delete_after_ms": ms(settings.delete_after),
        "restore_points": status.restore_points,
        "restore_point_bytes": status.restore_point_bytes,
        "oldest_restore_point": time(status.oldest_restore_point.as_ref()),
        "newest_restore_point": time(status.newest_restore_point.as_ref()),
        "packs": status.packs,
        "pack_bytes": status.pack_bytes,
        "waiting_bytes": status.waiting_bytes,
        "retired_bytes": status.retired_bytes,
        "needed_folders": status.needed_folders,
        "bytes_to_copy": status.bytes_to_copy,
    })
}

pub(crate) fn failures_json(node: &KnownNode<'_>) -> Value {
    let failures = own(node).into_iter().flat_map(|own| &own.failures);
    let failures = failures.map(
        |it| json!({ "work": it.work, "since": time(it.since.as_ref()), "message": it.message }),
    );
    failures.collect()
}

pub(crate) fn node_json(node: &KnownNode<'_>) -> Value {
    let own = own(node);
    json!({
        "node_id": node.node_id,
        "answers": node.own.is_some(),
        "offloaded": own.map(|it| it.is_offloaded),
        "bytes_written": own.map(|it| it.bytes_written),
        "bytes_read": own.map(|it| it.bytes_read),
        "bytes_to_fetch": own.map(|it| it.bytes_to_fetch),
        "failures": failures_json(node),
    })
}

pub(crate) fn faults(faults: &[ArchiveFault]) -> String {
    let mut rows = table(&["object", "is", "effect"]);
    for it in faults {
        let effect = if it.is_repaired {
            "none: it was replaced"
        } else {
            &it.effect
        };
        rows.add_row([
            it.object.as_str(),
            if it.is_missing { "missing" } else { "damaged" },
            effect,
        ]);
    }
    lines(&rows)
}

pub(crate) fn fault_json(it: &ArchiveFault) -> Value {
    json!({ "object": it.object, "missing": it.is_missing, "effect": it.effect, "repaired": it.is_repaired })
}
