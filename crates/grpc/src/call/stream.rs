use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use futures::{FutureExt, Stream, StreamExt, stream};
use prost::Message;
use ticketrail_broker::{AuthorizedBroker, Bound, Buffered, Holder, Holding, WhenWoken};
use ticketrail_gateway::Gateway;
use ticketrail_proto::error::{Problem, Reason};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use super::{malformed, problem_of};
use crate::limits;

/// The answers of a stream.
pub(crate) type Frames<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// A stream's slots in the node's caps. Its task and its unread frames both keep them, since either may outlive the other.
#[derive(Clone, Default)]
pub(crate) struct Slots(Arc<Mutex<Vec<Holding>>>);

impl Slots {
    /// They are taken before the first frame names the namespace, since the stream's window may fill meanwhile.
    pub(crate) fn take(
        gateway: &Gateway,
        broker: &AuthorizedBroker,
        bounds: &[Bound],
    ) -> Result<Self, Problem> {
        let (name, namespace) = (broker.caller().name(), "");
        let take = |bound: &Bound| gateway.slot(*bound, Holder { name, namespace });
        let slots: Result<Vec<_>, _> = bounds.iter().map(take).collect();
        Ok(Self(Arc::new(Mutex::new(slots?))))
    }

    /// Counts them for the namespace of the first frame.
    pub(crate) fn reassign(
        &self,
        broker: &AuthorizedBroker,
        namespace: &str,
    ) -> Result<(), Problem> {
        let (admission, holder) = (broker.admission(), broker.holder(namespace));
        let mut slots = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        slots
            .iter_mut()
            .try_for_each(|slot| admission.reassign(slot, holder))
    }
}

/// The frames that wait to be written to a client. Callers keep it small: they take nothing from the broker while frames wait.
pub(crate) struct Outbox<T> {
    sender: mpsc::Sender<Result<T, Status>>,
    /// Resolves when the client is gone. The future is created once and reused, since a stream polls it for every frame.
    closed: WhenWoken<BoxFuture<'static, ()>>,
    waiting: VecDeque<T>,
    /// Since when frames have been waiting without progress.
    waiting_since: Option<Instant>,
    /// How long frames may wait without progress.
    patience: Duration,
    /// Why the stream ended, for a client that reads again after it was cut off.
    final_status: Arc<OnceLock<Status>>,
}

impl<T: Send + 'static> Outbox<T> {
    /// An outbox and the stream that it feeds.
    pub(crate) fn new(slots: Slots) -> (Self, Frames<T>) {
        let (sender, frames) = mpsc::channel(limits::FRAMES_WAITING_MAX);
        let final_status = Arc::new(OnceLock::new());
        let last = Arc::clone(&final_status);
        let last = stream::once(async move {
            drop(slots);
            last.get().cloned().map(Err)
        });
        let frames = ReceiverStream::new(frames).chain(last.filter_map(std::future::ready));
        let watched = sender.clone();
        (
            Self {
                sender,
                closed: WhenWoken::new(async move { watched.closed().await }.boxed()),
                waiting: VecDeque::new(),
                waiting_since: None,
                patience: limits::SLOW_READER_MAX,
                final_status,
            },
            Box::pin(frames),
        )
    }

    /// Lets the client be silent for `time`, a consumer's lease, if that is longer than the default.
    pub(crate) fn bear_silence_for(&mut self, time: Duration) {
        self.patience = time.max(limits::SLOW_READER_MAX);
    }

    pub(crate) fn push(&mut self, frame: T) {
        self.waiting.push_back(frame);
    }

    /// The newest unsent frame, so that the caller can merge more into it.
    pub(crate) fn last_mut(&mut self) -> Option<&mut T> {
        self.waiting.back_mut()
    }

    /// Sends as many frames as the channel has room for, without waiting. Returns how full the outbox still is.
    pub(crate) fn hand_over(&mut self) -> Buffered {
        while !self.waiting.is_empty()
            && let Ok(permit) = self.sender.try_reserve()
            && let Some(frame) = self.waiting.pop_front()
        {
            self.waiting_since = None;
            permit.send(Ok(frame));
        }
        match self.waiting.len() {
            0 => Buffered::Nothing,
            1..limits::FRAMES_WAITING_MAX => Buffered::Some,
            _ => Buffered::Full,
        }
    }

    /// Sends the first frame as soon as the channel has room. If no frame waits, resolves only when the client is gone. Cancel safe.
    pub(crate) async fn advance(&mut self) -> Result<(), Gone> {
        if self.waiting.is_empty() {
            self.gone().await;
            return Err(Gone);
        }
        let stuck_at = self.stuck_at();
        let permit = match self.sender.try_reserve() {
            Ok(permit) => permit,
            Err(_) => {
                let permit = tokio::time::timeout_at(stuck_at, self.sender.reserve()).await;
                let Ok(permit) = permit else {
                    tracing::info!("a client is not reading its responses and is disconnected");
                    // Cannot fail: this is the only place that sets the status.
                    let _ = self.final_status.set(cut_off(self.patience).into_status());
                    return Err(Gone);
                };
                permit.map_err(|_| Gone)?
            }
        };
        self.waiting_since = None;
        if let Some(frame) = self.waiting.pop_front() {
            permit.send(Ok(frame));
        }
        Ok(())
    }

    /// Restarts the slow-reader timeout, since the client has shown that it is alive and still processing earlier frames.
    pub(crate) fn heard(&mut self) {
        self.waiting_since = None;
    }

    /// When a client that reads nothing and says nothing is cut off.
    fn stuck_at(&mut self) -> Instant {
        let since = *self.waiting_since.get_or_insert_with(Instant::now);
        since + self.patience
    }

    /// Resolves when the client is gone.
    pub(crate) async fn gone(&mut self) {
        if !self.sender.is_closed() {
            (&mut self.closed).await;
        }
    }

    /// Writes the waiting frames, then ends the stream with a problem or with OK.
    pub(crate) async fn end(mut self, end: Result<(), Problem>) {
        let all = async {
            while !self.waiting.is_empty() {
                self.advance().await?;
            }
            match end {
                Ok(()) => Ok(()),
                Err(problem) => self
                    .sender
                    .send(Err(problem.into_status()))
                    .await
                    .map_err(|_| Gone),
            }
        };
        // Ignore a timeout: a client that has stopped reading simply misses the final status.
        let _ = tokio::time::timeout(limits::LAST_FRAMES_MAX, all).await;
    }
}

fn cut_off(after: Duration) -> Problem {
    let message = format!(
        "the streaming call was closed: for {} s its client neither read nor sent anything; open it again",
        after.as_secs()
    );
    Problem::new(Reason::OutcomeUnknown, message).retry_after(limits::RETRY_AFTER)
}

/// The client is gone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Gone;

/// Why a stream ends early.
pub(crate) enum End {
    /// An error that is sent to the client.
    Problem(Problem),
    /// The client is gone, or reads nothing.
    Gone,
}

impl From<Problem> for End {
    fn from(problem: Problem) -> Self {
        Self::Problem(problem)
    }
}

impl From<Gone> for End {
    fn from(_: Gone) -> Self {
        Self::Gone
    }
}

/// The refusal of a stream that does not begin with `open`, or sends it again.
pub(crate) fn first_frame_missing() -> Problem {
    Problem::invalid_field("open", "the first frame of the stream, and only the first")
}

/// Waits for the client's first frame, for at most `OPEN_WAIT_MAX`.
pub(crate) async fn first_frame<T: Message + Default>(
    frames: &mut Streaming<Bytes>,
) -> Result<T, Problem> {
    let first = tokio::time::timeout(limits::OPEN_WAIT_MAX, next_frame(frames)).await;
    first.unwrap_or(Ok(None))?.ok_or_else(first_frame_missing)
}

/// The client's next frame, or `None` if the client has closed its side of the stream. Cancel safe.
pub(crate) async fn next_frame<T: Message + Default>(
    frames: &mut Streaming<Bytes>,
) -> Result<Option<T>, Problem> {
    let frame = next_encoded(frames).await?.map(T::decode);
    frame.transpose().map_err(|_| malformed())
}

/// Like [`next_frame`], without decoding it.
pub(crate) async fn next_encoded(frames: &mut Streaming<Bytes>) -> Result<Option<Bytes>, Problem> {
    frames
        .message()
        .await
        .map_err(|status| problem_of(status.code(), status.message()))
}

/// Returns a frame that has already arrived, without waiting.
pub(crate) fn frame_at_hand<T: Message + Default>(
    frames: &mut Streaming<Bytes>,
) -> Option<Result<Option<T>, Problem>> {
    next_frame(frames).now_or_never()
}

#[cfg(test)]
mod tests {
    use ticketrail_broker::Cap;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn who_does_not_read_is_cut_off_and_told_so() {
        let (cap, name, namespace) = (Cap::new(Bound::Consumers, 1), "mail", "shop");
        let slot = || cap.try_take(Holder { name, namespace }, 1);
        let slots = Slots(Arc::new(Mutex::new(vec![slot().unwrap()])));
        let (mut outbox, mut frames) = Outbox::new(slots);
        let much = limits::FRAMES_WAITING_MAX + 2;
        (0..much).for_each(|place| outbox.push(place));
        let began = Instant::now();
        let end = async {
            loop {
                outbox.advance().await?;
            }
        };
        let end: Result<(), Gone> = end.await;
        assert_eq!(end, Err(Gone));
        assert_eq!(began.elapsed(), limits::SLOW_READER_MAX);
        drop(outbox);
        assert!(slot().is_none(), "its unread frames keep the slot");
        for place in 0..limits::FRAMES_WAITING_MAX {
            assert_eq!(frames.next().await.unwrap().unwrap(), place);
        }
        let told = frames.next().await.unwrap().unwrap_err();
        assert!(told.message().contains("was closed"), "{told}");
        assert!(frames.next().await.is_none() && slot().is_some());
    }

    #[tokio::test(start_paused = true)]
    async fn a_consumer_may_be_silent_for_as_long_as_its_lease() {
        let lease = 5 * limits::SLOW_READER_MAX;
        let (mut outbox, _frames) = Outbox::new(Slots::default());
        outbox.bear_silence_for(lease);
        (0..=limits::FRAMES_WAITING_MAX).for_each(|place| outbox.push(place));
        let began = Instant::now();
        while outbox.advance().await.is_ok() {}
        assert_eq!(began.elapsed(), lease);
    }
}
