//! Each occurrence of a schedule is published once and not early, or is counted as skipped.

use super::{Findings, Ranked, inversions};
use crate::history::{Action, Micros, Occurrence, Operation, Recurrence, Tally};
use crate::index::{Index, Schedule};

pub(super) fn occurrences(index: &Index, findings: &mut Findings) {
    for (name, schedule) in &index.schedules {
        for &(receive, one) in &schedule.arrivals {
            let recurrence = schedule.recurrence;
            let why = match recurrence.and_then(|recurrence| recurrence.number_of(one.due)) {
                None => "is none of its times",
                Some(_) if one.published_at < one.due => "was published early",
                Some(_) => continue,
            };
            let text = format!("the occurrence {} of `{name}` {why}", one.due);
            findings.add(text, [receive]);
        }
        for pair in schedule.arrivals.windows(2) {
            let ((first, one), (second, other)) = (pair[0], pair[1]);
            let why = if one.due == other.due {
                "was published twice"
            } else if one.id >= other.id {
                "was published before an earlier one"
            } else {
                continue;
            };
            let text = format!("the occurrence {} of `{name}` {why}", other.due);
            findings.add(text, [first, second]);
        }
    }
}

pub(super) fn tallies(index: &Index, findings: &mut Findings) {
    let is_quota = |step: &&Operation| matches!(&step.action, Action::Fault { nemesis, .. } if nemesis == "full-quota");
    let first_quota = index
        .operations
        .iter()
        .filter(is_quota)
        .map(|fault| fault.start)
        .min();
    for (name, schedule) in &index.schedules {
        let Some(recurrence) = schedule.recurrence else {
            continue;
        };
        // One mistake shows in all later reads.
        let wrong = schedule.tallies.iter().find_map(|&(read, tally)| {
            Some((
                read,
                tally,
                objection(index, schedule, recurrence, first_quota, read, tally)?,
            ))
        });
        if let Some((read, tally, why)) = wrong {
            let (published, skipped) = (tally.published, tally.skipped);
            let text =
                format!("`{name}` has published {published} and skipped {skipped}, but {why}");
            findings.add(text, [read]);
        }
        let reads = schedule.tallies.iter().map(|&(read, tally)| Ranked {
            rank: tally.total(),
            start: read.start,
            end: read.end,
            subject: read,
        });
        let arrival = |&(receive, one): &(_, &Occurrence)| {
            let receive: &Operation = receive;
            Some(Ranked {
                rank: recurrence.number_of(one.due)?.saturating_add(1),
                // A message may arrive long after it was counted.
                start: 0,
                end: receive.end,
                subject: receive,
            })
        };
        let events = reads.chain(schedule.arrivals.iter().filter_map(arrival));
        if let Some(&(first, second)) = inversions(events.collect()).first() {
            findings.add(format!("the counts of `{name}` went back"), [first, second]);
        }
    }
}

/// Why a tally cannot be true. Once a quota has been full, any schedule may have skipped.
fn objection(
    index: &Index,
    schedule: &Schedule,
    recurrence: &Recurrence,
    first_quota: Option<Micros>,
    read: &Operation,
    tally: &Tally,
) -> Option<String> {
    let next = recurrence.time_of(tally.total());
    let arrived = schedule.arrivals.partition_point(|(_, one)| one.due < next) as u64;
    let queue = index.queues.get(&*recurrence.queue);
    let has_all = queue.is_some_and(|queue| queue.was_drained_after(read.end));
    if let Some(other) = tally.next.filter(|other| *other != next) {
        Some(format!("its next time is {other} instead of {next}"))
    } else if arrived > tally.published || (has_all && arrived < tally.published) {
        Some(format!("{arrived} of these occurrences arrived"))
    } else if tally.skipped > 0
        && !recurrence.may_skip
        && first_quota.is_none_or(|full| read.end < full)
    {
        Some("it had no reason to skip".to_owned())
    } else {
        None
    }
}
