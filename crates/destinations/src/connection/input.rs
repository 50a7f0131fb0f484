//! The requests that a client has sent ahead.

use std::collections::VecDeque;
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use ticketrail_broker::{BufferShare, Share};
use ticketrail_gateway::connection::{NoInput, Reader};
use ticketrail_proto::error::{Problem, Reason};

use crate::codec::{Action, Codec, Frame, Load, Request};
use crate::limits::{
    BACKLOG_BYTES_MAX, FREE_FRAME_BYTES_MAX, REQUEST_OVERHEAD_BYTES, UNREAD_BYTES_MAX,
};
use crate::refusal::{Refusal, RefusalKind};

pub(super) struct Input {
    pub(super) reader: Reader,
    frame_bytes_max: usize,
    /// Each with its bytes, and its reservation if it is large.
    requests: VecDeque<(Request, usize, Option<Share>)>,
    backlog_bytes: usize,
    /// The bytes of the requests that the codec serves by itself.
    codec_bytes: usize,
    counted: BufferShare,
    /// Strangers get no memory for a large frame.
    pub(super) is_logged_in: bool,
    /// Whether the client has sent anything since this was last cleared, or could not because the node did not read.
    pub(super) is_alive: bool,
    /// Why nothing more is read.
    pub(super) end: Option<End>,
}

/// Why a connection ends.
#[derive(Clone)]
pub(super) enum End {
    /// The client has closed it, or is gone.
    Left,
    /// The client has made a mistake.
    Refused(Refusal),
    /// The node ends it for a reason of its own.
    Dismissed(Refusal),
}

impl Input {
    pub(super) fn new(reader: Reader, frame_bytes_max: usize, counted: BufferShare) -> Self {
        Self {
            reader,
            frame_bytes_max,
            requests: VecDeque::new(),
            backlog_bytes: 0,
            codec_bytes: 0,
            counted,
            is_logged_in: false,
            is_alive: false,
            end: None,
        }
    }

    pub(super) fn peek(&self) -> Option<&Request> {
        self.requests.front().map(|(request, ..)| request)
    }

    /// The oldest request, with its reservation if it is large.
    pub(super) fn next(&mut self) -> Option<(Request, Option<Share>)> {
        let (request, bytes, share) = self.requests.pop_front()?;
        self.backlog_bytes -= bytes;
        Some((request, share))
    }

    /// Whether the client has left, even if requests of it are still unread.
    pub(super) fn has_left(&self) -> bool {
        matches!(self.end, Some(End::Left)) || self.is_full() && self.reader.is_closed_by_client()
    }

    /// Reads all that has arrived and fits. `is_busy` says that a request is being served, which may be a login.
    pub(super) fn read(
        &mut self,
        codec: &mut dyn Codec,
        out: &mut BytesMut,
        is_busy: bool,
        cx: &mut Context<'_>,
    ) {
        if self.end.is_none()
            && let Poll::Ready(Err(end)) = self.poll_full(codec, out, is_busy, cx)
        {
            self.end = Some(end);
            self.reader.forget_requests();
        }
        self.counted.set(self.backlog_bytes + self.codec_bytes);
    }

    pub(super) fn note_load(&mut self, load: Load) {
        self.codec_bytes = load.working_bytes;
    }

    pub(super) fn is_full(&self) -> bool {
        let bytes = self.backlog_bytes + self.codec_bytes;
        bytes >= BACKLOG_BYTES_MAX || bytes >= FREE_FRAME_BYTES_MAX && self.counted.all().is_full()
    }

    fn poll_full(
        &mut self,
        codec: &mut dyn Codec,
        out: &mut BytesMut,
        is_busy: bool,
        cx: &mut Context<'_>,
    ) -> Poll<Result<(), End>> {
        let mut decoded = Vec::new();
        while !self.is_full() && out.len() < UNREAD_BYTES_MAX {
            let (frame, arrived) = (codec.frame(&self.reader.bytes), self.reader.bytes.len());
            let taken = codec.load().arriving_bytes;
            let expected = match frame.map_err(End::Refused)? {
                Frame::Whole(bytes) => {
                    let frame = self.reader.bytes.split_to(bytes).freeze();
                    let decoding = codec.decode(frame, &mut decoded, out);
                    decoding.map_err(End::Refused)?;
                    let load = codec.load();
                    self.note_load(load);
                    // A message of several frames keeps its reservation until the last one.
                    let bytes = bytes + taken.saturating_sub(load.arriving_bytes);
                    let is_whole = load.arriving_bytes == 0;
                    let mut share = is_whole.then(|| self.reader.take_reservation()).flatten();
                    share.iter_mut().for_each(|share| share.shrink_to(bytes));
                    decoded
                        .drain(..)
                        .for_each(|it| self.push(it, bytes, share.take()));
                    continue;
                }
                Frame::Partial(expected) => expected,
            };
            if expected.unwrap_or(arrived) > self.frame_bytes_max {
                let most = self.frame_bytes_max;
                let text = format!("a frame may have {most} bytes; see `limits.body_bytes_max`");
                return Poll::Ready(Err(End::Refused(Refusal::new(
                    RefusalKind::MessageFormat,
                    text,
                ))));
            }
            if taken + arrived > FREE_FRAME_BYTES_MAX {
                if !self.is_logged_in && !codec.load().is_logged_in {
                    let refusal = Refusal::new(
                        RefusalKind::Security,
                        "log in before you send a large frame",
                    );
                    let may_log_in = is_busy || !self.requests.is_empty();
                    return Poll::Ready(if may_log_in {
                        Ok(())
                    } else {
                        Err(End::Refused(refusal))
                    });
                }
                let bytes = expected
                    .filter(|_| taken == 0)
                    .unwrap_or(self.frame_bytes_max);
                if self
                    .reader
                    .poll_reserve(cx, bytes, true, taken)
                    .is_pending()
                {
                    break;
                }
            }
            match ready!(self.reader.poll_read(cx, taken)) {
                Ok(_) => self.is_alive = true,
                Err(NoInput::Left) => return Poll::Ready(Err(End::Left)),
                Err(NoInput::Stalled(why)) => {
                    return Poll::Ready(Err(End::Refused(
                        Problem::new(Reason::Overloaded, why.message()).into(),
                    )));
                }
            }
        }
        self.is_alive = true;
        Poll::Ready(Ok(()))
    }

    fn push(&mut self, request: Request, frame_bytes: usize, share: Option<Share>) {
        let mut bytes = frame_bytes + REQUEST_OVERHEAD_BYTES;
        if let Action::Send(send) = &request.action
            && let Ok((_, message)) = &send.content
        {
            bytes += message.bytes_beyond(frame_bytes);
        }
        self.backlog_bytes += bytes;
        self.requests.push_back((request, bytes, share));
    }
}
