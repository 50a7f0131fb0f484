//! Taking over from a leader whose process is known to be gone, without waiting for its lease to end.
//!
//! The election is marked as a leadership transfer, so the other nodes vote although they heard the leader a moment ago. That is
//! safe because nothing relies on a lease: reads ask a majority, and only a node with all committed entries gets votes. A false
//! alarm costs one election per leader.
//!
//! The voter with the longest log stands first, since the others would refuse any other. A follower that the leader did not need
//! for its majority often lacks the last entries (see `batching`).

use std::sync::Arc;

use futures::future::join_all;
use openraft::raft::TransferLeaderRequest;
use ticketrail_core::NodeId;
use ticketrail_proto::peer;

use super::Node;
use crate::runtime::Runtime;
use crate::types::{LogId, Vote};
use crate::wire::codec;
use crate::wire::transport::{PeerRequest, PeerResponse};

/// Starts an election to replace the leader `dead`, provided that this node still considers it the leader of `term`.
pub(crate) async fn succeed<R: Runtime>(node: Arc<Node<R>>, dead: NodeId, term: u64) {
    let me = node.config.node_id.0;
    let metrics = node.metrics();
    let membership = metrics.membership_config.membership();
    if !membership.voter_ids().any(|voter| voter == me) {
        return;
    }
    let others = membership.voter_ids();
    let others = others.filter(|voter| *voter != dead.0 && *voter != me);
    let node = &node;
    let ask = |other| async move { (other, last_log_id_of(node, NodeId(other), term).await) };
    let others = join_all(others.map(ask)).await;
    let turn = turn_of(me, node.last_log_id(), &others);
    if let Ok(turn @ 1..) = u32::try_from(turn) {
        // The voters try one after the other, so that they do not split the votes. Each has a little more than a round trip.
        R::sleep(node.config.heartbeat() * 6 / 5 * turn).await;
    }
    let metrics = node.metrics();
    let vote = metrics.vote;
    let still_leads = metrics.current_leader == Some(dead.0)
        && vote.leader_id().term == term
        && vote.is_committed();
    if still_leads && node.rollback.is_verified() {
        let request = TransferLeaderRequest::new(vote, me, None);
        if let Err(error) = node.raft.handle_transfer_leader(request).await {
            tracing::debug!(%error, "no election: raft ended");
        }
    }
}

/// How many voters stand for election before `me`: longer logs go first, then lower ids. Voters that did not answer go last, so
/// that connected nodes agree on the order. If none answered, the ids alone decide.
fn turn_of(me: u64, own: Option<LogId>, others: &[(u64, Option<Option<LogId>>)]) -> usize {
    let is_alone = others.iter().all(|(_, said)| said.is_none());
    let goes_first = |(other, said): &&(u64, Option<Option<LogId>>)| match *said {
        Some(theirs) => theirs > own || (theirs == own && *other < me),
        None => is_alone && *other < me,
    };
    others.iter().filter(goes_first).count()
}

/// Asks a voter for its last log id, with a pre-vote, which has no side effects. The outer `None` means that no answer came in time.
async fn last_log_id_of<R: Runtime>(
    node: &Node<R>,
    other: NodeId,
    term: u64,
) -> Option<Option<LogId>> {
    let vote = Vote::new(term + 1, node.config.node_id.0);
    let request = PeerRequest::PreVote(peer::PreVoteRequest {
        header: node.peer_header.to(other),
        vote: Some(codec::vote_to_peer(&vote)),
        last_log_id: node.last_log_id().map(codec::id_to_peer),
        ..Default::default()
    });
    let round_trip = node.config.heartbeat();
    let call = node.transport.call(other, request, round_trip);
    let Ok(Ok(PeerResponse::PreVote(answer))) = R::timeout(round_trip, call).await else {
        return None;
    };
    let is_theirs = node.peer_header.accepts(answer.header.as_ref(), other);
    is_theirs.then(|| answer.last_log_id.map(codec::id_from_peer))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::log_id;

    #[test]
    fn voters_that_hear_each_other_get_different_turns_beside_a_silent_one() {
        let end = |index| Some(log_id(1, index));
        let all = [
            (2, Some(end(9))),
            (3, None),
            (4, Some(end(10))),
            (5, Some(end(9))),
        ];
        let turn = |me, own| {
            let others: Vec<_> = all.into_iter().filter(|(id, _)| *id != me).collect();
            turn_of(me, own, &others)
        };
        assert_eq!(
            [turn(4, end(10)), turn(2, end(9)), turn(5, end(9))],
            [0, 1, 2]
        );
        assert_eq!(turn_of(4, end(10), &[(2, None), (3, None), (5, None)]), 2);
    }
}
