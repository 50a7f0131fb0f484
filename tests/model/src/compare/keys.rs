//! Keys and deduplication ids, held against the model.

use std::collections::BTreeMap;

use ticketrail_core::view::KeyView;
use ticketrail_core::{KeyHash, QueueView};

use super::super::state::{Phase, Queue};
use super::{Difference, Pair, equal, equal_in};

/// How many at a time, as somebody who turns pages.
const PAGE: usize = 3;

impl Pair {
    /// The numbers of a queue.
    pub(super) fn compare_key_counts(
        queue: &Queue,
        view: &QueueView<'_>,
    ) -> Result<(), Difference> {
        let of = |what: &str| format!("{what} of queue `{}` ({})", queue.name, queue.id);
        let aside = queue.messages.iter().filter(|m| m.is_aside()).count() as u64;
        equal_in(|| of("waiting for a key"), &aside, &view.waiting_for_key)?;
        equal_in(|| of("keys"), &(queue.keys().len() as u64), &view.keys)?;
        let held = queue
            .messages
            .iter()
            .filter(|m| m.is_head() && m.holds_key());
        equal_in(|| of("held keys"), &(held.count() as u64), &view.held_keys)?;
        let ids = queue.deduplication_ids().count() as u64;
        equal_in(|| of("deduplication ids"), &ids, &view.deduplication_ids)
    }

    /// Each key of a queue, and the list of those that wait.
    pub(super) fn compare_keys(&self, queue: &Queue) -> Result<(), Difference> {
        let mut model = Vec::new();
        for key in queue.keys() {
            let view = key_view(queue, key);
            let core = self.core.key(queue.id, key);
            let what = || format!("a key of `{}`", queue.name);
            equal_in(what, &view, &core)?;
            model.extend(view);
        }
        model.retain(|view| view.waiting > 0 || view.is_held);
        let mut core = self.core.waiting_keys(queue.id, None, PAGE);
        while let Some(last) = core.last().filter(|_| core.len() <= model.len()) {
            let more = self.core.waiting_keys(queue.id, Some(last.key), PAGE);
            if more.is_empty() {
                break;
            }
            core.extend(more);
        }
        equal_in(
            || format!("waiting keys of `{}`", queue.name),
            &model,
            &core,
        )
    }

    /// The ids of the cluster, and of each namespace.
    pub(super) fn compare_deduplication_ids(&self) -> Result<(), Difference> {
        let mut model: BTreeMap<&str, u64> = BTreeMap::new();
        for queue in self.model.queues.values() {
            *model.entry(&queue.namespace).or_default() += queue.deduplication_ids().count() as u64;
        }
        model.retain(|_, ids| *ids > 0);
        let core = self.core.deduplication_ids_by_namespace().collect();
        equal("deduplication ids by namespace", &model, &core)?;
        let all = model.values().sum();
        equal("deduplication ids", &all, &self.core.deduplication_ids())
    }
}

fn key_view(queue: &Queue, key: KeyHash) -> Option<KeyView> {
    let line = queue.line_of(key);
    let parked_at = match line.first()?.phase {
        Phase::Parked { at, .. } => Some(at),
        _ => None,
    };
    let waiting = line.iter().filter(|m| m.is_aside());
    let published_at = waiting
        .clone()
        .min_by_key(|m| m.offset)
        .map(|m| m.published_at);
    Some(KeyView {
        key,
        head: line[0].offset,
        waiting: waiting.count() as u64,
        since: parked_at.into_iter().chain(published_at).min(),
        is_held: parked_at.is_some(),
    })
}
