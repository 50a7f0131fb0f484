//! What a call needs before its request is read. The rights on names are checked by the broker, which knows the names.

use ticketrail_core::Right;

/// Who gets past the gate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// Any caller, unless it presents invalid credentials.
    NoRight,
    /// Any login, or `anonymous` with any right.
    Status,
    /// Like `Status`. The broker then checks the rights that the request needs.
    Rights,
    /// An administrator, or a node for itself.
    AdminOrNode,
    /// A user with this cluster-wide right, who asks the node about itself.
    Here(Right),
    /// A user with this cluster-wide right.
    Cluster(Right),
}

impl Need {
    /// Whether a node answers the call before it has caught up since its start, as it must while there is no leader.
    pub(crate) fn is_about_this_node(self) -> bool {
        matches!(self, Self::NoRight | Self::Status | Self::Here(_))
    }
}
