//! Distinguishes a dead remote machine from a busy remote program, whose kernel still answers TCP even if the program reads nothing.
//!
//! TCP keep-alive covers idle connections. It is inactive while data is in flight, so then we ask our kernel if its retries go unanswered.
//! `TCP_USER_TIMEOUT` would detect that too, but it also ends a connection whose remote side answers that its window is full.

use std::io;
use std::os::fd::AsRawFd as _;
use std::pin::Pin;
use std::task::{Context, Waker};
use std::time::Duration;

use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, Sleep, sleep};

/// How many times a connection is probed and checked within the allowed time of silence.
const LOOKS: u32 = 6;

/// Watches over one connection.
pub(crate) struct TcpWatch {
    silence_max: Duration,
    next_look: Pin<Box<Sleep>>,
    /// The waker registered with `next_look`. Every read calls `check`, and comparing wakers is far cheaper than polling the timer.
    woken: Waker,
}

impl TcpWatch {
    /// Starts the watch: the connection ends when the remote machine has not answered for `silence_max`.
    pub(crate) fn start(stream: &TcpStream, silence_max: Duration) -> io::Result<Self> {
        // The kernel counts whole seconds.
        let part = |parts: u32| (silence_max / LOOKS * parts).max(Duration::from_secs(1));
        let keepalive = TcpKeepalive::new()
            .with_time(part(LOOKS - 3))
            .with_interval(part(1))
            .with_retries(3);
        SockRef::from(stream).set_tcp_keepalive(&keepalive)?;
        let next_look = Box::pin(sleep(silence_max / LOOKS));
        Ok(Self {
            silence_max,
            next_look,
            woken: Waker::noop().clone(),
        })
    }

    /// Returns an error if the remote machine is gone. The task is woken for the next check.
    pub(crate) fn check(&mut self, stream: &TcpStream, cx: &mut Context<'_>) -> io::Result<()> {
        if self.woken.will_wake(cx.waker()) && !self.next_look.is_elapsed() {
            return Ok(());
        }
        self.woken.clone_from(cx.waker());
        // Use `unconstrained`: otherwise a task that has used up its tokio budget would not register the timer.
        while Pin::new(&mut unconstrained(self.next_look.as_mut()))
            .poll(cx)
            .is_ready()
        {
            if unanswered_for(stream).is_some_and(|silence| silence >= self.silence_max) {
                return Err(io::ErrorKind::TimedOut.into());
            }
            let next = Instant::now() + self.silence_max / LOOKS;
            self.next_look.as_mut().reset(next);
        }
        Ok(())
    }
}

/// The bytes in the kernel's send buffer that the remote machine has not acknowledged; 0 if the system does not tell.
pub(super) fn queued_bytes(stream: &TcpStream) -> usize {
    let mut bytes: libc::c_int = 0;
    // SAFETY: the socket is open, and this request writes one `int`.
    unsafe { libc::ioctl(stream.as_raw_fd(), libc::TIOCOUTQ, &raw mut bytes) };
    bytes.try_into().unwrap_or(0)
}

/// How long the remote machine has been silent, if more than one attempt went unanswered.
fn unanswered_for(stream: &TcpStream) -> Option<Duration> {
    let silence = silence_of(stream)?;
    (silence.unanswered > 1).then_some(silence.since_ack)
}

/// What the kernel last heard from the remote machine, to about 10 ms.
pub(super) struct Silence {
    pub(super) since_data: Duration,
    since_ack: Duration,
    /// The attempts to reach it since then.
    unanswered: u8,
}

#[cfg(target_os = "linux")]
pub(super) fn silence_of(stream: &TcpStream) -> Option<Silence> {
    // SAFETY: `tcp_info` is plain numbers, for which zeroes are valid.
    let mut info: libc::tcp_info = unsafe { std::mem::zeroed() };
    let mut length = libc::socklen_t::try_from(size_of::<libc::tcp_info>()).ok()?;
    let (socket, into) = (stream.as_raw_fd(), (&raw mut info).cast());
    // SAFETY: the socket is open, and the kernel writes at most `length` bytes to `info`, which has as many.
    let failed = unsafe {
        libc::getsockopt(
            socket,
            libc::IPPROTO_TCP,
            libc::TCP_INFO,
            into,
            &raw mut length,
        )
    };
    (failed == 0).then(|| Silence {
        since_data: Duration::from_millis(info.tcpi_last_data_recv.into()),
        since_ack: Duration::from_millis(info.tcpi_last_ack_recv.into()),
        unanswered: info.tcpi_retransmits.max(info.tcpi_probes),
    })
}

/// On other systems, the kernel's own retry limit ends a connection to a dead machine.
#[cfg(not(target_os = "linux"))]
pub(super) fn silence_of(_: &TcpStream) -> Option<Silence> {
    None
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::future::poll_fn;
    use std::task::Poll;

    use socket2::SockFilter;
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::TcpListener;
    use tokio::time::timeout;

    use super::*;

    const SILENCE_MAX: Duration = Duration::from_millis(600);

    /// A connected pair of sockets, as (client, server).
    async fn connection() -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).await;
        (client.unwrap(), listener.accept().await.unwrap().0)
    }

    async fn is_given_up_within(stream: &TcpStream, time: Duration) -> bool {
        let mut watch = TcpWatch::start(stream, SILENCE_MAX).unwrap();
        let given_up = poll_fn(|cx| match watch.check(stream, cx) {
            Ok(()) => Poll::Pending,
            Err(_) => Poll::Ready(()),
        });
        timeout(time, given_up).await.is_ok()
    }

    #[tokio::test]
    async fn a_machine_that_does_not_answer_is_given_up() {
        let (client, mut ours) = connection().await;
        // A socket filter with the single instruction "return 0", which makes the kernel drop every packet to the client.
        let deaf = [SockFilter::new(0x06, 0, 0, 0)];
        SockRef::from(&client).attach_filter(&deaf).unwrap();
        ours.write_all(b"a ping").await.unwrap();
        assert!(is_given_up_within(&ours, Duration::from_secs(20)).await);
    }

    #[tokio::test]
    async fn a_program_that_reads_nothing_is_not() {
        let (_client, ours) = connection().await;
        ours.writable().await.unwrap();
        while ours.try_write(&[7; 1 << 16]).is_ok() {}
        assert!(!is_given_up_within(&ours, 6 * SILENCE_MAX).await);
    }
}
