//! A watch channel that wakes tasks in the order in which they began to wait. Tokio's `watch` wakes them in a random order that
//! a simulation's seed does not control. It is also several times slower with few watchers, and openraft uses it about fifty
//! times per entry.

use std::ops::Deref;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};

use openraft::async_runtime::watch::{RecvError, SendError, Watch, WatchReceiver, WatchSender};
use openraft::{OptionalSend, OptionalSync};
use tokio::sync::Notify;

/// All setters are gone, so the value will not change again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the watched value changes no more")]
pub struct WatchEnded;

struct Shared<T> {
    value: RwLock<Versioned<T>>,
    changed: Notify,
}

struct Versioned<T> {
    value: T,
    version: u64,
    ended: bool,
}

impl<T> Shared<T> {
    fn write(&self) -> RwLockWriteGuard<'_, Versioned<T>> {
        self.value.write().unwrap_or_else(PoisonError::into_inner)
    }

    fn read(&self) -> RwLockReadGuard<'_, Versioned<T>> {
        self.value.read().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Shared by all setters. When the last one is dropped, the value can no longer change.
struct Setters<T>(Arc<Shared<T>>);

/// The sending half of a watch channel.
pub struct Watched<T>(Arc<Setters<T>>);

/// The receiving half of a watch channel.
pub struct Watcher<T> {
    shared: Arc<Shared<T>>,
    seen: u64,
}

/// A read guard on the value. Setters wait while it is held.
pub struct Look<'a, T>(RwLockReadGuard<'a, Versioned<T>>);

impl<T> Deref for Look<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0.value
    }
}

impl<T> Watched<T> {
    /// Creates a channel with this initial value.
    pub fn new(value: T) -> Self {
        let value = Versioned {
            value,
            version: 0,
            ended: false,
        };
        let shared = Arc::new(Shared {
            value: RwLock::new(value),
            changed: Notify::new(),
        });
        Self(Arc::new(Setters(shared)))
    }

    /// The value.
    #[must_use]
    pub fn borrow(&self) -> Look<'_, T> {
        Look(self.0.0.read())
    }

    /// A watcher that has seen the present value.
    #[must_use]
    pub fn subscribe(&self) -> Watcher<T> {
        let seen = self.0.0.read().version;
        Watcher {
            shared: Arc::clone(&self.0.0),
            seen,
        }
    }

    /// Lets `modify` change the value, and wakes the watchers if it returns true.
    pub fn send_if_modified(&self, modify: impl FnOnce(&mut T) -> bool) -> bool {
        let modified = {
            let mut held = self.0.0.write();
            let modified = modify(&mut held.value);
            held.version += u64::from(modified);
            modified
        };
        if modified {
            self.0.0.changed.notify_waiters();
        }
        modified
    }

    /// Changes the value.
    pub fn send_modify(&self, modify: impl FnOnce(&mut T)) {
        self.send_if_modified(|value| {
            modify(value);
            true
        });
    }

    /// Sets the value.
    pub fn send_replace(&self, value: T) {
        self.send_modify(|held| *held = value);
    }
}

impl<T: Default> Default for Watched<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> Clone for Watched<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> Drop for Setters<T> {
    fn drop(&mut self) {
        self.0.write().ended = true;
        self.0.changed.notify_waiters();
    }
}

impl<T> Clone for Watcher<T> {
    fn clone(&self) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            seen: self.seen,
        }
    }
}

impl<T> Watcher<T> {
    /// The value.
    #[must_use]
    pub fn borrow(&self) -> Look<'_, T> {
        Look(self.shared.read())
    }

    /// Returns the value and marks it as seen.
    pub fn borrow_and_update(&mut self) -> Look<'_, T> {
        let look = self.shared.read();
        self.seen = look.version;
        Look(look)
    }

    /// Marks the current value as seen.
    pub fn mark_unchanged(&mut self) {
        self.seen = self.shared.read().version;
    }

    /// Waits for an unseen value, and marks it as seen. Cancel safe.
    ///
    /// # Errors
    /// The value can no longer change.
    pub async fn changed(&mut self) -> Result<(), WatchEnded> {
        loop {
            // Created before the check, so that it catches all changes from here on.
            let changed = self.shared.changed.notified();
            {
                let held = self.shared.read();
                if held.version != self.seen {
                    self.seen = held.version;
                    return Ok(());
                }
                if held.ended {
                    return Err(WatchEnded);
                }
            }
            changed.await;
        }
    }

    /// Resolves when the value is as wanted.
    ///
    /// # Errors
    /// The value is not as wanted, and can no longer change.
    pub async fn wait_for(
        &mut self,
        mut wanted: impl FnMut(&T) -> bool,
    ) -> Result<Look<'_, T>, WatchEnded> {
        loop {
            let changed = self.shared.changed.notified();
            {
                // One lock for the check and the answer, or another thread could change the value in between.
                let held = self.shared.read();
                self.seen = held.version;
                if wanted(&held.value) {
                    return Ok(Look(held));
                }
                if held.ended {
                    return Err(WatchEnded);
                }
            }
            changed.await;
        }
    }
}

/// Plugs [`Watched`] and [`Watcher`] into openraft as its watch channel.
pub struct WatchInOrder;

impl Watch for WatchInOrder {
    type Sender<T: OptionalSend + OptionalSync> = Watched<T>;
    type Receiver<T: OptionalSend + OptionalSync> = Watcher<T>;
    type Ref<'a, T: OptionalSend + 'a> = Look<'a, T>;

    fn channel<T: OptionalSend + OptionalSync>(value: T) -> (Watched<T>, Watcher<T>) {
        let watched = Watched::new(value);
        let watcher = watched.subscribe();
        (watched, watcher)
    }
}

impl<T: OptionalSend + OptionalSync> WatchSender<WatchInOrder, T> for Watched<T> {
    fn send(&self, value: T) -> Result<(), SendError<T>> {
        if Arc::strong_count(&self.0.0) == 1 {
            return Err(SendError(value));
        }
        self.send_replace(value);
        Ok(())
    }

    fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, modify: F) -> bool {
        Self::send_if_modified(self, modify)
    }

    fn borrow_watched(&self) -> Look<'_, T> {
        self.borrow()
    }

    fn subscribe(&self) -> Watcher<T> {
        Self::subscribe(self)
    }
}

impl<T: OptionalSend + OptionalSync> WatchReceiver<WatchInOrder, T> for Watcher<T> {
    async fn changed(&mut self) -> Result<(), RecvError> {
        Self::changed(self)
            .await
            .map_err(|WatchEnded| RecvError(()))
    }

    fn borrow_watched(&self) -> Look<'_, T> {
        self.borrow()
    }

    fn borrow_and_update(&mut self) -> Look<'_, T> {
        Self::borrow_and_update(self)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    #[tokio::test]
    async fn watchers_are_woken_in_the_order_of_their_waits() {
        let value = Watched::new(0);
        let order = Arc::new(Mutex::new(Vec::new()));
        let mut waits = Vec::new();
        for number in 0..32 {
            let (mut watcher, order) = (value.subscribe(), order.clone());
            waits.push(tokio::spawn(async move {
                watcher.changed().await.unwrap();
                order.lock().unwrap().push(number);
            }));
        }
        tokio::task::yield_now().await;
        value.send_replace(1);
        for wait in waits {
            wait.await.unwrap();
        }
        assert_eq!(*order.lock().unwrap(), (0..32).collect::<Vec<_>>());
    }

    #[tokio::test]
    async fn a_change_before_the_wait_is_not_missed_and_the_end_is_told() {
        let value = Watched::new(1);
        let mut watcher = value.subscribe();
        value.send_replace(2);
        watcher.changed().await.unwrap();
        assert_eq!(*watcher.borrow(), 2);
        value.send_replace(3);
        assert_eq!(*watcher.wait_for(|value| *value == 3).await.unwrap(), 3);
        drop(value);
        assert_eq!(watcher.changed().await, Err(WatchEnded));
    }
}
