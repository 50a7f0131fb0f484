//! Commands of consumers that have a name and no connection, as in Redis's consumer groups. All require state version 4.

use alloc::string::String;
use alloc::vec::Vec;

use crate::data::places::TimedOffset;

/// Acts as a *named consumer* of a consumer group. Answer: `Held`, except for [`ConsumerAction::Leave`].
///
/// A named consumer is a passive session that no node serves. Its owner is all zeros, its user is `anonymous`, and its id is the index of the
/// entry that made it, shifted left by 32 bits, plus the command's place. `AttachConsumer`, `SetPrefetch`, `Fetch` and `DetachConsumer` answer
/// `SessionNotFound` for it, and `NodeBooted` and `SessionsLost` pass it over. Its leases last [`crate::limits::LEASE_MS_MAX`], and otherwise end as
/// any other. A message is *pending* while a named consumer has leased it, unless a seek has made that lease void.
///
/// The checks, in order:
///
/// * `InvalidName` for `consumer`, which must "be 1 to 255 bytes without control characters".
/// * `InvalidField`: each `count` and list of `messages` must "be 1 to 10,000".
/// * The lookup of the stream, as for a [`super::TrimStream`], and `GroupNotFound`.
/// * For a new consumer, unless the action is `Leave`: `TooMany` `sessions` if a session has the id that it would get. Then `TooMany` at
///   [`crate::Cap::ConsumerNames`], where only the names that hold a lease count as used; before version 5, at [`crate::Cap::Sessions`].
///
/// Every action is a use of the group, and first cuts its stream by age as a `Receive` does. All but `Leave` make a missing consumer, and all but
/// `Leave` and `Join` record the time as when it was last seen. No action emits `Event::Delivered`.
///
/// From version 5 on, a missing consumer is not made by a `Read` or `Claim` whose answer has no message with a body, nor by a `Reread` from
/// [`TimedOffset::MAX`]. If a new consumer takes the cluster above [`crate::limits::CONSUMER_NAMES_MAX`], another one ends as `Closed` after
/// the action: of those that hold no lease, the first by the time when it was last seen, and then by id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AsConsumer {
    /// The stream's namespace.
    pub namespace: String,
    /// The stream's name.
    pub stream: String,
    /// The group's name, without the stream's.
    pub group: String,
    /// The consumer's name.
    pub consumer: String,
    /// What it does.
    pub action: ConsumerAction,
}

/// What a named consumer does.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ConsumerAction {
    /// Nothing more.
    Join,
    /// Gives up its pending messages for good, and ends. They count as `skipped`, or as `cut` if the stream has cut them, and have no trace.
    /// Answer: `Deleted` with their number. If there are more than [`crate::limits::DELETED_PER_COMMAND_MAX`], only so many go, by offset, and
    /// the answer is `PartlyDeleted`. The session ends as `Closed`, and releases its void leases.
    Leave,
    /// Leases up to `count` ready messages, as a series of `Receive`s without a limit on bytes would: it takes turns of ordinary messages and of
    /// those that are granted alone, until one grants nothing. Each grant is traced for the session.
    Read {
        /// How many messages at most.
        count: u32,
        /// Whether each grant is acknowledged as soon as its turn is over.
        acknowledge: bool,
    },
    /// Returns its own first `count` pending messages at or after `from`. It claims those that are not deleted or cut, with
    /// [`Deliveries::OneMore`]. The others stay as they are.
    Reread {
        /// Where to begin.
        from: TimedOffset,
        /// How many messages at most.
        count: u32,
    },
    /// Takes over pending messages of any named consumer, also its own.
    Claim(Claim),
}

/// A claim gives a pending message a new lease with the next fence. It counts as `granted` and `redelivered`, spends nothing of the group's rate,
/// and is traced as a grant to the session. The former holder gets no event and no lapse. All deliveries so far then count as unanswered.
/// From version 5 on, a claim that raises the delivery count first records and traces the former delivery as failed, with
/// [`crate::FailureKind::LeaseExpired`]. It never gives the message up.
///
/// A deleted or cut message is not claimed, however short its idle time. It leaves the group, counts as `cut` if it is cut and else as `expired`,
/// has no trace, and is in the answer without a body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// The messages to look at.
    pub among: Among,
    /// Only leases that were granted at least so long ago are claimed.
    pub idle_ms_min: u64,
    /// The new leases count as granted so long ago, but not before lease time 0. Their deadline is not affected.
    pub idle_ms: u64,
    /// The delivery count of the new leases.
    pub deliveries: Deliveries,
}

/// The messages that a [`Claim`] looks at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Among {
    /// Those with exactly these times and offsets, in this order.
    Messages(Vec<TimedOffset>),
    /// The leased messages at or after `from`, by offset, until `count` are in the answer or ten times as many were looked at. Those that are not
    /// pending only count as looked at. The answer's `next` is the next leased message.
    From {
        /// Where to begin.
        from: TimedOffset,
        /// How many messages the answer has at most.
        count: u32,
    },
}

/// The delivery count after a claim.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deliveries {
    /// One more than before.
    OneMore,
    /// As before.
    Same,
    /// This count, but at least 1.
    Exactly(u32),
}

/// Acknowledges the pending messages (see [`AsConsumer`]) that have exactly these times and offsets, whichever named consumer has them. They are
/// counted and traced as any ack, but no settlement is remembered and nothing is renewed. Answer: `Purged` with their number.
/// The checks are those of `AsConsumer` for `messages` and the group.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AcknowledgePending {
    /// The stream's namespace.
    pub namespace: String,
    /// The stream's name.
    pub stream: String,
    /// The group's name, without the stream's.
    pub group: String,
    /// The messages.
    pub messages: Vec<TimedOffset>,
}
