//! Commands that add and remove messages by their place, for Redis's lists and streams. All require state version 4.
//!
//! # Lists
//!
//! The *elements* of a work queue are its ready messages. A *list* is a work queue that a [`Push`] or [`Pop`] has created. It remembers its
//! *entrance*, and its other end is its *exit*. Elements are ordered by offset, with the newest at the entrance, or in any other work queue at the
//! right end. From version 5 on, a message that arrives at the exit is *put back*: it has the priority [`crate::limits::PRIORITY_PUT_BACK`] in
//! that list. Such elements stand at the exit, the newest outermost. Consumers get them first, by offset.
//! A *place* counts elements from the left, beginning with 0; a negative one counts from the right, beginning with -1.
//!
//! A list is *disposable* while it has no messages in any state and no sessions, and its own settings are the defaults. At the end of each entry
//! that changed a list:
//!
//! * If it has no messages, it loses its [`Expire`].
//! * Then, unless it has an `Expire`, has an `idle_expiry_ms` or is abandoned: a disposable list without a deletion time gets one,
//!   [`crate::limits::EMPTY_LIST_MS`] from now, and any other list loses its deletion time. Each use clears that time, so it begins anew.
//!
//! When that time has come, the list is deleted like an idle queue if it is still disposable and no binding leads to it. Else the time is
//! cleared. A list that is abandoned loses its `Expire`.
//!
//! For the commands of this file and of [`super::AsConsumer`], a list without elements is `QueueNotFound` where a stream is expected. Any other
//! work queue is `NotAStream` there. A stream is `GroupRequired` where a work queue is expected, and an exclusive queue is `QueueIsExclusive`.
//! Names of groups are `QueueNotFound` in both cases.
//!
//! # Deleted messages of a stream
//!
//! A *deleted* message keeps its offset and its bytes until it is cut. Its stream counts it as `moved` at once, and neither as kept nor, later,
//! as `cut` or `purged`. Retention still counts it. For consumer groups, and in a peek, it is a message that expired at time 0. Whenever the
//! oldest kept message is a deleted one, the stream cuts it.

use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;

use crate::command::Publish;
use crate::data::id::MessageId;
use crate::data::labels::Labels;
use crate::data::outcome::Rejection;
use crate::data::places::{End, TimedOffset, places_among};

/// Stores messages in one list, work queue or stream, which it may create. Answer: `Pushed`. In order:
///
/// 1. `InvalidField` for `publish`: it must "be a plain atomic publish to the queue". It has no producer, request, `takes`, keys or
///    deduplication ids, and each run goes to `queue` on the default exchange, with the default timing. If it has runs, the field checks of a
///    [`Publish`] follow, but `runs` must "hold 1 to 10,000 messages together".
/// 2. The queue is looked up. With `only_if_filled`, a work queue without elements is `QueueNotFound`, even with `create`.
/// 3. With `create`, a missing queue is created as by [`super::CreateLabelled`], with the default settings. For a stream, a disposable list to
///    which no binding leads is deleted first. Any other list then is `NotAStream`.
/// 4. Before version 5, a push at the exit of a list with elements is `InvalidField` for `end`: it must "be the end at which the list is filled".
/// 5. The messages are published. If any is refused, the first reason other than `BatchRefused` rejects the command, and a queue that step 3 has
///    created is deleted again.
/// 6. A list that had no elements gets `end` as its entrance, and loses its [`Expire`]. At the exit of any other, the messages are put back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Push {
    /// The queue's name, in the namespace of `publish`.
    pub queue: String,
    /// The end of a work queue; `None` for a stream.
    pub end: Option<End>,
    /// The labels with which a missing queue is created; `None` creates nothing.
    pub create: Option<Labels>,
    /// Whether a work queue without elements is refused. It has no effect on a stream.
    pub only_if_filled: bool,
    /// The messages, possibly none. Their bodies are located in the log as for a `Publish` at this command's position.
    pub publish: Publish,
}

/// Removes messages from the first of several work queues that can give any, or moves one to another work queue. Answer: `Popped`.
///
/// `InvalidField` comes first: `queues` must "be 1 to 1,000", `count` must "be 1 to 10,000", and with `to` it must "be 1 in a move". Then
/// `NamespaceNotFound`. The queues are looked up in turn, until one gives a message or is rejected; a missing one is passed over. Each that is found
/// counts as used. A queue gives nothing if a [`super::Receive`] would get nothing, and no more messages than its rate allows.
///
/// * At the entrance of a list, and at its exit while it has elements that were put back, each message is the outermost element.
/// * Anywhere else, each message is the one of the highest priority and then of the lowest offset that is ready and waits for no key. That
///   includes messages which would be granted alone, and those whose key the pop itself has just freed.
///
/// Without `to`, each message counts as granted and as acknowledged, and is traced as `Acknowledged` with its id. No settlement is remembered.
///
/// With `to`, the target is looked up once a queue can give a message. It is created and checked as in steps 2 to 4 and 6 of a [`Push`], and is
/// `QueueFull` if [`super::RemoveMessages`] would find it full. The message then moves as in `RemoveMessages`, even if the target is its own
/// queue. That is never full. A move spends the rate as a pop does. A rejected move leaves only the uses behind,
/// and no new list.
///
/// A message that was moved to a work queue may be only in the archive. So with `fetched`, a queue that [has ever got
/// one](crate::Counters::has_moved_in) stops before the first message that is not named there, and whose body is before
/// [`crate::State::packed_end`]. If it has given none by then, the pop is [`Pop::NOT_FETCHED`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pop {
    /// The namespace of all queues.
    pub namespace: String,
    /// The queues' names.
    pub queues: Vec<String>,
    /// The end from which to take.
    pub end: End,
    /// How many messages to take at most.
    pub count: u32,
    /// Where the message goes; `None` if the caller takes it.
    pub to: Option<PopTarget>,
    /// The packed messages whose bodies the caller has, ascending; `None` if it can read all. From version 5 on.
    pub fetched: Option<Vec<MessageId>>,
}

impl Pop {
    /// The rejection of a pop whose caller may be unable to read the first message.
    pub const NOT_FETCHED: Rejection = Rejection::InvalidField {
        field: "fetched",
        must: "name the next message",
    };
}

/// Where a [`Pop`] moves its message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PopTarget {
    /// The queue's name.
    pub queue: String,
    /// The end at which the message arrives.
    pub end: End,
    /// Whether a missing queue is created, as a list without labels.
    pub create: bool,
}

/// Removes the elements of a work queue outside the places `start..=stop`, as a `PurgeQueue` removes messages. Answer: `Purged`, without a rest.
/// `InvalidField` for `start` if that is more than [`crate::limits::TRIMMED_PER_COMMAND_MAX`]: it must "remove at most 100,000 elements".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrimList {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// The first place that stays.
    pub start: i64,
    /// The last place that stays.
    pub stop: i64,
}

impl TrimList {
    /// The places that stay of a list of this length, counted from the left.
    #[must_use]
    pub fn kept(&self, length: u64) -> Range<u64> {
        places_among(length, self.start, self.stop)
    }
}

/// Cuts the oldest messages of a stream, and counts them as `purged`. Answer: `Purged`, without a rest. Deleted messages count nowhere here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TrimStream {
    /// The stream's namespace.
    pub namespace: String,
    /// The stream's name.
    pub stream: String,
    /// The messages that stay.
    pub keep: Keep,
    /// How many messages are cut at most.
    pub limit: u64,
}

/// The messages that a [`TrimStream`] leaves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keep {
    /// This many of the newest.
    Newest(u64),
    /// Those at or after this place.
    From(TimedOffset),
}

/// Deletes the kept messages of a stream that have exactly these times and offsets. Answer: `Purged` with the number that were not deleted before.
/// First `InvalidField`: `messages` must "be 1 to 10,000". There is no trace, and deduplication ids stay.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeleteFromStream {
    /// The stream's namespace.
    pub namespace: String,
    /// The stream's name.
    pub stream: String,
    /// The messages.
    pub messages: Vec<TimedOffset>,
}

/// Sets or clears the lease time at which a list or stream is deleted, whatever it holds and however it is used. Answer: `ExpirySet`.
///
/// `InvalidField` comes first: `after_ms` must "be 0 ms to 100 years". A list without elements is `QueueNotFound`. Any other work queue, and an
/// abandoned list, is `InvalidField`: `queue` must "be a list or a stream". Clearing the time counts as a use.
///
/// The deletion is one of the last timers of an entry, like that of an idle queue, but has no `Event::RemovedUnused`. A stream goes in the parts of
/// a `DeleteQueue`; each part uses up the entry's limit, and so does the last step.
///
/// Nothing joins a queue whose time has come. A [`Push`] or `Expire` on it, and a [`Pop`] with it as the target, first run a `DeleteQueue`,
/// directly before their first lookup. If that leaves a part, they fail with `InvalidField`: `queue` must "have finished expiring; try again".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Expire {
    /// The queue's namespace.
    pub namespace: String,
    /// The queue's name.
    pub queue: String,
    /// The time from now; `None` is never.
    pub after_ms: Option<u64>,
    /// In which cases the time is set. In any other, nothing changes.
    pub when: ExpireWhen,
}

/// The cases in which an [`Expire`] takes effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ExpireWhen {
    /// The queue has no such time.
    pub unset: bool,
    /// It has one, and the new one is later or never.
    pub later: bool,
    /// It has one, and the new one is not later.
    pub sooner: bool,
}
