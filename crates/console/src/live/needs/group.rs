//! Alerts for a consumer group: the same as for a work queue, plus messages lost to the stream's retention.

use ticketrail_views::overview::{GroupRow, QueueRow};
use ticketrail_views::text::units::count_of;

use super::kafka_group::KafkaGroupMemory;
use super::queue::QueueMemory;
use super::sentence::Sentence;
use super::{Kind, Need, Snooze, Subject, Weight};

/// A group is about to lose messages when its oldest one has used up this share of the stream's retention.
const NEAR_CUT: f64 = 0.75;
/// How long a group must stay near the retention limit to be reported. A replay from the start is briefly at the limit, which is normal.
const NEAR_CUT_MS: u64 = 5_000;
/// How long after its last loss a group still counts as losing messages.
const LOSING_MS: u64 = 60_000;

/// What must be remembered of a group between polls.
#[derive(Debug, Clone, Default)]
pub(in crate::live) struct GroupMemory {
    queue: QueueMemory,
    kafka: KafkaGroupMemory,
    /// How many messages the group had lost to retention or purges at the last poll, and when that count last rose.
    cut: Option<u64>,
    cut_at: Option<u64>,
    near_ms: Option<u64>,
}

impl GroupMemory {
    /// Records a poll at time `at`, `passed_ms` after the previous one. Returns the group's alerts, the worst first.
    pub(in crate::live) fn note(
        &mut self,
        group: &GroupRow,
        stream: &QueueRow,
        at: u64,
        passed_ms: u64,
    ) -> Vec<Need> {
        let cut = group.row.stats.cut;
        if self.cut.replace(cut).is_some_and(|before| before < cut) {
            self.cut_at = Some(at);
        }
        let is_losing = (self.cut_at).is_some_and(|last| at.abs_diff(last) < LOSING_MS);
        let is_near = retention_used(group, stream) >= NEAR_CUT;
        self.near_ms = is_near.then(|| self.near_ms.map_or(0, |ms| ms + passed_ms));

        let mut needs = match group.has_positions {
            true => Vec::from_iter(self.kafka.note(group, at, passed_ms)),
            false => self.queue.note(&group.row, at, passed_ms),
        };
        if cut > 0 {
            let lost = count_of(cut, "message");
            let (weight, words) = match is_losing {
                true => (Weight::Grave, "is losing messages: retention has deleted"),
                false => (Weight::Notable, "has lost messages: retention has deleted"),
            };
            let words = format!(" {words} {lost} that it had not finished");
            needs.push(need(stream, Kind::Cut, weight, cut, words));
        }
        if !is_losing && self.near_ms.is_some_and(|ms| ms >= NEAR_CUT_MS) {
            let behind = count_of(group.lag, "message");
            let words = format!(
                " is {behind} behind: retention will soon delete messages that it has not finished"
            );
            needs.push(need(stream, Kind::NearCut, Weight::Grave, group.lag, words));
        }
        for need in &mut needs {
            name_the_group(need, group);
            let name = Some(group.name.as_str());
            need.aside = Snooze::of(&stream.labels, name, need.kind, need.messages, at);
        }
        needs.sort_by(|one, other| one.rank().cmp(&other.rank()));
        needs
    }
}

/// How close the group's oldest pending message is to the stream's nearest retention limit, as a fraction. At 1 the message is removed.
fn retention_used(group: &GroupRow, stream: &QueueRow) -> f64 {
    let Some(kept) = stream.stream.filter(|_| group.lag > 0) else {
        return 0.0;
    };
    let limits = &stream.settings;
    let offsets = kept.end_offset.saturating_sub(group.oldest_pending_offset);
    // Gaps take no room, and it is not known how many of them lie ahead of the group. Messages that are held back do take room.
    let gaps =
        (kept.end_offset.saturating_sub(kept.first_offset)).saturating_sub(stream.stats.kept);
    let readable = offsets.saturating_sub(gaps).max(group.lag.min(offsets));
    let behind = (readable + stream.stats.held_back) as f64;
    let mean_bytes = kept.bytes as f64 / (stream.stats.kept + stream.stats.held_back).max(1) as f64;
    let max_age = ticketrail_views::json::duration(limits.max_age.as_ref());
    let shares = [
        max_age.map(|max| group.lag_time.div_duration_f64(max)),
        limits.max_messages.map(|max| behind / max as f64),
        super::stream::bytes_max(limits).map(|max| behind * mean_bytes / max as f64),
    ];
    shares.into_iter().flatten().fold(0.0, f64::max)
}

/// Builds an alert that names only the stream, like those from `QueueMemory`. `name_the_group` adds the group later.
fn need(stream: &QueueRow, kind: Kind, weight: Weight, messages: u64, words: String) -> Need {
    let sentence = Sentence::about(&stream.name).says(words);
    Need {
        messages,
        ..Need::new(kind, weight, Subject::queue(stream), sentence)
    }
}

fn name_the_group(need: &mut Need, group: &GroupRow) {
    let lead = match (need.kind, group.has_positions) {
        (Kind::Grows, false) => "The lag of group ",
        (Kind::Grows, true) => "The lag of Kafka group ",
        (_, false) => "Group ",
        (_, true) => "Kafka group ",
    };
    let lead = Sentence::default().says(lead).name(&group.name);
    need.sentence = lead.says(" of ").then(std::mem::take(&mut need.sentence));
    need.subject = Subject::Group {
        namespace: group.row.namespace.clone(),
        queue: group.row.name.clone(),
        group: group.name.clone(),
    };
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ticketrail_client::proto::StreamState;

    use super::*;

    /// A stream with 100 messages of 10 bytes, and a group with one worker that lags by 80 messages and 40 s.
    fn behind() -> (GroupRow, QueueRow) {
        let mut stream = QueueRow::default();
        (stream.name, stream.stats.kept) = ("events".to_owned(), 100);
        stream.stream = Some(StreamState {
            end_offset: 100,
            bytes: 1_000,
            ..StreamState::default()
        });
        let mut group = GroupRow::default();
        (group.name, group.row.name) = ("billing".to_owned(), stream.name.clone());
        (group.lag, group.oldest_pending_offset) = (80, 20);
        (group.lag_time, group.row.consumers) = (Duration::from_secs(40), 1);
        (group, stream)
    }

    fn sentences(needs: &[Need]) -> Vec<String> {
        needs.iter().map(|need| need.sentence.text()).collect()
    }

    #[test]
    fn the_nearest_limit_says_how_close_a_group_is_to_a_cut() {
        let (mut group, mut stream) = behind();
        assert_eq!(retention_used(&group, &stream), 0.0);
        stream.settings.max_messages = Some(800);
        assert_eq!(retention_used(&group, &stream), 0.1);
        stream.settings.max_bytes = Some(3_200);
        assert_eq!(retention_used(&group, &stream), 0.25);
        stream.settings.max_age = Duration::from_secs(80).try_into().ok();
        assert_eq!(retention_used(&group, &stream), 0.5);
        group.lag = 0;
        assert_eq!(retention_used(&group, &stream), 0.0);
    }

    #[test]
    fn a_cut_is_told_before_while_and_after_it_happens() {
        let (mut group, mut stream) = behind();
        stream.settings.max_messages = Some(100);
        let mut memory = GroupMemory::default();
        assert_eq!(memory.note(&group, &stream, 0, 0), []);
        let soon = "Group `billing` of `events` is 80 messages behind: retention will soon delete messages that it has not finished";
        let needs = memory.note(&group, &stream, 5_000, 5_000);
        assert_eq!(sentences(&needs), [soon]);

        group.row.stats.cut = 7;
        let now = "Group `billing` of `events` is losing messages: retention has deleted 7 messages that it had not finished";
        let needs = memory.note(&group, &stream, 6_000, 1_000);
        assert_eq!(sentences(&needs), [now]);

        group.lag = 0;
        let key = "tr.aside.cut.billing".to_owned();
        stream.labels.insert(key, r#"{"lost":7}"#.to_owned());
        let needs = memory.note(&group, &stream, 70_000, 1_000);
        let told = |need: &Need| (need.kind, need.weight, need.aside.is_some());
        assert_eq!(told(&needs[0]), (Kind::Cut, Weight::Notable, true));
        group.row.stats.cut = 8;
        let needs = memory.note(&group, &stream, 71_000, 1_000);
        assert_eq!(told(&needs[0]), (Kind::Cut, Weight::Grave, false));
    }
}
