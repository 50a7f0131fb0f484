//! Reads a client's requests within the node's memory.

use std::future::poll_fn;
use std::mem;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{BufMut as _, Bytes, BytesMut};
use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_broker::{Admission, Budget, BufferShare, Share};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1::Refusal;
use tokio::io::{AsyncReadExt as _, AsyncWrite as _, AsyncWriteExt as _};
use tokio::time::timeout;

use super::Socket;
use crate::limits::{
    CALL_TIME_MAX, PROGRESS_BYTES_MIN, READ_BYTES_MAX, READ_BYTES_MIN, REPLAY_BYTES_FREE,
    REPLAY_BYTES_MAX,
};
use crate::listen::Connection;
use crate::listen::tunnel::framed;
use crate::runtime::Stall;

/// The reading half of a connection.
pub struct Reader {
    /// What has arrived. The protocol takes its requests from here.
    pub bytes: BytesMut,
    socket: Socket,
    admission: Arc<Admission>,
    read_bytes: usize,
    counted: BufferShare,
    reservation: Reservation,
    stall: Stall,
    /// All that has arrived, while the connection may still be relayed.
    recorded: Option<(BytesMut, BufferShare)>,
    /// Another task relays the socket.
    is_relayed: bool,
}

/// Why nothing more can be read.
#[derive(Debug)]
pub enum NoInput {
    /// The client has closed its side, or the connection is broken.
    Left,
    /// The client has stalled in a request. It may still read this.
    Stalled(Problem),
}

/// The memory for a large request.
enum Reservation {
    None,
    /// The future is kept, so that it keeps its place in line.
    Waiting(BoxFuture<'static, (Share, Budget)>),
    Held(Share, Budget),
}

impl Reader {
    pub(super) fn new(socket: Socket, admission: &Arc<Admission>) -> Self {
        let connection = Arc::clone(socket.lock().connection());
        let is_recorded = connection.relaying.is_recorded.load(Ordering::Relaxed);
        Self {
            recorded: is_recorded.then(|| (BytesMut::new(), admission.memory.input.share())),
            is_relayed: false,
            bytes: BytesMut::new(),
            socket,
            admission: Arc::clone(admission),
            read_bytes: READ_BYTES_MIN,
            counted: admission.memory.input.share(),
            reservation: Reservation::None,
            stall: Stall::default(),
        }
    }

    /// What the gate needs to know about this connection.
    pub fn connection(&self) -> Arc<Connection> {
        Arc::clone(self.socket.lock().connection())
    }

    /// Whether the client has closed its side, even if that lies behind bytes which are not read yet.
    pub fn is_closed_by_client(&self) -> bool {
        self.socket.lock().is_closed_by_client()
    }

    /// How long ago the client's last bytes reached this machine; zero if that is unknown. It costs a system call.
    pub fn last_bytes_age(&self) -> Duration {
        self.socket.lock().last_bytes_age()
    }

    /// Reads once, when `bytes` has no whole request. `taken` is what the protocol has already taken from there of unfinished ones.
    pub fn poll_read(
        &mut self,
        cx: &mut Context<'_>,
        taken: usize,
    ) -> Poll<Result<usize, NoInput>> {
        let unfinished = self.count(taken);
        if unfinished == 0 {
            self.stall.end();
        }
        let read = self.poll_ahead(cx);
        if read.is_ready() || unfinished == 0 {
            return read;
        }
        let (max, budget) = match &self.reservation {
            Reservation::Held(_, budget) => (Some(CALL_TIME_MAX), Some(budget)),
            _ => (None, None),
        };
        // Closing a client for a few bytes would free nothing.
        let holds_input = unfinished >= PROGRESS_BYTES_MIN;
        let is_short =
            || budget.is_some_and(Budget::is_short) || holds_input && self.counted.all().is_full();
        ready!(self.stall.poll_overdue(cx, max, &is_short));
        let problem = stalled(&self.stall);
        self.forget_requests();
        Poll::Ready(Err(NoInput::Stalled(problem)))
    }

    /// Reads once, although the client owes nothing: to notice that it has left.
    pub fn poll_ahead(&mut self, cx: &mut Context<'_>) -> Poll<Result<usize, NoInput>> {
        if self.is_relayed {
            return Poll::Ready(Err(NoInput::Left));
        }
        // A protocol may have made exact room for a large request, whose end must not move it.
        let room_min = match self.reservation {
            Reservation::Held(..) => 1,
            _ => self.read_bytes / 2,
        };
        if self.bytes.capacity() - self.bytes.len() < room_min {
            self.bytes.reserve(self.read_bytes);
        }
        let most = match &self.reservation {
            Reservation::Held(share, _) => share.amount().saturating_sub(self.bytes.len()),
            _ => 0,
        };
        let room = &mut (&mut self.bytes).limit(most.max(READ_BYTES_MAX));
        let Ok(read @ 1..) = ready!(pin!(self.socket.lock().read_buf(room)).poll(cx)) else {
            return Poll::Ready(Err(NoInput::Left));
        };
        if let Some((all, counted)) = &mut self.recorded {
            all.extend_from_slice(&self.bytes[self.bytes.len() - read..]);
            counted.set(all.len());
            let is_short = all.len() > REPLAY_BYTES_FREE && counted.all().is_full();
            if is_short || all.len() > REPLAY_BYTES_MAX {
                self.recorded = None;
            }
        }
        self.stall.note_progress(read);
        self.read_bytes = (4 * read).clamp(READ_BYTES_MIN, READ_BYTES_MAX);
        Poll::Ready(Ok(read))
    }

    /// Ready once a large request of `bytes` has its memory. Call it only for a client that has passed the gate, and has sent a good part
    /// of the request: a length alone must take nothing from others. Publishes cannot take the memory for other requests.
    pub fn poll_reserve(
        &mut self,
        cx: &mut Context<'_>,
        bytes: usize,
        publishes: bool,
        taken: usize,
    ) -> Poll<()> {
        if matches!(self.reservation, Reservation::None) {
            let budget = self.admission.memory.arriving(publishes).clone();
            self.count(taken);
            self.reservation =
                Reservation::Waiting(async move { (budget.take(bytes).await, budget) }.boxed());
        }
        if let Reservation::Waiting(taking) = &mut self.reservation {
            let (share, budget) = ready!(taking.poll_unpin(cx));
            self.reservation = Reservation::Held(share, budget);
            self.stall.end();
        }
        Poll::Ready(())
    }

    /// The memory of the large request that has arrived. The buffer is replaced, so that the request takes the large one along.
    #[inline]
    pub fn take_reservation(&mut self) -> Option<Share> {
        let Reservation::Held(share, _) = mem::replace(&mut self.reservation, Reservation::None)
        else {
            return None;
        };
        self.bytes = BytesMut::from(&self.bytes[..]);
        Some(share)
    }

    /// On the owner of a relayed client, at its first use of a namespace: tells the relay that the answers from here on are for the client.
    pub(crate) async fn end_replay(&mut self, namespace: &str) -> Result<(), Problem> {
        if self.socket.lock().end_replay(namespace)? {
            // The next read notices a broken tunnel.
            drop(self.socket.write_all(&framed(&Refusal::default())).await);
            drop(self.socket.flush().await);
        }
        Ok(())
    }

    /// Ends the recording of a connection, or gives up its replay. Returns all that has arrived, unless that was too much.
    pub fn take_recording(&mut self) -> Option<Bytes> {
        self.socket.lock().give_up_replay();
        self.recorded.take().map(|(all, _)| all.freeze())
    }

    /// Gives the socket to a relay. To the protocol, the client has then left.
    pub(crate) fn give_up(&mut self) -> Socket {
        self.is_relayed = true;
        self.socket.lock().unlist();
        self.forget_requests();
        self.socket.clone()
    }

    /// Frees all that is kept of requests.
    pub fn forget_requests(&mut self) {
        (self.bytes, self.reservation) = (BytesMut::new(), Reservation::None);
        self.counted.set(0);
    }

    /// Ends the node's side of the connection, and then discards the input like [`Self::discard`].
    pub async fn shut_down(&mut self, pause: Duration) {
        let socket = &self.socket;
        if poll_fn(|cx| Pin::new(&mut *socket.lock()).poll_shutdown(cx))
            .await
            .is_ok()
        {
            self.discard(pause).await;
        }
    }

    /// Discards the input until the client leaves or pauses. Closing with unread input resets the connection, and the client could lose
    /// the last answers.
    pub async fn discard(&mut self, pause: Duration) {
        self.forget_requests();
        while let Ok(Ok(_)) = timeout(pause, poll_fn(|cx| self.poll_ahead(cx))).await {
            self.bytes.clear();
        }
    }

    /// Counts what the reservation does not cover, and returns all bytes of unfinished requests.
    fn count(&mut self, taken: usize) -> usize {
        let unfinished = taken + self.bytes.len();
        self.counted.set(match &self.reservation {
            Reservation::Held(share, _) => unfinished.saturating_sub(share.amount()),
            _ => unfinished,
        });
        unfinished
    }
}

/// The error for a request that has stopped arriving.
pub fn stalled(stall: &Stall) -> Problem {
    let why = match stall.is_for_shortage() {
        true => " while other clients needed its memory (`limits.memory_bytes_max`)",
        false => "",
    };
    let message = format!("a request stopped arriving{why}; send it again");
    Problem::new(Reason::DeadlinePassed, message)
}
