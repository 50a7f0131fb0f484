//! The TLS policy, in its command and in its row.

use ticketrail_core::command::SetTlsPolicy;
use ticketrail_core::{TlsPolicy, TlsRule};

use super::field::{Decoded, Field, convert};
use crate::store;

convert! {
    struct SetTlsPolicy => store::SetTlsPolicy { cluster_id, policy }
    struct TlsRule => store::TlsRuleRow { cluster_id, policy, revision }
}

// An unknown policy is an error. A default could admit connections that the cluster refuses.
convert! { enum TlsPolicy => store::TlsPolicy { AllowPlain, RequireForClients, Require } }
