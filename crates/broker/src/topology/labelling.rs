//! Sets and removes individual labels. Labels that come with a declaration are handled in `declaring`.

use ticketrail_core::command::UpdateLabels;
use ticketrail_core::{Command, Labelled, Labels, Right};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::{Committed, done};
use crate::input::labels::check_removed_labels;
use crate::input::names::{Name, Namespace};
use crate::input::valid::Valid;

impl AuthorizedBroker {
    /// Sets and removes labels, and returns all resulting labels. With nothing to set or remove it writes nothing.
    ///
    /// # Errors
    /// The subject does not exist; the resulting labels exceed the size limit of the subject or the cluster; the cluster is being upgraded.
    pub async fn update_labels(
        &self,
        Namespace(namespace): Namespace<'_>,
        Valid(subject): Valid<Labelled>,
        Valid(set): Valid<Labels>,
        remove: Vec<String>,
        deadline: Instant,
    ) -> Result<Committed<Labels>, Problem> {
        check_removed_labels(&remove, &set)?;
        let only_reads = set.is_empty() && remove.is_empty();
        let command = Command::UpdateLabels(UpdateLabels {
            namespace: namespace.to_owned(),
            subject: subject.clone(),
            set,
            remove,
        });
        let position = if only_reads {
            self.require_watch(namespace, &subject).await?;
            // Check the version even for a read: clients send an empty update to find out whether all nodes support labels.
            self.log().await_version(&command, deadline).await?;
            self.log().read_barrier(deadline).await?;
            None
        } else {
            let committed = self.perform(namespace, &command, deadline, done);
            committed.await?.position
        };
        let found = self
            .replica()
            .with_state(|state| state.labels_by_name(namespace, &subject));
        let value = found.map_err(|rejection| self.problem_in(namespace, &rejection))?;
        Ok(Committed { position, value })
    }

    /// Changes the labels in which a protocol keeps the attributes of an exchange. The right to configure the exchange is enough.
    ///
    /// # Errors
    /// Those of [`Self::update_labels`].
    pub async fn configure_exchange(
        &self,
        exchange: Name<'_>,
        Valid(set): Valid<Labels>,
        remove: Vec<String>,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let (namespace, name) = exchange.parts();
        check_removed_labels(&remove, &set)?;
        self.require(Right::Configure, namespace, name).await?;
        let command = Command::UpdateLabels(UpdateLabels {
            namespace: namespace.to_owned(),
            subject: Labelled::Exchange(name.to_owned()),
            set,
            remove,
        });
        self.write_checked(namespace, self.act_of(&command), &command, deadline, done)
            .await
            .map(drop)
    }
}
