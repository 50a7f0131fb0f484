//! Writes a node's stderr from a dedicated thread, which no other thread waits for until the process exits.
//! If stderr is closed, full or blocked, lines are dropped and counted, and the node keeps working.

use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, MutexGuard, OnceLock, PoisonError};
use std::{io, thread};

use rustix::event::{PollFd, PollFlags, poll};
use rustix::stdio::stderr;

use crate::limits;

static WAITING: Mutex<Waiting> = Mutex::new(Waiting {
    lines: VecDeque::new(),
    bytes: 0,
    lost: 0,
    is_closed: false,
    is_done: false,
});
static CHANGED: Condvar = Condvar::new();
static NOTICE: OnceLock<Notice> = OnceLock::new();

/// Formats the notice of how many lines were lost.
type Notice = Box<dyn Fn(u64) -> String + Send + Sync>;

/// Starts the thread that writes; once in a process.
///
/// # Errors
/// No thread can be started.
pub fn start() -> io::Result<()> {
    // By default, SIGXFSZ (a file at its size limit) kills the process, and SIGTTOU (terminal output from the background) stops it.
    for signal in [libc::SIGXFSZ, libc::SIGTTOU] {
        // SAFETY: ignoring a signal needs no handler, and touches no memory of ours.
        unsafe { libc::signal(signal, libc::SIG_IGN) };
    }
    let thread = thread::Builder::new().name("standard-error".to_owned());
    thread.spawn(write_until_closed).map(drop)
}

/// Sets the function that formats the notice of how many lines were lost. Only the first call has an effect.
pub fn tell_losses_by(notice: impl Fn(u64) -> String + Send + Sync + 'static) {
    NOTICE.get_or_init(|| Box::new(notice));
}

/// Queues a line, which includes its line end. If too many lines wait, the oldest are dropped.
pub fn say(line: impl Into<Vec<u8>>) {
    lock().push(line.into());
    CHANGED.notify_all();
}

/// Queues the final lines before the process exits, and waits briefly for all queued lines to be written.
pub fn end(last: &[String]) {
    let mut waiting = lock();
    for line in last {
        waiting.push(format!("{line}\n").into_bytes());
    }
    waiting.is_closed = true;
    CHANGED.notify_all();
    let mut waiting = wait_until_done(waiting);
    // If stderr is too slow, drop all but the last lines, which say why the node exited.
    while waiting.lines.len() > limits::LAST_LINES {
        waiting.lose_oldest();
    }
    drop(wait_until_done(waiting));
}

/// For a logger: each write is one line for [`say`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Lines;

impl io::Write for Lines {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        say(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The number of lines lost since the process started.
pub(crate) fn lines_lost() -> u64 {
    lock().lost
}

struct Waiting {
    lines: VecDeque<Vec<u8>>,
    bytes: usize,
    lost: u64,
    /// The last line has been queued.
    is_closed: bool,
    /// The last line has also been written, or its write failed.
    is_done: bool,
}

impl Waiting {
    fn push(&mut self, line: Vec<u8>) {
        if self.is_closed {
            return;
        }
        while !self.lines.is_empty() && self.bytes + line.len() > limits::LINES_WAITING_BYTES_MAX {
            self.lose_oldest();
        }
        self.bytes += line.len();
        self.lines.push_back(line);
    }

    fn pop(&mut self) -> Option<Vec<u8>> {
        let line = self.lines.pop_front()?;
        self.bytes -= line.len();
        Some(line)
    }

    fn lose_oldest(&mut self) {
        self.lost += u64::from(self.pop().is_some());
    }
}

fn lock() -> MutexGuard<'static, Waiting> {
    WAITING.lock().unwrap_or_else(PoisonError::into_inner)
}

fn wait_until_done(waiting: MutexGuard<'_, Waiting>) -> MutexGuard<'_, Waiting> {
    let writes = |waiting: &mut Waiting| !waiting.is_done;
    let waited = CHANGED.wait_timeout_while(waiting, limits::LINES_END_WAIT_MAX, writes);
    waited.unwrap_or_else(PoisonError::into_inner).0
}

fn write_until_closed() {
    let (mut output, mut told) = (Output::default(), 0);
    loop {
        let is_idle = |waiting: &mut Waiting| waiting.lines.is_empty() && !waiting.is_closed;
        let waited = CHANGED.wait_timeout_while(lock(), limits::LINES_AGAIN_AFTER, is_idle);
        let mut waiting = waited.unwrap_or_else(PoisonError::into_inner).0;
        let (line, lost) = (waiting.pop(), waiting.lost);
        if line.is_none() && waiting.is_closed {
            waiting.is_done = true;
            return CHANGED.notify_all();
        }
        drop(waiting);
        if lost > told
            && let Some(notice) = NOTICE.get()
            && output.line(notice(lost - told).as_bytes()).is_ok()
        {
            told = lost;
        }
        if line.is_some_and(|line| output.line(&line).is_err()) {
            lock().lost += 1;
        }
    }
}

/// Writes directly to the stderr descriptor: `io::stderr` takes a lock that would block other threads, and hides `EBADF` errors.
#[derive(Default)]
struct Output {
    /// A line was written in part.
    is_torn: bool,
}

impl Output {
    fn line(&mut self, line: &[u8]) -> io::Result<()> {
        if self.is_torn {
            self.write(b"\n")?;
        }
        self.write(line)
    }

    fn write(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            match rustix::io::write(stderr(), bytes).map_err(io::Error::from) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => {
                    bytes = &bytes[written..];
                    self.is_torn = !bytes.is_empty();
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => wait_until_writable(),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}

/// Blocks until stderr is writable. Needed because another process that shares the pipe may have made it non-blocking.
fn wait_until_writable() {
    // The next write reports any error.
    let _ = poll(&mut [PollFd::new(&stderr(), PollFlags::OUT)], None);
}
