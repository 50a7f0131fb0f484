//! Where the messages of a publisher go.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// An exchange or a queue, and what messages carry beside their bodies.
#[derive(Debug, Clone)]
pub(crate) struct Address {
    exchange: String,
    keys: Arc<[String]>,
    priorities: u8,
    time: Option<Time>,
    /// A prefix, and how many keys there are with it.
    group_keys: Option<(&'static str, u64)>,
    has_ids: bool,
    /// The next number for a key or an id. All publishers of the address share it.
    next: Arc<AtomicU64>,
}

/// What a message has to do with time. Each has another one than the message before.
#[derive(Debug, Clone, Copy)]
enum Time {
    /// It lasts for so long, and a millisecond longer than the message before.
    Lasts(Duration),
    /// It waits until a moment between this one and so long after.
    Waits(Instant, Duration),
}

impl Address {
    /// An exchange. Messages have these routing keys, one after the other and then from the first one on again.
    pub(crate) fn exchange(name: &str, keys: Vec<String>) -> Self {
        Self {
            exchange: name.to_owned(),
            keys: keys.into(),
            priorities: 0,
            time: None,
            group_keys: None,
            has_ids: false,
            next: Arc::default(),
        }
    }

    /// A queue. Messages have so many priorities from 0 on, in the same way.
    pub(crate) fn with_priorities(queue: &str, priorities: u8) -> Self {
        Self {
            priorities,
            ..queue.into()
        }
    }

    /// A queue. Each message lasts for another time, all of them for longer than this.
    pub(crate) fn with_ttls(queue: &str, shortest: Duration) -> Self {
        Self {
            time: Some(Time::Lasts(shortest)),
            ..queue.into()
        }
    }

    /// A queue. Each message is ready at another time, the first ones at this one and the last ones so long after.
    pub(crate) fn with_delays(queue: &str, first: Instant, spread: Duration) -> Self {
        Self {
            time: Some(Time::Waits(first, spread)),
            ..queue.into()
        }
    }

    /// A queue. Messages have so many group keys with this prefix, in turn.
    pub(crate) fn with_group_keys(queue: &str, prefix: &'static str, count: u64) -> Self {
        Self {
            group_keys: Some((prefix, count)),
            ..queue.into()
        }
    }

    /// A queue. Each message has a deduplication id of its own.
    pub(crate) fn with_ids(queue: &str) -> Self {
        Self {
            has_ids: true,
            ..queue.into()
        }
    }

    /// The queue, where it is nothing more: any system has that.
    pub(crate) fn queue(&self) -> Option<&str> {
        let is_plain = self.exchange.is_empty() && self.priorities == 0 && self.time.is_none();
        (is_plain && self.group_keys.is_none() && !self.has_ids).then(|| self.key(0))
    }

    /// The group key of the next message, if it has one.
    pub(super) fn next_group_key(&self) -> Option<String> {
        let (prefix, count) = self.group_keys?;
        let number = self.next.fetch_add(1, Relaxed) % count;
        Some(format!("{prefix}-{number}"))
    }

    /// The deduplication id of the next message, if it has one.
    pub(super) fn next_id(&self) -> Option<String> {
        let id = || format!("order-{}", self.next.fetch_add(1, Relaxed));
        self.has_ids.then(id)
    }

    /// Empty for the default exchange, which sends a message to the queue that its key names.
    pub(super) fn exchange_name(&self) -> &str {
        &self.exchange
    }

    /// The routing key of a publisher's message with this number, from 0.
    pub(super) fn key(&self, number: usize) -> &str {
        let place = number.checked_rem(self.keys.len()).unwrap_or(0);
        self.keys.get(place).map_or("", String::as_str)
    }

    /// Its priority, if it has one.
    pub(super) fn priority(&self, number: usize) -> Option<u8> {
        let priority = number.checked_rem(self.priorities.into())?;
        u8::try_from(priority).ok()
    }

    /// How long it lasts, if there is an end, in whole milliseconds.
    pub(super) fn ttl(&self, number: usize) -> Option<Duration> {
        match self.time? {
            Time::Lasts(shortest) => Some(shortest + Duration::from_millis(number as u64)),
            Time::Waits(..) => None,
        }
    }

    /// How long it waits from now on, if it does, in whole milliseconds.
    pub(super) fn delay(&self, number: usize) -> Option<Duration> {
        let Time::Waits(first, spread) = self.time? else {
            return None;
        };
        let wait = first.saturating_duration_since(Instant::now()) + place_in(spread, number);
        Some(Duration::from_millis(wait.as_millis() as u64))
    }
}

/// A moment of a span, far away from that of the number before.
fn place_in(spread: Duration, number: usize) -> Duration {
    let ms = (spread.as_millis() as usize).max(1);
    Duration::from_millis((number.wrapping_mul(7_919) % ms) as u64)
}

impl From<&str> for Address {
    fn from(queue: &str) -> Self {
        Self::exchange("", vec![queue.to_owned()])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_and_priorities_come_again_and_again() {
        let keys = ["a.b", "c.d"].map(str::to_owned);
        let bus = Address::exchange("bus", keys.into());
        let seen = [0, 1, 2].map(|number| (bus.key(number), bus.priority(number)));
        assert_eq!(seen, [("a.b", None), ("c.d", None), ("a.b", None)]);
        assert_eq!(bus.queue(), None);

        let jobs = Address::with_priorities("jobs", 2);
        let seen = [0, 1, 2].map(|number| (jobs.key(number), jobs.priority(number)));
        assert_eq!(
            seen,
            [("jobs", Some(0)), ("jobs", Some(1)), ("jobs", Some(0))]
        );
        assert_eq!(jobs.queue(), None);
        assert_eq!(Address::from("jobs").queue(), Some("jobs"));
    }

    #[test]
    fn neighbours_have_different_times() {
        let hour = Duration::from_secs(3_600);
        let lasting = Address::with_ttls("jobs", hour);
        assert_eq!(lasting.ttl(2), Some(hour + Duration::from_millis(2)));
        assert_eq!((lasting.delay(2), lasting.queue()), (None, None));

        let second = Duration::from_secs(1);
        let waiting = Address::with_delays("jobs", Instant::now() + hour, second);
        let waits = [1, 2, 3].map(|number| waiting.delay(number).unwrap_or_default());
        assert!(waits.iter().all(|wait| *wait <= hour + second));
        assert!(waits[0] > waits[1] && waits[1] > waits[2], "{waits:?}");
        assert_eq!((waiting.ttl(2), waiting.queue()), (None, None));
    }
}
