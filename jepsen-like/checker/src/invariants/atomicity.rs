//! Batches and transactions. The deliveries of their messages show whether they took effect, even if no answer came.

use std::collections::BTreeSet;

use super::Findings;
use crate::history::{Action, Item, Micros, Operation};
use crate::index::{Index, Queue};

pub(super) fn all_or_nothing(index: &Index, findings: &mut Findings) {
    let message_of = |item: &Item| &index.queues[&*item.queue].messages[&item.value];
    let is_seen = |item: &Item| !message_of(item).sightings.is_empty();
    let is_absent = |item: &Item, due| {
        let may_be_refused = item.job.is_some() || item.needs.is_some();
        !may_be_refused && !is_seen(item) && has_shown_all(index, &item.queue, due)
    };
    let mut reported = BTreeSet::new();
    for operation in index.operations {
        let items = items_of(operation);
        if items.len() < 2 {
            continue;
        }
        let seen = items.iter().filter(|item| is_seen(item));
        if items.iter().any(|item| !is_seen(item))
            && let Some(seen) = seen.min_by_key(|item| message_of(item).stored_by())
            && let Some(due) = message_of(seen).stored_by()
            && let Some(absent) = items.iter().find(|item| is_absent(item, due))
            && reported.insert(absent.value)
        {
            let text = format!(
                "message {} was stored without message {} of the same call",
                seen.value, absent.value
            );
            findings.add(text, message_of(seen).operations());
        }
    }
    for (name, value, input) in index.messages() {
        let results = || input.possible_acks().flat_map(|(ack, _)| items_of(ack));
        if results().next().is_none() {
            continue;
        }
        let applied = input
            .possible_acks()
            .filter(|(ack, _)| ack.is_ok() || items_of(ack).iter().any(is_seen));
        let leases: BTreeSet<_> = applied.map(|(_, ack)| ack.lease).collect();
        let only_transactions = input
            .possible_acks()
            .all(|(ack, _)| !items_of(ack).is_empty());
        let is_once = !index.queues[name].rules.repeats_work;
        let what = if is_once && leases.len() > 1 {
            "was processed twice"
        } else if is_once
            && input.confirmed_ack().is_none()
            && leases
                .iter()
                .any(|lease| input.delivered_after(*lease).next().is_some())
        {
            "was delivered again, though a result of its transaction was stored"
        } else if let Some(drained) = &index.queues[name].drained
            && drained.trimmed == 0
            && drained.before.is_none()
            && only_transactions
            && results().all(|item| is_absent(item, drained.operation.end))
        {
            "is gone, but no result of its transaction was stored"
        } else {
            continue;
        };
        let proof = input
            .operations()
            .chain(results().flat_map(|item| message_of(item).operations()));
        findings.add(format!("message {value} of `{name}` {what}"), proof);
    }
}

/// Whether clients have seen all that a queue stored before this time. For a stream, one group that missed nothing shows that.
fn has_shown_all(index: &Index, name: &str, time: Micros) -> bool {
    let is_whole_group = |group: &Queue| {
        group.rules.stream.as_deref() == Some(name)
            && group.rules.from.is_none()
            && group
                .drained
                .as_ref()
                .is_some_and(|drained| drained.trimmed == 0)
            && group.was_drained_after(time)
    };
    index.queues[name].was_drained_after(time) || index.queues.values().any(is_whole_group)
}

fn items_of(operation: &Operation) -> &[Item] {
    match &operation.action {
        Action::Publish { items, .. } => items,
        _ => &[],
    }
}
