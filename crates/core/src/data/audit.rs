//! The audit log: who changed what, when and from where.

use alloc::string::String;

use crate::data::id::{NodeId, WallTime};
use crate::data::limits::{AUDIT_DETAIL_BYTES_MAX, NAME_BYTES_MAX};

/// The audit information of a command: who requested which action. It is stored next to the command, in [`crate::Entry::acts`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Act {
    /// The user's name.
    pub user: String,
    /// The client's address, as the node saw it.
    pub address: String,
    /// The node that took the call.
    pub node: NodeId,
    /// The name of the call, such as `PurgeQueue`.
    pub action: String,
    /// The namespace that the action affects, if any.
    pub namespace: String,
    /// The name of the queue, exchange, user or node that the action affects.
    pub name: String,
    /// The consumer group that the action affects, if any.
    pub group: String,
    /// Details, for people. Never a secret or a part of a message.
    pub detail: String,
}

/// A row of the audit log: an action that took effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditRow {
    /// The row's sequence number in the cluster; starts at 1 and has no gaps.
    pub number: u64,
    /// The wall time of its entry.
    pub time: WallTime,
    /// The act, [shortened](Act::shortened).
    pub act: Act,
}

impl Act {
    /// Returns a copy truncated for storage, at character boundaries: `detail` to [`AUDIT_DETAIL_BYTES_MAX`] bytes, and every other text to
    /// [`NAME_BYTES_MAX`].
    #[must_use]
    pub fn shortened(&self) -> Self {
        let name = |text: &str| beginning(text, NAME_BYTES_MAX);
        Self {
            user: name(&self.user),
            address: name(&self.address),
            node: self.node,
            action: name(&self.action),
            namespace: name(&self.namespace),
            name: name(&self.name),
            group: name(&self.group),
            detail: beginning(&self.detail, AUDIT_DETAIL_BYTES_MAX),
        }
    }
}

fn beginning(text: &str, bytes_max: usize) -> String {
    let mut ends = (0..=bytes_max.min(text.len())).rev();
    let kept = ends.find_map(|end| text.get(..end));
    kept.unwrap_or_default().into()
}
