//! The permission checks for applying a topology. All of them run before anything is changed.

use ticketrail_core::{Right, join_group};
use ticketrail_proto::error::Problem;

use super::declared::DeclaredTopology;
use super::groups::each_group;
use super::plan::{binding_at, exchange_at, queue_at};
use super::planned_change::PlannedChange;
use super::schedules::schedule_at;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::required_rights::RequiredRights;

impl AuthorizedBroker {
    /// Refuses a declared resource that the caller may not watch. The error is the one for creating it, so as not to reveal whether it exists.
    pub(super) async fn require_visible(
        &self,
        namespace: &str,
        declared: &DeclaredTopology,
    ) -> Result<(), Problem> {
        let visibility = self.visibility();
        let mut hidden = Vec::new();
        for (place, (name, _)) in declared.queues.iter().enumerate() {
            if !visibility.sees(namespace, name) {
                hidden.push((queue_at(place), RequiredRights::to_manage(namespace, name)));
            }
        }
        for (at, stream, group) in each_group(declared) {
            let name = join_group(stream, &group.name);
            if !visibility.sees(namespace, &name) {
                hidden.push((at, RequiredRights::to_manage(namespace, &name)));
            }
        }
        for (place, (name, _)) in declared.exchanges.iter().enumerate() {
            if !visibility.sees(namespace, name) {
                let rights = RequiredRights::on(Right::Configure, namespace, name);
                hidden.push((exchange_at(place), rights));
            }
        }
        for (place, binding) in declared.bindings.iter().enumerate() {
            if !visibility.sees_binding(namespace, binding) {
                hidden.push((
                    binding_at(place),
                    RequiredRights::to_bind(namespace, binding),
                ));
            }
        }
        for (place, (name, _)) in declared.schedules.iter().enumerate() {
            if !visibility.sees(namespace, name) {
                let rights = RequiredRights::on(Right::Configure, namespace, name);
                hidden.push((schedule_at(place), rights));
            }
        }
        for (at, rights) in &hidden {
            let required = self.require_at(at, rights).await;
            required.map_err(Problem::or_watch_if_it_exists)?;
        }
        Ok(())
    }

    /// Refuses a plan unless the caller has the rights that each change would need as a separate call.
    pub(super) async fn require_for_plan(&self, plan: &[PlannedChange]) -> Result<(), Problem> {
        for planned in plan {
            for command in planned.commands() {
                let rights = self.rights_for(command);
                self.require_at(&planned.declared_at, &rights).await?;
            }
        }
        Ok(())
    }

    /// Requires `rights`, and adds `at` to the error. `at` is the resource's field path in the declaration; empty for a deletion.
    async fn require_at(&self, at: &str, rights: &RequiredRights) -> Result<(), Problem> {
        match self.require_all(rights).await {
            Err(problem) if !at.is_empty() => Err(problem.with("field", at)),
            judged => judged,
        }
    }
}
