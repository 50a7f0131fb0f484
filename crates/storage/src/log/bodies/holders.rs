//! Which file holds which entry's payload, as it was at one moment.

use super::layers::Layers;
use crate::log::shared::Shared;

/// A file that holds payloads.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// The log segment of this epoch.
    Log(u64),
    /// The body segment of this id.
    Bodies(u64),
}

/// Tells for every index which file [`crate::Log::read_body`] would read; later changes are not seen.
pub struct Holders {
    /// The entries in each log segment, as (first index, last index, segment epoch), in ascending order.
    runs: Vec<(u64, u64, u64)>,
    bodies: Layers,
}

impl Holders {
    pub(crate) fn of(shared: &Shared) -> Self {
        let state = shared.lock();
        let mut runs = Vec::new();
        for served in state.served_bodies() {
            runs.extend(state.table.segments.iter().filter_map(|run| {
                let first = run.first_index.max(served.start);
                let last = run.last_index()?.min(served.end.checked_sub(1)?);
                (first <= last).then_some((first, last, run.segment.epoch))
            }));
        }
        runs.sort_unstable();
        Self {
            runs,
            bodies: state.bodies.by_index.clone(),
        }
    }

    /// The file that holds this entry's payload.
    pub fn holder(&self, index: u64) -> Option<Holder> {
        let after = self.runs.partition_point(|(first, _, _)| *first <= index);
        let run = after.checked_sub(1).and_then(|at| self.runs.get(at));
        if let Some((_, _, epoch)) = run.filter(|(_, last, _)| index <= *last) {
            return Some(Holder::Log(*epoch));
        }
        Some(Holder::Bodies(self.bodies.holder(index)?.id()))
    }
}
