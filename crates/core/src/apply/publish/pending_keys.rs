//! Predicts the keys and deduplication ids that queues will have once the messages and settlements accepted so far are applied.

use alloc::collections::{BTreeMap, BTreeSet};

use super::router::Queues;
use crate::data::cap::Cap;
use crate::data::id::{DeduplicationHash, KeyHash, MessageId, QueueId};
use crate::data::limits::{KEYS_MAX, PUBLISH_MESSAGES_MAX};
use crate::data::outcome::Rejection;
use crate::delivery::preview::SettlementPreview;
use crate::queue::Queue;
use crate::queue::delay::Readiness;
use crate::state::State;

/// How the keys and deduplication ids will differ from the current state. All queues are in one namespace.
#[derive(Default)]
pub(crate) struct PendingKeys {
    /// Pending changes per (queue, deduplication id): the message that will hold the id, or `None` if the id will be freed.
    ids: BTreeMap<(QueueId, DeduplicationHash), Option<MessageId>>,
    /// The net change in the number of ids.
    more_ids: i64,
    /// How many ids the messages add.
    added_ids: u64,
    /// How many ids the settlements free in each queue.
    freed_ids: BTreeMap<QueueId, u64>,
    /// Pending changes to each queue's keys. Tracked only for queues that are near the maximum number of keys.
    keys: BTreeMap<QueueId, KeyChanges>,
}

#[derive(Default)]
struct KeyChanges {
    /// Keys that the queue has now and that will be freed.
    freed: BTreeSet<KeyHash>,
    /// Keys that will be added: the queue lacks them now, or they are in `freed`.
    added: BTreeSet<KeyHash>,
}

impl PendingKeys {
    /// The keys and ids that these settlements will free.
    pub(crate) fn after(state: &State, settled: &SettlementPreview) -> Self {
        let mut pending_keys = Self::default();
        for freed in &settled.freed_ids {
            pending_keys.ids.insert(*freed, None);
            pending_keys.more_ids -= 1;
            *pending_keys.freed_ids.entry(freed.0).or_default() += 1;
        }
        for ((id, key), gone) in &settled.out_of_line {
            let mut queue = near_their_bound(state, core::slice::from_ref(id));
            if queue.any(|queue| queue.messages_of_key(*key) == *gone) {
                pending_keys.keys.entry(*id).or_default().freed.insert(*key);
            }
        }
        pending_keys
    }

    /// Returns (queues that will store the message, queues that already know its deduplication id, the lowest original message id).
    /// `None` if no queue knows the deduplication id.
    pub(super) fn divide(
        &self,
        state: &State,
        queues: &Queues,
        hash: DeduplicationHash,
    ) -> Option<(Queues, Queues, MessageId)> {
        let known = |queue: &QueueId| match self.ids.get(&(*queue, hash)) {
            Some(changed) => *changed,
            None => state.context.deduplication.get(*queue, hash),
        };
        let first = queues.ids().iter().filter_map(known).min()?;
        let (storing, knowing) = queues.partition(|queue| known(queue).is_none());
        Some((storing, knowing, first))
    }

    /// Fails if one more deduplication id in each of `queues` would exceed the namespace's or the cluster's limit.
    pub(super) fn check_id(
        &self,
        state: &State,
        namespace_max: u64,
        queues: &[QueueId],
    ) -> Result<(), Rejection> {
        let Some(first) = queues.first().and_then(|id| state.queues.get(id)) else {
            return Ok(());
        };
        let (ids, more) = (&state.context.deduplication, queues.len());
        let all = ids.counts.total().saturating_add_signed(self.more_ids);
        let in_namespace = ids
            .counts
            .of(&first.namespace)
            .saturating_add_signed(self.more_ids);
        // The subscribers of a topic count together, or each would pass for a queue that holds little.
        let in_queues = || {
            let freed = |queue: &QueueId| self.freed_ids.get(queue).copied().unwrap_or(0);
            let kept = queues
                .iter()
                .map(|queue| ids.count_of(*queue).saturating_sub(freed(queue)));
            kept.sum::<u64>() + self.added_ids
        };
        let cluster_max = state.limit_of(Cap::DeduplicationIds);
        let of_namespace = !state.fits_under(namespace_max, in_namespace, more, in_queues);
        if !of_namespace && state.fits_under(cluster_max, all, more, || in_namespace) {
            return Ok(());
        }
        let limit = if of_namespace {
            namespace_max
        } else {
            cluster_max
        };
        Err(Rejection::TooManyDeduplicationIds {
            queue: (*first.name).into(),
            window_ms: first.settings.window_ms(),
            limit,
            of_namespace,
        })
    }

    pub(super) fn add_id(&mut self, queues: &[QueueId], hash: DeduplicationHash, id: MessageId) {
        for queue in queues {
            self.ids.insert((*queue, hash), Some(id));
            self.more_ids += 1;
            self.added_ids += 1;
        }
    }

    /// Fails if `key` is new to one of `queues`, and that queue already has the maximum number of keys.
    pub(super) fn check_key(
        &self,
        state: &State,
        queues: &[QueueId],
        key: KeyHash,
    ) -> Result<(), Rejection> {
        let none = KeyChanges::default();
        let refuses = |queue: &&Queue| {
            let changes = self.keys.get(&queue.id).unwrap_or(&none);
            changes.count(queue) >= KEYS_MAX && !changes.has(queue, key)
        };
        match near_their_bound(state, queues).find(refuses) {
            None => Ok(()),
            Some(queue) => Err(Rejection::TooManyKeys {
                queue: (*queue.name).into(),
                limit: KEYS_MAX,
            }),
        }
    }

    /// Adds `key` to those of `queues` in which its message is ready at once.
    pub(super) fn add_key(
        &mut self,
        state: &State,
        queues: &[QueueId],
        key: KeyHash,
        readiness: Readiness,
    ) {
        let queues = near_their_bound(state, queues);
        for queue in queues.filter(|queue| queue.ready_at(readiness).is_none()) {
            let changes = self.keys.entry(queue.id).or_default();
            if !changes.has(queue, key) {
                changes.added.insert(key);
            }
        }
    }
}

impl KeyChanges {
    fn count(&self, queue: &Queue) -> u64 {
        (queue.key_count() + self.added.len() as u64).saturating_sub(self.freed.len() as u64)
    }

    fn has(&self, queue: &Queue, key: KeyHash) -> bool {
        self.added.contains(&key) || queue.has_key(key) && !self.freed.contains(&key)
    }
}

/// The work queues among `queues` that are so close to `KEYS_MAX` that a single publish could exceed it.
fn near_their_bound<'a>(
    state: &'a State,
    queues: &'a [QueueId],
) -> impl Iterator<Item = &'a Queue> {
    let queues = queues.iter().filter_map(|id| state.queues.get(id));
    queues
        .map(|queue| &**queue)
        .filter(|queue| queue.is_work_queue())
        .filter(|queue| queue.key_count() + PUBLISH_MESSAGES_MAX as u64 > KEYS_MAX)
}
