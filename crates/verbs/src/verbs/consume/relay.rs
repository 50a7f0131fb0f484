//! What a command writes: it is passed on unchanged, and its last line is kept as the reason of a failure.
//!
//! Standard output is read only if it is no terminal, or is to be the result. A command that writes to a pipe instead of a terminal would buffer its lines
//! and drop its colours.

use std::fs::File;
use std::io::{self, IsTerminal, Read, Write};
use std::process::Stdio;

use ticketrail_client::RESULT_BYTES_MAX;
use tokio::net::unix::pipe;
use tokio::process::Command;

use super::command::in_own_session;
use super::last_line::LastLine;

/// The usual capacity of a pipe. One read empties the pipe, so a line that was written at once is not split.
const CHUNK_BYTES: usize = 64 * 1024;
/// The most chunks to read after a command exits. No pipe holds more, so any further data was written after the exit.
const CHUNKS_LEFT_MAX: usize = 16;

/// The standard output and the standard error of one command.
#[derive(Debug)]
pub(super) struct Relay {
    output: Stream,
    errors: Stream,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Target {
    Output,
    Errors,
}

#[derive(Debug)]
struct Stream {
    /// Absent if the stream is not read, or not any more.
    pipe: Option<pipe::Receiver>,
    target: Target,
    last_line: LastLine,
    /// All output, if it is to be the result. It stops growing once it exceeds the limit on a result.
    kept: Option<Vec<u8>>,
    /// Whether some output could not be passed on.
    is_lost: bool,
}

impl Relay {
    /// Connects a command that is about to start. The pipes end only after `command` is dropped, because it keeps their other ends.
    pub(super) fn attach(command: &mut Command, keeps_output: bool) -> io::Result<Self> {
        let mut output = Stream::new(Target::Output);
        output.kept = keeps_output.then(Vec::new);
        if keeps_output || !io::stdout().is_terminal() {
            command.stdout(output.open()?);
        }
        let mut errors = Stream::new(Target::Errors);
        command.stderr(errors.open()?);
        Ok(Self { output, errors })
    }

    /// Forwards output until `end` resolves, and then the remainder. `end` is not polled while a chunk is written.
    pub(super) async fn pass_on_until(&mut self, end: impl Future) {
        let mut end = std::pin::pin!(end);
        loop {
            tokio::select! {
                biased;
                _ = &mut end => break,
                chunk = self.output.read() => self.output.pass_on(chunk).await,
                chunk = self.errors.read() => self.errors.pass_on(chunk).await,
            }
        }
        self.output.finish().await;
        self.errors.finish().await;
    }

    /// Whether some standard output could not be forwarded, so that the command must not count as done. Standard error does not matter.
    pub(super) fn is_output_lost(&self) -> bool {
        self.output.is_lost
    }

    /// The standard output, if it was to be kept.
    pub(super) fn take_output(&mut self) -> Vec<u8> {
        self.output.kept.take().unwrap_or_default()
    }

    /// The end of the standard error.
    pub(super) fn errors(&self) -> String {
        self.errors.last_line.tail()
    }

    /// The last line of the standard error, else that of the standard output.
    pub(super) fn last_line(&self) -> Option<String> {
        let of_errors = self.errors.last_line.text();
        of_errors.or_else(|| self.output.last_line.text())
    }
}

impl Stream {
    fn new(target: Target) -> Self {
        Self {
            pipe: None,
            target,
            last_line: LastLine::default(),
            kept: None,
            is_lost: false,
        }
    }

    /// Creates the pipe, and returns the command's end of it.
    fn open(&mut self) -> io::Result<Stdio> {
        let (sender, receiver) = pipe::pipe()?;
        self.pipe = Some(receiver);
        Ok(sender.into_blocking_fd()?.into())
    }

    /// The next chunk; an empty one at the end. After the end it waits for ever. Cancelling it loses nothing.
    async fn read(&self) -> io::Result<Vec<u8>> {
        let Some(pipe) = &self.pipe else {
            return std::future::pending().await;
        };
        loop {
            pipe.readable().await?;
            let mut chunk = Vec::with_capacity(CHUNK_BYTES);
            match pipe.try_read_buf(&mut chunk) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                read => return read.map(|_| chunk),
            }
        }
    }

    async fn pass_on(&mut self, chunk: io::Result<Vec<u8>>) {
        match chunk {
            Ok(chunk) if chunk.is_empty() => self.pipe = None,
            Ok(chunk) => self.write(chunk).await,
            Err(_) => (self.pipe, self.is_lost) = (None, true),
        }
    }

    async fn write(&mut self, chunk: Vec<u8>) {
        self.last_line.add(&chunk);
        if let Some(kept) = self
            .kept
            .as_mut()
            .filter(|kept| kept.len() <= RESULT_BYTES_MAX)
        {
            kept.extend_from_slice(&chunk);
        }
        let target = self.target;
        let written = tokio::task::spawn_blocking(move || target.write(&chunk)).await;
        if !matches!(written, Ok(Ok(()))) {
            self.is_lost = true;
            if target == Target::Output {
                // Close the pipe, so that the command's next write fails as it would without this relay.
                self.pipe = None;
            }
        }
    }

    /// Passes on what the command has left in the pipe. It does not wait for the pipe's end: a process that the command has left
    /// in the background may keep it open.
    async fn finish(&mut self) {
        let Some(pipe) = self.pipe.take() else {
            return;
        };
        // Read the pipe directly, since Tokio may not have noticed yet that it is readable.
        let Ok(mut pipe) = pipe.into_nonblocking_fd().map(File::from) else {
            self.is_lost = true;
            return;
        };
        for _ in 0..CHUNKS_LEFT_MAX {
            let mut chunk = vec![0; CHUNK_BYTES];
            match pipe.read(&mut chunk) {
                Ok(0) => return,
                Ok(length) => chunk.truncate(length),
                Err(_) => break,
            }
            self.write(chunk).await;
        }
        if let Err(error) = self.target.hand_over(pipe) {
            tracing::debug!(%error, "a background process has lost its output");
        }
    }
}

impl Target {
    fn write(self, chunk: &[u8]) -> io::Result<()> {
        match self {
            Self::Output => {
                let mut output = io::stdout().lock();
                output.write_all(chunk).and_then(|()| output.flush())
            }
            Self::Errors => io::stderr().write_all(chunk),
        }
    }

    /// Spawns `cat` to forward any later output of the command's background processes. They may outlive this process, and would get SIGPIPE
    /// if nobody read the pipe.
    fn hand_over(self, pipe: File) -> io::Result<()> {
        let pipe = pipe::Receiver::from_file(pipe)?.into_blocking_fd()?;
        let mut cat = Command::new("cat");
        cat.stdin(pipe).stderr(Stdio::null());
        if self == Self::Errors {
            cat.stdout(io::stderr());
        }
        in_own_session(&mut cat);
        cat.spawn().map(drop)
    }
}
