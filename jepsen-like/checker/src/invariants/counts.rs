//! Reads of a queue's counters are linearizable.

use std::collections::BTreeMap;

use super::{Findings, Ranked, inversions};
use crate::history::{Action, Micros, Operation};
use crate::index::{Index, Message};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Counter {
    Published,
    Acknowledged,
}

pub(super) fn linearizable(index: &Index, findings: &mut Findings) {
    let mut reads: BTreeMap<_, Vec<Ranked<&Operation>>> = BTreeMap::new();
    for read in index
        .operations
        .iter()
        .filter(|operation| operation.is_ok())
    {
        let Action::Count {
            queue,
            published,
            acknowledged,
        } = &read.action
        else {
            continue;
        };
        // The counters of its schedules are checked instead.
        if index
            .queues
            .get(&**queue)
            .is_some_and(|queue| queue.rules.scheduled)
        {
            continue;
        }
        for (counter, rank) in [
            (Counter::Published, *published),
            (Counter::Acknowledged, *acknowledged),
        ] {
            let ranked = Ranked {
                rank,
                start: read.start,
                end: read.end,
                subject: read,
            };
            reads
                .entry((queue.as_str(), counter))
                .or_default()
                .push(ranked);
        }
    }
    for ((name, counter), reads) in reads {
        let sorted = |time: fn(Counter, &Message) -> Option<Micros>| {
            let messages = index
                .queues
                .get(name)
                .into_iter()
                .flat_map(|queue| queue.messages.values());
            let mut times: Vec<_> = messages
                .filter_map(|message| time(counter, message))
                .collect();
            times.sort_unstable();
            times
        };
        let (earliest, latest) = (sorted(Counter::earliest), sorted(Counter::latest));
        for read in &reads {
            let min = latest.partition_point(|time| *time < read.start) as u64;
            let max = earliest.partition_point(|time| *time <= read.end) as u64;
            if !(min..=max).contains(&read.rank) {
                let text = format!(
                    "the counter {counter:?} of `{name}` was {}, but must be {min} to {max}",
                    read.rank
                );
                findings.add(text, [read.subject]);
            }
        }
        for (first, second) in inversions(reads) {
            findings.add(
                format!("the counter {counter:?} of `{name}` went back"),
                [first, second],
            );
        }
    }
}

impl Counter {
    /// From when the counter may include a message.
    fn earliest(self, message: &Message) -> Option<Micros> {
        match self {
            Self::Published => message.first_attempt().map(|publish| publish.start),
            Self::Acknowledged => message.possible_acks().map(|(ack, _)| ack.start).min(),
        }
    }

    /// From when it must.
    fn latest(self, message: &Message) -> Option<Micros> {
        match self {
            Self::Published => message.first_attempt().and(message.stored_by()),
            Self::Acknowledged => message.confirmed_ack().map(|(ack, _)| ack.end),
        }
    }
}
