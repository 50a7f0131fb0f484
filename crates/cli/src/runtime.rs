//! The threads that run tasks.

use std::{io, thread};

use tokio::runtime::{Builder, Runtime};
use tokio::sync::oneshot;

/// Runs a future on this thread, and the tasks that it starts on others. So a verb may block, for the terminal or a pipe, while
/// its connections go on.
pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> io::Result<T> {
    let runtime = runtime()?;
    let handle = runtime.handle().clone();
    // The scheduler for one thread runs tasks, sockets and timers only inside of `Runtime::block_on`. That ends when `_running` is dropped.
    let (_running, ended) = oneshot::channel::<()>();
    thread::Builder::new()
        .name("runtime".to_owned())
        .spawn(move || {
            let _ = runtime.block_on(ended);
            // A blocking read of the terminal must not hold up the end.
            runtime.shutdown_background();
        })?;
    Ok(handle.block_on(future))
}

fn runtime() -> io::Result<Runtime> {
    match workers() {
        // Tokio's scheduler for one thread runs tasks in the order of their wake-ups. So all confirms of an entry are ready
        // before their connection runs, and go in one write.
        1 => Builder::new_current_thread().enable_all().build(),
        workers => Builder::new_multi_thread()
            .worker_threads(workers)
            .enable_all()
            .build(),
    }
}

/// Half of the cores, at least one. The rest are for the log's writer, checkpoints and the kernel. Workers without a core of their own
/// mostly wake each other: with three nodes on two cores, that cost a quarter of the latency and a tenth of the CPU.
fn workers() -> usize {
    let cores = thread::available_parallelism().map_or(1, usize::from);
    (cores / 2).max(1)
}
