//! A node that hears from no leader asks the members why. It may have been removed while it was away, and then gets no log entries that
//! would say so. Or the members have a wrong address for it, which it corrects.

use std::time::Duration;

use futures::future::join_all;
use ticketrail_core::NodeId;
use ticketrail_gateway::cluster::MemberChange;
use ticketrail_gateway::runtime::LogThrottle;
use ticketrail_proto::error::Reason;
use ticketrail_raft::{PeerAddress, Replica};
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use super::enter::{is_gone, used};
use crate::limits;
use crate::peer::Peers;

/// While this node hears from no leader, asks its peers whether it is still a member, and fails the replica if not.
/// `own` is this node's address in the `bootstrap` setting.
pub(super) async fn watch(
    replica: Replica,
    peers: Peers,
    own: Option<PeerAddress>,
    stop: CancellationToken,
) {
    let mut told = LogThrottle::default();
    let mut look = tokio::time::interval(limits::STANDING_LOOK);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            _ = look.tick() => {}
            () = stop.cancelled() => return,
        }
        let status = replica.status();
        let leads = status.leader == Some(status.node_id);
        let silence = status.leader_contact_ms_ago.map(Duration::from_millis);
        let is_led = silence.is_some_and(|silence| silence < limits::LEADER_SILENCE_MAX);
        // Skip the check while there is a leader, or while the node is still joining (`enter` does the check then).
        if leads || is_led || !peers.join_barrier().is_open() {
            continue;
        }
        let others = peers.others();
        let greetings = join_all(others.into_iter().map(|node| {
            let peers = &peers;
            async move { (node, peers.hello(node).await) }
        }));
        let (mut looked_for, mut members) = (None, Vec::new());
        for (node, greeting) in greetings.await {
            let Ok(greeting) = greeting else { continue };
            if is_gone(greeting.standing) {
                return replica.fail(&used(status.node_id, node, &greeting));
            }
            members.push(node);
            looked_for = looked_for.or(greeting.known_at);
        }
        let (Some(own), Some(known)) = (&own, looked_for) else {
            continue;
        };
        if known == *own {
            // Warn only if this node is unreachable at its address. Otherwise the cluster has no leader, which is reported elsewhere.
            if let Err(why) = peers.is_reached_at(&own.peer).await {
                told.again(|| {
                    tracing::warn!(
                        address = own.peer,
                        why,
                        "the others look for this node where it is not reached: correct its address in `bootstrap` here, and start it again"
                    );
                });
            }
            continue;
        }
        // Keep the recorded address if it works: `ticketrail cluster add` has changed it, and `bootstrap` is only for the first start.
        if peers.is_reached_at(&known.peer).await == Ok(true) {
            continue;
        }
        match tell_address(&peers, &members, own).await {
            Ok(()) => tracing::info!(
                looked_for = known.peer,
                address = own.peer,
                "the others looked for this node at a wrong address, and know its own now"
            ),
            Err(why) => {
                told.again(|| {
                    tracing::warn!(
                        looked_for = known.peer,
                        address = own.peer,
                        why,
                        "the others look for this node at another address than `bootstrap` has here, and do not reach it there"
                    );
                });
            }
        }
    }
}

/// Asks the current leader to update this node's address.
async fn tell_address(peers: &Peers, members: &[NodeId], own: &PeerAddress) -> Result<(), String> {
    let wanted = MemberChange::Add {
        node: peers.me().node,
        address: own.clone(),
    };
    let mut why = "no leader is known".to_owned();
    for member in members {
        let told = peers.change_members(*member, &wanted, limits::JOIN_WAIT_MAX);
        match told.await {
            Ok(_) => return Ok(()),
            Err(problem) if problem.reason() == Reason::NotLeader => {}
            Err(problem) => why = problem.message().to_owned(),
        }
    }
    Err(why)
}
