//! Preserves per-key order in a worker that may hold several messages of the same key.
//!
//! Only one handler at a time works on a key. When a message ends without an ack, the cluster ends the leases of the key's later messages.
//! Some of those deliveries may still be in transit, and they look the same as new ones. So the key is marked *in doubt*: its next message
//! is handled only after the cluster has confirmed that the message's lease is still valid.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::Instant;

use crate::data::delivery::Delivery;

/// The minimum time for which a key's next lease must be confirmed after a failure. No stale delivery can arrive later, because
/// a stream that stalls this long is abandoned.
const DOUBT_MIN: Duration = Duration::from_secs(120);

/// Tracks which message keys a worker is handling, and which keys need their next lease confirmed.
#[derive(Clone)]
pub(super) struct KeyOrder(Arc<Mutex<Keys>>);

struct Keys {
    busy: HashSet<Box<[u8]>>,
    /// The keys whose last message ended without an ack, and when it ended. Their next lease must be confirmed by the cluster.
    in_doubt: HashMap<Box<[u8]>, Instant>,
    swept: Instant,
}

/// A guard for exclusive work on a key. If it is dropped without [`acknowledged`](Turn::acknowledged), the key's next lease must be confirmed.
pub(super) struct Turn {
    order: KeyOrder,
    key: Box<[u8]>,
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

    /// Whether no handler is working on this delivery's key. True if the delivery has no key.
    pub(super) fn is_free(&self, delivery: &Delivery) -> bool {
        let key = delivery.ordering_key();
        key.is_none_or(|key| !self.lock().busy.contains(key))
    }

    /// Marks the delivery's key as busy until the returned guard is dropped. Returns `None` if the delivery has no key.
    pub(super) fn take_turn(&self, delivery: &Delivery) -> Option<Turn> {
        let key: Box<[u8]> = delivery.ordering_key()?.into();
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
    /// Whether the key's previous message ended without an ack, so that this message's lease may no longer be valid.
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
