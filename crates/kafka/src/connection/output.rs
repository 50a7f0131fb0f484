//! Writes answers, as many at once as are ready.

use std::collections::VecDeque;
use std::io::{self, IoSlice};

use bytes::{Buf, Bytes};
use ticketrail_gateway::limits::SLOW_READER_MAX;
use ticketrail_gateway::listen::Accepted;
use tokio::io::{AsyncWriteExt, WriteHalf};
use tokio::time::{Instant, timeout_at};

use super::Close;
use crate::limits::PARTS_PER_WRITE;

pub(super) struct Output {
    stream: WriteHalf<Accepted>,
    parts: VecDeque<Bytes>,
    /// When the parts must be written and flushed; `None` if they are.
    due: Option<Instant>,
    is_abandoned: bool,
}

impl Output {
    pub(super) fn new(stream: WriteHalf<Accepted>) -> Self {
        Self {
            stream,
            parts: VecDeque::new(),
            due: None,
            is_abandoned: false,
        }
    }

    pub(super) fn push(&mut self, frame: Vec<Bytes>) {
        if !self.is_abandoned {
            self.parts.extend(frame);
            self.due
                .get_or_insert_with(|| Instant::now() + SLOW_READER_MAX);
        }
    }

    pub(super) fn is_flushed(&self) -> bool {
        self.due.is_none()
    }

    /// Drops all answers from now on. The requests of a client that has left are still served: with `acks=0` it does not wait.
    pub(super) fn abandon(&mut self) {
        (self.parts, self.due, self.is_abandoned) = (VecDeque::new(), None, true);
    }

    /// Fails if the client does not read. Cancel-safe.
    pub(super) async fn flush(&mut self) -> Result<(), Close> {
        let Some(due) = self.due else { return Ok(()) };
        let written = timeout_at(due, self.write_all()).await;
        match written {
            Ok(Ok(())) => self.due = None,
            _ => self.abandon(),
        }
        written.map(drop).map_err(|_| Close)
    }

    pub(super) async fn shutdown(&mut self) {
        // The client may be gone already.
        let _ = self.stream.shutdown().await;
    }

    async fn write_all(&mut self) -> io::Result<()> {
        while !self.parts.is_empty() {
            let slices: Vec<_> = self
                .parts
                .iter()
                .take(PARTS_PER_WRITE)
                .map(|it| IoSlice::new(it))
                .collect();
            let mut written = self.stream.write_vectored(&slices).await?;
            if written == 0 {
                return Err(io::ErrorKind::WriteZero.into());
            }
            while let Some(part) = self.parts.front_mut() {
                if written < part.len() {
                    part.advance(written);
                    break;
                }
                written -= part.len();
                self.parts.pop_front();
            }
        }
        self.stream.flush().await
    }
}
