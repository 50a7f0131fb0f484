//! The TLS policy, in its command and in its row.

use ticketrail_core::command::SetTlsPolicy;
use ticketrail_core::{TlsPolicy, TlsRule};

use super::error::{DecodeError, required};
use super::parts::{id128, id128_from};
use crate::store;

pub(super) fn set_tls_policy(command: &SetTlsPolicy) -> store::SetTlsPolicy {
    store::SetTlsPolicy {
        cluster_id: Some(id128(command.cluster_id)),
        policy: policy(command.policy) as i32,
    }
}

pub(super) fn set_tls_policy_from(
    stored: store::SetTlsPolicy,
) -> Result<SetTlsPolicy, DecodeError> {
    Ok(SetTlsPolicy {
        cluster_id: id128_from(required(stored.cluster_id, "SetTlsPolicy.cluster_id")?),
        policy: policy_from(stored.policy, "SetTlsPolicy.policy")?,
    })
}

pub(super) fn tls_rule(rule: &TlsRule) -> store::TlsRuleRow {
    store::TlsRuleRow {
        cluster_id: Some(id128(rule.cluster_id)),
        policy: policy(rule.policy) as i32,
        revision: rule.revision,
    }
}

pub(super) fn tls_rule_from(row: store::TlsRuleRow) -> Result<TlsRule, DecodeError> {
    Ok(TlsRule {
        cluster_id: id128_from(required(row.cluster_id, "TlsRuleRow.cluster_id")?),
        policy: policy_from(row.policy, "TlsRuleRow.policy")?,
        revision: row.revision,
    })
}

fn policy(policy: TlsPolicy) -> store::TlsPolicy {
    match policy {
        TlsPolicy::AllowPlain => store::TlsPolicy::AllowPlain,
        TlsPolicy::RequireForClients => store::TlsPolicy::RequireForClients,
        TlsPolicy::Require => store::TlsPolicy::Require,
    }
}

/// An unknown policy is an error. A default could admit connections that the cluster refuses.
fn policy_from(stored: i32, field: &'static str) -> Result<TlsPolicy, DecodeError> {
    match store::TlsPolicy::try_from(stored) {
        Ok(store::TlsPolicy::AllowPlain) => Ok(TlsPolicy::AllowPlain),
        Ok(store::TlsPolicy::RequireForClients) => Ok(TlsPolicy::RequireForClients),
        Ok(store::TlsPolicy::Require) => Ok(TlsPolicy::Require),
        Ok(store::TlsPolicy::Unspecified) | Err(_) => Err(DecodeError::OutOfRange { field }),
    }
}
