//! Gathers the messages to remove into commands of a bounded size.

use ticketrail_core::command::{RecordRange, RemovalCause, RemoveRecords};
use ticketrail_core::limits::{REMOVED_RANGES_MAX, REMOVED_RECORDS_MAX};
use ticketrail_core::{Command, Outcome, QueueId, State};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::STEP_TIME_MAX;
use crate::log::Log;
use crate::log::submit::unexpected;

pub(super) struct Removals<'a> {
    log: &'a Log,
    command: RemoveRecords,
    offsets: u32,
    /// Whether the state machine has spared any message, as it does while a group has it leased.
    pub(super) has_leftovers: bool,
}

impl<'a> Removals<'a> {
    pub(super) fn new(log: &'a Log, stream: QueueId, cause: RemovalCause) -> Self {
        let ranges = Vec::new();
        Self {
            log,
            command: RemoveRecords {
                stream,
                cause,
                ranges,
            },
            offsets: 0,
            has_leftovers: false,
        }
    }

    /// Adds messages of one run. Ranges are not joined, since their number is what bounds the work of a command.
    pub(super) async fn add(&mut self, mut range: RecordRange) -> Result<(), Problem> {
        while range.count > 0 {
            let count = range.count.min(REMOVED_RECORDS_MAX - self.offsets);
            self.command.ranges.push(RecordRange { count, ..range });
            self.offsets += count;
            (range.offset, range.count) = (range.offset + u64::from(count), range.count - count);
            if self.offsets == REMOVED_RECORDS_MAX
                || self.command.ranges.len() == REMOVED_RANGES_MAX
            {
                self.flush().await?;
            }
        }
        Ok(())
    }

    /// Proposes what has been added.
    pub(super) async fn flush(&mut self) -> Result<(), Problem> {
        let mut command = RemoveRecords {
            ranges: std::mem::take(&mut self.command.ranges),
            ..self.command
        };
        command.ranges.sort_unstable();
        let (asked, mut removed) = (std::mem::take(&mut self.offsets), 0);
        if self.log.replica.with_state(|it| has_effect(it, &command)) {
            let (command, deadline) = (
                Command::RemoveRecords(command),
                Instant::now() + STEP_TIME_MAX,
            );
            removed = match self.log.submit(&command, deadline).await?.1 {
                Outcome::Purged { messages, .. } => messages,
                other => return Err(unexpected(&other)),
            };
        }
        self.has_leftovers |= removed < asked.into();
        Ok(())
    }
}

/// Retention tries its leftovers again at each look, and that must not keep an idle cluster writing.
fn has_effect(state: &State, command: &RemoveRecords) -> bool {
    let is_untrimmed = |range: &RecordRange| {
        let view = state.partition(command.stream, range.partition);
        view.is_some_and(|view| view.start < range.offset + u64::from(range.count))
    };
    command.ranges.iter().any(is_untrimmed) || state.would_remove(command) > 0
}
