//! While a consumer has no stream: for how long it tries, and what it tells the log and the health check.

use std::time::Duration;

use tokio::time::Instant;

use super::Driver;
use crate::convert::millis;
use crate::error::Error;
use crate::outage::Warning;

impl Driver {
    /// It has had no stream yet, and is to fail as a call would.
    pub(super) fn fails_fast(&self) -> bool {
        self.opened.is_some() && !self.options.wait_for_ready
    }

    /// How long it may go without a stream, if the last attempt failed in this way.
    pub(super) fn patience(&self, error: &Error) -> Duration {
        let client = &self.options.client;
        let nodes = client.shared.pool.len();
        // At the start that is a wrong option. Later it is a certificate that somebody will replace.
        if self.opened.is_some() && self.tls_failures.everywhere(nodes).is_some() {
            return Duration::ZERO;
        }
        match self.fails_fast() {
            true if error.is_unreachable() => client.unreachable_max.min(client.timeout),
            true => client.timeout,
            false => self.options.give_up_after,
        }
    }

    pub(super) fn note_outage(&mut self, error: &Error, pause: Duration) {
        let (queue, group) = (&*self.shared.queue(), self.shared.group());
        self.shared.lock().trouble = Some(error.clone().with_queue(queue));
        let (reason, pause_ms) = (error.reason(), millis(pause));
        match self.outage.failed(Instant::now()) {
            Some(Warning::Began) => {
                tracing::warn!(queue, group, %error, reason, "no consume stream; trying again");
            }
            Some(Warning::Lasts(time)) => {
                let outage_ms = millis(time);
                tracing::warn!(queue, group, %error, reason, outage_ms, "still no consume stream");
            }
            None => tracing::debug!(queue, %error, reason, pause_ms, "trying again"),
        }
    }

    pub(super) fn note_stream(&mut self) {
        self.shared.lock().trouble = None;
        if let Some(time) = self.outage.ended(Instant::now()) {
            // At the level of the beginning, so that whoever saw that sees the end.
            let (queue, group) = (&*self.shared.queue(), self.shared.group());
            tracing::warn!(queue, group, outage_ms = millis(time), "consuming again");
        }
    }
}
