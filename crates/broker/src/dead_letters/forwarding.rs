//! Forwards one queue's dead letters to an exchange. A letter is parked in its queue until the leader has read the key and headers that
//! routing needs. A letter that no queue takes stays parked and is retried later, without blocking the others.

use std::mem;
use std::time::Duration;

use ticketrail_core::command::{DELAY_QUEUE_PREFIX, ForwardDeadLetters, Letter};
use ticketrail_core::limits::MOVED_PER_COMMAND_MAX;
use ticketrail_core::row::LabelsOf;
use ticketrail_core::version::RUN_OPTIONS;
use ticketrail_core::view::ExchangeView;
use ticketrail_core::{
    Command, DeadLetter, MessageState, Offset, Outcome, QueueId, State, split_group,
};
use tokio::time::Instant;

use super::job::{STEP_BYTES_MAX, STEP_TIME_MAX, bytes_of};
use super::tried::Tried;
use crate::bodies::Bodies;
use crate::contents::filter::MessageFilter;
use crate::contents::reader::{
    CALL_LOOKS, EXCHANGES_LOOKED_MAX, Found, PeekFilter, Reader, RoutingParts, TURN_WAIT_MAX,
};
use crate::log::Log;
use crate::publishing::extra_routing::{create_delay_queues, is_delaying};

/// The first retry delay for letters that stay parked. It doubles with each retry.
const AGAIN_MIN: Duration = Duration::from_secs(1);
const AGAIN_MAX: Duration = Duration::from_secs(30);
/// The retry delay is at least this multiple of the time that a round takes.
const AGAIN_TIMES: u32 = 10;
/// Stuck dead letters are logged only after this many tries, so that a briefly full queue causes no warning.
const TOLD_AFTER: u32 = 3;

/// The progress and retry state of forwarding one queue's dead letters to an exchange.
pub(super) struct Forwarding {
    /// When new dead letters may have arrived; `None` if all have been tried.
    new_since: Option<Instant>,
    /// The dead letters that could not be forwarded in the current round.
    tried: Tried,
    again_at: Option<Instant>,
    /// When the present round began.
    began: Instant,
    /// The number of rounds that left letters behind, since the last time all were forwarded.
    failed_rounds: u32,
    /// The longest retry delay, unless rounds are slow.
    pause_max: Duration,
    /// How long the current round has taken.
    took: Duration,
    /// Whether a round has just begun and has forwarded nothing yet.
    is_retry: bool,
    /// Whether stuck letters were logged since the last time all were forwarded.
    is_told: bool,
    /// Whether an unreadable letter was logged.
    is_unreadable_told: bool,
}

impl Forwarding {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            new_since: Some(now),
            tried: Tried::default(),
            again_at: None,
            began: now,
            failed_rounds: 0,
            pause_max: AGAIN_MAX,
            took: Duration::ZERO,
            is_retry: false,
            is_told: false,
            is_unreadable_told: false,
        }
    }

    /// When to forward next; `None` if there is nothing to try or retry.
    pub(super) fn due(&self) -> Option<Instant> {
        self.new_since.into_iter().chain(self.again_at).min()
    }

    pub(super) fn is_due(&self, now: Instant) -> bool {
        self.due().is_some_and(|due| due <= now)
    }

    /// Records that the queue may have parked new dead letters.
    pub(super) fn more_came(&mut self, now: Instant) {
        self.new_since.get_or_insert(now);
    }

    /// Notes that stuck letters may have a route now. Slow rounds are still spaced out, and a thousand new bindings do not
    /// cause a thousand retries.
    pub(super) fn routes_changed(&mut self, now: Instant) {
        if !self.tried.is_empty() && self.took * AGAIN_TIMES <= AGAIN_MIN {
            self.failed_rounds = 0;
            let soon = now.max(self.began + AGAIN_MIN);
            self.again_at = Some(self.again_at.map_or(soon, |at| at.min(soon)));
        }
    }

    /// Forwards the next batch of dead letters.
    pub(super) async fn turn(&mut self, log: &Log, browsed: &Bodies, queue: QueueId) {
        let began = Instant::now();
        if self.again_at.is_some_and(|at| at <= began) {
            self.begin_round(began);
        }
        let is_done = self.send_on(log, browsed, queue).await;
        let now = Instant::now();
        self.took += now - began;
        if is_done {
            self.pause_max = log.replica.with_state(|state| pause_max(state, queue));
            self.end_round(now);
            if self.failed_rounds >= TOLD_AFTER && !mem::replace(&mut self.is_told, true) {
                tell(log, queue);
            }
        }
    }

    fn begin_round(&mut self, now: Instant) {
        self.tried.clear();
        self.again_at = None;
        self.began = now;
        self.took = Duration::ZERO;
        self.is_retry = true;
        self.new_since = Some(now);
    }

    /// Ends a round, after all letters were tried.
    fn end_round(&mut self, now: Instant) {
        self.new_since = None;
        if self.tried.is_empty() {
            (self.failed_rounds, self.is_told) = (0, false);
        } else if self.again_at.is_none() {
            let pause = AGAIN_MIN * 2_u32.pow(self.failed_rounds.min(5));
            let pause = pause.min(self.pause_max).max(self.took * AGAIN_TIMES);
            self.again_at = Some(now + pause);
            self.failed_rounds += 1;
        }
    }

    /// Forwards some letters. Returns whether all letters have been tried.
    async fn send_on(&mut self, log: &Log, browsed: &Bodies, queue: QueueId) -> bool {
        let asked = log
            .replica
            .with_state(|state| asked_by_target(state, queue));
        let Some((asked, is_bounded)) = asked else {
            self.tried.add_all();
            return true;
        };
        let (letters, has_more) = self.read(log, browsed, queue, asked).await;
        if letters.is_empty() {
            return !has_more;
        }
        let offsets: Vec<Offset> = letters.iter().map(|letter| letter.at.offset).collect();
        let deadline = Instant::now() + STEP_TIME_MAX;
        prepare_delays(log, queue, &letters, deadline).await;
        let command = Command::ForwardDeadLetters(ForwardDeadLetters { letters });
        // A queue that bounds its letters without a route must learn of each one.
        let are_alike = asked == RoutingParts::default() && !is_bounded;
        match log.submit(&command, deadline).await {
            Ok((_, Outcome::Moved { moved, .. })) => self.note(moved, &offsets, are_alike),
            Ok(_) => self.tried.add_all(),
            Err(problem) => {
                tracing::debug!(%queue, %problem, "dead letters were not forwarded");
                self.tried.add_all();
            }
        }
        false
    }

    /// Records that `moved` of these letters were forwarded. If all letters `are_alike`, trying these is as good as trying all.
    fn note(&mut self, moved: u64, offsets: &[Offset], are_alike: bool) {
        let is_retry = mem::take(&mut self.is_retry);
        if moved > 0 {
            // Do not mark the remaining letters as tried: their target may only have lacked room for the whole batch.
            if is_retry {
                self.failed_rounds = 0;
            }
            return;
        }
        if are_alike && offsets.len() >= MOVED_PER_COMMAND_MAX {
            // All letters take the same route, and a full batch has failed on it, so skip the rest until the next round.
            self.tried.add_all();
        }
        offsets.iter().for_each(|at| self.tried.add(*at));
    }

    /// Reads the next untried letters. The flag is true if more may follow even when the list is empty.
    /// Parked messages that block their key are marked as tried and skipped.
    async fn read(
        &mut self,
        log: &Log,
        browsed: &Bodies,
        queue: QueueId,
        asked: RoutingParts,
    ) -> (Vec<Letter>, bool) {
        let all = MessageFilter::default();
        let filter = PeekFilter {
            states: &[MessageState::Parked],
            messages: &all,
            dead_letters_only: false,
        };
        let from = self.tried.skip(Offset(0));
        let until = Instant::now() + TURN_WAIT_MAX;
        let mut reader = Reader::new(browsed, queue, filter, from, CALL_LOOKS, until);
        let has_keys = |state: &State| state.queue_by_id(queue).is_some_and(|view| view.keys > 0);
        let has_keys = log.replica.with_state(has_keys);
        let (mut letters, mut bytes, mut met_held) = (Vec::new(), 0, false);
        while letters.len() < MOVED_PER_COMMAND_MAX && bytes < STEP_BYTES_MAX {
            let Some(Found::Fits(found)) = reader.next().await else {
                break;
            };
            let free = self.tried.skip(found.offset);
            if free > found.offset {
                reader.skip_to(free);
                continue;
            }
            let is_held = |state: &State| state.is_held(queue, found.offset);
            if has_keys && log.replica.with_state(is_held) {
                self.tried.add(found.offset);
                met_held = true;
                continue;
            }
            match reader.letter(&found, asked).await {
                Ok(Some(letter)) => {
                    bytes += bytes_of(&letter);
                    letters.push(letter);
                }
                Ok(None) => {}
                Err(why) => {
                    self.tried.add(found.offset);
                    if !mem::replace(&mut self.is_unreadable_told, true) {
                        // Only log the failure (`into_problem` does) and leave the letter parked: the next leader may be able to read it.
                        drop(why.into_problem());
                    }
                }
            }
        }
        (
            letters,
            reader.is_late() || met_held && reader.rest().is_some(),
        )
    }
}

/// The longest retry delay for a queue. One that can be abandoned at any moment then waits only seconds for its letters.
fn pause_max(state: &State, queue: QueueId) -> Duration {
    match state.queue_by_id(queue) {
        Some(view) if view.exclusive || view.settings.auto_delete => AGAIN_MIN,
        _ => AGAIN_MAX,
    }
}

/// What the target exchange needs to route a queue's dead letters, and whether the queue may drop those without a route. `None` if
/// trying is of no use, since the exchange does not exist.
fn asked_by_target(state: &State, queue: QueueId) -> Option<(RoutingParts, bool)> {
    let view = state.queue_by_id(queue)?;
    let target = view.settings.dead_letter.as_ref()?;
    let has_extras = view.settings.rabbitmq_rules && state.version() >= RUN_OPTIONS;
    let is_bounded =
        has_extras && (view.settings.has_limit() || view.name.starts_with(DELAY_QUEUE_PREFIX));
    // The default exchange always exists. Letters take it if their own keys name their queues.
    if (!target.exchange.is_empty() || target.routing_key.is_some()) && !is_bounded {
        state.find_exchange(view.namespace, &target.exchange).ok()?;
    }
    let mut asked = RoutingParts::on_the_way_to(target, state, view.namespace);
    let mut exchanges = state.exchanges(view.namespace, None).enumerate();
    let may_delay = |(place, exchange): (usize, ExchangeView<'_>)| {
        place == EXCHANGES_LOOKED_MAX
            || is_delaying(&state.labels(&LabelsOf::Exchange(exchange.id)))
    };
    asked.extra = has_extras && (asked.routing_key || exchanges.any(may_delay));
    Some((asked, is_bounded))
}

/// Creates the delay queues that these letters need. If that fails, the letters stay parked until the next round.
async fn prepare_delays(log: &Log, queue: QueueId, letters: &[Letter], deadline: Instant) {
    let extras = letters
        .iter()
        .filter_map(|letter| letter.routing.as_deref());
    let exchanges = Vec::from_iter(extras.flat_map(|extra| extra.delayed_by.clone()));
    let namespace = |state: &State| Some(state.queue_by_id(queue)?.namespace.to_owned());
    if !exchanges.is_empty()
        && let Some(namespace) = log.replica.with_state(namespace)
        && let Err(problem) = create_delay_queues(log, &namespace, &exchanges, deadline).await
    {
        tracing::debug!(%queue, %problem, "a delay queue was not created");
    }
}

/// Logs that a queue's dead letters cannot be forwarded.
fn tell(log: &Log, queue: QueueId) {
    let look = |state: &State| {
        let view = state.queue_by_id(queue)?;
        let exchange = |target: &DeadLetter| target.exchange.clone();
        let exchange = view.settings.dead_letter.as_ref().map(exchange)?;
        let names = (view.namespace.to_owned(), view.name.to_owned());
        // Do not count parked messages that block their key: they stay parked on purpose.
        let parked = view.parked.saturating_sub(view.held_keys);
        (parked > 0).then_some((names, exchange, parked))
    };
    if let Some(((namespace, queue), dead_letter_exchange, parked)) = log.replica.with_state(look) {
        let (queue, group) = split_group(&queue);
        tracing::warn!(
            namespace,
            queue,
            group,
            dead_letter_exchange,
            parked,
            "dead letters stay parked in their queue: their dead-letter exchange does not exist, or routes them to no queue or to a full \
             one; `ticketrail dead` shows them"
        );
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offsets(count: u64) -> Vec<Offset> {
        (0..count).map(Offset).collect()
    }

    /// Ends the round, and returns the seconds until the stuck letters are retried.
    fn pause(forwarding: &mut Forwarding, now: Instant) -> u64 {
        forwarding.end_round(now);
        (forwarding.due().unwrap() - now).as_secs()
    }

    #[test]
    fn what_stays_is_tried_less_and_less_often_until_something_goes() {
        let now = Instant::now();
        let mut forwarding = Forwarding::new(now);
        assert_eq!(forwarding.due(), Some(now));
        let mut pauses = Vec::new();
        for _ in 0..7 {
            forwarding.begin_round(now);
            forwarding.note(0, &offsets(2), false);
            pauses.push(pause(&mut forwarding, now));
        }
        assert_eq!(pauses, [1, 2, 4, 8, 16, 30, 30]);
        forwarding.begin_round(now);
        forwarding.note(1, &offsets(2), false);
        forwarding.note(0, &offsets(1), false);
        assert_eq!(pause(&mut forwarding, now), 1);
        forwarding.begin_round(now);
        forwarding.note(1, &offsets(1), false);
        forwarding.end_round(now);
        assert_eq!(forwarding.due(), None, "until there is news");
    }

    #[test]
    fn what_comes_does_not_wait_for_what_stays() {
        let now = Instant::now();
        let mut forwarding = Forwarding::new(now);
        forwarding.note(0, &offsets(2), false);
        assert_eq!(pause(&mut forwarding, now), 1);
        forwarding.more_came(now);
        assert_eq!(forwarding.due(), Some(now));
        assert_eq!(forwarding.tried.skip(Offset(0)), Offset(2));
        // Nothing was forwarded, so the other letters keep their retry time.
        forwarding.note(0, &[Offset(7)], false);
        assert_eq!(pause(&mut forwarding, now), 1);
    }

    #[test]
    fn a_new_way_is_tried_at_once_but_not_each_of_many() {
        let now = Instant::now();
        for (made_after, tried_after) in [(0, 1), (3, 3)] {
            let mut forwarding = Forwarding::new(now);
            forwarding.failed_rounds = 5;
            forwarding.note(0, &offsets(2), false);
            assert_eq!(pause(&mut forwarding, now), 30);
            forwarding.routes_changed(now + Duration::from_secs(made_after));
            let due = forwarding.due().unwrap();
            assert_eq!(due, now + Duration::from_secs(tried_after));
        }
    }

    #[test]
    fn a_closed_way_is_found_out_by_a_thousand_letters() {
        let now = Instant::now();
        let mut forwarding = Forwarding::new(now);
        let many = offsets(MOVED_PER_COMMAND_MAX as u64);
        forwarding.note(0, &many, false);
        assert_eq!(forwarding.tried.skip(Offset(0)), Offset(1_000));
        forwarding.note(0, &many, true);
        assert_eq!(forwarding.tried.skip(Offset(0)), Offset(u64::MAX));
    }

    #[test]
    fn a_round_that_takes_long_is_seldom_made() {
        let now = Instant::now();
        let mut forwarding = Forwarding::new(now);
        forwarding.note(0, &offsets(2), false);
        forwarding.took = Duration::from_secs(5);
        assert_eq!(pause(&mut forwarding, now), 50);
        forwarding.routes_changed(now);
        assert_eq!(forwarding.due(), Some(now + Duration::from_secs(50)));
    }
}
