//! The election after a leader's death, which the followers decide within a few round trips.

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use ticketrail_broker::Valid;
use ticketrail_core::NodeId;
use tokio::time::{Instant, sleep, timeout};

use super::clients::plain_settings;
use super::run::{Options, on_virtual_time};
use super::world::World;
use crate::handle::Handle;
use crate::names;

/// What takes longer never happens.
const PATIENCE: Duration = Duration::from_secs(60);

/// Kills the leader of three nodes when only the follower with the higher id has the last entry. Returns the elections that it takes
/// until that follower leads.
///
/// # Panics
/// When it does not come to lead.
#[must_use]
pub fn elections_until_the_longer_log_leads(options: Options) -> u64 {
    on_virtual_time(async {
        let mut world = World::new(options);
        world.restart_the_dead().await;
        let stop = Arc::new(AtomicBool::new(false));
        let formed = world.form(&mut world.client(u64::MAX, &stop)).await;
        formed.expect("a cluster is formed");
        let dead = world.leader().expect("it has a leader");
        let mut followers = world.network.running();
        let place = followers.iter().position(|node| node.id == dead);
        let leader = followers.remove(place.expect("the leader runs"));
        let term = leader.broker.replica().leadership().borrow().term;

        world.network.cut((dead, followers[0].id));
        let admin = Handle::of_node(&leader.broker);
        let written = leader.life.spawn(async move {
            let deadline = Instant::now() + PATIENCE;
            let created = admin.create_queue(
                names::name("", "last"),
                admin.valid(plain_settings()),
                Valid::no_labels(),
                deadline,
            );
            created.await.expect("a majority has it");
        });
        written.await.expect("the call does not panic");
        world.crash(dead);
        for node in &followers {
            let replica = node.broker.replica().clone();
            let succeeds = async move { replica.succeed(NodeId(dead), term).await };
            drop(node.life.spawn(succeeds));
        }
        let elected = async {
            while world.leader() != Some(followers[1].id) {
                sleep(Duration::from_millis(1)).await;
            }
        };
        let elected = timeout(PATIENCE, elected).await;
        elected.expect("the follower with the longer log leads");
        let now = followers[1].broker.replica().leadership().borrow().term;
        now - term
    })
}
