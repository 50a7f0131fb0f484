//! Chooses the policy of a queue, and merges it with the queue's own settings. [`crate::command::ChangePolicies`] has the rules.
//!
//! They are those of RabbitMQ's `rabbit_policy`, `rabbit_amqqueue_process` and `rabbit_quorum_queue`. In one case we keep messages that
//! RabbitMQ drops: a policy's `drop-head` does not override the `reject-publish` of a quorum queue.

use alloc::vec::Vec;

use crate::apply::settings::check_value;
use crate::command::DELAY_QUEUE_PREFIX;
use crate::data::group_name::split_group;
use crate::data::labels::Labels;
use crate::data::policy::{Policies, Policy, PolicyScope, PolicyValueStatus};
use crate::data::reserved::{VALUES_SUFFIX, is_reserved};
use crate::data::row::LabelsOf;
use crate::data::settings::{DeadLetter, Overflow, QueueChanges, QueueSettings, Setting};
use crate::queue::Queue;
use crate::state::State;

/// The arguments with which AMQP has declared a queue, as JSON without spaces. Settings do not tell an argument from its default, and the
/// queues of release 0.4.0 have this label, too.
const ARGUMENTS_LABEL: &str = "tr.amqp.arguments";
/// The deliveries of a quorum queue that is declared without a limit.
const QUORUM_DELIVERIES_DEFAULT: u32 = 21;
/// The queues behind AMQP's direct reply-to. RabbitMQ has no queue there.
const DIRECT_REPLY_PREFIX: &str = "amq.rabbitmq.reply-to.";

/// A queue, a stream or a group, as far as policies depend on it.
pub(super) struct Subject<'a> {
    queue: &'a Queue,
    own: &'a QueueSettings,
    labels: Labels,
}

fn is_the_brokers(name: &str) -> bool {
    is_reserved(name)
        || name.starts_with(DIRECT_REPLY_PREFIX)
        || name.starts_with(DELAY_QUEUE_PREFIX)
        || name.ends_with(VALUES_SUFFIX)
}

impl State {
    /// The policy for a stream of this name, which need not exist. Its retention wins, unless the stream is only compacted.
    #[must_use]
    pub fn policy_for_stream(&self, namespace: &str, name: &str) -> Option<&Policy> {
        let policies = self.policies(namespace).filter(|_| !is_the_brokers(name))?;
        policies.first_match(name, PolicyScope::Streams)
    }

    /// `own` stands in for the queue's own settings.
    pub(super) fn subject_of_policies<'a>(
        &self,
        queue: &'a Queue,
        own: &'a QueueSettings,
    ) -> Subject<'a> {
        let labels = self.labels(&LabelsOf::Queue(queue.id));
        Subject { queue, own, labels }
    }
}

impl Subject<'_> {
    /// The policy that it follows.
    pub(super) fn policy_among<'p>(&self, policies: &'p Policies) -> Option<&'p Policy> {
        let name = self.name();
        if is_the_brokers(name) || self.queue.has_positions() {
            return None;
        }
        policies.first_match(name, self.scope())
    }

    /// Its settings under a policy, and what becomes of each of the policy's values.
    pub(super) fn settings_under(
        &self,
        policy: &Policy,
    ) -> (QueueSettings, Vec<(Setting, PolicyValueStatus)>) {
        let (own, mut values) = (self.own, policy.values());
        let target = values.dead_letter.as_ref();
        let is_target = target.and_then(DeadLetter::to_queue) == Some(self.name());
        let with_key = target.and_then(|target| self.own_target_with_key_of(target));
        let gets_key = with_key.is_some();
        if gets_key {
            values.dead_letter = with_key;
        }
        let (mut settings, mut statuses) = (own.clone(), Vec::new());
        for setting in policy.given() {
            let mut change = QueueChanges::default();
            change.insert(setting, &values);
            let changed = settings.changed(&change);
            // A list ends when it is empty, and Redis's clients expect no other end than their own `EXPIRE`.
            let ends_list = setting == Setting::IdleExpiry && self.queue.entrance().is_some();
            let is_merged = gets_key && setting == Setting::DeadLetter;
            let status = if is_target {
                PolicyValueStatus::Exempt
            } else if !is_merged && self.keeps_own(setting, &values) {
                PolicyValueStatus::Overridden
            } else if ends_list || check_value(&changed, setting).is_err() {
                PolicyValueStatus::Unsuitable
            } else {
                settings = changed;
                if setting == Setting::MaxBytes {
                    settings.max_partition_bytes = None;
                }
                PolicyValueStatus::Applied
            };
            statuses.push((setting, status));
        }
        let drops_letters =
            |it: &QueueSettings| it.overflow == Overflow::DropHead && it.dead_letter.is_some();
        if own.rabbitmq_rules && drops_letters(&settings) && !drops_letters(own) {
            settings.overflow = Overflow::DeadLetterHead;
        }
        (settings, statuses)
    }

    /// Whether the queue's own value wins against the one in `values`.
    fn keeps_own(&self, setting: Setting, values: &QueueSettings) -> bool {
        let own = self.own;
        let is_lower = |own: Option<u64>, other: Option<u64>| {
            own.is_some_and(|own| other.is_none_or(|other| own < other))
        };
        match setting {
            Setting::MaxAge | Setting::MaxMessages | Setting::MaxBytes
                if self.queue.is_stream() =>
            {
                // The last value of a key is all that its users have of it.
                own.compact
                    && (own.max_age_ms.or(own.max_messages))
                        .or(own.max_bytes.or(own.max_partition_bytes))
                        .is_none()
            }
            Setting::MessageTtl
            | Setting::IdleExpiry
            | Setting::MaxMessages
            | Setting::MaxBytes => is_lower(own.number(setting), values.number(setting)),
            Setting::MaxDeliveries => {
                let limit = |max: Option<u32>| max.filter(|max| *max > 0).map(u64::from);
                let is_implied = own.max_deliveries == Some(QUORUM_DELIVERIES_DEFAULT)
                    && self.is_quorum()
                    && !self.has_argument("\"x-delivery-limit\":");
                !is_implied && is_lower(limit(own.max_deliveries), limit(values.max_deliveries))
            }
            Setting::Overflow => {
                let (evicts, has_limit) = (own.is_set(setting), own.has_limit());
                let has_chosen = match own.rabbitmq_rules {
                    // Without the argument, an AMQP queue evicts exactly if it has a limit.
                    true => evicts != has_limit || self.has_argument("\"x-overflow\":"),
                    false => evicts || has_limit,
                };
                let gives_way = self.is_quorum() && values.overflow == Overflow::RejectPublish;
                has_chosen && !gives_way
            }
            _ => own.is_set(setting),
        }
    }

    /// RabbitMQ takes the exchange and the routing key of a dead-letter target each for itself.
    fn own_target_with_key_of(&self, other: &DeadLetter) -> Option<DeadLetter> {
        let own = self.own.dead_letter.as_ref()?;
        let are_exchanges = !own.exchange.is_empty() && !other.exchange.is_empty();
        let lacks_key = own.routing_key.is_none() && other.routing_key.is_some();
        (self.own.rabbitmq_rules && are_exchanges && lacks_key).then(|| DeadLetter {
            exchange: own.exchange.clone(),
            routing_key: other.routing_key.clone(),
        })
    }

    /// The name that patterns see.
    fn name(&self) -> &str {
        split_group(&self.queue.name).0
    }

    fn scope(&self) -> PolicyScope {
        if self.queue.is_group() {
            PolicyScope::Groups
        } else if self.queue.is_stream() {
            PolicyScope::Streams
        } else if self.has_argument("\"x-queue-type\":\"quorum\"") {
            PolicyScope::QuorumQueues
        } else {
            PolicyScope::ClassicQueues
        }
    }

    fn is_quorum(&self) -> bool {
        self.scope() == PolicyScope::QuorumQueues
    }

    fn has_argument(&self, json: &str) -> bool {
        let mut labels = self.labels.iter();
        labels.any(|(key, text)| key == ARGUMENTS_LABEL && text.contains(json))
    }
}
