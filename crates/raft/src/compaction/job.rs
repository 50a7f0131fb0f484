//! One compaction job: moves the live bodies of the chosen files into new files.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::{BodyRef, LiveRun, SurveyCursor, Surveyor};
use ticketrail_proto::stored::{Items, Thinning, keep_bodies, keep_present};
use ticketrail_storage::{BodyWriter, Holder, Holders, Log, StorageError};

use super::{CheckpointStatus, SURVEY_RUNS, SURVEYS_PER_ROUND};
use crate::state::applied::ReplicaState;
use crate::state::offloaded::Offload;

/// Bytes that are read or written in one round of the worker; with one every 50 ms, 40 MiB each second.
const BYTES_PER_ROUND: u64 = 2 << 20;

/// The result of one round of a compaction job.
pub(super) enum Progress {
    /// There is more to do.
    Continues,
    /// The state was replaced, or too many messages moved during the survey. The job must start again.
    Overtaken,
    /// The job is finished. The chosen files were freed, except for those in `left`.
    Done {
        moved: u64,
        freed: u64,
        left: Vec<Holder>,
    },
}

/// Why a job cannot go on.
#[derive(Debug, thiserror::Error)]
#[error("{reason}")]
pub(super) struct JobError {
    reason: String,
    /// The file that is to blame, if one is.
    pub(super) holder: Option<Holder>,
}

impl From<StorageError> for JobError {
    fn from(error: StorageError) -> Self {
        Self {
            reason: error.to_string(),
            holder: None,
        }
    }
}

/// A job that moves the live bodies of the chosen files into new files.
pub(super) struct Job {
    chosen: BTreeSet<Holder>,
    holders: Holders,
    wanted: BTreeMap<u64, Vec<Items>>,
    stage: Stage,
    moved: u64,
    /// The state's version at the end of the survey.
    version: u32,
    /// That state's `packed_end`. Entries before it may lack live messages.
    packed_end: u64,
    offload: Option<Offload>,
}

enum Stage {
    /// Asking the state what is live in the chosen files.
    Collecting(SurveyCursor),
    /// Waiting for a durable checkpoint that reaches this index.
    Waiting(u64),
    Moving(Box<BodyWriter>),
    /// Waiting until no one reads a checkpoint. Such a reader may need bodies that have died since, and the new files, which take
    /// precedence over the old ones, lack those bodies.
    Holding(Box<BodyWriter>),
    Freeing,
}

impl Job {
    pub(super) fn new(
        cursor: SurveyCursor,
        offload: Option<Offload>,
        chosen: BTreeSet<Holder>,
        log: &Log,
    ) -> Self {
        Self {
            chosen,
            holders: log.holders(),
            wanted: BTreeMap::new(),
            stage: Stage::Collecting(cursor),
            moved: 0,
            version: 0,
            packed_end: 0,
            offload,
        }
    }

    pub(super) fn run_once(
        &mut self,
        shared: &ReplicaState,
        log: &Log,
        status: CheckpointStatus,
    ) -> Result<Progress, JobError> {
        match &mut self.stage {
            Stage::Collecting(at) => {
                let at = *at;
                Ok(self.collect(shared, at))
            }
            Stage::Waiting(index) => {
                if status.checkpoint_index >= Some(*index) {
                    if let Some(offload) = self.offload {
                        shared
                            .offloaded
                            .mark(offload.archive)
                            .map_err(|error| JobError {
                                reason: error.to_string(),
                                holder: None,
                            })?;
                    }
                    self.stage = Stage::Moving(Box::new(log.body_writer()?));
                }
                Ok(Progress::Continues)
            }
            Stage::Moving(_) => self.go_on_moving(log),
            Stage::Holding(_) if status.is_held => Ok(Progress::Continues),
            Stage::Holding(_) => self.finish(),
            Stage::Freeing if status.is_held => Ok(Progress::Continues),
            Stage::Freeing => self.free(log),
        }
    }

    fn collect(&mut self, shared: &ReplicaState, mut at: SurveyCursor) -> Progress {
        let (chosen, holders, wanted) = (&self.chosen, &self.holders, &mut self.wanted);
        let mut want = |body: BodyRef, count| {
            let index = body.position.index;
            let holder = holders.holder(index);
            if holder.is_some_and(|holder| chosen.contains(&holder)) {
                wanted.entry(index).or_default().push(Items {
                    place: body.position.place,
                    first_item: body.item,
                    count,
                });
            }
        };
        for _ in 0..SURVEYS_PER_ROUND {
            let mut applied = shared.lock();
            let mut tell = |run: LiveRun| want(run.body, run.count);
            if let Some(next) = applied.state.survey(at, SURVEY_RUNS, &mut tell) {
                at = next;
                continue;
            }
            let moved = applied.state.end_survey(Surveyor::Compaction);
            let index = applied.state.applied_index();
            self.version = applied.state.version();
            self.packed_end = applied.state.packed_end();
            drop(applied);
            let Some(moved) = moved else {
                return Progress::Overtaken;
            };
            for body in moved {
                want(body, 1);
            }
            // A later pin can only be on bodies that are live now.
            shared.pins.each_body(|body| want(body, 1));
            self.wanted.values_mut().for_each(normalise);
            self.stage = Stage::Waiting(index);
            return Progress::Continues;
        }
        self.stage = Stage::Collecting(at);
        Progress::Continues
    }

    fn go_on_moving(&mut self, log: &Log) -> Result<Progress, JobError> {
        let Stage::Moving(writer) = &mut self.stage else {
            return Ok(Progress::Continues);
        };
        let mut bytes = 0;
        while bytes < BYTES_PER_ROUND {
            let Some((index, items)) = self.wanted.pop_first() else {
                return Ok(self.moved_all());
            };
            let blame = |reason: String| JobError {
                reason: format!("entry {index}: {reason}"),
                holder: self.holders.holder(index),
            };
            let payload = match log.read_body(index) {
                Ok(payload) => payload,
                // All bodies in the entry's file have died since the survey, and the file was recycled.
                Err(StorageError::NoSuchEntry { .. }) => continue,
                Err(error) => return Err(blame(error.to_string())),
            };
            bytes += payload.len() as u64;
            let kept = match index {
                _ if index < Offload::end_of(self.offload) => {
                    keep_present(payload, &items, Thinning::Forbidden)
                }
                _ if index < self.packed_end => keep_present(payload, &items, Thinning::Allowed),
                _ => keep_bodies(payload, &items, self.version).map(Some),
            };
            if let Some(kept) = kept.map_err(|error| blame(error.to_string()))? {
                bytes += kept.len() as u64;
                writer.push(index, &kept)?;
            }
        }
        Ok(Progress::Continues)
    }

    fn moved_all(&mut self) -> Progress {
        self.stage = match std::mem::replace(&mut self.stage, Stage::Freeing) {
            Stage::Moving(writer) => Stage::Holding(writer),
            other => other,
        };
        Progress::Continues
    }

    fn finish(&mut self) -> Result<Progress, JobError> {
        if let Stage::Holding(writer) = std::mem::replace(&mut self.stage, Stage::Freeing) {
            self.moved = writer.bytes();
            writer.finish()?;
        }
        Ok(Progress::Continues)
    }

    /// Frees the old files, once the live bodies are durable in new ones.
    fn free(&self, log: &Log) -> Result<Progress, JobError> {
        let before = self.bytes_of_chosen(log);
        let ranges: BTreeSet<(u64, u64)> = log
            .segments()
            .into_iter()
            .filter(|segment| self.chosen.contains(&Holder::Log(segment.epoch)))
            .filter_map(|segment| segment.indexes)
            .collect();
        log.recycle(|first, last| !ranges.contains(&(first, last)))?;
        let bodies: Vec<u64> = self.chosen.iter().filter_map(id_of).collect();
        if let Err(error) = log.remove_body_segments(&bodies) {
            // Not fatal: the segments are no longer read, and are removed after the next start.
            tracing::warn!(%error, "an old body segment could not be removed");
        }
        let after = self.bytes_of_chosen(log);
        Ok(Progress::Done {
            moved: self.moved,
            freed: before.values().sum::<u64>() - after.values().sum::<u64>(),
            left: after.into_keys().collect(),
        })
    }

    fn bytes_of_chosen(&self, log: &Log) -> BTreeMap<Holder, u64> {
        let segments = log.segments().into_iter();
        let segments = segments.map(|segment| (Holder::Log(segment.epoch), segment.bytes));
        let bodies = log.body_segments().into_iter();
        let bodies = bodies.map(|bodies| (Holder::Bodies(bodies.id), bodies.bytes));
        let all = segments.chain(bodies);
        all.filter(|(holder, _)| self.chosen.contains(holder))
            .collect()
    }
}

fn id_of(holder: &Holder) -> Option<u64> {
    match holder {
        Holder::Bodies(id) => Some(*id),
        Holder::Log(_) => None,
    }
}

/// Sorts the items and removes overlaps: a message that moved while the survey ran may be reported twice.
pub(crate) fn normalise(items: &mut Vec<Items>) {
    items.sort_unstable();
    let mut merged: Vec<Items> = Vec::with_capacity(items.len());
    for next in items.drain(..) {
        let end = |items: &Items| u64::from(items.first_item) + u64::from(items.count);
        match merged.last_mut() {
            Some(last) if last.place == next.place && u64::from(next.first_item) <= end(last) => {
                let all = end(last).max(end(&next)) - u64::from(last.first_item);
                last.count = u32::try_from(all).unwrap_or(u32::MAX);
            }
            _ => merged.push(next),
        }
    }
    *items = merged;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_told_twice_is_kept_once() {
        let items = |place, first_item, count| Items {
            place,
            first_item,
            count,
        };
        let mut all = vec![
            items(2, 0, 1),
            items(1, 4, 2),
            items(1, 0, 3),
            items(1, 2, 1),
            items(1, 3, 1),
            items(1, 9, 1),
        ];
        normalise(&mut all);
        assert_eq!(all, [items(1, 0, 6), items(1, 9, 1), items(2, 0, 1)]);
    }
}
