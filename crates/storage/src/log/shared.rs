//! The locked state that the log's handles share with its writer, and the wake-ups and callbacks between them.

use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};
use std::time::Duration;

use super::segment::Spares;
use super::shortage::CurrentShortage;
use super::state::{FailureHook, Op, State};
use super::{Done, LogConfig, LogCounts, Record};
use crate::disk::{Disk, remove_file, sync_folder};
use crate::error::StorageError;
use crate::identity;

type Refused = (io::Error, Done);

pub(crate) struct Shared {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) counts: LogCounts,
    pub(crate) shortage: CurrentShortage,
    state: Mutex<State>,
    work: Condvar,
    pub(crate) spares: Arc<Spares>,
    pub(crate) payload_bytes_max: usize,
    next_body_id: AtomicU64,
    /// Held while the folder's format is raised.
    raising: Mutex<()>,
}

/// What the writer found when it waited.
pub(crate) enum Waited {
    Work,
    Idle,
    Closed,
}

impl Shared {
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        config: &LogConfig,
        state: State,
        spares: Arc<Spares>,
    ) -> Arc<Self> {
        let read = state.bodies.segments.iter().map(|segment| segment.id());
        let waiting = state.incoming.iter().map(|incoming| incoming.id);
        let parts = state.parts.iter().map(|part| part.file.id);
        let newest_body = read.chain(waiting).chain(parts).max().unwrap_or(0);
        Arc::new(Self {
            disk,
            next_body_id: AtomicU64::new(newest_body + 1),
            counts: LogCounts::default(),
            shortage: CurrentShortage::default(),
            state: Mutex::new(state),
            work: Condvar::new(),
            spares,
            payload_bytes_max: config.payload_bytes_max(),
            raising: Mutex::default(),
        })
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        self.state
            .lock()
            .expect("nothing panics while it holds the log's state")
    }

    pub(crate) fn raise_format(&self, format: u32) -> Result<(), StorageError> {
        let _alone = self
            .raising
            .lock()
            .expect("nothing panics while it writes the identity");
        identity::raise_format(&*self.disk, format)
    }

    pub(crate) fn append(&self, records: Vec<Record>, done: Done) -> Result<(), Refused> {
        let state = self.lock();
        if let Err(reason) = state.check_append(&records, self.payload_bytes_max) {
            return Err((io::Error::new(io::ErrorKind::InvalidInput, reason), done));
        }
        self.submit(state, |state| state.append(records), done)
    }

    pub(crate) fn submit(
        &self,
        mut state: MutexGuard<'_, State>,
        change: impl FnOnce(&mut State) -> Option<Op>,
        done: Done,
    ) -> Result<(), Refused> {
        if let Some(error) = state.refusal() {
            return Err((error, done));
        }
        let op = change(&mut state).unwrap_or(Op::Nothing);
        state.queued_bytes += op.payload_bytes();
        state.queue.push_back((op, done));
        let hook = state.work_hook.clone();
        drop(state);
        self.work.notify_one();
        if let Some(hook) = hook {
            hook();
        }
        Ok(())
    }

    /// Takes the operations for one sync, and the committed index that may be written with them.
    pub(crate) fn drain(&self, bytes_max: usize) -> (Vec<(Op, Done)>, Option<u64>) {
        let mut state = self.lock();
        let taken = state.drain(bytes_max);
        let committed = state.committed_as_written();
        (taken, committed)
    }

    /// Waits for work, and returns `Idle` if none comes within `idle_after`.
    pub(crate) fn wait(&self, idle_after: Duration) -> Waited {
        let mut state = self.lock();
        loop {
            if state.has_work() {
                return Waited::Work;
            }
            if state.closed || state.failure.is_some() {
                return Waited::Closed;
            }
            let (woken, timeout) = self
                .work
                .wait_timeout(state, idle_after)
                .expect("nothing panics while it holds the log's state");
            state = woken;
            if timeout.timed_out() && !state.has_work() {
                return Waited::Idle;
            }
        }
    }

    /// Stops the log permanently, and fails every queued operation with `error`.
    pub(crate) fn fail(&self, error: &io::Error) {
        let mut state = self.lock();
        let mut hook = None;
        if state.failure.is_none() {
            state.failure = Some((error.kind(), error.to_string()));
            hook = state.failure_hook.take();
        }
        let waiting: Vec<_> = state.queue.drain(..).collect();
        drop(state);
        self.work.notify_all();
        // The failure hook runs first, so that the log's owner cannot mistake a late answer for a sign that the log still runs.
        if let Some(hook) = hook {
            hook(error);
        }
        for (_, done) in waiting {
            done(Err(copy_of(error)));
        }
    }

    /// Called when the writer is dropped before the log was closed. Queued operations never get an answer.
    pub(crate) fn abandon(&self) {
        // Called from a destructor, which must not panic on top of a panic.
        let Ok(mut state) = self.state.lock() else {
            return;
        };
        if state.failure.is_some() || (state.closed && state.queue.is_empty()) {
            return;
        }
        let error = io::Error::other("the log's writer ended");
        state.failure = Some((error.kind(), error.to_string()));
        let hook = state.failure_hook.take();
        // Drop the queued operations without calling their callbacks, as in a crash: their outcome is unknown.
        let waiting = std::mem::take(&mut state.queue);
        drop(state);
        drop(waiting);
        if let Some(hook) = hook {
            hook(&error);
        }
    }

    pub(crate) fn recycle(
        &self,
        mut is_live: impl FnMut(u64, u64) -> bool,
    ) -> Result<usize, StorageError> {
        let mut state = self.lock();
        if let Some(reason) = state.failed() {
            return Err(StorageError::Stopped { reason });
        }
        let durable_purged = state.durable_purged.map(|purged| purged.index);
        let mut freed_end = 0;
        let freed = state.table.take_dead(durable_purged, |first, last| {
            let is_live = is_live(first, last);
            if !is_live {
                freed_end = freed_end.max(last + 1);
            }
            is_live
        });
        // Or a read would find a body that is gone at the next eviction or start.
        state.cache.evict_before(freed_end);
        drop(state);
        let count = freed.len();
        if count > 0
            && let Err(error) = self.spares.retire(&*self.disk, freed)
        {
            self.fail(&io::Error::other(error.to_string()));
            return Err(error);
        }
        Ok(count)
    }

    /// Removes body segments; their bytes must not be needed, or be elsewhere by now.
    pub(crate) fn remove_bodies(&self, ids: &[u64]) -> Result<usize, StorageError> {
        let gone = self.lock().bodies.take(ids);
        for segment in &gone {
            remove_file(&*self.disk, &segment.file.name())?;
        }
        if !gone.is_empty() {
            sync_folder(&*self.disk)?;
        }
        Ok(gone.len())
    }

    pub(crate) fn next_body_id(&self) -> u64 {
        self.next_body_id.fetch_add(1, Ordering::Relaxed)
    }

    pub(crate) fn on_failure(&self, hook: FailureHook) {
        let mut state = self.lock();
        match &state.failure {
            None => state.failure_hook = Some(hook),
            Some((kind, reason)) => {
                let error = io::Error::new(*kind, reason.clone());
                drop(state);
                hook(&error);
            }
        }
    }

    /// Whether the log accepts no more writes beyond those already queued.
    pub(crate) fn is_closed(&self) -> bool {
        self.lock().closed
    }

    pub(crate) fn close(&self) {
        if let Ok(mut state) = self.state.lock() {
            state.closed = true;
        }
        self.work.notify_all();
    }
}

/// Copies an error, so that each of several listeners gets one.
pub(crate) fn copy_of(error: &io::Error) -> io::Error {
    match error.raw_os_error() {
        Some(code) => io::Error::from_raw_os_error(code),
        None => io::Error::new(error.kind(), error.to_string()),
    }
}

/// Closes the log when the last handle is gone.
pub(crate) struct Closer(pub(crate) Arc<Shared>);

impl Drop for Closer {
    fn drop(&mut self) {
        self.0.close();
    }
}
