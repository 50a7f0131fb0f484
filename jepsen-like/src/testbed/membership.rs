//! Nodes that join and leave, in the steps of `docs/membership.md`.

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use ticketrail_proto::v1::RemoveNodeRequest;
use ticketrail_tests::cluster::members::Entrance;
use ticketrail_tests::cluster::{NodeId, Refused, secs, within};

use super::{Machines, namespaces};
use crate::shard::Shard;

impl Machines {
    /// Starts a node that joins by itself.
    pub(crate) fn add_node(&mut self, shard: Shard) -> Result<NodeId> {
        self.last_id += 1;
        self.shards.insert(self.last_id, shard);
        self.cluster.prepare_node(self.last_id, Entrance::Join);
        self.install(self.last_id).map(|()| self.last_id)
    }

    /// Asks the cluster to remove a running node. If that fails, the next repair asks again.
    pub(crate) async fn remove_node(&mut self, id: NodeId) {
        self.retiring.insert(id);
        let _ = self.request_removal(id).await;
    }

    /// Kills a node for good, and starts its successor.
    pub(crate) async fn replace_node(&mut self, id: NodeId) -> Result<()> {
        self.kill(&[id]).await?;
        self.retiring.insert(id);
        self.add_node(self.shards[&id]).map(drop)
    }

    /// Takes one step towards shards of the original size in which all members are intact and vote, and no quota is full.
    ///
    /// # Errors
    /// Says what is left to do.
    pub(crate) async fn repair(&mut self) -> Result<()> {
        for shard in Shard::all(self.shard_count) {
            self.repair_shard(shard).await?;
        }
        Ok(())
    }

    async fn repair_shard(&mut self, shard: Shard) -> Result<()> {
        self.lift_quota(shard).await?;
        let staying = self.staying(shard);
        let view = self
            .cluster
            .view(staying[0])
            .await
            .map_err(|refused| anyhow!("node {}: {refused}", staying[0]))?;
        ensure!(!view.changing_voters, "the voters are changing");
        for id in &staying {
            ensure!(
                view.nodes
                    .iter()
                    .any(|node| node.node_id == *id && node.voter),
                "node {id} does not vote"
            );
        }
        if staying.len() < self.size {
            bail!("node {} is joining", self.add_node(shard)?);
        } else if staying.len() > self.size {
            self.retiring.insert(staying[0]);
        }
        while let Some(&id) = self.retiring.iter().find(|id| self.shards[id] == shard) {
            self.request_removal(id)
                .await
                .with_context(|| format!("node {id} is not removed"))?;
            self.kill(&[id]).await?;
            self.retiring.remove(&id);
            self.retired_logs.push((id, self.cluster.log_text(id)));
            let data = self.cluster.data_dir(id);
            self.cluster.forget(id);
            self.ports.remove(&id);
            std::fs::remove_dir_all(data.parent().context("a node has a folder")?)?;
            if self.in_namespaces {
                namespaces::delete(id)?;
            }
        }
        Ok(())
    }

    async fn request_removal(&self, node_id: NodeId) -> Result<()> {
        let mut other = self.cluster.on(self.staying(self.shards[&node_id])[0]);
        let answer = other
            .cluster
            .remove_node(within(secs(5), RemoveNodeRequest { node_id }))
            .await;
        answer
            .map(drop)
            .map_err(|status| anyhow!("{}", Refused::from(&status)))
    }

    pub(super) fn staying(&self, shard: Shard) -> Vec<NodeId> {
        self.cluster
            .ids()
            .into_iter()
            .filter(|id| self.shards[id] == shard && !self.retiring.contains(id))
            .collect()
    }
}
