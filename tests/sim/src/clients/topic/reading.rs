//! Reads offsets, positions and records on any node, and compares them with what was confirmed before.

use std::time::Duration;

use ticketrail_broker::{Fetch, FetchFrom, OffsetQuery};
use ticketrail_core::PartitionView;
use ticketrail_proto::error::Reason;

use super::{Client, PARTITIONS_MAX, TOPIC, partition_ref, readers};
use crate::invariants::{Positions, positions_kept};

impl Client {
    pub(super) async fn read_offsets(&mut self) -> Vec<PartitionView> {
        let (before, count) = (self.confirmed_views(), self.partition_count());
        let views = self.on_any_node(move |broker, by| async move {
            let (offsets, mut views) = (broker.offsets(by).await?, Vec::new());
            for number in 0..count {
                let start = offsets
                    .find(partition_ref(number), OffsetQuery::Start)
                    .await?;
                let end = offsets
                    .find(partition_ref(number), OffsetQuery::End)
                    .await?;
                let [start, end] =
                    [start, end].map(|found| found.expect("a partition has both").offset);
                views.push(PartitionView {
                    start,
                    stable_end: end,
                    end,
                });
            }
            Ok(views)
        });
        let views = views.await;
        for (number, view) in (0..).zip(&views) {
            self.history
                .check_partition(number, |it| it.check_view(before[number as usize], *view));
        }
        views
    }

    pub(super) async fn read_positions(&mut self) -> Positions {
        let before = self
            .history
            .topic(|topic| topic.generations.confirmed.clone());
        let rows = self.on_any_node(|broker, by| async move {
            let groups = broker.groups_with_members(by).await?;
            groups.positions(&readers(), TOPIC, &Vec::from_iter(0..PARTITIONS_MAX))
        });
        let rows = rows.await;
        let found = (0..)
            .zip(rows)
            .filter_map(|(number, row)| Some((number, row?.offset)))
            .collect();
        self.history.must(positions_kept(&before, &found));
        found
    }

    /// Fetches once, and moves the positions past what it got or what was trimmed.
    pub(super) async fn fetch_records(&mut self, positions: &mut Positions) {
        let (before, bytes_max) = (self.confirmed_views(), self.dice.between(1, 1_500) as usize);
        let request = Fetch {
            partitions: positions
                .iter()
                .map(|(&number, &offset)| FetchFrom {
                    partition: partition_ref(number),
                    offset,
                    bytes_max,
                })
                .collect(),
            bytes_min: self.dice.below(200) as usize,
            bytes_max: 2 * bytes_max,
            skips_markers: true,
            only_committed: false,
            leader_epoch: -1,
            wait: Duration::from_millis(self.dice.below(200)),
        };
        let answers = self
            .on_any_node(
                |broker, by| async move { Ok(broker.fetch(&request, by).await?.partitions) },
            )
            .await;
        // A node that has records answers without catching up.
        let is_current = answers
            .iter()
            .zip(positions.values())
            .all(|(answer, next)| answer.as_ref().is_ok_and(|got| got.view.end == *next));
        for (answer, (number, from)) in answers.into_iter().zip(positions.clone()) {
            let may_be_trimmed = self.history.partition(number, |it| from < it.trim_tried);
            let mut next = from;
            match answer.map_err(|problem| problem.reason()) {
                Ok(got) => {
                    let before = is_current.then_some(before[number as usize]);
                    self.history.check_partition(number, |it| {
                        next = it.fetched(from, got.batches)?;
                        it.check_view(before.unwrap_or_default(), got.view)
                    });
                    self.history
                        .count(|counts| counts.records_fetched += next - from);
                }
                Err(Reason::PositionOutOfRange) if may_be_trimmed => {
                    self.history.count(|counts| counts.fetches_of_trimmed += 1);
                    next = self.read_offsets().await[number as usize].start;
                }
                // The node's disk is slow, or fails.
                Err(Reason::Overloaded | Reason::Corrupt) => {}
                Err(reason) => self.history.violation(format!(
                    "a fetch of offset {from} in partition {number} is refused: {reason:?}"
                )),
            }
            positions.insert(number, next);
        }
    }

    fn confirmed_views(&self) -> [PartitionView; PARTITIONS_MAX as usize] {
        self.history
            .topic(|topic| topic.partitions.each_ref().map(|it| it.confirmed))
    }
}
