//! Topics as streams: their names, ids and settings, and how they are found, created and changed.

mod configs;
mod shape;
mod table;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use ticketrail_broker::{Name, Namespace, StreamOutline, StreamOutlines, StreamShape, Valid};
use ticketrail_core::{Labels, QueueId, QueueSettings, Right};
use ticketrail_proto::error::{Problem, Reason};
use tokio::sync::OnceCell;

pub(crate) use self::configs::{Changed, Changes, Configs, Shown, batch_rules};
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
                    "the namespace `{}` does not exist; create it, or change the user's home or `kafka.namespace`",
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
        let added = counted.try_update(Ordering::Relaxed, Ordering::Relaxed, add);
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
        self.call
            .broker
            .declare_queue(name, shape.settings(), labels, self.call.deadline)
            .await
    }

    /// Changes partitions, retention or compaction. `change` is called again if somebody else changes the stream meanwhile.
    pub(crate) async fn reshape(
        &self,
        name: &str,
        change: &(dyn Fn(StreamShape) -> Result<StreamShape, Problem> + Sync),
    ) -> Result<(), Problem> {
        let stream = Name::new(self.call.namespace(), name, "name")?.into();
        let changes = |now: &QueueSettings| {
            let now = StreamShape::from(now);
            change(now).map(|wanted| wanted.changes_from(now))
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

    /// What changes make of a topic. Refuses a retention that its policy would override.
    pub(crate) fn check_changes(
        &self,
        topic: &StreamOutline,
        changes: &Changes,
    ) -> Result<Changed, Error> {
        let changed = changes.apply(topic.own_shape, &topic.labels)?;
        let asked = changed.shape;
        if let Some((policy, in_effect)) = self.streams.under_policy(&topic.name, asked)
            && let Some((config, value)) = changes.overridden(asked, in_effect)
        {
            let text = format!(
                "the policy `{policy}` sets `{config}` of this topic to {value}, so another value would have no effect; change the policy first"
            );
            return Err(Error::new(Code::PolicyViolation, text));
        }
        Ok(changed)
    }

    /// Sets labels, changes the stream, and removes labels, so that no value is lost between the steps. After an error, the client repeats
    /// the call.
    pub(crate) async fn configure(
        &self,
        topic: &StreamOutline,
        changes: &Changes,
        changed: Changed,
    ) -> Result<(), Problem> {
        let obsolete = changed.obsolete(&topic.labels);
        let mut new = changed.labels;
        new.retain(|key, value| {
            !topic
                .labels
                .iter()
                .any(|it| it == (key.as_str(), value.as_str()))
        });
        self.relabel(&topic.name, &new, Vec::new()).await?;
        if changed.shape != topic.own_shape {
            let change = |now| match changes.apply(now, &topic.labels) {
                Ok(changed) => Ok(changed.shape),
                Err(error) => Err(Problem::new(
                    Reason::InvalidField,
                    error.message.unwrap_or_default(),
                )),
            };
            self.reshape(&topic.name, &change).await?;
        }
        self.relabel(&topic.name, &BTreeMap::new(), obsolete).await
    }

    async fn relabel(
        &self,
        name: &str,
        set: &BTreeMap<String, String>,
        remove: Vec<String>,
    ) -> Result<(), Problem> {
        if set.is_empty() && remove.is_empty() {
            return Ok(());
        }
        let set = Valid::labels(set, "configs")?;
        let name = Name::new(self.call.namespace(), name, "name")?;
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
