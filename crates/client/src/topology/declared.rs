//! Applying and exporting a namespace's whole topology as one declaration.

use ticketrail_api::v1;

use crate::client::Client;
use crate::client::call::Repeat;
use crate::error::Result;

impl Client {
    /// Makes the namespace match the declaration, and returns the changes; `validate_only` only previews them. The namespace of the
    /// request is filled in. Undeclared objects are kept, unless `delete_others` is set.
    ///
    /// ```no_run
    /// use ticketrail_client::Client;
    /// use ticketrail_client::proto::{ApplyTopologyRequest, DeclaredQueue, Topology};
    ///
    /// # async fn example(client: Client) -> ticketrail_client::Result<()> {
    /// let queue = |name: &str| DeclaredQueue {
    ///     name: name.to_owned(),
    ///     ..DeclaredQueue::default()
    /// };
    /// let topology = Topology {
    ///     queues: vec![queue("orders"), queue("invoices")],
    ///     ..Topology::default()
    /// };
    /// let request = ApplyTopologyRequest {
    ///     topology: Some(topology),
    ///     ..ApplyTopologyRequest::default()
    /// };
    /// let changes = client.apply_topology(request).await?;
    /// println!("{} changes", changes.len());
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// `INVALID_FIELD` (nothing was done); those of the calls that it stands for; and the errors common to all calls: see
    /// [`Error`](crate::Error). The call is not retried if its outcome is unknown, since the answer would not list the earlier changes.
    /// Calling again makes the remaining ones.
    pub async fn apply_topology(
        &self,
        mut request: v1::ApplyTopologyRequest,
    ) -> Result<Vec<v1::TopologyChange>> {
        request.namespace = self.namespace.clone();
        if let Some(topology) = &request.topology {
            let mut labels = vec![&topology.labels];
            labels.extend(topology.queues.iter().map(|queue| &queue.labels));
            labels.extend(topology.exchanges.iter().map(|exchange| &exchange.labels));
            labels.extend(topology.bindings.iter().map(|binding| &binding.labels));
            self.check_labels(labels).await?;
            for settings in topology.queues.iter().flat_map(|queue| &queue.settings) {
                self.check_settings(settings).await?;
            }
            for exchange in &topology.exchanges {
                if let Some(settings) = &exchange.settings {
                    self.check_exchange_settings(settings).await?;
                }
            }
            if let Some(binding) = topology.bindings.iter().find(|it| !it.filter.is_empty()) {
                self.check_binding_filter(binding).await?;
            }
            if !topology.schedules.is_empty() {
                self.check_field_of_0_4_0("topology.schedules").await?;
            }
            if !topology.policies.is_empty() {
                self.check_field_of_0_5_0("topology.policies").await?;
            }
            let mut groups = topology.queues.iter().flat_map(|queue| &queue.groups);
            if let Some(group) = groups.next() {
                self.check_group(&group.name).await?;
            }
            for queue in &topology.queues {
                for group in &queue.groups {
                    if let Some(settings) = &group.settings {
                        self.check_group_settings(settings).await?;
                    }
                }
            }
        }
        let repeat = match request.validate_only {
            true => Repeat::Always,
            false => Repeat::IfNothingDone,
        };
        let response = self.call(repeat, request).await?;
        Ok(response.changes)
    }

    /// All queues, exchanges, bindings, schedules and policies of the namespace, as [`apply_topology`](Client::apply_topology) takes them.
    ///
    /// # Errors
    ///
    /// `NAMESPACE_NOT_FOUND`, `TOPOLOGY_TOO_LARGE`; and the errors common to all calls: see [`Error`](crate::Error).
    pub async fn export_topology(&self) -> Result<v1::Topology> {
        let request = v1::ExportTopologyRequest {
            namespace: self.namespace.clone(),
        };
        let response = self.call(Repeat::Always, request).await?;
        Ok(response.topology.unwrap_or_default())
    }
}
