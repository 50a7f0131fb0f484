//! What changes when a namespace becomes as declared.

use ticketrail_core::{Binding, Destination, HeaderMatch, Labelled};
use ticketrail_proto::v1::SettingChange;

/// The maximum overhead of a change in an answer, apart from its texts. Below: that of each of its headers and settings.
const CHANGE_BYTES: usize = 32;
const PART_BYTES: usize = 12;

/// One change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TopologyChange {
    /// What happens.
    pub(crate) kind: ChangeKind,
    /// The part that changes.
    pub(crate) subject: Subject,
    /// For an update: what differs.
    pub(crate) settings: Vec<SettingChange>,
    /// For a queue that would be deleted: how many messages it has, which must be 0 for that.
    pub(crate) messages: u64,
}

/// What happens to a part of a topology.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ChangeKind {
    /// It is created.
    Create,
    /// Its settings or labels change.
    Update,
    /// It is deleted.
    Delete,
}

/// A part of a topology. A consumer group is a queue with the joined name.
pub(crate) type Subject = Labelled;

impl TopologyChange {
    /// An upper bound on the change's size in an answer.
    #[must_use]
    pub(crate) fn answer_bytes(&self) -> usize {
        let subject = match &self.subject {
            Subject::Namespace => 0,
            Subject::Queue(name) | Subject::Exchange(name) => name.len(),
            Subject::Binding(binding) => binding_bytes(binding),
        };
        let setting = |setting: &SettingChange| {
            PART_BYTES + setting.name.len() + setting.before.len() + setting.after.len()
        };
        CHANGE_BYTES + subject + self.settings.iter().map(setting).sum::<usize>()
    }
}

fn binding_bytes(binding: &Binding) -> usize {
    let to = match &binding.to {
        Destination::Queue(name) | Destination::Exchange(name) => name.len(),
    };
    let header = |header: &HeaderMatch| {
        PART_BYTES + header.name.len() + header.value.as_ref().map_or(0, Vec::len)
    };
    let headers: usize = binding.rule.headers.iter().map(header).sum();
    binding.exchange.len() + to + binding.rule.key.len() + headers
}
