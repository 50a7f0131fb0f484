//! What the broker is: its types and its pure state machine.
//!
//! Every node feeds the same committed log entries to [`State::apply`] and must come to the same
//! state, the same answers and the same digest. So this room has no IO, no clock, no randomness,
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

mod allowance;
mod apply;
mod apply_context;
mod attempts;
mod capacity;
#[cfg(test)]
mod careful_delivery;
pub mod command;
mod consumer_group;
#[cfg(test)]
mod consumer_stories;
mod dead_letter;
mod deadlines;
pub mod digest;
mod due;
mod effort;
mod ending;
#[cfg(test)]
mod ending_stories;
pub mod event;
pub mod exchange;
mod expiry;
mod grant;
mod held_bytes;
mod history;
mod holders;
pub mod id;
pub mod job;
#[cfg(test)]
mod job_stories;
mod label_rows;
#[cfg(test)]
mod label_stories;
pub mod labels;
mod late_settlement;
mod lease;
mod letters;
#[cfg(test)]
mod limit_stories;
pub mod limits;
mod line;
pub mod live;
mod live_counts;
mod messages;
mod namespace;
pub mod outcome;
mod overdue;
mod parked;
mod peek;
#[cfg(test)]
mod priority_stories;
mod producer;
#[cfg(test)]
mod program_stories;
mod queue;
mod ready;
mod requests;
mod restore;
mod retry;
mod room;
#[cfg(test)]
mod routing_stories;
pub mod row;
mod runs;
mod save;
mod schedule;
mod session;
pub mod settings;
mod settled;
mod single_active;
mod small_map;
mod spans;
pub mod state;
mod take_over;
#[cfg(test)]
mod test_script;
#[cfg(test)]
mod time_stories;
mod tracked;
mod turns;
pub mod version;
pub mod view;

pub use command::{Command, Entry, Stamps};
pub use dead_letter::DeathReason;
pub use event::{Event, GivenUp};
pub use exchange::{
    Binding, BindingRule, Destination, ExchangeSettings, ExchangeType, HeaderMatch, MessageHeaders,
};
pub use grant::Grant;
pub use history::{Death, History};
pub use holders::{HolderCount, HolderView};
pub use id::*;
pub use job::{JobPlace, JobRow, JobState, JobTask};
pub use labels::{Labelled, Labels};
pub use live::{LiveBodies, LiveRun, SurveyCursor};
pub use outcome::{Outcome, Rejection, SettleStatus};
pub use overdue::Overdue;
pub use restore::{RestoreError, Restoring};
pub use row::{Counters, Row, RowKey};
pub use settings::{
    DeadLetter, OnReject, Overflow, QueueChanges, QueueSettings, Rate, RetryBackoff,
};
pub use state::{EntryEffects, Halt, State};
pub use version::STATE_VERSION;
pub use view::{MessageState, Peeked, QueueView, SessionView};
