//! Records the user actions ("acts") of an entry in the audit log. The tests are in `stories/audit.rs`.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use crate::command::{Command, CreateLabelled, Declare, Entry};
use crate::data::exchange::{Binding, Destination};
use crate::data::job::JobState;
use crate::data::labels::Labels;
use crate::data::outcome::{Outcome, Removal};
use crate::data::policy::{Policies, Policy};
use crate::data::quota::Quota;
use crate::data::settings::QueueSettings;
use crate::data::version::{QUIET_AUDIT, USERS};
use crate::state::State;

/// A queue counts as a temporary reply queue for the audit log only if its `idle_expiry` is at most this (1 hour).
const REPLY_QUEUE_IDLE_MS_MAX: u64 = 3_600_000;

/// A snapshot of what a command targets, used to decide whether to audit the command when its outcome alone does not tell.
#[derive(PartialEq)]
pub(super) enum Subject {
    Revision(u64),
    Alternate(Option<String>),
    Labels(Labels),
    Policies(Vec<Policy>),
    Quota(Quota),
    Job(JobState),
    Permissions(usize),
    /// A list, or a queue with `auto_delete` or a short idle expiry. Deleting it is routine only while it is empty.
    ReplyQueue,
    /// Something else that programs create and delete as they come and go.
    Temporary,
}

impl State {
    /// The current state of the command's target. `None` if the command's outcome alone decides whether it is audited.
    pub(super) fn subject_of(&self, command: &Command) -> Option<Subject> {
        Some(match command {
            Command::UpdateQueue(c) => {
                Subject::Revision(self.queue(&c.namespace, &c.queue)?.revision)
            }
            Command::UpdateExchange(c) => {
                let exchange = self.exchange(&c.namespace, &c.exchange)?;
                Subject::Alternate(exchange.alternate_exchange.map(String::from))
            }
            Command::UpdateLabels(c) => {
                Subject::Labels(self.labels_by_name(&c.namespace, &c.subject).ok()?)
            }
            Command::ChangePolicies(c) => {
                let all = self.policies(&c.namespace).into_iter();
                Subject::Policies(all.flat_map(Policies::iter).cloned().collect())
            }
            Command::SetQuota(c) => Subject::Quota(self.namespaces.get(&c.namespace)?.row.quota),
            Command::ChangeJob(c) => Subject::Job(self.job(c.job)?.state),
            Command::DeleteUser(c) => Subject::Permissions(self.user(&c.name)?.permissions.len()),
            Command::CreateQueue(c) => temporary_by(&c.settings)?,
            Command::Push(c) if c.end.is_some() => Subject::Temporary,
            Command::DeleteQueue(c) => self.temporary_queue(&c.namespace, &c.queue)?,
            Command::CreateExchange(c) if c.settings.auto_delete => Subject::Temporary,
            Command::DeleteExchange(c) => self.temporary_exchange(&c.namespace, &c.exchange)?,
            Command::CreateBinding(c) => self.temporary_binding(&c.namespace, &c.binding)?,
            Command::DeleteBinding(c) => self.temporary_binding(&c.namespace, &c.binding)?,
            Command::ReplaceBindings(c) => self.subject_of(&c.single())?,
            Command::CreateLabelled(CreateLabelled { creation, .. })
            | Command::Declare(Declare { creation, .. }) => {
                self.subject_of(&creation.clone().into())?
            }
            _ => return None,
        })
    }

    fn temporary_queue(&self, namespace: &str, name: &str) -> Option<Subject> {
        let queue = self.queue(namespace, name)?;
        match queue.exclusive {
            true => Some(Subject::Temporary),
            false if queue.entrance.is_some() => Some(Subject::ReplyQueue),
            false => temporary_by(queue.own_settings),
        }
    }

    fn temporary_exchange(&self, namespace: &str, name: &str) -> Option<Subject> {
        self.exchange(namespace, name)?
            .auto_delete
            .then_some(Subject::Temporary)
    }

    fn temporary_binding(&self, namespace: &str, binding: &Binding) -> Option<Subject> {
        match &binding.to {
            // A binding keeps a list.
            Destination::Queue(name) if self.queue(namespace, name)?.entrance.is_some() => None,
            Destination::Queue(name) => self.temporary_queue(namespace, name),
            Destination::Exchange(name) => self.temporary_exchange(namespace, name),
        }
    }

    /// Whether the command just applied changed nothing, or only concerned something temporary. Auditing those would flood the audit log.
    pub(super) fn is_routine(
        &self,
        command: &Command,
        before: &Subject,
        outcome: &Outcome,
    ) -> bool {
        self.has(QUIET_AUDIT)
            && match command {
                _ if *before == Subject::Temporary => true,
                Command::DeleteQueue(_) => matches!(outcome, Outcome::Deleted { messages: 0, .. }),
                _ => self.subject_of(command).as_ref() == Some(before),
            }
    }

    /// Adds the entry's actions to the audit log. `outcomes` has one item per command; `routine` has the sorted indexes of commands to skip.
    pub(super) fn record_acts(&mut self, entry: &Entry, outcomes: &[Outcome], routine: &[u32]) {
        if !self.has(USERS) {
            return;
        }
        for (place, act) in &entry.acts {
            let done = entry
                .commands
                .get(*place as usize)
                .zip(outcomes.get(*place as usize));
            let Some((command, outcome)) = done else {
                continue;
            };
            if !command.took_effect(outcome) || routine.binary_search(place).is_ok() {
                continue;
            }
            let mut act = act.clone();
            if let (Command::Publish(publish), Outcome::Published { accepted, .. }) =
                (command, outcome)
                && let (Some(_), Some(new)) = (&publish.takes, accepted.first())
                && self.has(QUIET_AUDIT)
            {
                act.detail = format!(
                    "{}, replaced by message {}",
                    act.detail, new.first_message_id
                );
            }
            self.add_to_audit(&act);
        }
    }
}

/// Whether its settings make a queue temporary.
fn temporary_by(settings: &QueueSettings) -> Option<Subject> {
    if settings.auto_delete {
        return Some(Subject::ReplyQueue);
    }
    let is_brief = settings.idle_expiry_ms? <= REPLY_QUEUE_IDLE_MS_MAX;
    (is_brief && settings.dead_letter.is_none()).then_some(Subject::ReplyQueue)
}

impl Command {
    /// Whether `outcome` shows that this command changed something, and so belongs in the audit log.
    #[must_use]
    pub fn took_effect(&self, outcome: &Outcome) -> bool {
        match outcome {
            Outcome::Rejected(_) | Outcome::TransactionRefused { .. } => false,
            Outcome::Published { accepted, .. } => match self {
                Command::RunSchedule(_) => accepted.iter().any(|range| !range.duplicate),
                _ => !accepted.is_empty(),
            },
            Outcome::Removed { outcomes } if matches!(self, Command::CancelMessage(_)) => {
                !outcomes.contains(&Removal::NotFound)
            }
            Outcome::Schedule { changed, .. } => *changed,
            Outcome::Pushed { created, .. } => *created,
            Outcome::UserChanged { changed, .. } | Outcome::TlsPolicySet { changed } => *changed,
            Outcome::Queue { created, .. } | Outcome::Declared { created } => {
                let only_declares = matches!(
                    self,
                    Command::CreateQueue(_)
                        | Command::CreateGroup(_)
                        | Command::CreateExchange(_)
                        | Command::CreateBinding(_)
                        | Command::Declare(_)
                );
                *created || !only_declares
            }
            _ => true,
        }
    }
}
