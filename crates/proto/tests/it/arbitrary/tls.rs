//! Any TLS policy, as a command and as a row.

use proptest::prelude::*;
use ticketrail_core::command::SetTlsPolicy;
use ticketrail_core::{Command, Row, TlsPolicy, TlsRule};

fn policy() -> impl Strategy<Value = TlsPolicy> {
    prop_oneof![
        Just(TlsPolicy::AllowPlain),
        Just(TlsPolicy::RequireForClients),
        Just(TlsPolicy::Require),
    ]
}

pub(super) fn command() -> impl Strategy<Value = Command> {
    (any::<u128>(), policy())
        .prop_map(|(cluster_id, policy)| Command::SetTlsPolicy(SetTlsPolicy { cluster_id, policy }))
}

pub(super) fn row() -> impl Strategy<Value = Row> {
    (any::<u128>(), policy(), any::<u64>()).prop_map(|(cluster_id, policy, revision)| {
        Row::TlsRule(TlsRule {
            cluster_id,
            policy,
            revision,
        })
    })
}
