//! The acts of an entry become rows of the audit log. Their tests are in `stories/audit.rs`.

use crate::command::{Command, Entry};
use crate::data::outcome::Outcome;
use crate::data::version::USERS;
use crate::state::State;

impl State {
    /// `outcomes` are those of the entry's commands.
    pub(super) fn record_acts(&mut self, entry: &Entry, outcomes: &[Outcome]) {
        if !self.has(USERS) {
            return;
        }
        for (place, act) in &entry.acts {
            let place = *place as usize;
            let done = entry.commands.get(place).zip(outcomes.get(place));
            if done.is_some_and(|(command, outcome)| command.took_effect(outcome)) {
                self.add_to_audit(act);
            }
        }
    }
}

impl Command {
    /// Whether this outcome says that the command has changed something, so that its act is recorded.
    #[must_use]
    pub fn took_effect(&self, outcome: &Outcome) -> bool {
        match outcome {
            Outcome::Rejected(_) | Outcome::TransactionRefused { .. } => false,
            Outcome::Published { accepted, .. } => !accepted.is_empty(),
            Outcome::UserChanged { changed, .. } | Outcome::TlsPolicySet { changed } => *changed,
            Outcome::Queue { created, .. } | Outcome::Declared { created } => {
                let only_declares = matches!(
                    self,
                    Command::CreateQueue(_)
                        | Command::CreateGroup(_)
                        | Command::CreateExchange(_)
                        | Command::CreateBinding(_)
                );
                *created || !only_declares
            }
            _ => true,
        }
    }
}
