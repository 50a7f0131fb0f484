//! How far an upgrade of the nodes' programs is, and what it waits for.

use ticketrail_client::proto::{GetClusterResponse, Node};
use ticketrail_views::overview::{Answers, KnownNode};

/// A pending upgrade: a state machine version that some nodes support, but that is not active yet.
pub(super) struct Upgrade {
    in_force: u32,
    pub(super) to: u32,
    /// The nodes that hold up the upgrade, as (node id, what the operator should do).
    pub(super) waits_for: Vec<(u64, String)>,
}

impl Upgrade {
    /// The pending upgrade; `None` if no responding node supports a version newer than the active one.
    pub(super) fn of(newest: &GetClusterResponse, answers: &Answers) -> Option<Self> {
        let nodes = answers.nodes();
        let known: Vec<(&KnownNode, Option<u32>)> = nodes
            .iter()
            .map(|node| (node, known(node, answers)))
            .collect();
        let in_force = newest.state_machine_version;
        let to = known.iter().filter_map(|(_, version)| *version).max()?;
        // Version 0 means that the cluster has applied no entry yet, so there is nothing to upgrade.
        if in_force == 0 || to <= in_force {
            return None;
        }
        let waits_for = known.into_iter().filter_map(|(node, version)| {
            let why = match version {
                Some(version) if version >= to => return None,
                Some(version) => format!("its program knows version {version}: upgrade it"),
                None if node.error.is_some() => {
                    "it does not answer: start it, or remove it for good".to_owned()
                }
                None => "its program is not known here: name its endpoint, too".to_owned(),
            };
            Some((node.node_id, why))
        });
        Some(Self {
            in_force,
            to,
            waits_for: waits_for.collect(),
        })
    }
}

impl std::fmt::Display for Upgrade {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { in_force, to, .. } = self;
        if self.waits_for.is_empty() {
            return write!(f, "upgrade: state version {to} begins in a moment");
        }
        write!(
            f,
            "upgrade: the cluster stays at state version {in_force}, and any node can go back, until all know version {to}"
        )?;
        for (id, why) in &self.waits_for {
            write!(f, "\n  waits for node {id}: {why}")?;
        }
        Ok(())
    }
}

/// The newest state machine version that a node supports, as reported by the node itself, or else by the leader.
fn known(node: &KnownNode<'_>, answers: &Answers) -> Option<u32> {
    let entry = |seen: &GetClusterResponse| -> Option<u32> {
        let mut members = seen.nodes.iter();
        let member: &Node = members.find(|member| member.node_id == node.node_id)?;
        Some(member.state_machine_version_max)
    };
    if let Some(own) = node.own {
        // Release 0.1.0 does not report its state version, which is 1.
        return Some(entry(own).unwrap_or_default().max(1));
    }
    let told = answers.seen().filter_map(entry).max()?;
    Some(told).filter(|version| *version > 0)
}
