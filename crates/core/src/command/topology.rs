//! Commands that create, change and delete namespaces, queues, exchanges, bindings and labels.

use alloc::string::String;
use alloc::vec::Vec;

use crate::command::Command;
use crate::data::exchange::{Binding, ExchangeSettings};
use crate::data::labels::{Labelled, Labels};
use crate::data::outcome::PurgeRest;
use crate::data::settings::{QueueChanges, QueueSettings};

/// Creates a namespace. If it exists: `Done`. Bad name: `InvalidName`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateNamespace {
    /// Its name.
    pub namespace: String,
}

/// Removes a namespace. `NamespaceNotFound`; `NamespaceNotEmpty` while it has queues;
/// `InvalidField` for the default namespace. Producers of the namespace are forgotten with it.
/// From version 3 on, a command removes up to [`crate::data::limits::DELETED_PER_COMMAND_MAX`], by id; if more remain: `PartlyDeleted`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteNamespace {
    /// Its name.
    pub namespace: String,
}

/// Creates a queue. If it exists with the same settings: `Queue { created: false }`; with others:
/// `QueueExists` with the names of the settings that differ. Parked dead letters that wait for
/// this name move in at the end of the entry (and of the next ones, if there are many).
///
/// After the name, and before the bounds of the settings, these are refused with `InvalidField`:
///
/// * A stream before version 3: `settings.kind`, which must "be a work queue until the cluster is upgraded".
/// * A setting that a stream does not have, the first in the order of [`QueueSettings`]: `settings.lease_ms` and so on, which must
///   "not be set on a stream".
/// * `settings.max_age_ms` of anything else, which must "be set only on a stream". Its bounds come last: "be 1 s to 100 years".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateQueue {
    /// Its namespace; must exist.
    pub namespace: String,
    /// Its name.
    pub queue: String,
    /// Its settings.
    pub settings: QueueSettings,
}

/// Changes settings. They hold from now on: running leases and delays keep their times, messages expire when they would have, a message
/// over a lowered `max_deliveries` is given up at its next failure. Another dead-letter target
/// sets parked messages free: they move to it if it is there; without one they stay (in version 1 they were dropped). A limit
/// that is set or lowered must have capacity for what is there: `LimitTooLow`. The revision grows if anything changed. Answer: `Queue`.
///
/// The changed settings are judged as by [`CreateQueue`], or by [`crate::command::CreateGroup`] for a group. A stream takes any limit, and
/// cuts what is over it. To pause a stream is `GroupRequired`, after the revision and before the settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateQueue {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// What changes.
    pub changes: QueueChanges,
    /// When given, the revision that the queue must have, else `RevisionMismatch`.
    pub revision: Option<u64>,
}

/// Removes a queue. Consumers on it end, in the order of their ids; its messages are gone, and so are the bindings to it; answer:
/// `Deleted`.
///
/// From version 3 on it removes only a part, and answers `PartlyDeleted`, while the queue has more than
/// [`crate::data::limits::DELETED_PER_COMMAND_MAX`] of one of these kinds. It removes that many of the first such kind:
/// messages in flight, by their offsets, which are lost to
/// their holders and count as purged; consumers, which give back what they hold; bindings, by the age of their exchange and their own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteQueue {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// Refuse with `QueueNotEmpty` while any message is in it, in any state.
    pub if_empty: bool,
}

/// Removes ready messages, and delayed and parked ones if asked; never what is in flight. One command
/// removes at most [`crate::data::limits::PURGE_SPANS_MAX`] spans and
/// [`crate::data::limits::PURGE_MESSAGES_MAX`] messages, the ready ones first, then those that wait for a retry, for their time, and the parked ones,
/// each kind by offset, so that apply never takes long. Answer: `Purged` with the count, and what is left over for another command.
///
/// A stream cuts all that it keeps, at once and however much it is, unless the command has a `rest`. It counts them as purged, and its groups
/// as cut. Then its delayed messages go as above, if asked; the answer counts both. A group is refused: `InvalidField`, `queue` must
/// "not be a group".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PurgeQueue {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// Also remove delayed messages.
    pub include_delayed: bool,
    /// Also remove parked messages: the queue is about to be deleted. Not known to version 1.
    pub include_parked: bool,
    /// What an earlier command left over; none: all that is there now.
    pub rest: Option<PurgeRest>,
}

/// Creates an exchange. If it exists with the same settings: `Declared { created: false }`; with others: `ExchangeExists` with the
/// names of those that differ. Its alternate exchange must exist: `ExchangeNotFound`. At the cap on exchanges: `TooMany`.
/// From version 2 on, like all commands on exchanges.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateExchange {
    /// Its namespace; must exist.
    pub namespace: String,
    /// Its name.
    pub exchange: String,
    /// Its settings.
    pub settings: ExchangeSettings,
}

/// Gives an exchange another alternate exchange, or none. That one must be there: `ExchangeNotFound`; a message must not come back
/// to an exchange that it went through: `RoutingCycle`. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateExchange {
    /// The exchange's namespace.
    pub namespace: String,
    /// The exchange's name.
    pub exchange: String,
    /// See [`ExchangeSettings::alternate_exchange`].
    pub alternate_exchange: Option<String>,
}

/// Removes an exchange. `ExchangeNotFound`; `ExchangeInUse` while other exchanges lead to it, by a binding or because it is their
/// alternate one, and unless `with_bindings` also while it has bindings of its own. Answer: `Unbound` with how many went with it.
/// From version 3 on, only the oldest [`crate::data::limits::DELETED_PER_COMMAND_MAX`] are removed; if more remain: `PartlyDeleted`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteExchange {
    /// The exchange's namespace.
    pub namespace: String,
    /// The exchange's name.
    pub exchange: String,
    /// Remove its bindings, too.
    pub with_bindings: bool,
}

/// Adds a binding. There already: `Declared { created: false }`. Missing: `ExchangeNotFound`, `QueueNotFound`. A message must not come
/// back to an exchange that it went through: `RoutingCycle`. A rule that does not fit the exchange's type: `InvalidField`.
/// At the cap on bindings: `TooMany`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateBinding {
    /// The namespace of both ends.
    pub namespace: String,
    /// The binding.
    pub binding: Binding,
}

/// Removes the binding that is equal to this one. `ExchangeNotFound`; `BindingNotFound`. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteBinding {
    /// The namespace of both ends.
    pub namespace: String,
    /// The binding.
    pub binding: Binding,
}

/// Does what `creation` does, with its answer, and sets labels on what it made or found; other labels of that stay. First the labels are
/// judged as by [`UpdateLabels`], with `labels` as the field. After any rejection nothing is made and no label is set. Only from version 3 on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateLabelled {
    /// The command that creates the object.
    pub creation: Creation,
    /// The labels to set.
    pub labels: Labels,
}

/// A command that makes something which may have labels.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Creation {
    /// Makes a namespace.
    Namespace(CreateNamespace),
    /// Makes a queue.
    Queue(CreateQueue),
    /// Makes an exchange.
    Exchange(CreateExchange),
    /// Makes a binding.
    Binding(CreateBinding),
}

impl Creation {
    /// The namespace, and the object that the command creates.
    #[must_use]
    pub fn subject(&self) -> (&str, Labelled) {
        match self {
            Self::Namespace(c) => (&c.namespace, Labelled::Namespace),
            Self::Queue(c) => (&c.namespace, Labelled::Queue(c.queue.clone())),
            Self::Exchange(c) => (&c.namespace, Labelled::Exchange(c.exchange.clone())),
            Self::Binding(c) => (&c.namespace, Labelled::Binding(c.binding.clone())),
        }
    }
}

impl From<Creation> for Command {
    fn from(creation: Creation) -> Self {
        match creation {
            Creation::Namespace(c) => Self::CreateNamespace(c),
            Creation::Queue(c) => Self::CreateQueue(c),
            Creation::Exchange(c) => Self::CreateExchange(c),
            Creation::Binding(c) => Self::CreateBinding(c),
        }
    }
}

/// Removes the labels with the keys of `remove`, then sets those of `set`; others stay. Nothing else changes: no revision, and it is no use of a
/// queue. Labels end with what has them. Answer: `Done`. Only from version 3 on. Rejections, in this order:
///
/// * `NamespaceNotFound`, `QueueNotFound`, `ExchangeNotFound`, `BindingNotFound`.
/// * `InvalidField` for `set`, where the labels would then be more than [`crate::data::limits::LABELS_MAX`], have more than
///   [`crate::data::limits::LABELS_BYTES_MAX`] of keys and texts, or have a key that is empty, longer than [`crate::data::limits::LABEL_KEY_BYTES_MAX`] or holds
///   a control character.
/// * `TooMany`, where all labels of the cluster would have more than [`crate::data::limits::ALL_LABELS_BYTES_MAX`], each with
///   [`crate::data::limits::LABEL_OVERHEAD_BYTES`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateLabels {
    /// The namespace.
    pub namespace: String,
    /// The object whose labels change.
    pub subject: Labelled,
    /// The labels to set.
    pub set: Labels,
    /// Keys that are removed, if they are there.
    pub remove: Vec<String>,
}
