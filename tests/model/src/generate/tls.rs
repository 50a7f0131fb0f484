//! Changes of the TLS policy.

use ticketrail_core::TlsPolicy;
use ticketrail_core::command::{Command, SetTlsPolicy};
use ticketrail_core::version::TLS_POLICY;

use super::super::dice::Dice;
use super::super::state::Model;
use super::Generator;

pub(super) const POLICIES: [TlsPolicy; 3] = [
    TlsPolicy::AllowPlain,
    TlsPolicy::RequireForClients,
    TlsPolicy::Require,
];

/// One in so many entries sets the policy.
const SET_EVERY: u64 = 100;

impl Generator {
    /// Mostly for the model's own cluster, so that it often repeats the rule.
    pub(super) fn tls_policy(&mut self, model: &Model) -> Option<Command> {
        let (own_id, _) = model.bootstrapped.filter(|_| model.version >= TLS_POLICY)?;
        let draw = |dice: &mut Dice| SetTlsPolicy {
            cluster_id: own_id ^ u128::from(dice.one_in(5)),
            policy: *dice.pick(&POLICIES),
        };
        let drawn = self.tls_dice.maybe(SET_EVERY, draw);
        drawn.map(Command::SetTlsPolicy)
    }
}
