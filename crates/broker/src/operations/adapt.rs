//! The choices about a call's commands that depend on this node's state: what a deletion means, which commands are refused together, and
//! which leave an audit entry.

use std::mem;

use ticketrail_core::command::{
    ConsumerAction, CreateNamespace, Expire, ExpireWhen, PurgeQueue, Together,
};
use ticketrail_core::limits::TRIMMED_PER_COMMAND_MAX;
use ticketrail_core::version::REFUSED_TOGETHER;
use ticketrail_core::{Command, State, join_group};
use ticketrail_proto::stored::StoredCommand;

use super::reads::is_made_by_push;
use super::transcript::Step;
use super::types::{Action, Operation, Terms};
use crate::broker::authorized::AuthorizedBroker;

/// The operations of a call that have passed their checks, and their commands.
pub(super) struct Plan<'a> {
    pub(super) namespace: &'a str,
    pub(super) steps: Vec<Step>,
    pub(super) commands: Vec<StoredCommand>,
}

impl AuthorizedBroker {
    /// Returns the place of the command that decides for all others, if there is one.
    pub(super) fn adapt(
        &self,
        plan: &mut Plan<'_>,
        terms: &Terms<'_>,
        state: &State,
    ) -> Option<usize> {
        let (namespace, planned) = (plan.namespace, mem::take(&mut plan.commands));
        let commands = &mut plan.commands;
        let creates = |stored: &StoredCommand| matches!(&stored.command, Command::Push(push) if push.create.is_some());
        if terms.create_namespace
            && !state.has_namespace(namespace)
            && self.caller().is_admin()
            && planned.iter().any(creates)
        {
            let namespace = namespace.to_owned();
            let mut create = Command::CreateNamespace(CreateNamespace { namespace }).into();
            self.add_act(&mut create);
            commands.push(create);
        }
        let may_join = state.version() >= REFUSED_TOGETHER;
        let whole = (may_join && terms.is_atomic).then_some(commands.len());
        commands.extend(whole.map(|_| together(namespace, 0)));
        let (mut planned, steps) = (planned.into_iter(), plan.steps.len());
        for (nth, step) in plan.steps.iter_mut().enumerate() {
            let (count, is_last) = (step.commands.len(), nth + 1 == steps);
            if may_join && whole.is_none() && needs_room(state, namespace, &step.operation, is_last)
            {
                commands.push(together(namespace, count));
            }
            commands.extend(end_of_expiry(state, namespace, &step.operation));
            step.commands = commands.len()..commands.len() + count;
            for mut stored in planned.by_ref().take(count) {
                spare_declared(state, &mut stored.command);
                if !is_routine(state, namespace, &stored.command) {
                    self.add_act(&mut stored);
                }
                commands.push(stored);
            }
        }
        if let Some(place) = whole {
            commands[place] = together(namespace, commands.len() - place - 1);
        }
        whole
    }

    fn add_act(&self, stored: &mut StoredCommand) {
        stored.act = self
            .act_of(&stored.command)
            .map(|act| Box::new(act.shortened()));
    }
}

fn together(namespace: &str, count: usize) -> StoredCommand {
    let (namespace, count) = (namespace.to_owned(), count as u32);
    Command::Together(Together { namespace, count }).into()
}

/// Whether an operation may pass a limit only as a member of a `Together`.
fn needs_room(state: &State, namespace: &str, operation: &Operation, is_last: bool) -> bool {
    match operation.action {
        Action::Push { trim: Some(_), .. } => state.quota(namespace).is_some(),
        // The last operation is finished in steps, which hold up no other call.
        Action::TrimList { .. } if !is_last => state
            .queue(namespace, &operation.name)
            .is_some_and(|view| view.ready > TRIMMED_PER_COMMAND_MAX / 2),
        _ => false,
    }
}

/// A large stream stays if it is used again during its deletion, and must not keep its expiry then.
fn end_of_expiry(state: &State, namespace: &str, operation: &Operation) -> Option<StoredCommand> {
    let Action::Delete = operation.action else {
        return None;
    };
    let view = state.queue(namespace, &operation.name)?;
    let clear = || Expire {
        namespace: namespace.to_owned(),
        queue: operation.name.clone(),
        after_ms: None,
        when: ExpireWhen {
            unset: false,
            later: true,
            sooner: false,
        },
    };
    (view.expires && view.stream.is_some()).then(|| Command::Expire(clear()).into())
}

/// Turns the deletion of a queue or stream that no push has created into a purge.
fn spare_declared(state: &State, command: &mut Command) {
    if let Command::DeleteQueue(delete) = command
        && let Some(view) = state.queue(&delete.namespace, &delete.queue)
        && view.group.is_none()
        && !is_made_by_push(state, &view)
    {
        *command = Command::PurgeQueue(PurgeQueue {
            namespace: delete.namespace.clone(),
            queue: delete.queue.clone(),
            include_delayed: false,
            include_parked: false,
            include_leased: false,
            rest: None,
        });
    }
}

/// Whether a command needs no audit entry.
fn is_routine(state: &State, namespace: &str, command: &Command) -> bool {
    match command {
        Command::Push(push) => {
            push.end.is_some()
                || push.create.is_none()
                || state.queue(namespace, &push.queue).is_some()
        }
        Command::AsConsumer(call) if call.action == ConsumerAction::Leave => {
            let group = state.queue(namespace, &join_group(&call.stream, &call.group));
            let consumer = group.and_then(|group| state.named_consumer(group.id, &call.consumer));
            consumer.is_none_or(|consumer| consumer.held == 0)
        }
        Command::DeleteQueue(_)
        | Command::PurgeQueue(_)
        | Command::CreateGroup(_)
        | Command::SeekGroup(_) => false,
        _ => true,
    }
}
