//! Why messages wait for a group of Kafka's consumers.
//!
//! The rules for a queue do not fit. Progress shows only at commits, consumers that choose their own partitions are no members, and one
//! partition can be stuck while the others advance. So these rules watch the oldest message that no commit has passed.

use ticketrail_views::overview::GroupRow;

use super::growth::{Growth, Reading};
use super::queue::QueueState;
use super::sentence::waits;
use super::{Kind, Need, Weight};
use crate::live::row::millis;

/// How long the oldest message may stay the same. Kafka Streams commits every 30 s, and Kafka Connect every minute.
const STUCK_MS: u64 = 120_000;

/// What is remembered of such a group between polls.
#[derive(Debug, Clone, Default)]
pub(super) struct KafkaGroupMemory {
    watched_ms: u64,
    oldest: Option<Oldest>,
    /// Whether the console has seen a member or a commit.
    was_active: bool,
    committed: Option<u64>,
    growth: Growth,
}

/// The oldest pending message, and the poll that first saw it.
#[derive(Debug, Clone, Copy)]
struct Oldest {
    offset: u64,
    at: u64,
    watched_ms: u64,
    /// Its age then, if that was the first poll and the group had members. It may have been the oldest for so long.
    unseen_ms: u64,
}

impl KafkaGroupMemory {
    /// Records a poll at time `at`, `passed_ms` after the previous one. Returns the main reason why messages wait, if that needs attention.
    pub(super) fn note(&mut self, group: &GroupRow, at: u64, passed_ms: u64) -> Option<Need> {
        self.watched_ms += passed_ms;
        let (watched_ms, offset) = (self.watched_ms, group.oldest_pending_offset);
        let (has_members, done) = (group.row.consumers > 0, group.row.stats.acknowledged);
        let unseen_ms = match self.committed {
            None if has_members => millis(group.lag_time),
            _ => 0,
        };
        let has_committed = self.committed.replace(done).is_some_and(|old| old != done);
        self.was_active |= has_members || has_committed;
        let speed = self.growth.note_long(Reading {
            at: watched_ms,
            waiting: group.lag,
            done,
        });
        let same = self.oldest.filter(|oldest| oldest.offset == offset);
        self.oldest = (group.lag > 0).then_some(same.unwrap_or(Oldest {
            offset,
            at,
            watched_ms,
            unseen_ms,
        }));

        let (oldest, queue, waits) = (self.oldest?, QueueState::new(&group.row), waits(group.lag));
        let seen_ms = watched_ms - oldest.watched_ms;
        let is_stuck = match self.was_active {
            true => seen_ms + oldest.unseen_ms >= STUCK_MS,
            // A console that has just started reports an abandoned group at once.
            false => group.lag_time.as_millis() >= STUCK_MS.into(),
        };
        if !is_stuck {
            return speed.map(|speed| queue.grows(speed));
        }
        if has_members {
            let state = match seen_ms >= STUCK_MS {
                true => "stuck",
                // A group that works off a backlog has old messages too. Its next commit ends the alert.
                false => "stuck or far behind",
            };
            let words = format!(" is {state}: {waits}, and no commit has passed the oldest for ");
            let since = oldest.at.saturating_sub(oldest.unseen_ms);
            let sentence = queue.sentence(words).age(since);
            return Some(queue.need(Kind::Stuck, Weight::Grave, group.lag, sentence));
        }
        let weight = match self.was_active {
            true => Weight::Grave,
            false => Weight::Notable,
        };
        let sentence = queue.sentence(format!(" has no members: {waits}"));
        Some(queue.need(Kind::NoWorker, weight, group.lag, sentence))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    /// The first alert in ten minutes, with its second. Ten messages arrive each second. `progress` tells for a second how many are
    /// committed, and the offset of the oldest other one.
    fn first_alert(members: u32, progress: fn(u64) -> (u64, u64)) -> Option<(u64, Kind)> {
        let (mut memory, mut group) = (KafkaGroupMemory::default(), GroupRow::default());
        group.row.consumers = members;
        (1..600).find_map(|second| {
            let (done, oldest) = progress(second);
            (group.row.stats.acknowledged, group.oldest_pending_offset) = (done, oldest);
            group.lag = 10 * second + 5 - done;
            group.lag_time = Duration::from_secs(second - oldest / 10);
            Some((second, memory.note(&group, 1_000 * second, 1_000)?.kind))
        })
    }

    #[test]
    fn a_commit_each_minute_is_enough_with_or_without_members() {
        for members in [0, 3] {
            assert_eq!(first_alert(members, |s| (s / 60 * 600, s / 60 * 600)), None);
        }
    }

    #[test]
    fn one_stuck_partition_is_reported_while_the_others_advance() {
        assert_eq!(first_alert(3, |s| (9 * s, 0)), Some((120, Kind::Stuck)));
    }

    #[test]
    fn the_first_poll_dates_the_oldest_message_by_the_lag_time() {
        let (mut memory, mut group) = (KafkaGroupMemory::default(), GroupRow::default());
        (group.row.name, group.row.consumers) = ("events".to_owned(), 1);
        (group.lag, group.lag_time) = (5, Duration::from_secs(163));
        let need = memory.note(&group, 200_000, 0).unwrap();
        let told = "`events` is stuck or far behind: 5 messages are waiting, and no commit has passed the oldest for 37..";
        assert_eq!(need.sentence.text(), told);
        group.oldest_pending_offset = 1;
        assert_eq!(memory.note(&group, 201_000, 1_000), None);
    }

    #[test]
    fn an_abandoned_group_and_a_slow_one_are_told_apart() {
        assert_eq!(first_alert(0, |_| (0, 0)), Some((120, Kind::NoWorker)));
        assert_eq!(first_alert(3, |s| (5 * s, 5 * s)), Some((241, Kind::Grows)));
    }
}
