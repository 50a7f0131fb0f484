//! Faults of the links between nodes: by nftables in their namespaces, or by the harness's proxies.

use std::fmt::Write as _;

use anyhow::Result;
use ticketrail_tests::cluster::{Behaviour, NodeId, millis};

use super::Machines;
use super::namespaces::{host, shell, shell_in};

/// What happens to the traffic from one node to another.
#[derive(Clone, Copy)]
pub(crate) enum Impairment {
    /// Nothing arrives.
    Cut,
    /// The first node cannot call the second, but can still answer its calls.
    NoCalls,
    /// In namespaces, 5 % of the packets are lost, and so is all above 500 KiB/s. A proxy delays each piece by 50 ms.
    Slow,
}

impl Machines {
    /// Impairs the links `(from, to)` for which `is_hit` is true.
    pub(crate) fn impair(
        &self,
        how: Impairment,
        is_hit: impl Fn(NodeId, NodeId) -> bool,
    ) -> Result<()> {
        let ids = self.cluster.ids();
        for &to in &ids {
            let senders = ids
                .iter()
                .copied()
                .filter(|from| *from != to && is_hit(*from, to));
            if !self.in_namespaces {
                let behaviour = match how {
                    Impairment::Cut | Impairment::NoCalls => Behaviour::CUT,
                    Impairment::Slow => Behaviour {
                        delay: millis(50),
                        ..Behaviour::FINE
                    },
                };
                senders.for_each(|from| self.cluster.link(from, to, behaviour));
                continue;
            }
            let port = self
                .cluster
                .peer_address(to)
                .rsplit(':')
                .next()
                .unwrap_or_default();
            let calls = format!("tcp dport {port}");
            let conditions = match how {
                Impairment::Cut => vec![""],
                Impairment::NoCalls => vec![calls.as_str()],
                Impairment::Slow => vec![
                    "numgen random mod 100 lt 5",
                    "limit rate over 500 kbytes/second",
                ],
            };
            let mut rules = String::new();
            for from in senders.map(host) {
                for condition in &conditions {
                    write!(
                        rules,
                        "add rule ip faults input ip saddr {from} {condition} drop;"
                    )?;
                }
            }
            if !rules.is_empty() {
                shell_in(to, &format!("nft '{rules}'"))?;
            }
        }
        Ok(())
    }

    pub(super) async fn unplug(&mut self, ids: &[NodeId]) -> Result<()> {
        // Only the kernel can drop packets silently. A frozen process comes closest.
        if !self.in_namespaces {
            return self.pause(ids).await;
        }
        ids.iter()
            .try_for_each(|id| shell(&format!("ip link set node-{id} nomaster")))
    }

    pub(crate) fn heal_network(&self) -> Result<()> {
        for id in self.cluster.ids() {
            if self.in_namespaces {
                shell(&format!("ip link set node-{id} master nodes"))?;
                shell_in(id, "nft flush chain ip faults input")?;
            } else {
                self.cluster.links_of(id, Behaviour::FINE);
            }
        }
        Ok(())
    }
}
