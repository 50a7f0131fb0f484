//! A leader that only a minority follows withholds its heartbeats, so that the others can elect a new one.
//!
//! A node that hears a leader refuses to vote. With four or more voters, a leader without a majority could block every election that way.
//! openraft's `quorum_loss_probe_interval` solves this too, but turns each stall of two thirds of the election timeout into an election.

use std::sync::Weak;
use std::time::Duration;

use super::Node;
use crate::runtime::Runtime;

/// Runs until the node is dropped.
pub(crate) async fn run<R: Runtime>(node: Weak<Node<R>>, election_timeout: Duration) -> Option<()> {
    loop {
        let (leadership, begun) = {
            let shared = &node.upgrade()?.shared;
            shared.muted().clear();
            (*shared.leadership.borrow(), shared.answered.now())
        };
        R::sleep(election_timeout).await;
        let node = node.upgrade()?;
        let has_led = leadership.is_leader && *node.shared.leadership.borrow() == leadership;
        if !has_led || node.is_confirmed_since(begun) {
            continue;
        }
        let voters = node.rollback.voters();
        for peer in node.shared.answered.peers_since(begun) {
            if voters.contains(&peer.0) {
                node.shared.muted().push((peer, leadership.term));
            }
        }
        drop(node);
        // Long enough for the followers' timeout and an election. Then the leader tries again, since its majority may be back.
        R::sleep(election_timeout * 2).await;
    }
}
