//! Reads frames from a client, and says goodbye to it.

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use ticketrail_gateway::listen::Accepted;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::timeout;

use crate::exception::Exception;
use crate::limits::{GOODBYE_WAIT_MAX, READ_BYTES_MAX, READ_BYTES_MIN};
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
}

impl Socket {
    pub(super) fn new(stream: Accepted) -> Self {
        Self {
            stream,
            frame_size: FrameSize::MAX,
            input: BytesMut::new(),
            read_bytes: READ_BYTES_MIN,
        }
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
            let Ok(read @ 1..) = ready!(pin!(self.stream.read_buf(&mut self.input)).poll(cx))
            else {
                return Poll::Ready(Err(End::Broken));
            };
            self.read_bytes = (4 * read).clamp(READ_BYTES_MIN, READ_BYTES_MAX);
        }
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
