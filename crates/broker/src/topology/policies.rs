//! The calls that set, list and delete policies, and what they report about the queues.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use ticketrail_core::command::ChangePolicies;
use ticketrail_core::{
    Act, Command, Policies, Policy, PolicyPreview, Position, QueueChanges, Right, State,
};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::{public, v1};
use tokio::time::Instant;

use super::changes::{Changed, TopologyChange};
use super::public_form::topology_change;
use super::setting_changes::differences;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::{Committed, done};
use crate::input::check;
use crate::input::names::Namespace;
use crate::input::valid::Valid;

/// How many of the changed queues an answer names.
const QUEUES_TOLD_MAX: usize = 1_000;
/// How often a call looks whether its change has reached all queues.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// What the change of one policy did, or would do.
#[derive(Clone, Debug, Default)]
pub struct ChangedPolicy {
    /// Whether a policy of that name existed before.
    pub existed: bool,
    /// The effect on the queues.
    pub effect: v1::PolicyEffect,
}

impl AuthorizedBroker {
    /// Creates or replaces a policy, and waits until all queues follow it. With `validate_only`, only reports the effect.
    ///
    /// # Errors
    /// A right is missing; no such namespace; too many policies; the cluster is being upgraded; the deadline passes.
    pub async fn set_policy(
        &self,
        Namespace(namespace): Namespace<'_>,
        Valid(policy): Valid<Policy>,
        validate_only: bool,
        deadline: Instant,
    ) -> Result<Committed<ChangedPolicy>, Problem> {
        let name = policy.name.clone();
        let change = ChangePolicies {
            namespace: namespace.to_owned(),
            set: vec![policy],
            remove: Vec::new(),
        };
        self.change_policy(&name, &change, validate_only, deadline)
            .await
    }

    /// Deletes a policy, if it exists.
    ///
    /// # Errors
    /// Bad name; those of [`Self::set_policy`].
    pub async fn delete_policy(
        &self,
        Namespace(namespace): Namespace<'_>,
        name: &str,
        validate_only: bool,
        deadline: Instant,
    ) -> Result<Committed<ChangedPolicy>, Problem> {
        check::name(name, "name")?;
        let change = ChangePolicies {
            namespace: namespace.to_owned(),
            set: Vec::new(),
            remove: vec![name.to_owned()],
        };
        self.change_policy(name, &change, validate_only, deadline)
            .await
    }

    /// The policies of a namespace, in the order in which they are tried.
    ///
    /// # Errors
    /// The caller may not watch the whole namespace; it does not exist; the cluster is being upgraded; no leader in time.
    pub async fn policies(
        &self,
        Namespace(namespace): Namespace<'_>,
        deadline: Instant,
    ) -> Result<Vec<v1::Policy>, Problem> {
        let policies = self.read_policies(namespace, deadline).await?;
        Ok(policies.iter().map(public::policy).collect())
    }

    /// Patterns and targets tell the names of queues, so the caller must be able to see them all.
    pub(super) async fn read_policies(
        &self,
        namespace: &str,
        deadline: Instant,
    ) -> Result<Policies, Problem> {
        let caller = self.caller();
        caller.require_everywhere(Right::Watch, namespace).await?;
        let sample = Command::ChangePolicies(ChangePolicies::default());
        self.log().await_version(&sample, deadline).await?;
        self.read_namespace(namespace, deadline, |state, _| {
            state.policies(namespace).cloned().unwrap_or_default()
        })
        .await
    }

    async fn change_policy(
        &self,
        name: &str,
        change: &ChangePolicies,
        validate_only: bool,
        deadline: Instant,
    ) -> Result<Committed<ChangedPolicy>, Problem> {
        let (namespace, command) = (&*change.namespace, Command::ChangePolicies(change.clone()));
        self.require_all(&self.rights_for(&command)).await?;
        let before = self.read_policies(namespace, deadline).await?;
        let existed = before.get(name).is_some();
        if !existed && change.set.is_empty() {
            // This may be the repetition of a call that has timed out.
            if !validate_only {
                self.await_policies(namespace, deadline).await?;
            }
            let (position, value) = (None, ChangedPolicy::default());
            return Ok(Committed { position, value });
        }
        let mut tally = Tally::default();
        let count = |queue: PolicyPreview<'_>| tally.add(name, &queue);
        self.preview(&before, change, &BTreeMap::new(), count, deadline)
            .await?;
        let (effect, mut position) = (tally.into_effect(), None);
        if !validate_only {
            let (act, deleted) = (self.act_of(&command), effect.deleted_messages);
            position = (self.write_policies(namespace, act, &command, deleted, deadline)).await?;
        }
        let value = ChangedPolicy { existed, effect };
        Ok(Committed { position, value })
    }

    /// Shows `each` what a change would do to every queue and group of its namespace, after their `updates`. The state is unlocked between steps.
    pub(super) async fn preview(
        &self,
        before: &Policies,
        change: &ChangePolicies,
        updates: &BTreeMap<&str, &QueueChanges>,
        mut each: impl FnMut(PolicyPreview<'_>),
        deadline: Instant,
    ) -> Result<(), Problem> {
        let namespace = change.namespace.as_str();
        let policies = before.changed(&change.set, &change.remove);
        let policies = policies.map_err(|rejection| self.problem_in(namespace, &rejection))?;
        let (now, mut after) = (self.log().wall_now(), String::new());
        loop {
            let step = |state: &State| {
                state.preview_policies(namespace, &policies, updates, &after, now, &mut each)
            };
            match self.replica().with_state(step) {
                Some(last) => after = last,
                None => return Ok(()),
            }
            if Instant::now() >= deadline {
                let message = "the deadline passed while the policies were tried on the queues, and nothing has changed; allow more time";
                return Err(Problem::new(Reason::DeadlinePassed, message));
            }
            tokio::task::yield_now().await;
        }
    }

    /// Submits a change that is expected to delete `deleted` messages, and waits until it has reached all queues.
    pub(super) async fn write_policies(
        &self,
        namespace: &str,
        act: Option<Act>,
        command: &Command,
        deleted: u64,
        deadline: Instant,
    ) -> Result<Option<Position>, Problem> {
        let writing = self.write_checked(namespace, act, command, deadline, done);
        let written = if deleted > 0 {
            let mut line = self.removal_log("lowered limits by a policy", namespace, "");
            let written = line.outcome(writing).await?;
            line.done(Some(deleted));
            written
        } else {
            writing.await?
        };
        self.await_policies(namespace, deadline).await?;
        Ok(written.position)
    }

    async fn await_policies(&self, namespace: &str, deadline: Instant) -> Result<(), Problem> {
        let is_pending = |state: &State| state.has_pending_policies(namespace);
        while self.replica().with_state(is_pending) {
            if Instant::now() >= deadline {
                let message = "the policies have changed, but not all queues follow them yet; the others will without another call";
                return Err(Problem::new(Reason::DeadlinePassed, message));
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
        Ok(())
    }
}

/// Orders queues by their deleted and their dead-lettered messages, and then by name.
type Rank = (Reverse<(u64, u64)>, String);

/// Adds up what the change of one policy does to the queues.
#[derive(Default)]
struct Tally {
    effect: v1::PolicyEffect,
    /// The queues to name.
    told: BTreeMap<Rank, Vec<v1::SettingChange>>,
}

impl Tally {
    fn add(&mut self, policy: &str, preview: &PolicyPreview<'_>) {
        let (effect, before) = (&mut self.effect, preview.queue.settings);
        effect.matched_queues += u64::from(preview.policy == Some(policy));
        if *before == preview.settings {
            return;
        }
        effect.changed_queues += 1;
        effect.deleted_messages += preview.deleted;
        effect.dead_lettered_messages += preview.dead_lettered;
        let losses = Reverse((preview.deleted, preview.dead_lettered));
        let rank = (losses, preview.queue.name.to_owned());
        if self.told.len() == QUEUES_TOLD_MAX {
            if self
                .told
                .last_key_value()
                .is_some_and(|(last, _)| *last < rank)
            {
                return;
            }
            self.told.pop_last();
        }
        self.told
            .insert(rank, differences(before, &preview.settings));
    }

    fn into_effect(self) -> v1::PolicyEffect {
        let queues = self.told.into_iter();
        let queues = queues.map(
            |((Reverse((messages, _)), name), settings)| TopologyChange {
                kind: v1::ChangeKind::Update,
                subject: Changed::Queue(name),
                settings,
                messages,
            },
        );
        v1::PolicyEffect {
            queues: queues.map(topology_change).collect(),
            ..self.effect
        }
    }
}
