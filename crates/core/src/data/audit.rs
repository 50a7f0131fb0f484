//! The audit log: who changed what, when and from where.

use alloc::string::String;

use crate::data::id::{NodeId, WallTime};
use crate::data::limits::{AUDIT_DETAIL_BYTES_MAX, NAME_BYTES_MAX};

/// Who asked for a command, and for what. It travels beside the command: see [`crate::Entry::acts`].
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
    /// The namespace, if it is about one.
    pub namespace: String,
    /// The queue, exchange, user or node that it is about.
    pub name: String,
    /// The consumer group, if it is about one.
    pub group: String,
    /// Details, for people. Never a secret or a part of a message.
    pub detail: String,
}

/// An act that took effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AuditRow {
    /// Counts the rows of the cluster from 1, without a gap.
    pub number: u64,
    /// The wall time of its entry.
    pub time: WallTime,
    /// The act, [shortened](Act::shortened).
    pub act: Act,
}

impl Act {
    /// What is kept of it: the first [`AUDIT_DETAIL_BYTES_MAX`] bytes of `detail` and the first [`NAME_BYTES_MAX`] of each other text, without
    /// a character that does not fit as a whole.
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
