//! The order of storing, and the order of delivery within an ordering key.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::{Findings, Ranked, inversions};
use crate::history::{Action, Delivery, Operation, Value};
use crate::index::Index;

pub(super) fn offsets(index: &Index, findings: &mut Findings) {
    let mut reported = BTreeSet::new();
    let mut report = |name: &str, first: Value, second: Value| {
        let queue = &index.queues[name];
        if !queue.redriven && reported.insert((first, second)) {
            let text = format!(
                "message {first} was published before {second}, but is behind it in `{name}`"
            );
            findings.add(
                text,
                [first, second]
                    .iter()
                    .flat_map(|value| queue.messages[value].operations()),
            );
        }
    };
    for (name, queue) in &index.queues {
        let publishes = queue.messages.iter().filter_map(|(value, message)| {
            let start = message.first_attempt()?.start;
            Some(Ranked {
                rank: message.offset()?,
                start,
                end: message.stored_by()?.max(start),
                subject: *value,
            })
        });
        for (first, second) in inversions(publishes.collect()) {
            report(name, first, second);
        }
        let mut previous = HashMap::new();
        for (value, message) in &queue.messages {
            if let (Some(sender), Some(offset)) = (message.sender(), message.offset())
                && let Some((first, first_offset)) = previous.insert(sender, (*value, offset))
                && first_offset > offset
            {
                report(name, first, *value);
            }
        }
    }
    for (name, first, second) in overtaken(index) {
        report(name, first, second);
    }
    for operation in index.operations {
        if let Action::Receive { queue, deliveries } = &operation.action
            && !deliveries.is_sorted_by_key(|one| one.offset)
        {
            // Keys and failures let messages overtake. A frame of a streaming consumer may combine several grants.
            let is_plain = |one: &&Delivery| {
                let message = index
                    .queues
                    .get(&**queue)
                    .and_then(|queue| queue.messages.get(&one.value));
                let publish = message.and_then(|message| message.publishes.first());
                one.count == 1
                    && one.until > 0
                    && publish.is_some_and(|(_, item)| item.key.is_none())
            };
            let plain = deliveries.iter().filter(is_plain);
            for (ahead, behind) in plain.clone().zip(plain.skip(1)) {
                if ahead.offset > behind.offset {
                    report(queue, behind.value, ahead.value);
                }
            }
        }
        let items = match &operation.action {
            Action::Publish { items, .. } if items.len() > 1 => items,
            _ => continue,
        };
        let mut previous = BTreeMap::new();
        for item in items {
            if let Some(offset) = index.queues[&*item.queue].messages[&item.value].offset()
                && let Some((first, first_offset)) =
                    previous.insert(&item.queue, (item.value, offset))
                && first_offset > offset
            {
                report(&item.queue, first, item.value);
            }
        }
    }
}

/// Without offsets the order still shows: each consumer gets the new messages of a sender in the order of their values.
fn overtaken<'a>(index: &Index<'a>) -> Vec<(&'a str, Value, Value)> {
    let mut arrivals = Vec::new();
    for receive in index.operations {
        if let Action::Receive { queue, deliveries } = &receive.action {
            let new = deliveries.iter().filter(|one| one.first);
            arrivals.extend(new.filter_map(|one| {
                let sender = index
                    .queues
                    .get(&**queue)?
                    .messages
                    .get(&one.value)?
                    .sender()?;
                Some((
                    (queue.as_str(), receive.client, sender),
                    receive.end,
                    one.value,
                ))
            }));
        }
    }
    arrivals.sort_by_key(|&(path, end, _)| (path, end));
    let pairs = arrivals.iter().zip(arrivals.iter().skip(1));
    let wrong =
        pairs.filter(|((path, _, ahead), (same, _, behind))| path == same && ahead > behind);
    wrong
        .map(|(&((queue, ..), _, ahead), &(_, _, behind))| (queue, behind, ahead))
        .collect()
}

pub(super) fn keys(index: &Index, findings: &mut Findings) {
    for (name, queue) in &index.queues {
        // A key goes on when its message becomes a dead letter, which clients do not always see.
        if queue.rules.max_deliveries.is_some() {
            continue;
        }
        let keyed = queue.messages.iter().filter_map(|(value, message)| {
            let (_, item) = message.publishes.first()?;
            Some((message.offset()?, (item.key?, *value, message)))
        });
        let mut previous = HashMap::new();
        for (key, value, message) in keyed.collect::<BTreeMap<_, _>>().into_values() {
            if let Some((first, before)) = previous.insert(key, (value, message))
                && let Some(delivered) = message
                    .deliveries
                    .iter()
                    .filter(|(receive, _)| {
                        !(queue.rules.key_batches && is_ahead(receive, first, value))
                    })
                    .map(|(receive, _)| receive.end)
                    .min()
                && !before.may_be_acknowledged_by(delivered)
            {
                let text = format!(
                    "`{name}` delivered message {value} of key {key} before {first} was acknowledged"
                );
                findings.add(text, before.operations().chain(message.operations()));
            }
        }
    }
}

/// Whether one answer has both messages, in this order.
fn is_ahead(receive: &Operation, first: Value, second: Value) -> bool {
    let Action::Receive { deliveries, .. } = &receive.action else {
        return false;
    };
    let mut ahead = deliveries.iter().take_while(|one| one.value != second);
    ahead.any(|one| one.value == first)
}
