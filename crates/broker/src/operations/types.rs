//! Operations on lists and streams, and their answers. The terms are those of the core's `Push` and `AsConsumer`.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::command::{ConsumerAction, ExpireWhen, Keep, MessageRef};
use ticketrail_core::{End, StreamPosition, TimedOffset};
use ticketrail_proto::v1;

use super::found::FoundMessages;
use super::waiting::Turn;

/// Says whether a caller still wants its operations. It must not block.
pub type IsWanted = Arc<dyn Fn() -> bool + Send + Sync>;

/// How [`crate::AuthorizedBroker::perform_on`] performs its operations.
#[derive(Clone, Default)]
pub struct Terms<'a> {
    /// Whether a creating push also creates a missing namespace, if the caller may.
    pub create_namespace: bool,
    /// With a turn, the operations go to the log after those of the clients that have waited longer.
    pub turn: Option<&'a Turn>,
    /// Whether a right, a limit or a quota that refuses one operation refuses all. An operation still fails by itself if its key is of the
    /// wrong kind, or a key or group that it needs is missing. Before state version 5, so it does at a limit or a quota.
    pub is_atomic: bool,
    /// Whether refused operations are tried again in smaller parts, so that only those count as refused.
    pub is_tentative: bool,
    /// Asked last before the commands leave this node, also after a wait for a leader. If it says no, the call fails with `NOT_PROPOSED`.
    pub is_wanted: Option<IsWanted>,
}

/// One step of [`crate::AuthorizedBroker::perform_together`]. Each names the [`Answer`] that it gets, and the right that it needs.
///
/// A list or stream that does not exist is `QUEUE_NOT_FOUND`, unless the operation says otherwise. So is a list without elements, and anything in
/// a missing namespace. A stream where a list is expected is `GROUP_REQUIRED`, and the reverse is `NOT_A_STREAM`.
#[derive(Clone, Debug)]
pub struct Operation {
    /// The name of the list or stream.
    pub name: String,
    /// What is done with it.
    pub action: Action,
}

/// What an [`Operation`] does.
#[derive(Clone, Debug)]
pub enum Action {
    /// [`Answer::Summary`]; `watch`. Any work queue without elements is `QUEUE_NOT_FOUND` here.
    Summarize,
    /// Deletes a list or stream that a push has created. Any other is purged, and keeps its settings and groups. [`Answer::Count`]: 1 if
    /// `Summarize` would have found it, else 0; `configure`.
    Delete,
    /// Like `Delete`, but refused for what no push has created.
    ExpireNow,
    /// [`Answer::Count`]: 1 if the time was set, else 0; `configure`. Only what a push has created gets a time.
    Expire {
        /// The time from now; `None` is never.
        after: Option<Duration>,
        /// The cases in which it is set.
        when: ExpireWhen,
    },
    /// [`Answer::Pushed`]; `publish`, and `configure` if it creates. Without messages it only creates, and needs no `publish`.
    Push {
        /// The end of a list; `None` for a stream.
        end: Option<End>,
        /// The messages, which have only a body and headers.
        messages: Vec<v1::Message>,
        /// Whether a missing list or stream is created. If not, a work queue without elements counts as missing.
        create: bool,
        /// The `keep` and `limit` of a [`Action::TrimStream`] that follows, and whose room the messages may use.
        trim: Option<(Keep, u64)>,
    },
    /// Takes elements from the first of `name` and `others` that has any. [`Answer::Popped`], also if none exists; `consume` on all.
    Pop {
        /// The lists to try next.
        others: Vec<String>,
        /// The end to take from.
        end: End,
        /// How many elements at most.
        count: u32,
        /// The list to which one element moves, and its end. That needs the rights of a push.
        to: Option<(String, End)>,
    },
    /// The elements at the places `start..=stop`. [`Answer::Messages`]; `peek`.
    ReadList {
        /// The first place.
        start: i64,
        /// The last place.
        stop: i64,
    },
    /// Keeps only the places `start..=stop`. [`Answer::Count`] of the removed elements; `operate`.
    TrimList {
        /// The first place.
        start: i64,
        /// The last place.
        stop: i64,
    },
    /// Removes elements that [`crate::AuthorizedBroker::find_elements`] has found. [`Answer::Count`] of those that were still there; `operate`.
    Remove(Vec<MessageRef>),
    /// [`Answer::Messages`]; `peek`.
    ReadStream {
        /// The times and offsets of the messages.
        range: RangeInclusive<TimedOffset>,
        /// Whether to begin with the newest.
        is_reversed: bool,
        /// How many at most; `None` is all.
        count: Option<u64>,
    },
    /// [`Answer::Count`] of the messages that were cut; `operate`.
    TrimStream {
        /// The messages that stay.
        keep: Keep,
        /// How many are cut at most.
        limit: u64,
    },
    /// [`Answer::Count`] of the messages that were deleted; `operate`.
    DeleteFromStream(Vec<TimedOffset>),
    /// [`Answer::Groups`]; `watch`.
    ListGroups,
    /// Something on a consumer group, which may be `GROUP_NOT_FOUND`.
    Group {
        /// The group's name.
        group: String,
        /// What is done with it.
        action: GroupAction,
    },
}

/// What an [`Operation`] does with a consumer group.
#[derive(Clone, Debug)]
pub enum GroupAction {
    /// Creates a group without a backoff. [`Answer::Count`]: 1, or 0 if it exists with any settings; `operate`, or `watch` if it exists.
    Create(StreamPosition),
    /// [`Answer::Count`]: 1; `operate`.
    Delete,
    /// [`Answer::Count`]: 1; `operate`.
    Seek(StreamPosition),
    /// [`Answer::Held`]; `consume`. `Leave` gets the [`Answer::Count`] of its pending messages, and needs `operate`.
    As {
        /// The consumer's name.
        consumer: String,
        /// What it does.
        action: ConsumerAction,
    },
    /// [`Answer::Count`] of the messages that were pending; `consume`.
    Acknowledge(Vec<TimedOffset>),
    /// [`Answer::Consumers`]; `watch`.
    ListConsumers,
    /// [`Answer::Pending`]; `watch`.
    ListPending {
        /// The times and offsets of the messages.
        range: RangeInclusive<TimedOffset>,
        /// Only those of this consumer.
        consumer: Option<String>,
        /// Only those that were delivered at least so long ago.
        idle_min: Duration,
        /// How many at most.
        count: u64,
    },
}

/// The result of an [`Operation`].
#[derive(Debug)]
pub enum Answer {
    /// A number, which the operation explains.
    Count(u64),
    /// What a list or stream holds.
    Summary(Summary),
    /// Messages were stored.
    Pushed {
        /// The time and offset of the first. The others have the same time and the next offsets.
        first: TimedOffset,
        /// The length of a list afterwards.
        length: u64,
    },
    /// Elements were taken or moved; possibly none.
    Popped {
        /// The list's name.
        name: String,
        /// The elements.
        messages: FoundMessages,
    },
    /// Messages were read.
    Messages(FoundMessages),
    /// A named consumer has acted.
    Held {
        /// Whether it is new.
        created: bool,
        /// The messages that it got, and the deleted ones that it met.
        messages: FoundMessages,
        /// Where a claim would go on.
        next: Option<TimedOffset>,
    },
    /// The groups of a stream that the caller may watch, ordered by name.
    Groups(Vec<GroupSummary>),
    /// The named consumers of a group.
    Consumers {
        /// The consumers, ordered by name.
        consumers: Vec<ConsumerSummary>,
        /// The oldest and the newest of their pending messages.
        pending: Option<RangeInclusive<TimedOffset>>,
    },
    /// Pending messages, the oldest first.
    Pending(Vec<PendingMessage>),
}

/// A list or stream.
#[derive(Clone, Debug)]
pub struct Summary {
    /// The number of its elements, or of its kept messages.
    pub length: u64,
    /// When it is deleted by an [`Action::Expire`].
    pub expires_in: Option<Duration>,
    /// Whether a push has created it, rather than a declaration.
    pub is_made_by_push: bool,
    /// `None` for a list.
    pub stream: Option<StreamSummary>,
}

/// What only a stream has.
#[derive(Clone, Debug)]
pub struct StreamSummary {
    /// The newest message that it ever got.
    pub last: Option<TimedOffset>,
    /// How many messages it ever got.
    pub added: u64,
    /// The number of its groups.
    pub groups: u64,
}

/// A consumer group.
#[derive(Clone, Debug)]
pub struct GroupSummary {
    /// Its name.
    pub name: String,
    /// The number of its consumers, with or without names.
    pub consumers: u64,
    /// The number of its leased messages.
    pub pending: u64,
    /// The message before its position.
    pub last_delivered: Option<TimedOffset>,
    /// The number of its ready messages.
    pub ready: u64,
}

/// A named consumer.
#[derive(Clone, Debug)]
pub struct ConsumerSummary {
    /// Its name.
    pub name: String,
    /// The number of its pending messages.
    pub pending: u64,
    /// The time since it was last seen.
    pub idle: Duration,
}

/// A message that a named consumer has not acknowledged.
#[derive(Clone, Debug)]
pub struct PendingMessage {
    /// Its time and offset.
    pub at: TimedOffset,
    /// The consumer's name.
    pub consumer: String,
    /// The time since it was last delivered or claimed.
    pub idle: Duration,
    /// How often it was delivered.
    pub deliveries: u32,
}

/// What a blocked client waits for: see [`crate::AuthorizedBroker::wait_for`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Wanted {
    /// An element of this list.
    Element(String),
    /// A message that this work queue can lease, or the end of that queue.
    Lease(String),
    /// A message that a group can deliver, or the end of that group.
    Delivery {
        /// The stream's name.
        stream: String,
        /// The group's name.
        group: String,
    },
    /// A message of a stream at or after a place.
    Message {
        /// The stream's name.
        stream: String,
        /// The place.
        from: TimedOffset,
    },
}
