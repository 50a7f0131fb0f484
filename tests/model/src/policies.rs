//! Policies: after each command, every queue looks for its policy anew.

use std::cmp::Reverse;

use ticketrail_core::command::{ChangePolicies, DELAY_QUEUE_PREFIX};
use ticketrail_core::outcome::{Outcome, Rejection};
use ticketrail_core::settings::Setting;
use ticketrail_core::{
    DeadLetter, Deduplication, Labelled, Overflow, Pattern, Policy, PolicyScope, QueueChanges,
    QueueId, QueueKind, QueueSettings, is_reserved, split_group,
};

use super::queues::check_length;
use super::settings::{check_bounds, check_queue_settings, check_target};
use super::state::{Model, Queue};
use super::{Answer, normal::invalid};

const OF_STREAMS: &str = "max_age_ms max_messages max_bytes deduplication_window_ms";
const OF_GROUPS: &str = "lease_ms max_deliveries retry_backoff dead_letter on_reject rate idle_expiry_ms on_key_failure";
/// Work queues have these besides those of groups.
const OF_QUEUES: &str =
    "message_ttl_ms max_messages max_bytes overflow deduplication_window_ms keep_results_ms";

impl Model {
    pub(super) fn change_policies(&mut self, c: &ChangePolicies) -> Answer {
        if self.version < 5 {
            return Err(invalid("policies"));
        }
        self.need_namespace(&c.namespace)?;
        c.set.iter().try_for_each(check_policy)?;
        let mut all = self.policies.get(&c.namespace).cloned().unwrap_or_default();
        all.retain(|(there, _)| !c.remove.contains(&there.name));
        for policy in &c.set {
            let pattern = Pattern::new(&policy.pattern).map_err(|_| invalid("policy.pattern"))?;
            all.retain(|(there, _)| there.name != policy.name);
            all.push((policy.clone(), pattern));
        }
        all.sort_by_key(|(policy, _)| (Reverse(policy.priority), policy.name.clone()));
        self.policies.insert(c.namespace.clone(), all);
        Ok(Outcome::Done)
    }

    pub(super) fn follow_policies(&mut self) {
        let all = self.queues.values();
        let all = all.filter(|queue| self.policies.contains_key(&queue.namespace));
        let mut all: Vec<_> = all.map(|queue| (queue.name.clone(), queue.id)).collect();
        all.sort();
        for (_, id) in all {
            self.set_own(id, self.queues[&id].own().clone());
        }
    }

    pub(super) fn set_own(&mut self, id: QueueId, own: QueueSettings) {
        let (name, settings) = self.in_effect(&self.queues[&id], &own);
        self.queue_mut(id).policy = name.map(|name| (name, own));
        self.put_into_effect(id, settings);
    }

    /// An update must not make a policy evict.
    pub(super) fn check_limits_in_effect(
        &self,
        queue: &Queue,
        own: &QueueSettings,
    ) -> Result<(), Rejection> {
        let (Some(_), after) = self.in_effect(queue, own) else {
            return Ok(());
        };
        let evicts = |settings: &QueueSettings| settings.overflow != Overflow::RejectPublish;
        match evicts(&after) && !evicts(&queue.settings) {
            true => queue.check_limits(&QueueSettings::default(), &after),
            false => queue.check_limits(&queue.settings, &after),
        }
    }

    /// The name of a queue's policy, and its settings under it.
    fn in_effect(&self, queue: &Queue, own: &QueueSettings) -> (Option<String>, QueueSettings) {
        let labelled = (queue.namespace.clone(), Labelled::Queue(queue.name.clone()));
        let labels = self.labels.get(&labelled);
        let arguments = labels.and_then(|all| all.get("tr.amqp.arguments"));
        let arguments = arguments.map_or("", String::as_str);
        let mut policies = self.policies.get(&queue.namespace).into_iter().flatten();
        let found = policies.find(|(policy, pattern)| queue.follows(policy, pattern, arguments));
        match found {
            Some((policy, _)) => (
                Some(policy.name.clone()),
                queue.under(policy, own, arguments),
            ),
            None => (None, own.clone()),
        }
    }
}

impl Queue {
    /// The settings that were declared or updated.
    pub(super) fn own(&self) -> &QueueSettings {
        self.policy.as_ref().map_or(&self.settings, |(_, own)| own)
    }

    fn is_work(&self) -> bool {
        self.stream.is_none() && self.group.is_none()
    }

    fn is_quorum(&self, arguments: &str) -> bool {
        self.is_work() && arguments.contains(r#""x-queue-type":"quorum""#)
    }

    fn follows(&self, policy: &Policy, pattern: &Pattern, arguments: &str) -> bool {
        let name = split_group(&self.name).0;
        let is_in_scope = match policy.applies_to {
            PolicyScope::Queues => self.is_work(),
            PolicyScope::ClassicQueues => self.is_work() && !self.is_quorum(arguments),
            PolicyScope::QuorumQueues => self.is_quorum(arguments),
            PolicyScope::Streams => self.stream.is_some(),
            PolicyScope::Groups => self.group.is_some() && !self.has_positions(),
        };
        let is_the_brokers = is_reserved(name)
            || name.starts_with("amq.rabbitmq.reply-to.")
            || name.starts_with(DELAY_QUEUE_PREFIX)
            || name.ends_with("/$state");
        is_in_scope && !is_the_brokers && pattern.matches(name)
    }

    /// The settings in effect under a policy.
    fn under(&self, policy: &Policy, own: &QueueSettings, arguments: &str) -> QueueSettings {
        let (given, mut settings) = (policy.values(), own.clone());
        let target = given.dead_letter.as_ref().and_then(DeadLetter::to_queue);
        if target == Some(split_group(&self.name).0) {
            return settings;
        }
        for setting in policy.given() {
            let mut change = QueueChanges::default();
            change.insert(setting, &given);
            let changed = settings.changed(&change);
            let has_idle_window = changed.deduplication == Deduplication::UntilDone
                && changed.deduplication_window_ms.is_some();
            let ends_list = setting == Setting::IdleExpiry && self.entrance.is_some();
            let is_valid = check_bounds(&changed).is_ok() && !has_idle_window && !ends_list;
            if is_valid && self.gives_way(setting, own, &given, arguments) {
                settings = changed;
                if setting == Setting::MaxBytes {
                    settings.max_partition_bytes = None;
                }
            }
        }
        if !own.rabbitmq_rules {
            return settings;
        }
        if let (Some(ours), Some(theirs)) = (&mut settings.dead_letter, &given.dead_letter)
            && !ours.exchange.is_empty()
            && !theirs.exchange.is_empty()
            && ours.routing_key.is_none()
        {
            ours.routing_key.clone_from(&theirs.routing_key);
        }
        let has_chosen_to_drop = own.overflow == Overflow::DropHead && own.dead_letter.is_some();
        if settings.overflow == Overflow::DropHead
            && settings.dead_letter.is_some()
            && !has_chosen_to_drop
        {
            settings.overflow = Overflow::DeadLetterHead;
        }
        settings
    }

    /// Whether the policy's value wins.
    fn gives_way(
        &self,
        setting: Setting,
        own: &QueueSettings,
        given: &QueueSettings,
        arguments: &str,
    ) -> bool {
        // No limit is above all limits.
        let rank = |limit: Option<u64>| (limit.is_none(), limit);
        let deliveries = |max: Option<u32>| rank(max.filter(|max| *max != 0).map(u64::from));
        match setting {
            Setting::MaxAge | Setting::MaxMessages | Setting::MaxBytes if self.stream.is_some() => {
                let limits = [
                    own.max_age_ms,
                    own.max_messages,
                    own.max_bytes,
                    own.max_partition_bytes,
                ];
                !own.compact || limits.iter().any(Option::is_some)
            }
            Setting::MessageTtl
            | Setting::IdleExpiry
            | Setting::MaxMessages
            | Setting::MaxBytes => rank(given.number(setting)) <= rank(own.number(setting)),
            Setting::MaxDeliveries => {
                let is_implied = self.is_quorum(arguments)
                    && own.max_deliveries == Some(21)
                    && !arguments.contains(r#""x-delivery-limit":"#);
                is_implied || deliveries(given.max_deliveries) <= deliveries(own.max_deliveries)
            }
            Setting::Overflow => {
                let evicts = own.overflow != Overflow::RejectPublish;
                let has_limit = own.max_messages.is_some() || own.max_bytes.is_some();
                let is_open = match own.rabbitmq_rules {
                    true => evicts == has_limit && !arguments.contains(r#""x-overflow":"#),
                    false => !evicts && !has_limit,
                };
                is_open || self.is_quorum(arguments) && given.overflow == Overflow::RejectPublish
            }
            _ => !own.is_set(setting),
        }
    }
}

fn check_policy(policy: &Policy) -> Result<(), Rejection> {
    let (field, must) = ("policy.name", "");
    check_length(field, &policy.name)?;
    if policy.name.contains(char::is_control) {
        return Err(Rejection::InvalidName { field, must });
    }
    if policy.wrong_labels().is_some() {
        return Err(invalid("policy.labels"));
    }
    let (names, kind, rabbitmq_rules) = match policy.applies_to {
        PolicyScope::Streams => (OF_STREAMS.to_owned(), QueueKind::Stream, false),
        PolicyScope::Groups => (OF_GROUPS.to_owned(), QueueKind::Work, false),
        _ => (format!("{OF_GROUPS} {OF_QUEUES}"), QueueKind::Work, true),
    };
    let is_allowed = |one: Setting| names.split(' ').any(|name| name == one.descriptor().name);
    let values = QueueSettings {
        kind,
        rabbitmq_rules,
        overflow: Overflow::RejectPublish,
        ..policy.values()
    };
    let target = values.dead_letter.as_ref();
    let is_valid = policy.given().all(is_allowed)
        && check_queue_settings(&values, 5).is_ok()
        && target.is_none_or(|target| check_target(target, "", "").is_ok());
    match is_valid {
        true => Ok(()),
        false => Err(invalid("policy.settings")),
    }
}
