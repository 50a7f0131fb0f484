//! Streams: their retention and their contents.

use ticketrail_client::proto::StreamState;
use ticketrail_client::{QueueSettings, QueueStats};
use ticketrail_views::settings::Owner;
use ticketrail_views::text::times::show_with_zone;
use ticketrail_views::text::units::{count_of, show_about, show_bytes, show_count, show_duration};

use super::{duration, key, limits};

/// Summarises a stream's retention, as in `keeps 7d, 10GiB`.
pub(super) fn in_short(settings: &QueueSettings) -> String {
    let mut parts = vec![match retention(settings, "") {
        limits if limits.is_empty() && settings.compact => "keeps each key".to_owned(),
        limits if limits.is_empty() => "keeps all".to_owned(),
        limits => format!("keeps {limits}"),
    }];
    parts.extend(Owner::Stream.listed(settings));
    parts.extend(key::in_short(settings));
    parts.join("; ")
}

/// The state of a stream in a few words: `stream, 2 groups`.
pub(super) fn state(stream: &StreamState) -> String {
    let groups = u64::from(stream.groups);
    format!("stream, {}", count_of(groups, "group"))
}

pub(super) fn pairs(
    settings: &QueueSettings,
    stream: &StreamState,
    stats: &QueueStats,
) -> Vec<(&'static str, String)> {
    let keeps = match retention(settings, " message") {
        limits if limits.is_empty() && settings.compact => {
            "the last message of each key, for ever".to_owned()
        }
        limits if limits.is_empty() => "all messages, for ever".to_owned(),
        limits => format!("at most {limits}; then the oldest are cut"),
    };
    // With gaps or messages that are held back, the first and the last offset need not be those of the oldest and the newest message.
    let offsets = stream.end_offset.saturating_sub(stream.first_offset);
    let is_dense = stats.kept >= offsets && stats.held_back == 0;
    let message = |offset: u64, time: Option<_>| match time.and_then(show_with_zone) {
        Some(time) if !is_dense => time,
        Some(time) => format!("offset {} of {time}", show_count(offset)),
        None => "-".to_owned(),
    };
    let oldest = message(stream.first_offset, stream.first_time.as_ref());
    let last_offset = stream.end_offset.saturating_sub(1);
    let mut pairs = vec![("keeps", keeps)];
    pairs.extend(Owner::Stream.shown(settings));
    pairs.extend(key::settings_pairs(settings));
    pairs.extend([
        ("", String::new()),
        ("kept", show_count(stats.kept)),
        ("bytes", show_bytes(stream.bytes)),
        ("oldest", oldest),
        ("newest", message(last_offset, stream.last_time.as_ref())),
    ]);
    pairs.extend((!is_dense).then(|| ("first offset", show_count(stream.first_offset))));
    pairs.extend([
        ("next offset", show_count(stream.end_offset)),
        ("delayed", show_count(stats.delayed)),
    ]);
    if let Some(since) = stats.held_since.as_ref().and_then(show_with_zone) {
        let messages = count_of(stats.held_back, "message");
        let text = format!(
            "{messages} since {since}, by an open transaction; see `ticketrail transaction list`"
        );
        pairs.push(("held back", text));
    }
    if settings.compact {
        pairs.push(("last compaction", last_compaction(stats)));
    }
    pairs.extend(key::stats_pairs(stats));
    pairs.push(("", String::new()));
    let ever = [
        ("published", stats.published),
        ("dead-lettered in", stats.dead_lettered_in),
        ("moved in", stats.redriven_in),
        ("cut", stats.cut),
        ("purged", stats.purged),
    ];
    pairs.extend(ever.map(|(what, count)| (what, show_count(count))));
    pairs.extend((stats.moved > 0).then(|| ("deleted", show_count(stats.moved))));
    let shows_compacted = settings.compact || stats.compacted > 0;
    pairs.extend(shows_compacted.then(|| ("compacted", show_count(stats.compacted))));
    pairs.extend((stats.aborted > 0).then(|| ("aborted", show_count(stats.aborted))));
    pairs
}

fn last_compaction(stats: &QueueStats) -> String {
    let last = stats.compacted_at.as_ref().and_then(show_with_zone);
    let last = last.unwrap_or_else(|| "none yet".to_owned());
    match duration(stats.compaction_overdue.as_ref()) {
        Some(time) => format!("{last}; the next has been due for {}", show_about(time)),
        None => last,
    }
}

fn retention(settings: &QueueSettings, unit: &str) -> String {
    let age = duration(settings.max_age.as_ref()).map(show_duration);
    let each =
        (settings.max_partition_bytes).map(|max| format!("{} in each partition", show_bytes(max)));
    let all: Vec<String> = age
        .into_iter()
        .chain(limits::most(settings, unit))
        .chain(each)
        .collect();
    all.join(", ")
}
