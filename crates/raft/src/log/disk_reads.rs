//! Reads of data that is not in memory. They run outside the runtime's threads, so a slow or hanging disk delays only callers that need
//! its bytes. Raft and the readers of messages have a budget each: neither waits for the other.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_storage::Stretch;
use tokio::sync::{Semaphore, oneshot};

use crate::config::{READ_BYTES_MAX, READ_THREADS_MAX};
use crate::runtime::Runtime;

type Job = Box<dyn FnOnce() + Send>;

/// Runs disk reads within a budget of bytes. Clones share the budget.
#[derive(Clone)]
pub(crate) struct DiskReads {
    budget: Arc<Semaphore>,
    bytes_read: Arc<AtomicU64>,
    /// [`Runtime::blocking`] as a function pointer, so that this type need not be generic over the runtime.
    blocking: fn(Job) -> BoxFuture<'static, io::Result<()>>,
}

impl DiskReads {
    pub(crate) fn new<R: Runtime>() -> Self {
        Self {
            budget: Arc::new(Semaphore::new(READ_BYTES_MAX)),
            bytes_read: Arc::default(),
            blocking: |job| R::blocking(job).boxed(),
        }
    }

    /// Runs `read` on a blocking thread, once the budget has room for `stretch`. Reads start in call order. Fails if the runtime shuts down.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        stretch: Stretch,
        read: impl FnOnce(Stretch) -> T + Send + 'static,
    ) -> io::Result<T> {
        self.run_for(stretch.bytes(), move || read(stretch)).await
    }

    /// Like `run`, for any work that needs this many bytes.
    pub(crate) async fn run_for<T: Send + 'static>(
        &self,
        bytes: usize,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let share = bytes.clamp(READ_BYTES_MAX / READ_THREADS_MAX, READ_BYTES_MAX);
        let share = self.budget.clone().acquire_many_owned(share as u32).await;
        let share = share.map_err(io::Error::other)?;
        let (done, result) = oneshot::channel();
        // The thread owns the permit. A hanging read keeps it even if the caller gives up, so threads do not pile up.
        let job = move || {
            drop(done.send(work()));
            drop(share);
        };
        (self.blocking)(Box::new(job)).await?;
        self.bytes_read.fetch_add(bytes as u64, Ordering::Relaxed);
        result.await.map_err(io::Error::other)
    }

    /// Bytes read since the start.
    pub(crate) fn bytes_read(&self) -> u64 {
        self.bytes_read.load(Ordering::Relaxed)
    }
}
