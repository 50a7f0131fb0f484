//! The time without service: gaps in which no node confirmed a publish to a shard, for any client.

use std::collections::BTreeMap;
use std::ops::Range;

use crate::history::{Action, History, Micros, Operation};

/// How to read a table of [`Row`]s.
pub const LEGEND: &str = "Time without service is the longest gap between two confirms. Without a majority, or with a full disk, it includes the \
                          fault itself. The last column counts only from the fault's end.";

/// The longest gap of each fault, by nemesis and target. Faults that overlap count as one, under `combined`.
#[derive(Debug, Default)]
pub struct Outages(BTreeMap<(String, String), Samples>);

#[derive(Debug, Default)]
struct Samples {
    sorted: Vec<Micros>,
    after_max: Micros,
}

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
    /// The longest time without service after the tester had ended the fault.
    pub after_max: Micros,
}

/// All gaps between confirms, by shard and in order. If the cluster did not recover, the last ones end when the tester stopped waiting.
#[must_use]
pub fn gaps(history: &History) -> Vec<Range<Micros>> {
    gaps_by_shard(history).concat()
}

fn gaps_by_shard(history: &History) -> Vec<Vec<Range<Micros>>> {
    let (mut confirms, mut failures) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
    for operation in history.operations() {
        match &operation.action {
            // A library that chooses its nodes itself reports its confirms late.
            Action::Publish { items, .. }
                if operation.node != 0
                    && operation.is_ok()
                    && items.iter().any(|item| !item.refused) =>
            {
                let times = confirms.entry(operation.shard).or_default();
                times.push(operation.end);
            }
            Action::Recover if !operation.is_ok() => failures.push(operation.end),
            _ => {}
        }
    }
    let between = |mut times: Vec<Micros>| {
        times.extend(&failures);
        times.sort_unstable();
        times.windows(2).map(|pair| pair[0]..pair[1]).collect()
    };
    confirms.into_values().map(between).collect()
}

impl Outages {
    /// Adds the faults of a run. A fault is blamed for the gaps of all shards from its start until the cluster has recovered.
    pub fn add(&mut self, history: &History) {
        let shards = gaps_by_shard(history);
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
            let during = shards.iter().flat_map(|gaps| {
                let later = &gaps[gaps.partition_point(|gap| gap.end <= first.start)..];
                later.iter().take_while(|gap| gap.start < recovery.end)
            });
            if let Some(longest) = during.clone().map(|gap| gap.end - gap.start).max() {
                let Samples { sorted, after_max } = self.0.entry(kind).or_default();
                sorted.insert(sorted.partition_point(|other| *other < longest), longest);
                let after = during.map(|gap| gap.end.saturating_sub(gap.start.max(recovery.start)));
                *after_max = after.fold(*after_max, Micros::max);
            }
        }
    }

    /// One row for each kind of fault.
    pub fn rows(&self) -> impl Iterator<Item = Row<'_>> {
        self.0
            .iter()
            .map(|((nemesis, target), Samples { sorted, after_max })| Row {
                nemesis,
                target,
                faults: sorted.len(),
                median: sorted[sorted.len() / 2].midpoint(sorted[(sorted.len() - 1) / 2]),
                after_max: *after_max,
                max: sorted[sorted.len() - 1],
            })
    }
}
