//! The rights that each administrative command needs: one table for single calls, for the parts of a topology, and for
//! operations on lists and streams.

use ticketrail_core::command::{
    ConsumerAction, CreateBinding, CreateLabelled, CreateSchedule, Declare, DeleteQueue, Pop,
    PurgeQueue, UpdateQueue, UpdateSchedule,
};
use ticketrail_core::view::SessionView;
use ticketrail_core::{
    Binding, Command, DeadLetter, Destination, JobTask, Labelled, QueueChanges, Right,
    ScheduleName, State, join_group, split_group,
};
use ticketrail_proto::error::Problem;

use super::authorized::AuthorizedBroker;
use crate::access::resource::Resource;
use crate::input::schedule::target_of;
use crate::log::visibility::name_of;

/// The rights that a caller needs in one namespace, in the order in which missing ones are reported.
#[derive(Debug, Default)]
pub(crate) struct RequiredRights {
    namespace: String,
    all: Vec<Requirement>,
}

/// One required right. Each `String` is the name of a queue, an exchange, or a consumer group (combined with its stream's name).
#[derive(Debug)]
enum Requirement {
    On(Right, String),
    /// Either right suffices. If the caller has neither, the error names the first.
    Either((Right, String), (Right, String)),
    Everywhere(Right),
    Admin,
}

impl Requirement {
    /// The right to publish to a queue or an exchange. The default exchange, whose name is empty, reaches every queue.
    fn publish(target: &str) -> Self {
        match target {
            "" => Self::Everywhere(Right::Publish),
            name => Self::On(Right::Publish, name.to_owned()),
        }
    }
}

impl RequiredRights {
    /// One right on one name.
    pub(crate) fn on(right: Right, namespace: &str, name: &str) -> Self {
        Self::of(namespace, Requirement::On(right, name.to_owned()))
    }

    fn on_schedule(right: Right, schedule: &ScheduleName) -> Self {
        Self::on(right, &schedule.namespace, &schedule.name)
    }

    pub(crate) fn and(mut self, right: Right, name: &str) -> Self {
        self.all.push(Requirement::On(right, name.to_owned()));
        self
    }

    /// The rights to declare, change or delete a queue or a group.
    pub(crate) fn to_manage(namespace: &str, name: &str) -> Self {
        match split_group(name) {
            (_, None) => Self::on(Right::Configure, namespace, name),
            (_, Some(_)) => Self::on(Right::Operate, namespace, name),
        }
    }

    /// The rights to create a binding, which both reads the exchange's messages and writes them to the destination.
    pub(crate) fn to_bind(namespace: &str, binding: &Binding) -> Self {
        let to = name_of(&binding.to);
        Self::on(Right::Configure, namespace, to)
            .and(Right::Publish, to)
            .and(Right::Consume, &binding.exchange)
    }

    /// The right to send messages to a dead-letter target.
    pub(super) fn to_publish(namespace: &str, target: &DeadLetter) -> Self {
        Self::of(namespace, Requirement::publish(target_name(target)))
    }

    fn of(namespace: &str, requirement: Requirement) -> Self {
        Self {
            namespace: namespace.to_owned(),
            all: vec![requirement],
        }
    }

    /// Adds the rights to send messages from `source` to `target`. The caller may be able to read the target, so it must also be allowed to
    /// read the source.
    fn sending(mut self, source: &str, target: Option<&str>) -> Self {
        let Some(target) = target else {
            return self;
        };
        self.all.push(Requirement::publish(target));
        let reading = |right| (right, source.to_owned());
        self.all.push(Requirement::Either(
            reading(Right::Consume),
            reading(Right::Peek),
        ));
        self
    }

    fn on_either_end(right: Right, namespace: &str, binding: &Binding) -> Self {
        let (to, exchange) = (name_of(&binding.to).to_owned(), binding.exchange.clone());
        Self::of(
            namespace,
            Requirement::Either((right, to), (right, exchange)),
        )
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
        let rights = Self::to_create_queue(namespace, name, target);
        match update.changes.paused {
            Some(_) => rights.and(Right::Pause, name),
            None => rights,
        }
    }

    /// Adds the rights to store messages in a queue, and to create it.
    fn pushing(mut self, queue: &str, stores: bool, creates: bool) -> Self {
        for (right, is_needed) in [(Right::Publish, stores), (Right::Configure, creates)] {
            if is_needed {
                self = self.and(right, queue);
            }
        }
        self
    }

    fn to_pop(pop: &Pop) -> Self {
        let consume = |name: &String| Requirement::On(Right::Consume, name.clone());
        let rights = Self {
            namespace: pop.namespace.clone(),
            all: pop.queues.iter().map(consume).collect(),
        };
        match &pop.to {
            Some(to) => rights.pushing(&to.queue, true, to.create),
            None => rights,
        }
    }

    /// The rights to change policies. One may reconfigure any queue, and send its messages anywhere as dead letters.
    fn to_change_policies(namespace: &str) -> Self {
        let rights = [Right::Configure, Right::Consume, Right::Publish];
        Self {
            namespace: namespace.to_owned(),
            all: rights.map(Requirement::Everywhere).into(),
        }
    }

    /// The rights to change the labels of something that exists.
    pub(crate) fn to_label(namespace: &str, subject: &Labelled) -> Self {
        match subject {
            Labelled::Namespace => Self::of(namespace, Requirement::Everywhere(Right::Operate)),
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
    /// The rights that a command needs. A command that is not listed here needs `admin`.
    pub(crate) fn rights_for(&self, command: &Command) -> RequiredRights {
        let operate =
            |namespace: &str, name: &str| RequiredRights::on(Right::Operate, namespace, name);
        match command {
            Command::CreateQueue(c) => {
                let target = c.settings.dead_letter.as_ref();
                RequiredRights::to_create_queue(&c.namespace, &c.queue, target)
            }
            Command::CreateGroup(c) => {
                let name = join_group(&c.stream, &c.group);
                let target = c.settings.dead_letter.as_ref();
                RequiredRights::to_create_queue(&c.namespace, &name, target)
            }
            Command::UpdateQueue(c) => RequiredRights::to_update(c),
            // Closing the connection would remove those messages, too.
            Command::DeleteQueue(DeleteQueue {
                namespace, queue, ..
            })
            | Command::PurgeQueue(PurgeQueue {
                namespace, queue, ..
            }) if self
                .owner_of(namespace, queue)
                .is_some_and(|owner| owner.mode.bound) =>
            {
                RequiredRights::default()
            }
            Command::DeleteQueue(c) => RequiredRights::to_manage(&c.namespace, &c.queue),
            Command::CreateExchange(c) => {
                let alternate = c.settings.alternate_exchange.as_deref();
                RequiredRights::to_set_exchange(&c.namespace, &c.exchange, alternate)
            }
            Command::UpdateExchange(c) => RequiredRights::to_set_exchange(
                &c.namespace,
                &c.exchange,
                c.alternate_exchange.as_deref(),
            ),
            Command::DeleteExchange(c) => {
                RequiredRights::on(Right::Configure, &c.namespace, &c.exchange)
            }
            Command::CreateBinding(c) => self.rights_to_bind(c),
            Command::DeleteBinding(c) if self.owns(&c.namespace, &c.binding.to) => {
                RequiredRights::on(Right::Watch, &c.namespace, &c.binding.exchange)
            }
            Command::DeleteBinding(c) => {
                RequiredRights::on_either_end(Right::Configure, &c.namespace, &c.binding)
            }
            Command::ReplaceBindings(c) => self.rights_for(&c.single()),
            // The right to create something includes setting its first labels.
            Command::CreateLabelled(CreateLabelled { creation, .. })
            | Command::Declare(Declare { creation, .. }) => {
                self.rights_for(&creation.clone().into())
            }
            Command::UpdateLabels(c) => RequiredRights::to_label(&c.namespace, &c.subject),
            Command::ChangePolicies(c) => RequiredRights::to_change_policies(&c.namespace),
            Command::PurgeQueue(c) => operate(&c.namespace, &c.queue),
            Command::SeekGroup(c) => operate(&c.namespace, &c.name),
            Command::EndLeases(c) => RequiredRights::on(Right::Pause, &c.namespace, &c.queue),
            Command::RemoveMessages(c) => {
                operate(&c.namespace, &c.queue).sending(&c.queue, c.to_queue.as_deref())
            }
            Command::StartJob(c) => {
                let target = match &c.task {
                    JobTask::Redrive { to } => to.as_ref().map(target_name),
                    JobTask::Delete | JobTask::Undo { .. } => None,
                };
                RequiredRights::on(right_for_job(&c.task), &c.namespace, &c.queue)
                    .sending(&c.queue, target)
            }
            Command::Push(c) => {
                let none = RequiredRights {
                    namespace: c.publish.namespace.clone(),
                    all: Vec::new(),
                };
                let stores = !c.publish.runs.is_empty();
                none.pushing(&c.queue, stores, c.create.is_some() || !stores)
            }
            Command::Pop(c) => RequiredRights::to_pop(c),
            Command::TrimPartitions(c) => operate(&c.namespace, &c.stream),
            Command::DeletePositions(c) => {
                operate(&c.group.namespace, &join_group(&c.stream, &c.group.name))
            }
            Command::TrimList(c) => operate(&c.namespace, &c.queue),
            Command::TrimStream(c) => operate(&c.namespace, &c.stream),
            Command::DeleteFromStream(c) => operate(&c.namespace, &c.stream),
            Command::Expire(c) => RequiredRights::on(Right::Configure, &c.namespace, &c.queue),
            Command::AsConsumer(c) => {
                let right = match c.action {
                    ConsumerAction::Leave => Right::Operate,
                    _ => Right::Consume,
                };
                RequiredRights::on(right, &c.namespace, &join_group(&c.stream, &c.group))
            }
            Command::AcknowledgePending(c) => RequiredRights::on(
                Right::Consume,
                &c.namespace,
                &join_group(&c.stream, &c.group),
            ),
            Command::CreateSchedule(CreateSchedule {
                schedule, settings, ..
            })
            | Command::UpdateSchedule(UpdateSchedule {
                schedule, settings, ..
            }) => RequiredRights::on_schedule(Right::Configure, schedule)
                .and(Right::Publish, target_of(settings)),
            Command::DeleteSchedule(c) => {
                RequiredRights::on_schedule(Right::Configure, &c.schedule)
            }
            Command::PauseSchedule(c) => RequiredRights::on_schedule(Right::Pause, &c.schedule),
            Command::RunSchedule(c) => RequiredRights::on_schedule(Right::Operate, &c.schedule),
            _ => RequiredRights::of("", Requirement::Admin),
        }
    }

    /// Whether the caller has all these rights, as far as this node knows. No refusal is recorded.
    pub(crate) fn has(&self, rights: &RequiredRights) -> bool {
        let (caller, namespace) = (self.caller(), rights.namespace.as_str());
        let may = |right: Right, name: &str| caller.may(right, Resource::queue(namespace, name));
        rights.all.iter().all(|requirement| match requirement {
            Requirement::On(right, name) => may(*right, name),
            Requirement::Either(one, other) => may(one.0, &one.1) || may(other.0, &other.1),
            Requirement::Everywhere(right) => caller.may_everywhere(*right, namespace),
            Requirement::Admin => caller.is_admin(),
        })
    }

    /// Refuses a caller who lacks one of these rights.
    pub(crate) async fn require_all(&self, rights: &RequiredRights) -> Result<(), Problem> {
        let (caller, namespace) = (self.caller(), rights.namespace.as_str());
        for requirement in &rights.all {
            match requirement {
                Requirement::On(right, name) => self.require(*right, namespace, name).await?,
                Requirement::Either(one, other) => {
                    let has = |requirement: &(Right, String)| {
                        caller.may(requirement.0, Resource::queue(namespace, &requirement.1))
                    };
                    let (right, name) = if !has(one) && has(other) { other } else { one };
                    let required = self.require(*right, namespace, name).await;
                    // `require` catches up before it refuses, so check the alternative right again before failing.
                    if !has(other) {
                        required?;
                    }
                }
                Requirement::Everywhere(right) => {
                    caller.require_everywhere(*right, namespace).await?
                }
                Requirement::Admin => caller.require_admin().await?,
            }
        }
        Ok(())
    }

    /// The rights to create a binding. The owner of an exclusive queue needs only `consume` on the exchange, since no permission can
    /// cover a queue name that the broker generated.
    fn rights_to_bind(&self, create: &CreateBinding) -> RequiredRights {
        let (namespace, binding) = (&create.namespace, &create.binding);
        match self.owns(namespace, &binding.to) {
            true => RequiredRights::on(Right::Consume, namespace, &binding.exchange),
            false => RequiredRights::to_bind(namespace, binding),
        }
    }

    fn owns(&self, namespace: &str, to: &Destination) -> bool {
        matches!(to, Destination::Queue(name) if self.owns_queue(namespace, name))
    }

    /// Whether `name` is the exclusive queue of one of the caller's consumers, as far as this node knows.
    pub(super) fn owns_queue(&self, namespace: &str, name: &str) -> bool {
        self.owner_of(namespace, name).is_some()
    }

    /// The session that owns an exclusive queue, if it is the caller's.
    fn owner_of(&self, namespace: &str, name: &str) -> Option<SessionView> {
        let find = |state: &State| state.session(state.queue(namespace, name)?.owner?);
        let owner = self.replica().with_state(find);
        owner.filter(|owner| owner.user == self.caller().user())
    }
}

/// The right to start, pause, resume or cancel a job with this task.
pub(crate) fn right_for_job(task: &JobTask) -> Right {
    match task {
        JobTask::Redrive { .. } | JobTask::Undo { .. } => Right::Redrive,
        JobTask::Delete => Right::Operate,
    }
}

/// `Some(true)` if the changes only pause the queue, `Some(false)` if they only resume it, and `None` otherwise.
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
