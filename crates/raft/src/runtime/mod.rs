//! The abstraction over threads and time: openraft's runtime, and a background worker for the checkpoint.

pub(crate) mod in_order;
pub(crate) mod production;
pub(crate) mod watched;

use std::future::Future;
use std::io;
use std::sync::{Arc, Condvar, Mutex};
use std::time::Duration;

use openraft::AsyncRuntime;
use tokio::sync::oneshot;

use self::production::NodeRuntime;

/// What this crate needs of a runtime besides openraft's tasks. Production: [`NodeRuntime`]. The
/// simulator brings one that runs everything on one thread from a seed.
pub trait Runtime: AsyncRuntime {
    /// Calls `work(false)` repeatedly, with pauses of `every`, in a context where blocking on the disk delays no async task.
    /// When the worker is stopped or dropped, it makes one last call, `work(true)`.
    fn worker(name: &str, every: Duration, work: Box<dyn FnMut(bool) + Send>) -> Worker;

    /// Runs a job that may block on the disk. Fails if the runtime is shutting down. The default, for a single thread, runs the
    /// job inline.
    fn blocking<T: Send + 'static>(
        job: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = io::Result<T>> + Send {
        std::future::ready(Ok(job()))
    }
}

/// A running worker.
pub struct Worker {
    stop: Arc<Stop>,
    done: oneshot::Receiver<()>,
}

/// The signal that asks a worker to stop.
#[derive(Default)]
pub struct Stop {
    asked: Mutex<bool>,
    changed: Condvar,
    notify: tokio::sync::Notify,
}

impl Stop {
    /// Asks the worker to stop.
    pub fn ask(&self) {
        *self.asked.lock().expect("no panic under this lock") = true;
        self.changed.notify_all();
        self.notify.notify_one();
    }

    /// Whether the worker was asked to stop.
    pub fn asked(&self) -> bool {
        *self.asked.lock().expect("no panic under this lock")
    }

    /// Waits for the request to stop; for a worker that is a task.
    pub async fn wait(&self) {
        if !self.asked() {
            self.notify.notified().await;
        }
    }

    fn wait_blocking(&self, at_most: Duration) -> bool {
        let asked = self.asked.lock().expect("no panic under this lock");
        let waited = self
            .changed
            .wait_timeout_while(asked, at_most, |asked| !*asked);
        *waited.expect("no panic under this lock").0
    }
}

impl Worker {
    /// A handle for a worker that runs until `stop` and then completes `done`.
    #[must_use]
    pub fn new(stop: Arc<Stop>, done: oneshot::Receiver<()>) -> Self {
        Self { stop, done }
    }

    /// Asks the worker to stop.
    pub(crate) fn ask(&self) {
        self.stop.ask();
    }

    /// Waits until the worker has returned or panicked.
    pub(crate) async fn ended(&mut self) {
        let _ = (&mut self.done).await;
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.ask();
    }
}

impl Runtime for NodeRuntime {
    fn worker(name: &str, every: Duration, mut work: Box<dyn FnMut(bool) + Send>) -> Worker {
        let stop = Arc::new(Stop::default());
        let (done, ended) = oneshot::channel::<()>();
        let asked = stop.clone();
        std::thread::Builder::new()
            .name(name.to_owned())
            .spawn(move || {
                let _done = done;
                loop {
                    let last = asked.wait_blocking(every);
                    work(last);
                    if last {
                        return;
                    }
                }
            })
            .expect("the system has a thread for the checkpoint");
        Worker::new(stop, ended)
    }

    async fn blocking<T: Send + 'static>(
        job: impl FnOnce() -> T + Send + 'static,
    ) -> io::Result<T> {
        let done = tokio::task::spawn_blocking(job).await;
        done.map_err(io::Error::other)
    }
}
