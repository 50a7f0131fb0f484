//! After a command or timer, the queues that it changed serve their consumers. A series of publishes and acks may count as one command.

use crate::command::{Command, SettleKind};
use crate::data::id::{QueueId, WallTime};
use crate::data::limits::GATHERED_MESSAGES_MAX;
use crate::data::version::{GATHERED_DELIVERIES, GATHERED_RESULTS};
use crate::queue::Queue;
use crate::state::State;

impl State {
    /// Lets the queues that the current command or timer changed serve their consumers, by id. Expired messages are removed first. It
    /// repeats while queues evict messages, or streams wake or sweep their groups.
    pub(crate) fn hand_out(&mut self) {
        let context = &mut self.context;
        context.to_hand_out.append(&mut context.gathering);
        self.hand_out_touched(false);
    }

    /// Hands out after `command`, unless a queue can gather its messages with those of the `next` one.
    pub(crate) fn hand_out_between(&mut self, command: &Command, next: Option<&Command>) {
        let is_routine = |command| self.publishes_or_acks(command);
        match next.is_some_and(is_routine) && is_routine(command) && self.has(GATHERED_DELIVERIES) {
            true => self.hand_out_touched(true),
            false => self.hand_out(),
        }
    }

    fn publishes_or_acks(&self, command: &Command) -> bool {
        let settle = match command {
            Command::Publish(publish) => return publish.takes.is_none(),
            Command::Settle(settle) => settle,
            Command::SettleWithOutput(output) if self.has(GATHERED_RESULTS) => &output.settle,
            _ => return false,
        };
        (settle.ranges.iter()).all(|range| range.kind == SettleKind::Ack)
    }

    fn hand_out_touched(&mut self, may_gather: bool) {
        self.expire_due();
        self.serve_readers();
        loop {
            let touched = self.context.to_hand_out.take();
            let mut has_cut = false;
            for id in &touched {
                match may_gather && self.queues.get(id).is_some_and(|queue| gathers(queue)) {
                    true => self.context.gathering.note(*id),
                    false => has_cut |= self.hand_out_queue(*id),
                }
            }
            self.context.to_hand_out.reuse(touched);
            let has_shed = !self.overfull.is_empty() && self.shed();
            if !self.serve_readers() && !has_shed && !has_cut {
                return;
            }
        }
    }

    /// Delivers one queue's ready messages. Returns true if it is a group whose stream had to be trimmed first, which may affect other groups.
    #[inline]
    fn hand_out_queue(&mut self, id: QueueId) -> bool {
        let mut has_cut = false;
        while let Some(queue) = self.queues.get_mut(&id) {
            let is_done = queue.hand_out(&mut self.context);
            if queue.is_group() {
                self.list_group(id);
            } else if queue.settings.has_limit() {
                self.recheck_limit(id);
            }
            if is_done {
                break;
            }
            self.cut_for_group(id);
            has_cut = true;
        }
        has_cut
    }

    /// Applies overdue age-based retention to a consumer group's stream right away. Does nothing if `id` is not a group.
    pub(crate) fn cut_for_group(&mut self, id: QueueId) {
        let queue = self.queues.get(&id);
        if let Some((due, stream)) = queue.and_then(|queue| queue.overdue_stream(&self.context)) {
            self.cut_aged(due, stream);
            self.sweep_groups(stream);
        }
    }

    /// Removes the stream's messages that exceed its maximum age. `due` is the time for which this was scheduled.
    pub(crate) fn cut_aged(&mut self, due: WallTime, id: QueueId) {
        if let Some((stream, context)) = self.change(id) {
            stream.retain(context);
        }
        // `retain` normally reschedules the stream. With a saturated clock it removes nothing, so drop the deadline here or it would fire for ever.
        self.context.messages.aging.remove(&(due, id));
    }
}

/// Whether a queue waits for more messages. With a limit or a retention it never does, since a later publish could push out a message
/// that a consumer would have got.
fn gathers(queue: &Queue) -> bool {
    let ready = &queue.group.ready;
    queue.is_work_queue()
        && !queue.settings.has_limit()
        && ready.len() - ready.aside_len() < GATHERED_MESSAGES_MAX
}
