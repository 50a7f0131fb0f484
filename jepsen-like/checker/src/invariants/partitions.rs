//! The end of a partition, and the position of its group. No member seeks, so a position never has a reason to go back.

use std::collections::BTreeMap;

use super::{Findings, Ranked, inversions};
use crate::history::{Action, Micros, Operation};
use crate::index::Index;

pub(super) fn positions(index: &Index, findings: &mut Findings) {
    // When each offset was first committed by a member that was not fenced.
    let mut causes = BTreeMap::new();
    let mut events: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for commit in index.operations {
        let &Action::Commit {
            ref queue,
            offset,
            fenced,
        } = &commit.action
        else {
            continue;
        };
        if fenced && commit.is_ok() {
            findings.add(
                format!("a fenced member committed offset {offset} of `{queue}`"),
                [commit],
            );
        } else if commit.is_ok() {
            events
                .entry(queue)
                .or_default()
                .push(confirmed(offset, commit));
        }
        // One that was not confirmed may still have counted, since libraries repeat their requests.
        if !fenced {
            let cause = causes.entry((queue, offset)).or_insert(commit.start);
            *cause = commit.start.min(*cause);
        }
    }
    for read in index.operations {
        if let &Action::Position { ref queue, offset } = &read.action
            && !index.is_in_pipeline(queue)
        {
            if causes
                .get(&(queue, offset))
                .is_none_or(|cause| read.end < *cause)
            {
                findings.add(
                    format!("`{queue}` had the position {offset}, which no member had committed"),
                    [read],
                );
            }
            events.entry(queue).or_default().push(told(offset, read));
        }
    }
    for (queue, events) in events {
        for (commit, read) in inversions(events) {
            findings.add(
                format!("the position of `{queue}` was behind a confirmed commit"),
                [commit, read],
            );
        }
    }
}

pub(super) fn ends(index: &Index, findings: &mut Findings) {
    let mut reads: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for read in index.operations {
        if let Action::End { queue, offset } = &read.action {
            reads
                .entry(queue.as_str())
                .or_default()
                .push(told(*offset, read));
        }
    }
    for (name, mut events) in reads {
        let messages = index
            .queues
            .get(name)
            .into_iter()
            .flat_map(|queue| queue.messages.values());
        events
            .extend(messages.filter_map(|one| {
                Some(confirmed(one.offset()?.saturating_add(1), one.confirm()?))
            }));
        for (publish, read) in inversions(events) {
            findings.add(
                format!("the end of `{name}` was before a confirmed message"),
                [publish, read],
            );
        }
    }
}

/// A change that later reads must show. It has no start, so that it is compared with nothing earlier.
pub(super) fn confirmed(rank: u64, change: &Operation) -> Ranked<&Operation> {
    Ranked {
        rank,
        start: 0,
        end: change.end,
        subject: change,
    }
}

/// A read. It has no end, so that it is compared with nothing later.
pub(super) fn told(rank: u64, read: &Operation) -> Ranked<&Operation> {
    Ranked {
        rank,
        start: read.start,
        end: Micros::MAX,
        subject: read,
    }
}
