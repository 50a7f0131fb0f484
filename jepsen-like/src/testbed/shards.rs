//! The second shard, in the steps of `docs/scaling.md`. The harness prepares all nodes as one group, so that its faults reach all links.

use std::fmt::Write as _;
use std::fs;

use anyhow::{Context as _, Result};
use ticketrail_proto::v1::{CreateShardRequest, PlaceNamespaceRequest};
use ticketrail_tests::cluster::{NodeId, READY_WITHIN, Refused, secs, until, within};

use super::Machines;
use crate::shard::Shard;

/// The sections of the settings that name a namespace. AMQP 0-9-1's clients name it themselves.
const PORTS: [&str; 4] = ["redis", "sqs", "kafka", "activemq"];

impl Machines {
    /// Rewrites the settings of a new node, so that it founds or joins only its own shard.
    pub(super) fn confine_to_shard(&self, id: NodeId) -> Result<()> {
        let (shard, file) = (self.shards[&id], self.cluster.settings_file(id));
        let is_own = |id: &NodeId| self.shards.get(id) == Some(&shard);
        let mut settings = String::new();
        if shard != Shard::MAIN {
            writeln!(settings, "shard = '{}'", shard.name())?;
        }
        let namespace = Shard::of_ports(self.shard_count).namespace();
        for port in PORTS {
            writeln!(settings, "{port}.namespace = '{namespace}'")?;
        }
        for line in fs::read_to_string(&file)?.lines() {
            let (name, value) = line.split_once(" = ").unwrap_or_default();
            let value = match name {
                "cluster_id" => format!("{:032x}", self.cluster.cluster_id() ^ shard.0 as u128),
                "bootstrap" => {
                    let members = (1..).zip(value.trim_matches('"').split(','));
                    let own = members.filter(|(id, _)| is_own(id));
                    Vec::from_iter(own.map(|(_, member)| member)).join(",")
                }
                "join" => {
                    let own = self.cluster.running().into_iter().filter(is_own);
                    Vec::from_iter(own.map(|id| self.cluster.address(id))).join(",")
                }
                _ => {
                    writeln!(settings, "{line}")?;
                    continue;
                }
            };
            writeln!(settings, "{name} = '{value}'")?;
        }
        Ok(fs::write(file, settings)?)
    }

    /// Adds the second shard to the cluster, and gives it its namespace.
    pub(super) async fn add_second_shard(&self) -> Result<()> {
        let shard = Shard::SECOND;
        let member = *self.staying(shard).first().context("it has no node")?;
        let create = CreateShardRequest {
            name: shard.name().to_owned(),
            peer_address: self.cluster.peer_address(member).to_owned(),
        };
        let place = PlaceNamespaceRequest {
            name: shard.namespace().to_owned(),
            shard: shard.name().to_owned(),
        };
        self.cluster.serves(1).await;
        let mut main = self.cluster.on(1).cluster;
        until("the second shard", READY_WITHIN, async || {
            let created = main.create_shard(within(secs(5), create.clone())).await;
            created.map_err(|status| Refused::from(&status))?;
            let placed = main.place_namespace(within(secs(5), place.clone())).await;
            placed.map_err(|status| Refused::from(&status))
        })
        .await;
        Ok(())
    }
}
