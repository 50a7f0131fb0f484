//! Policies: standing rules that give settings to queues by a pattern. [`crate::command::ChangePolicies`] has the rules.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::cmp::Reverse;

use crate::data::labels::Labels;
use crate::data::limits::{
    POLICIES_MAX, POLICY_LABELS_BYTES_MAX, POLICY_LABELS_MAX, POLICY_PATTERNS_BYTES_MAX,
};
use crate::data::outcome::Rejection;
use crate::data::pattern::Pattern;
use crate::data::settings::{QueueChanges, QueueSettings, Role, Setting};

/// A rule that gives settings to the queues of a namespace whose names match.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Policy {
    /// Its name.
    pub name: String,
    /// The text of a [`Pattern`].
    pub pattern: String,
    /// Among the policies that match a queue, the highest priority wins, and then the first name.
    pub priority: i32,
    /// What it applies to.
    pub applies_to: PolicyScope,
    /// The values that it gives.
    pub settings: QueueChanges,
    /// Its labels.
    pub labels: Labels,
}

impl Policy {
    /// The settings that a policy may give. The others are part of how a queue's programs work.
    pub const SETTINGS: [Setting; 15] = [
        Setting::MaxAge,
        Setting::LeaseDuration,
        Setting::MaxDeliveries,
        Setting::RetryBackoff,
        Setting::DeadLetter,
        Setting::OnReject,
        Setting::MessageTtl,
        Setting::MaxMessages,
        Setting::MaxBytes,
        Setting::Overflow,
        Setting::Rate,
        Setting::IdleExpiry,
        Setting::OnKeyFailure,
        Setting::DeduplicationWindow,
        Setting::KeepResults,
    ];

    /// The settings for which it has a value, in the order of [`Setting::ALL`].
    pub fn given(&self) -> impl Iterator<Item = Setting> {
        let all = Setting::ALL.iter().copied();
        all.filter(|setting| self.settings.contains(*setting))
    }

    /// Its values, with the defaults in place of those that it lacks.
    #[must_use]
    pub fn values(&self) -> QueueSettings {
        QueueSettings::default().changed(&self.settings)
    }

    /// Validates its labels. Returns the text of the violated rule, if any.
    #[must_use]
    pub fn wrong_labels(&self) -> Option<&'static str> {
        let labels = &self.labels;
        if labels.len() > POLICY_LABELS_MAX || labels.bytes() > POLICY_LABELS_BYTES_MAX {
            return Some("be up to 32 labels, with 1 KiB of keys and texts in total");
        }
        labels.wrong()
    }
}

/// What a policy applies to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PolicyScope {
    /// Work queues.
    #[default]
    Queues,
    /// Work queues other than quorum queues.
    ClassicQueues,
    /// Work queues that AMQP has declared as quorum queues.
    QuorumQueues,
    /// Streams.
    Streams,
    /// Consumer groups, by the names of their streams.
    Groups,
}

impl PolicyScope {
    /// All scopes.
    pub const ALL: [Self; 5] = [
        Self::Queues,
        Self::ClassicQueues,
        Self::QuorumQueues,
        Self::Streams,
        Self::Groups,
    ];

    /// The role of everything in this scope.
    #[must_use]
    pub fn role(self) -> Role {
        match self {
            Self::Queues | Self::ClassicQueues | Self::QuorumQueues => Role::WorkQueue,
            Self::Streams => Role::Stream,
            Self::Groups => Role::Group,
        }
    }
}

/// Whether a value of a policy is in effect in a queue that follows the policy, or why not.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PolicyValueStatus {
    /// It is in effect.
    Applied,
    /// The queue's own value wins.
    Overridden,
    /// The queue is the policy's dead-letter queue, or a group of that stream.
    Exempt,
    /// The queue cannot have the value.
    Unsuitable,
    /// It wins, but is not in effect yet.
    Pending,
}

/// The policies of one namespace, in the order in which they are tried. A clone shares them.
#[derive(Clone, Debug, Default)]
pub struct Policies {
    ranked: Vec<Arc<(Policy, Pattern)>>,
    /// The sum of [`Pattern::size`].
    size: usize,
}

impl Policies {
    /// The highest priority first, and then by name.
    pub fn iter(&self) -> impl Iterator<Item = &Policy> {
        self.ranked.iter().map(|one| &one.0)
    }

    /// The policy of this name.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&Policy> {
        self.iter().find(|policy| policy.name == name)
    }

    /// These policies without those named in `remove`, and with those of `set` in place of any of the same name.
    ///
    /// # Errors
    /// `InvalidField` for `policy.pattern`; for `policies`, if they are too many or their patterns too large.
    pub fn changed(&self, set: &[Policy], remove: &[String]) -> Result<Self, Rejection> {
        let invalid = |field, must| Rejection::InvalidField { field, must };
        let all = self.ranked.iter();
        let mut by_name: BTreeMap<&str, _> = all
            .map(|one| (one.0.name.as_str(), Arc::clone(one)))
            .collect();
        for name in remove.iter().chain(set.iter().map(|policy| &policy.name)) {
            by_name.remove(name.as_str());
        }
        let mut size: usize = by_name.values().map(|one| one.1.size()).sum();
        for policy in set {
            let pattern =
                Pattern::new(&policy.pattern).map_err(|must| invalid("policy.pattern", must))?;
            size += pattern.size();
            let replaced = by_name.insert(&policy.name, Arc::new((policy.clone(), pattern)));
            size -= replaced.map_or(0, |one| one.1.size());
            if by_name.len() > POLICIES_MAX || size > POLICY_PATTERNS_BYTES_MAX {
                let must = "be at most 1,000 in a namespace, with 32 KiB of patterns in total: delete some first";
                return Err(invalid("policies", must));
            }
        }
        let mut ranked: Vec<_> = by_name.into_values().collect();
        ranked.sort_by_key(|one| Reverse(one.0.priority));
        Ok(Self { ranked, size })
    }

    /// The policy of a queue with this name. `scope` is the narrowest one that has the queue.
    pub(crate) fn first_match(&self, name: &str, scope: PolicyScope) -> Option<&Policy> {
        let covers = |policy: &Policy| match policy.applies_to {
            PolicyScope::Queues => scope.role() == Role::WorkQueue,
            narrow => narrow == scope,
        };
        let mut all = self.ranked.iter();
        let found = all.find(|one| covers(&one.0) && one.1.matches(name));
        found.map(|one| &one.0)
    }

    /// The most that it takes to give a queue its policy, in the unit of [`crate::State::effort`].
    pub(crate) fn effort_for(&self, name: &str) -> u64 {
        // A step of a match takes a few nanoseconds, and an empty pattern takes its time, too.
        let steps = (name.len() + 1) * (self.size + self.ranked.len());
        5 + steps as u64 / 256
    }
}
