//! The types of the broker and its pure state machine.
//!
//! Every node feeds the same committed log entries to [`State::apply`] and must come to the same
//! state, the same answers and the same digest. So this crate has no IO, no clock, no randomness,
//! no threads and no hash maps with a random seed; it is `no_std`, so the compiler enforces that.
//! Message bodies never come in: the state refers to them by their place in the log ([`BodyRef`]).
//! Old parts of streams' indexes are in the log, too, and a [`PageSource`] reads them.
//!
//! `apply` is total. A command that cannot be done is a [`Rejection`], a value, and changes
//! nothing; a panic here would take every replica down, again at every replay.
//!
//! A folder uses only folders that stand before it in this table, and never calls a method that a later folder adds to a type. The test
//! `architecture` reads the table. The folder `stories` has scenario tests.
//!
//! | folder | subject |
//! | --- | --- |
//! | `data` | plain data that all may use: ids, limits, versions, settings, outcomes, events, rows |
//! | `collections` | maps and ranges that track their changes |
//! | `command` | the commands; their comments are the specification |
//! | `messages` | what a queue contains |
//! | `context` | what all queues share while an entry is applied: clocks, sessions, timers, messages, status records, members, positions, events |
//! | `group` | who gets the messages of a queue: their states, leases, and the line of consumers |
//! | `queue` | one queue, which joins its messages and its group: grants, capacity, rate, expiry |
//! | `filters` | whether a message passes the filter of a binding |
//! | `exchanges` | bindings, and the route of a message |
//! | `state` | [`State`]: all queues, namespaces, producers, schedules, labels, policies, users and the audit log |
//! | `dead_letters` | how a queue gives a message up, and where it goes |
//! | `delivery` | handing out after commands, retries, the end of a session |
//! | `deletion` | removing a queue, an exchange, a binding or a producer |
//! | `timers` | what happens at a time: the end of a lease, of a delay, of an idle queue |
//! | `queries` | reading the state without changing it |
//! | `apply` | the frame of an entry, and one file for each command |
//! | `checkpoint` | the state as rows, and back |
//!
//! Start reading at [`command`] and [`outcome`], then at `apply/entry.rs`. A change of what the state machine decides begins in [`version`].
#![no_std]
#![cfg_attr(test, allow(clippy::unwrap_used))]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod apply;
mod checkpoint;
mod collections;
pub mod command;
mod context;
mod data;
mod dead_letters;
mod deletion;
mod delivery;
mod exchanges;
mod filters;
mod group;
mod messages;
mod queries;
mod queue;
pub mod state;
#[cfg(test)]
mod stories;
mod timers;

pub use apply::entry::{EntryEffects, Halt};
pub use apply::policies::PolicyPreview;
pub use checkpoint::overdue::Overdue;
pub use checkpoint::restore::{RestoreError, Restoring};
pub use command::{Command, Entry, Stamps, StreamPosition};
pub use data::ancestor::Ancestor;
pub use data::audit::{Act, AuditRow};
pub use data::cap::Cap;
pub use data::event::{Event, GivenUp};
pub use data::exchange::{
    Binding, BindingRule, Destination, ExchangeSettings, ExchangeType, HeaderMatch, MessageHeaders,
};
pub use data::failure::{FailureKind, Failures};
pub use data::fate::{Fate, FateKind, SettleFate};
pub use data::grant::Grant;
pub use data::group_name::{join_group, split_group};
pub use data::history::{Death, DeathReason, History, Route};
pub use data::id::*;
pub use data::job::{JobPlace, JobRow, JobState, JobTask};
pub use data::labels::{Labelled, Labels};
pub use data::membership::{
    GroupName, GroupPhase, MemberProfile, MemberRef, MemberRefusal, MemberRow, MembershipRow,
};
pub use data::outcome::{Outcome, Rejection, Removal, SettleStatus};
pub use data::pages::{PageContents, PageKey, PageKind, PageRef, PageRow, PagedBodies};
pub use data::partitions::{
    Compacted, KeyWait, PartitionRun, PartitionView, Piece, PositionRow, SequenceKey,
    SequenceLosses, SequenceRow, SequencedBatch,
};
pub use data::pattern::Pattern;
pub use data::permission::{Permission, Right, pattern_matches};
pub use data::places::{End, Located, TimedOffset};
pub use data::policy::{Policies, Policy, PolicyScope, PolicyValueStatus};
pub use data::quota::{Quota, QuotaUse};
pub use data::reserved::{PLACEHOLDER_PREFIX, VALUES_SUFFIX, is_reserved};
pub use data::row::{Counters, Row, RowKey};
pub use data::schedule::{
    OccurrenceOutcome, Occurrences, OnMissed, Recurrence, ScheduleName, ScheduleRow,
    ScheduleSettings, SkipReason,
};
pub use data::session_mode::SessionMode;
pub use data::settings::{
    DeadLetter, Deduplication, OnKeyFailure, OnReject, Overflow, QueueChanges, QueueKind,
    QueueSettings, Rate, RetryBackoff,
};
pub use data::status::{Departure, Exit, Output, Progress, StatusDetails, StatusRecord};
pub use data::tls::{TlsPolicy, TlsRule};
pub use data::trace::{Happened, MovedTo, ReasonAt, Recipient, Traced};
pub use data::transactional::{
    LastRequest, OpenTransaction, PendingPosition, ProducerEpoch, TransactionalId,
    TransactionalRefusal, TransactionalRow, Written,
};
pub use data::user::{ANONYMOUS, NewSecret, Secret, SecretKind, UserRow};
pub use data::version::STATE_VERSION;
pub use data::view::{
    FailingView, GroupView, KeyView, LiveBodies, MessageState, Peeked, QueueView, SessionView,
    StreamView,
};
pub use data::{
    archive, digest, event, exchange, failure, filter, group_name, id, job, labels, limits,
    outcome, row, settings, shard, trace, version, view,
};
pub use filters::json_values;
pub use messages::live_counts::Surveyor;
pub use messages::pages::{Page, PageSource};
pub use queries::caps::{CapHolder, CapView};
pub use queries::compaction::DueCompaction;
pub use queries::holders::{HolderCount, HolderView};
pub use queries::pages::{PageCursor, PageSearch};
pub use queries::places::{NamedView, PendingView};
pub use queries::runs::MessageRun;
pub use queries::status::{DeliveryStatus, Search, Stage, StatusKey, StatusView};
pub use queries::survey::{LiveRun, SurveyCursor};
pub use state::State;
