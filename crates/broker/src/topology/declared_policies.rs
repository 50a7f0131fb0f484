//! The policies of a declared topology. One command changes them all, so no queue follows a mix of old and new ones.

use std::collections::{BTreeMap, BTreeSet};

use ticketrail_core::command::ChangePolicies;
use ticketrail_core::{Command, Policies, Policy, PolicyPreview, State};
use ticketrail_proto::error::{Problem, Problems};
use ticketrail_proto::v1::ChangeKind;
use tokio::time::Instant;

use super::changes::{Changed, TopologyChange};
use super::planned_change::PlannedChange;
use super::setting_changes::policy_changes;
use crate::broker::authorized::AuthorizedBroker;

/// The changes that a topology makes to the policies.
#[derive(Default)]
pub(super) struct PolicyPlan {
    pub(super) changes: Vec<TopologyChange>,
    /// `None` if nothing changes.
    command: Option<Command>,
}

impl AuthorizedBroker {
    /// Checks the limits that the planned updates would put into effect. Queues are updated under the policies from before.
    pub(super) async fn check_limits_in_effect(
        &self,
        planned: &[PlannedChange],
    ) -> Result<(), Problem> {
        let mut problems = Problems::default();
        for one in planned {
            let Command::UpdateQueue(update) = &one.command else {
                continue;
            };
            let too_low = |state: &State| {
                let queue = state.queue(&update.namespace, &update.queue)?;
                state.limit_too_low(queue.id, &queue.own_settings.changed(&update.changes))
            };
            if let Some(rejection) = self.replica().with_state(too_low) {
                problems.add(Problem::from(&rejection).inside(&one.declared_at));
            }
            tokio::task::coop::consume_budget().await;
        }
        problems.check()
    }

    /// Compares the declared policies with those that exist, and checks all that could refuse the change. It follows those `planned`.
    pub(super) async fn plan_policies(
        &self,
        namespace: &str,
        declared: &[Policy],
        planned: &[PlannedChange],
        deletes_others: bool,
        deadline: Instant,
    ) -> Result<PolicyPlan, Problem> {
        // The tools of earlier releases leave the policies out of their exports.
        if declared.is_empty() {
            return Ok(PolicyPlan::default());
        }
        let before = self.read_policies(namespace, deadline).await?;
        let change = change_to(namespace, &before, declared, deletes_others);
        if change.set.is_empty() && change.remove.is_empty() {
            return Ok(PolicyPlan::default());
        }
        let command = Command::ChangePolicies(change.clone());
        self.require_all(&self.rights_for(&command)).await?;
        if self.log().check_size(&[command.clone().into()]).is_err() {
            let must = "small enough for one entry of the log: apply some of them first";
            return Err(Problem::invalid_field("topology.policies", must));
        }
        let names = change.set.iter().map(|policy| &policy.name);
        let mut deleted: BTreeMap<&str, u64> =
            (names.chain(&change.remove).map(|name| (name.as_str(), 0))).collect();
        let count = |preview: PolicyPreview<'_>| {
            // A loss counts for the queue's new policy, unless only its old one changes.
            let mut policies = preview.policy.into_iter().chain(preview.queue.policy);
            if let Some(name) = policies.find(|name| deleted.contains_key(*name))
                && let Some(sum) = deleted.get_mut(name)
            {
                *sum += preview.deleted;
            }
        };
        let mut updates = BTreeMap::new();
        for one in planned {
            if let Command::UpdateQueue(update) = &one.command {
                updates.insert(update.queue.as_str(), &update.changes);
            }
        }
        self.preview(&before, &change, &updates, count, deadline)
            .await?;
        let told = |name: &String, kind, settings| TopologyChange {
            kind,
            subject: Changed::Policy(name.clone()),
            settings,
            messages: deleted.get(name.as_str()).copied().unwrap_or(0),
        };
        let mut changes = Vec::new();
        for policy in &change.set {
            changes.push(match before.get(&policy.name) {
                Some(there) => told(
                    &policy.name,
                    ChangeKind::Update,
                    policy_changes(there, policy),
                ),
                None => told(&policy.name, ChangeKind::Create, Vec::new()),
            });
        }
        for name in &change.remove {
            changes.push(told(name, ChangeKind::Delete, Vec::new()));
        }
        let command = Some(command);
        Ok(PolicyPlan { changes, command })
    }

    pub(super) async fn apply_policies(
        &self,
        namespace: &str,
        plan: &PolicyPlan,
        deadline: Instant,
    ) -> Result<(), Problem> {
        if let Some(command) = &plan.command {
            let act = self.act_of_part("ApplyTopology", command);
            let deleted = plan.changes.iter().map(|change| change.messages).sum();
            self.write_policies(namespace, act, command, deleted, deadline)
                .await?;
        }
        Ok(())
    }
}

fn change_to(
    namespace: &str,
    before: &Policies,
    declared: &[Policy],
    deletes_others: bool,
) -> ChangePolicies {
    let stay: BTreeSet<&String> = declared.iter().map(|policy| &policy.name).collect();
    let others = before.iter().map(|policy| &policy.name);
    let others = others.filter(|name| deletes_others && !stay.contains(name));
    let is_new = |policy: &&Policy| before.get(&policy.name) != Some(*policy);
    ChangePolicies {
        namespace: namespace.to_owned(),
        set: declared.iter().filter(is_new).cloned().collect(),
        remove: others.cloned().collect(),
    }
}
