//! Sends clients to other nodes while this node is cut off from the majority or from its leader.

use std::sync::Arc;

use ticketrail_broker::Unhealthy;
use ticketrail_core::NodeId;
use ticketrail_proto::error::{Problem, Reason};
use tokio::sync::watch;

use super::Gateway;
use crate::limits;

/// Whether this node has been without a quorum for longer than an election takes.
#[derive(Clone, Debug, Default)]
pub struct QuorumLoss(Arc<watch::Sender<bool>>);

impl QuorumLoss {
    pub(crate) fn set(&self, is_lost: bool) {
        let changed = |known: &mut bool| std::mem::replace(known, is_lost) != is_lost;
        match (self.0.send_if_modified(changed), is_lost) {
            (true, true) => tracing::warn!("this node cannot reach a majority of the nodes"),
            (true, false) => tracing::info!("this node can reach a majority of the nodes again"),
            (false, _) => {}
        }
    }

    /// Whether the quorum is lost.
    pub(crate) fn is(&self) -> bool {
        *self.0.borrow()
    }

    /// Whether the quorum is marked as lost, and a fresh check finds none either.
    fn is_still(&self, has_quorum: impl FnOnce() -> bool) -> bool {
        if self.is() && has_quorum() {
            // The quorum has returned since the last check.
            self.set(false);
        }
        self.is()
    }

    /// Resolves when the quorum is lost.
    pub async fn begins(&self) {
        let mut lost = self.0.subscribe();
        // Cannot fail: `self` holds the sender.
        let _ = lost.wait_for(|lost| *lost).await;
    }

    /// Resolves at the next loss of the quorum, ignoring a current one. A call that arrives during a loss needs no such signal: it either
    /// works without a quorum, or is refused at admission, where it is certain that the call had no effect.
    pub async fn begins_anew(&self) {
        let mut lost = self.0.subscribe();
        let _ = lost.wait_for(|lost| !*lost).await;
        let _ = lost.wait_for(|lost| *lost).await;
    }
}

impl Gateway {
    /// Refuses a call immediately if the quorum is lost, instead of letting it wait in vain. The refused call has had no effect.
    pub(crate) fn check_quorum(&self) -> Result<(), Problem> {
        if !self.quorum_loss.is_still(|| self.broker.health().serving) {
            return Ok(());
        }
        let message = match self.broker.health().unhealthy {
            None | Some(Unhealthy::NoLeader | Unhealthy::NoMajority) => {
                let Some((node, why)) = self.broker.replica().status().peer_disk_doubt else {
                    return Err(self.with_other_nodes(Problem::no_leader(limits::RETRY_AFTER)));
                };
                does_not_vote(node, &why)
            }
            Some(Unhealthy::Unverified(why)) => does_not_vote(self.node_id, &why),
            Some(why) => {
                format!("nothing was done, try another node; this one is unhealthy: {why}")
            }
        };
        let problem = Problem::new(Reason::NoLeader, message);
        Err(self.with_other_nodes(problem.retry_after(limits::RETRY_AFTER)))
    }

    /// The error for a stream whose node lost its quorum.
    pub fn lost_quorum(&self) -> Problem {
        let message = "this node is cut off from the majority; the outcome of unanswered requests is unknown: repeat them on another node with the \
             same sequences or receipts";
        let problem = Problem::new(Reason::OutcomeUnknown, message);
        self.with_other_nodes(problem.retry_after(limits::RETRY_AFTER))
    }
}

fn does_not_vote(node: NodeId, why: &str) -> String {
    format!("nothing was done: node {node} is up, but does not vote yet, because {why}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;
    use std::pin::pin;

    #[test]
    fn a_quorum_found_since_the_last_look_refuses_nothing() {
        let loss = QuorumLoss::default();
        loss.set(true);
        assert!(loss.is_still(|| false), "none is heard");
        assert!(!loss.is_still(|| true), "one is heard again");
        assert!(!loss.is(), "and that is known from then on");
    }

    #[test]
    fn a_node_that_has_a_quorum_looks_no_further() {
        assert!(!QuorumLoss::default().is_still(|| unreachable!("it is not asked for")));
    }

    #[test]
    fn who_comes_after_the_loss_is_told_of_the_next_one_only() {
        let loss = QuorumLoss::default();
        loss.set(true);
        let mut told = pin!(loss.begins_anew());
        for is_lost in [true, false] {
            loss.set(is_lost);
            assert!(told.as_mut().now_or_never().is_none(), "{is_lost}");
        }
        loss.set(true);
        assert!(told.as_mut().now_or_never().is_some());
    }
}
