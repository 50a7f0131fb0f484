//! Offsets, retention and seeks.

use super::Findings;
use crate::history::Action;
use crate::index::{Index, Queue};

pub(super) fn positions(index: &Index, findings: &mut Findings) {
    for read in index
        .operations
        .iter()
        .filter(|operation| operation.is_ok())
    {
        let Action::Read {
            queue,
            from,
            first,
            end,
            messages,
        } = &read.action
        else {
            continue;
        };
        if messages
            .iter()
            .zip(*from..=u64::MAX)
            .any(|(message, offset)| message.offset != Some(offset))
        {
            findings.add(
                format!("a read of `{queue}` from offset {from} has a gap"),
                [read],
            );
        }
        let retains = index
            .queues
            .get(queue.as_str())
            .and_then(|stream| stream.rules.retains);
        if *first > end.saturating_sub(retains.unwrap_or(u64::MAX)) {
            findings.add(
                format!("`{queue}` retains only the offsets {first} to {end}"),
                [read],
            );
        }
    }
    for (name, group) in &index.queues {
        if let Some(from) = group.rules.from {
            seek(name, group, from, findings);
        }
    }
}

fn seek(name: &str, group: &Queue, from: u64, findings: &mut Findings) {
    let mut acknowledged = Vec::new();
    for message in group.messages.values() {
        let Some(offset) = message.deliveries.first().and_then(|(_, one)| one.offset) else {
            continue;
        };
        if offset < from {
            let text = format!("`{name}` got offset {offset} after a seek to {from}");
            findings.add(text, message.operations());
        } else if message.possible_acks().next().is_some() {
            acknowledged.push(offset);
        }
    }
    if let Some(drained) = &group.drained
        && let Some(before) = drained.before
    {
        let done = acknowledged
            .iter()
            .filter(|offset| **offset < before)
            .count() as u64;
        if done.saturating_add(drained.trimmed) < before.saturating_sub(from) {
            let text = format!(
                "`{name}` passed the offsets {from} to {before}, but acknowledged only {done} of them"
            );
            findings.add(text, [drained.operation]);
        }
    }
}
