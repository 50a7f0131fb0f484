//! Each message is stored exactly once.

use std::collections::BTreeMap;

use super::Findings;
use crate::history::{CORRUPT, Value};
use crate::index::{Index, Message};

/// Groups that cover only a range of offsets are checked in `streams`.
pub(super) fn lost(index: &Index, findings: &mut Findings) {
    for (name, queue) in &index.queues {
        let Some(drained) = queue
            .drained
            .as_ref()
            .filter(|_| queue.rules.from.is_none())
        else {
            continue;
        };
        let stream = queue
            .rules
            .stream
            .as_deref()
            .and_then(|stream| index.queues.get(stream));
        let is_lost = |(value, message): &(&Value, &Message)| {
            let here = stream.map_or(Some(*message), |_| queue.messages.get(value));
            let mut reads = message.sightings.iter().map(|(read, _)| read.start);
            **value != CORRUPT
                && message
                    .stored_by()
                    .is_some_and(|time| queue.was_drained_after(time))
                && !(queue.rules.partition && reads.any(|start| start >= drained.operation.start))
                && !here.is_some_and(|here| here.may_be_acknowledged_by(drained.operation.end))
                && !message.may_be_cancelled_by(drained.operation.end)
        };
        let lost: Vec<_> = stream
            .unwrap_or(queue)
            .messages
            .iter()
            .filter(is_lost)
            .collect();
        // Retention takes the oldest messages, and must count each. Only streams have it.
        let trimmed = stream.map_or(0, |_| drained.trimmed as usize);
        for (value, message) in lost.into_iter().skip(trimmed) {
            let text = match queue.rules.partition {
                true => format!("message {value} was stored, but `{name}` no longer has it"),
                false => format!(
                    "message {value} was stored and never acknowledged, but `{name}` is empty"
                ),
            };
            findings.add(text, message.operations().chain([drained.operation]));
        }
    }
}

pub(super) fn phantom(index: &Index, findings: &mut Findings) {
    // No publish stores the outputs of a pipeline: `exactly_once` knows their transactions.
    let published = index
        .messages()
        .filter(|(name, ..)| !index.is_in_pipeline(name));
    for (name, value, message) in published {
        let Some(seen) = message.sightings.iter().map(|(seen, _)| seen.end).min() else {
            continue;
        };
        let key = message.publishes.first().and_then(|(_, item)| item.key);
        let mut sightings = message.sightings.iter();
        let has_other_key = sightings.any(|(_, seen)| seen.key.is_some() && seen.key != key);
        let text = match message.first_attempt() {
            Some(_) if has_other_key => {
                format!("`{name}` delivered message {value} with another ordering key")
            }
            Some(publish) if publish.start <= seen => continue,
            _ if value == CORRUPT => format!("`{name}` delivered a corrupt message"),
            _ => format!(
                "`{name}` delivered message {value}, which no publish can have stored there"
            ),
        };
        findings.add(text, message.operations());
    }
}

pub(super) fn duplicated(index: &Index, findings: &mut Findings) {
    for (name, queue) in &index.queues {
        let (mut by_id, mut by_offset) = (Vec::new(), Vec::new());
        for (value, message) in queue.messages.range(CORRUPT + 1..) {
            let seen = || message.sightings.iter().map(|(_, seen)| seen);
            let stored = message.publishes.iter().filter(|(_, item)| !item.refused);
            let ids = stored
                .map(|(_, item)| item.id)
                .chain(seen().map(|seen| seen.id));
            let ids = distinct(ids.filter(|id| *id != 0));
            let offsets = distinct(seen().filter_map(|seen| seen.offset));
            if !queue.rules.duplicates && (ids.len() > 1 || (offsets.len() > 1 && !queue.redriven))
            {
                let text = format!(
                    "message {value} is in `{name}` with the ids {ids:?} and the offsets {offsets:?}"
                );
                findings.add(text, message.operations());
            }
            by_id.extend(ids.into_iter().map(|id| (id, value)));
            by_offset.extend(offsets.into_iter().map(|offset| (offset, value)));
        }
        for (what, mut owners) in [("id", by_id), ("offset", by_offset)] {
            owners.sort_unstable();
            for pair in owners.windows(2).filter(|pair| pair[0].0 == pair[1].0) {
                let ((number, one), (_, other)) = (pair[0], pair[1]);
                let text =
                    format!("messages {one} and {other} of `{name}` both have the {what} {number}");
                let proof = [one, other].map(|value| queue.messages[value].operations());
                findings.add(text, proof.into_iter().flatten());
            }
        }
    }
}

fn distinct(numbers: impl Iterator<Item = u64>) -> Vec<u64> {
    let mut numbers: Vec<_> = numbers.collect();
    numbers.sort_unstable();
    numbers.dedup();
    numbers
}

pub(super) fn unique_jobs(index: &Index, findings: &mut Findings) {
    let mut jobs: BTreeMap<_, Vec<&Message>> = BTreeMap::new();
    for (name, _, message) in index.messages() {
        if let Some(job) = message.publishes.first().and_then(|(_, item)| item.job) {
            jobs.entry((name, job)).or_default().push(message);
        }
    }
    for ((name, job), messages) in jobs {
        let stored = messages.iter().filter_map(|one| one.stored_by()).count();
        let refusal = messages
            .iter()
            .flat_map(|message| &message.publishes)
            .filter(|(_, item)| item.refused && item.needs.is_none())
            .map(|(publish, _)| publish.end)
            .min();
        let is_groundless = |refusal| {
            let mut attempts = messages.iter().filter_map(|one| one.first_attempt());
            attempts.all(|attempt| refusal < attempt.start)
                || (stored == 0 && index.queues[name].was_drained_after(refusal))
        };
        let text = if stored > 1 {
            format!("`{name}` stored {stored} messages for job {job}")
        } else if refusal.is_some_and(is_groundless) {
            format!("`{name}` refused job {job}, but had stored no message for it")
        } else {
            continue;
        };
        findings.add(text, messages.iter().flat_map(|one| one.operations()));
    }
}
