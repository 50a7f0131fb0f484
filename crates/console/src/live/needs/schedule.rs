//! Alerts for schedules that cannot publish. A schedule has no labels, so its alert cannot be snoozed; pausing the schedule ends it.

use ticketrail_client::proto::{Schedule, SkipReason};
use ticketrail_views::json::schedule::failure_words;

use super::sentence::Sentence;
use super::{Kind, Need, Subject, Weight};

/// The maximum number of schedules of one namespace that get an alert of their own. One missing queue can make thousands fail.
pub(in crate::live) const SCHEDULES_NAMED_MAX: u32 = 5;

/// Why a schedule cannot publish, and the remedy. `None` if it can.
pub(crate) fn schedule_problem(schedule: &Schedule) -> Option<String> {
    let remedy = match schedule.failure() {
        _ if schedule.failure == 0 => return None,
        SkipReason::TargetMissing => "Create it, or give the schedule another target",
        SkipReason::Unroutable => "Bind a queue, or change the schedule's routing key",
        SkipReason::QueueFull => "Add workers, or raise the queue's limit",
        SkipReason::QuotaFull => "Remove messages, or raise the quota",
        SkipReason::PreviousFailing if schedule.failing_message_id == 0 => {
            "That message has ended, so the next occurrence is published"
        }
        SkipReason::PreviousFailing => {
            "Repair its worker or delete it, and give its queue a limit on deliveries"
        }
        _ => "Change the schedule's message or its target",
    };
    let why = failure_words(schedule);
    Some(format!("{why}. {remedy}"))
}

/// The alerts for the first failing schedules of a namespace, and one for all the others if there are more.
pub(in crate::live) fn of_schedules(namespace: &str, failing: &[Schedule]) -> Vec<Need> {
    let alert = |subject, sentence| Need::new(Kind::Schedule, Weight::Grave, subject, sentence);
    let named = failing.iter().take(SCHEDULES_NAMED_MAX as usize);
    let named = named.filter_map(|schedule| {
        let words = format!(" cannot publish: {}", schedule_problem(schedule)?);
        let sentence = Sentence::default().says("The schedule ");
        let subject = Subject::Schedule {
            namespace: namespace.to_owned(),
            schedule: schedule.name.clone(),
        };
        Some(alert(subject, sentence.name(&schedule.name).says(words)))
    });
    let others = (failing.len() > SCHEDULES_NAMED_MAX as usize).then(|| {
        let words = format!("More than {SCHEDULES_NAMED_MAX} schedules of the namespace ");
        let sentence = Sentence::default().says(words).name(namespace);
        let namespace = namespace.to_owned();
        alert(
            Subject::Namespace { namespace },
            sentence.says(" cannot publish"),
        )
    });
    named.chain(others).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_failing_schedules_do_not_crowd_out_other_alerts() {
        let failing = Vec::from_iter((0..20).map(|number| Schedule {
            name: format!("report-{number}"),
            failure: SkipReason::QueueFull.into(),
            ..Schedule::default()
        }));
        assert_eq!(of_schedules("shop", &failing[..5]).len(), 5);
        let needs = of_schedules("shop", &failing);
        let texts = Vec::from_iter(needs.iter().map(|need| need.sentence.text()));
        assert_eq!(
            texts[4..],
            [
                "The schedule `report-4` cannot publish: the queue was full. Add workers, or raise the queue's limit",
                "More than 5 schedules of the namespace `shop` cannot publish",
            ]
        );
    }
}
