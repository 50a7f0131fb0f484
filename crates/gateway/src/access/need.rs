//! The access that a call requires before its request is read. The broker later checks the rights on the resources that the request names.

use ticketrail_core::Right;

/// The access that a caller must have for a call to be admitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Need {
    /// Any caller, unless it presents invalid credentials.
    NoRight,
    /// Any logged-in user, or `anonymous` if it has at least one right.
    Status,
    /// Like `Status`. The broker then checks the rights that the request needs.
    Rights,
    /// An administrator, or a node that calls on its own behalf.
    AdminOrNode,
    /// A user with this cluster-wide right. Unlike with `Cluster`, the call concerns only this node.
    Here(Right),
    /// A user with this cluster-wide right.
    Cluster(Right),
}

impl Need {
    /// Whether the call must work without a leader, and is therefore answered even before a restarted node has caught up.
    pub(crate) fn is_about_this_node(self) -> bool {
        matches!(self, Self::NoRight | Self::Status | Self::Here(_))
    }
}
