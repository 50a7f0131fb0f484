//! Keeps the order of each key in a worker that may hold several messages of it.
//!
//! A key has one handler at a time. When a message of the key ends without an ack, the cluster ends the leases behind it. Some of these
//! may still be on their way here, and nothing in a delivery tells them from new ones. So the key is *in doubt*: its next message is
//! begun only after the cluster has confirmed that message's lease.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::Instant;

use crate::data::delivery::Delivery;

/// The minimum time that a key stays in doubt. A stream on which a delivery takes this long has been given up.
const DOUBT_MIN: Duration = Duration::from_secs(120);

/// The keys of one worker.
#[derive(Clone)]
pub(super) struct KeyOrder(Arc<Mutex<Keys>>);

struct Keys {
    busy: HashSet<Box<str>>,
    /// The keys in doubt, each with the time at which the doubt began.
    in_doubt: HashMap<Box<str>, Instant>,
    swept: Instant,
}

/// The right to work on a message of a key. Dropped without [`acknowledged`](Turn::acknowledged), it leaves the key in doubt.
pub(super) struct Turn {
    order: KeyOrder,
    key: Box<str>,
    was_in_doubt: bool,
    is_acknowledged: bool,
}

impl KeyOrder {
    pub(super) fn new() -> Self {
        Self(Arc::new(Mutex::new(Keys {
            busy: HashSet::new(),
            in_doubt: HashMap::new(),
            swept: Instant::now(),
        })))
    }

    /// Whether no handler has the key of this delivery.
    pub(super) fn is_free(&self, delivery: &Delivery) -> bool {
        let key = delivery.group_key();
        key.is_none_or(|key| !self.lock().busy.contains(key))
    }

    /// Makes the key of this delivery busy; `None` if it has no key.
    pub(super) fn take_turn(&self, delivery: &Delivery) -> Option<Turn> {
        let key: Box<str> = delivery.group_key()?.into();
        let mut keys = self.lock();
        keys.busy.insert(key.clone());
        Some(Turn {
            order: self.clone(),
            was_in_doubt: keys.in_doubt.remove(&key).is_some(),
            key,
            is_acknowledged: false,
        })
    }

    fn lock(&self) -> MutexGuard<'_, Keys> {
        let locked = self.0.lock();
        locked.expect("nothing panics while it holds this lock")
    }
}

impl Turn {
    /// Whether the message before this one ended without an ack.
    pub(super) fn is_in_doubt(&self) -> bool {
        self.was_in_doubt
    }

    pub(super) fn acknowledged(mut self) {
        self.is_acknowledged = true;
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        let mut keys = self.order.lock();
        keys.busy.remove(&self.key);
        if self.is_acknowledged {
            return;
        }
        let now = Instant::now();
        if now - keys.swept >= DOUBT_MIN {
            keys.in_doubt.retain(|_, since| now - *since < DOUBT_MIN);
            keys.swept = now;
        }
        keys.in_doubt.insert(std::mem::take(&mut self.key), now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::message::Message;

    fn delivery(key: &str) -> Delivery {
        let delivery = ticketrail_api::v1::Delivery {
            message: Some(Message::new("").group_key(key).into()),
            ..Default::default()
        };
        Delivery::new(delivery, Instant::now())
    }

    #[test]
    fn a_key_has_one_handler_and_is_in_doubt_until_a_message_is_acknowledged() {
        let (order, ada) = (KeyOrder::new(), delivery("ada"));
        assert!(order.take_turn(&delivery("")).is_none());
        let first = order.take_turn(&ada).unwrap();
        assert!(!first.is_in_doubt() && !order.is_free(&ada));
        assert!(order.is_free(&delivery("bob")) && order.is_free(&delivery("")));
        drop(first);
        assert!(order.is_free(&ada));
        assert!(order.take_turn(&ada).unwrap().is_in_doubt());
        let third = order.take_turn(&ada).unwrap();
        assert!(third.is_in_doubt());
        third.acknowledged();
        assert!(!order.take_turn(&ada).unwrap().is_in_doubt());
    }

    #[tokio::test(start_paused = true)]
    async fn keys_that_never_come_again_are_forgotten() {
        let order = KeyOrder::new();
        drop(order.take_turn(&delivery("ada")));
        tokio::time::advance(DOUBT_MIN).await;
        drop(order.take_turn(&delivery("bob")));
        assert_eq!(order.lock().in_doubt.len(), 1);
    }
}
