//! Fetches messages for a consumer without credit: those that pass its filter, those of its key, or one at its client's request.
//!
//! The state machine cannot evaluate such a filter, because the messages of a backlog are on disk. So the consumer's node reads ahead, and
//! fetches by offset. A message that fails is read once, and never leased.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::filter::Filter;
use ticketrail_core::limits::FETCH_OFFSETS_MAX;
use ticketrail_core::{KeyHash, Offset, Peeked, QueueId, State};
use ticketrail_proto::error::Problem;
use ticketrail_proto::stored::passes_filter;
use tokio::task::yield_now;
use tokio::time::{Instant, timeout_at};

use super::reader::LOOK_MESSAGES;
use crate::bodies::NotRead;
use crate::broker::authorized::AuthorizedBroker;
use crate::consumer::Consumer;
use crate::consuming::attachment::AttachmentHandle;
use crate::hub::queue_signal::QueueSignal;
use crate::input::limits::STREAM_COMMAND_WAIT_MAX;
use crate::input::message::read_message;

/// How often a queue is looked at without a signal. A group's stream and a rate limit give none.
const LOOK_EVERY: Duration = Duration::from_millis(250);

/// Fetches for one [`Consumer`], which then delivers the messages as usual.
pub struct Picker {
    broker: AuthorizedBroker,
    handle: AttachmentHandle,
    filter: Option<Arc<Filter>>,
    /// The key that the consumer owns.
    key: Option<KeyHash>,
    /// Ranges of offsets, from first to end, whose messages have failed the filter or are gone.
    failed: BTreeMap<Offset, Offset>,
}

impl Picker {
    /// A picker for a consumer. With a filter, that must be a work queue's.
    #[must_use]
    pub fn new(consumer: &Consumer, filter: Option<Arc<Filter>>) -> Self {
        let (broker, handle) = consumer.handles();
        Self {
            broker,
            handle,
            filter,
            key: consumer.owned_key(),
            failed: BTreeMap::new(),
        }
    }

    /// Waits for messages, and leases up to `most` of them; without a filter or a key, one. Returns `false` if there were none `until` then.
    ///
    /// # Errors
    /// The session has ended; no leader in time; this node cannot read a message.
    pub async fn fetch(&mut self, most: usize, until: Option<Instant>) -> Result<bool, Problem> {
        let log = Arc::clone(self.broker.log());
        let signal = QueueSignal::of(&log.hub, self.handle.queue());
        let (mut refused, mut is_last_look) = (None, false);
        loop {
            let notified = signal.notified();
            let deadline = || Instant::now() + STREAM_COMMAND_WAIT_MAX;
            let found = self.look(most.min(FETCH_OFFSETS_MAX)).await?;
            if let Some(offsets) = found.clone() {
                if self.handle.fetch_at(offsets, deadline()).await?.0 {
                    return Ok(true);
                }
                // Another consumer was faster. If the same messages are refused twice, the queue itself delivers nothing now.
                if std::mem::replace(&mut refused, found.clone()) != found {
                    continue;
                }
            }
            if is_last_look {
                return Ok(false);
            }
            let next = Instant::now() + LOOK_EVERY;
            let _ = timeout_at(until.map_or(next, |until| until.min(next)), notified).await;
            if until.is_some_and(|until| until <= Instant::now()) {
                // "Nothing" must also hold for what was just confirmed at another node.
                log.read_barrier(deadline()).await?;
                is_last_look = true;
            }
        }
    }

    /// The offsets to fetch, which are none without a filter. `None` if a fetch would get nothing.
    async fn look(&mut self, most: usize) -> Result<Option<Vec<Offset>>, Problem> {
        let (broker, queue) = (self.broker.clone(), self.handle.queue());
        if let Some(key) = self.key {
            let waiting = |state: &State| {
                let is_served = state
                    .queue_by_id(queue)
                    .is_some_and(|it| !it.settings.paused);
                is_served.then(|| state.waiting_for(queue, key, most))
            };
            let waiting = broker.replica().with_state(waiting);
            return Ok(waiting.filter(|offsets| !offsets.is_empty()));
        }
        let Some(filter) = self.filter.clone() else {
            let has_any = |state: &State| {
                let view = state.queue_by_id(queue);
                view.is_some_and(|it| it.ready > it.waiting_for_key && !it.settings.paused)
            };
            return Ok(broker.replica().with_state(has_any).then(Vec::new));
        };
        let (mut passed, mut from) = (Vec::new(), Offset(0));
        while passed.len() < most {
            let next = |state: &State| self.unread(state, queue, &mut from, most - passed.len());
            let Some(unread) = broker.replica().with_state(next) else {
                break;
            };
            let until = Instant::now() + STREAM_COMMAND_WAIT_MAX;
            let mut browser = broker.broker().browsed().browser(until);
            for Peeked { offset, body, .. } in unread {
                let stored = browser.message(queue, offset, body).await;
                let stored = stored.map_err(NotRead::into_problem)?;
                let message = stored.map(|it| read_message(it.message.clone()));
                match message.transpose()? {
                    Some(message) if passes_filter(&message, &filter) => passed.push(offset),
                    _ => self.note_failure(offset),
                }
                if passed.len() == most {
                    break;
                }
            }
            yield_now().await;
        }
        Ok(Some(passed).filter(|passed| !passed.is_empty()))
    }

    /// The next messages that could be fetched and have not failed, after which `from` goes on. It may find none in one bounded step.
    /// `None` at the end of the queue.
    fn unread(
        &mut self,
        state: &State,
        queue: QueueId,
        from: &mut Offset,
        wanted: usize,
    ) -> Option<Vec<Peeked>> {
        let mut unread = Vec::new();
        for _ in 0..LOOK_MESSAGES {
            let Some(range) = state.fetchable(queue, *from) else {
                return Some(unread).filter(|unread| !unread.is_empty());
            };
            let before = self.failed.range(..=range.start).next_back();
            if let Some((&first, &end)) = before.filter(|(_, end)| range.start < **end) {
                *from = end;
                self.join_with_earlier(state, queue, first);
                continue;
            }
            let failed = self.failed.range(range.start..).next();
            let end = failed.map_or(range.end, |(first, _)| range.end.min(*first));
            let count = (end.0 - range.start.0).min(wanted.max(LOOK_MESSAGES / 8) as u64);
            unread.extend(state.peek(queue, None, range.start, count as usize));
            *from = range.start.plus(count);
            if unread.len() >= wanted {
                break;
            }
        }
        Some(unread)
    }

    fn note_failure(&mut self, at: Offset) {
        match self.failed.range_mut(..at).next_back() {
            Some((_, end)) if *end == at => *end = at.plus(1),
            _ => drop(self.failed.insert(at, at.plus(1))),
        }
    }

    /// Joins the range that begins at `first` with those before it that no live message separates from it. So the ranges, and the steps
    /// of a look, do not grow with the messages that have come and gone.
    fn join_with_earlier(&mut self, state: &State, queue: QueueId, mut first: Offset) {
        let next_live = |from| Some(state.peek(queue, None, from, 1).first()?.offset);
        for _ in 0..LOOK_MESSAGES {
            let Some((&earlier, &end)) = self.failed.range(..first).next_back() else {
                return;
            };
            if next_live(end).is_some_and(|live| live < first) {
                return;
            }
            let end = self.failed.remove(&first).unwrap_or(end);
            self.failed.insert(earlier, end);
            first = earlier;
        }
    }
}
