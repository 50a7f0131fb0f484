//! Makes a namespace match a declared topology: reads its current state, plans the changes, dry-runs them, and only then applies them.

use futures::future::try_join_all;
use futures::{StreamExt, TryStreamExt};
use ticketrail_core::command::{CreateQueue, Creation};
use ticketrail_core::{Command, Right, State, join_group, split_group};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use ticketrail_proto::v1::ChangeKind;
use tokio::time::Instant;

use super::changes::{Changed, Subject, TopologyChange};
use super::declared::{DeclaredTopology, labels_of};
use super::dry_run;
use super::groups::each_group;
use super::known::Known;
use super::plan::plan;
use super::planned_change::PlannedChange;
use super::public_form::topology_change;
use super::undeclared::check_empty;
use crate::broker::authorized::AuthorizedBroker;
use crate::input::limits::{ANSWER_BYTES_MAX, TOPOLOGY_GROUPS_MAX, TOPOLOGY_PARTS_MAX};
use crate::input::names::{Name, Namespace, QueueName};
use crate::input::valid::Valid;
use crate::log::submit::RETRY_AFTER;
use crate::log::visibility::Visibility;

/// The maximum number of changes submitted to the log concurrently.
const TOGETHER_MAX: usize = 64;

/// The maximum number of deleted queues and exchanges listed by name in the log line for an applied topology.
const DELETED_NAMED_MAX: usize = 100;

/// How a declaration is applied.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ApplyOptions {
    /// Delete what is not declared.
    pub delete_others: bool,
    /// Only report what would change, and which queues have messages and could not be deleted.
    pub validate_only: bool,
}

impl AuthorizedBroker {
    /// Makes a namespace match `declared`, and returns the changes in order. Everything, including the rights for each change, is checked
    /// before anything is changed. Resources that the caller may not watch are neither reported nor deleted.
    ///
    /// # Errors
    /// A field of the declaration is invalid or refers to something missing; nothing was changed then.
    /// Or an individual change fails, and `field` is its path in the declaration. Earlier changes stay applied (at least `made` of them),
    /// and a retry applies the rest.
    pub async fn apply_topology(
        &self,
        Namespace(namespace): Namespace<'_>,
        declared: &Valid<DeclaredTopology>,
        options: ApplyOptions,
        deadline: Instant,
    ) -> Result<Vec<v1::TopologyChange>, Problem> {
        let applying = self.plan_and_apply(namespace, declared, options, deadline);
        let changes = if options.delete_others && !options.validate_only {
            let did = "deleted what its topology does not declare";
            let mut line = self.removal_log(did, namespace, "");
            let changes = line.outcome(applying).await?;
            if let Some(names) = deleted(&changes) {
                // Log 0 removed messages: applying a topology deletes only empty queues.
                self.removal_log(did, namespace, &names).done(Some(0));
            }
            changes
        } else {
            applying.await?
        };
        Ok(changes.into_iter().map(topology_change).collect())
    }

    async fn plan_and_apply(
        &self,
        namespace: &str,
        declared: &DeclaredTopology,
        options: ApplyOptions,
        deadline: Instant,
    ) -> Result<Vec<TopologyChange>, Problem> {
        let parts = declared.parts();
        if parts > TOPOLOGY_PARTS_MAX {
            let must = format!(
                "up to {TOPOLOGY_PARTS_MAX} queues, exchanges, bindings and schedules together, it has {parts}"
            );
            return Err(Problem::invalid_field("topology", must));
        }
        let groups = declared.group_count();
        if groups > TOPOLOGY_GROUPS_MAX {
            let must = format!("up to {TOPOLOGY_GROUPS_MAX} consumer groups, it has {groups}");
            return Err(Problem::invalid_field("topology", must));
        }
        let caller = self.caller();
        caller.require_somewhere(Right::Watch, namespace).await?;
        self.require_visible(namespace, declared).await?;
        let now = self.log().wall_now();
        let look = |state: &State, visibility: &Visibility| {
            let mut known = match options.delete_others {
                true => Known::all(state, visibility, namespace)?,
                false => Known::named(state, namespace, declared).seen_by(visibility, namespace),
            };
            known.add_groups(state, namespace, declared, now);
            let labels = labels_of(state, namespace, declared.labels.keys().cloned());
            Ok::<_, Problem>(Known {
                labels,
                now,
                ..known
            })
        };
        let known = self.read_namespace(namespace, deadline, look).await??;
        let changes = plan(namespace, declared, &known, options.delete_others)?;
        self.require_for_plan(&changes).await?;
        self.check_schedules(&changes)?;
        dry_run::check(namespace, &known, &changes)?;
        self.check_limits_in_effect(&changes).await?;
        let policies = self.plan_policies(
            namespace,
            &declared.policies,
            &changes,
            options.delete_others,
            deadline,
        );
        let policies = policies.await?;
        check_answer(&changes, &policies.changes)?;
        if !options.validate_only {
            check_empty(&changes)?;
        }
        for command in changes.iter().flat_map(PlannedChange::commands) {
            self.log().await_version(command, deadline).await?;
        }
        if !options.validate_only {
            self.make_changes(namespace, &changes, deadline).await?;
            let again = self.declare_again(namespace, declared, &known, deadline);
            again
                .await
                .map_err(|problem| in_part(problem, changes.len(), 1))?;
            for (name, _) in &declared.queues {
                let queue = Name::new(namespace, name, "name")?;
                let restored = self.restore_bindings(queue, deadline).await;
                restored.map_err(|problem| in_part(problem, changes.len(), 1))?;
            }
            let last = self.apply_policies(namespace, &policies, deadline).await;
            last.map_err(|problem| in_part(problem, changes.len(), 1))?;
        }
        let changes = changes.into_iter().map(|planned| planned.change);
        Ok(changes.chain(policies.changes).collect())
    }

    /// Redeclares the existing queues and groups that expire when unused: a declaration counts as a use.
    async fn declare_again(
        &self,
        namespace: &str,
        declared: &DeclaredTopology,
        known: &Known,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let queues = declared.queues.iter();
        let again: Vec<_> = queues
            .filter(|(name, settings)| {
                let there = known.queues.get(name);
                there.is_some_and(|there| there.expires_with(settings))
            })
            .map(|(name, settings)| {
                // Include the labels: if the queue has just expired, this command recreates it.
                let labels = declared.labels.get(&Subject::Queue(name.clone()));
                let creation = Creation::Queue(CreateQueue {
                    namespace: namespace.to_owned(),
                    queue: name.clone(),
                    settings: settings.clone(),
                });
                self.declare(creation, labels.cloned().unwrap_or_default(), deadline)
            })
            .collect();
        let mut again = futures::stream::iter(again).buffer_unordered(TOGETHER_MAX);
        while again.try_next().await?.is_some() {}
        let again: Vec<_> = each_group(declared)
            .filter(|(_, stream, group)| {
                let there = known.groups.get(&join_group(stream, &group.name));
                there.is_some_and(|there| there.expires_with(&group.settings))
            })
            .map(|(_, stream, group)| {
                self.declare_group(
                    namespace,
                    stream,
                    &group.name,
                    group.start,
                    group.settings.clone(),
                    deadline,
                )
            })
            .collect();
        let mut again = futures::stream::iter(again).buffer_unordered(TOGETHER_MAX);
        while again.try_next().await?.is_some() {}
        Ok(())
    }

    async fn make_changes(
        &self,
        namespace: &str,
        changes: &[PlannedChange],
        deadline: Instant,
    ) -> Result<(), Problem> {
        let mut rest = changes;
        while let Some(first) = rest.first() {
            let alike = rest.iter().take(TOGETHER_MAX);
            let alike = alike.take_while(|planned| planned.goes_with(first)).count();
            let (together, later) = rest.split_at(alike.max(1));
            let mut taken = Vec::with_capacity(together.len());
            for planned in together {
                taken.push(self.make_change(namespace, planned, deadline));
            }
            let made = changes.len() - rest.len();
            let commands = together.iter().flat_map(PlannedChange::commands).count();
            let taken = try_join_all(taken).await;
            taken.map_err(|problem| in_part(problem, made, commands))?;
            rest = later;
        }
        Ok(())
    }

    async fn make_change(
        &self,
        namespace: &str,
        planned: &PlannedChange,
        deadline: Instant,
    ) -> Result<(), Problem> {
        for command in planned.commands() {
            let act = self.act_of_part("ApplyTopology", command);
            let made = match command {
                Command::UpdateSchedule(update) => {
                    self.submit_update(act, update, deadline).await.map(drop)
                }
                _ => self
                    .write_whole(namespace, act, command, deadline)
                    .await
                    .map(drop),
            };
            match made {
                Ok(()) => {}
                // Not an error: somebody else has already deleted the resource.
                Err(problem) if planned.deletes() && is_gone(problem.reason()) => {}
                Err(problem) if planned.declared_at.is_empty() => return Err(problem),
                Err(problem) => return Err(problem.with("field", &planned.declared_at)),
            }
        }
        Ok(())
    }
}

/// Checks that the changes fit into the answer: a client that cannot read it would not know that anything was done.
fn check_answer(changes: &[PlannedChange], policies: &[TopologyChange]) -> Result<(), Problem> {
    let all = changes
        .iter()
        .map(|planned| &planned.change)
        .chain(policies);
    let bytes: usize = all.map(TopologyChange::answer_bytes).sum();
    if bytes <= ANSWER_BYTES_MAX {
        return Ok(());
    }
    let message = format!(
        "the list of changes is too large for a response ({bytes} bytes, at most {ANSWER_BYTES_MAX}), and nothing was done: apply some \
         of the changes first"
    );
    Err(Problem::new(Reason::TopologyTooLarge, message))
}

/// Turns one change's error into the whole call's. `made` changes succeeded before, and `together` is the size of the failed change's batch.
fn in_part(problem: Problem, made: usize, together: usize) -> Problem {
    let is_alone = made == 0 && together == 1;
    let problem = match problem.reason() {
        // `NoLeader` promises that nothing was done, but other changes of this call may have been applied.
        Reason::NoLeader if !is_alone => Problem::new(
            Reason::OutcomeUnknown,
            "the cluster has no leader at the moment, and some of the changes may have been applied; repeat this to apply the rest",
        )
        .retry_after(RETRY_AFTER),
        _ => problem,
    };
    problem.with("made", made)
}

fn is_gone(reason: Reason) -> bool {
    matches!(
        reason,
        Reason::QueueNotFound
            | Reason::GroupNotFound
            | Reason::ExchangeNotFound
            | Reason::BindingNotFound
            | Reason::ScheduleNotFound
    )
}

impl PlannedChange {
    /// Whether two adjacent changes can be submitted concurrently: the same operation on two queues, groups, bindings or schedules.
    /// Exchanges never can, since one may refer to another.
    fn goes_with(&self, other: &Self) -> bool {
        let is_group = |name| split_group(name).1.is_some();
        let are_of_a_kind = match (&self.change.subject, &other.change.subject) {
            (Changed::Queue(one), Changed::Queue(other)) => is_group(one) == is_group(other),
            (Changed::Binding(_), Changed::Binding(_))
            | (Changed::Schedule(_), Changed::Schedule(_)) => true,
            _ => false,
        };
        are_of_a_kind && self.change.kind == other.change.kind
    }
}

/// Describes what `changes` deleted, for the log; `None` if they deleted nothing.
fn deleted(changes: &[TopologyChange]) -> Option<String> {
    let (mut names, mut others, mut bindings) = (Vec::new(), 0, 0);
    for change in changes.iter().filter(|one| one.kind == ChangeKind::Delete) {
        match &change.subject {
            // A topology never deletes its namespace; it can only change the namespace's labels.
            Changed::Namespace => {}
            Changed::Binding(_) => bindings += 1,
            _ if names.len() == DELETED_NAMED_MAX => others += 1,
            Changed::Queue(name) => names.push(QueueName(name.clone()).to_string()),
            Changed::Exchange(name) => names.push(format!("exchange {name}")),
            Changed::Schedule(name) => names.push(format!("schedule {name}")),
            Changed::Policy(name) => names.push(format!("policy {name}")),
        }
    }
    names.extend((others > 0).then(|| format!("other queues and exchanges: {others}")));
    names.extend((bindings > 0).then(|| format!("bindings: {bindings}")));
    (!names.is_empty()).then(|| names.join(", "))
}

#[cfg(test)]
mod tests {
    use ticketrail_core::command::DeleteQueue;
    use ticketrail_core::{Binding, BindingRule, Command, Destination, HeaderMatch};

    use super::*;
    use crate::log::submit::not_proposed;

    #[test]
    fn what_no_answer_can_tell_is_not_done() {
        let header = HeaderMatch {
            name: "h".to_owned(),
            value: Some(vec![0; ANSWER_BYTES_MAX / 4]),
        };
        let binding = Binding {
            exchange: "x".to_owned(),
            to: Destination::Queue("q".to_owned()),
            rule: BindingRule {
                headers: vec![header],
                ..BindingRule::default()
            },
        };
        let planned = || {
            let command = Command::DeleteQueue(DeleteQueue {
                namespace: "shop".to_owned(),
                queue: "q".to_owned(),
                if_empty: true,
                if_unused: false,
                ignores_leased: false,
            });
            PlannedChange::delete(Subject::Binding(binding.clone()), command)
        };
        assert_eq!(
            check_answer(&[planned(), planned(), planned()], &[]),
            Ok(())
        );
        let problem = check_answer(&[planned(), planned(), planned(), planned()], &[]).unwrap_err();
        assert_eq!(problem.reason(), Reason::TopologyTooLarge);
    }

    #[test]
    fn nobody_is_told_that_nothing_was_done_when_a_part_is_made() {
        let reason = |made, together| in_part(not_proposed(), made, together).reason();
        assert_eq!(reason(0, 1), Reason::NoLeader);
        assert_eq!(reason(0, 2), Reason::OutcomeUnknown);
        assert_eq!(reason(3, 1), Reason::OutcomeUnknown);
        let full = Problem::new(Reason::QueueNotEmpty, "it has messages");
        let refusal = in_part(full, 3, 1).into_refusal();
        assert_eq!(
            (refusal.reason.as_str(), refusal.metadata["made"].as_str()),
            ("QUEUE_NOT_EMPTY", "3")
        );
    }
}
