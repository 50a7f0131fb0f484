//! Small tools for tasks and streams, which know nothing of a node.

mod cancellable;
mod log_throttle;
mod when_woken;

pub use cancellable::Cancellable;
pub use log_throttle::{LogThrottle, LogThrottles};
pub use when_woken::WhenWoken;
