//! Lists the nodes' metrics addresses for Prometheus' service discovery (`http_sd_configs`), so that nodes can be added and removed
//! without changing Prometheus' configuration.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use futures::future::join_all;
use ticketrail_core::NodeId;

use crate::node::Node;

/// The last known metrics address of each node. A node that is down stays a target, or nobody would notice that it is down.
#[derive(Debug, Default)]
pub(super) struct Targets(Mutex<BTreeMap<NodeId, Option<String>>>);

impl Targets {
    /// The members of the cluster, as JSON.
    pub(super) async fn json(&self, node: &Node) -> String {
        let members = node.broker.replica().status().members;
        let others = members.keys().filter(|member| **member != node.id);
        let asked = others.map(|member| async { (*member, node.peers.hello(*member).await) });
        let answers = join_all(asked).await;
        let mut known = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        for (member, answer) in answers {
            if let Ok(greeting) = answer {
                known.insert(member, greeting.metrics_address);
            }
        }
        let own = node.peers.metrics_address();
        known.insert(node.id, own.map(str::to_owned));
        known.retain(|member, _| members.contains_key(member));
        let addresses = members.iter().filter_map(|(id, member)| {
            let address = match known.get(id) {
                Some(told) => told.clone(),
                // The member has been down since this process started. Most clusters use the same metrics port on all nodes.
                None => on_the_port_of(own?, &member.address.peer),
            };
            Some((*id, address?))
        });
        as_json(addresses)
    }
}

/// Combines the host of `host_of` with the port of `address`.
pub(crate) fn on_the_port_of(address: &str, host_of: &str) -> Option<String> {
    let (_, port) = address.rsplit_once(':')?;
    let (host, _) = host_of.rsplit_once(':')?;
    Some(format!("{host}:{port}"))
}

/// Formats the targets as JSON. The addresses are `host:port`, so they need no escaping.
fn as_json(addresses: impl Iterator<Item = (NodeId, String)>) -> String {
    let target = |(node, address): (NodeId, String)| {
        format!(r#"{{"targets":["{address}"],"labels":{{"__meta_ticketrail_node_id":"{node}"}}}}"#)
    };
    let targets: Vec<String> = addresses.map(target).collect();
    format!("[{}]\n", targets.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_was_never_heard_of_is_looked_for_at_the_usual_port() {
        let found = on_the_port_of("10.0.0.1:7600", "[fe80::2]:7500");
        assert_eq!(found.as_deref(), Some("[fe80::2]:7600"));
    }

    #[test]
    fn targets_are_what_prometheus_reads() {
        let addresses = [(NodeId(1), "a:1".to_owned()), (NodeId(2), "b:1".to_owned())];
        assert_eq!(
            as_json(addresses.into_iter()),
            "[{\"targets\":[\"a:1\"],\"labels\":{\"__meta_ticketrail_node_id\":\"1\"}},\
              {\"targets\":[\"b:1\"],\"labels\":{\"__meta_ticketrail_node_id\":\"2\"}}]\n"
        );
        assert_eq!(as_json(std::iter::empty()), "[]\n");
    }
}
