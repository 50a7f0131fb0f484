//! Namespaces are created, given a quota, and deleted. All that is for administrators.

use ticketrail_core::command::{CreateNamespace, Creation, DeleteNamespace, SetQuota};
use ticketrail_core::{Command, Labels};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::broker::on_behalf::OnBehalf;
use crate::broker::state::{Written, done};
use crate::input::namespace::namespace_or_default;

impl OnBehalf {
    /// Creates a namespace unless it exists.
    ///
    /// # Errors
    /// Bad name; too many.
    pub async fn create_namespace(
        &self,
        namespace: &str,
        deadline: Instant,
    ) -> Result<Written<()>, Problem> {
        let namespace = namespace.to_owned();
        let creation = Creation::Namespace(CreateNamespace { namespace });
        let written = self.declare(creation, Labels::default(), deadline).await?;
        Ok(Written {
            position: written.position,
            value: (),
        })
    }

    /// Sets the limits of a namespace. One that is not given stays, and 0 removes one.
    ///
    /// # Errors
    /// No such namespace; the cluster is being upgraded.
    pub async fn set_quota(
        &self,
        mut quota: SetQuota,
        deadline: Instant,
    ) -> Result<Written<()>, Problem> {
        let namespace = namespace_or_default(&quota.namespace).to_owned();
        quota.namespace.clone_from(&namespace);
        self.perform(&namespace, &Command::SetQuota(quota), deadline, done)
            .await
    }

    /// Removes an empty namespace.
    ///
    /// # Errors
    /// Not found; not empty; the default one.
    pub async fn delete_namespace(
        &self,
        namespace: &str,
        deadline: Instant,
    ) -> Result<Written<()>, Problem> {
        let namespace = namespace_or_default(namespace);
        let command = Command::DeleteNamespace(DeleteNamespace {
            namespace: namespace.to_owned(),
        });
        let written = self.perform_whole(namespace, &command, deadline).await?;
        Ok(Written {
            position: written.position,
            value: (),
        })
    }
}
