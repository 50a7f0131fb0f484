//! Commits and deletes a group's positions. [`CommitPositions`] has the rules.

use ticketrail_core::command::{CommitPositions, DeletePositions, LeaveGroup, NewPosition};
use ticketrail_core::version::RESTORE_EPOCHS;
use ticketrail_core::{Command, GroupName, Right, State, join_group};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use super::GroupError;
use super::members::check_can_commit;
use crate::access::Resource;
use crate::broker::AuthorizedBroker;
use crate::broker::state::done;
use crate::log::route::Urgency;

impl AuthorizedBroker {
    /// Stores positions on a majority of the nodes. Returns the number of the stream's partitions; positions beyond them are left out.
    ///
    /// A member needs `consume` on the stream's group. Anybody else needs that or `operate`.
    ///
    /// # Errors
    /// The right is missing; the rejections of [`CommitPositions`]; no leader in time; outcome unknown.
    pub async fn commit_positions(
        &self,
        mut commit: CommitPositions,
        deadline: Instant,
    ) -> Result<u32, GroupError> {
        let is_member = commit.member.is_some();
        self.require_to_commit(&commit.group, &commit.stream, is_member, deadline)
            .await?;
        if let Some(member) = &commit.member {
            self.renew_if_overdue(&commit.group, member, deadline)
                .await?;
        }
        if self.log().state_version() < RESTORE_EPOCHS {
            commit.positions.iter_mut().for_each(|new| new.epoch = None);
        }
        let look = |state: &State| {
            let stream = state.find_stream_id(&commit.group.namespace, &commit.stream);
            (
                stream.map_or(0, |id| state.partition_count(id)),
                changes_nothing(state, &commit),
            )
        };
        let (mut partitions, mut is_stored) = self.replica().with_state(look);
        if is_stored
            || commit
                .positions
                .iter()
                .any(|new| new.partition >= partitions)
        {
            (partitions, is_stored) = self.broker().read(deadline, look).await?;
        }
        commit.positions.retain(|new| new.partition < partitions);
        if !is_stored && !commit.positions.is_empty() {
            self.submit_commit(commit, deadline).await?;
        }
        Ok(partitions)
    }

    /// Refuses a caller who may not set a group's positions in a stream.
    pub(super) async fn require_to_commit(
        &self,
        group: &GroupName,
        stream: &str,
        is_member: bool,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let resource = Resource::group(&group.namespace, stream, &group.name);
        let may = |right| self.caller().may(right, resource);
        if !is_member && !may(Right::Operate) && !may(Right::Consume) {
            // Either right may just have been granted.
            self.log().read_barrier(deadline).await?;
        }
        let right = match !is_member && may(Right::Operate) {
            true => Right::Operate,
            false => Right::Consume,
        };
        self.caller().require(right, resource).await?;
        let queue = join_group(stream, &group.name);
        let is_first = |state: &State| state.find_queue(&group.namespace, &queue).is_err();
        if self.replica().with_state(is_first) {
            self.log().read_barrier(deadline).await?;
            self.check_not_foreign(right, group)?;
        }
        Ok(())
    }

    /// A member that can never commit is removed, so that its next join is refused and its program is told.
    async fn submit_commit(
        &self,
        commit: CommitPositions,
        deadline: Instant,
    ) -> Result<(), GroupError> {
        let leave = commit.member.as_ref().map(|member| LeaveGroup {
            group: commit.group.clone(),
            member: member.id.clone(),
        });
        let streams = [commit.stream.clone()];
        let submit = |command| self.submit_for_group(command, Urgency::Now, deadline);
        let answer = submit(Command::CommitPositions(commit)).await;
        let can_never_commit = |problem: &Problem, group: &GroupName| match problem.reason() {
            Reason::QuotaExceeded | Reason::TooManyQueues | Reason::WrongGroupType => true,
            // At the cap on positions, a group may still move those that it has.
            Reason::TooManySessions => self
                .replica()
                .with_state(|state| check_can_commit(state, group, &streams).is_err()),
            _ => false,
        };
        if let (Err(GroupError::Problem(problem)), Some(leave)) = (&answer, leave)
            && can_never_commit(problem, &leave.group)
        {
            submit(Command::LeaveGroup(leave)).await?;
        }
        answer.map(drop)
    }

    /// Removes positions.
    ///
    /// # Errors
    /// The caller lacks `operate` on the stream's group; the rejections of [`DeletePositions`]; no leader in time; outcome unknown.
    pub async fn delete_positions(
        &self,
        delete: DeletePositions,
        deadline: Instant,
    ) -> Result<(), Problem> {
        let namespace = delete.group.namespace.clone();
        self.perform(
            &namespace,
            &Command::DeletePositions(delete),
            deadline,
            done,
        )
        .await
        .map(drop)
    }
}

/// Whether a commit would succeed without any effect. An idle consumer repeats its commit every few seconds.
fn changes_nothing(state: &State, commit: &CommitPositions) -> bool {
    let Ok(id) = state.find_queue(
        &commit.group.namespace,
        &join_group(&commit.stream, &commit.group.name),
    ) else {
        return false;
    };
    let is_same = |new: &NewPosition| {
        state.position(id, new.partition).is_some_and(|old| {
            (old.offset, &old.metadata, old.epoch) == (new.offset, &new.metadata, new.epoch)
        })
    };
    commit.positions.iter().all(is_same)
        // A commit wins against the position that an open transaction got before it.
        && state.pending_positions(id).next().is_none()
        && state.check_commit(&commit.group, commit.member.as_ref()).is_ok()
        // A commit restarts the timer of an idle expiry.
        && state.queue_by_id(id).is_some_and(|view| view.unused_at.is_none())
}
