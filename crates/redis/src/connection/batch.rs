//! The commands that go to the broker together, and the order of their replies.

use std::mem;

use ticketrail_broker::{Action, GroupAction, Holding, Load, MessageLimits, Operation, Share};
use ticketrail_gateway::metrics::OpenCall;

use super::Connection;
use super::link::pushes;
use crate::commands::{Answers, Step, writes};
use crate::error::Error;
use crate::limits::BACKLOG_BYTES_MAX;
use crate::reply::Reply;

/// A command that has no reply yet: its place in the metrics, and its memory.
pub(super) struct Pending {
    call: OpenCall,
    pub(super) bytes: usize,
    pub(super) reservation: Option<Share>,
    /// Takes the place of the reservation if the command may wait for ever.
    pub(super) _held: Option<Holding>,
}

impl Pending {
    pub(super) fn new(call: OpenCall, bytes: usize, reservation: Option<Share>) -> Self {
        Self {
            call,
            bytes,
            reservation,
            _held: None,
        }
    }

    /// Counts the command by its result. That of a client which has left counts as cancelled.
    pub(super) fn count(mut self, error: Option<&Error>) {
        match error.map(|error| error.reason) {
            None => self.call.end(None),
            Some(Some(reason)) => self.call.set_status(reason.code() as usize, Some(reason)),
            Some(None) => {}
        }
    }
}

/// A command that is ready for the broker, or has failed already.
pub(super) type Item = (Result<Step, Error>, Pending);

#[derive(Default)]
pub(super) struct Batch {
    items: Vec<Item>,
    load: Load,
    bytes: usize,
    pushes: bool,
    reads_group: bool,
}

impl Batch {
    pub(super) fn is_empty(&self) -> bool {
        self.items.is_empty()
    }
}

impl Connection {
    /// Adds a command to the batch. Its reply is written when the batch is flushed.
    pub(super) async fn add(
        &mut self,
        mut step: Result<Step, Error>,
        pending: Pending,
    ) -> Result<(), Error> {
        if let Ok(Step { operations, .. }) = &step
            && let Err(error) = self.make_room(operations).await
        {
            step = Err(error);
        }
        // A large stream is deleted in several entries, which must be over before its name is used again.
        let deletes = |it: &Operation| matches!(it.action, Action::Delete | Action::ExpireNow);
        let ends = match &step {
            Ok(step) => step.operations.iter().any(deletes),
            Err(error) => error.ends_connection(),
        };
        self.batch.bytes += pending.bytes;
        self.batch.items.push((step, pending));
        if ends || self.batch.bytes >= BACKLOG_BYTES_MAX {
            self.flush().await?;
        }
        Ok(())
    }

    /// Performs the batch, and writes its replies.
    pub(super) async fn flush(&mut self) -> Result<(), Error> {
        if self.batch.is_empty() {
            return Ok(());
        }
        match self.flush_with(&[]).await {
            Err(error) if error.ends_connection() => Err(error),
            _ => Ok(()),
        }
    }

    /// Performs operations at the end of the batch, whose replies are written first.
    pub(super) async fn ask(&mut self, operations: &[Operation]) -> Result<Answers, Error> {
        self.make_room(operations).await?;
        self.flush_with(operations).await
    }

    pub(super) async fn perform(&mut self, step: &Step) -> Result<Reply, Error> {
        step.reply(&mut self.ask(&step.operations).await?)
    }

    /// Writes the reply of the newest command, after those of the batch.
    pub(super) async fn answer(
        &mut self,
        reply: Result<Reply, Error>,
        pending: Pending,
    ) -> Result<(), Error> {
        if !self.batch.is_empty() {
            Box::pin(self.flush()).await?;
        }
        pending.count(reply.as_ref().err());
        self.socket.write(reply, self.session.version).await
    }

    /// Performs the steps of `items`, and then `last`, in one entry.
    pub(super) async fn perform_items(
        &mut self,
        items: &[Item],
        last: &[Operation],
        is_atomic: bool,
    ) -> Result<Answers, Error> {
        let steps = items.iter().filter_map(|(step, _)| step.as_ref().ok());
        let mut commands: Vec<_> = steps.map(|step| &step.operations[..]).collect();
        commands.extend((!last.is_empty()).then_some(last));
        let bytes = items.iter().map(|(_, pending)| pending.bytes).sum();
        let performing = self.link.perform(commands, bytes, is_atomic);
        Ok(Answers::new(self.socket.beside(performing).await?))
    }

    pub(super) async fn write_items(
        &mut self,
        mut items: Vec<Item>,
        answers: &mut Result<Answers, Error>,
    ) -> Result<(), Error> {
        // A client that reads slowly must not keep the node's budgets.
        for (_, pending) in &mut items {
            (pending.reservation, pending._held) = (None, None);
        }
        for (step, pending) in items {
            let reply = step.and_then(|step| match answers {
                Ok(answers) => step.reply(answers),
                Err(error) => Err(error.clone()),
            });
            pending.count(reply.as_ref().err());
            self.socket.write(reply, self.session.version).await?;
        }
        Ok(())
    }

    async fn flush_with(&mut self, last: &[Operation]) -> Result<Answers, Error> {
        let Batch { items, .. } = mem::take(&mut self.batch);
        let mut answers = self.perform_items(&items, last, false).await;
        self.write_items(items, &mut answers).await?;
        answers
    }

    /// Counts a command's operations in the batch, which is flushed first if they do not fit.
    async fn make_room(&mut self, operations: &[Operation]) -> Result<(), Error> {
        // Each operation succeeds or fails by itself, but a command must not be done in part for lack of a right.
        if operations.len() > 1 && operations.iter().any(writes) {
            self.link.check(operations).await?;
        }
        let (limits, pushes) = (self.link.gateway.limits, operations.iter().any(pushes));
        // While the node refuses pushes, pops must not be refused with them.
        let is_apart = pushes != self.batch.pushes && self.link.is_blocked();
        // Writes and acks must not wait for the archive with a read. Nor may a command see what `NOACK` then leases for a moment.
        let is_read = |it: &Operation| {
            matches!(
                it.action,
                Action::Group {
                    action: GroupAction::As { .. },
                    ..
                }
            )
        };
        let reads_group = operations.iter().any(is_read);
        let is_apart =
            is_apart || (reads_group != self.batch.reads_group && self.link.gateway.has_archive());
        if is_apart || add_load(&mut self.batch.load, operations, &limits).is_err() {
            Box::pin(self.flush()).await?;
            add_load(&mut self.batch.load, operations, &limits)?;
        }
        self.batch.pushes |= pushes;
        self.batch.reads_group |= reads_group;
        Ok(())
    }
}

/// Adds all of the operations, or none.
pub(super) fn add_load(
    load: &mut Load,
    operations: &[Operation],
    limits: &MessageLimits,
) -> Result<(), Error> {
    let mut sum = *load;
    operations.iter().try_for_each(|it| sum.add(it, limits))?;
    *load = sum;
    Ok(())
}
