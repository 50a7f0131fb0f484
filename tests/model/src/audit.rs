//! The audit log: a list that only grows. No episode is long enough to lose a row.

use ticketrail_core::command::{Command, CreateLabelled, Declare, Entry};
use ticketrail_core::outcome::{Outcome, Removal};
use ticketrail_core::{Act, AuditRow, Binding, Destination, Position, QueueSettings, limits};

use super::Answer;
use super::state::Model;

impl Model {
    /// Does a command, and notes its place if it is routine.
    pub(super) fn audited_command(
        &mut self,
        position: Position,
        command: &Command,
        routine: &mut Vec<u32>,
    ) -> Answer {
        let before = self.updated_by(command);
        let [if_empty, always] = [false, true].map(|loses| self.is_for_replies(command, loses));
        let outcome = self.command(position, command)?;
        let loses_messages = matches!(
            outcome,
            Outcome::Deleted { messages: 1.., .. } | Outcome::PartlyDeleted { .. }
        );
        let is_same = before.is_some() && before == self.updated_by(command);
        if self.version >= 4 && (is_same || always || if_empty && !loses_messages) {
            routine.push(position.place);
        }
        Ok(outcome)
    }

    /// All that an update could change, as text.
    fn updated_by(&self, command: &Command) -> Option<String> {
        Some(match command {
            Command::UpdateQueue(c) => {
                format!("{:?}", self.need_queue(&c.namespace, &c.queue).ok()?.own())
            }
            Command::UpdateExchange(c) => format!(
                "{:?}",
                self.need_exchange(&c.namespace, &c.exchange).ok()?.settings
            ),
            Command::UpdateLabels(_) => format!(
                "{:?}",
                Vec::from_iter(self.labels.iter().filter(|(_, all)| !all.is_empty()))
            ),
            Command::ChangePolicies(c) => format!(
                "{:?}",
                Vec::from_iter(self.policies.get(&c.namespace).into_iter().flatten())
            ),
            Command::SetQuota(c) => format!("{:?}", self.quota(&c.namespace)),
            Command::ChangeJob(c) => format!("{:?}", self.jobs.get(&c.job)),
            Command::DeleteUser(c) => format!("{:?}", self.users.get(&c.name)),
            _ => return None,
        })
    }

    fn is_for_replies(&self, command: &Command, loses_messages: bool) -> bool {
        let is_brief = |s: &QueueSettings| {
            let expires_soon = matches!(s.idle_expiry_ms, Some(..=3_600_000));
            (s.auto_delete || expires_soon && s.dead_letter.is_none()) && !loses_messages
        };
        let queue = |namespace: &str, name: &str| {
            let found = self.queue(namespace, name);
            found.is_some_and(|q| q.exclusive.is_some() || is_brief(q.own()))
        };
        let is_list = |namespace: &str, name: &str| {
            let found = self.queue(namespace, name);
            found.is_some_and(|q| q.entrance.is_some())
        };
        let exchange = |namespace: &str, name: &str| {
            let found = self.exchange(namespace, name);
            found.is_some_and(|e| e.settings.auto_delete)
        };
        let binding = |namespace: &str, binding: &Binding| match &binding.to {
            Destination::Queue(name) => queue(namespace, name) && !is_list(namespace, name),
            Destination::Exchange(name) => exchange(namespace, name),
        };
        match command {
            Command::CreateLabelled(CreateLabelled { creation, .. })
            | Command::Declare(Declare { creation, .. }) => {
                self.is_for_replies(&creation.clone().into(), loses_messages)
            }
            Command::CreateQueue(c) => is_brief(&c.settings),
            Command::Push(c) => c.end.is_some(),
            Command::DeleteQueue(c) => {
                is_list(&c.namespace, &c.queue) && !loses_messages || queue(&c.namespace, &c.queue)
            }
            Command::CreateExchange(c) => c.settings.auto_delete,
            Command::DeleteExchange(c) => exchange(&c.namespace, &c.exchange),
            Command::CreateBinding(c) => binding(&c.namespace, &c.binding),
            Command::DeleteBinding(c) => binding(&c.namespace, &c.binding),
            Command::ReplaceBindings(c) => self.is_for_replies(&c.single(), loses_messages),
            _ => false,
        }
    }

    /// After the last command of an entry.
    pub(super) fn note_acts(&mut self, entry: &Entry, outcomes: &[Outcome], routine: &[u32]) {
        if self.version < 3 {
            return;
        }
        for (place, act) in &entry.acts {
            let mut answered = entry.commands.iter().zip(outcomes);
            let found = answered.nth(*place as usize);
            if routine.contains(place)
                || found.is_none_or(|(command, outcome)| did_nothing(command, outcome))
            {
                self.reached("act that did nothing");
                continue;
            }
            self.reached("act in the audit log");
            let mut act = act.clone();
            if let Some((Command::Publish(c), Outcome::Published { accepted, .. })) = found
                && c.takes.is_some()
                && self.version >= 4
            {
                act.detail = format!(
                    "{}, replaced by message {}",
                    act.detail, accepted[0].first_message_id.0
                );
            }
            self.audit.push(AuditRow {
                number: self.audit.len() as u64 + 1,
                time: self.wall_now,
                act: shortened(act),
            });
        }
    }
}

fn did_nothing(command: &Command, outcome: &Outcome) -> bool {
    match outcome {
        Outcome::Rejected(_) | Outcome::TransactionRefused { .. } => true,
        Outcome::Published { accepted, .. } if matches!(command, Command::RunSchedule(_)) => {
            accepted.iter().all(|range| range.duplicate)
        }
        Outcome::Published { accepted, .. } => accepted.is_empty(),
        Outcome::Removed { outcomes } => {
            matches!(command, Command::CancelMessage(_)) && outcomes[..] == [Removal::NotFound]
        }
        Outcome::Schedule { changed, .. } => !changed,
        Outcome::Pushed { created, .. } => !created,
        Outcome::UserChanged { changed, .. } | Outcome::TlsPolicySet { changed } => !changed,
        Outcome::Queue { created: false, .. } | Outcome::Declared { created: false } => matches!(
            command,
            Command::CreateQueue(_)
                | Command::CreateGroup(_)
                | Command::CreateExchange(_)
                | Command::CreateBinding(_)
                | Command::Declare(_)
        ),
        _ => false,
    }
}

fn shortened(mut act: Act) -> Act {
    let names = [
        &mut act.user,
        &mut act.address,
        &mut act.action,
        &mut act.namespace,
        &mut act.name,
        &mut act.group,
    ];
    let names = names.map(|text| (text, limits::NAME_BYTES_MAX));
    let detail = (&mut act.detail, limits::AUDIT_DETAIL_BYTES_MAX);
    for (text, bytes_max) in names.into_iter().chain([detail]) {
        while text.len() > bytes_max {
            text.pop();
        }
    }
    act
}
