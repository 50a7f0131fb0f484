//! What the log and the clients tell of the simulation's stream, told to its invariants.

use std::collections::BTreeMap;

use ticketrail_core::{
    Command, Fence, MessageState, Outcome, QueueId, QueueSettings, State, StreamView,
};
use ticketrail_raft::AppliedEntry;

use super::clients::streams::{MESSAGE_BYTES_MAX, NAMESPACE, STREAM};
use super::invariants::{Groups, Kept, Limits, Offsets, Progress, Retention, Violation};

/// The invariants of the stream, which is never deleted.
pub(crate) struct StreamRecord {
    pub(crate) offsets: Offsets,
    pub(crate) groups: Groups,
    retention: Retention,
}

impl StreamRecord {
    pub(crate) fn new() -> Self {
        Self {
            offsets: Offsets::default(),
            groups: Groups::default(),
            retention: Retention::new(MESSAGE_BYTES_MAX),
        }
    }

    /// An entry is applied for the first time anywhere. `last_fences` are those that were given before it.
    pub(crate) fn committed(
        &mut self,
        state: &State,
        applied: &AppliedEntry<'_>,
        last_fences: &BTreeMap<QueueId, Fence>,
    ) -> Result<(), Violation> {
        let queue = state.queue(NAMESPACE, STREAM);
        let Some((queue, Some(stream))) = queue.map(|queue| (queue, queue.stream)) else {
            return Ok(());
        };
        let (only, now) = (Some(MessageState::Kept), state.wall_now());
        for new in state.peek(queue.id, only, self.retention.end(), usize::MAX) {
            self.offsets.seen(new.offset, new.message_id)?;
            self.retention.came(new.offset, new.published_at, now)?;
        }
        let kept = Kept {
            first: stream.first_offset,
            end: stream.end_offset,
            bytes: stream.bytes,
            now,
            limits: limits(queue.settings),
        };
        let meanwhile = applied.entry.commands.iter().map(limits_of);
        let meanwhile = meanwhile.fold(Limits::default(), Limits::and);
        self.retention.after(applied.index, kept, meanwhile)?;
        for (command, outcome) in applied.entry.commands.iter().zip(applied.outcomes) {
            if let (Command::SeekGroup(seek), Outcome::PositionMoved { offset, .. }) =
                (command, outcome)
                && let Some(group) = state.queue(NAMESPACE, &seek.name)
            {
                let last_fence = last_fences.get(&group.id).copied().unwrap_or_default();
                self.groups.moved(group.id, *offset, last_fence);
            }
        }
        self.check_groups(applied.index, state, stream)
    }

    fn check_groups(
        &mut self,
        index: u64,
        state: &State,
        stream: StreamView,
    ) -> Result<(), Violation> {
        for view in state.groups(NAMESPACE, Some(STREAM), None) {
            let group = view.group.ok_or("a group is shown as another queue")?;
            let now = Progress {
                oldest_pending: group.oldest_pending_offset,
                first_kept: stream.first_offset,
                cut: view.counters.cut,
            };
            self.groups.after(index, view.id, now)?;
        }
        Ok(())
    }

    /// When all is over, a node has every offset that the stream keeps, and each confirmed message had one.
    pub(crate) fn check_kept(&mut self, state: &State) -> Result<(), Violation> {
        let queue = state.queue(NAMESPACE, STREAM);
        let Some((queue, Some(stream))) = queue.map(|queue| (queue, queue.stream)) else {
            return Err(format!("a node has no stream `{STREAM}`"));
        };
        let (first, end) = (stream.first_offset, stream.end_offset);
        let kept = state.peek(queue.id, None, first, usize::MAX);
        let kept: Vec<_> = kept.iter().map(|m| (m.offset, m.message_id)).collect();
        self.offsets.read(first, &kept, end)?;
        self.offsets.check_confirmed(end, queue.delayed)
    }
}

fn limits(settings: &QueueSettings) -> Limits {
    Limits {
        age_ms: settings.max_age_ms,
        messages: settings.max_messages,
        bytes: settings.max_bytes,
    }
}

/// What a command sets for the stream, perhaps only for a moment.
fn limits_of(command: &Command) -> Limits {
    match command {
        Command::UpdateQueue(c) if c.namespace == NAMESPACE && c.queue == STREAM => Limits {
            age_ms: c.changes.max_age_ms.flatten(),
            messages: c.changes.max_messages.flatten(),
            bytes: c.changes.max_bytes.flatten(),
        },
        Command::PurgeQueue(c) if c.namespace == NAMESPACE && c.queue == STREAM => Limits {
            messages: Some(0),
            ..Limits::default()
        },
        _ => Limits::default(),
    }
}
