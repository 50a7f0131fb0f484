//! An unverified node asks the voters how far they are, until its own disk is as far.
//!
//! The question is a pre-vote that nobody can grant: it changes nothing, and every release answers it with its term and its last entry. A voter that has moved, or
//! came after an old disk's time, cannot be asked. It reports the same with its own pre-votes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Weak;
use std::time::Duration;

use futures::future::join_all;
use ticketrail_core::NodeId;
use ticketrail_proto::peer;

use super::acknowledged::Held;
use super::{Floor, RollbackGuard, Standing, timer};
use crate::codec;
use crate::log_store::id_of;
use crate::node::Node;
use crate::runtime_traits::Runtime;
use crate::transport::{PeerRequest, PeerResponse};
use crate::types::log_id;

const ASK_EVERY: Duration = Duration::from_millis(50);
const ANSWER_WAIT_MAX: Duration = Duration::from_millis(500);
/// How often a verified node checks that it is still verified.
const LOOK_EVERY: Duration = Duration::from_millis(500);
/// How long a refused node keeps answering: others that started with it need its answer to go on without it.
const LINGER: Duration = Duration::from_secs(2);
/// How long another node's report of its wait is passed on to clients.
const PEER_DOUBT_AGE_MAX: Duration = Duration::from_secs(2);
/// The delay before a wait is first logged. The interval doubles each time.
const TELL_AFTER: Duration = Duration::from_secs(2);

/// What a node said of itself since this process started.
#[derive(Clone, Default)]
pub(super) struct Answer {
    holds: Floor,
    /// Empty if the peer's release does not report its voters.
    voters: BTreeSet<u64>,
    is_verified: bool,
}

impl Standing {
    /// The highest term that another node has told.
    pub(super) fn newest_term(&self) -> u64 {
        let terms = self.answers.values().map(|answer| answer.holds.term);
        terms.max().unwrap_or(0)
    }
}

/// Runs as long as the node does.
pub(crate) async fn verify<R: Runtime>(node: Weak<Node<R>>) {
    let mut tell_at = TELL_AFTER;
    while let Some(node) = node.upgrade() {
        let guard = &node.rollback;
        let refusal = guard.lock().refusal.clone();
        if let Some(refusal) = refusal {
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
    let known = &voters | &newest_voters(&guard.lock().answers);
    let others = known.into_iter().filter(|voter| *voter != me);
    join_all(others.map(|voter| ask(node, NodeId(voter)))).await;
    let mut answers = guard.lock().answers.clone();
    answers.insert(
        me,
        Answer {
            holds: guard.durable(),
            voters,
            is_verified: false,
        },
    );
    let missing = floor(&answers).map(|floor| guard.learn(floor)).err();
    guard.lock().waits_for = missing.unwrap_or_default();
    timer::go_on_if_due(node, &newest_voters(&answers)).await;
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

/// The voters as the longest log has them: an old disk may not know who came and went.
fn newest_voters(answers: &BTreeMap<u64, Answer>) -> BTreeSet<u64> {
    let told = answers.values().filter(|answer| !answer.voters.is_empty());
    let newest = told.max_by_key(|answer| answer.holds.last);
    newest
        .map(|answer| answer.voters.clone())
        .unwrap_or_default()
}

/// What any disk still holds of a committed entry is among the answers of all voters, and among those of a verified majority.
///
/// # Errors
/// The voters that have not answered.
fn floor(answers: &BTreeMap<u64, Answer>) -> Result<Floor, BTreeSet<u64>> {
    let voters = newest_voters(answers);
    let missing = &voters - &answers.keys().copied().collect();
    let verified = answers
        .iter()
        .filter(|(node, answer)| answer.is_verified && voters.contains(node));
    let is_enough = missing.is_empty() || 2 * verified.count() > voters.len();
    // Without voters Raft has not told them yet, or this node was only just added: then a leader vouches.
    if voters.is_empty() || !is_enough {
        return Err(missing);
    }
    Ok(answers
        .values()
        .fold(Floor::default(), |floor, answer| Floor {
            term: floor.term.max(answer.holds.term),
            last: floor.last.max(answer.holds.last),
        }))
}

impl RollbackGuard {
    /// Records the data that comes with the answer to a pre-vote.
    pub(crate) fn hear_answer(&self, from: NodeId, answer: &peer::PreVoteResponse) {
        self.hear(from, answer.acknowledged.as_slice());
        let mut standing = self.lock();
        match answer.header.as_ref().filter(|_| answer.unverified) {
            Some(header) => standing.doubters.insert(from, header.boot_id),
            None => standing.doubters.remove(&from),
        };
        if standing.doubt.is_some() {
            let holds = Floor {
                term: answer.vote.map_or(0, |vote| vote.term),
                last: answer.last_log_id.map(codec::id_from_peer),
            };
            let voters = answer.voters.iter().copied().collect();
            standing.answers.insert(
                from.0,
                Answer {
                    holds,
                    voters,
                    is_verified: !answer.unverified,
                },
            );
        }
    }

    /// What goes with a pre-vote to a node that is unverified.
    pub(crate) fn report_to(&self, target: NodeId) -> Option<peer::Report> {
        let boot_id = self.lock().doubters.get(&target).copied()?;
        Some(peer::Report {
            boot_id,
            term: Held::by(&self.log).term,
            last_log_id: self.log.state().last.map(id_of).map(codec::id_to_peer),
            voters: self.voters().into_iter().collect(),
        })
    }

    /// Records the data that comes with a pre-vote.
    pub(crate) fn hear_question(&self, from: NodeId, question: &peer::PreVoteRequest) {
        self.hear(from, question.acknowledged.as_slice());
        if !question.doubt.is_empty() {
            self.lock().peer_doubt = Some((from, question.doubt.clone(), (self.shared.now)()));
        }
        if let Some(report) = question
            .report
            .as_ref()
            .filter(|report| report.boot_id == self.boot_id)
        {
            let mut standing = self.lock();
            let answer = standing.answers.entry(from.0).or_default();
            answer.holds = Floor {
                term: report.term,
                last: report.last_log_id.map(codec::id_from_peer),
            };
            answer.voters = report.voters.iter().copied().collect();
        }
    }

    /// Another node that is up and unverified, and what it waits for.
    pub(crate) fn peer_doubt(&self) -> Option<(NodeId, String)> {
        let standing = self.lock();
        let (node, doubt, at) = standing.peer_doubt.as_ref()?;
        ((self.shared.now)() < *at + PEER_DOUBT_AGE_MAX).then(|| (*node, doubt.clone()))
    }

    /// What this node would find after a crash.
    fn durable(&self) -> Floor {
        let state = self.log.state();
        let synced = state
            .durable_index
            .and_then(|index| Some(log_id(self.log.term_of(index)?, index)));
        Floor {
            term: Held::by(&self.log).term,
            last: synced.max(state.purged.map(id_of)),
        }
    }

    /// Ends the doubt where the disk has reached its floor. Answers whether the node is verified.
    fn verify_if_caught_up(&self) -> bool {
        let own = self.durable();
        let mut standing = self.lock();
        if let Some(floor) = standing
            .floor
            .filter(|floor| own.term >= floor.term && own.last >= floor.last)
            && let Some(doubt) = standing.doubt.take()
        {
            tracing::info!(doubt, "this node's disk is verified");
            standing.evidence = None;
            standing.majority_since = None;
            // From here on Raft's own rule about logs is enough.
            standing.floor = Some(Floor {
                last: None,
                ..floor
            });
        }
        standing.doubt.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The floor's index for these answers. Each is: node, last index, number of voters, and whether it is verified.
    fn index_of(answers: &[(u64, u64, u64, bool)]) -> Result<u64, Vec<u64>> {
        let answer = |&(node, index, voters, is_verified): &(u64, u64, u64, bool)| {
            let holds = Floor {
                term: 1,
                last: Some(log_id(1, index)),
            };
            (
                node,
                Answer {
                    holds,
                    voters: (1..=voters).collect(),
                    is_verified,
                },
            )
        };
        let found = floor(&answers.iter().map(answer).collect());
        found
            .map(|floor| floor.last.map_or(0, |id| id.index))
            .map_err(Vec::from_iter)
    }

    #[test]
    fn a_floor_takes_all_voters_or_a_verified_majority() {
        assert_eq!(index_of(&[(1, 7, 1, false)]), Ok(7));
        assert_eq!(index_of(&[(2, 7, 3, false), (3, 7, 3, true)]), Err(vec![1]));
        assert_eq!(
            index_of(&[(1, 9, 3, false), (2, 7, 3, false), (3, 7, 3, false)]),
            Ok(9)
        );
        let four_of_five = |last| {
            [
                (1, 7, 5, false),
                (2, 8, 5, true),
                (3, 9, 5, true),
                (4, 7, 5, last),
            ]
        };
        assert_eq!(index_of(&four_of_five(true)), Ok(9));
        assert_eq!(index_of(&four_of_five(false)), Err(vec![5]));
    }

    #[test]
    fn the_voters_are_those_of_the_longest_log() {
        assert_eq!(
            index_of(&[(1, 7, 3, false), (2, 9, 5, true), (3, 7, 3, true)]),
            Err(vec![4, 5])
        );
    }
}
