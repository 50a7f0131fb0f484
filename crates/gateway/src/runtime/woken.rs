//! Which subscriptions of a task have news, so that a task with thousands of them polls only those.

use std::mem;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Wake, Waker};

use futures::task::AtomicWaker;

type Key = u64;

/// The subscriptions that were woken, each by a number that the protocol chooses.
#[derive(Default)]
pub struct Woken {
    keys: Mutex<Vec<Key>>,
    task: AtomicWaker,
}

/// The waker of one subscription.
pub struct Signal {
    key: Key,
    is_listed: AtomicBool,
    woken: Arc<Woken>,
}

impl Woken {
    /// The waker for a new subscription.
    pub fn signal(self: &Arc<Self>, key: Key) -> Arc<Signal> {
        Arc::new(Signal {
            key,
            is_listed: AtomicBool::new(false),
            woken: Arc::clone(self),
        })
    }

    /// The subscriptions to poll. The task is woken for any later one.
    pub fn take(&self, cx: &Context<'_>) -> Vec<Key> {
        self.task.register(cx.waker());
        mem::take(&mut self.keys())
    }

    fn keys(&self) -> MutexGuard<'_, Vec<Key>> {
        self.keys.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Signal {
    /// Lists the subscription for a poll that follows anyway.
    pub fn list(&self) {
        if !self.is_listed.swap(true, Ordering::AcqRel) {
            self.woken.keys().push(self.key);
        }
    }

    /// The waker for a poll that begins now.
    pub fn begin_poll(self: &Arc<Self>) -> Waker {
        self.is_listed.swap(false, Ordering::AcqRel);
        Waker::from(Arc::clone(self))
    }
}

impl Wake for Signal {
    fn wake(self: Arc<Self>) {
        self.list();
        self.woken.task.wake();
    }
}
