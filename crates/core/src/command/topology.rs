//! Commands that create, change and delete namespaces, queues, exchanges, bindings and labels.

use alloc::string::String;
use alloc::vec::Vec;

use crate::command::Command;
use crate::data::exchange::{Binding, BindingRule, Destination, ExchangeSettings};
use crate::data::labels::{Labelled, Labels};
use crate::data::outcome::PurgeRest;
use crate::data::settings::{QueueChanges, QueueSettings};

/// Creates a namespace. Returns `Done` even if it already exists. A bad name is rejected with `InvalidName`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateNamespace {
    /// The namespace's name.
    pub namespace: String,
}

/// Removes a namespace with its policies and producers. Fails with `NamespaceNotFound`, with `NamespaceNotEmpty` while it has queues, exchanges or schedules,
/// or with `InvalidField` for the default namespace. From version 3 on, one command removes up to
/// [`crate::data::limits::DELETED_PER_COMMAND_MAX`] producers, in id order, and answers `PartlyDeleted` if more remain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteNamespace {
    /// The namespace's name.
    pub namespace: String,
}

/// Creates a queue. If it exists with the same settings, the answer is `Queue { created: false }`. If its settings differ, the command
/// fails with `QueueExists`, which names them. Parked dead letters whose target is this queue move into it at the end of the entry
/// (and of later entries, if there are many).
///
/// After the name is checked, and before the settings' bounds, the following are rejected with `InvalidField`:
///
/// * A stream before version 3: `settings.kind` must "be a work queue until the cluster is upgraded".
/// * A setting that streams do not support, such as `settings.lease_ms`: it must "not be set on a stream". The first such setting in the
///   order of [`QueueSettings`] is reported.
/// * `settings.max_age_ms` on anything but a stream: it must "be set only on a stream". Its bounds are checked last: "be 1 s to 100 years".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateQueue {
    /// The queue's namespace, which must exist.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// The queue's settings.
    pub settings: QueueSettings,
}

/// Changes a queue's settings from now on. Existing leases, delays and expiry times are unaffected. A message that is over a lowered
/// `max_deliveries` is dead-lettered or parked at its next failure. If the dead-letter target changes, parked messages move to the new target
/// if it exists. If the target is removed, they stay (version 1 dropped them). A new or lowered limit must fit the queue's current content,
/// else `LimitTooLow`. Under a policy, the same then holds for the limits in effect, which count as new if the queue begins to evict.
/// The revision is incremented if anything changed. Answer: `Queue`.
///
/// The new settings are validated as in [`CreateQueue`], or in [`crate::command::CreateGroup`] for a group. A stream accepts any limit, and
/// removes the excess messages. Pausing a stream fails with `GroupRequired`, which is checked after the revision and before the settings.
///
/// The last check concerns a queue that comes to have both `rabbitmq_rules` and `max_bytes`. If more than
/// [`crate::limits::WEIGHED_PER_COMMAND_MAX`] of its messages are leased or delayed, the command fails with `InvalidField`.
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

/// Removes a queue, with its messages and the bindings to it. Its consumers are ended, in the order of their ids.
/// Answer: `Deleted`.
///
/// From version 3 on, a large queue is deleted in parts. While it has more than [`crate::data::limits::DELETED_PER_COMMAND_MAX`] items of one
/// of the following kinds, the command removes that many of the first such kind, and answers `PartlyDeleted`:
///
/// 1. Messages in flight, by offset. Their holders lose them, and they count as purged.
/// 2. Consumers, which release their messages.
/// 3. Bindings, ordered by their exchange's age and then by their own.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteQueue {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// Whether to fail with `QueueNotEmpty` if the queue has any message, in any state.
    pub if_empty: bool,
    /// Whether to fail with `QueueInUse` if the queue itself has a consumer. Checked before `if_empty`. Requires state version 4.
    pub if_unused: bool,
    /// Whether a queue whose messages are all leased counts as empty, as in RabbitMQ. Requires state version 4.
    pub ignores_leased: bool,
}

/// Removes ready messages, and optionally delayed, parked and leased ones. To keep `apply` fast, one command removes at
/// most [`crate::data::limits::PURGE_SPANS_MAX`] spans and [`crate::data::limits::PURGE_MESSAGES_MAX`] messages. The order is: ready, waiting
/// for a retry, published with a delay, parked; each kind by offset.
/// Answer: `Purged`, with the count and the remainder to pass to the next command as `rest`.
///
/// On a stream, a command without `rest` removes all retained messages at once, however many there are. The stream counts them as purged, and
/// its groups count them as cut. Delayed messages are then removed as above, if requested, and the answer counts both kinds.
/// A group is rejected with `InvalidField`: `queue` must "not be a group".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PurgeQueue {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// Also remove delayed messages.
    pub include_delayed: bool,
    /// Also remove parked messages. Requires state version 2.
    pub include_parked: bool,
    /// Also remove messages in flight, once no others are left. The command ends as many of their leases as [`super::EndLeases`] would, and
    /// removes all those messages before anybody can get them again. Ignored before state version 4.
    pub include_leased: bool,
    /// The remainder that an earlier `PurgeQueue` returned. `None` starts a new purge of the queue's current messages.
    pub rest: Option<PurgeRest>,
}

/// Creates an exchange. If it exists with the same settings, the answer is `Declared { created: false }`. Fails with `ExchangeExists`,
/// naming the settings, if they differ; with `ExchangeNotFound` if the alternate exchange is missing; and with `TooMany` at the limit on
/// exchanges. Requires state version 2, like all commands on exchanges.
///
/// Under `rabbitmq_rules` the alternate exchange may be missing, and only its name is checked (`InvalidName` for `alternate_exchange`).
/// Otherwise `alternate_exchange` must "not be an exchange with auto_delete" (`InvalidField`). The same holds for [`UpdateExchange`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateExchange {
    /// The exchange's namespace, which must exist.
    pub namespace: String,
    /// The exchange's name.
    pub exchange: String,
    /// The exchange's settings.
    pub settings: ExchangeSettings,
}

/// Sets or clears an exchange's alternate exchange. Fails with `ExchangeNotFound` if the alternate is missing, and with `RoutingCycle` if
/// a message could return to an exchange that it has passed. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UpdateExchange {
    /// The exchange's namespace.
    pub namespace: String,
    /// The exchange's name.
    pub exchange: String,
    /// See [`ExchangeSettings::alternate_exchange`].
    pub alternate_exchange: Option<String>,
}

/// Removes an exchange. Answer: `Unbound`, with the number of removed bindings. Fails with `ExchangeNotFound`, or with `ExchangeInUse` if
/// another exchange routes to it (by a binding or as its alternate), or if it has bindings and `with_bindings` is false. From version 3 on,
/// one command removes only the oldest [`crate::data::limits::DELETED_PER_COMMAND_MAX`] bindings, and answers `PartlyDeleted` if more remain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteExchange {
    /// The exchange's namespace.
    pub namespace: String,
    /// The exchange's name.
    pub exchange: String,
    /// Remove its bindings, too.
    pub with_bindings: bool,
    /// Remove the bindings that lead to it, too, and count them in the answer. `ExchangeInUse` then considers only the exchanges that have it
    /// as their alternate. Once its own bindings fit one command, these are removed in parts as by [`DeleteQueue`]. Requires state version 4.
    pub with_sources: bool,
}

/// Adds a binding. If it already exists, the answer is `Declared { created: false }`. Fails with `ExchangeNotFound` or `QueueNotFound` if
/// either end is missing, `RoutingCycle` if a message could return to an exchange that it has passed, `InvalidField` if the rule does not
/// fit the exchange's type, and `TooMany` at the limit on bindings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateBinding {
    /// The namespace of the binding's exchange and destination.
    pub namespace: String,
    /// The binding.
    pub binding: Binding,
}

/// Removes the binding that equals `binding`. Fails with `ExchangeNotFound` or `BindingNotFound`. Answer: `Done`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteBinding {
    /// The namespace of the binding's exchange and destination.
    pub namespace: String,
    /// The binding.
    pub binding: Binding,
}

/// Replaces the bindings from `exchange` to `to` whose keys begin with `key_prefix`, all or nothing. Answer: `Done`. Requires state version 5.
///
/// It fails, in this order, with:
///
/// * `ExchangeNotFound` or `QueueNotFound` if an end is missing;
/// * `InvalidField` if more than [`crate::limits::DELETED_PER_COMMAND_MAX`] bindings join the two ends;
/// * `BindingNotFound` unless the replaced bindings have exactly the `expected_keys`: somebody has changed them since they were read;
/// * `InvalidField` if the rule's key lacks the prefix, and what [`CreateLabelled`] fails with. The limits count only what is added to the
///   replaced bindings, and to the labels of the one that has the most.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplaceBindings {
    /// The namespace of both ends.
    pub namespace: String,
    /// The name of the exchange.
    pub exchange: String,
    /// Where the bindings lead.
    pub to: Destination,
    /// Chooses the bindings to replace.
    pub key_prefix: String,
    /// Their keys, ascending and each once. Empty if there must be no such binding.
    pub expected_keys: Vec<String>,
    /// The rule of the new binding. Without one, the bindings are only removed.
    pub rule: Option<BindingRule>,
    /// The labels of the new binding.
    pub labels: Labels,
}

impl ReplaceBindings {
    /// The most similar command on a single binding. It needs the same permissions.
    #[must_use]
    pub fn single(&self) -> Command {
        let namespace = self.namespace.clone();
        let binding = Binding {
            exchange: self.exchange.clone(),
            to: self.to.clone(),
            rule: self.rule.clone().unwrap_or_default(),
        };
        match self.rule {
            Some(_) => Command::CreateBinding(CreateBinding { namespace, binding }),
            None => Command::DeleteBinding(DeleteBinding { namespace, binding }),
        }
    }
}

/// Runs `creation`, returns its answer, and sets `labels` on the new or existing resource, whose other labels are kept. The labels are
/// validated first, as in [`UpdateLabels`] but with `labels` as the field name. A rejection changes nothing. Requires state version 3.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CreateLabelled {
    /// The command that creates the object.
    pub creation: Creation,
    /// The labels to set.
    pub labels: Labels,
}

/// Creates something with its labels, unless it exists. Answer: `Queue` for a queue, else `Declared`. Requires state version 4.
///
/// * If it exists, `created` is false, and nothing is checked, compared or changed. The caller compares by its own rules. For a work queue
///   or stream, even an exclusive one, this counts as a use. A consumer group is never found.
/// * Otherwise the command works like [`CreateLabelled`], but a binding is lenient on any exchange: see [`ExchangeSettings::rabbitmq_rules`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Declare {
    /// The command that creates the object.
    pub creation: Creation,
    /// The labels of a new object.
    pub labels: Labels,
}

/// A command that makes something which may have labels.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(
    clippy::large_enum_variant,
    reason = "it is a part of a command, which has room for a queue's settings anyway"
)]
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

/// Removes the labels listed in `remove`, then sets those in `set`; other labels are kept. A queue's revision and idle expiry are unaffected.
/// Labels are deleted with their resource. Answer: `Done`. Requires state version 3. The rejections, in order:
///
/// * `NamespaceNotFound`, `QueueNotFound`, `ExchangeNotFound`, `BindingNotFound`.
/// * `InvalidField` for `set`, if the resource would have more than [`crate::data::limits::LABELS_MAX`] labels, more than
///   [`crate::data::limits::LABELS_BYTES_MAX`] of keys and values, or a key that is empty, is longer than
///   [`crate::data::limits::LABEL_KEY_BYTES_MAX`] or contains a control character.
/// * `TooMany`, if the cluster's labels would total more than [`crate::data::limits::ALL_LABELS_BYTES_MAX`], counting an extra
///   [`crate::data::limits::LABEL_OVERHEAD_BYTES`] per label.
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
