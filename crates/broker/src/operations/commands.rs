//! Checks an operation, and makes its commands.

use ticketrail_core::command::{
    AcknowledgePending, AsConsumer, CreateGroup, DeleteFromStream, DeleteQueue, Expire, Keep, Pop,
    PopTarget, Push, RemoveMessages, SeekGroup, TrimList, TrimStream,
};
use ticketrail_core::limits::{MOVED_PER_COMMAND_MAX, POP_QUEUES_MAX};
use ticketrail_core::{
    Command, End, Labels, QueueSettings, RetryBackoff, Right, State, join_group,
};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::stored::StoredCommand;
use ticketrail_proto::v1;

use super::reads::{PUSHED_LABEL, is_made_by_push};
use super::types::{Action, GroupAction, Operation};
use crate::access::Resource;
use crate::broker::authorized::AuthorizedBroker;
use crate::input::check;
use crate::input::message::NewMessage;
use crate::input::trace::Trace;
use crate::publishing::publish::{Publishing, publish_of};

impl Operation {
    /// The queue or group that the operation may create, and the right that it then needs.
    pub(super) fn creates<'a>(&'a self, namespace: &'a str) -> Option<(Right, Resource<'a>)> {
        let (right, name, group) = match &self.action {
            Action::Push { create: true, .. } => (Right::Configure, &self.name, ""),
            Action::Pop {
                to: Some((to, _)), ..
            } => (Right::Configure, to, ""),
            Action::Group {
                group,
                action: GroupAction::Create(_),
            } => (Right::Operate, &self.name, group.as_str()),
            _ => return None,
        };
        Some((right, Resource::group(namespace, name, group)))
    }

    /// The joined name of its group, or else its own.
    pub(super) fn subject(&self) -> String {
        match &self.action {
            Action::Group { group, .. } => join_group(&self.name, group),
            _ => self.name.clone(),
        }
    }

    fn check_names(&self) -> Result<(), Problem> {
        check::name(&self.name, "name")?;
        match &self.action {
            Action::Pop { others, to, .. } => {
                check::count(others.len() + 1, POP_QUEUES_MAX, "lists")?;
                let mut names = others.iter().chain(to.as_ref().map(|(name, _)| name));
                names.try_for_each(|name| check::name(name, "name"))
            }
            Action::Group { group, action } => {
                check::name(group, "group")?;
                match action {
                    GroupAction::As { consumer, .. } => check::name(consumer, "consumer"),
                    _ => Ok(()),
                }
            }
            _ => Ok(()),
        }
    }
}

impl AuthorizedBroker {
    /// Checks an operation and the caller's rights, and returns its commands. One without commands is answered by a read.
    pub(super) async fn commands_of(
        &self,
        namespace: &str,
        operation: &Operation,
    ) -> Result<Vec<StoredCommand>, Problem> {
        operation.check_names()?;
        let creates = operation.creates(namespace);
        // It is asked again after the check of the rights, in which this node may catch up with a new one.
        let may_create =
            || creates.is_some_and(|(right, resource)| self.caller().may(right, resource));
        let mut commands: Vec<StoredCommand> = match &operation.action {
            // Who may not create something can still learn that it exists, as programs do at each start.
            Action::Push { messages, .. } if messages.is_empty() && !may_create() => Vec::new(),
            Action::Group {
                action: GroupAction::Create(_),
                ..
            } if !may_create() => Vec::new(),
            Action::Push {
                end,
                messages,
                create,
                trim,
            } => {
                let push = self.push(namespace, &operation.name, *end, messages, *create)?;
                let trim = trim
                    .map(|trim| trim_stream(namespace.to_owned(), operation.name.clone(), trim));
                [push].into_iter().chain(trim.map(Into::into)).collect()
            }
            Action::Remove(messages) => {
                let remove = |part: &[_]| {
                    Command::RemoveMessages(RemoveMessages {
                        namespace: namespace.to_owned(),
                        queue: operation.name.clone(),
                        messages: part.to_vec(),
                        to_queue: None,
                    })
                };
                messages
                    .chunks(MOVED_PER_COMMAND_MAX)
                    .map(remove)
                    .map(Into::into)
                    .collect()
            }
            _ => Vec::from_iter(command(namespace, operation).map(Into::into)),
        };
        if commands.is_empty() {
            let right = match operation.action {
                Action::ReadList { .. } | Action::ReadStream { .. } => Right::Peek,
                Action::Remove(_) => Right::Operate,
                _ => Right::Watch,
            };
            self.require(right, namespace, &operation.subject()).await?;
            return Ok(commands);
        }
        for stored in &commands {
            self.require_all(&self.rights_for(&stored.command)).await?;
        }
        if let Action::ExpireNow | Action::Expire { after: Some(_), .. } = operation.action {
            self.check_may_expire(namespace, &operation.name)?;
        }
        // This comes after the check, which would record a use of `configure` for each push.
        match &mut commands[0].command {
            Command::Push(push) if may_create() => {
                let label = push.end.is_none().then_some(PUSHED_LABEL);
                push.create = Some(Labels::from_iter(label));
            }
            Command::Pop(Pop { to: Some(to), .. }) => to.create = may_create(),
            _ => {}
        }
        Ok(commands)
    }

    fn check_may_expire(&self, namespace: &str, name: &str) -> Result<(), Problem> {
        let is_declared = |state: &State| {
            let view = state.queue(namespace, name);
            view.is_some_and(|view| !is_made_by_push(state, &view))
        };
        if !self.replica().with_state(is_declared) {
            return Ok(());
        }
        let message = format!(
            "`{name}` cannot expire, since it was declared and not created by a push; delete it with Ticketrail's own tools"
        );
        Err(Problem::new(Reason::InvalidField, message))
    }

    fn push(
        &self,
        namespace: &str,
        name: &str,
        end: Option<End>,
        messages: &[v1::Message],
        create: bool,
    ) -> Result<StoredCommand, Problem> {
        let body_bytes_max = self.admission().config().body_bytes_max;
        let checked = |message| {
            let (exchange, key) = (String::new(), name.to_owned());
            let message = NewMessage::new(
                exchange,
                key,
                true,
                message,
                &Trace::default(),
                body_bytes_max,
            )?;
            self.check_extras(&message).map(|()| message)
        };
        let plain = Publishing {
            known_by: None,
            publisher: self.caller().user(),
            atomic: true,
            takes: None,
            state_version: self.log().state_version(),
        };
        let messages = messages.iter().map(checked).collect::<Result<_, _>>()?;
        let (publish, messages) = publish_of(namespace, plain, messages);
        let push = Command::Push(Push {
            queue: name.to_owned(),
            end,
            create: None,
            only_if_filled: !create,
            publish,
        });
        Ok(StoredCommand {
            messages,
            ..push.into()
        })
    }
}

/// The command of an operation that has exactly one.
fn command(namespace: &str, operation: &Operation) -> Option<Command> {
    let (namespace, name) = (namespace.to_owned(), operation.name.clone());
    Some(match &operation.action {
        Action::Delete | Action::ExpireNow => deletion(namespace, name),
        &Action::Expire { after, when } => Command::Expire(Expire {
            namespace,
            queue: name,
            after_ms: after.map(|after| u64::try_from(after.as_millis()).unwrap_or(u64::MAX)),
            when,
        }),
        Action::Pop {
            others,
            end,
            count,
            to,
        } => Command::Pop(Pop {
            namespace,
            queues: [name].into_iter().chain(others.iter().cloned()).collect(),
            end: *end,
            count: *count,
            to: to.clone().map(|(queue, end)| PopTarget {
                queue,
                end,
                create: false,
            }),
            fetched: None,
        }),
        &Action::TrimList { start, stop } => Command::TrimList(TrimList {
            namespace,
            queue: name,
            start,
            stop,
        }),
        &Action::TrimStream { keep, limit } => trim_stream(namespace, name, (keep, limit)),
        Action::DeleteFromStream(messages) => Command::DeleteFromStream(DeleteFromStream {
            namespace,
            stream: name,
            messages: messages.clone(),
        }),
        Action::Group { group, action } => return of_group(namespace, name, group.clone(), action),
        Action::Summarize
        | Action::ReadList { .. }
        | Action::ReadStream { .. }
        | Action::ListGroups
        | Action::Push { .. }
        | Action::Remove(_) => return None,
    })
}

fn of_group(
    namespace: String,
    stream: String,
    group: String,
    action: &GroupAction,
) -> Option<Command> {
    Some(match action {
        GroupAction::Create(start) => Command::CreateGroup(CreateGroup {
            namespace,
            stream,
            group,
            start: *start,
            settings: QueueSettings {
                retry_backoff: Some(RetryBackoff::NO_WAIT),
                ..QueueSettings::default()
            },
        }),
        GroupAction::Delete => deletion(namespace, join_group(&stream, &group)),
        GroupAction::Seek(to) => Command::SeekGroup(SeekGroup {
            namespace,
            name: join_group(&stream, &group),
            to: *to,
            keeps_pending: true,
        }),
        GroupAction::As { consumer, action } => Command::AsConsumer(AsConsumer {
            namespace,
            stream,
            group,
            consumer: consumer.clone(),
            action: action.clone(),
        }),
        GroupAction::Acknowledge(messages) => Command::AcknowledgePending(AcknowledgePending {
            namespace,
            stream,
            group,
            messages: messages.clone(),
        }),
        GroupAction::ListConsumers | GroupAction::ListPending { .. } => return None,
    })
}

fn trim_stream(namespace: String, stream: String, (keep, limit): (Keep, u64)) -> Command {
    Command::TrimStream(TrimStream {
        namespace,
        stream,
        keep,
        limit,
    })
}

fn deletion(namespace: String, queue: String) -> Command {
    Command::DeleteQueue(DeleteQueue {
        namespace,
        queue,
        if_empty: false,
        if_unused: false,
        ignores_leased: false,
    })
}
