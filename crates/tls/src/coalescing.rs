//! Joins the writes of HTTP/2's small frames.
//!
//! The crate `h2` writes and flushes each DATA frame of over 256 bytes by itself, as a vectored write of its header and its payload.
//! So 64 streams with one message each cost 64 system calls, packets and wake-ups of the peer. After its last frame `h2` flushes
//! once more, and only that flush needs to reach the socket.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A larger write is passed on at once, since its copy would cost about as much as its system call.
const WRITE_BYTES_MAX: usize = 8 * 1024;
const HELD_BYTES_MAX: usize = 32 * 1024;

/// A connection that skips the first flush after a small vectored write. **It is only for a writer that flushes whenever its task runs**,
/// as `h2` does. A skipped flush wakes that task, so that another one follows.
#[derive(Debug)]
pub struct Coalescing<T> {
    inner: T,
    /// Accepted, and not yet written. An idle connection has no buffer.
    held: Vec<u8>,
    skips_flush: bool,
}

impl<T> Coalescing<T> {
    /// Wraps a connection.
    pub fn new(inner: T) -> Self {
        Self {
            inner,
            held: Vec::new(),
            skips_flush: false,
        }
    }

    /// The wrapped connection.
    pub fn get_ref(&self) -> &T {
        &self.inner
    }
}

impl<T: AsyncWrite + Unpin> Coalescing<T> {
    fn poll_write_held(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while !self.held.is_empty() {
            match ready!(Pin::new(&mut self.inner).poll_write(cx, &self.held))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                all if all == self.held.len() => self.held = Vec::new(),
                part => drop(self.held.drain(..part)),
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for Coalescing<T> {
    fn poll_write(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let bytes: usize = slices.iter().map(|slice| slice.len()).sum();
        let is_frame = slices.len() > 1;
        let is_held = bytes <= WRITE_BYTES_MAX && (is_frame || !this.held.is_empty());
        this.skips_flush = is_held && is_frame;
        if !is_held || this.held.len() + bytes > HELD_BYTES_MAX {
            ready!(this.poll_write_held(cx))?;
        }
        if !is_held {
            return Pin::new(&mut this.inner).poll_write_vectored(cx, slices);
        }
        this.held.reserve(bytes);
        for slice in slices {
            this.held.extend_from_slice(slice);
        }
        Poll::Ready(Ok(bytes))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if std::mem::take(&mut self.skips_flush) {
            cx.waker().wake_by_ref();
            return Poll::Ready(Ok(()));
        }
        ready!(self.poll_write_held(cx))?;
        Pin::new(&mut self.inner).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_write_held(cx))?;
        Pin::new(&mut self.inner).poll_shutdown(cx)
    }
}

impl<T: AsyncRead + Unpin> AsyncRead for Coalescing<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_read(cx, buffer)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};

    use super::*;

    /// Writes a frame as `h2` does.
    async fn write_frame(to: &mut (impl AsyncWrite + Unpin), frame: &[u8]) {
        let (header, payload) = frame.split_at(9);
        let slices = [IoSlice::new(header), IoSlice::new(payload)];
        let written = to.write_vectored(&slices).await.unwrap();
        to.write_all(&frame[written..]).await.unwrap();
        to.flush().await.unwrap();
    }

    #[tokio::test]
    async fn small_frames_wait_for_the_second_flush() {
        let mut connection = Coalescing::new(Vec::new());
        for _ in 0..10 {
            write_frame(&mut connection, &[7; 1_000]).await;
        }
        assert!(connection.inner.is_empty());
        connection.flush().await.unwrap();
        assert_eq!(connection.inner, [7; 10_000]);
        assert_eq!(connection.held.capacity(), 0);
    }

    #[tokio::test]
    async fn a_slow_reader_gets_all_bytes_in_order_and_little_is_held() {
        let sizes = [300, 5_000, 8_192, 8_000, 8_000, 8_000, 8_193, 70_000, 10];
        let frames = (0..90).zip(sizes.into_iter().cycle());
        let frames: Vec<Vec<u8>> = frames.map(|(byte, size)| vec![byte; size]).collect();
        let (near, mut far) = duplex(777);
        let writing = async {
            let mut connection = Coalescing::new(near);
            for frame in &frames {
                write_frame(&mut connection, frame).await;
                assert!(connection.held.len() <= HELD_BYTES_MAX);
            }
            connection.shutdown().await.unwrap();
        };
        let mut read = Vec::new();
        let (_, ()) = tokio::join!(far.read_to_end(&mut read), writing);
        assert!(read == frames.concat());
    }
}
