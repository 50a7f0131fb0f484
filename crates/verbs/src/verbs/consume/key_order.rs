//! Keeps the order of each key for commands, where the consumer may hold several messages of a key.
//!
//! When a message ends without an ack, the cluster ends the leases behind it, and some of these may still be on their way here. So a
//! message is begun only if it waited behind one that was acknowledged, or after the cluster has confirmed its lease.

use std::collections::{HashSet, VecDeque};
use std::time::Duration;

use ticketrail_client::{Consumer, Error, Leased, SettleOutcome};

pub(super) struct KeyOrder {
    /// The duration of the queue's leases. `None` if the cluster keeps the order by itself.
    lease: Option<Duration>,
    waiting: VecDeque<Leased>,
    /// The keys whose command runs.
    busy: HashSet<String>,
    /// The keys whose next message waited behind one that was acknowledged.
    trusted: HashSet<String>,
}

impl KeyOrder {
    pub(super) fn new(lease: Option<Duration>) -> Self {
        Self {
            lease,
            waiting: VecDeque::new(),
            busy: HashSet::new(),
            trusted: HashSet::new(),
        }
    }

    /// The next message that may be begun. Cancelling this loses none.
    pub(super) async fn next(&mut self, consumer: &mut Consumer) -> Option<Result<Leased, Error>> {
        let Some(lease) = self.lease else {
            return consumer.next().await;
        };
        loop {
            let is_free = |one: &Leased| one.group_key().is_none_or(|key| !self.busy.contains(key));
            let Some(place) = self.waiting.iter().position(is_free) else {
                match consumer.next().await? {
                    Ok(delivery) => self.waiting.push_back(delivery),
                    Err(error) => return Some(Err(error)),
                }
                continue;
            };
            let next = &self.waiting[place];
            let is_current = match next.group_key() {
                Some(key) if !self.trusted.remove(key) => {
                    matches!(next.extend(lease).await, Ok(SettleOutcome::Ok))
                }
                _ => true,
            };
            let next = self.waiting.remove(place)?;
            if is_current {
                self.busy.extend(next.group_key().map(str::to_owned));
                return Some(Ok(next));
            }
        }
    }

    /// Records that the settlement of the key's message was answered.
    pub(super) fn ended(&mut self, key: String, is_acknowledged: bool) {
        self.busy.remove(&key);
        let mut waiting = self.waiting.iter();
        if is_acknowledged && waiting.any(|one| one.group_key() == Some(&key)) {
            self.trusted.insert(key);
        }
    }

    /// The messages that were not begun.
    pub(super) fn take_waiting(&mut self) -> VecDeque<Leased> {
        std::mem::take(&mut self.waiting)
    }
}
