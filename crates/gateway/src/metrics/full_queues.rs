//! Messages that were refused because their queue was full, or their namespace at its quota.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use ticketrail_broker::namespace_or_default;
use ticketrail_core::Rejection;
use ticketrail_core::outcome::RefusedItem;

use super::OTHERS;
use crate::limits;

/// What was full, as (namespace, queue). The queue is `None` if the namespace's quota was the cause.
type Name = (String, Option<String>);

/// Counts refused messages per full queue or namespace. Beyond `FULL_QUEUES_MAX` names, further ones are counted under `OTHERS`.
#[derive(Debug, Default)]
pub struct FullQueues(Mutex<BTreeMap<Name, u64>>);

impl FullQueues {
    /// Counts the messages of a publish that were refused for a full queue or quota.
    pub fn count(&self, namespace: &str, refused: &[RefusedItem]) {
        for item in refused {
            match &item.rejection {
                Rejection::QueueFull { queue, .. } => {
                    self.add(namespace_or_default(namespace), Some(queue), 1)
                }
                Rejection::QuotaFull { namespace, .. } => self.add(namespace, None, 1),
                _ => {}
            }
        }
    }

    /// Counts messages that a queue refused, or with `None` the quota of a namespace.
    pub fn add(&self, namespace: &str, queue: Option<&str>, messages: u64) {
        let mut counts = self.counts();
        let mut name = (namespace.to_owned(), queue.map(str::to_owned));
        if counts.len() >= limits::FULL_QUEUES_MAX && !counts.contains_key(&name) {
            name = match queue {
                Some(_) => (String::new(), Some(OTHERS.to_owned())),
                None => (OTHERS.to_owned(), None),
            };
        }
        *counts.entry(name).or_default() += messages;
    }

    /// The number of refused messages per queue or namespace.
    pub fn each(&self) -> BTreeMap<Name, u64> {
        self.counts().clone()
    }

    fn counts(&self) -> MutexGuard<'_, BTreeMap<Name, u64>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_refusals_of_full_queues_are_counted_and_few_queues_have_series() {
        let full = FullQueues::default();
        let refused = |rejection| [RefusedItem { item: 0, rejection }];
        let queue_full = |queue: &str| {
            refused(Rejection::QueueFull {
                queue: queue.to_owned(),
                never_fits: false,
            })
        };
        full.count("", &refused(Rejection::BatchRefused));
        assert!(full.each().is_empty());
        for k in 0..limits::FULL_QUEUES_MAX + 2 {
            full.count("", &queue_full(&k.to_string()));
        }
        full.count("default", &queue_full("0"));
        let each = full.each();
        let of =
            |namespace: &str, queue: &str| each[&(namespace.to_owned(), Some(queue.to_owned()))];
        assert_eq!((of("default", "0"), of("", OTHERS)), (2, 2));
        assert_eq!(each.len(), limits::FULL_QUEUES_MAX + 1);
    }
}
