//! Dead letters: what an operator asks of them, and the work on them that the leader does.
//!
//! `Reader` in `contents` reads them and `MessageFilter` there chooses, for whoever looks and for all work. Work on many is a job of the state machine
//! (`ticketrail_core::job`). Its steps are made here, and so is the way of letters to exchanges, which only who can read them may send
//! on: start at [`work`].

mod desk;
mod forwarding;
mod job;
mod jobs;
mod pace;
mod replace;
mod summary;
mod tried;

pub(crate) use self::desk::work;
pub use self::replace::Replacing;
pub use self::summary::{DeadLetterGroup, DeadLetterSummary, FailureGroup};
