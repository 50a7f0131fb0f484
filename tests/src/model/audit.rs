//! The audit log: a list that only grows. No episode is long enough to lose a row.

use ticketrail_core::command::{Command, Entry};
use ticketrail_core::outcome::Outcome;
use ticketrail_core::{Act, AuditRow, limits};

use super::state::Model;

impl Model {
    /// After the last command of an entry.
    pub(super) fn note_acts(&mut self, entry: &Entry, outcomes: &[Outcome]) {
        if self.version < 3 {
            return;
        }
        for (place, act) in &entry.acts {
            let mut answered = entry.commands.iter().zip(outcomes);
            let found = answered.nth(*place as usize);
            if found.is_none_or(|(command, outcome)| did_nothing(command, outcome)) {
                self.reached("act that did nothing");
                continue;
            }
            self.reached("act in the audit log");
            self.audit.push(AuditRow {
                number: self.audit.len() as u64 + 1,
                time: self.wall_now,
                act: shortened(act.clone()),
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
