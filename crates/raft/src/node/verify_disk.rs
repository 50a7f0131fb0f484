//! The task that questions the other voters while this node's disk is unverified. `rollback` has the rules.

use std::collections::BTreeSet;
use std::sync::Weak;
use std::time::Duration;

use futures::future::join_all;
use openraft::raft::VoteRequest;
use ticketrail_core::NodeId;
use ticketrail_proto::peer;

use super::Node;
use crate::runtime::Runtime;
use crate::types::Vote;
use crate::wire::transport::{PeerRequest, PeerResponse};

const ASK_EVERY: Duration = Duration::from_millis(50);
const ANSWER_WAIT_MAX: Duration = Duration::from_millis(500);
/// How often a verified node checks that it is still verified.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// How long a node with an outdated disk keeps answering before it stops. Nodes that started with it need its answer to proceed without it.
const LINGER: Duration = Duration::from_secs(2);
/// The delay before the first warning that the disk is still unverified. The interval doubles with each warning.
const TELL_AFTER: Duration = Duration::from_secs(2);

/// Queries the other voters whenever this node's disk is unverified, and stops the node if its disk is refused. Runs as long as the node.
pub(crate) async fn run<R: Runtime>(node: Weak<Node<R>>) {
    let mut tell_at = TELL_AFTER;
    while let Some(node) = node.upgrade() {
        let guard = &node.rollback;
        if let Some(refusal) = guard.refusal() {
            R::sleep(LINGER).await;
            return node.shared.fail(&refusal);
        }
        let mut pause = LOOK_EVERY;
        if !guard.verify_if_caught_up() {
            pause = ASK_EVERY;
            ask_all(&node).await;
            let now = (node.shared.now)();
            if let Some(why) = guard.doubt().filter(|_| now >= tell_at) {
                tracing::warn!(why, "this node's disk is not verified yet");
                tell_at = 2 * now;
            }
        }
        drop(node);
        R::sleep(pause).await;
    }
}

async fn ask_all<R: Runtime>(node: &Node<R>) {
    let (guard, me) = (&node.rollback, node.config.node_id.0);
    let voters = guard.voters();
    let known = &voters | &guard.reported_voters();
    let others = known.into_iter().filter(|voter| *voter != me);
    join_all(others.map(|voter| ask(node, NodeId(voter)))).await;
    go_on_if_due(node, &guard.end_round(voters)).await;
}

async fn ask<R: Runtime>(node: &Node<R>, voter: NodeId) {
    let question = PeerRequest::PreVote(peer::PreVoteRequest {
        header: node.peer_header.to(voter),
        vote: Some(peer::Vote {
            node_id: node.config.node_id.0,
            ..Default::default()
        }),
        last_log_id: None,
        acknowledged: node.rollback.acknowledged.of(voter.0),
        report: node.rollback.report_to(voter),
        doubt: node.rollback.doubt().unwrap_or_default(),
    });
    let call = node.transport.call(voter, question, ANSWER_WAIT_MAX);
    if let Ok(Ok(PeerResponse::PreVote(answer))) = R::timeout(ANSWER_WAIT_MAX, call).await
        && node.peer_header.accepts(answer.header.as_ref(), voter)
    {
        node.rollback.hear_answer(voter, &answer);
    }
}

/// Lets an unverified node proceed without the absent voters, once it has waited long enough. Call after each round of queries to `voters`.
async fn go_on_if_due<R: Runtime>(node: &Node<R>, voters: &BTreeSet<u64>) {
    let guard = &node.rollback;
    let Some(away) = guard.overdue(voters) else {
        return;
    };
    let now = node.config.past.started_at + (node.shared.now)();
    let term = guard.unused_term(now);
    // Persist the new term by voting for the nonexistent node 0. Raft refuses this vote while it still hears from a leader.
    let vote = VoteRequest::new(Vote::new(term, 0), node.last_log_id());
    let answer = node.raft.vote(vote).await;
    if answer.is_ok_and(|answer| answer.vote_granted) {
        guard.go_on_without(away, term);
    }
}
