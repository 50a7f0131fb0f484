//! Reads many streams behind one read barrier, for a protocol whose clients see them as topics with partitions.

use ticketrail_core::command::CreateQueue;
use ticketrail_core::limits::ROWS_PER_HOLD;
use ticketrail_core::row::LabelsOf;
use ticketrail_core::settings::{QueueChanges, QueueKind};
use ticketrail_core::{Command, Labels, QueueId, QueueSettings, QueueView, Right, State};
use ticketrail_proto::error::Problem;
use tokio::time::Instant;

use crate::access::Resource;
use crate::broker::authorized::AuthorizedBroker;
use crate::input::names::{Name, Namespace};
use crate::input::valid::Valid;

/// What a stream shows as a topic.
#[derive(Clone, Debug)]
pub struct StreamOutline {
    /// A stream that is created again gets a new id.
    pub id: QueueId,
    /// Its name.
    pub name: String,
    /// The settings that a topic has.
    pub shape: StreamShape,
    /// Those that it would have without its policy. A change concerns these.
    pub own_shape: StreamShape,
    /// Its labels.
    pub labels: Labels,
    /// The size of its messages.
    pub bytes: u64,
}

/// The partitions, the retention and the compaction of a stream. [`QueueSettings`] has their bounds, which the state machine checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StreamShape {
    /// At least 1.
    pub partitions: u64,
    /// How long it keeps a message.
    pub max_age_ms: Option<u64>,
    /// How much it keeps in all partitions together.
    pub max_bytes: Option<u64>,
    /// How much it keeps in each partition.
    pub max_partition_bytes: Option<u64>,
    /// How many messages it keeps.
    pub max_messages: Option<u64>,
    /// Whether a message is removed once a later one has its key.
    pub compact: bool,
    /// How long a message is safe from that.
    pub min_compaction_lag_ms: Option<u64>,
    /// After how long a message makes a compaction due.
    pub max_compaction_lag_ms: Option<u64>,
    /// How long a tombstone outlasts the messages that it replaces.
    pub tombstone_retention_ms: Option<u64>,
}

/// The streams of a namespace, with all changes that were confirmed before [`AuthorizedBroker::stream_outlines`].
pub struct StreamOutlines<'a> {
    broker: &'a AuthorizedBroker,
    namespace: &'a str,
}

impl AuthorizedBroker {
    /// Waits a moment for all nodes to know partitions.
    ///
    /// # Errors
    /// The cluster is being upgraded.
    pub async fn await_partitions(&self, deadline: Instant) -> Result<(), Problem> {
        let sample = Command::CreateQueue(CreateQueue {
            namespace: String::new(),
            queue: String::new(),
            settings: QueueSettings {
                partitions: Some(2),
                ..QueueSettings::default()
            },
        });
        self.log().await_version(&sample, deadline).await
    }

    /// Catches up with the log, so that no stream and no partition seems to be missing.
    ///
    /// # Errors
    /// No leader in time.
    pub async fn stream_outlines<'a>(
        &'a self,
        Namespace(namespace): Namespace<'a>,
        deadline: Instant,
    ) -> Result<StreamOutlines<'a>, Problem> {
        self.log().read_barrier(deadline).await?;
        Ok(StreamOutlines {
            broker: self,
            namespace,
        })
    }
}

impl StreamOutlines<'_> {
    /// The stream with this name, on which the caller needs `right`.
    ///
    /// # Errors
    /// The name is invalid; the caller lacks the right; not found; it is a work queue.
    pub fn by_name(&self, name: &str, right: Right) -> Result<StreamOutline, Problem> {
        let (namespace, name) = Name::new(self.namespace, name, "name")?.parts();
        self.broker
            .caller()
            .check(right, Resource::name(namespace, name))?;
        let look = |state: &State| Some(outline(state, &state.queue(namespace, name)?));
        match self.broker.replica().with_state(look) {
            Some(found) => found.ok_or_else(|| Problem::not_a_stream(namespace, name)),
            None => Err(self.broker.not_found(namespace, name)),
        }
    }

    /// The name of the policy for a stream, which need not exist, and the shape that it makes of `own`; `None` if no policy can limit it.
    #[must_use]
    pub fn under_policy(&self, name: &str, own: StreamShape) -> Option<(String, StreamShape)> {
        self.broker.replica().with_state(|state| {
            let policy = state.policy_for_stream(self.namespace, name)?;
            if own.is_only_compacted() {
                return None;
            }
            let given = &policy.settings;
            let shape = StreamShape {
                max_age_ms: given.max_age_ms.unwrap_or(own.max_age_ms),
                max_bytes: given.max_bytes.unwrap_or(own.max_bytes),
                max_partition_bytes: own
                    .max_partition_bytes
                    .filter(|_| given.max_bytes.is_none()),
                max_messages: given.max_messages.unwrap_or(own.max_messages),
                ..own
            };
            Some((policy.name.clone(), shape))
        })
    }

    /// The stream with this id, if the caller may watch it.
    #[must_use]
    pub fn by_id(&self, id: QueueId) -> Option<StreamOutline> {
        let visibility = self.broker.visibility();
        self.broker.replica().with_state(|state| {
            let view = state
                .queue_by_id(id)
                .filter(|it| it.namespace == self.namespace)?;
            outline(state, &view).filter(|_| visibility.sees(view.namespace, view.name))
        })
    }

    /// All streams that the caller may watch, by name.
    pub async fn all(&self) -> Vec<StreamOutline> {
        let (visibility, mut all, mut after) =
            (self.broker.visibility(), Vec::new(), None::<String>);
        loop {
            after = self.broker.replica().with_state(|state| {
                let queues = visibility.queues(state, self.namespace, after.as_deref());
                for (place, view) in queues.enumerate() {
                    all.extend(outline(state, &view));
                    if place == ROWS_PER_HOLD {
                        return Some(view.name.to_owned());
                    }
                }
                None
            });
            if after.is_none() {
                return all;
            }
            tokio::task::yield_now().await;
        }
    }
}

impl StreamShape {
    /// Whether the stream is compacted and has no limit, so that it keeps the last message of every key.
    #[must_use]
    pub fn is_only_compacted(self) -> bool {
        let bytes = self.max_bytes.or(self.max_partition_bytes);
        self.compact && self.max_age_ms.or(self.max_messages).or(bytes).is_none()
    }

    /// The settings of a new stream with this shape.
    #[must_use]
    pub fn settings(self) -> Valid<QueueSettings> {
        Valid(QueueSettings {
            kind: QueueKind::Stream,
            partitions: Some(self.partitions).filter(|it| *it > 1),
            max_age_ms: self.max_age_ms,
            max_bytes: self.max_bytes,
            max_partition_bytes: self.max_partition_bytes,
            max_messages: self.max_messages,
            compact: self.compact,
            min_compaction_lag_ms: self.min_compaction_lag_ms,
            max_compaction_lag_ms: self.max_compaction_lag_ms,
            tombstone_retention_ms: self.tombstone_retention_ms,
            ..QueueSettings::default()
        })
    }

    /// The changes that give a stream this shape. They name only what differs, so they need no later state version than that does.
    #[must_use]
    pub fn changes_from(self, now: Self) -> Valid<QueueChanges> {
        let changed = |of: fn(Self) -> Option<u64>| Some(of(self)).filter(|new| *new != of(now));
        Valid(QueueChanges {
            partitions: changed(|it| Some(it.partitions)),
            max_age_ms: changed(|it| it.max_age_ms),
            max_bytes: changed(|it| it.max_bytes),
            max_partition_bytes: changed(|it| it.max_partition_bytes),
            max_messages: changed(|it| it.max_messages),
            compact: Some(self.compact).filter(|new| *new != now.compact),
            min_compaction_lag_ms: changed(|it| it.min_compaction_lag_ms),
            max_compaction_lag_ms: changed(|it| it.max_compaction_lag_ms),
            tombstone_retention_ms: changed(|it| it.tombstone_retention_ms),
            ..QueueChanges::default()
        })
    }
}

/// One partition that keeps everything.
impl Default for StreamShape {
    fn default() -> Self {
        Self::from(&QueueSettings::default())
    }
}

impl From<&QueueSettings> for StreamShape {
    fn from(settings: &QueueSettings) -> Self {
        Self {
            partitions: settings.partitions.unwrap_or(1),
            max_age_ms: settings.max_age_ms,
            max_bytes: settings.max_bytes,
            max_partition_bytes: settings.max_partition_bytes,
            max_messages: settings.max_messages,
            compact: settings.compact,
            min_compaction_lag_ms: settings.min_compaction_lag_ms,
            max_compaction_lag_ms: settings.max_compaction_lag_ms,
            tombstone_retention_ms: settings.tombstone_retention_ms,
        }
    }
}

fn outline(state: &State, view: &QueueView<'_>) -> Option<StreamOutline> {
    view.stream.map(|_| StreamOutline {
        id: view.id,
        name: view.name.to_owned(),
        shape: view.settings.into(),
        own_shape: view.own_settings.into(),
        labels: state.labels(&LabelsOf::Queue(view.id)),
        bytes: view.bytes,
    })
}
