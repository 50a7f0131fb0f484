//! The rights that each administrative command needs: one table for single calls and for the parts of a topology.

use ticketrail_core::command::{CreateBinding, Creation, UpdateQueue};
use ticketrail_core::{
    Binding, Command, DeadLetter, Destination, JobTask, Labelled, QueueChanges, Right, State,
    join_group, split_group,
};
use ticketrail_proto::error::Problem;

use super::authorized::AuthorizedBroker;
use crate::access::resource::Resource;
use crate::log::sight::name_of;

/// The rights that a caller needs in one namespace, in the order in which missing ones are reported.
#[derive(Debug)]
pub(crate) struct Wants {
    namespace: String,
    all: Vec<Want>,
}

/// A name is that of a queue or an exchange, or the joined name of a group.
#[derive(Debug)]
enum Want {
    On(Right, String),
    /// Either right suffices. If the caller has neither, the error names the first.
    Either((Right, String), (Right, String)),
    Everywhere(Right),
    Admin,
}

impl Wants {
    /// One right on one name.
    pub(crate) fn on(right: Right, namespace: &str, name: &str) -> Self {
        Self::of(namespace, Want::On(right, name.to_owned()))
    }

    /// Adds another required right.
    pub(crate) fn and(mut self, right: Right, name: &str) -> Self {
        self.all.push(Want::On(right, name.to_owned()));
        self
    }

    /// The rights to declare, change or delete a queue or a group.
    pub(crate) fn to_manage(namespace: &str, name: &str) -> Self {
        match split_group(name) {
            (_, None) => Self::on(Right::Configure, namespace, name),
            (_, Some(_)) => Self::on(Right::Operate, namespace, name),
        }
    }

    /// The rights to bind: a binding takes the messages of the exchange, and fills the destination with them.
    pub(crate) fn to_bind(namespace: &str, binding: &Binding) -> Self {
        let to = name_of(&binding.to);
        Self::on(Right::Configure, namespace, to)
            .and(Right::Publish, to)
            .and(Right::Consume, &binding.exchange)
    }

    fn of(namespace: &str, want: Want) -> Self {
        Self {
            namespace: namespace.to_owned(),
            all: vec![want],
        }
    }

    /// Messages are sent to a place of the caller's choice. He may be able to read them there, so he must be able to read them here.
    fn sending(self, source: &str, target: Option<&str>) -> Self {
        let Some(target) = target else {
            return self;
        };
        let mut wants = self.and(Right::Publish, target);
        let reading = |right| (right, source.to_owned());
        wants
            .all
            .push(Want::Either(reading(Right::Consume), reading(Right::Peek)));
        wants
    }

    fn on_either_end(right: Right, namespace: &str, binding: &Binding) -> Self {
        let (to, exchange) = (name_of(&binding.to).to_owned(), binding.exchange.clone());
        Self::of(namespace, Want::Either((right, to), (right, exchange)))
    }

    fn to_create_queue(namespace: &str, name: &str, target: Option<&DeadLetter>) -> Self {
        Self::to_manage(namespace, name).sending(name, target.map(target_name))
    }

    fn to_set_exchange(namespace: &str, name: &str, alternate: Option<&str>) -> Self {
        Self::on(Right::Configure, namespace, name).sending(name, alternate)
    }

    fn to_update(update: &UpdateQueue) -> Self {
        let (namespace, name) = (&update.namespace, &update.queue);
        if pauses(&update.changes).is_some() {
            return Self::on(Right::Pause, namespace, name);
        }
        let target = update.changes.dead_letter.as_ref().and_then(Option::as_ref);
        let wants = Self::to_create_queue(namespace, name, target);
        match update.changes.paused {
            Some(_) => wants.and(Right::Pause, name),
            None => wants,
        }
    }

    /// The rights to change the labels of something that exists.
    pub(crate) fn to_label(namespace: &str, subject: &Labelled) -> Self {
        match subject {
            Labelled::Namespace => Self::of(namespace, Want::Everywhere(Right::Operate)),
            Labelled::Queue(name) | Labelled::Exchange(name) => {
                Self::on(Right::Operate, namespace, name)
            }
            Labelled::Binding(binding) => Self::on_either_end(Right::Operate, namespace, binding)
                .and(Right::Watch, name_of(&binding.to))
                .and(Right::Watch, &binding.exchange),
        }
    }
}

impl AuthorizedBroker {
    /// What a command needs. One that has no line here is for administrators.
    pub(crate) fn wants_of(&self, command: &Command) -> Wants {
        let operate = |namespace: &str, name: &str| Wants::on(Right::Operate, namespace, name);
        match command {
            Command::CreateQueue(c) => {
                Wants::to_create_queue(&c.namespace, &c.queue, c.settings.dead_letter.as_ref())
            }
            Command::CreateGroup(c) => {
                let name = join_group(&c.stream, &c.group);
                Wants::to_create_queue(&c.namespace, &name, c.settings.dead_letter.as_ref())
            }
            Command::UpdateQueue(c) => Wants::to_update(c),
            Command::DeleteQueue(c) => Wants::to_manage(&c.namespace, &c.queue),
            Command::CreateExchange(c) => {
                let alternate = c.settings.alternate_exchange.as_deref();
                Wants::to_set_exchange(&c.namespace, &c.exchange, alternate)
            }
            Command::UpdateExchange(c) => {
                Wants::to_set_exchange(&c.namespace, &c.exchange, c.alternate_exchange.as_deref())
            }
            Command::DeleteExchange(c) => Wants::on(Right::Configure, &c.namespace, &c.exchange),
            Command::CreateBinding(c) => self.wants_to_bind(c),
            Command::DeleteBinding(c) if self.owns(&c.namespace, &c.binding.to) => {
                Wants::on(Right::Watch, &c.namespace, &c.binding.exchange)
            }
            Command::DeleteBinding(c) => {
                Wants::on_either_end(Right::Configure, &c.namespace, &c.binding)
            }
            // The right to create something includes setting its first labels.
            Command::CreateLabelled(c) => self.wants_of(&plain_command(c.creation.clone())),
            Command::UpdateLabels(c) => Wants::to_label(&c.namespace, &c.subject),
            Command::PurgeQueue(c) => operate(&c.namespace, &c.queue),
            Command::SeekGroup(c) => operate(&c.namespace, &c.name),
            Command::EndLeases(c) => Wants::on(Right::Pause, &c.namespace, &c.queue),
            Command::RemoveMessages(c) => {
                operate(&c.namespace, &c.queue).sending(&c.queue, c.to_queue.as_deref())
            }
            Command::StartJob(c) => {
                let target = match &c.task {
                    JobTask::Redrive { to } => to.as_ref().map(target_name),
                    JobTask::Delete | JobTask::Undo { .. } => None,
                };
                Wants::on(right_for_job(&c.task), &c.namespace, &c.queue).sending(&c.queue, target)
            }
            _ => Wants::of("", Want::Admin),
        }
    }

    /// Whether the caller has all of them, as far as this node knows. Nothing is noted.
    pub(crate) fn has(&self, wants: &Wants) -> bool {
        let (caller, namespace) = (self.caller(), wants.namespace.as_str());
        let may = |right: Right, name: &str| caller.may(right, Resource::queue(namespace, name));
        wants.all.iter().all(|want| match want {
            Want::On(right, name) => may(*right, name),
            Want::Either(one, other) => may(one.0, &one.1) || may(other.0, &other.1),
            Want::Everywhere(right) => caller.may_everywhere(*right, namespace),
            Want::Admin => caller.is_admin(),
        })
    }

    /// Refuses a caller who lacks one of them.
    pub(crate) async fn require_all(&self, wants: &Wants) -> Result<(), Problem> {
        let (caller, namespace) = (self.caller(), wants.namespace.as_str());
        for want in &wants.all {
            match want {
                Want::On(right, name) => self.require(*right, namespace, name).await?,
                Want::Either(one, other) => {
                    let has = |want: &(Right, String)| {
                        caller.may(want.0, Resource::queue(namespace, &want.1))
                    };
                    let (right, name) = if !has(one) && has(other) { other } else { one };
                    let required = self.require(*right, namespace, name).await;
                    // This node has caught up meanwhile, and may know of the other right by now.
                    if !has(other) {
                        required?;
                    }
                }
                Want::Everywhere(right) => caller.require_everywhere(*right, namespace).await?,
                Want::Admin => caller.require_admin().await?,
            }
        }
        Ok(())
    }

    /// No permission can name an exclusive queue whose name the broker chose. Its user binds it by his right on the exchange alone.
    fn wants_to_bind(&self, create: &CreateBinding) -> Wants {
        let (namespace, binding) = (&create.namespace, &create.binding);
        match self.owns(namespace, &binding.to) {
            true => Wants::on(Right::Consume, namespace, &binding.exchange),
            false => Wants::to_bind(namespace, binding),
        }
    }

    fn owns(&self, namespace: &str, to: &Destination) -> bool {
        matches!(to, Destination::Queue(name) if self.owns_queue(namespace, name))
    }

    /// Whether it is the exclusive queue of one of the caller's consumers, as far as this node knows.
    pub(super) fn owns_queue(&self, namespace: &str, name: &str) -> bool {
        let user = self.caller().user();
        self.replica().with_state(|state: &State| {
            let queue = state.queue(namespace, name).filter(|view| view.exclusive);
            queue.is_some_and(|view| state.sessions_of(view.id).any(|one| one.user == user))
        })
    }
}

/// The right to start such a job, and to pause, resume or cancel it.
pub(crate) fn right_for_job(task: &JobTask) -> Right {
    match task {
        JobTask::Redrive { .. } | JobTask::Undo { .. } => Right::Redrive,
        JobTask::Delete => Right::Operate,
    }
}

/// The command that makes something without labels.
pub(crate) fn plain_command(creation: Creation) -> Command {
    match creation {
        Creation::Namespace(c) => Command::CreateNamespace(c),
        Creation::Queue(c) => Command::CreateQueue(c),
        Creation::Exchange(c) => Command::CreateExchange(c),
        Creation::Binding(c) => Command::CreateBinding(c),
    }
}

/// Whether the changes pause or resume, if that is all that they do.
pub(super) fn pauses(changes: &QueueChanges) -> Option<bool> {
    let only = QueueChanges {
        paused: changes.paused,
        ..QueueChanges::default()
    };
    changes.paused.filter(|_| *changes == only)
}

/// The queue or exchange that messages are published to.
pub(crate) fn target_name(target: &DeadLetter) -> &str {
    target.to_queue().unwrap_or(&target.exchange)
}
