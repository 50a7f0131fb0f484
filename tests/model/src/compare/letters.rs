//! Dead letters, work on them, and who holds what, held against the model.

use std::cmp::Reverse;

use ticketrail_core::command::MessageAt;
use ticketrail_core::view::Peeked;
use ticketrail_core::{HolderView, JobId, JobPlace, JobRow, Offset, QueueId};

use super::super::state::Queue;
use super::{Difference, Pair, equal, equal_in};

/// How many at a time, as somebody who turns pages.
const PAGE: usize = 3;

impl Pair {
    /// Jobs, and the queues whose dead letters somebody must send on.
    pub(super) fn compare_jobs(&self) -> Result<(), Difference> {
        let model: Vec<(JobId, &JobRow)> = self.model.jobs.iter().map(|(id, j)| (*id, j)).collect();
        let core: Vec<(JobId, &JobRow)> = self.core.jobs().collect();
        equal("jobs", &model, &core)?;
        let model: Vec<QueueId> = self.model.forwarding();
        let core: Vec<QueueId> = self.core.forwarding().collect();
        equal("queues with letters for exchanges", &model, &core)
    }

    /// What each job sent to where it is.
    pub(super) fn compare_redriven(&self) -> Result<(), Difference> {
        for id in self.model.jobs.keys() {
            let model = self.model.redriven_by(*id);
            let (mut core, mut next) = (Vec::<MessageAt>::new(), Some(JobPlace::default()));
            while let Some(from) = next {
                let (some, rest) = self.core.redriven_by(*id, from, PAGE);
                core.extend(some);
                next = rest;
            }
            equal_in(|| format!("sent by job {id}"), &model, &core)?;
        }
        Ok(())
    }

    /// Dead letters of a queue, page by page; `all` are all its messages.
    pub(super) fn compare_letters(&self, queue: &Queue, all: &[Peeked]) -> Result<(), Difference> {
        let letters = self.model.dead_letters(queue);
        let is_one = |m: &&Peeked| letters.iter().any(|letter| letter.offset == m.offset);
        let model: Vec<Peeked> = all.iter().filter(is_one).cloned().collect();
        for (limit, looked_at) in [(PAGE, usize::MAX), (usize::MAX, PAGE)] {
            let (mut core, mut next) = (Vec::<Peeked>::new(), Some(Offset(0)));
            while let Some(from) = next {
                let (some, rest) = self.core.dead_letters(queue.id, from, limit, looked_at);
                core.extend(some);
                next = rest;
            }
            equal_in(
                || format!("dead letters of `{}`", queue.name),
                &model,
                &core,
            )?;
        }
        Ok(())
    }

    /// Who holds messages of a queue, most of them first.
    pub(super) fn compare_holders(&self, queue: &Queue) -> Result<(), Difference> {
        let core = self.core.holders(queue.id);
        let is_in_order = core.is_sorted_by_key(|holder| Reverse(holder.messages));
        equal("order of holders", &true, &is_in_order)?;
        let sorted = |mut holders: Vec<HolderView>| {
            holders.sort_by(|one, other| one.holder.cmp(&other.holder));
            holders
        };
        let model = sorted(self.model.holders(queue));
        let what = || format!("holders of `{}`", queue.name);
        equal_in(what, &model, &sorted(core))
    }
}
