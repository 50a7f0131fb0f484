//! Policies, in their command and in rows.

use ticketrail_core::command::ChangePolicies;
use ticketrail_core::row::{AppliedPolicy, PoliciesRow};
use ticketrail_core::{Policy, PolicyScope};

use super::field::{Decoded, Field, convert};
use crate::store;

convert! {
    struct ChangePolicies => store::ChangePolicies { namespace, set, remove }
    struct Policy => store::Policy { name, pattern, priority, applies_to, settings, labels }
    struct PoliciesRow => store::PoliciesRow { policies, pending_after }
    struct AppliedPolicy => store::AppliedPolicy { name, own_settings }
}

convert! {
    enum PolicyScope => store::PolicyScope { Queues, ClassicQueues, QuorumQueues, Streams, Groups }
}
