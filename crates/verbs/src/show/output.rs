//! Writes messages to standard output and detects when the reader has received them, so that they can be acknowledged.

use std::fs::{File, FileType};
use std::io::{self, Write};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::FileTypeExt;
use std::thread;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec};
use rustix::io::ioctl_fionread;
use rustix::net::{SendFlags, send};

/// How many times to poll without a pause whether a message was read: a waiting reader takes it at once.
const LOOKS_AT_ONCE: u32 = 100;
/// The pause between polls is the time waited so far divided by this, so a fairly fast reader waits little for its next message.
const PAUSE_PART: u32 = 8;
const PAUSE_MAX: Duration = Duration::from_millis(50);
/// How long a live reader may leave a message unread. Then it counts as arrived, since it was written in full: some programs
/// read only after this process has exited.
pub(crate) const LEFT_MAX: Duration = Duration::from_secs(1);
/// The total time to wait for the reader, summed over all messages. The limit is lifted once the reader has read a message.
const ALL_LEFT_MAX: Duration = Duration::from_secs(5);

/// Standard output that detects when a message has arrived: once written for a file or terminal, once read for a pipe or socket.
/// Unread data in a pipe or socket, possibly thousands of messages, is lost when the reader exits.
#[derive(Debug)]
pub(crate) struct Output {
    file: File,
    kind: Kind,
    /// The remaining time to wait for the reader, over all messages.
    patience: Duration,
    /// The bytes written after each message.
    end: &'static [u8],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Pipe,
    Socket,
    /// An output with no reader to wait for.
    Other,
}

impl From<FileType> for Kind {
    fn from(file_type: FileType) -> Self {
        if file_type.is_fifo() {
            Self::Pipe
        } else if file_type.is_socket() {
            Self::Socket
        } else {
            Self::Other
        }
    }
}

impl Output {
    /// The standard output of this process; `is_only` as in [`Show::body`](super::Show::body).
    pub(crate) fn standard(is_only: bool) -> io::Result<Self> {
        let stdout = io::stdout().as_fd().try_clone_to_owned()?;
        Self::new(stdout.into(), super::end(is_only))
    }

    fn new(file: File, end: &'static [u8]) -> io::Result<Self> {
        let kind = file.metadata()?.file_type().into();
        Ok(Self {
            file,
            kind,
            patience: ALL_LEFT_MAX,
            end,
        })
    }

    /// Writes a message and its terminator, and returns once they have reached the reader. The reader may block the write for at most
    /// `blocked_max`.
    ///
    /// After an error the message may be partly written, and counts as not delivered.
    pub(crate) fn deliver(&mut self, message: &[u8], blocked_max: Duration) -> io::Result<()> {
        let bytes = [message, self.end].concat();
        if self.kind == Kind::Other {
            return self.file.write_all(&bytes);
        }
        self.write(&bytes, blocked_max)?;
        self.until_taken()
    }

    fn write(&mut self, mut bytes: &[u8], blocked_max: Duration) -> io::Result<()> {
        while !bytes.is_empty() {
            let error = match self.write_some(bytes) {
                Ok(written) => {
                    bytes = &bytes[written..];
                    continue;
                }
                Err(error) => error,
            };
            match error.kind() {
                io::ErrorKind::WouldBlock => self.until_writable(blocked_max)?,
                io::ErrorKind::Interrupted => {}
                // A socket returns this if its reader left before reading everything.
                io::ErrorKind::ConnectionReset => return Err(io::ErrorKind::BrokenPipe.into()),
                _ => return Err(error),
            }
        }
        Ok(())
    }

    /// Writes as much as fits, without waiting.
    fn write_some(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.kind == Kind::Socket {
            return Ok(send(&self.file, bytes, SendFlags::DONTWAIT)?);
        }
        if poll(&self.file, PollFlags::OUT, Duration::ZERO).is_empty() {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        // A writable pipe always has room for this many bytes.
        self.file.write(&bytes[..bytes.len().min(libc::PIPE_BUF)])
    }

    /// Waits until a write would not block, even if it would fail because the reader is gone.
    fn until_writable(&self, at_most: Duration) -> io::Result<()> {
        let began = Instant::now();
        loop {
            let left = at_most.saturating_sub(began.elapsed());
            if !poll(&self.file, PollFlags::OUT, left).is_empty() {
                return Ok(());
            }
            if left.is_zero() {
                return Err(too_slow());
            }
        }
    }

    fn until_taken(&mut self) -> io::Result<()> {
        let written = Instant::now();
        let mut looks = 0;
        loop {
            // Check this before `is_taken`, so that a reader that reads the message and exits between the checks is not taken for a failure.
            let is_gone = is_gone(&self.file);
            if self.is_taken() {
                self.patience = Duration::MAX;
                return Ok(());
            }
            if is_gone {
                return Err(io::ErrorKind::BrokenPipe.into());
            }
            let waited = written.elapsed();
            if waited >= LEFT_MAX.min(self.patience) {
                self.patience = self.patience.saturating_sub(waited);
                return Ok(());
            }
            looks += 1;
            match looks < LOOKS_AT_ONCE {
                true => thread::yield_now(),
                false => thread::sleep((waited / PAUSE_PART).min(PAUSE_MAX)),
            }
        }
    }

    /// Whether everything that was written has been read. True if the system cannot tell.
    fn is_taken(&self) -> bool {
        match self.kind {
            Kind::Pipe => ioctl_fionread(&self.file).unwrap_or(0) == 0,
            Kind::Socket => {
                let mut left: libc::c_int = 0;
                // SAFETY: the file is open, and the request, which on Linux is SIOCOUTQ, writes one `int`.
                unsafe { libc::ioctl(self.file.as_raw_fd(), libc::TIOCOUTQ, &raw mut left) };
                // Unread data in a socket is discarded when its reader leaves, which is reported as an error.
                left == 0
                    && !poll(&self.file, PollFlags::empty(), Duration::ZERO)
                        .contains(PollFlags::ERR)
            }
            Kind::Other => true,
        }
    }
}

/// Whether the reader of standard output has gone, so that writes fail.
pub(crate) fn is_reader_gone() -> bool {
    is_gone(&io::stdout())
}

fn is_gone(file: &impl AsFd) -> bool {
    !poll(file, PollFlags::empty(), Duration::ZERO).is_empty()
}

/// Polls a file for these events and for errors. Returns none on a timeout or an interruption.
fn poll(file: &impl AsFd, events: PollFlags, at_most: Duration) -> PollFlags {
    let mut polled = [PollFd::new(file, events)];
    let _ = rustix::event::poll(&mut polled, Timespec::try_from(at_most).ok().as_ref());
    polled[0].revents()
}

/// The error for a reader that did not take the output in time.
pub(crate) fn too_slow() -> io::Error {
    let text = "the reader of this command's output has read nothing for too long";
    io::Error::new(io::ErrorKind::TimedOut, text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{BufRead, BufReader, Read};
    use std::os::fd::OwnedFd;
    use std::os::unix::net::UnixStream;

    const PATIENCE: Duration = Duration::from_secs(30);

    type Reader = Box<dyn Read + Send>;

    /// Two connected reader and output pairs: a pipe, as shells use, and a socket, as Node.js's `spawn` uses.
    fn connected() -> [(Reader, Output); 2] {
        let output = |file: OwnedFd| Output::new(file.into(), b"\n").unwrap();
        let (pipe, writer) = io::pipe().unwrap();
        let (socket, other) = UnixStream::pair().unwrap();
        [
            (Box::new(pipe), output(writer.into())),
            (Box::new(socket), output(other.into())),
        ]
    }

    #[test]
    fn what_is_left_by_a_reader_that_goes_has_not_arrived() {
        for (reader, mut output) in connected() {
            let reading = thread::spawn(move || {
                let mut line = String::new();
                BufReader::new(reader).read_line(&mut line).unwrap();
                line
            });
            output.deliver(b"one", PATIENCE).unwrap();
            // The reader has what it wanted and leaves, either before this write or while it is unread.
            let error = output.deliver(b"two", PATIENCE).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::BrokenPipe, "{output:?}");
            assert_eq!(reading.join().unwrap(), "one\n");
        }
    }

    #[test]
    fn who_reads_only_after_our_end_gets_everything() {
        for (mut reader, mut output) in connected() {
            output.patience = LEFT_MAX / 10;
            let began = Instant::now();
            for _ in 0..100 {
                output.deliver(b"one", PATIENCE).unwrap();
            }
            assert!(began.elapsed() < LEFT_MAX, "it is not waited for each time");
            drop(output);
            let mut text = String::new();
            reader.read_to_string(&mut text).unwrap();
            assert_eq!(text, "one\n".repeat(100));
        }
    }

    #[test]
    fn a_blocked_output_is_not_waited_for_without_end() {
        for (_reader, mut output) in connected() {
            let error = output.deliver(&[b'x'; 1 << 20], Duration::ZERO);
            assert_eq!(error.unwrap_err().kind(), io::ErrorKind::TimedOut);
        }
    }

    #[test]
    fn in_a_file_it_has_arrived_when_it_is_written() {
        for (is_only, bytes) in [(false, 4), (true, 3)] {
            let file = tempfile::tempfile().unwrap();
            let mut output = Output::new(file, crate::show::end(is_only)).unwrap();
            output.deliver(b"one", Duration::ZERO).unwrap();
            assert_eq!(output.file.metadata().unwrap().len(), bytes);
        }
    }
}
