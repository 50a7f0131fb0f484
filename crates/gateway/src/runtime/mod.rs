//! Small tools for tasks and streams, which know nothing of a node.

mod cancellable;
mod log_throttle;

pub use cancellable::Cancellable;
pub use log_throttle::{LogThrottle, LogThrottles};
