//! `ChangePolicies`, and how queues come to follow their policies. The tests are in `stories/policies.rs`.

mod precedence;
mod preview;

use alloc::string::String;
use alloc::sync::Arc;

pub use self::preview::PolicyPreview;
use super::settings::check_value;
use super::{Answer, check, check_client_name, check_target};
use crate::command::ChangePolicies;
use crate::data::id::QueueId;
use crate::data::limits::{POLICY_STEP_EFFORT_MAX, WEIGHED_PER_COMMAND_MAX};
use crate::data::outcome::{Outcome, Rejection};
use crate::data::policy::Policy;
use crate::data::row::AppliedPolicy;
use crate::data::settings::{QueueSettings, Role, Setting};
use crate::data::version::POLICIES;
use crate::queue::Queue;
use crate::state::State;

impl State {
    pub(super) fn change_policies(&mut self, command: &ChangePolicies) -> Answer {
        let namespace = command.namespace.as_str();
        let must = "wait until the cluster is upgraded";
        check(self.has(POLICIES), "policies", must)?;
        self.find_namespace(namespace)?;
        command.set.iter().try_for_each(check_policy)?;
        let before = self.policies(namespace).cloned().unwrap_or_default();
        let after = before.changed(&command.set, &command.remove)?;
        // Programs that set a policy at each start must not keep the steps from reaching the last queues.
        let pending_after = self.policies.pending_after(namespace);
        let pending_after = pending_after.filter(|_| before.iter().eq(after.iter()));
        let pending_after = String::from(pending_after.unwrap_or_default());
        self.policies.set(namespace, after, Some(pending_after));
        self.spread_policies(namespace);
        Ok(Outcome::Done)
    }

    /// Makes the entry's step for a change of policies that has not reached all queues.
    pub(super) fn resume_policies(&mut self) {
        if let Some(namespace) = self.policies.pending.first().cloned() {
            self.spread_policies(&namespace);
            self.hand_out();
        }
    }

    /// Lets the next queues of a namespace follow its policies.
    fn spread_policies(&mut self, namespace: &str) {
        let policies = self.policies(namespace).cloned().unwrap_or_default();
        let mut after = String::from(self.policies.pending_after(namespace).unwrap_or_default());
        let mut effort = 0;
        while let Some(queue) = self.queue_after(namespace, &after) {
            if effort >= POLICY_STEP_EFFORT_MAX {
                return self.policies.set(namespace, policies, Some(after));
            }
            let (id, was_weighed) = (queue.id, queue.unready_bytes.is_some());
            after = String::from(&*queue.name);
            self.follow_policy(id);
            let weighed = self.queues.get(&id);
            let weighed = weighed.filter(|queue| !was_weighed && queue.unready_bytes.is_some());
            effort += policies.effort_for(&after) + weighed.map_or(0, |it| it.unready_count());
        }
        self.policies.set(namespace, policies, None);
    }

    fn queue_after(&self, namespace: &str, name: &str) -> Option<&Queue> {
        let id = self.namespaces.get(namespace)?.next_after(name)?;
        self.queues.get(&id).map(|queue| &**queue)
    }

    /// Gives a queue the settings that its policy asks for. Call it after anything on which they depend has changed.
    pub(super) fn follow_policy(&mut self, id: QueueId) {
        if let Some(queue) = self.queues.get(&id)
            && self.policies(&queue.namespace).is_some()
        {
            let own = queue.own_settings().clone();
            self.set_own_settings(id, own);
        }
    }

    /// Replaces a queue's own settings, and puts them into effect together with the values of its policy.
    pub(super) fn set_own_settings(&mut self, id: QueueId, own: QueueSettings) {
        let Some(queue) = self.queues.get(&id) else {
            return;
        };
        let (found, settings) = self.settings_with(queue, &own);
        let policy = found.map(|found| AppliedPolicy {
            name: found.name.clone(),
            own_settings: own.clone(),
        });
        let has_other_settings = settings != *queue.settings;
        if !has_other_settings && policy.as_ref() == queue.policy.as_deref() {
            return;
        }
        if let Some((queue, _)) = self.change(id) {
            queue.policy = policy.map(Arc::new);
        }
        if has_other_settings {
            self.put_into_effect(id, settings);
        }
        self.share_settings(id);
    }

    /// The policy that a queue would follow with these settings of its own, and the settings that would be in effect.
    pub(crate) fn settings_with(
        &self,
        queue: &Queue,
        own: &QueueSettings,
    ) -> (Option<&Policy>, QueueSettings) {
        let policies = self.policies(&queue.namespace);
        let subject = self.subject_of_policies(queue, own);
        let found = policies.and_then(|policies| subject.policy_among(policies));
        let mut settings = found.map_or_else(|| own.clone(), |it| subject.settings_under(it).0);
        if queue.is_too_busy_for(&settings) {
            settings.max_bytes = own.max_bytes;
        }
        (found, settings)
    }

    /// The effort to give a queue its policy, unless it exists.
    pub(super) fn effort_to_create(&self, namespace: &str, name: &str) -> u64 {
        let policies = self.policies(namespace);
        let policies = policies.filter(|_| self.find_queue(namespace, name).is_err());
        // A queue is matched again when it gets its labels, or becomes a list.
        policies.map_or(0, |policies| 2 * policies.effort_for(name))
    }

    /// The effort to match an existing queue again.
    pub(super) fn effort_to_match(&self, namespace: &str, name: &str) -> u64 {
        let policies = self.policies(namespace);
        policies.map_or(0, |policies| policies.effort_for(name))
    }
}

impl Queue {
    /// Whether these settings would need the sizes of more leased and delayed messages than one command may add up.
    pub(super) fn is_too_busy_for(&self, settings: &QueueSettings) -> bool {
        settings.limits_ready_bytes()
            && !self.settings.limits_ready_bytes()
            && self.unready_count() > WEIGHED_PER_COMMAND_MAX
    }
}

fn check_policy(policy: &Policy) -> Result<(), Rejection> {
    check_client_name("policy.name", &policy.name)?;
    if let Some(must) = policy.wrong_labels() {
        let field = "policy.labels";
        return Err(Rejection::InvalidField { field, must });
    }
    let role = policy.applies_to.role();
    let values = QueueSettings {
        rabbitmq_rules: role == Role::WorkQueue,
        ..policy.values()
    };
    let is_valid = |setting: Setting| match (setting, &values.dead_letter) {
        _ if !Policy::SETTINGS.contains(&setting) || !setting.applies_to(role) => false,
        // The queue may have a target of its own.
        (Setting::Overflow, _) => true,
        // Without a key, the default exchange would lead a letter back to its queue.
        (Setting::DeadLetter, Some(target)) => check_target(target, "", "").is_ok(),
        _ => check_value(&values, setting).is_ok(),
    };
    check(
        policy.given().all(is_valid),
        "policy.settings",
        "have only valid values that a policy may give to what it applies to",
    )
}
