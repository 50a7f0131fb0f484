//! Finds the messages that contain a text, in one queue or in all. There is no index: a search reads the log.
//!
//! `cursor` picks the next queue. The state lists that queue's messages as consecutive runs, and a scanner (`bodies/text_search.rs`) finds
//! the matches among them. `throttle` slows the search down while the node has other work.

mod cursor;
mod throttle;

use std::sync::Arc;
use std::time::Duration;

use ticketrail_core::{MessageRun, Offset, QueueId, QueueView, Right, State};
use ticketrail_proto::error::{Problem, Reason};
use ticketrail_proto::v1;
use tokio::time::Instant;

pub use self::cursor::SearchCursor;
use self::cursor::{Rest, Unlisted};
use self::throttle::Throttle;
use crate::bodies::{Entry, NotRead, Scanner};
use crate::broker::Broker;
use crate::broker::authorized::AuthorizedBroker;
use crate::input::check;
use crate::input::message::read_message;
use crate::input::namespace::namespace_or_default;
use crate::input::search_text::{SearchText, TextMatch};
use crate::input::valid::Valid;
use crate::log::visibility::Visibility;
use crate::runtime::half_way;

/// How long one call searches.
const CALL_TIME: Duration = Duration::from_secs(1);
/// How many runs are examined per lock of the state. No entry is applied meanwhile.
const LOOK_RUNS: usize = 256;

/// The queues of a search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SearchScope<'a> {
    /// All queues of the cluster.
    Everywhere,
    /// All queues of a namespace.
    Namespace(&'a str),
    /// One queue, by its namespace and its name.
    Queue(&'a str, &'a str),
}

impl<'a> Valid<SearchScope<'a>> {
    /// All namespaces, one namespace, or one queue if `queue` is not empty.
    ///
    /// # Errors
    /// A name is invalid, or is given with `all_namespaces`.
    pub fn search_scope(
        all_namespaces: bool,
        namespace: &'a str,
        queue: &'a str,
    ) -> Result<Self, Problem> {
        let alone = |field| Problem::invalid_field(field, "empty together with `all_namespaces`");
        let scope = match (all_namespaces, namespace, queue) {
            (true, "", "") => Ok(SearchScope::Everywhere),
            (true, "", _) => Err(alone("queue")),
            (true, _, _) => Err(alone("namespace")),
            (false, _, "") => {
                check::namespace(namespace).map(|()| SearchScope::Namespace(namespace))
            }
            (false, _, _) => {
                check::queue(namespace, queue, "queue")?;
                Ok(SearchScope::Queue(namespace, queue))
            }
        };
        scope.map(Self)
    }
}

/// How far one call of a search has come.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SearchProgress {
    /// The number of messages that this call searched.
    pub messages: u64,
    /// The number of messages that were skipped because this node cannot read them.
    pub unreadable: u64,
    /// The cursor for the next call; `None` if the search is complete.
    pub rest: Option<SearchCursor>,
}

/// Whether a page has taken a match.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Offered {
    /// The page took the match and has room for more.
    Taken,
    /// The page took the match and is now full.
    TakenAsLast,
    /// The match does not fit. The next call finds it again.
    Refused,
}

/// One call of a search.
struct Search<'a, F> {
    broker: &'a Broker,
    scope: SearchScope<'a>,
    visibility: Visibility,
    text: Arc<SearchText>,
    scanner: Scanner<'a>,
    throttle: Throttle<'a>,
    take: F,
    searched: SearchProgress,
    ends_at: Instant,
    deadline: Instant,
}

/// Why a call ends before its time is over.
enum End {
    PageIsFull,
    /// An error. A call that has already made progress returns that instead; if the error persists, the next call reports it.
    Failed(Problem),
}

impl AuthorizedBroker {
    /// Searches for about a second, from the beginning or from the `rest` of the call before, and gives each match to `take`.
    /// Only queues at which the caller may peek are searched and counted.
    ///
    /// # Errors
    /// No such namespace or queue; no leader in time; too many searches at once; the disk does not answer.
    pub async fn search(
        &self,
        Valid(scope): Valid<SearchScope<'_>>,
        text: SearchText,
        rest: Option<SearchCursor>,
        deadline: Instant,
        take: impl FnMut(v1::MessageMatch) -> Offered,
    ) -> Result<SearchProgress, Problem> {
        let one_queue = self.find_scope(scope, deadline).await?;
        let (text, scanners) = (Arc::new(text), &self.broker().browsed().scanners);
        let scanner = scanners.take(self.replica(), Arc::clone(&text), half_way(deadline));
        let mut search = Search {
            broker: self.broker(),
            scope,
            visibility: self.visibility(),
            scanner: scanner.await?,
            text,
            throttle: Throttle::new(&self.log().hub, scanners),
            take,
            searched: SearchProgress::default(),
            ends_at: half_way(deadline).min(Instant::now() + CALL_TIME),
            deadline,
        };
        let mut cursor = match rest.or(one_queue) {
            Some(cursor) => cursor,
            None => search.count().await,
        };
        self.replica().with_state(|state| {
            cursor.measure(state, |view| scope.contains(&search.visibility, view))
        });
        let ended = search.run(&mut cursor).await;
        let mut searched = search.searched;
        searched.rest = (!cursor.is_done()).then_some(cursor);
        if searched.rest.is_some() {
            search.scanner.keep();
        }
        match ended {
            Err(End::Failed(problem)) if searched.messages + searched.unreadable == 0 => {
                Err(problem)
            }
            _ => Ok(searched),
        }
    }

    /// Catches up with all writes confirmed before this call. Returns a cursor if the scope is a single queue.
    async fn find_scope(
        &self,
        scope: SearchScope<'_>,
        deadline: Instant,
    ) -> Result<Option<SearchCursor>, Problem> {
        if let SearchScope::Queue(namespace, queue) = scope {
            let cursor = |_: &State, view: QueueView<'_>| Some(SearchCursor::of_queue(&view));
            let found = self.read_queue(Right::Peek, namespace, queue, deadline, cursor);
            return found.await;
        }
        let caller = self.caller();
        if let Some(namespace) = scope.namespace() {
            caller.require_somewhere(Right::Peek, namespace).await?;
            return self.read_namespace(namespace, deadline, |_, _| None).await;
        }
        self.log().read_barrier(deadline).await?;
        let rights = caller.row();
        let mut rights = rights.permissions.iter().map(|given| given.right);
        if !rights.any(|right| matches!(right, Right::Peek | Right::Admin)) {
            let namespace = namespace_or_default("");
            caller.require_somewhere(Right::Peek, namespace).await?;
        }
        Ok(None)
    }
}

impl<'a> SearchScope<'a> {
    fn namespace(self) -> Option<&'a str> {
        match self {
            Self::Everywhere => None,
            Self::Namespace(namespace) | Self::Queue(namespace, _) => {
                Some(namespace_or_default(namespace))
            }
        }
    }

    fn contains(self, visibility: &Visibility, view: &QueueView<'_>) -> bool {
        let is_other_queue = matches!(self, Self::Queue(_, queue) if queue != view.name);
        view.group.is_none()
            && !is_other_queue
            && self.namespace().is_none_or(|name| name == view.namespace)
            && visibility.may(Right::Peek, view.namespace, view.name)
    }
}

impl<F: FnMut(v1::MessageMatch) -> Offered> Search<'_, F> {
    /// Counts the queues and messages to search, and returns the initial cursor. Only the first call of a search does this.
    async fn count(&mut self) -> SearchCursor {
        let (replica, mut all) = (self.broker.replica(), Unlisted::default());
        while replica.with_state(|state| all.count(state, |view| self.is_asked(view))) {
            self.throttle.step().await;
        }
        SearchCursor::of_all(all)
    }

    async fn run(&mut self, cursor: &mut SearchCursor) -> Result<(), End> {
        let replica = self.broker.replica();
        while !cursor.is_done() {
            if let Some(rest) = &mut cursor.current {
                let looked = self.look(rest).await;
                cursor.current.take_if(|rest| rest.from >= rest.end);
                looked?;
            } else {
                replica.with_state(|state| cursor.advance(state, |view| self.is_asked(view)));
            }
            if self.is_over() {
                break;
            }
            self.throttle.step().await;
        }
        Ok(())
    }

    /// Searches the next runs of a queue.
    async fn look(&mut self, rest: &mut Rest) -> Result<(), End> {
        let runs = |state: &State| state.runs(rest.queue, rest.from, rest.end, LOOK_RUNS);
        let runs = self.broker.replica().with_state(runs);
        let are_all = runs.len() < LOOK_RUNS;
        for run in runs {
            rest.from = run.first_offset;
            let index = run.body.position.index;
            // The archive has a queue's part of an entry, so what a scan finds holds only for this run.
            let is_archived = self.broker.browsed().may_be_archived(index);
            let is_known = !is_archived && self.scanner.knows(index);
            let mut part = None;
            if is_known
                || self
                    .scan(run, rest, is_archived.then_some(&mut part))
                    .await?
            {
                while let Some(offset) = self.next_match(run, rest.from, part.as_ref()) {
                    self.pass(rest, offset);
                    self.offer(rest).await?;
                    if self.is_over() {
                        return Ok(());
                    }
                    self.throttle.step().await;
                }
                self.pass(rest, run.first_offset.plus(run.count.into()));
            }
            // Skip the time checks for a run that is already scanned: handling it is cheaper than reading the clock.
            if !is_known {
                if self.is_over() {
                    return Ok(());
                }
                self.throttle.step().await;
            }
        }
        if are_all {
            rest.from = rest.end;
        }
        Ok(())
    }

    /// Scans the log entry that contains a run of messages. If the entry is unreadable, skips the run and returns `false`.
    /// If it may be in the archive, the run's messages are put into `part` instead.
    async fn scan(
        &mut self,
        run: MessageRun,
        rest: &mut Rest,
        part: Option<&mut Option<Entry>>,
    ) -> Result<bool, End> {
        let (bodies, until) = (self.broker.browsed(), half_way(self.deadline));
        let read = match part {
            Some(part) => bodies
                .read(run.body, run.count, until)
                .await
                .map(|entry| *part = Some(entry)),
            None => self.scanner.scan(run.body.position.index, until).await,
        };
        let unreadable = match read {
            Ok(()) => return Ok(true),
            Err(why @ (NotRead::Late | NotRead::Unavailable(_))) => {
                return Err(End::Failed(why.into_problem()));
            }
            Err(NotRead::Unreadable(unreadable)) => unreadable,
        };
        let end = run.first_offset.plus(run.count.into());
        // Count only messages still in the queue as unreadable: the bytes of settled messages may legitimately be gone.
        let live = |state: &State| state.runs(rest.queue, run.first_offset, end, LOOK_RUNS);
        let live = self.broker.replica().with_state(live);
        let live: u64 = live.iter().map(|run| u64::from(run.count)).sum();
        if live > 0 && self.searched.unreadable == 0 {
            // `into_problem` logs the failure. Do that only once per call.
            drop(unreadable.into_problem());
        }
        self.searched.unreadable += live;
        rest.skip_to(end);
        Ok(false)
    }

    /// The first message of a scanned run, at or after `from`, that contains the search text or whose id equals it.
    fn next_match(&self, run: MessageRun, from: Offset, part: Option<&Entry>) -> Option<Offset> {
        let done = u32::try_from(from.0 - run.first_offset.0).ok()?;
        let mut body = run.body;
        body.item += done;
        let by_text = self.scanner.first_match(part, body, run.count - done);
        let by_text = by_text.map(|nth| u64::from(done + nth));
        let id = self.text.id();
        let by_id = id.and_then(|id| id.0.checked_sub(run.first_message_id.0));
        let by_id = by_id.filter(|nth| (done.into()..run.count.into()).contains(nth));
        let nth = by_text.into_iter().chain(by_id).min()?;
        Some(run.first_offset.plus(nth))
    }

    /// Counts the messages of one run up to an offset as searched.
    fn pass(&mut self, rest: &mut Rest, to: Offset) {
        self.searched.messages += rest.skip_to(to);
    }

    /// Offers the message at `rest.from` to the result page, and advances past it.
    async fn offer(&mut self, rest: &mut Rest) -> Result<(), End> {
        let next = rest.from.plus(1);
        let found = self
            .broker
            .matched(rest.queue, rest.from, &self.text, self.deadline);
        let taken = found
            .await
            .map(|found| found.map_or(Offered::Taken, &mut self.take));
        match taken {
            Ok(Offered::Taken) => self.pass(rest, next),
            Ok(Offered::TakenAsLast) => {
                self.pass(rest, next);
                return Err(End::PageIsFull);
            }
            Ok(Offered::Refused) => return Err(End::PageIsFull),
            Err(problem) if problem.reason() == Reason::Corrupt => {
                self.searched.unreadable += rest.skip_to(next);
            }
            Err(problem) => return Err(End::Failed(problem)),
        }
        Ok(())
    }

    fn is_asked(&self, view: &QueueView<'_>) -> bool {
        self.scope.contains(&self.visibility, view)
    }

    fn is_over(&self) -> bool {
        Instant::now() >= self.ends_at
    }
}

impl Broker {
    /// Loads the search result for a matching message; `None` if the message is gone.
    async fn matched(
        &self,
        queue: QueueId,
        offset: Offset,
        text: &SearchText,
        deadline: Instant,
    ) -> Result<Option<v1::MessageMatch>, Problem> {
        let look = |state: &State| {
            let view = state.queue_by_id(queue)?;
            let peeked = state.peek(queue, None, offset, 1).pop();
            let peeked = peeked
                .filter(|peeked| peeked.offset == offset && !state.is_deleted(queue, offset))?;
            let (letters, _) = state.dead_letters(queue, offset, 1, 1);
            let is_dead_letter = letters.iter().any(|letter| letter.offset == offset);
            let names = (view.namespace.to_owned(), view.name.to_owned());
            Some((names, peeked, is_dead_letter))
        };
        let Some((names, peeked, is_dead_letter)) = self.replica().with_state(look) else {
            return Ok(None);
        };
        let Some(message) = self.peeked_message(queue, peeked, deadline).await? else {
            return Ok(None);
        };
        let id = message.peeked.message_id;
        let found = match text.id() == Some(id) {
            true => Some(TextMatch {
                part: v1::MatchedPart::Id,
                excerpt: id.to_string(),
            }),
            false => text.find(
                &message.routing_key,
                &read_message(message.message.clone())?,
            ),
        };
        let Some(found) = found else { return Ok(None) };
        let mut shown = message.into_public(true)?;
        shown.message = shown.message.map(|whole| v1::Message {
            properties: whole.properties,
            ..v1::Message::default()
        });
        Ok(Some(v1::MessageMatch {
            namespace: names.0,
            queue: names.1,
            message: Some(shown),
            part: found.part as i32,
            excerpt: found.excerpt,
            dead_letter: is_dead_letter,
        }))
    }
}
