//! The status of a single message: what has become of it, its result, its progress and its cancellation.
//!
//! Start at `read`. It and `cancel` find a message with `locate`, and answer with `describe`. `report` has the calls of workers.

mod cancel;
mod describe;
mod locate;
mod read;
mod report;
