//! The changes that make a namespace match a declared topology.

use ticketrail_core::{Binding, HeaderMatch, Labelled};
use ticketrail_proto::v1::{ChangeKind, SettingChange};

use crate::log::visibility::name_of;

/// The maximum overhead of a change in an answer, apart from its texts.
const CHANGE_BYTES: usize = 32;
/// The maximum overhead of each header and setting of a change.
const PART_BYTES: usize = 12;

/// One creation, update or deletion that results from applying a topology.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TopologyChange {
    pub(crate) kind: ChangeKind,
    pub(crate) subject: Changed,
    /// For an update: what differs.
    pub(crate) settings: Vec<SettingChange>,
    /// For a queue to be deleted: its message count. The deletion is allowed only if this is 0. For the change of a policy:
    /// the messages that it deletes.
    pub(crate) messages: u64,
}

/// A resource in a topology. A consumer group is represented as a queue, under its combined stream and group name.
pub(crate) type Subject = Labelled;

/// What a change is about: a [`Subject`], a schedule or a policy.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Changed {
    Namespace,
    Queue(String),
    Exchange(String),
    Binding(Binding),
    Schedule(String),
    Policy(String),
}

impl From<Subject> for Changed {
    fn from(subject: Subject) -> Self {
        match subject {
            Subject::Namespace => Self::Namespace,
            Subject::Queue(name) => Self::Queue(name),
            Subject::Exchange(name) => Self::Exchange(name),
            Subject::Binding(binding) => Self::Binding(binding),
        }
    }
}

impl TopologyChange {
    /// An upper bound on the change's size in an answer.
    #[must_use]
    pub(crate) fn answer_bytes(&self) -> usize {
        let subject = match &self.subject {
            Changed::Namespace => 0,
            Changed::Queue(name)
            | Changed::Exchange(name)
            | Changed::Schedule(name)
            | Changed::Policy(name) => name.len(),
            Changed::Binding(binding) => binding_bytes(binding),
        };
        let setting = |setting: &SettingChange| {
            PART_BYTES + setting.name.len() + setting.before.len() + setting.after.len()
        };
        CHANGE_BYTES + subject + self.settings.iter().map(setting).sum::<usize>()
    }
}

fn binding_bytes(binding: &Binding) -> usize {
    let to = name_of(&binding.to).len();
    let header = |header: &HeaderMatch| {
        PART_BYTES + header.name.len() + header.value.as_ref().map_or(0, Vec::len)
    };
    let headers: usize = binding.rule.headers.iter().map(header).sum();
    let filter = (binding.rule.filter.as_ref()).map_or(0, |it| PART_BYTES + it.text().len());
    binding.exchange.len() + to + binding.rule.key.len() + headers + filter
}
