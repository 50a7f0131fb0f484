//! Charges the bytes of requests to the memory budgets before they are buffered.
//!
//! A gRPC message begins with a five-byte header that contains its length. Once the header has arrived, that many bytes are reserved
//! from the budgets (the message's *share*); only then does the message reach the decoder. If the budget is used up, a unary call is
//! refused at once, while a stream is left unread, so that HTTP/2's flow control holds its client back. The stream windows
//! ([`crate::limits::STREAM_WINDOW_BYTES`]) bound the unread bytes. An incomplete message holds its share for at most
//! [`crate::limits::CALL_TIME_MAX`]; then its stream times out, as a call would. One that stalls while the budget is short ends sooner.
//! The large message of a unary call [arrives first](CallBudgets::arrives_first), and gets its share with its last byte.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use futures::FutureExt;
use futures::future::BoxFuture;
use http_body::Frame;
use ticketrail_broker::{Admission, CallBudgets, CallKind, MessageShare, PublishBudget, Share};
use ticketrail_gateway::connection::stalled;
use ticketrail_gateway::runtime::Stall;
use ticketrail_proto::error::{Problem, Reason};
use tokio::sync::watch;
use tokio::time::{Instant, Sleep, sleep};
use tonic::Status;
use tonic::body::Body;

use crate::limits;

/// The size of a gRPC message header: a compression flag and the length.
const HEADER_BYTES: usize = 5;

/// The memory budget reserved for each of a request's messages, in order. Stored as a request extension; shares that the handler
/// does not take are released when the call ends.
#[derive(Clone, Debug, Default)]
pub(crate) struct MessageShares(Arc<Ledger>);

#[derive(Debug, Default)]
struct Ledger {
    taken: Mutex<VecDeque<MessageShare>>,
    /// When the next message began to wait for memory budget; `None` if it is not waiting.
    waiting: watch::Sender<Option<Instant>>,
}

impl MessageShares {
    /// The budget shares of a request's messages; empty unless the request came through [`count`].
    pub(crate) fn of<T>(request: &tonic::Request<T>) -> Self {
        let shares = request.extensions().get::<Self>();
        shares.cloned().unwrap_or_default()
    }

    /// Takes the budget share of the next message. Call this once for each decoded message.
    pub(crate) fn next(&self) -> Option<MessageShare> {
        self.taken().pop_front()
    }

    /// Subscribes to the time at which a message began to wait for memory budget; the value is `None` while no message waits.
    pub(crate) fn waiting(&self) -> watch::Receiver<Option<Instant>> {
        self.0.waiting.subscribe()
    }

    fn put(&self, share: MessageShare) {
        self.taken().push_back(share);
    }

    fn taken(&self) -> MutexGuard<'_, VecDeque<MessageShare>> {
        let taken = self.0.taken.lock();
        taken.unwrap_or_else(PoisonError::into_inner)
    }
}

/// Wraps a request body so that its messages are charged to the memory budgets, unless `kind` is `None`. The caller puts the returned
/// shares into the request's extensions, and holds them until the call is answered.
pub(crate) fn count(
    kind: Option<CallKind>,
    body: Body,
    admission: &Arc<Admission>,
    connection: Option<&PublishBudget>,
    message_bytes_max: usize,
) -> (Body, MessageShares) {
    let shares = MessageShares::default();
    let Some(kind) = kind else {
        return (body, shares);
    };
    let counted = Counted {
        inner: body,
        budgets: CallBudgets::new(admission, kind, connection),
        message_bytes_max,
        shares: shares.clone(),
        length: 0,
        left: 0,
        arriving: None,
        whole_by: None,
        stall: Stall::default(),
        header: Vec::with_capacity(HEADER_BYTES),
        chunk: Bytes::new(),
        taking: None,
    };
    (Body::new(counted), shares)
}

struct Counted {
    inner: Body,
    budgets: CallBudgets,
    message_bytes_max: usize,
    shares: MessageShares,
    /// The length of the current message, and how much of it is still to come.
    length: usize,
    left: usize,
    /// The memory of a message that has no share yet.
    arriving: Option<Share>,
    /// The deadline for the rest of the current message; set only while waiting for it.
    whole_by: Option<Pin<Box<Sleep>>>,
    stall: Stall,
    /// The bytes of a header that are here already and were not handed on.
    header: Vec<u8>,
    /// Bytes that were received but not yet passed on.
    chunk: Bytes,
    /// The pending budget reservation of the next message.
    taking: Option<BoxFuture<'static, Reserved>>,
}

enum Reserved {
    Share(MessageShare),
    Arriving(Share),
}

impl Counted {
    /// Returns how many bytes of the chunk may be passed on. Stops at an incomplete header, or at a message that must wait for budget.
    fn admitted_bytes(&mut self) -> Result<usize, Status> {
        let mut at = 0;
        while at < self.chunk.len() {
            let body = self.left.min(self.chunk.len() - at);
            at += body;
            self.left -= body;
            self.stall.note_progress(body);
            if self.left == 0 {
                self.whole_by = None;
                self.stall.end();
                if self.arriving.take().is_some()
                    && let Some(share) = self.budgets.try_take(self.length)?
                {
                    self.shares.put(share);
                }
            }
            let rest = &self.chunk[at..];
            let Some(length) = length_of(rest) else { break };
            if !self.admit(length)? {
                break;
            }
            at += HEADER_BYTES;
            (self.length, self.left) = (length, length);
        }
        Ok(at)
    }

    /// Reserves budget for a message of `length` bytes. Returns `false` if the message must wait.
    fn admit(&mut self, length: usize) -> Result<bool, Status> {
        if length > self.message_bytes_max {
            // An oversized message needs no budget: the decoder refuses it by its length, before buffering anything.
            return Ok(true);
        }
        let reserved = match self.budgets.arrives_first(length) {
            true => self.budgets.try_arrive(length)?.map(Reserved::Arriving),
            false => self.budgets.try_take(length)?.map(Reserved::Share),
        };
        let Some(reserved) = reserved else {
            return Ok(false);
        };
        self.keep(reserved);
        Ok(true)
    }

    fn keep(&mut self, reserved: Reserved) {
        match reserved {
            Reserved::Share(share) => self.shares.put(share),
            Reserved::Arriving(share) => self.arriving = Some(share),
        }
    }

    /// Collects a header from the chunk, and returns it once it is complete and its message has a share. If the budget is used up, begins
    /// to wait for the share.
    fn header(&mut self) -> Result<Option<Bytes>, Status> {
        let more = (HEADER_BYTES - self.header.len()).min(self.chunk.len());
        let more = self.chunk.split_to(more);
        self.header.extend_from_slice(&more);
        let Some(length) = length_of(&self.header) else {
            return Ok(None);
        };
        if self.admit(length)? {
            return Ok(Some(self.release_header(length)));
        }
        self.taking = Some(if self.budgets.arrives_first(length) {
            let unread_bytes = length.min(limits::STREAM_WINDOW_BYTES as usize);
            let arriving = self.budgets.arrive(length, unread_bytes)?;
            arriving.map(Reserved::Arriving).boxed()
        } else {
            let taking = self.budgets.clone().take(length);
            taking.map(Reserved::Share).boxed()
        });
        self.shares.0.waiting.send_replace(Some(Instant::now()));
        Ok(None)
    }

    /// Called when no data is ready. Enforces the deadline of a partly received message, which holds memory budget until it is complete.
    fn poll_deadline<T>(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<T, Status>>> {
        if self.left == 0 {
            return Poll::Pending;
        }
        if self
            .stall
            .poll_overdue(cx, None, &|| self.budgets.is_short(self.length))
            .is_ready()
        {
            return Poll::Ready(Some(Err(stalled(&self.stall).into_status())));
        }
        let limit = limits::CALL_TIME_MAX;
        let whole_by = self.whole_by.get_or_insert_with(|| Box::pin(sleep(limit)));
        whole_by.as_mut().poll(cx).map(|()| {
            let message = format!("only part of a message arrived within {limit:?}");
            Some(Err(
                Problem::new(Reason::DeadlinePassed, message).into_status()
            ))
        })
    }

    fn release_header(&mut self, length: usize) -> Bytes {
        (self.length, self.left) = (length, length);
        Bytes::from(std::mem::take(&mut self.header))
    }
}

fn length_of(header: &[u8]) -> Option<usize> {
    let length = header.get(1..HEADER_BYTES)?;
    let length = u32::from_be_bytes(length.try_into().ok()?);
    Some(length as usize)
}

impl http_body::Body for Counted {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        loop {
            if let Some(taking) = &mut self.taking {
                let reserved = ready!(taking.poll_unpin(cx));
                self.taking = None;
                self.shares.0.waiting.send_replace(None);
                self.keep(reserved);
                let length = length_of(&self.header).unwrap_or_default();
                let header = self.release_header(length);
                return Poll::Ready(Some(Ok(Frame::data(header))));
            }
            if self.chunk.is_empty() {
                let Poll::Ready(next) = Pin::new(&mut self.inner).poll_frame(cx) else {
                    return self.poll_deadline(cx);
                };
                match next.map(|next| next.map(Frame::into_data)) {
                    Some(Ok(Ok(data))) => self.chunk = data,
                    Some(Ok(Err(trailers))) => return Poll::Ready(Some(Ok(trailers))),
                    Some(Err(error)) => return Poll::Ready(Some(Err(error))),
                    None => return Poll::Ready(None),
                }
                continue;
            }
            if self.header.is_empty() {
                let bytes = self.admitted_bytes()?;
                if bytes > 0 {
                    return Poll::Ready(Some(Ok(Frame::data(self.chunk.split_to(bytes)))));
                }
            }
            if let Some(header) = self.header()? {
                return Poll::Ready(Some(Ok(Frame::data(header))));
            }
        }
    }

    fn is_end_stream(&self) -> bool {
        let empty = self.chunk.is_empty() && self.header.is_empty() && self.taking.is_none();
        empty && self.inner.is_end_stream()
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use futures::{Stream, StreamExt, stream};
    use http_body::Body as _;
    use ticketrail_broker::{AdmissionConfig, Bound};
    use ticketrail_proto::error::{Reason, reason_of, retry_after_of};

    use super::*;

    /// A body of these chunks.
    struct Chunks<S>(S);

    impl<S: Stream<Item = Bytes> + Unpin> http_body::Body for Chunks<S> {
        type Data = Bytes;
        type Error = Status;

        fn poll_frame(
            mut self: Pin<&mut Self>,
            cx: &mut Context<'_>,
        ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
            let next = self.0.poll_next_unpin(cx);
            next.map(|next| next.map(|data| Ok(Frame::data(data))))
        }
    }

    fn message(length: usize) -> Vec<u8> {
        let mut message = vec![0];
        message.extend_from_slice(&u32::try_from(length).unwrap().to_be_bytes());
        message.extend((0..length).map(|place| place as u8));
        message
    }

    fn admission(bytes: u32) -> Arc<Admission> {
        Arc::new(Admission::new(AdmissionConfig {
            publish_bytes_max: bytes,
            reserved_bytes_max: bytes,
            ..AdmissionConfig::default()
        }))
    }

    fn body(
        kind: CallKind,
        admission: &Arc<Admission>,
        chunks: Vec<Bytes>,
    ) -> (Body, MessageShares) {
        let body = Body::new(Chunks(stream::iter(chunks)));
        count(Some(kind), body, admission, None, 1_000)
    }

    async fn next(body: &mut Body) -> Option<Result<Bytes, Status>> {
        let frame = poll_fn(|cx| Pin::new(&mut *body).poll_frame(cx)).await?;
        Some(frame.map(|frame| frame.into_data().unwrap()))
    }

    /// Reads all bytes that are available without waiting.
    fn at_once(body: &mut Body) -> Vec<u8> {
        let mut came = Vec::new();
        while let Some(Some(Ok(data))) = next(body).now_or_never() {
            came.extend_from_slice(&data);
        }
        came
    }

    #[test]
    fn every_byte_goes_through_however_it_is_cut() {
        let sent: Vec<u8> = [0, 3, 0, 700, 40].into_iter().flat_map(message).collect();
        for cut in 1..30 {
            let admission = admission(10_000);
            let chunks = sent.chunks(cut).map(Bytes::copy_from_slice).collect();
            let (mut body, shares) = body(CallKind::PublishStream, &admission, chunks);
            assert_eq!(at_once(&mut body), sent, "cut at {cut}");
            assert_eq!(admission.publish.used(), 743);
            let taken: Vec<_> = std::iter::from_fn(|| shares.next()).collect();
            assert_eq!(taken.len(), 5);
            drop(taken);
            assert_eq!(admission.publish.used(), 0);
        }
    }

    #[test]
    fn a_stream_waits_for_its_share_and_loses_nothing() {
        let sent: Vec<u8> = [60, 60, 30].into_iter().flat_map(message).collect();
        for cut in [1, 7, 64, 1_000] {
            let admission = admission(120);
            let chunks = sent.chunks(cut).map(Bytes::copy_from_slice).collect();
            let (mut body, shares) = body(CallKind::PublishStream, &admission, chunks);
            let first = at_once(&mut body);
            assert_eq!(
                first,
                sent[..65],
                "the first message goes on alone, cut at {cut}"
            );
            assert!(shares.waiting().borrow().is_some());
            drop(shares.next());
            let rest = at_once(&mut body);
            assert_eq!(rest, sent[65..], "cut at {cut}");
            assert!(shares.waiting().borrow().is_none());
            drop((shares, body));
            assert_eq!(admission.publish.used(), 0, "given back with the call");
        }
    }

    #[tokio::test]
    async fn a_call_is_refused_at_once_and_says_when_to_come_back() {
        let admission = admission(400);
        let held = admission.publish.of_streams().try_take(300).unwrap();
        let chunks = || vec![Bytes::from(message(60))];
        let (mut stream, _stream) = body(CallKind::PublishStream, &admission, chunks());
        assert!(at_once(&mut stream).is_empty(), "it waits");
        // Unary calls do not wait behind the stream: part of the budget is reserved for them.
        let (mut call, call_shares) = body(CallKind::Publish, &admission, chunks());
        assert_eq!(at_once(&mut call).len(), 65);
        let (mut refused, _refused) = body(CallKind::Publish, &admission, chunks());
        let status = next(&mut refused).await.unwrap().unwrap_err();
        assert_eq!(reason_of(&status), Some(Reason::Overloaded));
        assert!(retry_after_of(&status).is_some());
        assert_eq!(admission.refusals().of(Bound::PublishBytes), 1);
        drop(call_shares.next());
        let (mut again, _again) = body(CallKind::Publish, &admission, chunks());
        assert_eq!(at_once(&mut again).len(), 65, "the budget is free again");
        // Settles have a budget of their own.
        let (mut settle, _settle) = body(CallKind::Settle, &admission, chunks());
        assert_eq!(at_once(&mut settle).len(), 65);
        drop((held, stream, again, settle));
        drop((_stream, _again, _settle));
        assert_eq!(
            (admission.publish.used(), admission.reserved.used()),
            (0, 0)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn a_message_whose_rest_does_not_come_ends_its_stream_and_holds_nothing() {
        for (kind, budget, patience) in [
            (CallKind::PublishStream, 2_000, limits::CALL_TIME_MAX),
            (CallKind::Consume, 2_000, limits::CALL_TIME_MAX),
            // It holds nearly all of this budget.
            (
                CallKind::PublishStream,
                200,
                std::time::Duration::from_secs(3),
            ),
        ] {
            let admission = admission(budget);
            let begun = Bytes::from([message(40), message(100)[..60].to_vec()].concat());
            let inner = Chunks(stream::iter([begun]).chain(stream::pending()));
            let (mut body, shares) = count(Some(kind), Body::new(inner), &admission, None, 1_000);
            assert_eq!(at_once(&mut body).len(), 45 + 60);
            let began = Instant::now();
            let status = next(&mut body).await.unwrap().unwrap_err();
            assert_eq!(reason_of(&status), Some(Reason::DeadlinePassed));
            assert_eq!(began.elapsed(), patience);
            drop((body, shares));
            let used = (admission.publish.used(), admission.reserved.used());
            assert_eq!(used, (0, 0), "{kind:?}");
        }
    }

    #[tokio::test]
    async fn large_calls_that_stall_leave_the_budget_to_whole_ones() {
        const LARGE: usize = 600 << 10;
        // The part for arriving publishes takes one such message, and that for input two windows.
        let admission = Arc::new(Admission::new(AdmissionConfig {
            memory_bytes_max: (192 + 8) << 20,
            ..AdmissionConfig::default()
        }));
        let call = |bytes: usize| {
            let sent = Bytes::from(message(LARGE)).split_to(HEADER_BYTES + bytes);
            let inner = Body::new(Chunks(stream::iter([sent]).chain(stream::pending())));
            count(Some(CallKind::Publish), inner, &admission, None, LARGE)
        };
        let (mut stalled, _) = call(LARGE - 1);
        assert_eq!(at_once(&mut stalled).len(), HEADER_BYTES + LARGE - 1);
        assert_eq!(admission.publish.used(), 0);

        let [(mut first, shares), (mut second, _), (mut third, _)] = [LARGE; 3].map(call);
        assert!(at_once(&mut first).is_empty() && at_once(&mut second).is_empty());
        let status = next(&mut third).await.unwrap().unwrap_err();
        assert_eq!(reason_of(&status), Some(Reason::Overloaded));

        drop((stalled, second));
        assert_eq!(at_once(&mut first).len(), HEADER_BYTES + LARGE);
        assert_eq!(admission.publish.used(), LARGE as u64);
        let used = |bound| admission.level(bound).unwrap().used;
        let others = [Bound::ArrivingPublishBytes, Bound::InputBytes];
        assert_eq!(others.map(used), [0, 0]);
        assert!(shares.next().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn between_messages_a_stream_may_be_silent_for_ever() {
        let admission = admission(200);
        let later = stream::once(async {
            tokio::time::sleep(limits::CALL_TIME_MAX * 10).await;
            Bytes::from(message(30))
        });
        let inner = Chunks(Box::pin(
            stream::iter([Bytes::from(message(40))]).chain(later),
        ));
        let (mut body, _shares) = count(
            Some(CallKind::Consume),
            Body::new(inner),
            &admission,
            None,
            1_000,
        );
        assert_eq!(at_once(&mut body).len(), 45);
        assert_eq!(next(&mut body).await.unwrap().unwrap().len(), 35);
    }

    #[test]
    fn a_stream_that_is_dropped_while_it_waits_holds_nothing() {
        let admission = admission(100);
        let connection = PublishBudget::new(104);
        let chunks = vec![Bytes::from([message(70), message(70)].concat())];
        let inner = Body::new(Chunks(stream::iter(chunks)));
        let (mut body, shares) = count(
            Some(CallKind::PublishStream),
            inner,
            &admission,
            Some(&connection),
            1_000,
        );
        assert_eq!(at_once(&mut body).len(), 75);
        // The second message is waiting, and has already reserved the part of the connection's budget that was free.
        assert_eq!((admission.publish.used(), connection.used()), (70, 78));
        drop((body, shares));
        assert_eq!((admission.publish.used(), connection.used()), (0, 0));
    }
}
