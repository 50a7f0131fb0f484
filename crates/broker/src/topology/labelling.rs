//! Labels: given when something is declared, or changed key by key.

use ticketrail_core::command::{CreateLabelled, Creation, UpdateLabels};
use ticketrail_core::{Command, Labelled, Labels, Outcome, State};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::broker::Broker;
use crate::broker::state::{Written, done};
use crate::input::namespace::namespace_or_default;

impl Broker {
    /// Makes a namespace, queue, exchange or binding, or finds it made, and sets these labels on it in the same command. Tells whether it was
    /// made; of a namespace that is not known, and told as false.
    ///
    /// # Errors
    /// Those of the call that makes it without labels; the labels are too large with those that it has, or for the cluster.
    pub async fn declare(
        &self,
        mut creation: Creation,
        labels: Labels,
        deadline: Instant,
    ) -> Result<Written<bool>, Problem> {
        if labels.is_empty() {
            return self.declare_without_labels(creation, deadline).await;
        }
        let namespace = match &mut creation {
            Creation::Namespace(c) => &mut c.namespace,
            Creation::Queue(c) => &mut c.namespace,
            Creation::Exchange(c) => &mut c.namespace,
            Creation::Binding(c) => &mut c.namespace,
        };
        *namespace = namespace_or_default(namespace).to_owned();
        if let Creation::Queue(c) = &mut creation {
            // Whether granting is paused is not a matter of declaring.
            let is_paused = |state: &State| {
                let there = state.queue(&c.namespace, &c.queue);
                there.is_some_and(|there| there.settings.paused)
            };
            c.settings.paused = self.read(deadline, is_paused).await?;
        }
        let command = Command::CreateLabelled(CreateLabelled { creation, labels });
        self.write(command, deadline, |outcome| match *outcome {
            Outcome::Queue { created, .. } | Outcome::Declared { created } => Some(created),
            Outcome::Done => Some(false),
            _ => None,
        })
        .await
    }

    async fn declare_without_labels(
        &self,
        creation: Creation,
        deadline: Instant,
    ) -> Result<Written<bool>, Problem> {
        let (position, value) = match creation {
            Creation::Namespace(c) => {
                let written = self.create_namespace(&c.namespace, deadline).await?;
                (written.position, false)
            }
            Creation::Queue(c) => {
                let written = self
                    .create_queue(&c.namespace, &c.queue, c.settings, deadline)
                    .await?;
                (written.position, written.value.created)
            }
            Creation::Exchange(c) => {
                return self
                    .create_exchange(&c.namespace, &c.exchange, c.settings, deadline)
                    .await;
            }
            Creation::Binding(c) => {
                return self.create_binding(&c.namespace, c.binding, deadline).await;
            }
        };
        Ok(Written { position, value })
    }

    /// Sets and removes labels, and tells all that there are then. With nothing to set or remove it writes nothing.
    ///
    /// # Errors
    /// The subject is not there; the labels are too large with those that stay, or for the cluster; the cluster is being upgraded.
    pub async fn update_labels(
        &self,
        namespace: &str,
        subject: Labelled,
        set: Labels,
        remove: Vec<String>,
        deadline: Instant,
    ) -> Result<Written<Labels>, Problem> {
        let namespace = namespace_or_default(namespace);
        let only_reads = set.is_empty() && remove.is_empty();
        let command = Command::UpdateLabels(UpdateLabels {
            namespace: namespace.to_owned(),
            subject: subject.clone(),
            set,
            remove,
        });
        let position = if only_reads {
            // Clients find out by this whether all nodes know labels.
            self.log().await_version(&command, deadline).await?;
            self.log().read_barrier(deadline).await?;
            None
        } else {
            self.write(command, deadline, done).await?.position
        };
        let found = self
            .replica()
            .with_state(|state| state.labels_by_name(namespace, &subject));
        let value = found.map_err(|rejection| self.log().problem(&rejection))?;
        Ok(Written { position, value })
    }
}
