//! What the broker is: its types and its pure state machine.
//!
//! Every node feeds the same committed log entries to [`State::apply`] and must come to the same
//! state, the same answers and the same digest. So this crate has no IO, no clock, no randomness,
//! no threads and no hash maps with a random seed; it is `no_std`, and the compiler holds that
//! wall. Message bodies never come in: the state refers to them by their place in the log
//! ([`BodyRef`]).
//!
//! `apply` is total. A command that cannot be done is a [`Rejection`], a value, and changes
//! nothing; a panic here would take every replica down, again at every replay.
//!
//! Start reading at [`command`], then [`outcome`] and [`event`]; then [`State::apply`] in `state`,
//! one file per command in `apply`, what falls due in `due`. A `queue` has two parts: what is in it,
//! its `messages`, and who gets them, its `consumer_group`. What comes by wall time begins in `schedule`
//! and `expiry`, what a queue may hold in `capacity`, and dead letters in `dead_letter`. What is stored of
//! it all is in [`row`]. A change of what it decides begins in [`version`].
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
mod group;
mod messages;
mod queries;
mod queue;
pub mod state;
#[cfg(test)]
mod stories;
mod timers;

pub use apply::entry::{EntryEffects, Halt};
pub use checkpoint::overdue::Overdue;
pub use checkpoint::restore::{RestoreError, Restoring};
pub use command::{Command, Entry, Stamps};
pub use data::event::{Event, GivenUp};
pub use data::exchange::{
    Binding, BindingRule, Destination, ExchangeSettings, ExchangeType, HeaderMatch, MessageHeaders,
};
pub use data::grant::Grant;
pub use data::history::{Death, DeathReason, History};
pub use data::id::*;
pub use data::job::{JobPlace, JobRow, JobState, JobTask};
pub use data::labels::{Labelled, Labels};
pub use data::outcome::{Outcome, Rejection, SettleStatus};
pub use data::row::{Counters, Row, RowKey};
pub use data::settings::{
    DeadLetter, OnReject, Overflow, QueueChanges, QueueSettings, Rate, RetryBackoff,
};
pub use data::version::STATE_VERSION;
pub use data::view::{LiveBodies, MessageState, Peeked, QueueView, SessionView};
pub use data::{
    digest, event, exchange, id, job, labels, limits, outcome, row, settings, version, view,
};
pub use queries::holders::{HolderCount, HolderView};
pub use queries::survey::{LiveRun, SurveyCursor};
pub use state::State;
