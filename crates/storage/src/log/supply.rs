//! Where the next segment comes from: made ahead by a thread of its own, or, in a simulator, when it is needed.

use std::collections::VecDeque;
use std::io;
use std::panic::{self, AssertUnwindSafe};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::thread;
use std::time::Duration;

use super::segment::{SegmentFile, SegmentMaker};
use super::shared::Shared;
use crate::disk::{DURABLE_BYTES, is_full, is_shortage};

/// How often a full disk is retried, and how often a caller that waits for a segment checks whether to give up.
const AGAIN_AFTER: Duration = Duration::from_millis(250);

/// The write size for preparing the next segment when the active one is filling up faster. Larger writes finish sooner, but delay the
/// log's own syncs: those take 0.6 ms (p99 1.2 ms) next to writes of [`DURABLE_BYTES`], and 7 ms (p99 60 ms) next to large
/// writes through the page cache.
const BEHIND_BYTES: usize = 1 << 20;
/// The write size while the log is waiting for the segment.
const AWAITED_BYTES: usize = 4 << 20;

/// The value of `NextSegment::filled` while the log has no segment to write to.
const AWAITED: u64 = u64::MAX;

/// Where the next segment comes from.
pub(super) enum Supply {
    /// Segments are created on demand. The simulator uses this.
    Inline {
        ready: VecDeque<Arc<SegmentFile>>,
        maker: SegmentMaker,
    },
    /// A background thread creates segments in advance.
    Background(Arc<NextSegment>),
    /// A placeholder during the switch between the other two variants.
    Moving,
}

/// Hands prepared segments from the preparing thread to the writer.
pub(super) struct NextSegment {
    state: Mutex<NextSegmentState>,
    changed: Condvar,
    /// How many bytes of the active segment are filled, or [`AWAITED`].
    filled: AtomicU64,
}

#[derive(Default)]
struct NextSegmentState {
    ready: VecDeque<Arc<SegmentFile>>,
    failure: Option<io::Error>,
    /// Why the next segment cannot be made now: a lack of space or of file descriptors. The thread keeps retrying.
    shortage: Option<String>,
    /// The unused segment files must be checked again, because a file system snapshot or a copy may now share their blocks.
    spares_in_doubt: bool,
    /// The last segment was filled by large batches.
    are_batches_large: bool,
    stopped: bool,
}

impl NextSegment {
    fn lock(&self) -> MutexGuard<'_, NextSegmentState> {
        self.state
            .lock()
            .expect("nothing panics while it holds this lock")
    }

    fn wait<'a>(
        &self,
        state: MutexGuard<'a, NextSegmentState>,
    ) -> MutexGuard<'a, NextSegmentState> {
        self.changed
            .wait(state)
            .expect("nothing panics while it holds this lock")
    }

    fn wait_a_while<'a>(
        &self,
        state: MutexGuard<'a, NextSegmentState>,
    ) -> MutexGuard<'a, NextSegmentState> {
        let waited = self.changed.wait_timeout(state, AGAIN_AFTER);
        waited.expect("nothing panics while it holds this lock").0
    }

    fn keep_one_ready(&self, mut maker: SegmentMaker) {
        let piece_at = |made| match self.filled.load(Ordering::Relaxed) {
            AWAITED => AWAITED_BYTES,
            filled if filled > made => BEHIND_BYTES,
            _ => DURABLE_BYTES,
        };
        loop {
            let mut state = self.lock();
            while !state.ready.is_empty() && !state.stopped && !state.spares_in_doubt {
                state = self.wait(state);
            }
            if state.stopped {
                return;
            }
            if std::mem::take(&mut state.spares_in_doubt) {
                drop(state);
                // Ignore errors: each unused segment file is checked again before it is reused.
                let _ = maker.sort_out_spares();
                continue;
            }
            maker.expect_large_batches(state.are_batches_large);
            drop(state);
            // A panic must not leave the writer waiting for ever.
            let made = panic::catch_unwind(AssertUnwindSafe(|| maker.make(&piece_at)))
                .unwrap_or_else(|_| Err(io::Error::other("the log's preparer panicked")));
            let mut state = self.lock();
            // A lack of disk space or file descriptors may pass, so retry. No acknowledged write depends on this segment yet.
            if let Err(error) = &made
                && is_shortage(error)
            {
                state.shortage = Some(error.to_string());
                drop(self.wait_a_while(state));
                continue;
            }
            state.shortage = None;
            let failed = made.is_err();
            match made {
                Ok(segment) => state.ready.push_back(segment),
                Err(error) => state.failure = Some(error),
            }
            drop(state);
            self.changed.notify_all();
            if failed {
                return;
            }
        }
    }

    fn take(&self, shared: &Shared, are_batches_large: bool) -> io::Result<Arc<SegmentFile>> {
        let mut state = self.lock();
        state.are_batches_large = are_batches_large;
        loop {
            if let Some(segment) = state.ready.pop_front() {
                shared.shortage.lock().waits_for = None;
                self.filled.store(0, Ordering::Relaxed);
                drop(state);
                self.changed.notify_all();
                return Ok(segment);
            }
            if let Some(error) = state.failure.take() {
                return Err(error);
            }
            if let Some(shortage) = &state.shortage {
                if shared.is_closed() {
                    return Err(io::Error::other(shortage.clone()));
                }
                shared.shortage.lock().waits_for = Some(shortage.clone());
            }
            self.filled.store(AWAITED, Ordering::Relaxed);
            state = self.wait_a_while(state);
        }
    }
}

impl Supply {
    pub(super) fn start_background(&mut self) -> io::Result<thread::JoinHandle<()>> {
        let Self::Inline { ready, mut maker } = std::mem::replace(self, Self::Moving) else {
            return Err(io::Error::other("the log's writer runs already"));
        };
        maker.leave_space();
        let state = NextSegmentState {
            ready,
            ..NextSegmentState::default()
        };
        let next_segment = Arc::new(NextSegment {
            state: Mutex::new(state),
            changed: Condvar::new(),
            filled: AtomicU64::new(AWAITED),
        });
        *self = Self::Background(next_segment.clone());
        thread::Builder::new()
            .name("log-preparer".to_owned())
            .spawn(move || next_segment.keep_one_ready(maker))
    }

    /// Takes the next segment. If disk space or file descriptors are lacking, waits until that passes or the log is closed.
    pub(super) fn take(
        &mut self,
        shared: &Shared,
        are_batches_large: bool,
    ) -> io::Result<Arc<SegmentFile>> {
        match self {
            Self::Inline { ready, maker } => match ready.pop_front() {
                Some(segment) => Ok(segment),
                None => maker.make(&|_| AWAITED_BYTES),
            },
            Self::Background(next_segment) => next_segment.take(shared, are_batches_large),
            Self::Moving => Err(io::Error::other("no supply of segments")),
        }
    }

    /// Runs a write into preallocated space, which can still find the disk full on a copy-on-write file system. It is then
    /// retried until it succeeds or the log is closed. `write` must write all its bytes each time, since repeating only a sync
    /// writes nothing. A writer without its own thread does not retry.
    pub(super) fn with_space(
        &self,
        shared: &Shared,
        mut write: impl FnMut() -> io::Result<()>,
    ) -> io::Result<()> {
        let mut written = write();
        while let Err(error) = &written
            && is_full(error)
            && matches!(self, Self::Background(_))
            && !shared.is_closed()
        {
            shared.shortage.lock().waits_for = Some(error.to_string());
            thread::sleep(AGAIN_AFTER);
            written = write();
            if written.is_ok() {
                shared.shortage.lock().waits_for = None;
            }
        }
        written
    }

    /// The segments that the thread has made ahead.
    pub(super) fn ready(&self) -> Vec<Arc<SegmentFile>> {
        match self {
            Self::Background(next_segment) => next_segment.lock().ready.iter().cloned().collect(),
            Self::Inline { .. } | Self::Moving => Vec::new(),
        }
    }

    /// Asks the background thread to check whether the unused segment files share their blocks with a file system snapshot or a copy.
    pub(super) fn doubt_spares(&self) {
        if let Self::Background(next_segment) = self {
            next_segment.lock().spares_in_doubt = true;
            next_segment.changed.notify_all();
        }
    }

    /// Reports how much of the active segment is filled, so that the next one is prepared at the same pace.
    pub(super) fn keep_up_with(&self, filled: u64) {
        if let Self::Background(next_segment) = self {
            next_segment.filled.store(filled, Ordering::Relaxed);
        }
    }

    pub(super) fn stop(&self) {
        if let Self::Background(next_segment) = self {
            next_segment.lock().stopped = true;
            next_segment.changed.notify_all();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::segment::Spares;
    use super::*;
    use crate::disk::Disk;
    use crate::disk::sim::SimDisk;
    use crate::header::Identity;

    const SEGMENT_BYTES: u64 = 64 << 10;

    #[test]
    fn a_segment_is_not_begun_where_it_would_take_the_last_space() {
        let disk = SimDisk::new(1);
        let owner = Identity {
            cluster_id: 7,
            node_id: 1,
        };
        let spares = Spares::new(Vec::new(), 1);
        let shared = Arc::new(disk.clone());
        let mut maker = SegmentMaker::new(shared, owner, SEGMENT_BYTES, 1, spares);
        maker.leave_space();
        disk.set_capacity(Some(2 * SEGMENT_BYTES - 1));
        assert!(
            maker
                .make(&|_| AWAITED_BYTES)
                .is_err_and(|error| is_full(&error))
        );
        assert_eq!(disk.ops(), 0, "not a byte was tried");
        disk.set_capacity(Some(2 * SEGMENT_BYTES));
        assert!(maker.make(&|_| AWAITED_BYTES).is_ok());
        assert_eq!(disk.free_bytes().unwrap(), Some(SEGMENT_BYTES));
    }
}
