//! The messages of an answer, whose bytes are read on demand.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use ticketrail_core::{BodyRef, Located, State};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use ticketrail_raft::Pinned;
use tokio::time::{Instant, sleep};

use super::fetched::{Fetched, NotFetched};
use crate::bodies::{Bodies, Entry, NotRead};
use crate::input::message::read_message;
use crate::usage::spans::{Span, Tracer, sampled_parent};

/// How long the disk may take for one entry. A message that was popped cannot be asked for again, so this is generous.
const DISK_WAIT_MAX: Duration = Duration::from_secs(30);
/// The pause before the archive is asked again.
const AGAIN_AFTER: Duration = Duration::from_millis(500);

/// The messages of an answer. Their bytes are read on demand, and stay readable while this value exists, even if they have left their queue.
pub struct FoundMessages {
    pinned: Pinned,
    /// How many of the pinned messages are in the answer.
    count: usize,
    bodies: Arc<Bodies>,
    /// The messages that are in memory, by their index.
    fetched: BTreeMap<usize, Bytes>,
    /// The entry that was read last, with its index. Neighbours usually share one.
    last: Option<(u64, Entry)>,
    /// Gets a span for each sampled message that is read, with the name of their queue.
    tracer: Option<(Arc<dyn Tracer>, String)>,
}

impl FoundMessages {
    /// `state` has the messages, or they have left it in the entry that is being applied.
    pub(super) fn new(bodies: &Arc<Bodies>, state: &State, located: &[Located]) -> Self {
        Self {
            pinned: bodies.replica.pin(state, located.into()),
            count: located.len(),
            bodies: Arc::clone(bodies),
            fetched: BTreeMap::new(),
            last: None,
            tracer: None,
        }
    }

    /// Keeps in memory what the call has fetched, and all other messages from before the log index `end`. An error has the index of the
    /// message at which this has stopped.
    pub(super) async fn fetch(
        &mut self,
        fetched: &mut Fetched,
        end: u64,
    ) -> Result<(), (usize, NotFetched)> {
        for (index, message) in self.pinned.messages().iter().enumerate() {
            let Some(body) = message.body else { continue };
            if body.position.index < end {
                let added = fetched.add(&self.bodies, body).await;
                added.map_err(|why| (index, why))?;
            }
            self.fetched.extend(fetched.get(body).map(|it| (index, it)));
        }
        Ok(())
    }

    pub(super) fn truncate(&mut self, count: usize) {
        self.count = self.count.min(count);
    }

    pub(super) fn trace_as_delivered(&mut self, tracer: &Arc<dyn Tracer>, queue: &str) {
        self.tracer = Some((Arc::clone(tracer), queue.to_owned()));
    }

    /// The messages. One without a `body` is deleted.
    #[must_use]
    pub fn located(&self) -> &[Located] {
        &self.pinned.messages()[..self.count]
    }

    /// Reads the message at this index of [`Self::located`]. Does not wait if its entry is in memory.
    ///
    /// # Errors
    /// The message is deleted; the disk is too slow or damaged; a snapshot has replaced this node's state.
    pub async fn read(&mut self, index: usize) -> Result<v1::Message, Problem> {
        let found = self.located().get(index);
        let (id, body) = (found.map(|it| it.id.0), found.and_then(|it| it.body));
        let body =
            body.ok_or_else(|| Problem::new(Reason::MessageNotFound, "the message is deleted"))?;
        let message = read_message(match self.fetched.remove(&index) {
            Some(fetched) => fetched,
            None => self.stored(body).await?,
        })?;
        if let Some((tracer, queue)) = &self.tracer
            && let Some(parent) = sampled_parent(&message)
        {
            tracer.record(Span::unleased_delivery(queue, id, parent));
        }
        Ok(message)
    }

    async fn stored(&mut self, body: BodyRef) -> Result<Bytes, Problem> {
        let index = body.position.index;
        let entry = match self.last.take() {
            Some((last, entry)) if last == index && entry.covers(body, 1) => entry,
            _ => self.entry(body).await?,
        };
        let stored = entry.message(body);
        self.last = Some((index, entry));
        stored.map_err(|why| self.problem(why))
    }

    #[inline(never)]
    fn entry(&self, body: BodyRef) -> BoxFuture<'_, Result<Entry, Problem>> {
        Box::pin(async move {
            let until = Instant::now() + DISK_WAIT_MAX;
            loop {
                match self.bodies.read(body, 1, until).await {
                    Err(NotRead::Unavailable(_)) if Instant::now() < until => {
                        sleep(AGAIN_AFTER).await
                    }
                    read => return read.map_err(|why| self.problem(why)),
                }
            }
        })
    }

    fn problem(&self, why: NotRead) -> Problem {
        let message =
            "this node fell behind the cluster, and no longer has the messages of this answer";
        match self.pinned.is_broken() {
            true => Problem::new(Reason::OutcomeUnknown, message),
            false => why.into_problem(),
        }
    }
}

impl fmt::Debug for FoundMessages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.located()).finish()
    }
}
