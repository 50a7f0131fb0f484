//! The waits between two batches of a backlog: for the disk read, and for the throttle.
//!
//! If the disk hangs, leases would expire repeatedly until the queue gives up on messages that nobody has seen. So the consumer ends
//! before its leases expire, and releases its undelivered messages without counting a delivery.

use std::sync::Arc;

use futures::FutureExt;
use futures::future::BoxFuture;
use ticketrail_core::Grant;
use ticketrail_proto::error::Problem;
use tokio::time::{Instant, sleep_until};

use super::Attachment;
use crate::bodies::{Entry, NotRead};
use crate::consuming::Deliverer;
use crate::consuming::deliver::Seen;
use crate::consuming::unseen::GIVE_BACK_MAX;

/// A pending wait between two batches. It is stored in the attachment, so that it survives a cancelled call of `next`.
pub(super) type Wait = BoxFuture<'static, Waited>;

/// How a wait ended.
pub(super) enum Waited {
    Paused,
    Read(Grant, Result<Option<Entry>, NotRead>),
    /// A disk read timed out, and further grants have been stopped.
    Stopped(NotRead),
    GivenBack(NotRead),
}

pub(super) fn read(deliverer: &Arc<Deliverer>, grant: Grant, seen: Seen) -> Wait {
    let deliverer = Arc::clone(deliverer);
    Box::pin(async move {
        let read = deliverer
            .bodies
            .entry(&grant, seen.reads_until(&grant))
            .await;
        Waited::Read(grant, read)
    })
}

pub(super) fn pause(until: Instant) -> Wait {
    sleep_until(until).map(|()| Waited::Paused).boxed()
}

impl Attachment {
    /// Finishes all pending waits, and returns the entry that was read, with the grant that it was read for. Cancel safe.
    pub(super) async fn waited(&mut self) -> Result<Option<(Grant, Entry)>, Problem> {
        while let Some(wait) = &mut self.wait {
            let waited = wait.await;
            self.wait = None;
            match waited {
                Waited::Paused => {}
                Waited::Read(grant, Ok(Some(entry))) => {
                    return Ok(Some((grant, entry)));
                }
                Waited::Read(gone, Ok(None)) => {
                    if self
                        .grants
                        .front()
                        .is_some_and(|(first, _, _)| *first == gone)
                    {
                        self.grants.pop_front();
                    }
                }
                Waited::Read(_, Err(why @ (NotRead::Late | NotRead::Unavailable(_)))) => {
                    self.wait = Some(self.stop(why));
                }
                Waited::Read(_, Err(not_read)) => return Err(not_read.into_problem()),
                Waited::Stopped(why) => self.wait = Some(self.give_back(why)),
                Waited::GivenBack(why) => return Err(why.into_problem()),
            }
        }
        Ok(None)
    }

    fn stop(&self, why: NotRead) -> Wait {
        let (handle, deadline) = (self.handle.clone(), Instant::now() + GIVE_BACK_MAX);
        Box::pin(async move {
            match handle.set_prefetch(0, None, deadline).await {
                Ok(()) => Waited::Stopped(why),
                // Skip releasing the leases: another connection may have taken over the session, and its leases with it.
                Err(_) => Waited::GivenBack(why),
            }
        })
    }

    fn give_back(&mut self, why: NotRead) -> Wait {
        let released = self.release_unstarted(GIVE_BACK_MAX);
        released.map(|()| Waited::GivenBack(why)).boxed()
    }
}
