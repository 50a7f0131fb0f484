//! Checks whether the cluster would keep its quorum with a proposed set of voters.

use std::collections::BTreeSet;

use ticketrail_core::NodeId;
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_raft::Status;

use super::answers;

pub(super) fn voters(status: &Status) -> BTreeSet<NodeId> {
    let voters = status.members.iter().filter(|(_, member)| member.voter);
    voters.map(|(node, _)| *node).collect()
}

/// Fails unless a majority of `voters` answers this leader.
pub(super) fn check(status: &Status, voters: &BTreeSet<NodeId>) -> Result<(), Problem> {
    let missing = silent(status, voters);
    let there = voters.len() - missing.len();
    if there * 2 > voters.len() {
        return Ok(());
    }
    let message = if voters.is_empty() {
        "it is the only voter, so nothing could be stored any more; promote another node first"
            .to_owned()
    } else {
        format!(
            "only {there} of {} remaining voters would answer, which is not a majority; bring back node {} first, or promote others",
            voters.len(),
            missing.join(", ")
        )
    };
    Err(Problem::new(Reason::NoMajority, message).with("missing", missing.join(",")))
}

/// Warnings for the operator about this set of voters.
pub(super) fn warnings(status: &Status, voters: &BTreeSet<NodeId>) -> Vec<String> {
    let next = next_failure(status, voters).into_iter();
    next.chain(even_number(voters.len())).collect()
}

/// Returns a warning if some voters are unreachable and one more failure would lose the quorum.
fn next_failure(status: &Status, voters: &BTreeSet<NodeId>) -> Option<String> {
    let away = silent(status, voters);
    let there = voters.len() - away.len();
    if away.is_empty() || there.saturating_sub(1) * 2 > voters.len() {
        return None;
    }
    Some(format!(
        "{there} of {} voters answer, and the next one that fails stops the cluster: bring node {} back, or replace it",
        voters.len(),
        away.join(", ")
    ))
}

fn even_number(voters: usize) -> Option<String> {
    if !voters.is_multiple_of(2) {
        return None;
    }
    let bears = voters.div_ceil(2) - 1;
    let bears = match bears {
        0 => "the loss of none".to_owned(),
        1 => "the loss of one".to_owned(),
        more => format!("the loss of {more}"),
    };
    Some(format!(
        "{voters} voters tolerate {bears}, no more than {} would; an odd number is better",
        voters - 1
    ))
}

/// The ids of the voters that do not answer this leader.
fn silent(status: &Status, voters: &BTreeSet<NodeId>) -> Vec<String> {
    let others = voters.iter().filter(|node| **node != status.node_id);
    let silent = others.filter(|node| !status.members.get(node).is_some_and(answers));
    silent.map(ToString::to_string).collect()
}

#[cfg(test)]
mod tests {
    use ticketrail_raft::Member;

    use super::*;

    /// Node 1 leads; `answered` says how many milliseconds ago each other node answered, if ever.
    fn status(answered: &[Option<u64>]) -> Status {
        let member = |answered_ms_ago| Member {
            voter: true,
            answered_ms_ago,
            ..Member::default()
        };
        let others = answered.iter().map(|ms| member(*ms));
        let members = std::iter::once(member(None)).chain(others);
        Status {
            node_id: NodeId(1),
            members: (1..).map(NodeId).zip(members).collect(),
            ..Status::default()
        }
    }

    #[test]
    fn voters_that_do_not_answer_are_named() {
        let status = status(&[Some(10), None]);
        let all = voters(&status);
        check(&status, &all).unwrap();
        let left = BTreeSet::from([NodeId(1), NodeId(3)]);
        let refused = check(&status, &left).unwrap_err();
        assert_eq!(refused.reason(), Reason::NoMajority);
        assert!(refused.message().contains("node 3"), "{refused}");
        check(&status, &BTreeSet::from([NodeId(1), NodeId(2)])).unwrap();
    }

    #[test]
    fn the_last_voter_stays() {
        let refused = check(&status(&[]), &BTreeSet::new()).unwrap_err();
        assert!(refused.message().contains("only voter"), "{refused}");
    }

    #[test]
    fn an_even_number_is_told_of() {
        let of = |others: usize| {
            let status = status(&vec![Some(10); others]);
            warnings(&status, &voters(&status))
        };
        assert!(of(2).is_empty());
        assert!(of(1)[0].contains("the loss of none"));
        assert!(of(3)[0].contains("the loss of one"));
    }

    #[test]
    fn a_cluster_that_cannot_bear_the_next_failure_is_told_of() {
        let of = |others: &[Option<u64>]| {
            let status = status(others);
            warnings(&status, &voters(&status))
        };
        assert!(of(&[Some(10), None])[0].contains("bring node 3 back"));
        assert!(of(&[Some(10), Some(10), Some(10), None]).is_empty());
        assert!(of(&[Some(10), Some(10), None, None])[0].contains("node 4, 5"));
    }
}
