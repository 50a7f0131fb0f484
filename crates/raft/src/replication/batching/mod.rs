//! Batches the leader's appends to a peer, by holding some back briefly and merging them with the next.
//!
//! A request costs both sides nearly the same, whatever it contains. So two kinds of requests are held, for [`HELD_MAX`] at most:
//!
//! * **A request that only advances the commit index.** It is sent with the next entries.
//! * **Small entries for a *lagging* peer**: one whose last answer came after a majority had committed without it. That peer then writes
//!   and syncs several entries at once.
//!
//! A held request is sent early once the leader has applied an entry that a client of that peer waits for (see `commit_notices`), or if
//! the other peers have not committed its entry within [`COMMIT_WAIT_MAX`]. After [`LAGGING_FOR`] a peer stops counting as lagging,
//! so that the currently fastest peers form the majority.
//!
//! Holding requests is safe: to Raft it looks like a slow network. Consecutive requests of a stream have no gap between them, so two
//! can be merged, and the answer to the merged request implies the answers to both.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures::{Stream, StreamExt};
use openraft::raft::AppendEntriesRequest;
use openraft::{AsyncRuntime, EntryPayload, Instant};

use crate::runtime::Runtime;
use crate::state::commit_notices::AwaitedCommit;
use crate::types::{Entry, LogId, Types};

/// The longest time that a request is held back. The runtime's timers may add up to 1 ms to each duration in this module.
const HELD_MAX: Duration = Duration::from_millis(5);
/// Entries of this many bytes are sent without delay: they cost more than the per-request overhead that batching would save.
const HELD_BYTES_MAX: usize = 64 << 10;
/// How long an uncommitted entry is withheld from a lagging peer. If commits take longer than this, no peer counts as lagging.
const COMMIT_WAIT_MAX: Duration = Duration::from_millis(1);
/// How long a peer stays lagging.
const LAGGING_FOR: Duration = Duration::from_millis(100);

type Append<R> = AppendEntriesRequest<Types<R>>;
/// A timer, and when it ends.
type Alarm<R> = (
    <R as AsyncRuntime>::Instant,
    Pin<Box<<R as AsyncRuntime>::Sleep>>,
);

/// Wraps the stream of appends to one peer. Holds some requests back and merges them with the next, preserving their order.
pub(crate) struct Batcher<R: Runtime, S> {
    /// None once the stream has ended.
    requests: Option<S>,
    waited: Arc<AwaitedCommit>,
    /// Whether no request was sent yet. The first is never held, because openraft probes the peer with it.
    begins: bool,
    /// The highest commit index seen in openraft's requests.
    committed: u64,
    /// The highest commit index that was sent to the peer, along with the entries up to it.
    told: u64,
    held: Option<Held<R>>,
    /// The last entry that went out, until the peer has answered it.
    unanswered: Option<Timed<R>>,
    lagging_until: Option<R::Instant>,
    alarm: Option<Alarm<R>>,
}

struct Held<R: Runtime> {
    request: Append<R>,
    bytes: usize,
    until: R::Instant,
    /// The first held entry that is not committed yet.
    uncommitted: Option<Timed<R>>,
}

/// An entry, and the time at which a wait for it began.
struct Timed<R: Runtime> {
    index: u64,
    since: R::Instant,
}

impl<R: Runtime, S: Stream<Item = Append<R>> + Unpin> Batcher<R, S> {
    pub(crate) fn new(requests: S, waited: Arc<AwaitedCommit>) -> Self {
        Self {
            requests: Some(requests),
            waited,
            begins: true,
            committed: 0,
            told: 0,
            held: None,
            unanswered: None,
            lagging_until: None,
            alarm: None,
        }
    }

    /// Records that the peer has all entries up to index `matched` on its disk.
    pub(crate) fn answered(&mut self, matched: u64) {
        self.unanswered.take_if(|entry| entry.index <= matched);
        if matched > self.committed {
            // The peer answered before the entry was committed, so it is not lagging.
            self.lagging_until = None;
        }
    }

    /// The next request that is to go out.
    pub(crate) fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<Append<R>>> {
        while let Some(requests) = &mut self.requests {
            match requests.poll_next_unpin(context) {
                Poll::Ready(Some(request)) => {
                    if let Some(request) = self.hold(request) {
                        return Poll::Ready(Some(request));
                    }
                }
                Poll::Ready(None) => self.requests = None,
                Poll::Pending => return self.poll_held(context),
            }
        }
        Poll::Ready(self.release())
    }

    /// Holds a request back, or returns the request to send now.
    fn hold(&mut self, request: Append<R>) -> Option<Append<R>> {
        let now = R::Instant::now();
        self.note_commit(request.leader_commit.map_or(0, |id| id.index), now);
        let is_lagging = self.lagging_until.is_some();
        let may_wait = !self.begins && (request.entries.is_empty() || is_lagging);
        if self
            .held
            .as_ref()
            .is_some_and(|held| !held.is_before(&request))
        {
            // openraft leaves no gap between requests. If it did, the two would be sent separately, the second without delay.
            let before = self.release();
            self.held = Some(Held::new(request, now));
            return before;
        }
        let held = match &mut self.held {
            Some(held) => held.join(request),
            None => self.held.insert(Held::new(request, now + HELD_MAX)),
        };
        held.uncommitted
            .take_if(|entry| entry.index <= self.committed);
        if let Some(index) = last_index(&held.request).filter(|last| *last > self.committed) {
            held.uncommitted.get_or_insert(Timed { index, since: now });
        }
        match may_wait && held.bytes < HELD_BYTES_MAX {
            true => None,
            false => self.release(),
        }
    }

    /// Records a new commit index. Marks the peer as lagging if an entry was committed within `COMMIT_WAIT_MAX`, before the peer answered.
    fn note_commit(&mut self, commit: u64, now: R::Instant) {
        self.committed = self.committed.max(commit);
        self.lagging_until.take_if(|until| *until <= now);
        let overtaken = self.unanswered.take_if(|entry| entry.index <= commit);
        if overtaken.is_some_and(|entry| now < entry.since + COMMIT_WAIT_MAX) {
            self.lagging_until.get_or_insert(now + LAGGING_FOR);
        }
    }

    /// Returns the held request once somebody waits for it or its time is up.
    fn poll_held(&mut self, context: &mut Context<'_>) -> Poll<Option<Append<R>>> {
        let Some(held) = &self.held else {
            return Poll::Pending;
        };
        if self.waited.poll_beyond(self.told, context).is_ready() {
            return Poll::Ready(self.release());
        }
        let needed_at = held.uncommitted.as_ref();
        let needed_at = needed_at.map(|entry| entry.since + COMMIT_WAIT_MAX);
        let at = needed_at.map_or(held.until, |needed_at| needed_at.min(held.until));
        self.alarm.take_if(|(set, _)| *set != at);
        let set = || (at, Box::pin(R::sleep_until(at)));
        let (_, alarm) = self.alarm.get_or_insert_with(set);
        alarm.as_mut().poll(context).map(|()| {
            if needed_at == Some(at) {
                self.lagging_until = None;
            }
            self.release()
        })
    }

    fn release(&mut self) -> Option<Append<R>> {
        let Held { request, .. } = self.held.take()?;
        self.alarm = None;
        self.begins = false;
        let end = end_of(&request).map(|id| id.index);
        let commit = request.leader_commit.map(|id| id.index);
        self.told = self.told.max(commit.min(end).unwrap_or(0));
        if let Some(index) = last_index(&request).filter(|last| *last > self.committed) {
            let since = R::Instant::now();
            self.unanswered = Some(Timed { index, since });
        }
        Some(request)
    }
}

impl<R: Runtime> Held<R> {
    fn new(request: Append<R>, until: R::Instant) -> Self {
        Self {
            bytes: request.entries.iter().map(weight).sum(),
            request,
            until,
            uncommitted: None,
        }
    }

    /// Whether a request begins where this one ends.
    fn is_before(&self, next: &Append<R>) -> bool {
        next.prev_log_id == end_of(&self.request) && next.vote == self.request.vote
    }

    fn join(&mut self, mut next: Append<R>) -> &mut Self {
        self.bytes += next.entries.iter().map(weight).sum::<usize>();
        self.request.entries.append(&mut next.entries);
        self.request.leader_commit = next.leader_commit;
        self
    }
}

/// Where the peer's log ends once it has taken a request.
pub(crate) fn end_of<R: Runtime>(request: &Append<R>) -> Option<LogId> {
    let last = request.entries.last().map(|entry| entry.log_id);
    last.or(request.prev_log_id)
}

fn last_index<R: Runtime>(request: &Append<R>) -> Option<u64> {
    request.entries.last().map(|entry| entry.log_id.index)
}

/// What an entry counts towards [`HELD_BYTES_MAX`]. Raft's own entries are never held.
fn weight(entry: &Entry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(payload) => payload.0.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => HELD_BYTES_MAX,
    }
}

#[cfg(test)]
mod tests;
