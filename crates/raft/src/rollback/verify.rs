//! An unverified node asks the voters for their term and last entry, until its own disk has caught up with them.
//!
//! It asks with a pre-vote that nobody can grant: that has no side effects, and every release answers it with those two values. A voter whose
//! address has changed, or that an old disk does not know yet, cannot be asked. Such a voter sends the values with its own pre-votes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ticketrail_core::NodeId;
use ticketrail_proto::peer;

use super::acknowledged::Held;
use super::{DiskVerification, Floor, RollbackGuard};
use crate::log::store::id_of;
use crate::types::log_id;
use crate::wire::codec;

/// How long another node's report that it awaits disk verification is still shown to clients.
const PEER_DOUBT_AGE_MAX: Duration = Duration::from_secs(2);

/// The term, last entry and voters that another node has reported since this process started.
#[derive(Clone, Default)]
pub(super) struct Answer {
    holds: Floor,
    /// Empty if the peer's release does not report its voters.
    voters: BTreeSet<u64>,
    is_verified: bool,
}

impl DiskVerification {
    /// The highest term that another node has reported.
    pub(super) fn newest_term(&self) -> u64 {
        let terms = self.answers.values().map(|answer| answer.holds.term);
        terms.max().unwrap_or(0)
    }
}

/// The voters according to the node with the longest log, since an outdated disk may have missed membership changes.
fn newest_voters(answers: &BTreeMap<u64, Answer>) -> BTreeSet<u64> {
    let told = answers.values().filter(|answer| !answer.voters.is_empty());
    let newest = told.max_by_key(|answer| answer.holds.last);
    newest
        .map(|answer| answer.voters.clone())
        .unwrap_or_default()
}

/// Computes a floor from the answers of all voters, or of a verified majority. Either group has every committed entry that
/// survives.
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
    // The voters are empty if Raft has not reported them yet, or if this node was just added. Then a leader supplies the floor.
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
    /// Why this node must stop, if it must.
    pub(crate) fn refusal(&self) -> Option<String> {
        self.lock().refusal.clone()
    }

    /// The voters according to the other nodes' answers.
    pub(crate) fn reported_voters(&self) -> BTreeSet<u64> {
        newest_voters(&self.lock().answers)
    }

    /// Computes this node's `Floor`, if enough voters have answered. `voters` come from this node's log; returns the voters of the longest log.
    pub(crate) fn end_round(&self, voters: BTreeSet<u64>) -> BTreeSet<u64> {
        let mut answers = self.lock().answers.clone();
        let own = Answer {
            holds: self.durable(),
            voters,
            is_verified: false,
        };
        answers.insert(self.shared.node_id.0, own);
        let missing = floor(&answers).map(|floor| self.learn(floor)).err();
        self.lock().waits_for = missing.unwrap_or_default();
        newest_voters(&answers)
    }

    /// Records the data that comes with the answer to a pre-vote.
    pub(crate) fn hear_answer(&self, from: NodeId, answer: &peer::PreVoteResponse) {
        self.hear(from, answer.acknowledged.as_slice());
        let mut disk = self.lock();
        match answer.header.as_ref().filter(|_| answer.unverified) {
            Some(header) => disk.doubters.insert(from, header.boot_id),
            None => disk.doubters.remove(&from),
        };
        if disk.doubt.is_some() {
            let holds = Floor {
                term: answer.vote.map_or(0, |vote| vote.term),
                last: answer.last_log_id.map(codec::id_from_peer),
            };
            let voters = answer.voters.iter().copied().collect();
            disk.answers.insert(
                from.0,
                Answer {
                    holds,
                    voters,
                    is_verified: !answer.unverified,
                },
            );
        }
    }

    /// This node's term, last entry and voters, to attach to a pre-vote for `target`. `None` unless `target` is unverified.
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
            let mut disk = self.lock();
            let answer = disk.answers.entry(from.0).or_default();
            answer.holds = Floor {
                term: report.term,
                last: report.last_log_id.map(codec::id_from_peer),
            };
            answer.voters = report.voters.iter().copied().collect();
        }
    }

    /// Another node that is up and unverified, and what it waits for.
    pub(crate) fn peer_doubt(&self) -> Option<(NodeId, String)> {
        let disk = self.lock();
        let (node, doubt, at) = disk.peer_doubt.as_ref()?;
        ((self.shared.now)() < *at + PEER_DOUBT_AGE_MAX).then(|| (*node, doubt.clone()))
    }

    /// The term and the last entry that are durable on this node's disk.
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

    /// Marks the disk as verified if it has reached the required term and log position (its floor). Returns whether it is verified.
    pub(crate) fn verify_if_caught_up(&self) -> bool {
        let own = self.durable();
        let mut disk = self.lock();
        if let Some(floor) = disk
            .floor
            .filter(|floor| own.term >= floor.term && own.last >= floor.last)
            && let Some(doubt) = disk.doubt.take()
        {
            tracing::info!(doubt, "this node's disk is verified");
            disk.evidence = None;
            disk.majority_since = None;
            // Drop the required log position: from now on, Raft's own check that a candidate's log is up to date is enough.
            disk.floor = Some(Floor {
                last: None,
                ..floor
            });
        }
        disk.doubt.is_none()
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
