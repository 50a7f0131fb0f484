//! Membership changes, and the rules that the leader applies to them.
//!
//! Changes run one at a time, and a refusal tells the operator what to do. A node joins as a learner, with its id bound to its disk by a
//! command in the log, and becomes a voter once it has caught up. A leaving node is first demoted to a learner, so that it learns of the
//! change, and then its id is retired. A leaving leader first hands over leadership, and the new leader continues the change.
//!
//! A change is refused if a majority would then depend on voters that do not answer, since the operator may be unaware of them.

mod node_ids;
mod quorum;

use std::collections::BTreeSet;
use std::time::Duration;

use ticketrail_core::command::RetireNode;
use ticketrail_core::{Command, DiskId, NodeId};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_raft::{ChangeError, Member, MemberChange, PeerAddress, Status};
use tokio::time::{Instant, timeout_at};

use super::Cluster;
use crate::log::peers::silence;
pub use node_ids::NodeIdStatus;
pub(crate) use node_ids::admit_self;

/// The maximum lag, in entries, for promoting a learner to a voter or transferring leadership to a voter.
pub const LAG_ENTRIES_MAX: u64 = 2_000;
/// A node that has not answered for this long counts as away.
const SILENCE_MAX: Duration = Duration::from_secs(1);
/// How long a leader waits for a leadership transfer to complete.
const HAND_OVER_MAX: Duration = Duration::from_secs(2);
/// The delay before retrying a membership entry while the previous one is still in progress.
const AGAIN_AFTER: Duration = Duration::from_millis(20);
/// How long to wait before a retry.
const RETRY_AFTER: Duration = Duration::from_millis(500);

/// A requested membership change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MembersRequest {
    /// Adds a node as a learner, or updates an existing member's address. The node has already answered at that address.
    Add {
        /// The node's id.
        node: NodeId,
        /// The address at which the node answered.
        address: PeerAddress,
        /// The disk id that the node reported.
        disk: DiskId,
    },
    /// A learner becomes a voter.
    Promote(NodeId),
    /// A voter becomes a learner.
    Demote(NodeId),
    /// A node leaves for good.
    Remove(NodeId),
    /// Leadership moves to this voter, or to the most up-to-date one.
    Transfer(Option<NodeId>),
}

/// The result of a membership change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MembersAnswer {
    /// The cluster was already as requested.
    pub unchanged: bool,
    /// What an operator should know.
    pub warnings: Vec<String>,
    /// Who leads now.
    pub leader: Option<NodeId>,
}

impl Cluster {
    /// Changes the cluster's membership. Must be called on the leader.
    pub(crate) async fn change_members(
        &self,
        request: MembersRequest,
        deadline: Instant,
    ) -> Result<MembersAnswer, Problem> {
        if !self.log.leadership.borrow().is_leader {
            return Err(Problem::not_leader(None));
        }
        // The previous change may look finished while its last entry is still being committed, so wait briefly.
        let until = deadline.min(Instant::now() + HAND_OVER_MAX);
        let Ok(_alone) = timeout_at(until, self.changing_members.lock()).await else {
            return Err(in_progress());
        };
        // The checks below read the state, which must include all earlier changes.
        self.log.read_barrier(deadline).await?;
        if self.log.replica.status().changing_voters {
            self.commit(MemberChange::Finish, deadline).await?;
        }
        let mut answer = match request {
            MembersRequest::Add {
                node,
                address,
                disk,
            } => self.add(node, address, disk, deadline).await,
            MembersRequest::Promote(node) => self.promote(node, deadline).await,
            MembersRequest::Demote(node) => self.demote(node, deadline).await,
            MembersRequest::Remove(node) => self.remove(node, deadline).await,
            MembersRequest::Transfer(to) => self.transfer(to, deadline).await,
        }?;
        answer.leader = self.log.leadership.borrow().leader;
        Ok(answer)
    }

    /// If this node leads and another voter answers, hands over to the most up-to-date voter. Returns the new leader.
    pub(crate) async fn resign(&self, deadline: Instant) -> Result<Option<NodeId>, Problem> {
        if !self.log.leadership.borrow().is_leader {
            return Ok(None);
        }
        match self.hand_over(None, deadline).await {
            Err(problem) if problem.reason() == Reason::NoMajority => Ok(None),
            handed => handed.map(Some),
        }
    }

    async fn add(
        &self,
        node: NodeId,
        address: PeerAddress,
        disk: DiskId,
        deadline: Instant,
    ) -> Result<MembersAnswer, Problem> {
        let members = self.log.replica.status().members;
        // Refuse a client address that another live member uses. A member with the same peer address does not count: it is the same machine
        // before it got a new disk, and is removed once the new node votes.
        let taken = members.iter().find(|(other, member)| {
            **other != node
                && member.address.client == address.client
                && member.address.peer != address.peer
                && !self.is_away(**other, member)
        });
        if let Some((other, _)) = taken {
            let must = format!("different from that of node {other}");
            return Err(Problem::invalid_field("client_address", must));
        }
        // For an existing member, this checks that it still has the same disk.
        self.admit(node, disk, deadline).await?;
        match members.get(&node) {
            Some(member) if member.address == address => return Ok(unchanged()),
            Some(_) => {
                let moved = MemberChange::SetAddress { node, address };
                self.commit(moved, deadline).await?;
                tracing::info!(%node, "a member has a new address");
            }
            None => {
                let learner = MemberChange::AddLearner { node, address };
                self.commit(learner, deadline).await?;
                tracing::info!(%node, "a learner was added");
            }
        }
        Ok(MembersAnswer::default())
    }

    /// Whether a member does not answer this leader.
    fn is_away(&self, node: NodeId, member: &Member) -> bool {
        let led_for = self.log.led_for();
        node != self.log.node() && silence(member, led_for) >= SILENCE_MAX
    }

    async fn promote(&self, node: NodeId, deadline: Instant) -> Result<MembersAnswer, Problem> {
        let status = self.log.replica.status();
        if known(&status, node)?.voter {
            return Ok(unchanged());
        }
        let mut voters = quorum::voters(&status);
        voters.insert(node);
        self.retry_briefly(deadline, |status| {
            caught_up(status, node)?;
            quorum::check(&self.without_laggards(status), &voters)
        })
        .await?;
        self.commit(MemberChange::Promote(node), deadline).await?;
        tracing::info!(%node, "a learner became a voter");
        Ok(self.changed_to(&voters))
    }

    async fn demote(&self, node: NodeId, deadline: Instant) -> Result<MembersAnswer, Problem> {
        let status = self.log.replica.status();
        if !known(&status, node)?.voter {
            return Ok(unchanged());
        }
        let mut voters = quorum::voters(&status);
        voters.remove(&node);
        self.retry_briefly(deadline, |status| {
            quorum::check(&self.without_laggards(status), &voters)
        })
        .await?;
        if node == status.node_id {
            self.hand_over(None, deadline).await?;
            return Err(Problem::not_leader(None));
        }
        self.commit(MemberChange::Demote(node), deadline).await?;
        tracing::info!(%node, "a voter became a learner");
        Ok(self.changed_to(&voters))
    }

    fn changed_to(&self, voters: &BTreeSet<NodeId>) -> MembersAnswer {
        MembersAnswer {
            warnings: quorum::warnings(&self.log.replica.status(), voters),
            ..MembersAnswer::default()
        }
    }

    async fn remove(&self, node: NodeId, deadline: Instant) -> Result<MembersAnswer, Problem> {
        let status = self.log.replica.status();
        let retire = Command::RetireNode(RetireNode { node });
        let mut answer = MembersAnswer::default();
        match status.members.get(&node) {
            Some(member) => {
                if member.voter {
                    answer = self.demote(node, deadline).await?;
                }
                // If the state has no record of this id, retire it before the removal. Otherwise nothing would show that it was ever used.
                if self
                    .log
                    .replica
                    .with_state(|state| state.node(node))
                    .is_none()
                {
                    self.log.submit(&retire, deadline).await?;
                }
                let removed = MemberChange::RemoveLearner(node);
                self.commit(removed, deadline).await?;
            }
            None => match self.log.replica.with_state(|state| state.node(node)) {
                Some(known) if known.retired => return Ok(unchanged()),
                // An earlier removal was interrupted before it retired the id; finish it below.
                Some(_) => {}
                None => return Err(no_such_node(node)),
            },
        }
        self.log.submit(&retire, deadline).await?;
        tracing::info!(%node, "a node was removed");
        Ok(answer)
    }

    async fn transfer(
        &self,
        to: Option<NodeId>,
        deadline: Instant,
    ) -> Result<MembersAnswer, Problem> {
        let status = self.log.replica.status();
        if to == Some(status.node_id) {
            return Ok(unchanged());
        }
        self.hand_over(to, deadline).await?;
        Ok(MembersAnswer::default())
    }

    /// Transfers leadership to `to`, or else asks the most up-to-date voter that answers. Returns the node that then leads.
    async fn hand_over(&self, to: Option<NodeId>, deadline: Instant) -> Result<NodeId, Problem> {
        let status = self.log.replica.status();
        let asked = match to {
            Some(to) => {
                if !known(&status, to)?.voter {
                    let message = format!("node {to} does not vote, so it cannot lead; promote it");
                    return Err(Problem::new(Reason::NotAVoter, message).with("node_id", to));
                }
                self.retry_briefly(deadline, |status| caught_up(status, to))
                    .await?;
                to
            }
            None => {
                let others = status.members.iter();
                let able = others
                    .filter(|(node, member)| **node != status.node_id && member.voter)
                    .filter(|(_, member)| answers(member));
                let most_complete = able.max_by_key(|(_, member)| member.matched_index);
                let message = "no other voter is available to lead; bring one back first";
                *most_complete
                    .ok_or_else(|| Problem::new(Reason::NoMajority, message))?
                    .0
            }
        };
        let mut leadership = self.log.leadership.clone();
        let until = deadline.min(Instant::now() + HAND_OVER_MAX);
        let other = async {
            self.log.replica.transfer_leadership(asked).await;
            leadership
                .wait_for(|now| now.leader.is_some() && !now.is_leader)
                .await
        };
        match timeout_at(until, other).await {
            Ok(Ok(now)) => {
                let leader = now.leader.unwrap_or_default();
                if to.is_none_or(|to| to == leader) {
                    return Ok(leader);
                }
                let message =
                    format!("node {leader} won the election instead of node {asked}; ask again");
                Err(Problem::new(Reason::TransferFailed, message).with("leader_node_id", leader))
            }
            Ok(Err(_)) => Err(crate::log::submit::stopped()),
            Err(_) => {
                let message = format!(
                    "node {asked} did not take over the leadership in time; check its log, then ask again"
                );
                Err(Problem::new(Reason::TransferFailed, message))
            }
        }
    }

    /// Repeats a check briefly until it passes, since a new leader has not heard from all members yet.
    async fn retry_briefly(
        &self,
        deadline: Instant,
        check: impl Fn(&Status) -> Result<(), Problem>,
    ) -> Result<(), Problem> {
        let until = deadline.min(Instant::now() + SILENCE_MAX);
        loop {
            match check(&self.log.replica.status()) {
                Err(_) if Instant::now() < until => tokio::time::sleep(AGAIN_AFTER).await,
                checked => return checked,
            }
        }
    }

    /// Commits one membership entry. Retries while the previous membership entry is still in progress.
    async fn commit(&self, change: MemberChange, deadline: Instant) -> Result<(), Problem> {
        loop {
            let made = timeout_at(deadline, self.log.replica.change_members(change.clone()));
            match made.await {
                Ok(Ok(())) => return Ok(()),
                Ok(Err(ChangeError::InProgress)) => {
                    if Instant::now() + AGAIN_AFTER >= deadline {
                        return Err(in_progress());
                    }
                    tokio::time::sleep(AGAIN_AFTER).await;
                }
                Ok(Err(ChangeError::NotLeader { .. })) => return Err(Problem::not_leader(None)),
                Ok(Err(ChangeError::Refused(why))) => {
                    let message = format!("this membership change is not possible: {why}");
                    return Err(Problem::new(Reason::Internal, message));
                }
                Ok(Err(ChangeError::Unknown | ChangeError::Stopped)) | Err(_) => {
                    return Err(outcome_unknown());
                }
            }
        }
    }
}

/// Completes a voter change that an earlier leader left unfinished. Until then the cluster is in joint consensus, and needs a majority of
/// both the old and the new voters.
pub(crate) async fn finish_changes(cluster: std::sync::Arc<Cluster>) {
    let mut look = tokio::time::interval(RETRY_AFTER);
    loop {
        look.tick().await;
        if !cluster.log.leadership.borrow().is_leader
            || !cluster.log.replica.status().changing_voters
        {
            continue;
        }
        // If the lock is taken, the membership change that holds it will also complete the unfinished voter change.
        let Ok(_alone) = cluster.changing_members.try_lock() else {
            continue;
        };
        let deadline = Instant::now() + HAND_OVER_MAX;
        match cluster.commit(MemberChange::Finish, deadline).await {
            Ok(()) => tracing::info!("a change of the voters was finished"),
            Err(problem) => tracing::debug!(%problem, "a change of the voters is not finished yet"),
        }
    }
}

fn unchanged() -> MembersAnswer {
    MembersAnswer {
        unchanged: true,
        ..MembersAnswer::default()
    }
}

fn known(status: &Status, node: NodeId) -> Result<&Member, Problem> {
    status.members.get(&node).ok_or_else(|| no_such_node(node))
}

fn answers(member: &Member) -> bool {
    let bound = SILENCE_MAX.as_millis();
    member
        .answered_ms_ago
        .is_some_and(|ms| u128::from(ms) < bound)
}

/// The number of log entries by which a member is behind, as far as the leader knows.
fn lag(status: &Status, member: &Member) -> u64 {
    let last = status.last_log_index.map_or(0, |last| last + 1);
    last.saturating_sub(member.matched_index.map_or(0, |index| index + 1))
}

/// Checks that a node answers, and has nearly caught up with this leader.
fn caught_up(status: &Status, node: NodeId) -> Result<(), Problem> {
    let member = known(status, node)?;
    let lag = lag(status, member);
    if !answers(member) {
        let message = format!("node {node} does not answer this leader; bring it back first");
        return Err(Problem::new(Reason::NodeUnreachable, message).with("node_id", node));
    }
    // A node whose next entries are purged needs a snapshot, however small its lag is.
    let needs_snapshot = status.purged_index > member.matched_index;
    if lag > LAG_ENTRIES_MAX || needs_snapshot {
        let why = match needs_snapshot {
            true => "and waits for a snapshot".to_owned(),
            false => format!("more than {LAG_ENTRIES_MAX}"),
        };
        let message =
            format!("node {node} is {lag} entries behind, {why}; wait until it has caught up");
        let problem = Problem::new(Reason::NodeLags, message);
        return Err(problem.with("node_id", node).with("lag_entries", lag));
    }
    Ok(())
}

fn no_such_node(node: NodeId) -> Problem {
    let message =
        format!("node {node} is not a member of this cluster; see `ticketrail cluster status`");
    Problem::new(Reason::NodeNotFound, message).with("node_id", node)
}

fn in_progress() -> Problem {
    let message = "another membership change is in progress; try again when it is done";
    Problem::new(Reason::ChangeInProgress, message)
}

fn outcome_unknown() -> Problem {
    let message = "the members may or may not have been changed; check them, or ask again: repeating a completed change succeeds";
    Problem::new(Reason::OutcomeUnknown, message).retry_after(RETRY_AFTER)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn who_is_far_behind_is_told_how_far() {
        let member = |matched_index, answered_ms_ago| Member {
            matched_index,
            answered_ms_ago,
            ..Member::default()
        };
        let status = Status {
            last_log_index: Some(9_999),
            members: [
                (NodeId(2), member(Some(9_000), Some(5))),
                (NodeId(3), member(Some(4_999), Some(5))),
                (NodeId(4), member(None, Some(5))),
                (NodeId(5), member(Some(9_999), Some(5_000))),
            ]
            .into(),
            ..Status::default()
        };
        caught_up(&status, NodeId(2)).unwrap();
        let refused = |node| caught_up(&status, NodeId(node)).unwrap_err();
        assert_eq!(refused(3).reason(), Reason::NodeLags);
        assert!(
            refused(3).message().contains("5000 entries"),
            "{}",
            refused(3)
        );
        assert!(refused(4).message().contains("10000 entries"));
        assert_eq!(refused(5).reason(), Reason::NodeUnreachable);
        assert_eq!(refused(6).reason(), Reason::NodeNotFound);
        // The lag is small, but the node has no entries and the start of the log is purged, so it needs a snapshot.
        let member = member(None, Some(5));
        let status = Status {
            last_log_index: Some(30),
            purged_index: Some(20),
            members: [(NodeId(2), member)].into(),
            ..Status::default()
        };
        let refused = caught_up(&status, NodeId(2)).unwrap_err();
        assert_eq!(refused.reason(), Reason::NodeLags);
        assert!(refused.message().contains("a snapshot"), "{refused}");
    }
}
