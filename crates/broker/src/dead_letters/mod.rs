//! Dead letters: what an operator asks of them, and the work on them that the leader does.
//!
//! `Reader` in `contents` reads them and `MessageFilter` selects them. Bulk work is a job of the state machine
//! (`ticketrail_core::job`). This module makes a job's steps. It also forwards letters to exchanges, which requires reading
//! them. Start at [`work`].

mod forwarding;
mod job;
mod jobs;
mod late_ack;
mod progress;
mod public_form;
mod rate_limiter;
mod replace;
mod summary;
mod tried;
mod worker;

pub use self::jobs::JobRequest;
pub use self::late_ack::receive_count;
pub use self::replace::Replacement;
pub use self::summary::{DeadLetterGroup, DeadLetterSummary, FailureGroup};
pub(crate) use self::worker::work;
