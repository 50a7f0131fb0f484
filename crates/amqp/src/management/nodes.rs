//! `/api/nodes`. A node knows only its own memory and disk, and the alarms of the others.

use http::header::HOST;
use serde_json::{Value, json};
use ticketrail_broker::{Bound, Problem};
use ticketrail_core::NodeId;
use ticketrail_proto::v1;

use super::answer::{self, Answer};
use super::listing::Listing;
use super::request::{Request, node_name};

const ALARMS: [(&str, Bound); 2] = [
    ("mem_alarm", Bound::Memory),
    ("disk_free_alarm", Bound::Disk),
];

impl Request<'_> {
    pub(super) async fn nodes(&self) -> Result<Answer, Problem> {
        let mut listing = Listing::new(self).await?;
        for (node, described) in self.describe_nodes().await? {
            listing.add(&node_name(node), || described).await?;
        }
        listing.finish(self).await
    }

    /// Monitors make up a name such as `rabbit@node-2`, often from the first word of the host that they call. That one means this node.
    pub(super) async fn node_named(&self, name: &str) -> Result<Answer, Problem> {
        let (_, wanted) = name.split_once('@').unwrap_or_default();
        let host = self
            .head
            .headers
            .get(HOST)
            .and_then(|host| host.to_str().ok());
        let is_called = host.and_then(|host| host.split(['.', ':']).next()) == Some(wanted);
        let nodes = self.describe_nodes().await?;
        let by_id = nodes
            .iter()
            .find(|(node, _)| format!("node-{}", node.0) == wanted);
        let own_id = self.api.gateway.node_id;
        let own = nodes.iter().find(|(node, _)| is_called && *node == own_id);
        Ok(match by_id.or(own) {
            Some((_, described)) => answer::ok(&self.query.columns_of(described.clone())),
            None => answer::not_found(&format!("no such node; this one is `{}`", self.node())),
        })
    }

    /// The nodes that do not answer. A follower hears only from the leader, so it asks every node for its workers.
    pub(super) async fn silent_nodes(&self) -> Result<Vec<NodeId>, Problem> {
        let request = v1::ListConsumersRequest {
            all_namespaces: true,
            consumers_per_queue: Some(0),
            ..Default::default()
        };
        let query = self.broker.worker_query(&request, self.deadline).await?;
        let reports = self.api.gateway.worker_reports(query, self.deadline).await;
        Ok(reports.unanswered)
    }

    async fn describe_nodes(&self) -> Result<Vec<(NodeId, Value)>, Problem> {
        let silent = self.silent_nodes().await?;
        let gateway = &self.api.gateway;
        let status = gateway.cluster_status(self.broker.caller())?;
        let mut nodes = Vec::new();
        for member in &status.nodes {
            let node = NodeId(member.node_id);
            let is_running = !silent.contains(&node);
            let mut described =
                json!({ "name": node_name(node), "type": "disc", "running": is_running });
            if is_running {
                // As with RabbitMQ's Khepri, no part of a cluster goes on without a majority.
                described["partitions"] = json!([]);
                for (name, bound) in ALARMS {
                    if let Some(is_raised) = self.alarm(node, bound) {
                        described[name] = is_raised.into();
                    }
                }
            }
            if node == gateway.node_id {
                if let Some(memory) = gateway.admission().level(Bound::Memory) {
                    described["mem_used"] = memory.used.into();
                    described["mem_limit"] = memory.max.into();
                }
                if let Some(disk) = &status.disk {
                    described["disk_free"] = disk.free_bytes.into();
                    described["disk_free_limit"] = disk.free_bytes_min.into();
                }
            }
            nodes.push((node, described));
        }
        Ok(nodes)
    }

    /// `None` if it is not known. Any node's alarm blocks all nodes, but they learn of only one.
    fn alarm(&self, node: NodeId, bound: Bound) -> Option<bool> {
        let admission = self.api.gateway.admission();
        if node == self.api.gateway.node_id {
            return admission.level(bound).map(|level| level.short);
        }
        let blocked = *admission.blocked().borrow();
        match blocked {
            None => Some(false),
            Some(known) => (known.bound == bound && known.elsewhere == Some(node)).then_some(true),
        }
    }
}
