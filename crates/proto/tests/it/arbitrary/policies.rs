//! Any policies, as a command and as a row.

use proptest::collection::vec;
use proptest::option::of;
use proptest::prelude::*;
use ticketrail_core::command::ChangePolicies;
use ticketrail_core::row::PoliciesRow;
use ticketrail_core::{Command, Policy, PolicyScope, Row};

use super::{labels, name, settings};

fn policies() -> impl Strategy<Value = Vec<Policy>> {
    let scope = proptest::sample::select(PolicyScope::ALL.to_vec());
    let parts = (
        name(),
        name(),
        any::<i32>(),
        scope,
        settings::changes(),
        labels::labels(),
    );
    let policy = parts.prop_map(
        |(name, pattern, priority, applies_to, settings, labels)| Policy {
            name,
            pattern,
            priority,
            applies_to,
            settings,
            labels,
        },
    );
    vec(policy, 0..3)
}

pub(super) fn command() -> BoxedStrategy<Command> {
    let parts = (name(), policies(), vec(name(), 0..3));
    let command = parts.prop_map(|(namespace, set, remove)| ChangePolicies {
        namespace,
        set,
        remove,
    });
    command.prop_map(Command::ChangePolicies).boxed()
}

pub(super) fn row() -> BoxedStrategy<Row> {
    let row = (policies(), of(name())).prop_map(|(policies, pending_after)| PoliciesRow {
        policies,
        pending_after,
    });
    row.prop_map(Row::Policies).boxed()
}
