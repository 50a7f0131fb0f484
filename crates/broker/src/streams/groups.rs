//! Consumer groups are created, moved and counted.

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
use crate::input::names::{GroupRef, Name};
use crate::input::valid::Valid;
use crate::log::submit::unexpected;
use crate::log::visibility::Visibility;

/// What a seek did, or would do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SeekResult {
    /// Where the group goes on.
    pub offset: Offset,
    /// The time of the message there; none at the end of the stream.
    pub time: Option<WallTime>,
    /// Where it would have gone on otherwise.
    pub previous: Offset,
    /// Messages that it was done with, and gets again.
    pub replayed: u64,
    /// Messages that it was not done with, and does not get.
    pub skipped: u64,
}

impl AuthorizedBroker {
    /// Creates a group, or finds one with settings that fit. Returns whether it was created. `start` is ignored for an existing one, so a
    /// program may go on declaring it when that position is cut. That needs only `watch`.
    ///
    /// # Errors
    /// No such namespace or stream; a bad name or setting; `start` is out of range; there with other settings; too many.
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
            // Another call may have created or changed the group after the lookup. Retry, since the state machine's error would call it a
            // queue.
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
            let found =
                Fit::of(&settings, &there).map_err(|names| Problem::group_exists(&names))?;
            settings.clone_from(&fit.insert(found).settings);
            // Declaring a group counts as a use. That must be written only if the group expires when unused.
            if settings.idle_expiry_ms.is_none() {
                return Ok(None);
            }
            // If the group goes meanwhile, it must not be made anew at a position that nobody asked for.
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

    /// Moves a group. With `validate_only` it reports what that would do, and writes nothing.
    ///
    /// # Errors
    /// No such namespace, stream or group; `to` is out of range; no leader in time; outcome unknown (a repetition moves it again).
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
        let (position, outcome) = if validate_only {
            let outcome = self
                .replica()
                .with_state(|state| state.preview_seek(namespace, &name, to));
            (
                None,
                outcome.map_err(|rejection| self.problem_in(namespace, &rejection))?,
            )
        } else {
            let command = Command::SeekGroup(SeekGroup {
                namespace: namespace.to_owned(),
                name: name.clone(),
                to,
            });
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

    /// The number of a stream's groups; 0 if there is no such queue, and for what this node knows as a work queue, which costs no wait.
    /// Also 0 for a stream that the caller may not watch.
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
