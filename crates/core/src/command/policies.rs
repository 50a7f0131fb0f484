//! The command that changes the policies of a namespace. It requires state version 5.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::policy::Policy;

/// Removes the policies named in `remove`, if they exist, and then adds those of `set`, each in place of any of the same name. No queue ever
/// sees a part of the change. Answer: `Done`. The rejections, in order:
///
/// 1. `InvalidField` for `policies` before version 5; `NamespaceNotFound`.
/// 2. For each policy: `InvalidName` for `policy.name`; `InvalidField` for `policy.labels`, as in
///    [`Policy::wrong_labels`]; `InvalidField` for `policy.settings`. Each value must be among [`Policy::SETTINGS`], and be
///    valid for a queue of the policy's role. The wide bounds of `rabbitmq_rules` hold for work queues, a dead-letter target on the default
///    exchange needs a routing key, and `DeadLetterHead` needs no target.
/// 3. Those of [`crate::Policies::changed`].
///
/// # Which policy a queue follows
///
/// A queue, stream or group follows the first of the [`crate::Policies`] whose scope has it and whose pattern matches its name, or for a group
/// its stream's name. A work queue is a quorum queue if its label `tr.amqp.arguments` contains `"x-queue-type":"quorum"`. A group with
/// positions follows none, and neither does anything with a name that [is reserved](crate::is_reserved) or begins with `amq.rabbitmq.reply-to.`
/// or [`super::DELAY_QUEUE_PREFIX`], or ends with [`crate::VALUES_SUFFIX`].
///
/// # The settings in effect
///
/// A queue keeps its *own* settings. Declarations are compared with those, `UpdateQueue` changes and checks those, and only they count for the
/// revision. A policy gives nothing to its own dead-letter queue, or to the groups of that stream. Otherwise each value of the
/// policy replaces the own one, in the order of the settings, except in these cases:
///
/// * `max_deliveries`, `message_ttl_ms`, `idle_expiry_ms`, and `max_messages` and `max_bytes` of a work queue: the own limit is lower. 0
///   deliveries are no limit. Neither are the 21 of a quorum queue whose label lacks `"x-delivery-limit":`.
/// * `overflow`: the queue has *chosen* its own, unless it is a quorum queue and the policy has `RejectPublish`. Without `rabbitmq_rules` it has
///   chosen if it has a limit or evicts. With them it has if its label contains `"x-overflow":`, or if it has a limit or evicts, but not both.
/// * Any other setting but the retention of a stream: the own value is not the default. But under `rabbitmq_rules`, an own dead-letter target that
///   is a named exchange without a key gets the key of the policy's target, if that is a named exchange.
/// * The value would make the settings invalid, or is the `idle_expiry_ms` of a list.
///
/// Under `rabbitmq_rules`, `DropHead` then becomes `DeadLetterHead` if there is a target, unless the own settings have both. A queue with more than
/// [`crate::limits::WEIGHED_PER_COMMAND_MAX`] leased and delayed messages keeps its own `max_bytes` where `UpdateQueue` would refuse the policy's.
///
/// # When
///
/// A queue gets these settings in the command that creates it, updates it or changes its labels. They take effect as those of an `UpdateQueue`,
/// but a limit may be below what the queue holds. This command gives them to the namespace's queues and groups by name, until their effort
/// reaches [`crate::limits::POLICY_STEP_EFFORT_MAX`]. If more are left, the next entry is due at once. Each entry makes one more such step, for the
/// first such namespace by name, after its commands and before its timers. A command that changes nothing does not restart steps that are under way.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChangePolicies {
    /// The namespace.
    pub namespace: String,
    /// The policies to add or replace.
    pub set: Vec<Policy>,
    /// The names of the policies to remove.
    pub remove: Vec<String>,
}
