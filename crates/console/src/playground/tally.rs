//! Collects a playground session's events, which the page animates, and its statistics.

use std::collections::{HashMap, VecDeque};
use std::sync::Mutex;
use std::time::Duration;

use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::mutex::lock;

/// The maximum number of events buffered for a page that does not read. Older ones are not drawn.
const EVENTS_MAX: usize = 5_000;
/// The window over which waiting times are measured.
const WAITS_FOR: Duration = Duration::from_secs(5);
const WAITS_MAX: usize = 10_000;
/// The maximum number of messages tracked from their confirm to their first delivery.
const FOLLOWED_MAX: usize = 500_000;

/// The events and measurements of a session.
#[derive(Default)]
pub(super) struct Tally {
    inner: Mutex<Inner>,
}

#[derive(Default)]
struct Inner {
    events: VecDeque<Value>,
    counts: Counts,
    queues: Vec<Held>,
    dead: u64,
    kept: u64,
    waits: VecDeque<(Instant, u64)>,
    /// Message copies, keyed by (message id, queue index), for which only the publish confirmation or only the first delivery has been seen.
    followed: HashMap<(u64, usize), Followed>,
    /// The latest error to show on the page. A successful publish clears it.
    trouble: String,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Followed {
    Confirmed,
    Delivered,
}

/// Message totals since the session began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
struct Counts {
    /// The number of confirmed messages. Each counts once here, and once per queue that it reached in `copies`.
    confirmed: u64,
    copies: u64,
    refused: u64,
    /// Messages that were confirmed but dropped, because they matched no binding.
    unroutable: u64,
    received: u64,
    done: u64,
    failed: u64,
    /// Dead letters, counted by reason.
    gave_up: u64,
    expired: u64,
    over_limit: u64,
    /// Messages that the overflow policy or retention deleted.
    dropped: u64,
}

/// What a queue holds now.
#[derive(Clone, Copy, Debug, Default, Serialize)]
pub(super) struct Held {
    pub(super) ready: u64,
    pub(super) in_flight: u64,
    pub(super) delayed: u64,
}

/// A message's id, and whether the page draws it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Drawn {
    pub(super) id: u64,
    pub(super) is_drawn: bool,
}

/// The attributes that determine how the page draws a message.
#[derive(Clone, Debug, Default, Serialize)]
pub(super) struct Marks {
    /// The message's key or headers.
    pub(super) label: String,
    pub(super) is_urgent: bool,
    /// Whether the user sent the message by hand.
    pub(super) is_own: bool,
}

impl Tally {
    /// Records a confirmed publish. `queues` are the indexes of the queues that stored the message; empty if it was unroutable.
    pub(super) fn confirmed(&self, message: Drawn, queues: &[usize], marks: &Marks) {
        let mut inner = lock(&self.inner);
        inner.trouble.clear();
        inner.counts.confirmed += 1;
        inner.counts.copies += queues.len() as u64;
        inner.counts.unroutable += u64::from(queues.is_empty());
        for queue in queues {
            inner.follow((message.id, *queue), Followed::Confirmed);
        }
        inner.draw(message, json!(["published", message.id, queues, marks]));
    }

    /// Records that a publish was refused because a queue was full.
    pub(super) fn refused(&self, is_drawn: bool) {
        let mut inner = lock(&self.inner);
        inner.counts.refused += 1;
        inner.draw(Drawn { id: 0, is_drawn }, json!(["refused"]));
    }

    /// Records that a worker received a message, and how long the message waited.
    pub(super) fn received(
        &self,
        message: Drawn,
        (queue, worker): (usize, usize),
        attempt: u32,
        waited_ms: u64,
    ) {
        let mut inner = lock(&self.inner);
        inner.trouble.clear();
        if attempt == 1 {
            inner.counts.received += 1;
            inner.follow((message.id, queue), Followed::Delivered);
            inner.waits.push_back((Instant::now(), waited_ms));
            if inner.waits.len() > WAITS_MAX {
                inner.waits.pop_front();
            }
        }
        inner.draw(
            message,
            json!(["received", message.id, queue, worker, attempt]),
        );
    }

    pub(super) fn done(&self, message: Drawn, worker: usize) {
        let mut inner = lock(&self.inner);
        inner.counts.done += 1;
        inner.draw(message, json!(["done", message.id, worker]));
    }

    pub(super) fn failed(&self, message: Drawn, worker: usize, reason: &str) {
        let mut inner = lock(&self.inner);
        inner.counts.failed += 1;
        inner.draw(message, json!(["failed", message.id, worker, reason]));
    }

    /// Records that a message became a dead letter. `failure` is the reason that its last worker gave.
    pub(super) fn died(&self, message: Drawn, queue: usize, reason: &str, failure: &str) {
        let mut inner = lock(&self.inner);
        let counts = &mut inner.counts;
        match reason {
            "expired" => counts.expired += 1,
            "max_length" => counts.over_limit += 1,
            _ => counts.gave_up += 1,
        }
        inner.followed.remove(&(message.id, queue));
        inner.draw(message, json!(["died", message.id, queue, reason, failure]));
    }

    /// Records the queues' current message counts, the number of dead letters, and the total of dropped messages.
    pub(super) fn holds(&self, queues: Vec<Held>, dead: u64, dropped: u64) {
        let mut inner = lock(&self.inner);
        (inner.queues, inner.dead) = (queues, dead);
        let more = dropped.saturating_sub(inner.counts.dropped);
        inner.counts.dropped = dropped;
        if more > 0 {
            inner.push(json!(["dropped", more]));
        }
    }

    /// Records how many messages the stream retains.
    pub(super) fn keeps(&self, kept: u64) {
        lock(&self.inner).kept = kept;
    }

    /// Records that the queues were replaced or emptied. `told` describes them for the page.
    pub(super) fn begin(&self, told: Value) {
        let mut inner = lock(&self.inner);
        inner.followed.clear();
        inner.counts = Counts::default();
        inner.waits.clear();
        inner.push(json!(["began", told]));
    }

    /// Shows a problem on the page, such as the loss of a leader.
    pub(super) fn trouble(&self, text: &str) {
        text.clone_into(&mut lock(&self.inner).trouble);
    }

    /// Takes the new events, and adds the current state if `with_state` is set.
    pub(super) fn take(&self, with_state: bool) -> Value {
        let mut inner = lock(&self.inner);
        let events: Vec<Value> = inner.events.drain(..).collect();
        if !with_state {
            return json!({ "events": events });
        }
        let now = Instant::now();
        while inner
            .waits
            .front()
            .is_some_and(|(at, _)| now - *at > WAITS_FOR)
        {
            inner.waits.pop_front();
        }
        let mut waits: Vec<u64> = inner.waits.iter().map(|(_, waited)| *waited).collect();
        waits.sort_unstable();
        let quantile = |part: f64| waits.get((waits.len() as f64 * part) as usize);
        let is_open = |followed: &&Followed| **followed == Followed::Confirmed;
        let open = inner.followed.values().filter(is_open).count() as u64;
        json!({
            "events": events,
            "counts": inner.counts,
            "queues": inner.queues,
            "dead": inner.dead,
            "kept": inner.kept,
            "waited_ms": { "p50": quantile(0.5), "p95": quantile(0.95) },
            "not_received": open.saturating_sub(inner.counts.dropped),
            "trouble": inner.trouble,
        })
    }
}

impl Inner {
    fn draw(&mut self, message: Drawn, event: Value) {
        if message.is_drawn {
            self.push(event);
        }
    }

    fn push(&mut self, event: Value) {
        if self.events.len() >= EVENTS_MAX {
            self.events.pop_front();
        }
        self.events.push_back(event);
    }

    /// Records a copy's publish confirmation or first delivery, which may arrive in either order. After both, the copy is no longer tracked.
    fn follow(&mut self, copy: (u64, usize), heard: Followed) {
        match self.followed.remove(&copy) {
            Some(known) if known != heard => {}
            _ if self.followed.len() < FOLLOWED_MAX => drop(self.followed.insert(copy, heard)),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_on_its_way_from_its_confirm_to_its_delivery() {
        let tally = Tally::default();
        let message = |id| Drawn {
            id,
            is_drawn: id == 1,
        };
        tally.confirmed(message(1), &[0, 1], &Marks::default());
        // Message 2 is delivered before its producer receives the confirmation.
        tally.received(message(2), (0, 0), 1, 5);
        tally.confirmed(message(2), &[0], &Marks::default());
        assert_eq!(tally.take(true)["not_received"], 2);
        tally.received(message(1), (0, 0), 1, 5);
        tally.died(message(1), 1, "expired", "");
        let state = tally.take(true);
        assert_eq!(state["not_received"], 0);
        assert_eq!(state["counts"]["expired"], 1);
        assert_eq!(state["waited_ms"]["p50"], 5);
        assert_eq!(state["events"].as_array().unwrap().len(), 2);
    }
}
