//! What a backup's folder has, and how that is shown.
//!
//! The backup of a cluster with several shards has *parts*: a folder with a backup of each shard, under its name. That of `main` is
//! taken last, and lists the others.

use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use serde_json::{Value, json};
use ticketrail_server::backup::{BackupContents, MAIN};
use ticketrail_views::text::units::{count_of, show_bytes, show_count};

use crate::restore_point;

pub(crate) fn has_parts(folder: &Path) -> bool {
    !folder.join("manifest").is_file() && folder.join(MAIN).join("manifest").exists()
}

/// The URL of the archive in a folder that has no backup.
pub(crate) fn archive_in(folder: &Path) -> Option<String> {
    restore_point::url_of(folder).filter(|_| !folder.join("manifest").exists())
}

/// The name of a backup's shard, if its cluster had several.
pub(crate) fn shard_of(contents: &BackupContents) -> Option<&str> {
    (!contents.other_shards.is_empty()).then(|| contents.shard.as_deref().unwrap_or(MAIN))
}

/// A line for each part.
pub(crate) fn parts_in_words(parts: &[BackupContents]) -> String {
    let line = |it: &BackupContents| {
        format!(
            "\n  {}: {}",
            it.shard.as_deref().unwrap_or(MAIN),
            in_words(it)
        )
    };
    parts.iter().map(line).collect()
}

/// The object of the first part, which is that of `main`, with the sums of all.
pub(crate) fn parts_as_json(parts: &[BackupContents]) -> Value {
    let all = Vec::from_iter(parts.iter().map(as_json));
    let mut whole = all.first().cloned().unwrap_or_default();
    for key in ["queues", "messages", "message_bytes", "file_bytes"] {
        whole[key] = json!(all.iter().filter_map(|it| it[key].as_u64()).sum::<u64>());
    }
    let streams = all.iter().filter_map(|it| it["streams"].as_array());
    whole["streams"] = streams.flatten().cloned().collect();
    whole.as_object_mut().map(|it| it.remove("shard"));
    whole["shards"] = json!(all);
    whole
}

pub(crate) fn in_words(contents: &BackupContents) -> String {
    let BackupContents {
        manifest,
        queues,
        messages,
        message_bytes,
        ..
    } = contents;
    format!(
        "{} ({}) in {}, up to entry {} of cluster {:032x}, {} of files",
        count_of(*messages, "message"),
        show_bytes(*message_bytes),
        count_of(*queues, "queue"),
        show_count(manifest.last.index),
        manifest.owner.cluster_id,
        show_bytes(manifest.file_bytes())
    )
}

pub(crate) fn as_json(contents: &BackupContents) -> Value {
    let manifest = &contents.manifest;
    let streams = contents.stream_ends.iter().map(|((namespace, stream), end)| {
        json!({ "namespace": namespace, "stream": stream, "end_offset": end })
    });
    let taken_at = UNIX_EPOCH + Duration::from_millis(manifest.taken_at_ms);
    let mut object = json!({
        "cluster_id": format!("{:032x}", manifest.owner.cluster_id),
        "node_id": manifest.owner.node_id,
        "last_index": manifest.last.index,
        "last_term": manifest.last.term,
        "taken_at": ticketrail_views::json::time(Some(&taken_at.into())),
        "taken_at_ms": manifest.taken_at_ms,
        "queues": contents.queues,
        "streams": streams.collect::<Value>(),
        "users": contents.users,
        "open": contents.is_open,
        "messages": contents.messages,
        "message_bytes": contents.message_bytes,
        "file_bytes": manifest.file_bytes(),
    });
    if let Some(shard) = shard_of(contents) {
        object["shard"] = json!(shard);
    }
    object
}
