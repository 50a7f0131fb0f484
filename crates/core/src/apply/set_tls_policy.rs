//! `SetTlsPolicy`. Its tests are in `stories/tls_policy.rs`.

use crate::command::SetTlsPolicy;
use crate::data::outcome::Outcome;
use crate::data::tls::TlsRule;
use crate::state::State;

impl State {
    pub(super) fn set_tls_policy(&mut self, command: &SetTlsPolicy) -> Outcome {
        let SetTlsPolicy { cluster_id, policy } = *command;
        let before = self.tls_rule();
        let changed =
            before.is_none_or(|rule| (rule.cluster_id, rule.policy) != (cluster_id, policy));
        if changed {
            let rule = TlsRule {
                cluster_id,
                policy,
                revision: before.map_or(1, |rule| rule.revision.saturating_add(1)),
            };
            self.tls_rule.insert((), rule);
        }
        Outcome::TlsPolicySet { changed }
    }
}
