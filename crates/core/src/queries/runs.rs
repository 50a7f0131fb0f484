//! Lists a queue's messages a run at a time, for callers that scan millions. A whole run costs as much as one message in [`State::peek`].

use alloc::vec::Vec;

use crate::data::id::{BodyRef, MessageId, Offset, QueueId, saturating_u32};
use crate::state::State;

/// Neighbouring messages of one queue and one publish, in any state: message `k` has `first_offset + k`, `first_message_id + k` and
/// `body.item + k`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MessageRun {
    /// The offset of the first message.
    pub first_offset: Offset,
    /// The number of messages, at least 1.
    pub count: u32,
    /// The id of the first message.
    pub first_message_id: MessageId,
    /// Where the body of the first message is.
    pub body: BodyRef,
}

impl State {
    /// The first `limit` runs within the offsets `from..end` of a queue, in order; empty if the queue is gone. A stream returns its retained
    /// messages. A group returns the stream's original messages, even where they were replaced for that group.
    #[must_use]
    pub fn runs(&self, queue: QueueId, from: Offset, end: Offset, limit: usize) -> Vec<MessageRun> {
        let mut found = Vec::new();
        let Some(queue) = self.queues.get(&queue) else {
            return found;
        };
        let messages = &self.context.messages[queue.kept.unwrap_or(queue.source)];
        let next = |at| match queue.is_stream() {
            true => messages.kept_range(at),
            false => queue.state_range(&self.context.messages, at),
        };
        let mut at = from.max(self.first_within_max_age(queue.id));
        while found.len() < limit
            && let Some((first, count)) = next(at)
            && first < end
        {
            let stop = end.min(first.plus(count.max(1)));
            messages.each_run_in(first, stop, |begins, run| {
                let first_offset = first.max(begins);
                let run_end = stop.min(begins.plus(u64::from(run.count)));
                let skipped = first_offset.0.saturating_sub(begins.0);
                found.push(MessageRun {
                    first_offset,
                    count: saturating_u32(run_end.0.saturating_sub(first_offset.0)),
                    first_message_id: run.id_at(skipped),
                    body: run.body_at(skipped),
                });
                found.len() < limit
            });
            at = stop;
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::SettleKind;
    use crate::stories::script::*;
    use std::vec;

    #[test]
    fn runs_have_the_messages_that_a_peek_shows() {
        let mut script = Script::with_queues(&["q"]);
        script.run(publish("q", 5));
        script.run(publish("q", 4));
        script.receive("q", 3, "a");
        script.settle(vec![range(1, 1, 2, SettleKind::Ack)]);
        let (state, queue) = (&script.state, QueueId(1));
        for (from, end) in [(0, 9), (1, 4), (4, 7), (9, 99)] {
            let (mut at, mut told) = (Offset(from), Vec::new());
            while let [run] = state.runs(queue, at, Offset(end), 1)[..] {
                told.extend((0..run.count).map(|k| {
                    let offset = run.first_offset.plus(k.into());
                    let id = run.first_message_id.0 + u64::from(k);
                    (offset, id, run.body.position, run.body.item + k)
                }));
                at = run.first_offset.plus(run.count.into());
            }
            let peeked = state.peek(queue, None, Offset(from), 99).into_iter();
            let peeked = peeked.map(|p| (p.offset, p.message_id.0, p.body.position, p.body.item));
            let peeked: Vec<_> = peeked.filter(|(offset, ..)| offset.0 < end).collect();
            assert_eq!(told, peeked, "{from}..{end}");
        }
        assert_eq!(state.runs(QueueId(9), Offset(0), Offset(9), 9), []);
    }
}
