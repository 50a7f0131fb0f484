//! The time without service: gaps in which no node confirmed a publish to any client.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::history::{Action, History, Micros, Operation};

/// The longest gap of each fault, by nemesis and target. Faults that overlap count as one, under `combined`.
#[derive(Debug, Default)]
pub struct Outages(BTreeMap<(String, String), Vec<Micros>>);

/// The outages of one kind of fault.
#[derive(Debug, PartialEq, Eq)]
pub struct Row<'a> {
    /// The nemesis.
    pub nemesis: &'a str,
    /// The role of the nodes that it hit.
    pub target: &'a str,
    /// How often it occurred.
    pub faults: usize,
    /// The median time without service.
    pub median: Micros,
    /// The longest one.
    pub max: Micros,
}

/// All gaps between confirms, in order. If the cluster did not recover, the last gap ends when the tester stopped waiting.
#[must_use]
pub fn gaps(history: &History) -> Vec<Range<Micros>> {
    let bounds = history
        .operations()
        .iter()
        .filter(|operation| match &operation.action {
            Action::Publish { items, .. } => {
                operation.is_ok() && items.iter().any(|item| !item.refused)
            }
            Action::Recover => !operation.is_ok(),
            _ => false,
        });
    let mut times: Vec<_> = bounds.map(|operation| operation.end).collect();
    times.sort_unstable();
    times.windows(2).map(|pair| pair[0]..pair[1]).collect()
}

impl Outages {
    /// Adds the faults of a run. A fault is blamed for the gaps from its start until the cluster has recovered.
    pub fn add(&mut self, history: &History) {
        let gaps = gaps(history);
        let is_step =
            |step: &&Operation| matches!(step.action, Action::Fault { .. } | Action::Recover);
        let mut steps: Vec<_> = history.operations().iter().filter(is_step).collect();
        steps.sort_by_key(|step| step.start);
        for round in steps.split_inclusive(|step| matches!(step.action, Action::Recover)) {
            let [first, others @ .., recovery] = round else {
                continue;
            };
            // An interrupted run ends with faults.
            if !matches!(recovery.action, Action::Recover) {
                continue;
            }
            let kind = match &first.action {
                Action::Fault {
                    nemesis, target, ..
                } if others.is_empty() => (nemesis.clone(), target.clone()),
                _ => ("combined".to_owned(), String::new()),
            };
            let later = &gaps[gaps.partition_point(|gap| gap.end <= first.start)..];
            let during = later.iter().take_while(|gap| gap.start < recovery.end);
            if let Some(longest) = during.map(|gap| gap.end - gap.start).max() {
                let all = self.0.entry(kind).or_default();
                all.insert(all.partition_point(|other| *other < longest), longest);
            }
        }
    }

    /// One row for each kind of fault.
    pub fn rows(&self) -> impl Iterator<Item = Row<'_>> {
        self.0.iter().map(|((nemesis, target), sorted)| Row {
            nemesis,
            target,
            faults: sorted.len(),
            median: sorted[sorted.len() / 2],
            max: sorted[sorted.len() - 1],
        })
    }
}
