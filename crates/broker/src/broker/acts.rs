//! What the audit log says of each administrative command: the name of its call, what it is about, and a few words.
//!
//! The words have names and numbers. They never have a part of a message, so no text of a filter, and no value of a header or a label.

use ticketrail_core::command::{
    Holder, RemoveMessages, SetQuota, StartJob, UpdateLabels, UpdateQueue,
};
use ticketrail_core::settings::Setting;
use ticketrail_core::{
    Act, Binding, Command, DeadLetter, Destination, JobTask, Labelled, QueueChanges,
    StreamPosition, join_group, split_group,
};

use super::authorized::AuthorizedBroker;
use super::wants::{pauses, plain_command, target_name};
use crate::access::resource::Resource;
use crate::log::sight::name_of;

/// An act without its user. `name` is joined for a group.
struct Told {
    action: &'static str,
    namespace: String,
    name: String,
    detail: String,
}

impl AuthorizedBroker {
    /// The audit entry for a command; `None` if it is not administrative, or its call writes the entry itself.
    pub(crate) fn act_of(&self, command: &Command) -> Option<Act> {
        let told = told(command)?;
        Some(self.act(told.action, &told.namespace, &told.name, told.detail))
    }

    /// The audit entry for one of the many commands of a call, which `action` names.
    pub(crate) fn act_of_part(&self, action: &'static str, command: &Command) -> Option<Act> {
        let told = told(command)?;
        let detail = match told.detail.is_empty() {
            true => told.action.to_owned(),
            false => format!("{}: {}", told.action, told.detail),
        };
        Some(self.act(action, &told.namespace, &told.name, detail))
    }

    /// An entry about a queue, an exchange, or a group by its joined name.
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

impl Told {
    fn new(action: &'static str, namespace: &str, name: &str) -> Self {
        Self {
            action,
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            detail: String::new(),
        }
    }

    fn with(mut self, words: impl IntoIterator<Item = String>) -> Self {
        self.detail = words.into_iter().collect::<Vec<_>>().join(", ");
        self
    }
}

fn told(command: &Command) -> Option<Told> {
    Some(match command {
        Command::CreateNamespace(c) => Told::new("CreateNamespace", &c.namespace, ""),
        Command::DeleteNamespace(c) => Told::new("DeleteNamespace", &c.namespace, ""),
        Command::SetQuota(c) => Told::new("SetQuota", &c.namespace, "").with(quota(c)),
        Command::CreateQueue(c) => Told::new("CreateQueue", &c.namespace, &c.queue)
            .with(c.settings.dead_letter.as_ref().map(dead_letters_to)),
        Command::CreateGroup(c) => {
            let target = c.settings.dead_letter.as_ref().map(dead_letters_to);
            let start = format!("from {}", position(c.start));
            Told::new(
                "CreateGroup",
                &c.namespace,
                &join_group(&c.stream, &c.group),
            )
            .with([start].into_iter().chain(target))
        }
        Command::UpdateQueue(c) => update(c),
        Command::DeleteQueue(c) if is_group(&c.queue) => {
            Told::new("DeleteGroup", &c.namespace, &c.queue)
        }
        Command::DeleteQueue(c) => Told::new("DeleteQueue", &c.namespace, &c.queue),
        Command::PurgeQueue(c) => Told::new("PurgeQueue", &c.namespace, &c.queue)
            .with(c.include_delayed.then(|| "with delayed messages".into())),
        Command::SeekGroup(c) => {
            Told::new("SeekGroup", &c.namespace, &c.name).with([format!("to {}", position(c.to))])
        }
        Command::CreateExchange(c) => Told::new("CreateExchange", &c.namespace, &c.exchange)
            .with(c.settings.alternate_exchange.as_deref().map(alternate)),
        Command::UpdateExchange(c) => {
            let words = c.alternate_exchange.as_deref().map(alternate);
            Told::new("UpdateExchange", &c.namespace, &c.exchange)
                .with([words.unwrap_or_else(|| "no alternate exchange".into())])
        }
        Command::DeleteExchange(c) => Told::new("DeleteExchange", &c.namespace, &c.exchange)
            .with(c.with_bindings.then(|| "with its bindings".into())),
        Command::CreateBinding(c) => {
            Told::new("CreateBinding", &c.namespace, name_of(&c.binding.to))
                .with([binding(&c.binding)])
        }
        Command::DeleteBinding(c) => {
            Told::new("DeleteBinding", &c.namespace, name_of(&c.binding.to))
                .with([binding(&c.binding)])
        }
        Command::CreateLabelled(c) => return told(&plain_command(c.creation.clone())),
        Command::UpdateLabels(c) => labels(c),
        Command::EndLeases(c) => {
            let of = match c.holder {
                Some(Holder::Session(_)) => "of one consumer",
                Some(Holder::Attempt(_)) => "of one Receive call",
                None => "of everybody",
            };
            Told::new("EndLeases", &c.namespace, &c.queue).with([of.to_owned()])
        }
        Command::RemoveMessages(c) => removal(c),
        Command::StartJob(c) => job(c),
        _ => return None,
    })
}

fn is_group(name: &str) -> bool {
    split_group(name).1.is_some()
}

fn update(update: &UpdateQueue) -> Told {
    let told = |action| Told::new(action, &update.namespace, &update.queue);
    match pauses(&update.changes) {
        Some(true) => told("PauseQueue"),
        Some(false) => told("ResumeQueue"),
        None if is_group(&update.queue) => told("UpdateGroup").with(settings(&update.changes)),
        None => told("UpdateQueue").with(settings(&update.changes)),
    }
}

/// The settings that change, by their public names.
fn settings(changes: &QueueChanges) -> Vec<String> {
    let target = changes.dead_letter.as_ref().and_then(Option::as_ref);
    let changed = Setting::ALL.iter().filter(|one| changes.contains(**one));
    // A new dead-letter target is described at the end instead.
    let named = changed.filter(|one| **one != Setting::DeadLetter || target.is_none());
    let names = named.map(|one| one.descriptor().public_name.to_owned());
    names.chain(target.map(dead_letters_to)).collect()
}

fn quota(set: &SetQuota) -> impl Iterator<Item = String> {
    let limits = [
        ("max_queues", set.max_queues),
        ("max_bytes", set.max_bytes),
        ("max_routes", set.max_routes),
    ];
    let given = limits.into_iter();
    given.filter_map(|(name, limit)| Some(format!("{name} {}", limit?)))
}

fn labels(update: &UpdateLabels) -> Told {
    let (name, of) = match &update.subject {
        Labelled::Namespace => ("", None),
        Labelled::Queue(name) | Labelled::Exchange(name) => (name.as_str(), None),
        Labelled::Binding(one) => (name_of(&one.to), Some(binding(one))),
    };
    let set = update.set.iter().map(|(key, _)| format!("set `{key}`"));
    let removed = update.remove.iter().map(|key| format!("removed `{key}`"));
    let words = of.into_iter().chain(set).chain(removed);
    Told::new("UpdateLabels", &update.namespace, name).with(words)
}

fn removal(remove: &RemoveMessages) -> Told {
    let which = match &remove.messages[..] {
        [one] => format!("message {}", one.message),
        many => format!("{} messages", many.len()),
    };
    let told = |action| Told::new(action, &remove.namespace, &remove.queue);
    match &remove.to_queue {
        Some(to) => told("MoveMessages").with([format!("{which} to `{to}`")]),
        None => told("DeleteMessages").with([which]),
    }
}

fn job(start: &StartJob) -> Told {
    let told = |action| Told::new(action, &start.namespace, &start.queue);
    let filtered = (!start.filter.is_empty()).then(|| "with a filter".to_owned());
    match &start.task {
        JobTask::Redrive { to } => {
            let to = to.iter().map(|to| format!("to `{}`", target_name(to)));
            told("RedriveDeadLetters").with(to.chain(filtered))
        }
        JobTask::Delete => told("DeleteDeadLetters").with(filtered),
        JobTask::Undo { job } => told("UndoRedrive").with([format!("job {job}")]),
    }
}

fn binding(binding: &Binding) -> String {
    let kind = match binding.to {
        Destination::Queue(_) => "queue",
        Destination::Exchange(_) => "exchange",
    };
    let (exchange, to) = (&binding.exchange, name_of(&binding.to));
    match binding.rule.key.as_str() {
        "" => format!("from `{exchange}` to {kind} `{to}`"),
        key => format!("from `{exchange}` to {kind} `{to}` with key `{key}`"),
    }
}

fn position(position: StreamPosition) -> String {
    match position {
        StreamPosition::Earliest => "the earliest message".to_owned(),
        StreamPosition::Latest => "the end".to_owned(),
        StreamPosition::Offset(offset) => format!("offset {offset}"),
    }
}

fn dead_letters_to(target: &DeadLetter) -> String {
    format!("dead letters to `{}`", target_name(target))
}

fn alternate(name: &str) -> String {
    format!("alternate exchange `{name}`")
}
