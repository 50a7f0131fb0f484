//! Checks a program's declaration against an existing queue or group whose settings an operator may have changed.
//!
//! Such a change must not stop the program from starting. So each declared value may be the current value, the original value, or a value
//! that a program has successfully declared since. Under a policy, the current value is both the queue's own and the one in effect.
//! The queue keeps its current values.

use ticketrail_core::command::CreateQueue;
use ticketrail_core::{Command, QueueSettings, QueueView};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use super::authorized::AuthorizedBroker;

/// A declaration that is compatible with the existing queue.
pub(crate) struct Fit {
    /// The settings to declare to the state machine: the queue's own ones, since it compares only against those.
    pub(crate) settings: QueueSettings,
    /// The declaration to record, if one of its values matches only the current setting and would conflict once that changes.
    to_note: Option<CreateQueue>,
}

impl Fit {
    /// Checks declared settings against the existing queue `there`. Fails with the names of the conflicting settings.
    pub(crate) fn of(
        declared: &QueueSettings,
        there: &QueueView<'_>,
    ) -> Result<Self, Vec<&'static str>> {
        let differences = |settings: &QueueSettings| {
            let mut names = settings.differences(declared);
            // Ignore `paused`: it is not part of a declaration.
            names.retain(|name| *name != "paused");
            names
        };
        let earlier: Vec<_> = there.declarations.iter().map(differences).collect();
        let is_new = |name: &&'static str| earlier.iter().all(|names| names.contains(name));
        let (mut conflicts, in_effect) =
            (differences(there.own_settings), differences(there.settings));
        conflicts.retain(|name| in_effect.contains(name) && is_new(name));
        conflicts.extend(there.exclusive.then_some("exclusive"));
        if !conflicts.is_empty() {
            return Err(conflicts);
        }
        let to_note = earlier.iter().flatten().any(is_new).then(|| CreateQueue {
            namespace: there.namespace.to_owned(),
            queue: there.name.to_owned(),
            settings: declared.clone(),
        });
        let settings = there.own_settings.clone();
        Ok(Self { settings, to_note })
    }
}

impl AuthorizedBroker {
    /// Records a declaration in the log, so that it is still accepted after the queue's settings change. Recording changes no setting, so
    /// the right `watch`, which is already checked, is enough.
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
