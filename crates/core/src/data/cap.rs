//! The caps that the namespaces of a cluster share, and the rule by which they share them.

use crate::data::limits;

/// A limit of the whole cluster that clients can fill. A command that would exceed it is refused with `TooMany`.
///
/// From version 5 on, a *reserve* lies above each cap. It is the cap divided by [`limits::RESERVE_PART`], rounded down. A command may
/// exceed the cap if its namespace then holds no more than is left of the reserve. So the namespace that has filled the cap gets nothing
/// of the reserve, and any other at most half of what it finds. A command that adds nothing is never refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cap {
    /// Work queues, streams and consumer groups.
    Queues,
    /// Exchanges.
    Exchanges,
    /// Bindings.
    Bindings,
    /// The size of all labels.
    LabelBytes,
    /// The sessions of consumers. Those of named consumers count only before version 5.
    Sessions,
    /// Named consumers. [`crate::command::AsConsumer`] says how they make room.
    ConsumerNames,
    /// The producers that are not resting.
    Producers,
    /// The producers that have a name.
    ProducerNames,
    /// The jobs that have not ended.
    Jobs,
    /// Schedules.
    Schedules,
    /// The size of their messages.
    ScheduleBytes,
    /// The size of all progress notes.
    NoteBytes,
    /// The remembered deduplication ids. The refusal is `TooManyDeduplicationIds`.
    DeduplicationIds,
    /// The groups that have members, or had some lately.
    Memberships,
    /// Their members.
    Members,
    /// The size of the members' profiles and assignments.
    MemberBytes,
    /// The size of all positions. Many clients of Kafka share one namespace, so what counts is how much the position's stream holds.
    PositionBytes,
    /// The size of the transactions that are open or being aborted.
    TransactionBytes,
}

impl Cap {
    /// All of them, in the order in which operators see them.
    pub const ALL: [Self; 18] = [
        Self::Queues,
        Self::Exchanges,
        Self::Bindings,
        Self::LabelBytes,
        Self::Sessions,
        Self::ConsumerNames,
        Self::Producers,
        Self::ProducerNames,
        Self::Jobs,
        Self::Schedules,
        Self::ScheduleBytes,
        Self::NoteBytes,
        Self::DeduplicationIds,
        Self::Memberships,
        Self::Members,
        Self::MemberBytes,
        Self::PositionBytes,
        Self::TransactionBytes,
    ];

    /// What it limits, as a rejection names that.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.name_and_max().0
    }

    pub(crate) fn max(self) -> u64 {
        self.name_and_max().1 as u64
    }

    fn name_and_max(self) -> (&'static str, usize) {
        match self {
            Self::Queues => ("queues", limits::QUEUES_MAX),
            Self::Exchanges => ("exchanges", limits::EXCHANGES_MAX),
            Self::Bindings => ("bindings", limits::BINDINGS_MAX),
            Self::LabelBytes => ("bytes of labels", limits::ALL_LABELS_BYTES_MAX),
            Self::Sessions => ("sessions", limits::SESSIONS_MAX),
            Self::ConsumerNames => ("consumer names", limits::CONSUMER_NAMES_MAX),
            Self::Producers => ("producers", limits::PRODUCERS_MAX),
            Self::ProducerNames => ("producer names", limits::PRODUCER_NAMES_MAX),
            Self::Jobs => ("jobs", limits::JOBS_MAX),
            Self::Schedules => ("schedules", limits::SCHEDULES_MAX),
            Self::ScheduleBytes => (
                "bytes of scheduled messages",
                limits::ALL_SCHEDULE_BYTES_MAX,
            ),
            Self::NoteBytes => ("bytes of progress notes", limits::ALL_NOTES_BYTES_MAX),
            Self::DeduplicationIds => ("deduplication ids", limits::DEDUPLICATION_IDS_MAX as usize),
            Self::Memberships => ("groups with members", limits::ALL_MEMBERS_MAX),
            Self::Members => ("members", limits::ALL_MEMBERS_MAX),
            Self::MemberBytes => ("bytes of members", limits::ALL_MEMBERS_BYTES_MAX),
            Self::PositionBytes => ("bytes of positions", limits::POSITIONS_COST_MAX),
            Self::TransactionBytes => (
                "bytes of open transactions",
                limits::ALL_TRANSACTIONS_BYTES_MAX,
            ),
        }
    }
}

/// Whether the reserve above `max` has room for `more`, if all together have `used` so far, and the one that asks has `held` of that.
///
/// The rule looks at the amounts after the addition, so what fits at once also fits step by step. A `Together` relies on that.
pub(crate) fn fits_reserve(max: u64, used: u64, held: u64, more: u64) -> bool {
    let end = max.saturating_add(max / limits::RESERVE_PART);
    held + more <= end.saturating_sub(used + more)
}
