//! The configuration of a broker.

use std::sync::Arc;

use ticketrail_core::{BootId, DiskId, NodeId};

use crate::access::token::TokenHash;
use crate::overload::AdmissionConfig;
use crate::runtime::{Enclose, Entropy, WallClockSource};

/// What a broker needs to know.
#[derive(Clone)]
pub struct BrokerConfig {
    /// This node.
    pub node: NodeId,
    /// This run of its process: random, new at each start.
    pub boot: BootId,
    /// What it keeps: its id is bound to it.
    pub disk: DiskId,
    /// The cluster, for the first entry of a new one.
    pub cluster_id: u128,
    /// The newest version of the state machine that this program says it knows: [`ticketrail_core::STATE_VERSION`], in a
    /// simulator perhaps an older one.
    pub state_version: u32,
    /// Nodes that vote, as far as known at the start; 0 where not.
    pub voters: usize,
    /// The token of the user `admin`, if a new cluster is to begin closed.
    pub first_admin: Option<TokenHash>,
    /// The bounds of what is let in.
    pub admission: AdmissionConfig,
    /// This node's wall clock.
    pub wall_clock: WallClockSource,
    /// Randomness: session, producer and attempt ids.
    pub entropy: Entropy,
    /// Around every task.
    pub enclose: Enclose,
}

impl BrokerConfig {
    /// Tasks as they are.
    #[must_use]
    pub fn plain() -> Enclose {
        Arc::new(|task| task)
    }
}
