//! The TLS policy. Each of its values has a sample.

use bytes::Bytes;
use ticketrail_core::command::SetTlsPolicy;
use ticketrail_core::{Command, Row, RowKey, TlsPolicy, TlsRule};

use super::ID;

pub(super) fn commands() -> Vec<(&'static str, Command, Vec<Bytes>)> {
    let set = |name, policy| {
        let cluster_id = ID;
        let command = Command::SetTlsPolicy(SetTlsPolicy { cluster_id, policy });
        (name, command, Vec::new())
    };
    vec![
        set("set_tls_policy", TlsPolicy::Require),
        set("set_tls_policy_for_clients", TlsPolicy::RequireForClients),
        set("set_tls_policy_allow_plain", TlsPolicy::AllowPlain),
    ]
}

pub(super) fn rows() -> Vec<(&'static str, RowKey, Row)> {
    let rule = TlsRule {
        cluster_id: ID,
        policy: TlsPolicy::Require,
        revision: 3,
    };
    vec![("tls_rule", RowKey::TlsRule, Row::TlsRule(rule))]
}
