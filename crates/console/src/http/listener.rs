//! A listener with a connection limit, because a console in a node's process shares the node's file descriptors. Idle connections are
//! closed to free their slots.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::serve::Listener;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, Sleep, sleep};

/// The connection limit; further connections wait. A browser opens six at most.
const CONNECTIONS_MAX: usize = 512;
/// The idle timeout of a connection. It is far longer than the gaps in an event stream, and longer than a call to the cluster takes.
const SILENCE_MAX: Duration = Duration::from_secs(60);
/// While a request is read, the idle deadline is extended only once per this many bytes, so a trickle cannot keep a connection open.
const HEARD_BYTES: usize = 4_096;

/// A listener that limits the number of connections and closes silent ones.
pub(crate) struct Bounded {
    listener: TcpListener,
    slots: Arc<Semaphore>,
    may_stay: fn() -> bool,
    silence_max: Duration,
}

/// A connection, which frees its slot when it is dropped.
pub(crate) struct Connection {
    stream: TcpStream,
    silence_max: Duration,
    deadline: Pin<Box<Sleep>>,
    /// How many more bytes must be read before the idle deadline is extended; 0 between requests.
    unheard_bytes: usize,
    _slot: Option<OwnedSemaphorePermit>,
}

impl Bounded {
    pub(crate) fn new(listener: TcpListener, may_stay: fn() -> bool) -> Self {
        Self {
            listener,
            slots: Arc::new(Semaphore::new(CONNECTIONS_MAX)),
            may_stay,
            silence_max: SILENCE_MAX,
        }
    }
}

impl Listener for Bounded {
    type Io = Connection;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Connection, SocketAddr) {
        // Acquiring cannot fail, because the semaphore is never closed.
        let slot = Arc::clone(&self.slots).acquire_owned().await.ok();
        let (stream, from) = loop {
            let accepted = Listener::accept(&mut self.listener).await;
            if (self.may_stay)() {
                break accepted;
            }
        };
        let connection = Connection {
            stream,
            silence_max: self.silence_max,
            deadline: Box::pin(sleep(self.silence_max)),
            unheard_bytes: 0,
            _slot: slot,
        };
        (connection, from)
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

impl Connection {
    pub(crate) fn socket(&self) -> &TcpStream {
        &self.stream
    }

    fn postpone(&mut self, unheard_bytes: usize) {
        self.unheard_bytes = unheard_bytes;
        let deadline = Instant::now() + self.silence_max;
        self.deadline.as_mut().reset(deadline);
    }

    /// Checks the deadline for a read or write that has to wait.
    fn poll_deadline<T>(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<T>> {
        let passed = self.deadline.as_mut().poll(cx);
        passed.map(|()| Err(io::ErrorKind::TimedOut.into()))
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = into.filled().len();
        let Poll::Ready(read) = Pin::new(&mut self.stream).poll_read(cx, into) else {
            return self.poll_deadline(cx);
        };
        match self.unheard_bytes.checked_sub(into.filled().len() - before) {
            Some(left) if left > 0 => self.unheard_bytes = left,
            _ => self.postpone(HEARD_BYTES),
        }
        Poll::Ready(read)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let Poll::Ready(written) = Pin::new(&mut self.stream).poll_write(cx, bytes) else {
            return self.poll_deadline(cx);
        };
        self.postpone(0);
        Poll::Ready(written)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;

    use axum::Router;
    use axum::response::sse::{Event, Sse};
    use axum::routing::get;
    use futures::{StreamExt, stream};
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::time::timeout;

    use super::*;

    const SILENCE: Duration = Duration::from_secs(1);
    const PATIENCE: Duration = Duration::from_secs(30);

    /// Starts a test server and connects to it. Its `/stream` route keeps sending for twice the idle timeout.
    async fn connected() -> TcpStream {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut bounded = Bounded::new(listener, || true);
        bounded.silence_max = SILENCE;
        let talk = async || {
            Sse::new(stream::iter(1..=40).then(async |number: u32| {
                sleep(SILENCE / 20).await;
                Ok::<_, Infallible>(Event::default().data(number.to_string()))
            }))
        };
        let routes = Router::new().route("/stream", get(talk));
        tokio::spawn(async { axum::serve(bounded, routes).await });
        TcpStream::connect(address).await.unwrap()
    }

    /// Sends `request`, and returns everything that the server sends until it closes the connection.
    async fn answer_to(request: &str) -> String {
        let (mut stream, mut answer) = (connected().await, String::new());
        stream.write_all(request.as_bytes()).await.unwrap();
        let closed = timeout(PATIENCE, stream.read_to_string(&mut answer)).await;
        closed.expect("it is closed").unwrap();
        answer
    }

    #[tokio::test]
    async fn a_silent_connection_is_closed_and_a_stream_is_not() {
        let (mute, half, idle, stream) = tokio::join!(
            answer_to(""),
            answer_to("GET / HT"),
            answer_to("GET / HTTP/1.1\r\n\r\n"),
            answer_to("GET /stream HTTP/1.1\r\n\r\n"),
        );
        assert_eq!((&*mute, &*half), ("", ""));
        assert!(idle.starts_with("HTTP/1.1 404"), "{idle}");
        assert!(stream.contains("data: 40"), "{stream}");
    }

    #[tokio::test]
    async fn single_bytes_keep_no_connection_open() {
        let mut stream = connected().await;
        stream.write_all(b"GET /").await.unwrap();
        let dripping = async {
            while stream.write_all(b"a").await.is_ok() {
                sleep(SILENCE / 10).await;
            }
        };
        timeout(PATIENCE, dripping).await.expect("it is closed");
    }
}
