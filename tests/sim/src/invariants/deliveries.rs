//! After a confirmed acknowledgement a message is not granted again by the queue that took it; what nobody wanted gone is still
//! there, in each queue that took it.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::{Fence, MessageId, QueueId};

use super::Violation;

/// Deliveries and settles, as the clients saw them.
pub struct Deliveries {
    dead_letters: DeadLetters,
    /// By message and queue: the last fence that the queue had given when the message was acknowledged.
    acked: BTreeMap<(MessageId, QueueId), Fence>,
    /// How many queues took each message.
    taken: BTreeMap<MessageId, usize>,
    /// Messages and the queues that took them.
    may_be_gone: BTreeSet<(MessageId, QueueId)>,
}

/// The only queues between which messages move. No message is published to both.
#[derive(Clone, Copy, Debug, Default)]
pub struct DeadLetters {
    /// Where they come from, and may go back to.
    pub from: QueueId,
    /// Where they go.
    pub to: QueueId,
}

impl DeadLetters {
    /// The queue that took a message which is in this one.
    #[must_use]
    pub fn taker(self, queue: QueueId) -> QueueId {
        match queue == self.to {
            true => self.from,
            false => queue,
        }
    }
}

/// What a delivery was.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivered {
    /// As it should be.
    Well,
    /// A grant from before an acknowledgement, which came to the client after it: a node that lags
    /// hands it out, and its token is no longer any good.
    Late,
}

impl Deliveries {
    /// Nothing was published.
    #[must_use]
    pub fn new(dead_letters: DeadLetters) -> Self {
        Self {
            dead_letters,
            acked: BTreeMap::new(),
            taken: BTreeMap::new(),
            may_be_gone: BTreeSet::new(),
        }
    }

    fn taker(&self, queue: QueueId) -> QueueId {
        self.dead_letters.taker(queue)
    }

    /// The log says that so many queues took a message, and that it did not leave them in the same entry.
    pub fn taken(&mut self, id: MessageId, queues: u32) {
        self.taken.insert(id, queues as usize);
    }

    /// A message came to a client under this fence.
    ///
    /// # Errors
    /// It was granted after its acknowledgement was confirmed.
    pub fn delivered(
        &self,
        id: MessageId,
        queue: QueueId,
        fence: Fence,
    ) -> Result<Delivered, Violation> {
        match self.acked.get(&(id, queue)) {
            Some(acked) if fence > *acked => Err(format!(
                "message {id} was granted again ({fence:?}) after its confirmed ack ({acked:?})"
            )),
            Some(_) => Ok(Delivered::Late),
            None => Ok(Delivered::Well),
        }
    }

    /// A message may be gone from a queue from now on: a client acknowledges it, or rejects it where that removes it; or its
    /// owner has it removed, or wants it to be gone after some time or where there are too many. Whether that is news.
    pub fn may_be_gone(&mut self, id: MessageId, queue: QueueId) -> bool {
        self.may_be_gone.insert((id, self.taker(queue)))
    }

    /// A client was told that a message is acknowledged.
    pub fn acked(&mut self, id: MessageId, queue: QueueId, fence: Fence) {
        self.acked.insert((id, queue), fence);
    }

    /// When all is over: what was confirmed is in each queue that took it, unless somebody wanted it gone from there, and in no
    /// other; a dead letter is in one place; what was acknowledged is not there.
    ///
    /// # Errors
    /// Messages that are lost, where they do not belong, or back.
    pub fn check_present(
        &self,
        confirmed: impl Iterator<Item = MessageId>,
        present: &BTreeSet<(MessageId, QueueId)>,
    ) -> Result<(), Violation> {
        let DeadLetters { from, to } = self.dead_letters;
        let dead = present.iter().filter(|(_, queue)| *queue == to);
        let dead = dead.map(|(id, _)| *id);
        let twice: Vec<_> = dead.filter(|id| present.contains(&(*id, from))).collect();
        let present = present.iter();
        let present: BTreeSet<_> = present
            .map(|(id, queue)| (*id, self.taker(*queue)))
            .collect();
        let mut accounted = present.clone();
        accounted.extend(&self.may_be_gone);
        let (mut lost, mut astray) = (Vec::new(), Vec::new());
        for id in confirmed {
            let queues = accounted.range((id, QueueId(0))..=(id, QueueId(u64::MAX)));
            let taken = self.taken.get(&id).copied().unwrap_or_default();
            match queues.count().cmp(&taken) {
                Ordering::Less => lost.push(id),
                Ordering::Equal => {}
                Ordering::Greater => astray.push(id),
            }
        }
        let acked = self.acked.keys();
        let back = acked.map(|(id, queue)| (*id, self.taker(*queue)));
        let back: Vec<_> = back
            .filter(|message| present.contains(message))
            .map(|(id, _)| id)
            .collect();
        for (ids, what) in [
            (lost, "confirmed messages are lost"),
            (astray, "messages are in queues that did not take them"),
            (twice, "dead letters are where they came from, too"),
            (back, "acknowledged messages are back"),
        ] {
            if !ids.is_empty() {
                return Err(format!("{} {what}: {ids:?}", ids.len()));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    const WORK: QueueId = QueueId(7);
    const DEAD: QueueId = QueueId(6);
    const OTHER: QueueId = QueueId(8);

    fn deliveries() -> Deliveries {
        Deliveries::new(DeadLetters {
            from: WORK,
            to: DEAD,
        })
    }

    #[test]
    fn a_grant_after_the_ack_is_told_and_one_from_before_it_is_late() {
        let mut deliveries = deliveries();
        let id = MessageId(1);
        let delivered = deliveries.delivered(id, WORK, Fence(4));
        assert_eq!(delivered, Ok(Delivered::Well));
        deliveries.acked(id, WORK, Fence(5));
        let delivered = deliveries.delivered(id, WORK, Fence(4));
        assert_eq!(delivered, Ok(Delivered::Late));
        assert!(deliveries.delivered(id, WORK, Fence(6)).is_err());
        let delivered = deliveries.delivered(id, OTHER, Fence(6));
        assert_eq!(delivered, Ok(Delivered::Well));
    }

    /// Whether it is well that these messages are left, by id and queue.
    fn is_well(deliveries: &Deliveries, present: &[(u64, QueueId)]) -> bool {
        let confirmed = deliveries.taken.keys().copied();
        let present = present.iter().map(|(id, queue)| (MessageId(*id), *queue));
        let present: BTreeSet<_> = present.collect();
        deliveries.check_present(confirmed, &present).is_ok()
    }

    #[test]
    fn the_lost_and_the_returned_are_told() {
        let mut deliveries = deliveries();
        deliveries.taken(MessageId(1), 1);
        deliveries.taken(MessageId(2), 1);
        deliveries.may_be_gone(MessageId(1), WORK);
        deliveries.acked(MessageId(1), WORK, Fence(1));
        assert!(is_well(&deliveries, &[(2, WORK)]));
        assert!(is_well(&deliveries, &[(2, DEAD)]));
        assert!(!is_well(&deliveries, &[]));
        assert!(!is_well(&deliveries, &[(1, WORK), (2, WORK)]));
        assert!(!is_well(&deliveries, &[(1, DEAD), (2, WORK)]));
        assert!(!is_well(&deliveries, &[(2, DEAD), (2, WORK)]));
    }

    #[test]
    fn each_queue_that_took_a_message_answers_for_it() {
        let mut deliveries = deliveries();
        deliveries.taken(MessageId(1), 2);
        assert!(is_well(&deliveries, &[(1, DEAD), (1, OTHER)]));
        assert!(!is_well(&deliveries, &[(1, WORK)]));
        deliveries.may_be_gone(MessageId(1), OTHER);
        deliveries.acked(MessageId(1), OTHER, Fence(1));
        assert!(is_well(&deliveries, &[(1, WORK)]));
        assert!(!is_well(&deliveries, &[]));
        assert!(!is_well(&deliveries, &[(1, WORK), (1, OTHER)]));
        assert!(!is_well(&deliveries, &[(1, WORK), (1, QueueId(9))]));
    }
}
