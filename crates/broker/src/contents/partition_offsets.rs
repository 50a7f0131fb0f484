//! Finds the partitions of a stream's messages, and their offsets there. The state has an index only for the other direction, so each
//! partition is searched, in short holds of the state.

use ticketrail_core::{Offset, QueueId};
use ticketrail_proto::v1;
use tokio::task::yield_now;

use crate::broker::Broker;

/// The most that a [`v1::PartitionOffset`] adds to a message in an answer.
pub(super) const PARTITION_OFFSET_BYTES: usize = 20;
/// How many runs of a partition one hold of the state looks at.
const RUNS_PER_HOLD: usize = 64;

impl Broker {
    /// The place of each of these ascending offsets of a stream. A message that is gone has none, nor has any unless the stream has
    /// several partitions.
    pub(crate) async fn partition_offsets(
        &self,
        stream: QueueId,
        offsets: &[u64],
    ) -> Vec<Option<v1::PartitionOffset>> {
        let (replica, mut found) = (self.replica(), vec![None; offsets.len()]);
        let count = replica.with_state(|state| state.partition_count(stream));
        let (Some(&first), Some(&last), 2..) = (offsets.first(), offsets.last(), count) else {
            return found;
        };
        let runs_max = offsets.len().min(RUNS_PER_HOLD);
        for partition in 0..count {
            let mut next = replica
                .with_state(|state| state.partition_offset(stream, partition, Offset(first)));
            while let Some(from) = next.take() {
                let runs = replica.with_state(|state| {
                    // Retention may have passed it since the last hold.
                    let from = from.max(state.partition(stream, partition)?.start);
                    Some(state.partition_runs(
                        stream,
                        partition,
                        from..u64::MAX,
                        u64::MAX,
                        runs_max,
                    ))
                });
                for run in runs.into_iter().flatten() {
                    let (begin, length) = (run.stream_offset.0, u64::from(run.count));
                    let [low, high] = [begin, begin + length]
                        .map(|bound| offsets.partition_point(|offset| *offset < bound));
                    for (place, at) in found[low..high].iter_mut().zip(&offsets[low..high]) {
                        let offset = run.offset + (at - begin);
                        *place = Some(v1::PartitionOffset { partition, offset });
                    }
                    next = (begin + length <= last).then_some(run.offset + length);
                }
                yield_now().await;
            }
            if found.iter().all(Option::is_some) {
                break;
            }
        }
        found
    }
}
