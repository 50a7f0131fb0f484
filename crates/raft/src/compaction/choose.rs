//! Which files are worth compacting.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::LiveRun;
use ticketrail_storage::{Holder, Holders, Log};

use super::estimates::Estimates;

/// The maximum overhead of a stored run of messages: its record, key and place.
const RUN_OVERHEAD_BYTES: u64 = 96;
/// The overhead of each message.
const MESSAGE_OVERHEAD_BYTES: u64 = 4;
/// The limit on the live bytes that one compaction job moves, unless `JOB_SHARE` allows more.
const MOVED_BYTES_MAX: u64 = 256 << 20;
/// The limit on the runs of live messages that one compaction job tracks, unless `JOB_SHARE` allows more.
const RUNS_MAX: u64 = 256 << 10;
/// A job may move `1 / JOB_SHARE` of all live data, if that exceeds `MOVED_BYTES_MAX` or `RUNS_MAX`. Each job scans all live data, which
/// takes hours with a large stream, so fixed-size jobs would free space ever more slowly.
const JOB_SHARE: u64 = 32;
/// Small body segments are merged once there are this many of about the same size.
const SMALL_FILES_MAX: usize = 8;

/// The files that could be compacted, and how much live data a scan of the state found in each.
pub(super) struct Files {
    holders: Holders,
    weights: BTreeMap<Holder, Weight>,
    purged: u64,
    segment_bytes: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Weight {
    bytes: u64,
    live_bytes: u64,
    runs: u64,
}

impl Weight {
    fn of(bytes: u64) -> Self {
        Self {
            bytes,
            ..Self::default()
        }
    }

    fn dead_bytes(self) -> u64 {
        self.bytes.saturating_sub(self.live_bytes)
    }

    fn live_percent(self) -> u64 {
        self.live_bytes.saturating_mul(100) / self.bytes.max(1)
    }
}

impl Files {
    /// Lists the files that Raft no longer needs. Skips body segments that reach past the purged index: they came with a snapshot,
    /// and the log still holds their entries.
    pub(super) fn of(log: &Log) -> Self {
        let purged = log.state().purged.map_or(0, |purged| purged.index);
        let mut weights = BTreeMap::new();
        let mut segment_bytes = 0;
        for segment in log.segments() {
            segment_bytes = segment.bytes;
            let is_purged = segment.indexes.is_some_and(|(_, last)| last <= purged);
            if segment.sealed && is_purged {
                weights.insert(Holder::Log(segment.epoch), Weight::of(segment.bytes));
            }
        }
        for bodies in log.body_segments() {
            if bodies.last_index <= purged {
                weights.insert(Holder::Bodies(bodies.id), Weight::of(bodies.bytes));
            }
        }
        Self {
            holders: log.holders(),
            weights,
            purged,
            segment_bytes,
        }
    }

    pub(super) fn live_bytes_of(&self, holders: &BTreeSet<Holder>) -> u64 {
        holders
            .iter()
            .filter_map(|holder| self.weights.get(holder))
            .map(|weight| weight.live_bytes)
            .sum()
    }

    pub(super) fn add(&mut self, run: LiveRun) {
        if run.body.position.index > self.purged {
            return;
        }
        let holder = self.holders.holder(run.body.position.index);
        if let Some(weight) = holder.and_then(|holder| self.weights.get_mut(&holder)) {
            let overhead = RUN_OVERHEAD_BYTES + u64::from(run.count) * MESSAGE_OVERHEAD_BYTES;
            // Each queue with a copy of these messages reports them, but they are stored once, so divide by the number of copies.
            let share = (run.bytes + overhead) / u64::from(run.copies.max(1));
            weight.live_bytes = weight.live_bytes.saturating_add(share);
            weight.runs += 1;
        }
    }
}

/// Chooses the emptiest files until the dead bytes are well below the budget. A file must be less than 25% live. That limit
/// rises to 50% while the dead bytes exceed the budget plus the live bytes. So the files take at most twice the live bytes plus
/// the budget.
pub(super) fn choose(
    files: &Files,
    estimates: &Estimates,
    stuck: &BTreeSet<Holder>,
    dead_bytes_max: u64,
) -> BTreeSet<Holder> {
    let mut weights = files.weights.clone();
    for (holder, weight) in &mut weights {
        if let Holder::Bodies(id) = holder {
            weight.live_bytes = weight.live_bytes.saturating_mul(estimates.factor(*id));
        }
    }
    let mut chosen = emptiest(&weights, stuck, dead_bytes_max);
    if !chosen.is_empty() {
        chosen.extend(small_files(files, stuck));
    }
    chosen
}

fn emptiest(
    weights: &BTreeMap<Holder, Weight>,
    stuck: &BTreeSet<Holder>,
    dead_bytes_max: u64,
) -> BTreeSet<Holder> {
    let all = weights.values();
    let mut dead: u64 = all.clone().map(|weight| weight.dead_bytes()).sum();
    let live: u64 = all.clone().map(|weight| weight.live_bytes).sum();
    let live_runs: u64 = all.map(|weight| weight.runs).sum();
    let moved_max = MOVED_BYTES_MAX.max(live / JOB_SHARE);
    let runs_max = RUNS_MAX.max(live_runs / JOB_SHARE);
    let enough = dead_bytes_max / 4 * 3;
    if dead <= enough {
        return BTreeSet::new();
    }
    let mut emptiest: Vec<_> = weights.iter().collect();
    emptiest.retain(|(holder, _)| !stuck.contains(holder));
    emptiest.sort_by_key(|(holder, weight)| (weight.live_percent(), **holder));
    let mut chosen = BTreeSet::new();
    let (mut moved, mut runs) = (0, 0);
    for (holder, weight) in emptiest {
        let percent_max = if dead > dead_bytes_max.saturating_add(live) {
            50
        } else {
            25
        };
        moved += weight.live_bytes;
        runs += weight.runs;
        let is_too_much = moved > moved_max || runs > runs_max;
        let is_first = chosen.is_empty();
        if dead <= enough || weight.live_percent() >= percent_max || (is_too_much && !is_first) {
            break;
        }
        dead = dead.saturating_sub(weight.dead_bytes());
        chosen.insert(*holder);
    }
    chosen
}

/// Chooses small body segments to merge, so that years of compaction do not leave thousands. Only files of similar size are
/// merged, so each merge moves a body to a larger size class.
fn small_files(files: &Files, stuck: &BTreeSet<Holder>) -> Vec<Holder> {
    let mut by_size: BTreeMap<u32, Vec<Holder>> = BTreeMap::new();
    for (holder, weight) in &files.weights {
        let is_small = weight.bytes < files.segment_bytes / SMALL_FILES_MAX as u64;
        if matches!(holder, Holder::Bodies(_)) && is_small && !stuck.contains(holder) {
            let size = weight.bytes.max(1).ilog(SMALL_FILES_MAX as u64);
            by_size.entry(size).or_default().push(*holder);
        }
    }
    by_size.retain(|_, holders| holders.len() >= SMALL_FILES_MAX);
    by_size.into_values().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many files are chosen among `files` of 64 MiB, each with `messages` of 1 KiB that were published one by one.
    fn chosen_among(files: u64, messages: u64) -> usize {
        let weight = Weight {
            bytes: 64 << 20,
            live_bytes: messages << 10,
            runs: messages,
        };
        let weights = (0..files).map(|epoch| (Holder::Log(epoch), weight));
        emptiest(&weights.collect(), &BTreeSet::new(), 1 << 30).len()
    }

    #[test]
    fn a_job_grows_with_the_survey_that_it_costs() {
        assert_eq!(chosen_among(100, 8_192), 32);
        assert_eq!(chosen_among(1_024, 8_192), 32);
        assert_eq!(chosen_among(32_000, 8_192), 1_000);
    }

    #[test]
    fn files_that_a_stream_fills_are_never_moved() {
        assert_eq!(chosen_among(32_000, 60_000), 0);
    }
}
