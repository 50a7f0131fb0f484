//! Tells what policies do to queues, or would do, without changing anything.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::data::id::{QueueId, WallTime};
use crate::data::limits::POLICY_STEP_EFFORT_MAX;
use crate::data::policy::{Policies, Policy, PolicyValueStatus};
use crate::data::settings::{Overflow, QueueChanges, QueueSettings, Setting};
use crate::data::view::QueueView;
use crate::queue::Queue;
use crate::state::State;

/// What other policies would do to one queue, stream or group.
#[derive(Clone, Debug)]
pub struct PolicyPreview<'a> {
    /// The queue as it is.
    pub queue: QueueView<'a>,
    /// The name of the policy that it would follow.
    pub policy: Option<&'a str>,
    /// The settings that would be in effect.
    pub settings: QueueSettings,
    /// The messages that a lower limit would delete, or that would go with the queue if it stays unused for a shorter idle expiry.
    pub deleted: u64,
    /// The messages that a lower limit would make dead letters.
    pub dead_lettered: u64,
}

impl State {
    /// Shows `each` what these policies would do to the queues and groups whose names sort after `after`, as far as one step goes. Returns
    /// the name after which to go on, if more are left. `updates` has, by name, the changes that queues get before the policies.
    pub fn preview_policies(
        &self,
        namespace: &str,
        policies: &Policies,
        updates: &BTreeMap<&str, &QueueChanges>,
        after: &str,
        now: WallTime,
        each: &mut dyn FnMut(PolicyPreview<'_>),
    ) -> Option<String> {
        let (mut after, mut effort) = (after, 0);
        while let Some(queue) = self.queue_after(namespace, after) {
            if effort >= POLICY_STEP_EFFORT_MAX {
                return Some(after.into());
            }
            after = &queue.name;
            effort += policies.effort_for(after);
            let updated = updates
                .get(after)
                .map(|it| queue.own_settings().changed(it));
            let own = updated.as_ref().unwrap_or(queue.own_settings());
            let subject = self.subject_of_policies(queue, own);
            let policy = subject.policy_among(policies);
            let settings = policy.map_or_else(|| own.clone(), |it| subject.settings_under(it).0);
            let (deleted, dead_lettered) = self.losses_with(queue, &settings, now);
            each(PolicyPreview {
                queue: queue.view(&self.context),
                policy: policy.map(|policy| policy.name.as_str()),
                settings,
                deleted,
                dead_lettered,
            });
        }
        None
    }

    /// The policy that a queue follows, and what has become of each of its values.
    #[must_use]
    pub fn policy_of(&self, id: QueueId) -> Option<(&Policy, Vec<(Setting, PolicyValueStatus)>)> {
        let queue = self.queues.get(&id)?;
        let name = &queue.policy.as_deref()?.name;
        let policy = self.policies(&queue.namespace)?.get(name)?;
        let subject = self.subject_of_policies(queue, queue.own_settings());
        let (wanted, mut statuses) = subject.settings_under(policy);
        for (setting, status) in &mut statuses {
            if *status == PolicyValueStatus::Applied && !wanted.has_same(*setting, &queue.settings)
            {
                *status = PolicyValueStatus::Pending;
            }
        }
        Some((policy, statuses))
    }

    /// The policy that a queue would follow if `own` were its own settings, and the settings that would be in effect.
    #[must_use]
    pub fn settings_under_policy(
        &self,
        id: QueueId,
        own: &QueueSettings,
    ) -> Option<(&Policy, QueueSettings)> {
        let (policy, settings) = self.settings_with(self.queues.get(&id)?, own);
        Some((policy?, settings))
    }

    /// How many messages other settings would delete, and how many they would make dead letters.
    fn losses_with(&self, queue: &Queue, settings: &QueueSettings, now: WallTime) -> (u64, u64) {
        let store = &self.context.messages;
        if *settings == *queue.settings {
            return (0, 0);
        }
        if let Some(kept) = queue.kept {
            let below = store[kept].first_to_keep(settings, now.max(self.wall_now()));
            return (store[kept].undeleted_below(below), 0);
        }
        let excess = queue.excess_with(store, settings);
        let (dropped, dead_lettered) = match settings.overflow {
            Overflow::DeadLetterHead => (0, excess),
            Overflow::DropHead | Overflow::RejectPublish => (excess, 0),
        };
        let idle_ms = |settings: &QueueSettings| settings.idle_expiry_ms.unwrap_or(u64::MAX);
        if idle_ms(settings) < idle_ms(&queue.settings) && queue.group.consumers == 0 {
            let waiting = queue.ready_count(store) + queue.group.parked.len();
            return (waiting.saturating_sub(dead_lettered), dead_lettered);
        }
        (dropped, dead_lettered)
    }
}
