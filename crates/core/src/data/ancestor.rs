//! The clusters from whose backups a cluster descends.

use crate::data::id::{MessageId, WallTime};

/// A cluster whose backup was restored. Its clients may have seen more than the backup has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ancestor {
    /// Its id.
    pub cluster_id: u128,
    /// The id that its next message got after the backup.
    pub next_message_id: MessageId,
    /// The backup's messages arrived before this time, and all others at it or later.
    pub until: WallTime,
    /// The *epoch* that the restore began. A cluster that was never restored has epoch 0.
    pub next_epoch: u32,
}
