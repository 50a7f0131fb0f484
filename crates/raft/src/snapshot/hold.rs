//! A *hold* keeps a checkpoint's data on disk while a long-running reader reads its rows and bodies.
//!
//! While a hold exists, the log is not purged beyond its checkpoint, and no body is recycled or
//! compacted away. To keep a slow reader from filling the disk, a hold is *broken* (revoked) once too many bytes
//! of entries have been applied since it was taken; the reader finds out at its next read.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

/// All holds of a replica.
#[derive(Default)]
pub(crate) struct Holds {
    table: Mutex<Table>,
}

#[derive(Default)]
struct Table {
    made: u64,
    held: BTreeMap<u64, Held>,
}

struct Held {
    index: Option<u64>,
    applied_bytes: u64,
    broken: Arc<AtomicBool>,
}

/// Keeps the log entries and bodies that a checkpoint needs on disk, until this guard is dropped or revoked.
pub(crate) struct Hold {
    holds: Arc<Holds>,
    number: u64,
    broken: Arc<AtomicBool>,
}

impl Holds {
    fn lock(&self) -> MutexGuard<'_, Table> {
        self.table.lock().expect("no panic under this lock")
    }

    /// Holds the checkpoint that ends at entry `index`, taken when `applied_bytes` of entries had been applied.
    pub(crate) fn take(self: &Arc<Self>, index: Option<u64>, applied_bytes: u64) -> Hold {
        let broken = Arc::new(AtomicBool::new(false));
        let mut table = self.lock();
        table.made += 1;
        let number = table.made;
        let held = Held {
            index,
            applied_bytes,
            broken: broken.clone(),
        };
        table.held.insert(number, held);
        Hold {
            holds: self.clone(),
            number,
            broken,
        }
    }

    /// Whether any hold exists. If so, no body may be removed.
    pub(crate) fn any(&self) -> bool {
        !self.lock().held.is_empty()
    }

    pub(crate) fn count(&self) -> usize {
        self.lock().held.len()
    }

    /// The index up to which the holds allow purging the log. `None` means no limit, and `Some(None)` that nothing may be purged.
    pub(crate) fn purge_upto(&self) -> Option<Option<u64>> {
        self.lock().held.values().map(|held| held.index).min()
    }

    /// Revokes each hold if more than `bytes_max` bytes of entries have been applied since it was taken.
    pub(crate) fn break_old(&self, applied_bytes: u64, bytes_max: u64) {
        self.lock().held.retain(|_, held| {
            let keep = applied_bytes.saturating_sub(held.applied_bytes) <= bytes_max;
            if !keep {
                held.broken.store(true, Ordering::Release);
                tracing::warn!(
                    index = held.index,
                    "a reader of a snapshot took too long: the snapshot is released"
                );
            }
            keep
        });
    }

    /// Breaks all holds, because a snapshot replaces the state that they refer to.
    pub(crate) fn break_all(&self) {
        for (_, held) in std::mem::take(&mut self.lock().held) {
            held.broken.store(true, Ordering::Release);
        }
    }
}

impl Hold {
    /// Whether the hold was revoked, so that its data may be gone.
    pub(crate) fn is_broken(&self) -> bool {
        self.broken.load(Ordering::Acquire)
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.holds.lock().held.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_hold_limits_the_purge_until_it_is_dropped_or_broken() {
        let holds = Arc::new(Holds::default());
        assert_eq!((holds.any(), holds.purge_upto()), (false, None));
        let old = holds.take(Some(10), 100);
        let new = holds.take(Some(20), 150);
        assert_eq!(holds.purge_upto(), Some(Some(10)));
        holds.break_old(210, 100);
        assert_eq!((old.is_broken(), new.is_broken()), (true, false));
        assert_eq!(holds.purge_upto(), Some(Some(20)));
        holds.break_all();
        assert!(new.is_broken() && !holds.any());
        drop((old, new));
        assert!(!holds.any());
    }
}
