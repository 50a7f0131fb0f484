//! The requests that a client has sent ahead.

use std::collections::VecDeque;
use std::task::{Context, Poll, ready};

use ticketrail_broker::{BufferShare, Share};
use ticketrail_gateway::connection::{NoInput, Reader};
use ticketrail_gateway::limits::CALL_TIME_MAX;
use ticketrail_gateway::runtime::Stall;
use ticketrail_proto::error::{Problem, Reason};

use crate::error::Error;
use crate::limits::{BACKLOG_BYTES_MAX, FREE_COMMAND_BYTES_MAX};
use crate::wire::{Decoder, Request};

/// The commands that store messages. Large ones cannot take the memory that large acknowledgements need.
const PUSHES: [&[u8]; 5] = [b"lpush", b"rpush", b"lpushx", b"rpushx", b"xadd"];

pub(super) struct Input {
    pub(super) reader: Reader,
    decoder: Decoder,
    requests: VecDeque<(Request, Option<Share>)>,
    backlog_bytes: usize,
    counted: BufferShare,
    /// Whether the node's input buffers were full at the last read. Reading and waiting must agree on that.
    is_node_full: bool,
    /// A blocked call needs its connection read, to notice that the client leaves.
    pub(super) is_blocked: bool,
    /// For how long a large request has waited for its memory.
    reserving: Stall,
    /// Whether the client has passed the gate. Strangers get no memory for a large request.
    is_permitted: bool,
    /// Why nothing more is read.
    pub(super) end: Option<End>,
}

pub(super) enum End {
    /// The client has closed its side.
    Left,
    /// The node stops.
    Drained,
    /// The last thing that the client is told.
    Refused(Error),
}

impl Input {
    pub(super) fn new(reader: Reader, request_bytes_max: usize, counted: BufferShare) -> Self {
        Self {
            reader,
            decoder: Decoder::new(request_bytes_max),
            requests: VecDeque::new(),
            backlog_bytes: 0,
            counted,
            is_node_full: false,
            is_blocked: false,
            reserving: Stall::default(),
            is_permitted: false,
            end: None,
        }
    }

    /// The oldest request, with its reservation if it is large.
    pub(super) fn next(&mut self) -> Option<(Request, Option<Share>)> {
        let next = self.requests.pop_front()?;
        self.backlog_bytes -= next.0.bytes;
        self.is_blocked = false;
        Some(next)
    }

    pub(super) fn has_requests(&self) -> bool {
        !self.requests.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.backlog_bytes >= BACKLOG_BYTES_MAX
            || self.backlog_bytes >= FREE_COMMAND_BYTES_MAX && self.is_node_full && !self.is_blocked
    }

    pub(super) fn request_bytes_max(&self) -> usize {
        self.decoder.bytes_max()
    }

    /// Whether reading goes on only after [`Self::permit`].
    pub(super) fn needs_permission(&self) -> bool {
        !self.is_permitted && self.end.is_none() && self.is_large()
    }

    pub(super) fn permit(&mut self, admitted: Result<(), Error>) {
        match admitted {
            Ok(()) => self.is_permitted = true,
            Err(error) => self.end = Some(End::Refused(error)),
        }
    }

    /// Reads all that has arrived and fits.
    pub(super) fn read(&mut self, cx: &mut Context<'_>) {
        self.is_node_full = self.counted.all().is_full();
        if self.end.is_none()
            && let Poll::Ready(end) = self.poll_end(cx)
        {
            self.end = Some(end);
            self.reader.forget_requests();
        }
        self.counted.set(self.backlog_bytes);
    }

    /// Also pending, without a waker, while the connection must act before more is read.
    fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<End> {
        while !self.is_full() {
            match self.decoder.decode(&mut self.reader.bytes) {
                Err(error) => return Poll::Ready(End::Refused(error.into())),
                Ok(Some(request)) => self.push(request),
                Ok(None) => match ready!(self.poll_more(cx)) {
                    Ok(_) => {}
                    Err(NoInput::Left) => return Poll::Ready(End::Left),
                    Err(NoInput::Stalled(why)) => {
                        return Poll::Ready(End::Refused(Error::unsupported(why.message())));
                    }
                },
            }
        }
        Poll::Pending
    }

    fn poll_more(&mut self, cx: &mut Context<'_>) -> Poll<Result<usize, NoInput>> {
        let taken = self.decoder.held_bytes();
        if self.is_large() {
            if !self.is_permitted {
                return Poll::Pending;
            }
            let name = self.decoder.name();
            let pushes =
                name.is_none_or(|name| PUSHES.iter().any(|it| name.eq_ignore_ascii_case(it)));
            let bytes = self.decoder.expected_bytes();
            if self
                .reader
                .poll_reserve(cx, bytes, pushes, taken)
                .is_pending()
            {
                // Requests behind blocked calls keep their memory for as long as those last.
                ready!(
                    self.reserving
                        .poll_overdue(cx, Some(CALL_TIME_MAX), &|| false)
                );
                let why = "a large command found no room in this node's memory (`limits.memory_bytes_max`); send it again";
                return Poll::Ready(Err(NoInput::Stalled(Problem::new(Reason::Overloaded, why))));
            }
            self.reserving.end();
        }
        self.reader.poll_read(cx, taken)
    }

    fn push(&mut self, request: Request) {
        let mut share = self.reader.take_reservation();
        if let Some(share) = &mut share {
            share.shrink_to(request.bytes);
        }
        self.backlog_bytes += request.bytes;
        self.requests.push_back((request, share));
    }

    fn is_large(&self) -> bool {
        self.decoder.held_bytes() + self.reader.bytes.len() > FREE_COMMAND_BYTES_MAX
    }
}
