//! The calls that create and delete namespaces and set their quotas. Only administrators may use them.

use ticketrail_core::command::{CreateNamespace, Creation, DeleteNamespace, SetQuota};
use ticketrail_core::{Command, Labels};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::{Committed, done};
use crate::input::names::Namespace;
use crate::input::valid::Valid;

impl AuthorizedBroker {
    /// Creates a namespace unless it exists. Returns it, and whether it is new.
    ///
    /// # Errors
    /// Bad name; too many.
    pub async fn create_namespace(
        &self,
        Namespace(namespace): Namespace<'_>,
        Valid(labels): Valid<Labels>,
        deadline: Instant,
    ) -> Result<Committed<(v1::Namespace, bool)>, Problem> {
        // Check first whether the namespace exists: the command's outcome does not say whether it was created.
        let existed = self
            .broker()
            .read(deadline, |state| state.has_namespace(namespace))
            .await?;
        let creation = Creation::Namespace(CreateNamespace {
            namespace: namespace.to_owned(),
        });
        let committed = self.declare(creation, labels, deadline).await?;
        Ok(committed.map(|_| (self.known_namespace(namespace), !existed)))
    }

    /// Sets the limits of a namespace. An omitted limit is left unchanged, and a value of 0 removes the limit.
    ///
    /// # Errors
    /// No such namespace; the cluster is being upgraded.
    pub async fn set_quota(
        &self,
        mut quota: SetQuota,
        deadline: Instant,
    ) -> Result<Committed<v1::Namespace>, Problem> {
        let namespace = Namespace::new(&quota.namespace)?.0.to_owned();
        quota.namespace.clone_from(&namespace);
        let committed = self
            .perform(&namespace, &Command::SetQuota(quota), deadline, done)
            .await?;
        Ok(committed.map(|()| self.known_namespace(&namespace)))
    }

    /// Removes an empty namespace.
    ///
    /// # Errors
    /// Not found; not empty; the default one.
    pub async fn delete_namespace(
        &self,
        Namespace(namespace): Namespace<'_>,
        deadline: Instant,
    ) -> Result<Committed<()>, Problem> {
        let command = Command::DeleteNamespace(DeleteNamespace {
            namespace: namespace.to_owned(),
        });
        let mut line = self.removal_log("deleted a namespace", namespace, "");
        let deleting = self.perform_whole(namespace, &command, deadline);
        let committed = line.outcome(deleting).await?;
        line.done(None);
        let access = self.broker().access();
        if access.shards.follows_main() {
            // This frees the name. If `main` is away, the background does that later.
            let _ = access.catch_up_within(deadline).await;
        }
        Ok(committed.map(drop))
    }
}
