//! Stream positions as clients specify them. A command cannot carry a time as a position, so the serving node resolves it to an offset.

use ticketrail_core::{
    Offset, PartitionRun, PartitionView, QueueId, State, StreamPosition, StreamView, TimedOffset,
    WallTime,
};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use ticketrail_proto::v1::stream_position::Kind;

use crate::broker::authorized::AuthorizedBroker;
use crate::input::check;
use crate::input::namespace::namespace_or_default;

/// How far in the future a start time may be, to allow for clock skew. Anything later is a mistake, such as a wrong time zone.
const AHEAD_MS_MAX: u64 = 60_000;

/// A position in a stream, as a client specifies it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartPosition {
    /// A position that a command can carry as it is.
    At(StreamPosition),
    /// The first message that came at this time or later, or the end.
    Time(WallTime),
}

/// A stream at one moment.
#[derive(Clone, Copy)]
pub(crate) struct Stream<'a> {
    pub(crate) state: &'a State,
    pub(crate) id: QueueId,
    pub(crate) kept: StreamView,
    namespace: &'a str,
    name: &'a str,
}

impl<'a> Stream<'a> {
    /// Looks up a stream by name; `None` if it does not exist or is a work queue.
    pub(crate) fn named(state: &'a State, namespace: &str, name: &str) -> Option<Self> {
        let view = state.queue(namespace, name)?;
        let kept = view.stream?;
        Some(Self {
            state,
            id: view.id,
            kept,
            namespace: view.namespace,
            name: view.name,
        })
    }

    /// Resolves `position` to an offset in the stream's current contents. `now` is the wall clock time.
    pub(crate) fn offset(self, position: StartPosition, now: WallTime) -> Result<Offset, Problem> {
        let (first, end) = (self.kept.first_offset, self.kept.end_offset);
        let what = match position {
            StartPosition::At(StreamPosition::Earliest) => return Ok(first),
            StartPosition::At(StreamPosition::Latest) => return Ok(end),
            StartPosition::At(StreamPosition::Offset(at)) if at < first => {
                format!("offset {at} was trimmed")
            }
            StartPosition::At(StreamPosition::Offset(at)) if at > end => {
                format!("offset {at} is beyond the end")
            }
            StartPosition::At(StreamPosition::Offset(at)) => return Ok(at),
            StartPosition::At(StreamPosition::From(from)) => {
                let next = self
                    .state
                    .stream_range(self.id, from..=TimedOffset::MAX, false, 1);
                return Ok(next.first().map_or(end, |next| next.at.offset));
            }
            StartPosition::Time(time) if is_ahead(time, now) => AHEAD.to_owned(),
            StartPosition::Time(time) => {
                match self.state.offset_at_time(self.namespace, self.name, time) {
                    Ok(at) => return Ok(at),
                    Err(_) => "messages from this time on were trimmed".to_owned(),
                }
            }
        };
        Err(Problem::position_out_of_range(&what, first.0, end.0))
    }

    /// Checks a place in a partition, which the request has in `field`. Returns what the partition keeps, and its records from that place
    /// on, unless that is its end.
    pub(crate) fn in_partition(
        self,
        at: v1::PartitionOffset,
        field: &str,
    ) -> Result<(PartitionView, Option<PartitionRun>), Problem> {
        let v1::PartitionOffset { partition, offset } = at;
        let Some(kept) = self.state.partition(self.id, partition) else {
            let count = self.state.partition_count(self.id);
            let must = format!("below {count}, the number of the stream's partitions");
            return Err(Problem::invalid_field(format!("{field}.partition"), must));
        };
        let PartitionView { start, end, .. } = kept;
        if !(start..=end).contains(&offset) {
            let message = format!(
                "offset {offset} is outside of partition {partition}, which begins at offset {start} and ends at {end}; choose an offset in it"
            );
            return Err(Problem::new(Reason::PositionOutOfRange, message)
                .with("first_offset", start)
                .with("end_offset", end));
        }
        let mut runs = self
            .state
            .partition_runs(self.id, partition, offset..u64::MAX, u64::MAX, 1);
        Ok((kept, runs.pop()))
    }

    /// The stream's offset of a partition's record.
    pub(crate) fn record(self, at: v1::PartitionOffset, field: &str) -> Result<Offset, Problem> {
        let (kept, run) = self.in_partition(at, field)?;
        let why = match run.filter(|run| run.offset == at.offset) {
            Some(run) if run.stream_offset >= self.kept.end_offset => {
                "an open transaction holds it back; see `ticketrail transaction list`"
            }
            Some(run) if run.body.is_some() => return Ok(run.stream_offset),
            Some(_) => "it was deleted",
            None if at.offset == kept.end => "its next record gets that offset",
            None => "it was compacted, or its transaction was aborted",
        };
        let v1::PartitionOffset { partition, offset } = at;
        let message = format!("partition {partition} has no record at offset {offset}: {why}");
        Err(Problem::new(Reason::MessageNotFound, message))
    }

    /// Resolves a position for a command. `Earliest` and `Latest` stay symbolic, since they may move before the command is applied.
    pub(crate) fn position(
        self,
        position: StartPosition,
        now: WallTime,
    ) -> Result<StreamPosition, Problem> {
        match position {
            StartPosition::At(end @ (StreamPosition::Earliest | StreamPosition::Latest)) => Ok(end),
            _ => self.offset(position, now).map(StreamPosition::Offset),
        }
    }
}

const AHEAD: &str = "the time is more than a minute ahead";

fn is_ahead(time: WallTime, now: WallTime) -> bool {
    time > now.plus_ms(AHEAD_MS_MAX)
}

impl StartPosition {
    /// Parses a required stream position. `field` is its name in error messages.
    ///
    /// # Errors
    /// The position is missing or invalid.
    pub fn new(wire: Option<v1::StreamPosition>, field: &str) -> Result<Self, Problem> {
        let not_true = |name| {
            let must = "true, or another kind of position set instead";
            Err(Problem::invalid_field(format!("{field}.{name}"), must))
        };
        match wire.and_then(|wire| wire.kind) {
            Some(Kind::Earliest(true)) => Ok(Self::At(StreamPosition::Earliest)),
            Some(Kind::Latest(true)) => Ok(Self::At(StreamPosition::Latest)),
            Some(Kind::Earliest(false)) => not_true("earliest"),
            Some(Kind::Latest(false)) => not_true("latest"),
            Some(Kind::Offset(offset)) => Ok(Self::At(StreamPosition::Offset(Offset(offset)))),
            Some(Kind::Time(at)) => {
                check::wall_time((at.seconds, at.nanos), &format!("{field}.time")).map(Self::Time)
            }
            None => {
                let must = "given, with one of `earliest`, `latest`, `offset` and `time`";
                Err(Problem::invalid_field(field, must))
            }
        }
    }

    /// Resolves this position for a stream that is about to be created, and so is empty.
    pub(crate) fn in_new_stream(self, now: WallTime) -> Result<StreamPosition, Problem> {
        let what = match self {
            Self::At(StreamPosition::Offset(at)) if at > Offset(0) => {
                format!("offset {at} is beyond the end")
            }
            Self::At(position) => return Ok(position),
            Self::Time(time) if is_ahead(time, now) => AHEAD.to_owned(),
            Self::Time(_) => return Ok(StreamPosition::Earliest),
        };
        Err(Problem::position_out_of_range(&what, 0, 0))
    }
}

impl AuthorizedBroker {
    /// Runs a closure on a stream in this node's local state.
    pub(crate) fn with_stream<T>(
        &self,
        namespace: &str,
        name: &str,
        look: impl FnOnce(Stream<'_>) -> Result<T, Problem>,
    ) -> Result<T, Problem> {
        let namespace = namespace_or_default(namespace);
        let found =
            self.replica()
                .with_state(|state| match Stream::named(state, namespace, name) {
                    Some(stream) => Some(look(stream)),
                    None => state
                        .queue(namespace, name)
                        .map(|_| Err(Problem::not_a_stream(namespace, name))),
                });
        found.unwrap_or_else(|| Err(self.not_found(namespace, name)))
    }
}
