//! The threads that run tasks.

use std::{io, thread};

use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;

/// Runs a future on this thread, and the tasks that it spawns on other threads. That lets a subcommand block on the terminal
/// or a pipe without stalling its connections.
///
/// # Errors
/// The threads cannot be started.
pub fn block_on<T>(worker_threads: usize, future: impl Future<Output = T>) -> io::Result<T> {
    let runtime = runtime(worker_threads)?;
    let handle = runtime.handle().clone();
    // A current-thread runtime drives tasks, IO and timers only inside `Runtime::block_on`, so call that on a thread until `_running` drops.
    let (_running, ended) = oneshot::channel::<()>();
    thread::Builder::new()
        .name("runtime".to_owned())
        .spawn(move || {
            let _ = runtime.block_on(ended);
            // Do not wait for blocking tasks: a pending terminal read must not delay the exit.
            runtime.shutdown_background();
        })?;
    Ok(handle.block_on(future))
}

fn runtime(worker_threads: usize) -> io::Result<Runtime> {
    match worker_threads {
        // Tokio's current-thread scheduler runs tasks in wake-up order. So all confirms from one log entry are ready
        // before their connection's task runs, and are sent in a single write.
        1 => Builder::new_current_thread().enable_all().build(),
        workers => Builder::new_multi_thread()
            .worker_threads(workers)
            .enable_all()
            .build(),
    }
}

/// Half the cores, and at least one. That leaves cores for the log writer, checkpoints and the kernel. Workers that
/// share a core mostly wake each other: with three nodes on two cores, this accounted for a quarter of the latency and a tenth of the CPU.
#[must_use]
pub fn default_worker_threads() -> usize {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    (cores / 2).max(1)
}
