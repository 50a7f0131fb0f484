//! Creating, seeking and counting consumer groups.

use ticketrail_core::command::{CreateGroup, SeekGroup};
use ticketrail_core::{
    Command, Offset, Outcome, QueueSettings, Right, State, StreamPosition, WallTime, join_group,
};
use ticketrail_proto::error::{Problem, Reason};
use tokio::time::Instant;

use super::position::{StartPosition, Stream};
use crate::broker::authorized::AuthorizedBroker;
use crate::broker::state::Committed;
use crate::broker::tuning::Fit;
use crate::contents::group_type::refuse_positions;
use crate::input::names::{GroupRef, Name};
use crate::input::valid::Valid;
use crate::log::submit::unexpected;
use crate::log::visibility::Visibility;

/// What a seek did, or would do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SeekResult {
    /// The group's position after the seek.
    pub offset: Offset,
    /// The time of the message at `offset`; `None` at the end of the stream.
    pub time: Option<WallTime>,
    /// The group's position before the seek.
    pub previous: Offset,
    /// The number of already processed messages that the group will receive again.
    pub replayed: u64,
    /// The number of unprocessed messages that the group skips.
    pub skipped: u64,
}

impl AuthorizedBroker {
    /// Creates a group unless it exists with compatible settings, and returns whether it was created. Declaring an existing group needs only
    /// `watch` and ignores `start`, so the call keeps working after retention has removed that position.
    ///
    /// # Errors
    /// No such namespace or stream; a bad name or setting; `start` is out of range; the group exists with other settings; too many groups.
    pub async fn create_group(
        &self,
        group: GroupRef<'_>,
        start: StartPosition,
        Valid(settings): Valid<QueueSettings>,
        deadline: Instant,
    ) -> Result<Committed<bool>, Problem> {
        let (namespace, stream, group) = group.parts();
        self.declare_group(namespace, stream, group, start, settings, deadline)
            .await
    }

    pub(crate) async fn declare_group(
        &self,
        namespace: &str,
        stream: &str,
        group: &str,
        start: StartPosition,
        settings: QueueSettings,
        deadline: Instant,
    ) -> Result<Committed<bool>, Problem> {
        let create =
            || self.look_and_create(namespace, stream, group, start, settings.clone(), deadline);
        match create().await {
            // Another call may have created or changed the group since the lookup. Retry instead of returning the state machine's error,
            // which would describe the group as a queue.
            Err(problem) if problem.reason() == Reason::AlreadyExists => create().await,
            answer => answer,
        }
    }

    async fn look_and_create(
        &self,
        namespace: &str,
        stream: &str,
        group: &str,
        start: StartPosition,
        mut settings: QueueSettings,
        deadline: Instant,
    ) -> Result<Committed<bool>, Problem> {
        let name = join_group(stream, group);
        let right = match self.visibility().sees(namespace, &name) {
            true => Right::Watch,
            false => Right::Operate,
        };
        let required = self.require(right, namespace, &name).await;
        required.map_err(|problem| match right {
            Right::Watch => problem,
            _ => problem.or_watch_if_it_exists(),
        })?;
        self.log().read_barrier(deadline).await?;
        let (now, mut fit) = (self.log().wall_now(), None);
        let to_write = self.with_stream(namespace, stream, |stream| {
            let start = stream.position(start, now);
            let Some(there) = stream.state.queue(namespace, &name) else {
                return start.map(Some);
            };
            refuse_positions(&there)?;
            let found =
                Fit::of(&settings, &there).map_err(|names| Problem::group_exists(&names))?;
            settings.clone_from(&fit.insert(found).settings);
            // Redeclaring a group resets its idle timer, so a command is needed only if the group has an idle expiry.
            if there.settings.idle_expiry_ms.is_none() {
                return Ok(None);
            }
            // If `start` is invalid, use an impossible offset: a group deleted meanwhile must not be recreated at an arbitrary position.
            Ok(Some(
                start.unwrap_or(StreamPosition::Offset(Offset(u64::MAX))),
            ))
        })?;
        if let Some(fit) = &fit {
            self.note_fit(fit, deadline).await?;
        }
        let unchanged = Committed {
            position: None,
            value: false,
        };
        let Some(start) = to_write else {
            return Ok(unchanged);
        };
        let command = Command::CreateGroup(CreateGroup {
            namespace: namespace.to_owned(),
            stream: stream.to_owned(),
            group: group.to_owned(),
            start,
            settings,
        });
        let created = |outcome: &Outcome| match *outcome {
            Outcome::Queue { created, .. } => Some(created),
            _ => None,
        };
        if fit.is_none() {
            return self.perform(namespace, &command, deadline, created).await;
        }
        // The command would recreate a group that was just deleted, so it needs the right to create one.
        if !self.has(&self.rights_for(&command)) {
            return Ok(unchanged);
        }
        self.write_checked(namespace, None, &command, deadline, created)
            .await
    }

    /// Moves a group to the position `to`. With `validate_only`, only reports what the seek would do, and writes nothing.
    ///
    /// # Errors
    /// No such namespace, stream or group; `to` is out of range; no leader in time; outcome unknown (a retry moves the group again).
    pub async fn seek_group(
        &self,
        group: GroupRef<'_>,
        to: StartPosition,
        validate_only: bool,
        deadline: Instant,
    ) -> Result<Committed<SeekResult>, Problem> {
        let (namespace, stream, group) = group.parts();
        let name = join_group(stream, group);
        let mut line = self.removal_log("moved a group", namespace, &name);
        self.read_queue(Right::Operate, namespace, &name, deadline, |_, _| ())
            .await?;
        let now = self.log().wall_now();
        let (id, to) = self.with_stream(namespace, stream, |stream| {
            Ok((stream.id, stream.position(to, now)?))
        })?;
        let seek = SeekGroup {
            namespace: namespace.to_owned(),
            name: name.clone(),
            to,
            keeps_pending: false,
        };
        let (position, outcome) = if validate_only {
            let outcome = self.replica().with_state(|state| state.preview_seek(&seek));
            (
                None,
                outcome.map_err(|rejection| self.problem_in(namespace, &rejection))?,
            )
        } else {
            let command = Command::SeekGroup(seek);
            let act = self.act_of(&command);
            let submitted = self.submit_checked(namespace, act, &command, &[], deadline);
            let (position, outcome) = line.outcome(submitted).await?;
            (Some(position), outcome)
        };
        let Outcome::PositionMoved {
            offset,
            previous,
            replayed,
            skipped,
        } = outcome
        else {
            return Err(unexpected(&outcome));
        };
        if !validate_only {
            line.group_moved(previous, offset, replayed, skipped);
        }
        let first = self
            .replica()
            .with_state(|state| state.peek(id, None, offset, 1).pop());
        let first = first.filter(|first| first.offset == offset);
        let value = SeekResult {
            offset,
            time: first.map(|first| first.published_at),
            previous,
            replayed,
            skipped,
        };
        Ok(Committed { position, value })
    }

    /// The number of consumer groups of a stream. Returns 0 if the stream does not exist or the caller may not watch it.
    /// If the local state shows a work queue of that name, returns 0 without waiting for the leader.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn group_count(&self, queue: Name<'_>, deadline: Instant) -> Result<u32, Problem> {
        let (namespace, queue) = queue.parts();
        let is_work_queue = |state: &State| {
            state
                .queue(namespace, queue)
                .is_some_and(|view| view.stream.is_none())
        };
        if self.replica().with_state(is_work_queue) {
            return Ok(0);
        }
        let count = |state: &State, visibility: &Visibility| {
            let stream = Stream::named(state, namespace, queue)?;
            visibility
                .sees(namespace, queue)
                .then_some(stream.kept.groups)
        };
        let count = self.read_seen(deadline, count).await?.unwrap_or_default();
        Ok(u32::try_from(count).unwrap_or(u32::MAX))
    }
}
