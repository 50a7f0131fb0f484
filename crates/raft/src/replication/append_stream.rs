//! A pipelined stream of appends to one peer: many requests are in flight, and the answers arrive in request order.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures::{Stream, StreamExt};
use openraft::raft::{AppendEntriesRequest, AppendResult};

use super::batching::Batcher;
use super::network::Failure;
use crate::config::FRAMES_IN_FLIGHT_MAX;
use crate::runtime::Runtime;
use crate::runtime::in_order::InOrder;
use crate::types::{LogId, Types};

/// A peer's answer to an append, and the last log id that the append covered.
pub(crate) type Answered<R> = Result<(AppendResult<Types<R>>, Option<LogId>), Failure<R>>;

/// The stream of a peer's answers. It ends after the first answer that is not a full success; openraft then starts again where
/// the peer's log ends.
///
/// Polled by hand: futures' combinators would copy all of this at each answer.
pub(crate) struct Appending<R: Runtime, S, C, F: Future> {
    requests: Batcher<R, S>,
    /// Sends a request.
    call: C,
    working: InOrder<F>,
    has_ended: bool,
}

// No field is pinned: the futures are in boxes of their own.
impl<R: Runtime, S, C, F: Future> Unpin for Appending<R, S, C, F> {}

impl<R: Runtime, S, C, F: Future> Appending<R, S, C, F> {
    pub(crate) fn new(requests: Batcher<R, S>, call: C) -> Self {
        Self {
            requests,
            call,
            working: InOrder::default(),
            has_ended: false,
        }
    }
}

impl<R, S, C, F> Stream for Appending<R, S, C, F>
where
    R: Runtime,
    S: Stream<Item = AppendEntriesRequest<Types<R>>> + Unpin,
    C: FnMut(AppendEntriesRequest<Types<R>>) -> F,
    F: Future<Output = Answered<R>>,
{
    type Item = Result<AppendResult<Types<R>>, Failure<R>>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let this = self.get_mut();
        while !this.has_ended {
            if let Poll::Ready(Some(answer)) = this.working.poll_next_unpin(context) {
                match &answer {
                    Ok((Ok(matched), last)) if matched == last => {
                        this.requests.answered(last.map_or(0, |id| id.index));
                    }
                    _ => this.has_ended = true,
                }
                return Poll::Ready(Some(answer.map(|(result, _)| result)));
            }
            if this.working.len() >= FRAMES_IN_FLIGHT_MAX {
                return Poll::Pending;
            }
            match this.requests.poll_next(context) {
                Poll::Ready(Some(request)) => this.working.push((this.call)(request)),
                Poll::Ready(None) if this.working.is_empty() => this.has_ended = true,
                Poll::Ready(None) | Poll::Pending => return Poll::Pending,
            }
        }
        Poll::Ready(None)
    }
}
