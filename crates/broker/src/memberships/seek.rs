//! Moves a group's position in one partition, for an operator. It is a commit without a member, as Kafka's tools make.

use ticketrail_core::command::{CommitPositions, NewPosition};
use ticketrail_core::{
    Command, GroupName, Offset, Outcome, Position, Rejection, Right, join_group,
};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use tokio::time::Instant;

use crate::broker::AuthorizedBroker;
use crate::broker::state::Committed;
use crate::contents::group_type::has_positions;
use crate::input::names::GroupRef;
use crate::log::route::Urgency;
use crate::streams::groups::SeekResult;

const FIELD: &str = "to_in_partition";

impl AuthorizedBroker {
    /// As [`Self::seek_group`], in one partition. The offsets of the result are those of that partition.
    ///
    /// # Errors
    /// Those of [`Self::seek_group`]; the group leases, or has members; no such partition.
    pub async fn seek_in_partition(
        &self,
        group: GroupRef<'_>,
        to: v1::PartitionOffset,
        validate_only: bool,
        deadline: Instant,
    ) -> Result<Committed<SeekResult>, Problem> {
        let (namespace, stream, group) = group.parts();
        let (name, group) = (join_group(stream, group), GroupName::new(namespace, group));
        let found = self.read_queue(Right::Operate, namespace, &name, deadline, |_, view| {
            has_positions(&view).then_some((view.id, view.settings.idle_expiry_ms))
        });
        let Some((id, idle_expiry_ms)) = found.await? else {
            let must = "left out, since only a group of Kafka's consumers has a position in each partition";
            return Err(Problem::invalid_field(FIELD, must));
        };
        let (value, members) = self.with_stream(namespace, stream, |stream| {
            let (kept, record) = stream.in_partition(to, FIELD)?;
            let stored = stream.state.position(id, to.partition);
            let from = stored.map_or(to.offset, |row| row.offset.max(kept.start).min(kept.end));
            let count =
                |from, end| (stream.state).count_in_partition(stream.id, to.partition, from, end);
            let value = SeekResult {
                offset: Offset(to.offset),
                time: record.map(|run| run.published_at),
                previous: Offset(from),
                replayed: count(to.offset, from),
                skipped: count(from, to.offset),
            };
            Ok((value, stream.state.members(&group).count()))
        })?;
        if members > 0 {
            return Err(in_use(&name, members));
        }
        if validate_only {
            let position = None;
            return Ok(Committed { position, value });
        }
        let commit = CommitPositions {
            group,
            member: None,
            stream: stream.to_owned(),
            positions: vec![NewPosition {
                partition: to.partition,
                offset: to.offset,
                metadata: String::new(),
                epoch: None,
            }],
            idle_expiry_ms,
            // Like any seek, it overrides whatever has been committed.
            connected_at: u64::MAX,
        };
        let mut line = self.removal_log("moved a group in one partition", namespace, &name);
        let submitted = self.submit_seek(namespace, &name, commit, to, deadline);
        let position = Some(line.outcome(submitted).await?);
        line.group_moved(value.previous, value.offset, value.replayed, value.skipped);
        Ok(Committed { position, value })
    }

    async fn submit_seek(
        &self,
        namespace: &str,
        name: &str,
        commit: CommitPositions,
        to: v1::PartitionOffset,
        deadline: Instant,
    ) -> Result<Position, Problem> {
        let detail = format!("to offset {} of partition {}", to.offset, to.partition);
        let act = self.act("SeekGroup", namespace, name, detail);
        let (log, command) = (self.log(), Command::CommitPositions(commit));
        let applied = log.applied(Some(&act), &command, &[], Urgency::Now, deadline);
        match applied.await? {
            // A member has joined since the check.
            (_, Outcome::Rejected(Rejection::Member(_))) => Err(in_use(name, 1)),
            (_, Outcome::Rejected(rejection)) => Err(self.problem_in(namespace, &rejection)),
            (position, _) => Ok(position),
        }
    }
}

fn in_use(name: &str, members: usize) -> Problem {
    Problem::from(&Rejection::QueueInUse {
        queue: name.into(),
        consumers: members as u64,
    })
}
