//! Whether an open transaction has held back a stream's readers for long, and whether its compaction falls behind.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use ticketrail_views::json::duration;
use ticketrail_views::overview::QueueRow;

use super::sentence::{Sentence, waits};
use super::{Kind, Need, Snooze, Subject, Weight};
use crate::live::row::millis;

/// Well above the minute after which most producers' transactions time out.
const HELD_BACK_MS: u64 = 300_000;
/// How long a compaction must be overdue.
const OVERDUE: Duration = Duration::from_secs(900);
/// How long that must last. On a quiet stream, a compaction counts as long overdue from the moment at which it becomes due.
const OVERDUE_SEEN_MS: u64 = 300_000;

/// What is remembered of a stream's delays between polls.
#[derive(Debug, Clone, Default)]
pub(in crate::live) struct DelayMemory {
    /// The first of the consecutive polls at which the compaction was overdue.
    overdue_from: Option<u64>,
}

impl DelayMemory {
    /// Records a poll at time `at`, and returns the stream's alerts, the worst first.
    pub(in crate::live) fn note(&mut self, row: &QueueRow, at: u64) -> Vec<Need> {
        held_back(row, at)
            .into_iter()
            .chain(self.overdue(row, at))
            .collect()
    }

    fn overdue(&mut self, row: &QueueRow, at: u64) -> Option<Need> {
        let overdue = duration(row.stats.compaction_overdue.as_ref());
        let is_overdue = overdue.is_some_and(|overdue| overdue >= OVERDUE);
        self.overdue_from = is_overdue.then_some(self.overdue_from.unwrap_or(at));
        if at.saturating_sub(self.overdue_from?) < OVERDUE_SEEN_MS {
            return None;
        }
        let words = " is overdue for compaction: replaced messages still take space";
        let sentence = Sentence::about(&row.name).says(words);
        let (kind, messages) = (Kind::CompactionOverdue, row.stats.kept);
        Some(Need {
            messages,
            aside: Snooze::of(&row.labels, None, kind, messages, at),
            ..Need::new(kind, Weight::Notable, Subject::queue(row), sentence)
        })
    }
}

fn held_back(row: &QueueRow, at: u64) -> Option<Need> {
    let since = SystemTime::try_from(row.stats.held_since?).ok()?;
    let since = millis(since.duration_since(UNIX_EPOCH).ok()?);
    if at.saturating_sub(since) < HELD_BACK_MS {
        return None;
    }
    let (kind, messages) = (Kind::HeldBack, row.stats.held_back);
    let sentence = Sentence::about(&row.name)
        .says(" has had its readers held back by an open transaction for ")
        .age(since)
        .says(format!(": {}", waits(messages)));
    Some(Need {
        messages,
        aside: Snooze::of(&row.labels, None, kind, messages, at),
        ..Need::new(kind, Weight::Grave, Subject::queue(row), sentence)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn events() -> QueueRow {
        let mut row = QueueRow::default();
        row.name = "events".to_owned();
        row
    }

    #[test]
    fn readers_that_are_held_back_are_told_of_after_five_minutes() {
        let (mut memory, mut row) = (DelayMemory::default(), events());
        assert_eq!(memory.note(&row, 900_000), []);
        row.stats.held_back = 7;
        row.stats.held_since = Some((UNIX_EPOCH + Duration::from_secs(900)).into());
        assert_eq!(memory.note(&row, 1_199_000), []);
        assert_eq!(
            memory.note(&row, 1_200_000)[0].sentence.text(),
            "`events` has had its readers held back by an open transaction for 900..: 7 messages are waiting"
        );
    }

    #[test]
    fn a_compaction_is_told_of_only_if_it_stays_overdue() {
        let (mut memory, mut row) = (DelayMemory::default(), events());
        for (minute, overdue_minutes, is_told) in [
            (0, 600, false),
            (1, 0, false),
            (10, 15, false),
            (14, 19, false),
            (15, 20, true),
            (16, 1, false),
        ] {
            let overdue = Duration::from_secs(60 * overdue_minutes);
            row.stats.compaction_overdue = overdue.try_into().ok();
            let needs = memory.note(&row, 60_000 * minute);
            assert_eq!(needs.len(), usize::from(is_told), "minute {minute}");
        }
    }
}
