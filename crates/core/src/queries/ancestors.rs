//! What a restored cluster knows of its past.

use crate::data::ancestor::Ancestor;
use crate::data::id::{MessageId, QueueId};
use crate::state::State;

impl State {
    /// The clusters from whose backups this one descends, oldest first.
    #[must_use]
    pub fn ancestors(&self) -> &[Ancestor] {
        &self.ancestors
    }

    /// The cluster that gave out a message id; `None` before bootstrap.
    #[must_use]
    pub fn cluster_of_message(&self, id: MessageId) -> Option<u128> {
        let ancestor = self.ancestors.iter().find(|it| id < it.next_message_id);
        ancestor.map(|it| it.cluster_id).or(self.cluster_id())
    }

    /// A number that only a restore raises. Within one epoch, an offset names one message.
    #[must_use]
    pub fn epoch(&self) -> u32 {
        self.ancestors.last().map_or(0, |it| it.next_epoch)
    }

    /// The newest epoch of this cluster's past up to `epoch`, and the offset of a partition at which it ended. A reader that has come
    /// further in `epoch` must go back there. `None` if there is no such stream, or `epoch` is newer than the cluster's.
    #[must_use]
    pub fn end_of_epoch(&self, stream: QueueId, partition: u32, epoch: u32) -> Option<(u32, u64)> {
        let messages = self.kept_by(stream)?;
        let mut known = 0;
        for ancestor in &self.ancestors {
            if epoch < ancestor.next_epoch {
                let end = messages.offset_at(ancestor.until);
                return Some((known, messages.partition_offset(partition, end)));
            }
            known = ancestor.next_epoch;
        }
        (epoch == known).then(|| (known, messages.partition_end(partition)))
    }
}
