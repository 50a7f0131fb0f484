//! A position in a stream as a client says it. The log knows no times: the node that takes the call finds the offset.

use ticketrail_core::{Offset, QueueId, State, StreamPosition, StreamView, WallTime};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1;
use ticketrail_proto::v1::stream_position::Kind;

use crate::broker::authorized::AuthorizedBroker;
use crate::input::check;
use crate::input::namespace::namespace_or_default;

/// How far a time may be ahead, since a client's clock is not the cluster's. A later time is a mistake, such as a wrong zone.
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
    /// None if there is no such queue, or it is a work queue.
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

    /// The offset that a position has now. `now` is the time of day.
    pub(crate) fn offset(self, position: StartPosition, now: WallTime) -> Result<Offset, Problem> {
        let (first, end) = (self.kept.first_offset, self.kept.end_offset);
        let what = match position {
            StartPosition::At(StreamPosition::Earliest) => return Ok(first),
            StartPosition::At(StreamPosition::Latest) => return Ok(end),
            StartPosition::At(StreamPosition::Offset(at)) if at < first => {
                format!("offset {at} was cut")
            }
            StartPosition::At(StreamPosition::Offset(at)) if at > end => {
                format!("offset {at} is beyond the end")
            }
            StartPosition::At(StreamPosition::Offset(at)) => return Ok(at),
            StartPosition::Time(time) if is_ahead(time, now) => AHEAD.to_owned(),
            StartPosition::Time(time) => {
                match self.state.offset_at_time(self.namespace, self.name, time) {
                    Ok(at) => return Ok(at),
                    Err(_) => "messages from this time on were cut".to_owned(),
                }
            }
        };
        Err(Problem::position_out_of_range(&what, first.0, end.0))
    }

    /// Resolves a position for a command. The ends of the stream may move until it is applied, so they stay symbolic.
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
    /// A position in a stream, which must be given in `field`.
    ///
    /// # Errors
    /// It is missing or invalid.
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

    /// Its position in a stream that is about to be created.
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
    /// Looks at a stream as this node has it.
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
