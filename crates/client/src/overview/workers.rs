//! Splits one `ListConsumers` response into the consumers of each queue.

use std::collections::HashMap;

use ticketrail_api::v1::{ListConsumersResponse, Queue, QueueConsumers};

#[derive(Debug, Default)]
pub(super) struct Workers {
    by_incarnation: HashMap<u64, QueueConsumers>,
    /// Whether the list is complete, so that an unlisted queue has no consumer.
    is_complete: bool,
}

impl Workers {
    pub(super) fn new(answer: Option<ListConsumersResponse>) -> Self {
        let Some(answer) = answer else {
            return Self::default();
        };
        let queues = answer.queues.into_iter();
        Self {
            by_incarnation: queues.map(|queue| (queue.incarnation, queue)).collect(),
            is_complete: !answer.truncated,
        }
    }

    /// Takes the consumers of one queue; `None` if the answer does not cover it.
    pub(super) fn take(&mut self, queue: &Queue) -> Option<QueueConsumers> {
        let listed = self.by_incarnation.remove(&queue.incarnation);
        listed.or_else(|| {
            self.is_complete.then(|| QueueConsumers {
                namespace: queue.namespace.clone(),
                queue: queue.name.clone(),
                incarnation: queue.incarnation,
                ..QueueConsumers::default()
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_queue_that_is_not_listed_has_no_consumer_unless_the_answer_is_truncated() {
        let receivers = |truncated, incarnation| {
            let listed = QueueConsumers {
                incarnation: 7,
                receiver_count: 2,
                ..Default::default()
            };
            let mut workers = Workers::new(Some(ListConsumersResponse {
                queues: vec![listed],
                truncated,
                ..Default::default()
            }));
            let queue = Queue {
                incarnation,
                ..Default::default()
            };
            workers.take(&queue).map(|workers| workers.receiver_count)
        };
        assert_eq!(receivers(true, 7), Some(2));
        assert_eq!(receivers(false, 8), Some(0));
        assert_eq!(receivers(true, 8), None);
    }
}
