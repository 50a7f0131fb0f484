//! Whether a program's declaration fits a queue or a group that an operator may have tuned.
//!
//! A program that started yesterday must start today. So each declared value may be the current one, the one before the first change, or
//! one with which a program has started since. The queue keeps its current values.

use ticketrail_core::command::CreateQueue;
use ticketrail_core::{Command, QueueSettings, QueueView};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::authorized::AuthorizedBroker;

/// A declaration that fits.
pub(crate) struct Fit {
    /// What to declare to the state machine, which knows only the current values.
    pub(crate) settings: QueueSettings,
    /// The declaration, if it has a value that would no longer fit after the next change.
    to_note: Option<CreateQueue>,
}

impl Fit {
    /// Fails with the names of the settings that do not fit.
    pub(crate) fn of(
        declared: &QueueSettings,
        there: &QueueView<'_>,
    ) -> Result<Self, Vec<&'static str>> {
        let differences = |settings: &QueueSettings| {
            let mut names = settings.differences(declared);
            // Whether deliveries are paused is not a matter of declaring.
            names.retain(|name| *name != "paused");
            names
        };
        let earlier: Vec<_> = there.declarations.iter().map(differences).collect();
        let is_new = |name: &&'static str| earlier.iter().all(|names| names.contains(name));
        let mut conflicts = differences(there.settings);
        conflicts.retain(is_new);
        conflicts.extend(there.exclusive.then_some("exclusive"));
        if !conflicts.is_empty() {
            return Err(conflicts);
        }
        let to_note = earlier.iter().flatten().any(is_new).then(|| CreateQueue {
            namespace: there.namespace.to_owned(),
            queue: there.name.to_owned(),
            settings: declared.clone(),
        });
        let settings = there.settings.clone();
        Ok(Self { settings, to_note })
    }
}

impl AuthorizedBroker {
    /// Records a declaration in the log, so that it still fits after the queue's next change. This changes no setting, so the right
    /// `watch`, which is already checked, is enough.
    pub(crate) async fn note_fit(&self, fit: &Fit, deadline: Instant) -> Result<(), Problem> {
        if let Some(declaration) = &fit.to_note {
            let command = Command::NoteDeclaration(declaration.clone());
            self.write_checked(&declaration.namespace, None, &command, deadline, |_| {
                Some(())
            })
            .await?;
        }
        Ok(())
    }
}
