//! The audit log: a list that only grows. No episode is long enough to lose a row.

use ticketrail_core::command::{Command, Creation, Entry};
use ticketrail_core::outcome::Outcome;
use ticketrail_core::{Act, AuditRow, Destination, Position, QueueSettings, limits};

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
        let (before, is_for_replies) = (self.updated_by(command), self.is_for_replies(command));
        let outcome = self.command(position, command)?;
        let loses_messages = matches!(
            outcome,
            Outcome::Deleted { messages: 1.., .. } | Outcome::PartlyDeleted { .. }
        );
        let is_same = before.is_some() && before == self.updated_by(command);
        if self.version >= 4 && (is_same || is_for_replies && !loses_messages) {
            routine.push(position.place);
        }
        Ok(outcome)
    }

    /// All that an update could change, as text.
    fn updated_by(&self, command: &Command) -> Option<String> {
        Some(match command {
            Command::UpdateQueue(c) => format!(
                "{:?}",
                self.need_queue(&c.namespace, &c.queue).ok()?.settings
            ),
            Command::UpdateExchange(c) => format!(
                "{:?}",
                self.need_exchange(&c.namespace, &c.exchange).ok()?.settings
            ),
            Command::UpdateLabels(_) => format!(
                "{:?}",
                Vec::from_iter(self.labels.iter().filter(|(_, all)| !all.is_empty()))
            ),
            Command::SetQuota(c) => format!("{:?}", self.quota(&c.namespace)),
            Command::ChangeJob(c) => format!("{:?}", self.jobs.get(&c.job)),
            Command::DeleteUser(c) => format!("{:?}", self.users.get(&c.name)),
            _ => return None,
        })
    }

    fn is_for_replies(&self, command: &Command) -> bool {
        let is_brief = |s: &QueueSettings| {
            matches!(
                (s.idle_expiry_ms, &s.dead_letter),
                (Some(..=3_600_000), None)
            )
        };
        let is_exclusive = |namespace: &str, to: &Destination| match to {
            Destination::Queue(name) => self
                .need_queue(namespace, name)
                .is_ok_and(|q| q.exclusive.is_some()),
            Destination::Exchange(_) => false,
        };
        match command {
            Command::CreateQueue(c) => is_brief(&c.settings),
            Command::CreateLabelled(c) => {
                matches!(&c.creation, Creation::Queue(c) if is_brief(&c.settings))
            }
            Command::DeleteQueue(c) => self
                .need_queue(&c.namespace, &c.queue)
                .is_ok_and(|q| is_brief(&q.settings)),
            Command::CreateBinding(c) => is_exclusive(&c.namespace, &c.binding.to),
            Command::DeleteBinding(c) => is_exclusive(&c.namespace, &c.binding.to),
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
        Outcome::Published { accepted, .. } => accepted.is_empty(),
        Outcome::UserChanged { changed, .. } | Outcome::TlsPolicySet { changed } => !changed,
        Outcome::Queue { created: false, .. } | Outcome::Declared { created: false } => matches!(
            command,
            Command::CreateQueue(_)
                | Command::CreateGroup(_)
                | Command::CreateExchange(_)
                | Command::CreateBinding(_)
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
