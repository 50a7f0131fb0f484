//! The TLS policy: all changes are kept, and the rule is read off their list.

use ticketrail_core::TlsRule;
use ticketrail_core::command::SetTlsPolicy;
use ticketrail_core::outcome::Outcome;

use super::state::Model;

impl Model {
    pub(super) fn set_tls_policy(&mut self, c: &SetTlsPolicy) -> Outcome {
        let changed = self.tls_changes.last() != Some(c);
        if changed {
            self.tls_changes.push(c.clone());
        } else {
            self.reached("the TLS policy that it had");
        }
        Outcome::TlsPolicySet { changed }
    }

    pub(super) fn tls_rule(&self) -> Option<TlsRule> {
        self.tls_changes.last().map(|last| TlsRule {
            cluster_id: last.cluster_id,
            policy: last.policy,
            revision: self.tls_changes.len() as u64,
        })
    }
}
