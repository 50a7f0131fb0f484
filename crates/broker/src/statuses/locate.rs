//! Finds a message by its id or its deduplication id, and checks that the caller may ask about it.

use std::time::Duration;

use ticketrail_core::limits::DEDUPLICATION_ID_BYTES_MAX;
use ticketrail_core::{MessageId, MovedTo, Offset, QueueId, Right, Search, State, StatusKey};
use ticketrail_proto::error::Problem;
use ticketrail_proto::v1::{self, MessageStatusKind};
use tokio::time::Instant;

use crate::broker::AuthorizedBroker;
use crate::input::check;
use crate::input::hashes::deduplication_hash;
use crate::input::names::Name;

/// The pause between two locks of the state. The lock is not fair, so retaking it at once could starve the task that applies entries.
const BETWEEN_PARTS: Duration = Duration::from_millis(1);

/// The message that a request names.
#[derive(Clone, Copy)]
pub(super) struct Wanted<'a> {
    pub(super) namespace: &'a str,
    pub(super) queue: &'a str,
    key: StatusKey,
}

/// Where a message is or was in the queue that the request names.
#[derive(Clone, Copy)]
pub(super) struct Located {
    pub(super) at: MovedTo,
    /// Whether the caller has published the message, or a duplicate with its content.
    pub(super) is_own: bool,
    /// Whether it was the caller's publish that stored the message.
    pub(super) is_first: bool,
}

impl<'a> Wanted<'a> {
    pub(super) fn new(
        name: Name<'a>,
        message_id: Option<u64>,
        deduplication_id: &str,
    ) -> Result<Self, Problem> {
        check::at_most(
            deduplication_id.len(),
            DEDUPLICATION_ID_BYTES_MAX,
            "deduplication_id",
        )?;
        let key = match (message_id, deduplication_hash(deduplication_id)) {
            (Some(id @ 1..), _) => StatusKey::Id(MessageId(id)),
            (None, Some(hash)) => StatusKey::DeduplicationId(hash),
            _ => {
                let must = "the id of a message, from 1, unless `deduplication_id` is given";
                return Err(Problem::invalid_field("message_id", must));
            }
        };
        let (namespace, queue) = name.parts();
        Ok(Self {
            namespace,
            queue,
            key,
        })
    }

    /// The status of the message if its queue has forgotten it.
    pub(super) fn gone(self) -> v1::MessageStatus {
        self.absent(MessageStatusKind::Gone, None)
    }

    fn absent(self, kind: MessageStatusKind, id: Option<MessageId>) -> v1::MessageStatus {
        let asked = match self.key {
            StatusKey::Id(id) => id.0,
            StatusKey::DeduplicationId(_) => 0,
        };
        v1::MessageStatus {
            kind: kind as i32,
            message_id: id.map_or(asked, |id| id.0),
            ..v1::MessageStatus::default()
        }
    }
}

impl AuthorizedBroker {
    /// Finds a message in a linearizable read. The inner `Err` is the status of one that its queue does not know.
    ///
    /// The caller needs `right` on the queue, unless `is_exempt` accepts the message. Nothing else is revealed before that check.
    pub(super) async fn locate(
        &self,
        wanted: Wanted<'_>,
        right: Right,
        is_exempt: impl Fn(Located) -> bool,
        deadline: Instant,
    ) -> Result<Result<Located, v1::MessageStatus>, Problem> {
        let Wanted {
            namespace,
            queue,
            key,
        } = wanted;
        self.log().read_barrier(deadline).await?;
        let first = self.replica().with_state(|state| {
            let view = state.queue(namespace, queue)?;
            let search = || state.find_message(view.id, key, Offset(0));
            Some((view.id, view.stream.is_none().then(search)))
        });
        // A message with a publisher has a record, so the first step finds it.
        if let Some((id, Some(Search::Found(offset)))) = first {
            let located = self.located(id, offset);
            if is_exempt(located) {
                return Ok(Ok(located));
            }
        }
        let required = self.require(right, namespace, queue).await;
        required.map_err(Problem::unless_publisher)?;
        let (id, search) = first.ok_or_else(|| self.not_found(namespace, queue))?;
        let mut search = search.ok_or_else(|| {
            let must =
                format!("a work queue: `{queue}` is a stream, whose messages have no status");
            Problem::invalid_field("queue", must)
        })?;
        loop {
            let (kind, message) = match search {
                Search::Found(offset) => return Ok(Ok(self.located(id, offset))),
                Search::Gone(message) => (MessageStatusKind::Gone, Some(message)),
                Search::NeverPublished => (MessageStatusKind::NeverPublished, None),
                Search::Unfinished(from) => {
                    tokio::time::sleep(BETWEEN_PARTS).await;
                    search = self
                        .replica()
                        .with_state(|state| state.find_message(id, key, from));
                    continue;
                }
            };
            return Ok(Err(wanted.absent(kind, message)));
        }
    }

    fn located(&self, queue: QueueId, offset: Offset) -> Located {
        let (at, user) = (MovedTo { queue, offset }, self.caller().user());
        self.replica().with_state(|state: &State| Located {
            at,
            is_own: state.is_published_by(at, user),
            is_first: state.first_publisher(at) == Some(user),
        })
    }

    /// Whether the caller may read a message's status as its publisher. Clients without a login share one user, so they must at least
    /// be allowed to publish.
    pub(super) fn reads_as_publisher(&self, namespace: &str, located: Located) -> bool {
        let caller = self.caller();
        located.is_own
            && match caller.key() {
                Some(_) => caller.is_let_in(),
                None => caller.may_somewhere(Right::Publish, namespace),
            }
    }
}
