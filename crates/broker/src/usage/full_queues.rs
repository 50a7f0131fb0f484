//! Messages that were refused because their queue was full, or their namespace at its quota.

use std::collections::BTreeMap;
use std::sync::Mutex;

use ticketrail_proto::error::{Problem, Reason};

use crate::input::namespace::namespace_or_default;
use crate::runtime::lock;

/// The metrics label shared by all queues that have no series of their own. No real queue can have this name.
pub const OTHERS: &str = "tr.other";
/// How many full queues and namespaces have their own counter.
const NAMES_MAX: usize = 1_000;

/// What was full, as (namespace, queue). The queue is `None` if the namespace's quota was the cause.
type Name = (String, Option<String>);

/// Counts refused messages per full queue or namespace. Beyond a bound, further names are counted under [`OTHERS`].
#[derive(Debug, Default)]
pub struct FullQueues(Mutex<BTreeMap<Name, u64>>);

impl FullQueues {
    /// Counts the messages if a full queue or quota is why they were refused.
    pub(crate) fn count(&self, namespace: &str, why: &Problem, messages: u64) {
        if !matches!(why.reason(), Reason::QueueFull | Reason::QueueTooSmall) {
            return;
        }
        let queue = match why.metadata("quota") {
            Some(_) => None,
            None => Some(why.metadata("queue").unwrap_or(OTHERS)),
        };
        let namespace = namespace_or_default(namespace);
        let mut name = (namespace.to_owned(), queue.map(str::to_owned));
        let mut counts = lock(&self.0);
        if counts.len() >= NAMES_MAX && !counts.contains_key(&name) {
            name = match queue {
                Some(_) => (String::new(), Some(OTHERS.to_owned())),
                None => (OTHERS.to_owned(), None),
            };
        }
        *counts.entry(name).or_default() += messages;
    }

    /// The number of refused messages per queue or namespace.
    pub fn each(&self) -> BTreeMap<Name, u64> {
        lock(&self.0).clone()
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::Rejection;

    use super::*;

    #[test]
    fn only_refusals_of_full_queues_are_counted_and_few_queues_have_series() {
        let full = FullQueues::default();
        let queue_full = |queue: &str| {
            Problem::from(&Rejection::QueueFull {
                queue: queue.to_owned(),
                never_fits: false,
            })
        };
        full.count("", &Problem::from(&Rejection::BatchRefused), 1);
        assert!(full.each().is_empty());
        for k in 0..NAMES_MAX + 2 {
            full.count("", &queue_full(&k.to_string()), 1);
        }
        full.count("default", &queue_full("0"), 1);
        let each = full.each();
        let of =
            |namespace: &str, queue: &str| each[&(namespace.to_owned(), Some(queue.to_owned()))];
        assert_eq!((of("default", "0"), of("", OTHERS)), (2, 2));
        assert_eq!(each.len(), NAMES_MAX + 1);
    }
}
