//! Plays the members of a `Together` through without changing anything, to learn whether their messages fit.

use alloc::collections::BTreeMap;

use super::draft::Draft;
use crate::apply::check;
use crate::command::{Command, DeleteQueue, Pop, PurgeQueue, Push, TrimList};
use crate::data::limits::{PLACES_PER_COMMAND_MAX, TRIMMED_TOGETHER_MAX};
use crate::data::outcome::Rejection;
use crate::data::places::End;
use crate::state::State;

pub(super) struct Rehearsal<'a> {
    state: &'a State,
    namespace: &'a str,
    /// The namespace's quota; 0 if it has none.
    bytes_max: u64,
    used_bytes: u64,
    pushed_bytes: u128,
    drafts: BTreeMap<&'a str, Draft<'a>>,
    /// How many more messages may be removed by their places.
    steps_left: usize,
    /// The elements that trims of lists remove.
    trimmed: u64,
}

impl<'a> Rehearsal<'a> {
    pub(super) fn new(state: &'a State, namespace: &'a str) -> Self {
        let (quota, used) = state.quota(namespace).unwrap_or_default();
        Self {
            state,
            namespace,
            bytes_max: quota.max_bytes,
            used_bytes: used.bytes,
            pushed_bytes: 0,
            drafts: BTreeMap::new(),
            steps_left: PLACES_PER_COMMAND_MAX,
            trimmed: 0,
        }
    }

    pub(super) fn play(&mut self, member: &'a Command) {
        match member {
            Command::Push(push) => self.push(push),
            Command::Pop(pop) => self.pop(pop),
            Command::TrimList(trim) => self.trim_list(trim),
            Command::RemoveMessages(remove) if remove.to_queue.is_none() => {
                let (draft, _) = self.draft(&remove.queue, Some(false));
                remove.messages.iter().for_each(|named| draft.remove(named));
            }
            Command::TrimStream(trim) => {
                let (draft, steps_left) = self.draft(&trim.stream, Some(true));
                if draft.is_predictable {
                    let count = draft.surplus(trim.keep).min(trim.limit);
                    draft.take(End::Left, count, steps_left);
                }
            }
            Command::DeleteFromStream(delete) => {
                let is_lenient = self.used_bytes / 2 < self.bytes_max;
                let (draft, _) = self.draft(&delete.stream, Some(true));
                for at in &delete.messages {
                    draft.delete(*at, is_lenient);
                }
            }
            Command::PurgeQueue(PurgeQueue { queue, .. })
            | Command::DeleteQueue(DeleteQueue { queue, .. }) => {
                let (draft, steps_left) = self.draft(queue, None);
                draft.take(End::Left, u64::MAX, steps_left);
            }
            _ => {}
        }
    }

    pub(super) fn judge(&self) -> Result<(), Rejection> {
        let must = "remove at most 1,000,000 elements beside other commands; send the trim alone";
        check(self.trimmed <= TRIMMED_TOGETHER_MAX, "trims", must)?;
        if let Some((name, _)) = self.drafts.iter().find(|(_, draft)| draft.is_overfull()) {
            return Err(Rejection::QueueFull {
                queue: (*name).into(),
                never_fits: false,
            });
        }
        let freed: u128 = self.drafts.values().map(|draft| draft.freed_bytes).sum();
        let room = u128::from(self.bytes_max.saturating_sub(self.used_bytes)) + freed;
        if self.bytes_max == 0 || self.pushed_bytes <= room {
            return Ok(());
        }
        Err(Rejection::QuotaFull {
            namespace: self.namespace.into(),
            limit: self.bytes_max,
            never_fits: self.pushed_bytes > u128::from(self.bytes_max) + freed,
        })
    }

    fn push(&mut self, push: &'a Push) {
        let runs = &push.publish.runs;
        self.pushed_bytes += runs.iter().map(|run| u128::from(run.bytes)).sum::<u128>();
        let (draft, _) = self.draft(&push.queue, Some(push.end.is_none()));
        let end = push.end.filter(|_| !draft.has_fixed_ends());
        for run in runs {
            draft.push(end.unwrap_or(End::Right), run);
        }
    }

    fn pop(&mut self, pop: &'a Pop) {
        let mut is_predictable = pop.to.is_none();
        for name in &pop.queues {
            let (draft, steps_left) = self.draft(name, Some(false));
            is_predictable &= draft.is_predictable;
            draft.is_predictable = is_predictable;
            if is_predictable && draft.length > 0 {
                let end = if draft.has_fixed_ends() {
                    End::Left
                } else {
                    pop.end
                };
                return draft.take(end, pop.count.into(), steps_left);
            }
        }
        if let Some(to) = &pop.to {
            let (draft, _) = self.draft(&to.queue, Some(false));
            draft.is_predictable = false;
            if pop.queues.iter().any(|name| *name != to.queue) {
                draft.add(1, 1);
            }
        }
    }

    fn trim_list(&mut self, trim: &'a TrimList) {
        let (draft, steps_left) = self.draft(&trim.queue, Some(false));
        if draft.is_stream {
            return;
        }
        let length = draft.length;
        let kept = trim.kept(length);
        draft.take(End::Left, kept.start, steps_left);
        draft.take(End::Right, length - kept.end, steps_left);
        draft.length = kept.end - kept.start;
        let removed = length - draft.length;
        self.trimmed = self.trimmed.saturating_add(removed);
    }

    /// The draft of a queue for a member that expects a stream, a list or either. Also returns `steps_left`.
    fn draft(&mut self, name: &'a str, is_stream: Option<bool>) -> (&mut Draft<'a>, &mut usize) {
        let (state, namespace, has_quota) = (self.state, self.namespace, self.bytes_max > 0);
        let draft = self.drafts.entry(name).or_insert_with(|| {
            let id = state.find_target(namespace, name).ok();
            let queue = id.and_then(|id| state.queues.get(&id)).map(|it| &**it);
            let store = &state.context.messages;
            Draft::new(queue, store, is_stream == Some(true), has_quota)
        });
        draft.is_predictable &= is_stream.is_none_or(|wanted| wanted == draft.is_stream);
        (draft, &mut self.steps_left)
    }
}
