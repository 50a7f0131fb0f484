//! Whether a consumer gets messages, for a health check.

use std::fmt;
use std::sync::Arc;

use super::Shared;
use crate::error::{Error, Result};

/// The state of a [`Consumer`](crate::Consumer) or [`Worker`](crate::Worker), for a health check. It is cheap to clone.
///
/// Use it so that a service does not report itself healthy while its worker has stopped processing messages.
#[derive(Clone)]
pub struct ConsumerHealth(pub(super) Arc<Shared>);

impl ConsumerHealth {
    /// Succeeds while the consumer is connected and accepting messages. Makes no network call. Use it for a readiness probe.
    ///
    /// # Errors
    ///
    /// The reason why the consumer is disconnected or has ended; `CLOSED` after the program stopped it.
    pub fn check(&self) -> Result<()> {
        let state = self.0.lock();
        match &state.trouble {
            Some(error) => Err(error.clone()),
            None if state.stopping || state.closing || state.ended => {
                let stopped = Error::new(tonic::Code::Aborted, "CLOSED", "it was stopped");
                Err(stopped.with_queue(&state.queue))
            }
            None => Ok(()),
        }
    }

    /// Whether the consumer has ended permanently. Use it for a liveness probe: an outage does not end a consumer.
    pub fn has_ended(&self) -> bool {
        self.0.lock().ended
    }
}

impl fmt::Debug for ConsumerHealth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.describe("ConsumerHealth", f)
    }
}
