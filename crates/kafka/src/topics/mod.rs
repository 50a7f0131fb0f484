//! Topics as streams: their names, ids and settings, and how they are found, created and changed.

mod configs;
mod table;
#[cfg(test)]
mod tests;

use std::sync::atomic::{AtomicU64, Ordering};

use ticketrail_broker::{
    Name, Namespace, StreamOutline, StreamOutlines, StreamShape, Valid, queue_settings,
};
use ticketrail_core::{Labels, QueueId, QueueSettings, Right};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::{settings, v1};
use tokio::sync::OnceCell;

pub(crate) use self::configs::{Changes, Configs, Shown, batch_rules};
pub(crate) use self::table::Values;
use crate::call::{Call, NOTICES};
use crate::error::{Code, Error, Subject};
use crate::limits::{COUNTED_PARTITIONS_MIN, DESCRIBED_PARTITIONS_MAX, TOPIC_NAME_BYTES_MAX};

/// Refuses a name that Kafka does not allow for a topic.
pub(crate) fn check_name(name: &str) -> Result<(), Error> {
    let is_allowed = |it: u8| it.is_ascii_alphanumeric() || b"._-".contains(&it);
    if !matches!(name, "" | "." | "..")
        && name.len() <= TOPIC_NAME_BYTES_MAX
        && name.bytes().all(is_allowed)
    {
        return Ok(());
    }
    let must = format!(
        "a topic's name must be 1 to {TOPIC_NAME_BYTES_MAX} ASCII letters, digits, `.`, `_` and `-`, and not `.` or `..`"
    );
    Err(Error::new(Code::InvalidTopic, must))
}

/// Whether Kafka keeps its own state in a topic of this name. An empty one would tell a monitor that all is well.
pub(crate) fn is_internal(name: &str) -> bool {
    matches!(
        name,
        "__consumer_offsets" | "__transaction_state" | "__share_group_state" | "__cluster_metadata"
    )
}

/// The topics, with all changes that were confirmed before a call.
pub(crate) struct Topics<'a> {
    call: &'a Call,
    streams: StreamOutlines<'a>,
    /// The partitions of all topics, with those that this call adds.
    partitions: OnceCell<AtomicU64>,
}

impl<'a> Topics<'a> {
    pub(crate) async fn read(call: &'a Call) -> Result<Self, Problem> {
        let namespace = Namespace::new(call.namespace())?;
        let streams = call
            .broker
            .stream_outlines(namespace, call.deadline)
            .await?;
        Ok(Self {
            call,
            streams,
            partitions: OnceCell::new(),
        })
    }

    /// All topics that the caller may watch.
    pub(crate) async fn all(&self) -> Vec<StreamOutline> {
        let mut all = self.streams.all().await;
        all.retain(|it| check_name(&it.name).is_ok());
        all
    }

    /// A topic on which the caller needs `right`.
    pub(crate) fn by_name(&self, name: &str, right: Right) -> Result<StreamOutline, Error> {
        check_name(name)?;
        self.streams.by_name(name, right).map_err(|problem| {
            let text = match problem.reason() {
                Reason::NotAStream => format!(
                    "`{name}` is a work queue, and only streams are topics; choose another name"
                ),
                Reason::NamespaceNotFound => format!(
                    "the namespace `{}` does not exist; create it, or change `kafka.namespace`",
                    self.call.namespace()
                ),
                _ => return refusal(problem),
            };
            NOTICES.once(&text);
            Error::new(Code::of(&problem, Subject::Topics), text)
        })
    }

    pub(crate) fn by_id(&self, id: u128) -> Result<StreamOutline, Error> {
        let found = self.streams.by_id(QueueId(id as u64));
        let found = found.filter(|it| self.id_of(it) == id && check_name(&it.name).is_ok());
        found.ok_or_else(|| Error::new(Code::UnknownTopicId, "no topic has this id"))
    }

    /// Half of the cluster's id, and the stream's. The first bits keep it from being 0, and its base64 from beginning with a dash.
    pub(crate) fn id_of(&self, topic: &StreamOutline) -> u128 {
        (1 << 126) | (self.call.gateway().cluster_id >> 66 << 64) | u128::from(topic.id.0)
    }

    /// Refuses a name that no new topic can have.
    pub(crate) fn new_name(&self, name: &'a str) -> Result<Name<'a>, Error> {
        check_name(name)?;
        if is_internal(name) {
            let text = format!(
                "`{name}` is an internal topic of Kafka, which does not exist here; read positions with OffsetFetch"
            );
            return Err(Error::new(Code::InvalidTopic, text));
        }
        Name::foreign(self.call.namespace(), name)
            .map_err(|it| Error::new(Code::InvalidTopic, it.message()))
    }

    /// Refuses many new partitions if Metadata could then not describe all topics.
    pub(crate) async fn reserve_partitions(&self, more: u64) -> Result<(), Error> {
        if more < COUNTED_PARTITIONS_MIN {
            return Ok(());
        }
        let count = || async {
            let all = self.all().await;
            AtomicU64::new(all.iter().map(|it| it.shape.partitions).sum())
        };
        let add = |now| Some(now + more).filter(|sum| *sum <= DESCRIBED_PARTITIONS_MAX as u64);
        let counted = self.partitions.get_or_init(count).await;
        let added = counted.fetch_update(Ordering::Relaxed, Ordering::Relaxed, add);
        added.map(drop).map_err(|now| {
            let text = format!(
                "the topics have {now} partitions, and may have {DESCRIBED_PARTITIONS_MAX} together; ask for fewer, or delete topics"
            );
            Error::new(Code::PolicyViolation, text)
        })
    }

    /// Creates a topic unless its name is taken, and returns whether it did.
    pub(crate) async fn create(
        &self,
        name: Name<'_>,
        shape: StreamShape,
        labels: Valid<Labels>,
    ) -> Result<bool, Problem> {
        let settings = Valid::queue_settings(Some(&stream_settings(shape)))?;
        self.call
            .broker
            .declare_queue(name, settings, labels, self.call.deadline)
            .await
    }

    /// Changes partitions or retention. `change` is called again if somebody else changes the stream meanwhile.
    pub(crate) async fn reshape(
        &self,
        name: &str,
        change: &(dyn Fn(StreamShape) -> StreamShape + Sync),
    ) -> Result<(), Problem> {
        let stream = Name::new(self.call.namespace(), name, "name")?.into();
        let paths = ["partitions", "max_age", "max_bytes", "keep_forever"].map(String::from);
        let changes = |now: &QueueSettings| {
            let mut wanted = stream_settings(change(now.into()));
            wanted.keep_forever &= now.max_messages.is_none();
            wanted.partitions = wanted.partitions.or(now.partitions);
            Valid::changes(&queue_settings::update(Some(&wanted), &paths)?, stream, now)
        };
        self.call
            .broker
            .change_queue(stream, changes, None, self.call.deadline)
            .await
            .map(drop)
    }

    /// The shape that is in effect in a topic whose own is `own`. The topic need not exist.
    pub(crate) fn in_effect(&self, name: &str, own: StreamShape) -> StreamShape {
        let found = self.streams.under_policy(name, own);
        found.map_or(own, |(_, shape)| shape)
    }

    /// Refuses a retention that the topic's policy would override.
    pub(crate) fn check_retention(
        &self,
        topic: &StreamOutline,
        changes: &Changes,
    ) -> Result<(), Error> {
        let asked = changes.apply(topic.own_shape);
        if let Some((policy, in_effect)) = self.streams.under_policy(&topic.name, asked)
            && let Some((config, value)) = changes.overridden(asked, in_effect)
        {
            let text = format!(
                "the policy `{policy}` sets `{config}` of this topic to {value}, so another value would have no effect; change the policy first"
            );
            return Err(Error::new(Code::PolicyViolation, text));
        }
        Ok(())
    }

    /// Changes the retention, and then the labels. After an error, the client repeats the call.
    pub(crate) async fn configure(
        &self,
        topic: &StreamOutline,
        changes: &Changes,
    ) -> Result<(), Problem> {
        let (set, mut remove) = changes.labels();
        let set = Valid::labels(&set, "configs")?;
        remove.retain(|key| topic.labels.iter().any(|(there, _)| there == key));
        if changes.apply(topic.own_shape) != topic.own_shape {
            self.reshape(&topic.name, &|shape| changes.apply(shape))
                .await?;
        }
        if topic.labels.changed(&set, &remove) == topic.labels {
            return Ok(());
        }
        let name = Name::new(self.call.namespace(), &topic.name, "name")?;
        self.call
            .broker
            .configure_queue(name, None, set, remove, self.call.deadline)
            .await
    }
}

/// The error for one topic of a call that creates, changes or deletes topics.
pub(crate) fn refusal(problem: Problem) -> Error {
    Error::of(&problem, Subject::Topics)
}

fn stream_settings(shape: StreamShape) -> v1::QueueSettings {
    v1::QueueSettings {
        kind: v1::QueueKind::Stream.into(),
        partitions: Some(shape.partitions).filter(|it| *it > 1),
        max_age: shape.max_age_ms.map(settings::duration),
        max_bytes: shape.max_bytes,
        keep_forever: shape.max_age_ms.is_none() && shape.max_bytes.is_none(),
        ..Default::default()
    }
}
