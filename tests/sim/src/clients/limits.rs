//! What an owner does to a queue for a while: it may hold only so many messages, keep them only for so long, or give only so many a
//! second.

use ticketrail_core::{Overflow, QueueChanges, Rate};

use super::{COPIES, Client, WORK};

impl Client {
    /// Limits a queue in one of these ways. To which it did that, if it may have come through.
    pub(super) async fn limit(&mut self) -> &'static str {
        let queue = *self.dice.pick(&[WORK, COPIES[0], COPIES[1]]);
        let mut changes = QueueChanges::default();
        match self.dice.below(5) {
            0 => changes.message_ttl_ms = Some(Some(self.dice.between(300, 3_000))),
            1 => changes.rate = Some(Some(Rate(self.dice.between(10_000, 200_000)))),
            _ => {
                // Below what is there it is refused.
                changes.max_messages = Some(Some(self.dice.between(5, 80)));
                changes.overflow = Some(self.some_overflow(queue));
            }
        }
        self.update(queue, changes).await;
        queue
    }

    /// The copies have no place for dead letters.
    fn some_overflow(&mut self, queue: &str) -> Overflow {
        let policies = [
            Overflow::RejectPublish,
            Overflow::DropHead,
            Overflow::DeadLetterHead,
        ];
        let most = if queue == WORK { 3 } else { 2 };
        *self.dice.pick(&policies[..most])
    }

    /// Lifts all limits of a queue; whether it is known to have come through.
    pub(crate) async fn lift_limits(&mut self, queue: &'static str) -> bool {
        let changes = QueueChanges {
            message_ttl_ms: Some(None),
            max_messages: Some(None),
            overflow: Some(Overflow::RejectPublish),
            rate: Some(None),
            ..QueueChanges::default()
        };
        self.update(queue, changes).await
    }
}
