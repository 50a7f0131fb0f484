//! Which subscriptions of a channel have news, so that a channel with thousands of them polls only those.

use std::mem;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Wake, Waker};

use futures::task::AtomicWaker;

use super::Key;

#[derive(Default)]
pub(super) struct Woken {
    keys: Mutex<Vec<Key>>,
    channel: AtomicWaker,
}

/// The waker of one subscription.
pub(super) struct Signal {
    key: Key,
    is_listed: AtomicBool,
    woken: Arc<Woken>,
}

impl Woken {
    pub(super) fn signal(self: &Arc<Self>, key: Key) -> Arc<Signal> {
        Arc::new(Signal {
            key,
            is_listed: AtomicBool::new(false),
            woken: Arc::clone(self),
        })
    }

    /// The subscriptions to poll. The channel is woken for any later one.
    pub(super) fn take(&self, cx: &Context<'_>) -> Vec<Key> {
        self.channel.register(cx.waker());
        mem::take(&mut self.keys())
    }

    fn keys(&self) -> MutexGuard<'_, Vec<Key>> {
        self.keys.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Signal {
    /// Lists the subscription for a poll that follows anyway.
    pub(super) fn list(&self) {
        if !self.is_listed.swap(true, Ordering::AcqRel) {
            self.woken.keys().push(self.key);
        }
    }

    /// The waker for a poll that begins now.
    pub(super) fn begin_poll(self: &Arc<Self>) -> Waker {
        self.is_listed.swap(false, Ordering::AcqRel);
        Waker::from(Arc::clone(self))
    }
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.list();
        self.woken.channel.wake();
    }
}
