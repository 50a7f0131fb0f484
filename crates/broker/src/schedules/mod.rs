//! Schedules: the calls on them, and the leader's work.
//!
//! `calls` changes schedules, and `reading` shows them. On the leader, `worker` finds those that are due and proposes for each the step
//! that `step` chooses. The state machine accepts a step only for the occurrence that is next, so none is published twice.
//!
//! Start at `worker`.

mod calls;
mod differences;
mod reading;
mod step;
mod worker;

pub use self::calls::ChangedSchedule;
pub(crate) use self::differences::differences;
pub(crate) use self::worker::work;
