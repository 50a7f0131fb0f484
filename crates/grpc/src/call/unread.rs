//! Large answers, handed on as their clients read them.
//!
//! HTTP/2 would buffer a whole message, outside of every memory budget. Given pieces, it takes only what the client's window allows.
//! The rest stays here and keeps its memory share, until the client reads on or times out.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http_body::Frame;
use ticketrail_broker::{Budget, Share};
use ticketrail_gateway::runtime::Stall;
use tokio::task::AbortHandle;
use tonic::Status;
use tonic::body::Body;

use super::deadline_passed;
use crate::limits;

/// What a client has not read of its answer.
struct Unread {
    body: Body,
    /// What is left of the last frame of the body.
    frame: Bytes,
    stall: Stall,
    _share: Arc<Share>,
}

/// The unread part of an answer; `None` once it was discarded.
type Left = Mutex<Option<Unread>>;

/// The body that HTTP/2 sees.
struct Pieces {
    left: Arc<Left>,
    watch: AbortHandle,
}

/// Splits an answer into pieces. The share is released after the last piece, or when none is read for [`limits::SLOW_READER_MAX`], or for
/// seconds while its `budget` is short.
pub(super) fn in_pieces(body: Body, share: Arc<Share>, budget: Budget) -> Body {
    let unread = Unread {
        body,
        frame: Bytes::new(),
        stall: Stall::default(),
        _share: share,
    };
    let left = Arc::new(Mutex::new(Some(unread)));
    let watch = tokio::spawn(watch(Arc::downgrade(&left), budget)).abort_handle();
    Body::new(Pieces { left, watch })
}

/// Discards an answer that the client does not read; otherwise it would stay in memory as long as the connection.
async fn watch(left: Weak<Left>, budget: Budget) {
    poll_fn(|cx| {
        if let Some(left) = left.upgrade()
            && let mut left = lock(&left)
            && let Some(Unread { stall, .. }) = left.as_mut()
        {
            ready!(stall.poll_overdue(cx, Some(limits::SLOW_READER_MAX), &|| budget.is_short()));
            tracing::info!("a client is not reading its response, which is discarded");
            *left = None;
        }
        Poll::Ready(())
    })
    .await;
}

fn lock(left: &Left) -> MutexGuard<'_, Option<Unread>> {
    left.lock().unwrap_or_else(PoisonError::into_inner)
}

impl http_body::Body for Pieces {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let mut left = lock(&self.left);
        let Some(unread) = left.as_mut() else {
            return Poll::Ready(Some(Err(deadline_passed().into_status())));
        };
        unread.stall.end();
        if unread.frame.is_empty() {
            match ready!(Pin::new(&mut unread.body).poll_frame(cx)) {
                Some(Ok(frame)) => match frame.into_data() {
                    Ok(data) => unread.frame = data,
                    Err(trailers) => return Poll::Ready(Some(Ok(trailers))),
                },
                end => return Poll::Ready(end),
            }
        }
        let piece = limits::ANSWER_PIECE_BYTES.min(unread.frame.len());
        // Copy the piece: a slice would keep the whole answer in memory after the rest is discarded.
        let piece = Bytes::copy_from_slice(&unread.frame.split_to(piece));
        Poll::Ready(Some(Ok(Frame::data(piece))))
    }
}

impl Drop for Pieces {
    fn drop(&mut self) {
        self.watch.abort();
    }
}

#[cfg(test)]
mod tests {
    use http_body_util::BodyExt;
    use ticketrail_broker::{Admission, AdmissionConfig, Bound};
    use tokio::time::Instant;

    use super::*;

    const PIECES: usize = 3;

    /// Returns an answer of `PIECES` pieces, and a function that reports how much of the memory budget for answers is in use.
    async fn answer() -> (Body, impl Fn() -> u64) {
        let admission = Admission::new(AdmissionConfig::default());
        let share = admission.answer(Instant::now()).await.unwrap();
        let whole = "x".repeat(PIECES * limits::ANSWER_PIECE_BYTES);
        let body = in_pieces(
            Body::new(whole),
            Arc::new(share),
            admission.memory.answers.clone(),
        );
        let used = move || admission.level(Bound::AnswerBytes).unwrap().used;
        (body, used)
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_reader_gets_all_of_it() {
        let (mut body, used) = answer().await;
        let mut bytes = 0;
        while let Some(frame) = body.frame().await {
            bytes += frame.unwrap().into_data().unwrap().len();
            assert!(used() > 0);
            tokio::time::sleep(limits::SLOW_READER_MAX / 2).await;
        }
        assert_eq!(bytes, PIECES * limits::ANSWER_PIECE_BYTES);
        drop(body);
        assert_eq!(used(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn what_nobody_reads_is_given_up() {
        let (mut body, used) = answer().await;
        let first = body.frame().await.unwrap().unwrap();
        assert_eq!(first.into_data().unwrap().len(), limits::ANSWER_PIECE_BYTES);
        tokio::time::sleep(limits::SLOW_READER_MAX * 2).await;
        assert_eq!(used(), 0);
        assert!(body.frame().await.unwrap().is_err());
    }
}
