//! A leader that is heard and cannot be reached, and what the nodes say of their health.

use std::time::Duration;

use ticketrail_broker::Unhealthy;
use tokio::time::{sleep, timeout};

use super::world::World;

/// Within this a node says that it is not well, or that it is again.
const TOLD_WITHIN: Duration = Duration::from_secs(6);
const LOOK_EVERY: Duration = Duration::from_millis(50);

impl World {
    /// The node says so and no other one does, until the way is open again.
    pub(crate) async fn bar_from_leader(&mut self, node: u64) {
        self.all_get_well().await;
        let Some(leader) = self.leader().filter(|leader| *leader != node) else {
            return;
        };
        self.network.bar(Some((node, leader)));
        self.wait_for(|unhealthy| !unhealthy.is_empty()).await;
        self.pause(0, 2_000).await;
        let unhealthy = self.unhealthy();
        let is_told =
            matches!(unhealthy[..], [(id, Unhealthy::LeaderUnreachable { .. })] if id == node);
        if !is_told && self.leader() == Some(leader) {
            let told = format!("n{node} cannot reach its leader, and not well are: {unhealthy:?}");
            self.history.violation(told);
        }
        self.network.bar(None);
        self.all_get_well().await;
    }

    /// No alarm outlasts its trouble.
    pub(crate) async fn all_get_well(&self) {
        if !self.wait_for(<[_]>::is_empty).await {
            let told = format!("nothing is wrong, and not well are: {:?}", self.unhealthy());
            self.history.violation(told);
        }
    }

    async fn wait_for(&self, is_so: impl Fn(&[(u64, Unhealthy)]) -> bool) -> bool {
        let seen = async {
            while !is_so(&self.unhealthy()) {
                sleep(LOOK_EVERY).await;
            }
        };
        timeout(TOLD_WITHIN, seen).await.is_ok()
    }

    fn unhealthy(&self) -> Vec<(u64, Unhealthy)> {
        let running = self.network.running().into_iter();
        running
            .filter_map(|node| Some((node.id, node.life.look(|| node.broker.health()).unhealthy?)))
            .collect()
    }
}
