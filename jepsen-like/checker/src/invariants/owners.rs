//! A namespace has one owner, and every node leads to that one.

use std::collections::BTreeMap;

use super::Findings;
use crate::history::{Action, Operation};
use crate::index::Index;
use crate::tenancy::Tenancy;

pub(super) fn one_shard(index: &Index, findings: &mut Findings) {
    let tenancies = Tenancy::all(index);
    // The calls that show that their shard had the namespace at some moment.
    let mut claims: BTreeMap<&str, Vec<&Operation>> = BTreeMap::new();
    for tenancy in tenancies.values() {
        let of_namespace = claims.entry(tenancy.namespace).or_default();
        of_namespace.extend(&tenancy.confirms);
    }
    for call in index.operations.iter().filter(|call| call.is_ok()) {
        if let Action::Place { namespace } = &call.action {
            claims.entry(namespace).or_default().push(call);
        }
    }
    for (queue, tenancy) in &tenancies {
        let (namespace, Some(&first)) = (tenancy.namespace, tenancy.confirms.first()) else {
            continue;
        };
        let mut claims = claims[namespace].iter();
        if let Some(&rival) = claims.find(|it| it.shard != first.shard && tenancy.covers(it)) {
            let text = format!(
                "shard {} had `{namespace}` while shard {} had its queue `{queue}`",
                rival.shard, first.shard
            );
            findings.add(text, [tenancy.declaration, first, rival]);
        }
    }
}

/// A node with an old catalog must not let the former owner answer.
pub(super) fn is_found(index: &Index, findings: &mut Findings) {
    let tenancies = Tenancy::all(index);
    let calls = index.operations.iter();
    for call in calls.filter(|call| call.error.ends_with("NOT_FOUND")) {
        if let Some(queue) = queue_of(&call.action)
            && let Some(tenancy) = tenancies.get(queue).filter(|it| it.covers(call))
        {
            let text = format!(
                "node {} answered {} while `{}` had the queue `{queue}`",
                call.node, call.error, tenancy.namespace
            );
            findings.add(text, [tenancy.declaration, call]);
        }
    }
}

fn queue_of(action: &Action) -> Option<&str> {
    match action {
        Action::Publish { items, .. } => Some(&items.first()?.queue),
        Action::Settle(settlements) => Some(&settlements.first()?.queue),
        Action::Receive { queue, .. } | Action::Count { queue, .. } => Some(queue),
        _ => None,
    }
}
