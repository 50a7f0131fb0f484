//! Finds the live bodies of a range of log entries, without holding up apply.

use std::collections::BTreeMap;
use std::ops::Range;

use ticketrail_core::{BodyRef, LiveBodies, LiveRun, QueueId, SurveyCursor, Surveyor};
use ticketrail_proto::stored::Items;
use tokio::task::yield_now;

use super::Archiver;
use crate::bucket::ArchiveError;
use crate::bucket::pack::Shelf;
use crate::compaction::{BUCKETS_PER_HOLD, SURVEY_RUNS};
use crate::state::applied::ReplicaState;

/// The live messages of each entry, once for each queue that has them.
pub(super) type Wanted = BTreeMap<u64, Vec<(Items, Shelf)>>;

/// The shelf of the messages that were moving between queues.
const MOVING: Shelf = Shelf {
    is_stream: false,
    queue: QueueId(0),
};

/// Ends a survey that is cancelled, so that the state stops noting moves.
struct Running<'a>(&'a ReplicaState);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.lock().state.end_survey(Surveyor::Archive);
    }
}

impl Archiver {
    /// At least all that is live in `indexes` when this returns. Those entries must be applied.
    pub(super) async fn survey(&self, indexes: Range<u64>) -> Result<Wanted, ArchiveError> {
        let _only = self.surveying.lock().await;
        let mut wanted = Wanted::new();
        let mut want = |body: BodyRef, count, shelf| {
            let (place, first_item) = (body.position.place, body.item);
            let items = Items {
                place,
                first_item,
                count,
            };
            wanted
                .entry(body.position.index)
                .or_default()
                .push((items, shelf));
        };
        let running = Running(&self.shared);
        running.0.lock().state.begin_survey(Surveyor::Archive);
        let mut at = Some(SurveyCursor::within(indexes.clone()));
        while let Some(from) = at {
            yield_now().await;
            at = running
                .0
                .lock()
                .state
                .survey(from, SURVEY_RUNS, &mut |run: LiveRun| {
                    let (is_stream, queue) = (run.is_in_stream, run.queue);
                    want(run.body, run.count, Shelf { is_stream, queue });
                });
        }
        let moved = running.0.lock().state.end_survey(Surveyor::Archive);
        let moved =
            moved.ok_or_else(|| ArchiveError::local("too many messages moved during a survey"))?;
        for body in moved
            .into_iter()
            .filter(|it| indexes.contains(&it.position.index))
        {
            want(body, 1, MOVING);
        }
        Ok(wanted)
    }

    /// How much is live in these entries, to whole buckets. The messages of streams count only from the entry `streams_from` on.
    pub async fn live_in(&self, indexes: Range<u64>, streams_from: u64) -> LiveBodies {
        let (mut sum, mut next) = (LiveBodies::default(), Some(indexes.start));
        while let Some(first) = next.filter(|first| *first < indexes.end) {
            let live;
            (live, next) = (self.shared.lock().state).local_in(
                first,
                indexes.end - 1,
                BUCKETS_PER_HOLD,
                streams_from,
            );
            sum.messages += live.messages;
            sum.bytes += live.bytes;
            tokio::task::consume_budget().await;
        }
        sum
    }
}
