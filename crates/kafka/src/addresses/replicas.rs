//! The replicas that a client is told. Kafka's tools take a replica that is not in sync for a failure, and wait for it during a rolling restart.

use std::sync::Arc;

use ticketrail_gateway::{Gateway, MemberHealth};

use super::PROTOCOL;
use super::rules::{Brokers, SINGLE_ID, broker_id};
use crate::wire::DescribedPartition;

/// The members of the cluster. Each has every record.
#[derive(Default)]
pub(crate) struct Replicas(Vec<MemberHealth>);

impl Replicas {
    pub(crate) async fn find(gateway: &Arc<Gateway>) -> Self {
        Self(gateway.member_health(PROTOCOL).await)
    }

    /// A partition of a topic. Its leader stands first, or tools would report that it is not the preferred one.
    pub(crate) fn partition(&self, topic: &str, brokers: &Brokers) -> DescribedPartition {
        let leader_id = brokers.choose(topic).id;
        let mut partition = DescribedPartition {
            leader_id,
            ..Default::default()
        };
        for (id, is_in_sync) in self.led_by(leader_id) {
            partition.replica_nodes.push(id);
            if is_in_sync {
                partition.isr_nodes.push(id);
            } else if brokers.all().iter().all(|broker| broker.id != id) {
                partition.offline_replicas.push(id);
            }
        }
        partition
    }

    /// The leader and the other voters, each with whether it is in sync.
    fn led_by(&self, leader_id: i32) -> Vec<(i32, bool)> {
        let mut all = vec![(leader_id, true)];
        for member in &self.0 {
            let id = broker_id(member.id);
            // The single broker stands for all healthy nodes.
            let is_covered = leader_id == SINGLE_ID && member.is_healthy;
            if id == leader_id {
                all[0].1 = member.is_healthy;
            } else if member.is_voter && !is_covered {
                all.push((id, member.is_healthy));
            }
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use ticketrail_core::NodeId;

    use super::*;

    #[test]
    fn every_voter_is_a_replica_and_only_a_healthy_one_is_in_sync() {
        let member = |id, is_voter, is_healthy| MemberHealth {
            id: NodeId(id),
            is_voter,
            is_healthy,
        };
        let replicas = Replicas(vec![
            member(1, true, true),
            member(2, true, false),
            member(3, false, true),
            member(4, false, false),
        ]);
        assert_eq!(replicas.led_by(1), [(1, true), (2, false)]);
        assert_eq!(replicas.led_by(2), [(2, false), (1, true)]);
        assert_eq!(replicas.led_by(3), [(3, true), (1, true), (2, false)]);
        assert_eq!(replicas.led_by(SINGLE_ID), [(0, true), (2, false)]);
    }
}
