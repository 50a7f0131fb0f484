//! Whether a stream will fill a disk before one of its limits stops its growth. A full disk stops the publishes to all queues.

use std::collections::VecDeque;

use ticketrail_client::QueueSettings;
use ticketrail_views::overview::QueueRow;
use ticketrail_views::text::units::count_of;

use super::sentence::Sentence;
use super::{Kind, Need, Snooze, Subject, Weight};

/// How often a stream's size is sampled. An hour of samples is kept.
const NOTE_EVERY_MS: u64 = 300_000;
const NOTES_MAX: usize = 12;
/// The stream must have grown over this many consecutive samples, so that a one-off import is not taken for a trend.
const NOTES_MIN: usize = 3;
/// Alert if the disk will be full within this many seconds. Three days cover a weekend.
const HORIZON_S: f64 = 3.0 * 86_400.0;

/// Samples of a stream's size as (time in ms, bytes). They are cleared whenever the stream stops growing.
#[derive(Debug, Clone, Default)]
pub(in crate::live) struct StreamMemory(VecDeque<(u64, u64)>);

impl StreamMemory {
    /// Records a poll at time `at`, and returns an alert if the stream will fill a disk. `free_bytes` is the least free space of any node.
    pub(in crate::live) fn note(
        &mut self,
        row: &QueueRow,
        free_bytes: Option<u64>,
        at: u64,
    ) -> Option<Need> {
        let bytes = row.stream?.bytes;
        let (per_second, free) = (self.growth(bytes, at)?, free_bytes? as f64);
        let limits = &row.settings;
        let mean_bytes = bytes as f64 / row.stats.kept.max(1) as f64;
        let max_age = ticketrail_views::json::duration(limits.max_age.as_ref());
        let still_to_come = [
            Some(per_second * HORIZON_S),
            max_age.map(|max| per_second * max.as_secs_f64()),
            bytes_max(limits).map(|max| max.saturating_sub(bytes) as f64),
            (limits.max_messages).map(|max| max.saturating_sub(row.stats.kept) as f64 * mean_bytes),
        ];
        if still_to_come.into_iter().flatten().any(|more| more <= free) {
            return None;
        }
        let hours = count_of((free / per_second / 3_600.0).ceil().max(1.0) as u64, "hour");
        let words = format!(
            " will fill a disk within {hours} if it keeps growing: then nobody can publish"
        );
        let sentence = Sentence::about(&row.name).says(words);
        let kind = Kind::FillsDisk;
        Some(Need {
            messages: row.stats.kept,
            aside: Snooze::of(&row.labels, None, kind, row.stats.kept, at),
            ..Need::new(kind, Weight::Grave, Subject::queue(row), sentence)
        })
    }

    /// The stream's growth in bytes per second, if it is steady.
    fn growth(&mut self, bytes: u64, at: u64) -> Option<f64> {
        let notes = &mut self.0;
        let last = notes.back().copied();
        if last.is_none_or(|(then, _)| at.abs_diff(then) >= NOTE_EVERY_MS) {
            if last.is_some_and(|(then, before)| at < then || bytes <= before) {
                notes.clear();
            }
            if notes.len() == NOTES_MAX {
                notes.pop_front();
            }
            notes.push_back((at, bytes));
        }
        let (first, last) = (notes.front()?, notes.back()?);
        let seconds = (last.0 - first.0) as f64 / 1_000.0;
        (notes.len() >= NOTES_MIN).then(|| (last.1 - first.1) as f64 / seconds)
    }
}

/// The size at which a stream's limits on bytes stop its growth, if its partitions fill evenly.
pub(super) fn bytes_max(limits: &QueueSettings) -> Option<u64> {
    let partitions = limits.partitions.unwrap_or(1);
    let of_partitions = (limits.max_partition_bytes).map(|max| max.saturating_mul(partitions));
    limits.max_bytes.into_iter().chain(of_partitions).min()
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ticketrail_client::proto::StreamState;

    use super::*;

    /// The alert's text after 20 minutes with 36 MB free, if the stream gets a 60 KB message per minute for the first `minutes`.
    fn told(settings: QueueSettings, minutes: u64) -> Option<String> {
        let (mut memory, mut row) = (StreamMemory::default(), QueueRow::default());
        (row.name, row.settings) = ("events".to_owned(), settings);
        let mut need = None;
        for minute in 0..=20 {
            row.stats.kept = minute.min(minutes);
            row.stream = Some(StreamState {
                bytes: 60_000 * row.stats.kept,
                ..StreamState::default()
            });
            need = memory.note(&row, Some(36_000_000), 60_000 * minute);
        }
        need.map(|need| need.sentence.text())
    }

    #[test]
    fn a_stream_fills_the_disk_unless_a_limit_comes_first_or_it_stops_growing() {
        let fills = "`events` will fill a disk within 10 hours if it keeps growing: then nobody can publish";
        let limited = |hours: u64, max_bytes, max_messages| QueueSettings {
            max_age: Duration::from_secs(3_600 * hours).try_into().ok(),
            max_bytes: Some(max_bytes),
            max_messages: Some(max_messages),
            ..QueueSettings::default()
        };
        for (settings, minutes, is_told) in [
            (QueueSettings::default(), 20, true),
            (QueueSettings::default(), 2, false),
            (limited(11, 40_000_000, 700), 20, true),
            (limited(9, 40_000_000, 700), 20, false),
            (limited(11, 30_000_000, 700), 20, false),
            (limited(11, 40_000_000, 500), 20, false),
        ] {
            let found = told(settings.clone(), minutes);
            assert_eq!(found.as_deref(), is_told.then_some(fills), "{settings:?}");
        }
    }
}
