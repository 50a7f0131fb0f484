//! Reads frames from a client, and says goodbye to it.

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::BytesMut;
use ticketrail_gateway::listen::Accepted;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at, timeout};

use crate::exception::Exception;
use crate::limits::{GOODBYE_WAIT_MAX, READ_BYTES_MAX, READ_BYTES_MIN, SILENT_HALVES_MAX};
use crate::notices;
use crate::shared::Output;
use crate::wire::method::ConnectionCloseOk;
use crate::wire::{Frame, FrameSize, Method, Payload};

/// Why a connection ends.
pub(super) enum End {
    /// The client has sent `connection.close`.
    Closed,
    /// The client is gone.
    Broken,
    /// The node closes it.
    Failed(Exception),
}

impl<E: Into<Exception>> From<E> for End {
    fn from(error: E) -> Self {
        Self::Failed(error.into())
    }
}

pub(super) struct Socket {
    pub(super) stream: Accepted,
    pub(super) frame_size: FrameSize,
    input: BytesMut,
    read_bytes: usize,
    /// Ticks twice in each heartbeat, if the client must send heartbeats.
    halves: Option<Interval>,
    /// The ticks since the last read. A node that stood still, or did not read, counts that time as one tick.
    silent_halves: u32,
}

impl Socket {
    pub(super) fn new(stream: Accepted) -> Self {
        Self {
            stream,
            frame_size: FrameSize::MAX,
            input: BytesMut::new(),
            read_bytes: READ_BYTES_MIN,
            halves: None,
            silent_halves: 0,
        }
    }

    /// From now on, a client that stays silent counts as gone.
    pub(super) fn expect_heartbeats(&mut self, heartbeat: Duration) {
        let half = heartbeat / 2;
        let halves = self.halves.insert(interval_at(Instant::now() + half, half));
        halves.set_missed_tick_behavior(MissedTickBehavior::Delay);
    }

    /// The next frame, and its size.
    pub(super) fn poll_frame(&mut self, cx: &mut Context<'_>) -> Poll<Result<(Frame, usize), End>> {
        loop {
            let before = self.input.len();
            if let Some(frame) = Frame::decode(&mut self.input, self.frame_size)? {
                return Poll::Ready(Ok((frame, before - self.input.len())));
            }
            if self.input.capacity() - before < self.read_bytes / 2 {
                self.input.reserve(self.read_bytes);
            }
            let read = pin!(self.stream.read_buf(&mut self.input)).poll(cx);
            let read = match read {
                Poll::Ready(Ok(read @ 1..)) => read,
                Poll::Ready(_) => return Poll::Ready(Err(End::Broken)),
                Poll::Pending => return self.poll_silence(cx).map(|()| Err(End::Broken)),
            };
            self.silent_halves = 0;
            self.read_bytes = (4 * read).clamp(READ_BYTES_MIN, READ_BYTES_MAX);
        }
    }

    fn poll_silence(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(halves) = &mut self.halves else {
            return Poll::Pending;
        };
        while self.silent_halves <= SILENT_HALVES_MAX {
            ready!(halves.poll_tick(cx));
            self.silent_halves += 1;
        }
        tracing::warn!(
            client = self.stream.connection().from.map(tracing::field::display),
            "an AMQP client has missed its heartbeats, so its connection ends (`amqp.enforce_heartbeats`)"
        );
        Poll::Ready(())
    }

    pub(super) async fn write(&mut self, output: &Output) -> Result<(), End> {
        let written = poll_fn(|cx| output.poll_write(&mut self.stream, cx)).await;
        written.map_err(|_| End::Broken)
    }

    /// Writes the last frames, and closes.
    pub(super) async fn close(mut self, output: &Output, end: End) {
        let close_ok = || output.send(0, Method::ConnectionCloseOk(ConnectionCloseOk {}));
        match &end {
            End::Broken => return,
            End::Closed => close_ok(),
            End::Failed(exception) => {
                notices::refused(exception);
                output.send(0, exception.connection_close());
            }
        }
        let goodbye = async {
            self.write(output).await?;
            // After its own `close`, a client closes first: some report an end of file that comes with `close-ok` as a lost connection.
            if matches!(end, End::Failed(_)) {
                while let Ok((frame, _)) = poll_fn(|cx| self.poll_frame(cx)).await {
                    match frame.payload {
                        Payload::Method(Method::ConnectionClose(_)) => {
                            close_ok();
                            break;
                        }
                        Payload::Method(Method::ConnectionCloseOk(_)) => break,
                        _ => {}
                    }
                }
                self.write(output).await?;
                self.stream.shutdown().await.map_err(|_| End::Broken)?;
            }
            // Closing with unread input resets the connection, and the client could lose the frames above.
            tokio::io::copy(&mut self.stream, &mut tokio::io::sink())
                .await
                .map_err(|_| End::Broken)
        };
        // The connection ends either way.
        let _ = timeout(GOODBYE_WAIT_MAX, goodbye).await;
    }
}
