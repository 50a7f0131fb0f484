//! The leader keeps the packs within twice their live bytes: it drops dead ones, rewrites those that are less than half live, and merges
//! small neighbours. After a restore, it also copies the packs of the old cluster.

use std::ops::Range;

use ticketrail_core::archive::{ArchiveId, ArchiveRow, PackRow};
use ticketrail_core::command::{ArchiveStep, SetPack};
use ticketrail_raft::{ArchiveError, PACK_BYTES};
use tokio::time::Instant;

use super::{Archive, tidy_every};
use crate::bucket::ArchiveWork;

/// How many packs one step judges.
const PACKS_PER_STEP: usize = 256;
/// How many small neighbouring packs are merged at once.
const MERGED_PACKS: usize = 8;

/// Where the pass over all packs is.
#[derive(Default)]
pub(super) struct Rewrites {
    next_index: u64,
    rests_until: Option<Instant>,
    has_failed: bool,
}

/// A pack with its first index, and what is live in it. `None` means nothing.
type Judged = ((u64, PackRow), Option<u64>);

/// What to do with the packs at these places of a list.
#[derive(Debug, PartialEq, Eq)]
enum Plan {
    Drop(Range<usize>),
    Rewrite(Range<usize>),
}

impl Rewrites {
    /// Replaces at most one range of packs. Returns whether there may be more to do at once. A pack that fails waits for the next pass.
    pub(super) async fn step(&mut self, archive: &Archive, row: &ArchiveRow) -> bool {
        if self.rests_until.is_some_and(|until| Instant::now() < until) {
            return false;
        }
        let replica = &archive.log.replica;
        let packs = replica
            .with_state(|it| Vec::from_iter(it.packs_from(self.next_index).take(PACKS_PER_STEP)));
        let mut judged = Vec::new();
        for (first, pack) in &packs {
            let live = replica.archiver().live_in(*first..pack.end, 0).await;
            judged.push(((*first, *pack), (live.messages > 0).then_some(live.bytes)));
        }
        let done = match plan(&judged, row.id) {
            Some(Plan::Drop(at)) => {
                let (first, end) = (packs[at.start].0, packs[at.end - 1].1.end);
                self.next_index = end;
                archive
                    .submit(
                        row.id,
                        ArchiveStep::SetPack(SetPack {
                            first,
                            end,
                            pack: None,
                        }),
                    )
                    .await
            }
            Some(Plan::Rewrite(at)) => {
                self.next_index = packs[at.end - 1].1.end;
                rewrite(archive, row, &packs[at]).await
            }
            None if packs.len() == PACKS_PER_STEP => {
                self.next_index = packs[PACKS_PER_STEP - MERGED_PACKS].0;
                Ok(())
            }
            None => {
                if !std::mem::take(self).has_failed {
                    let _ = archive.access.note(ArchiveWork::Rewrite, Ok(()));
                }
                self.rests_until = Some(Instant::now() + tidy_every(row));
                return false;
            }
        };
        self.has_failed |=
            done.is_err() && archive.access.note(ArchiveWork::Rewrite, done).is_err();
        !self.has_failed
    }
}

async fn rewrite(
    archive: &Archive,
    row: &ArchiveRow,
    old: &[(u64, PackRow)],
) -> Result<(), ArchiveError> {
    let objects = archive.open(row).await?;
    let packed = archive.log.replica.archiver().repack(&objects, old).await?;
    archive.set_pack(&objects, row, packed).await.map(drop)
}

fn plan(packs: &[Judged], own: ArchiveId) -> Option<Plan> {
    (0..packs.len()).find_map(|at| {
        let ((_, pack), live) = packs[at];
        let Some(live) = live else {
            let dead = packs[at..].iter().take_while(|(_, live)| live.is_none());
            return Some(Plan::Drop(at..at + dead.count()));
        };
        // No pack has more than half of a merge, so a body is merged only a few times before its pack is full.
        let sizes = || {
            packs[at..]
                .iter()
                .take(MERGED_PACKS)
                .map(|((_, it), _)| it.object.bytes)
        };
        let (sum, largest) = (sizes().sum::<u64>(), sizes().max().unwrap_or(0));
        if sizes().len() == MERGED_PACKS && sum <= PACK_BYTES && largest <= sum / 2 {
            return Some(Plan::Rewrite(at..at + MERGED_PACKS));
        }
        (pack.archive != own || 2 * live < pack.object.live_bytes)
            .then_some(Plan::Rewrite(at..at + 1))
    })
}

#[cfg(test)]
mod tests {
    use ticketrail_core::archive::PackObject;

    use super::*;

    const MIB: u64 = 1 << 20;

    /// Each pack is given as (its size, what is live).
    fn planned(packs: &[(u64, Option<u64>)]) -> Option<Plan> {
        let judged = packs.iter().map(|&(bytes, live)| {
            let object = PackObject {
                bytes,
                live_bytes: bytes,
                ..PackObject::default()
            };
            (
                (
                    0,
                    PackRow {
                        object,
                        ..PackRow::default()
                    },
                ),
                live,
            )
        });
        plan(&Vec::from_iter(judged), ArchiveId(0))
    }

    #[test]
    fn dead_neighbours_go_together_and_a_pack_is_rewritten_below_half() {
        let full = (32 * MIB, Some(16 * MIB));
        assert_eq!(planned(&[full, full]), None);
        assert_eq!(
            planned(&[full, (9, None), (9, None), full]),
            Some(Plan::Drop(1..3))
        );
        assert_eq!(
            planned(&[full, (32 * MIB, Some(15 * MIB))]),
            Some(Plan::Rewrite(1..2))
        );
    }

    #[test]
    fn small_packs_are_merged_without_a_much_larger_neighbour() {
        let mut packs = vec![(100, Some(100))];
        packs.extend([(10, Some(10)); 7]);
        assert_eq!(planned(&packs), None);
        packs.push((10, Some(10)));
        assert_eq!(planned(&packs), Some(Plan::Rewrite(1..9)));
    }
}
