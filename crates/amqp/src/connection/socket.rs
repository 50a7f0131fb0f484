//! Reads frames from a client, and says goodbye to it.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use ticketrail_gateway::Gateway;
use ticketrail_gateway::connection::{self, NoInput, Reader};
use ticketrail_gateway::limits::GOODBYE_WAIT_MAX;
use ticketrail_gateway::listen::Accepted;
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at, timeout};

use crate::exception::{Code, Exception};
use crate::limits::SILENT_HALVES_MAX;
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
    pub(super) reader: Reader,
    pub(super) output: Arc<Output>,
    pub(super) frame_size: FrameSize,
    /// Ticks twice in each heartbeat, if the client must send heartbeats.
    halves: Option<Interval>,
    /// The ticks since the last read. A node that stood still, or did not read, counts that time as one tick.
    silent_halves: u32,
}

impl Socket {
    pub(super) fn new(accepted: Accepted, gateway: &Gateway) -> Self {
        let (reader, writer) = connection::split(accepted, gateway.admission());
        Self {
            reader,
            output: Arc::new(Output::new(writer)),
            frame_size: FrameSize::MAX,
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

    /// The next frame, and its size. `unfinished` is what has arrived of messages that lack frames.
    pub(super) fn poll_frame(
        &mut self,
        cx: &mut Context<'_>,
        unfinished: usize,
    ) -> Poll<Result<(Frame, usize), End>> {
        loop {
            let before = self.reader.bytes.len();
            if let Some(frame) = Frame::decode(&mut self.reader.bytes, self.frame_size)? {
                return Poll::Ready(Ok((frame, before - self.reader.bytes.len())));
            }
            let end = match self.reader.poll_read(cx, unfinished) {
                Poll::Ready(Ok(_)) => {
                    self.silent_halves = 0;
                    continue;
                }
                Poll::Ready(Err(NoInput::Left)) => End::Broken,
                Poll::Ready(Err(NoInput::Stalled(why))) => {
                    Exception::from(why).with_code(Code::ResourceError).into()
                }
                Poll::Pending => ready!(self.poll_silence(cx).map(|()| End::Broken)),
            };
            return Poll::Ready(Err(end));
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
            client = self.reader.connection().from.map(tracing::field::display),
            "an AMQP client has missed its heartbeats, so its connection ends (`amqp.enforce_heartbeats`)"
        );
        Poll::Ready(())
    }

    pub(super) async fn write(&mut self) -> Result<(), End> {
        let output = &self.output;
        let written = poll_fn(|cx| output.poll_write(cx)).await;
        written.map_err(|_| End::Broken)
    }

    /// Writes the last frames, and closes.
    pub(super) async fn close(mut self, end: End) {
        let output = Arc::clone(&self.output);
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
            self.write().await?;
            // After its own `close`, a client closes first: some report an end of file that comes with `close-ok` as a lost connection.
            if matches!(end, End::Closed) {
                self.reader.discard(GOODBYE_WAIT_MAX).await;
                return Ok(());
            }
            while let Ok((frame, _)) = poll_fn(|cx| self.poll_frame(cx, 0)).await {
                match frame.payload {
                    Payload::Method(Method::ConnectionClose(_)) => {
                        close_ok();
                        break;
                    }
                    Payload::Method(Method::ConnectionCloseOk(_)) => break,
                    _ => {}
                }
            }
            self.write().await?;
            self.reader.shut_down(GOODBYE_WAIT_MAX).await;
            Ok::<_, End>(())
        };
        // The connection ends either way.
        let _ = timeout(GOODBYE_WAIT_MAX, goodbye).await;
    }
}
