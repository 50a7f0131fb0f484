//! Builds the audit entry of each administrative command: the name of the call, the affected resource, and a short detail.
//!
//! An entry contains names and numbers, but never content: no filter text, and no header or label values.

use ticketrail_core::command::{
    ChangePolicies, ConsumerAction, CreateLabelled, Declare, Holder, RemoveMessages, SetQuota,
    StartJob, UpdateLabels, UpdateQueue,
};
use ticketrail_core::settings::Setting;
use ticketrail_core::{
    Act, Binding, Command, DeadLetter, Destination, JobTask, Labelled, QueueChanges, Recurrence,
    ScheduleName, ScheduleSettings, State, StreamPosition, join_group, split_group,
};

use super::authorized::AuthorizedBroker;
use super::required_rights::{pauses, target_name};
use crate::access::resource::Resource;
use crate::input::schedule::target_of;
use crate::log::visibility::name_of;

/// An audit entry without its user. For a consumer group, `name` combines the stream name and the group name.
struct Description {
    action: &'static str,
    namespace: String,
    name: String,
    detail: String,
}

impl AuthorizedBroker {
    /// The audit entry for a command; `None` if it is not administrative, or its call writes the entry itself.
    pub(crate) fn act_of(&self, command: &Command) -> Option<Act> {
        let mut description = description(command)?;
        if let Command::AbortTransaction(abort) = command {
            // Each user has its own transactional ids, and only the state knows its name.
            let find = |state: &State| state.user_by_id(abort.id.user).cloned();
            let user = self.replica().with_state(find);
            description = description.with(user.map(|it| format!("of user `{}`", it.name)));
        }
        Some(self.act(
            description.action,
            &description.namespace,
            &description.name,
            description.detail,
        ))
    }

    /// The audit entry for one command of a call that submits several. `action` is the name of that call.
    pub(crate) fn act_of_part(&self, action: &'static str, command: &Command) -> Option<Act> {
        let description = description(command)?;
        let detail = match description.detail.is_empty() {
            true => description.action.to_owned(),
            false => format!("{}: {}", description.action, description.detail),
        };
        Some(self.act(action, &description.namespace, &description.name, detail))
    }

    /// Builds an audit entry about a queue, an exchange or a consumer group. For a group, `name` combines the stream and group names.
    pub(crate) fn act(
        &self,
        action: &'static str,
        namespace: &str,
        name: &str,
        detail: String,
    ) -> Act {
        self.caller()
            .act(action, Resource::queue(namespace, name), detail)
    }
}

impl Description {
    fn new(action: &'static str, namespace: &str, name: &str) -> Self {
        Self {
            action,
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            detail: String::new(),
        }
    }

    fn of_schedule(action: &'static str, schedule: &ScheduleName) -> Self {
        Self::new(action, &schedule.namespace, &schedule.name)
    }

    fn with(mut self, words: impl IntoIterator<Item = String>) -> Self {
        self.detail = words.into_iter().collect::<Vec<_>>().join(", ");
        self
    }
}

fn description(command: &Command) -> Option<Description> {
    Some(match command {
        Command::CreateNamespace(c) => Description::new("CreateNamespace", &c.namespace, ""),
        Command::DeleteNamespace(c) => Description::new("DeleteNamespace", &c.namespace, ""),
        Command::SetQuota(c) => Description::new("SetQuota", &c.namespace, "").with(quota(c)),
        Command::CreateQueue(c) => Description::new("CreateQueue", &c.namespace, &c.queue)
            .with(c.settings.dead_letter.as_ref().map(dead_letters_to)),
        Command::CreateGroup(c) => {
            let target = c.settings.dead_letter.as_ref().map(dead_letters_to);
            let start = format!("from {}", position(c.start));
            Description::new(
                "CreateGroup",
                &c.namespace,
                &join_group(&c.stream, &c.group),
            )
            .with([start].into_iter().chain(target))
        }
        Command::UpdateQueue(c) => update(c),
        Command::DeleteQueue(c) if is_group(&c.queue) => {
            Description::new("DeleteGroup", &c.namespace, &c.queue)
        }
        Command::DeleteQueue(c) => Description::new("DeleteQueue", &c.namespace, &c.queue),
        Command::PurgeQueue(c) => {
            Description::new("PurgeQueue", &c.namespace, &c.queue).with(match c.include_leased {
                true => Some("with messages in every state".into()),
                false => c.include_delayed.then(|| "with delayed messages".into()),
            })
        }
        Command::SeekGroup(c) => Description::new("SeekGroup", &c.namespace, &c.name)
            .with([format!("to {}", position(c.to))]),
        Command::CreateExchange(c) => Description::new("CreateExchange", &c.namespace, &c.exchange)
            .with(c.settings.alternate_exchange.as_deref().map(alternate)),
        Command::UpdateExchange(c) => {
            let words = c.alternate_exchange.as_deref().map(alternate);
            Description::new("UpdateExchange", &c.namespace, &c.exchange)
                .with([words.unwrap_or_else(|| "no alternate exchange".into())])
        }
        Command::DeleteExchange(c) => Description::new("DeleteExchange", &c.namespace, &c.exchange)
            .with(c.with_bindings.then(|| "with its bindings".into())),
        Command::CreateBinding(c) => {
            Description::new("CreateBinding", &c.namespace, name_of(&c.binding.to))
                .with([binding(&c.binding)])
        }
        Command::DeleteBinding(c) => {
            Description::new("DeleteBinding", &c.namespace, name_of(&c.binding.to))
                .with([binding(&c.binding)])
        }
        Command::ReplaceBindings(c) => return description(&c.single()),
        Command::CreateLabelled(CreateLabelled { creation, .. })
        | Command::Declare(Declare { creation, .. }) => {
            return description(&creation.clone().into());
        }
        Command::UpdateLabels(c) => labels(c),
        Command::ChangePolicies(c) => policies(c),
        Command::EndLeases(c) => {
            let of = match c.holder {
                Some(Holder::Session(_)) => "of one consumer",
                Some(Holder::Attempt(_)) => "of one Receive call",
                None => "of everybody",
            };
            Description::new("EndLeases", &c.namespace, &c.queue).with([of.to_owned()])
        }
        Command::RemoveMessages(c) => removal(c),
        Command::StartJob(c) => job(c),
        Command::CreateSchedule(c) => {
            Description::of_schedule("CreateSchedule", &c.schedule).with(schedule(&c.settings))
        }
        Command::UpdateSchedule(c) => {
            Description::of_schedule("UpdateSchedule", &c.schedule).with(schedule(&c.settings))
        }
        Command::PauseSchedule(c) if c.paused => {
            Description::of_schedule("PauseSchedule", &c.schedule)
        }
        Command::PauseSchedule(c) => Description::of_schedule("ResumeSchedule", &c.schedule),
        Command::RunSchedule(c) => Description::of_schedule("RunSchedule", &c.schedule),
        Command::DeleteSchedule(c) => Description::of_schedule("DeleteSchedule", &c.schedule),
        Command::TrimPartitions(c) => Description::new("DeleteRecords", &c.namespace, &c.stream)
            .with(
                c.starts
                    .iter()
                    .map(|(partition, start)| format!("partition {partition} below {start}")),
            ),
        Command::DeletePositions(c) => Description::new(
            "DeletePositions",
            &c.group.namespace,
            &join_group(&c.stream, &c.group.name),
        )
        .with([format!("partitions {:?}", c.partitions)]),
        Command::AbortTransaction(c) => {
            Description::new("AbortTransaction", &c.id.namespace, &c.id.name)
        }
        // Lists come and go with their elements, and trims are part of how programs use them.
        Command::Push(c) if c.end.is_none() && c.create.is_some() => {
            Description::new("CreateQueue", &c.publish.namespace, &c.queue)
                .with(["a stream, by a push".to_owned()])
        }
        Command::AsConsumer(c) if c.action == ConsumerAction::Leave => Description::new(
            "DeleteMessages",
            &c.namespace,
            &join_group(&c.stream, &c.group),
        )
        .with([format!("those pending for consumer `{}`", c.consumer)]),
        _ => return None,
    })
}

fn is_group(name: &str) -> bool {
    split_group(name).1.is_some()
}

fn update(update: &UpdateQueue) -> Description {
    let description = |action| Description::new(action, &update.namespace, &update.queue);
    match pauses(&update.changes) {
        Some(true) => description("PauseQueue"),
        Some(false) => description("ResumeQueue"),
        None if is_group(&update.queue) => {
            description("UpdateGroup").with(settings(&update.changes))
        }
        None => description("UpdateQueue").with(settings(&update.changes)),
    }
}

/// The settings that change, by their public names.
fn settings(changes: &QueueChanges) -> Vec<String> {
    let target = changes.dead_letter.as_ref().and_then(Option::as_ref);
    let changed = Setting::ALL.iter().filter(|one| changes.contains(**one));
    // Leave a new dead-letter target out of the names: it is appended below, with its destination.
    let named = changed.filter(|one| **one != Setting::DeadLetter || target.is_none());
    let names = named.map(|one| one.descriptor().public_name.to_owned());
    names.chain(target.map(dead_letters_to)).collect()
}

fn quota(set: &SetQuota) -> impl Iterator<Item = String> {
    let limits = [
        ("max_queues", set.max_queues),
        ("max_bytes", set.max_bytes),
        ("max_routes", set.max_routes),
        ("max_deduplication_ids", set.max_deduplication_ids),
    ];
    let given = limits.into_iter();
    given.filter_map(|(name, limit)| Some(format!("{name} {}", limit?)))
}

fn labels(update: &UpdateLabels) -> Description {
    let (name, of) = match &update.subject {
        Labelled::Namespace => ("", None),
        Labelled::Queue(name) | Labelled::Exchange(name) => (name.as_str(), None),
        Labelled::Binding(one) => (name_of(&one.to), Some(binding(one))),
    };
    let set = update.set.iter().map(|(key, _)| format!("set `{key}`"));
    let removed = update.remove.iter().map(|key| format!("removed `{key}`"));
    let words = of.into_iter().chain(set).chain(removed);
    Description::new("UpdateLabels", &update.namespace, name).with(words)
}

fn policies(change: &ChangePolicies) -> Description {
    let description = |action, name: &str| Description::new(action, &change.namespace, name);
    match (&change.set[..], &change.remove[..]) {
        ([one], []) => {
            let pattern = format!("pattern `{}`", one.pattern);
            let words = settings(&one.settings).into_iter().chain([pattern]);
            description("SetPolicy", &one.name).with(words)
        }
        ([], [name]) => description("DeletePolicy", name),
        (set, remove) => {
            let set = set.iter().map(|policy| format!("set `{}`", policy.name));
            let removed = remove.iter().map(|name| format!("deleted `{name}`"));
            description("SetPolicy", "").with(set.chain(removed))
        }
    }
}

fn removal(remove: &RemoveMessages) -> Description {
    let which = match &remove.messages[..] {
        [one] => format!("message {}", one.message),
        many => format!("{} messages", many.len()),
    };
    let description = |action| Description::new(action, &remove.namespace, &remove.queue);
    match &remove.to_queue {
        Some(to) => description("MoveMessages").with([format!("{which} to `{to}`")]),
        None => description("DeleteMessages").with([which]),
    }
}

fn job(start: &StartJob) -> Description {
    let description = |action| Description::new(action, &start.namespace, &start.queue);
    let filtered = (!start.filter.is_empty()).then(|| "with a filter".to_owned());
    match &start.task {
        JobTask::Redrive { to } => {
            let to = to.iter().map(|to| format!("to `{}`", target_name(to)));
            description("RedriveDeadLetters").with(to.chain(filtered))
        }
        JobTask::Delete => description("DeleteDeadLetters").with(filtered),
        JobTask::Undo { job } => description("UndoRedrive").with([format!("job {job}")]),
    }
}

fn schedule(settings: &ScheduleSettings) -> [String; 2] {
    let when = match &settings.recurrence {
        Recurrence::Cron { expression, zone } => format!("`{expression}` in {zone}"),
        Recurrence::Interval { ms } => format!("every {} s", *ms as f64 / 1_000.0),
    };
    [when, format!("to `{}`", target_of(settings))]
}

fn binding(binding: &Binding) -> String {
    let kind = match binding.to {
        Destination::Queue(_) => "queue",
        Destination::Exchange(_) => "exchange",
    };
    let (exchange, to) = (&binding.exchange, name_of(&binding.to));
    let words = match binding.rule.key.as_str() {
        "" => format!("from `{exchange}` to {kind} `{to}`"),
        key => format!("from `{exchange}` to {kind} `{to}` with key `{key}`"),
    };
    match &binding.rule.filter {
        Some(filter) => format!("{words} where `{:.200}`", filter.text()),
        None => words,
    }
}

fn position(position: StreamPosition) -> String {
    match position {
        StreamPosition::Earliest => "the earliest message".to_owned(),
        StreamPosition::Latest => "the end".to_owned(),
        StreamPosition::Offset(offset) => format!("offset {offset}"),
        StreamPosition::From(at) => format!("message {}-{} or the next", at.time.0, at.offset),
    }
}

fn dead_letters_to(target: &DeadLetter) -> String {
    match target_name(target) {
        "" => "dead letters to the default exchange".to_owned(),
        name => format!("dead letters to `{name}`"),
    }
}

fn alternate(name: &str) -> String {
    format!("alternate exchange `{name}`")
}
