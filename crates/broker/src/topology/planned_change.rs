//! One change of a plan, with the commands that make it.

use ticketrail_core::Command;
use ticketrail_proto::v1::{ChangeKind, SettingChange};

use super::changes::{Changed, TopologyChange};

/// One change of a plan, with the commands that make it.
#[derive(Debug)]
pub(super) struct PlannedChange {
    pub(super) change: TopologyChange,
    pub(super) command: Command,
    /// A second command, if labels change as well as settings.
    pub(super) then: Option<Command>,
    /// The resource's field path in the declaration; empty for a deletion.
    pub(super) declared_at: String,
}

impl PlannedChange {
    pub(super) fn create(
        subject: impl Into<Changed>,
        command: Command,
        declared_at: String,
    ) -> Self {
        Self::new(ChangeKind::Create, subject, command, declared_at)
    }

    pub(super) fn update(
        subject: impl Into<Changed>,
        settings: Vec<SettingChange>,
        command: Command,
        declared_at: String,
    ) -> Self {
        let mut planned = Self::new(ChangeKind::Update, subject, command, declared_at);
        planned.change.settings = settings;
        planned
    }

    pub(super) fn delete(subject: impl Into<Changed>, command: Command) -> Self {
        Self::new(ChangeKind::Delete, subject, command, String::new())
    }

    fn new(
        kind: ChangeKind,
        subject: impl Into<Changed>,
        command: Command,
        declared_at: String,
    ) -> Self {
        Self {
            change: TopologyChange {
                kind,
                subject: subject.into(),
                settings: Vec::new(),
                messages: 0,
            },
            command,
            then: None,
            declared_at,
        }
    }

    pub(super) fn commands(&self) -> impl Iterator<Item = &Command> {
        std::iter::once(&self.command).chain(&self.then)
    }

    pub(super) fn deletes(&self) -> bool {
        self.change.kind == ChangeKind::Delete
    }
}
