//! Quotas of namespaces. What one uses is counted anew at each question.

use ticketrail_core::command::SetQuota;
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::{Offset, QueueId, Quota, QuotaUse, limits};

use super::Answer;
use super::state::{Model, Queue};

/// The bytes that one command may add to a namespace.
#[derive(Clone, Debug)]
pub(super) struct Room {
    namespace: String,
    limit: u64,
    used: u128,
    freed: u128,
    /// The higher one of the limit and the usage when that was set.
    base: u128,
    taken: u128,
    /// Why it has refused a message first.
    pub(super) refusal: Option<Rejection>,
}

impl Room {
    /// Takes the bytes of all copies of a message that has so many halves of the allowance, or refuses it.
    pub(super) fn take(
        &mut self,
        (bytes, halves): (u128, u128),
        (atomic, is_known): (bool, bool),
    ) -> Result<(), Rejection> {
        let allowance = u128::from(self.limit.min(limits::QUOTA_ALLOWANCE_BYTES_MAX));
        let most = match halves {
            0 => self.limit.into(),
            _ => self.base + allowance * halves / 2,
        };
        if bytes == 0 || self.taken + bytes <= most.saturating_sub(self.used) + self.freed {
            self.taken += bytes;
            return Ok(());
        }
        let at_once = if atomic { self.taken + bytes } else { bytes };
        let rejection = Rejection::QuotaFull {
            namespace: self.namespace.clone(),
            limit: self.limit,
            never_fits: is_known && at_once > u128::from(self.limit),
        };
        self.refusal.get_or_insert(rejection.clone());
        Err(rejection)
    }
}

impl Queue {
    /// Of its messages. Those of a group are its stream's.
    pub(super) fn bytes(&self) -> u128 {
        let own = self.messages.iter().filter(|_| self.group.is_none());
        own.chain(self.kept()).map(|m| u128::from(m.bytes)).sum()
    }
}

impl Model {
    pub(super) fn set_quota(&mut self, c: &SetQuota) -> Answer {
        self.need_namespace(&c.namespace)?;
        let before = self.quotas.remove(&c.namespace).unwrap_or_default();
        let quota = Quota {
            max_queues: c.max_queues.unwrap_or(before.max_queues),
            max_bytes: c.max_bytes.unwrap_or(before.max_bytes),
            max_routes: c.max_routes.unwrap_or(before.max_routes),
            max_deduplication_ids: c
                .max_deduplication_ids
                .filter(|_| self.version >= 5)
                .unwrap_or(before.max_deduplication_ids),
        };
        if quota != Quota::default() {
            self.quotas.insert(c.namespace.clone(), quota);
        }
        if c.max_bytes.is_some() && self.version >= 5 {
            let used = self.quota(&c.namespace).map_or(0, |(_, used)| used.bytes);
            self.used_at_quota.insert(c.namespace.clone(), used);
        }
        Ok(Outcome::Done)
    }

    /// None for a namespace without a limit.
    pub(super) fn quota(&self, namespace: &str) -> Option<(Quota, QuotaUse)> {
        let quota = *self.quotas.get(namespace)?;
        let queues = || self.queues.values().filter(|q| q.namespace == namespace);
        let exchanges = self.exchanges.iter().filter(|e| e.namespace == namespace);
        let bytes = queues().map(|queue| queue.bytes() + u128::from(queue.output_bytes()));
        let bytes: u128 = bytes.sum();
        let routes: u64 = exchanges.map(|e| 1 + e.bindings.len() as u64).sum();
        let used = QuotaUse {
            queues: queues().count() as u64,
            bytes: u64::try_from(bytes).unwrap_or(u64::MAX),
            routes: routes + self.schedules_in(namespace),
            deduplication_ids: queues().map(|q| q.deduplication_ids().count() as u64).sum(),
        };
        Some((quota, used))
    }

    /// Refuses a queue that would take the namespace over its `max_queues`.
    pub(super) fn check_one_more_queue(&self, namespace: &str) -> Result<(), Rejection> {
        self.check_more_queues(namespace, 1)
    }

    pub(super) fn check_more_queues(&self, namespace: &str, count: u64) -> Result<(), Rejection> {
        match self.quota(namespace) {
            Some((quota, used)) if (1..used.queues + count).contains(&quota.max_queues) => {
                Err(Rejection::QuotaExceeded {
                    namespace: namespace.to_owned(),
                    quota: "max_queues",
                    limit: quota.max_queues,
                })
            }
            _ => Ok(()),
        }
    }

    /// Refuses a route that would take the namespace over its `max_routes`.
    pub(super) fn check_one_more_route(&self, namespace: &str) -> Result<(), Rejection> {
        match self.quota(namespace) {
            Some((quota, used)) if (1..=used.routes).contains(&quota.max_routes) => {
                Err(Rejection::QuotaExceeded {
                    namespace: namespace.to_owned(),
                    quota: "max_routes",
                    limit: quota.max_routes,
                })
            }
            _ => Ok(()),
        }
    }

    /// The room of a command that begins now, and removes these messages. None where bytes have no limit.
    pub(super) fn room(
        &self,
        namespace: &str,
        removes: impl IntoIterator<Item = (QueueId, Offset)>,
    ) -> Option<Room> {
        let (quota, used) = self.quota(namespace)?;
        let freed = removes.into_iter().filter_map(|(id, offset)| {
            let queue = self.queues.get(&id)?;
            let message = queue.message(offset).filter(|_| queue.is_work_queue())?;
            Some(u128::from(message.bytes))
        });
        (quota.max_bytes > 0).then(|| Room {
            namespace: namespace.to_owned(),
            limit: quota.max_bytes,
            used: used.bytes.into(),
            freed: freed.sum(),
            base: quota
                .max_bytes
                .max(*self.used_at_quota.get(namespace).unwrap_or(&0))
                .into(),
            taken: 0,
            refusal: None,
        })
    }
}
