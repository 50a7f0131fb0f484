//! Decides when a client that holds memory and makes no progress is given up.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::time::{Instant, Sleep, sleep};

use crate::limits::{PROGRESS_BYTES_MIN, STALL_LOOK, STALL_MAX};

/// Measures for how long a client has made no progress. It counts checks, so a node that stood still blames no client for that time.
#[derive(Debug, Default)]
pub struct Stall {
    next_look: Option<Pin<Box<Sleep>>>,
    /// Whether `next_look` was set during this stall.
    has_begun: bool,
    lasted: Duration,
    lasted_while_short: Duration,
    progress_bytes: usize,
}

impl Stall {
    /// Records that the client has sent or taken so many bytes.
    #[inline]
    pub fn note_progress(&mut self, bytes: usize) {
        self.progress_bytes += bytes;
        if self.progress_bytes >= PROGRESS_BYTES_MIN {
            self.end();
        }
    }

    /// Records that the client owes nothing.
    #[inline]
    pub fn end(&mut self) {
        (self.lasted, self.lasted_while_short) = Default::default();
        (self.has_begun, self.progress_bytes) = (false, 0);
    }

    /// Whether the next poll will count more time.
    pub fn is_due(&self) -> bool {
        self.has_begun && self.next_look.as_ref().is_some_and(|it| it.is_elapsed())
    }

    /// Call this while waiting for the client. Ready after `max`, and after a few seconds if the memory that it holds `is_short` meanwhile.
    pub fn poll_overdue(
        &mut self,
        cx: &mut Context<'_>,
        max: Option<Duration>,
        is_short: &dyn Fn() -> bool,
    ) -> Poll<()> {
        let look = self
            .next_look
            .get_or_insert_with(|| Box::pin(sleep(STALL_LOOK)));
        if !std::mem::replace(&mut self.has_begun, true) {
            look.as_mut().reset(Instant::now() + STALL_LOOK);
        }
        while max.is_none_or(|max| self.lasted < max) && self.lasted_while_short < STALL_MAX {
            ready!(look.as_mut().poll(cx));
            look.as_mut().reset(Instant::now() + STALL_LOOK);
            self.lasted += STALL_LOOK;
            self.lasted_while_short = match is_short() {
                true => self.lasted_while_short + STALL_LOOK,
                false => Duration::ZERO,
            };
        }
        Poll::Ready(())
    }

    /// Whether a stall is overdue only because memory is short.
    pub fn is_for_shortage(&self) -> bool {
        self.lasted_while_short >= STALL_MAX
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::time::timeout;

    use super::*;

    /// The seconds after which a client that sends `bytes` each second is given up, if that is within ten minutes.
    async fn given_up_after(bytes: usize, max: Option<u64>, is_short: bool) -> Option<u64> {
        let (mut stall, began) = (Stall::default(), Instant::now());
        for _ in 0..600 {
            let overdue =
                poll_fn(|cx| stall.poll_overdue(cx, max.map(Duration::from_secs), &|| is_short));
            if timeout(Duration::from_secs(1), overdue).await.is_ok() {
                return Some(began.elapsed().as_secs());
            }
            stall.note_progress(bytes);
        }
        None
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_client_has_less_time_while_memory_is_short() {
        assert_eq!(given_up_after(0, Some(60), false).await, Some(60));
        assert_eq!(given_up_after(0, None, false).await, None);
        assert_eq!(given_up_after(0, None, true).await, Some(3));
        assert_eq!(given_up_after(1, Some(60), false).await, Some(60));
        assert_eq!(
            given_up_after(PROGRESS_BYTES_MIN, Some(60), true).await,
            None
        );
    }
}
