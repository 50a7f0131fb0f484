//! Small tools for tasks and streams, which know nothing of a node.

mod cancellable;
mod log_throttle;
mod notices;
mod patience;
mod stall;
mod woken;

pub use cancellable::Cancellable;
pub use log_throttle::{LogThrottle, LogThrottles};
pub use notices::Notices;
pub use patience::patiently_for;
pub use stall::Stall;
pub use woken::{Signal, Woken};
