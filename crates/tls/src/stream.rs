//! A connection with or without TLS.

use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker, ready};

use rustls::pki_types::CertificateDer;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio_rustls::TlsStream;

use crate::limits;

/// A connection with or without TLS. With TLS, written data may stay buffered until it is flushed.
#[derive(Debug)]
pub struct Stream<S>(Inner<S>);

#[derive(Debug)]
enum Inner<S> {
    Plain(S),
    Tls(Box<TlsStream<ReadAhead<S>>>),
}

impl<S> Stream<S> {
    /// A connection without TLS.
    pub fn plain(stream: S) -> Self {
        Self(Inner::Plain(stream))
    }

    pub(crate) fn tls(stream: impl Into<TlsStream<ReadAhead<S>>>) -> Self {
        Self(Inner::Tls(Box::new(stream.into())))
    }

    /// Whether it has TLS.
    pub fn is_encrypted(&self) -> bool {
        matches!(self.0, Inner::Tls(_))
    }

    /// The certificate chain that the other side presented, leaf first.
    pub(crate) fn peer_certificates(&self) -> Option<&[CertificateDer<'static>]> {
        match &self.0 {
            Inner::Plain(_) => None,
            Inner::Tls(stream) => stream.get_ref().1.peer_certificates(),
        }
    }

    /// The underlying connection.
    pub fn get_ref(&self) -> &S {
        match &self.0 {
            Inner::Plain(stream) => stream,
            Inner::Tls(stream) => &stream.get_ref().0.inner,
        }
    }

    /// Mutable access to the underlying connection.
    pub fn get_mut(&mut self) -> &mut S {
        match &mut self.0 {
            Inner::Plain(stream) => stream,
            Inner::Tls(stream) => &mut stream.get_mut().0.inner,
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Stream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match &mut self.0 {
            Inner::Plain(stream) => Pin::new(stream).poll_read(cx, buf),
            Inner::Tls(stream) => match ready!(Pin::new(stream).poll_read(cx, buf)) {
                // Treat a close without `close_notify` (as when a process exits) as a normal EOF. Our protocols detect truncation by message length.
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Poll::Ready(Ok(())),
                read => Poll::Ready(read),
            },
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Stream<S> {
    fn writer(&mut self) -> Pin<&mut (dyn AsyncWrite + Unpin)> {
        match &mut self.0 {
            Inner::Plain(stream) => Pin::new(stream),
            Inner::Tls(stream) => Pin::new(&mut **stream),
        }
    }
}

/// The methods of `AsyncWrite` that go to `self.writer()`.
macro_rules! write_to_writer {
    () => {
        fn poll_write(
            mut self: Pin<&mut Self>,
            cx: &mut Context<'_>,
            bytes: &[u8],
        ) -> Poll<io::Result<usize>> {
            self.writer().poll_write(cx, bytes)
        }

        fn poll_write_vectored(
            mut self: Pin<&mut Self>,
            cx: &mut Context<'_>,
            slices: &[io::IoSlice<'_>],
        ) -> Poll<io::Result<usize>> {
            self.writer().poll_write_vectored(cx, slices)
        }

        fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
            self.writer().poll_flush(cx)
        }

        fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
            self.writer().poll_shutdown(cx)
        }
    };
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Stream<S> {
    write_to_writer!();

    fn is_write_vectored(&self) -> bool {
        self.is_encrypted() || self.get_ref().is_write_vectored()
    }
}

/// Reads ahead in large blocks, since rustls makes small reads. The buffer exists only while it has bytes: idle connections have none.
#[derive(Debug)]
pub(crate) struct ReadAhead<S> {
    inner: S,
    buffer: Vec<u8>,
    taken: usize,
}

impl<S: AsyncRead + AsyncWrite + Unpin> ReadAhead<S> {
    pub(crate) fn new(inner: S) -> Self {
        Self {
            inner,
            buffer: Vec::new(),
            taken: 0,
        }
    }

    /// Whether the other side is known to have closed the connection.
    pub(crate) fn has_ended(&mut self) -> bool {
        let filled = self.poll_fill(&mut Context::from_waker(Waker::noop()));
        filled.is_ready() && self.buffer.is_empty()
    }

    /// Fills the buffer. It stays empty only at the end of the stream.
    fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.buffer.is_empty() {
            let mut buffer = Vec::with_capacity(limits::READ_BYTES);
            ready!(pin!(self.inner.read_buf(&mut buffer)).poll(cx))?;
            (self.buffer, self.taken) = (buffer, 0);
        }
        Poll::Ready(Ok(()))
    }

    fn writer(&mut self) -> Pin<&mut S> {
        Pin::new(&mut self.inner)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for ReadAhead<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        ready!(self.poll_fill(cx))?;
        let waiting = &self.buffer[self.taken..];
        let count = waiting.len().min(buf.remaining());
        buf.put_slice(&waiting[..count]);
        self.taken += count;
        if self.taken == self.buffer.len() {
            self.buffer = Vec::new();
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for ReadAhead<S> {
    write_to_writer!();

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }
}
