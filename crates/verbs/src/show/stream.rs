//! Streams: their retention and their contents.

use ticketrail_client::proto::StreamState;
use ticketrail_client::{QueueSettings, QueueStats};
use ticketrail_views::settings::Owner;
use ticketrail_views::text::times::show_with_zone;
use ticketrail_views::text::units::{count_of, show_bytes, show_count, show_duration};

use super::{duration, key, limits};

/// Summarises a stream's retention, as in `keeps 7d, 10GiB`.
pub(super) fn in_short(settings: &QueueSettings) -> String {
    let mut parts = vec![match retention(settings, "") {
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
        limits if limits.is_empty() => "all messages, for ever".to_owned(),
        limits => format!("at most {limits}; then the oldest are cut"),
    };
    let message = |offset: u64, time: Option<_>| match time.and_then(show_with_zone) {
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
        ("next offset", show_count(stream.end_offset)),
        ("delayed", show_count(stats.delayed)),
    ]);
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
    pairs
}

fn retention(settings: &QueueSettings, unit: &str) -> String {
    let age = duration(settings.max_age.as_ref()).map(show_duration);
    let all: Vec<String> = age
        .into_iter()
        .chain(limits::most(settings, unit))
        .collect();
    all.join(", ")
}
