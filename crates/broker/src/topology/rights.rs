//! The rights for a declared topology. All of them are judged before anything is changed.

use ticketrail_core::{Right, join_group};
use ticketrail_proto::error::Problem;

use super::declared::DeclaredTopology;
use super::groups::each_group;
use super::plan::{binding_at, exchange_at, queue_at};
use super::planned_change::PlannedChange;
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::required_rights::RequiredRights;

impl AuthorizedBroker {
    /// Refuses to declare a part that the caller may not watch, as if it had to be created: the caller must not learn whether it exists.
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
        for (at, rights) in &hidden {
            let required = self.require_at(at, rights).await;
            required.map_err(Problem::or_watch_if_it_exists)?;
        }
        Ok(())
    }

    /// Refuses a plan unless the caller may make each of its changes by a call of its own.
    pub(super) async fn require_for_plan(&self, plan: &[PlannedChange]) -> Result<(), Problem> {
        for planned in plan {
            for command in planned.commands() {
                let rights = self.rights_for(command);
                self.require_at(&planned.declared_at, &rights).await?;
            }
        }
        Ok(())
    }

    /// `at` is the path of the part in the declaration; empty for what is deleted.
    async fn require_at(&self, at: &str, rights: &RequiredRights) -> Result<(), Problem> {
        match self.require_all(rights).await {
            Err(problem) if !at.is_empty() => Err(problem.with("field", at)),
            judged => judged,
        }
    }
}
