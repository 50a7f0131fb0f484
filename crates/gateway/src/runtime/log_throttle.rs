//! Keeps repeated messages from flooding the log.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::limits;

/// Limits how often the same message is logged.
#[derive(Debug, Default)]
pub struct LogThrottle(Option<Instant>);

impl LogThrottle {
    /// Calls `tell`, unless the message was logged recently. Returns whether it did.
    pub fn again(&mut self, tell: impl FnOnce()) -> bool {
        self.again_after(limits::LOG_AGAIN_AFTER, tell)
    }

    /// Like `again`, with a pause that the caller chooses.
    pub fn again_after(&mut self, pause: Duration, tell: impl FnOnce()) -> bool {
        let now = Instant::now();
        let due = self
            .0
            .is_none_or(|last| now.saturating_duration_since(last) >= pause);
        if due {
            self.0 = Some(now);
            tell();
        }
        due
    }
}

/// A throttle for each of a few nodes: one message per node and minute.
#[derive(Debug, Default)]
pub struct LogThrottles(Mutex<BTreeMap<u64, LogThrottle>>);

impl LogThrottles {
    /// Calls `tell`, unless a message about this node was logged recently.
    pub fn again(&self, node: u64, tell: impl FnOnce()) {
        let mut told = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if told.len() < limits::STRANGERS_TOLD_MAX || told.contains_key(&node) {
            let last = told.entry(node).or_default();
            last.again_after(limits::STRANGER_TELL, tell);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn each_node_is_told_of_once_a_minute() {
        let told = LogThrottles::default();
        let count = |node, times: usize| {
            let mut said = 0;
            (0..times).for_each(|_| told.again(node, || said += 1));
            said
        };
        assert_eq!((count(1, 100), count(2, 100)), (1, 1));
        tokio::time::advance(limits::STRANGER_TELL).await;
        assert_eq!(count(1, 100), 1);
        let more = (3..).take(limits::STRANGERS_TOLD_MAX);
        assert_eq!(
            more.map(|node| count(node, 1)).sum::<usize>(),
            limits::STRANGERS_TOLD_MAX - 2
        );
    }
}
