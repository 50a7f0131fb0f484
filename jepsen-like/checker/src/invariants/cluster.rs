//! The nodes agree, stay up, answer as their clients expect, and recover.

use std::collections::HashMap;

use super::Findings;
use crate::history::{Action, Operation};
use crate::index::Index;

pub(super) fn agrees(index: &Index, findings: &mut Findings) {
    let (mut leaders, mut digests) = (HashMap::new(), HashMap::new());
    for status in index
        .operations
        .iter()
        .filter(|operation| operation.is_ok())
    {
        let Action::Status {
            term,
            leader,
            index,
            digest,
        } = status.action
        else {
            continue;
        };
        if leader != 0
            && let Some((other, before)) = leaders.insert((status.shard, term), (leader, status))
            && other != leader
        {
            findings.add(
                format!("nodes {other} and {leader} both lead in term {term}"),
                [before, status],
            );
        }
        // A node that has no digest yet reports the index 0.
        if index != 0
            && let Some((other, before)) = digests.insert((status.shard, index), (digest, status))
            && other != digest
        {
            findings.add(
                format!("log index {index} has two digests"),
                [before, status],
            );
        }
    }
}

pub(super) fn stays_up(index: &Index, findings: &mut Findings) {
    for exit in index.operations {
        if let Action::Exit {
            expected: false,
            last_line,
        } = &exit.action
        {
            findings.add(format!("node {} exited: {last_line}", exit.node), [exit]);
        }
    }
}

pub(super) fn raises_no_error(index: &Index, findings: &mut Findings) {
    // A node must refuse to deliver a message whose bytes the tester has damaged.
    let reports_flipped_bit = |call: &Operation| {
        let flips_its_node = |fault: &Operation| match &fault.action {
            Action::Fault { nemesis, nodes, .. } => {
                nemesis == "bit-flip" && nodes.contains(&call.node) && fault.start <= call.end
            }
            _ => false,
        };
        call.error.contains("DATA_LOSS") && index.operations.iter().any(flips_its_node)
    };
    for call in index.operations {
        if matches!(call.action, Action::Unexpected) && !reports_flipped_bit(call) {
            findings.add(format!("a client got an error: {}", call.error), [call]);
        }
    }
}

pub(super) fn recovers(index: &Index, findings: &mut Findings) {
    for wait in index
        .operations
        .iter()
        .filter(|operation| !operation.is_ok())
    {
        let what = match &wait.action {
            Action::Recover => "the cluster did not recover".to_owned(),
            Action::Drained { queue, .. } => format!("`{queue}` could not be drained"),
            _ => continue,
        };
        findings.add(format!("{what}: {}", wait.error), [wait]);
    }
}
