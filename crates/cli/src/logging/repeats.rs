//! Suppresses repeated log lines: a line is logged once, and later again with `repeated` and `within_seconds`.
//!
//! Lines are equal if their message and all fields are. Counts are written before any other line, so the log keeps the order of
//! events. Lines of level `debug` are never suppressed.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{io, thread};

use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

use super::Line;

/// The delay before a line's repeat count is first logged. A line that has not recurred by then is forgotten.
const FIRST_COUNT_AFTER: Duration = Duration::from_secs(15);
/// The interval between a line's later repeat counts. A line that does not recur within an interval is forgotten.
const COUNT_EVERY: Duration = Duration::from_secs(60);
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How many times a repeated line escapes suppression because its module logged something else in between ("away", "back", "away").
const RETURNS_MAX: u32 = 5;
/// The maximum number of remembered lines; further ones are logged every time.
const LINES_MAX: usize = 512;

/// Holds back the events that repeat.
#[derive(Clone)]
pub(super) struct RepeatFilter {
    repeats: Arc<Mutex<Repeats>>,
    say: Arc<dyn Fn(Line) + Send + Sync>,
}

impl RepeatFilter {
    /// Starts a thread that reports the counts for the life of the process. `say` must not log.
    pub(super) fn start(say: impl Fn(Line) + Send + Sync + 'static) -> io::Result<Self> {
        let once = Self {
            repeats: Arc::default(),
            say: Arc::new(say),
        };
        let Self { repeats, say } = once.clone();
        let tell = move || loop {
            thread::sleep(LOOK_EVERY);
            let mut repeats = repeats.lock().unwrap_or_else(PoisonError::into_inner);
            repeats.tell_due(Instant::now(), &*say);
        };
        thread::Builder::new()
            .name("repeats".to_owned())
            .spawn(tell)?;
        Ok(once)
    }
}

impl<S: Subscriber> Layer<S> for RepeatFilter {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        if *event.metadata().level() > Level::INFO {
            return true;
        }
        // Format the event before taking the lock: formatting a field may panic, and logging that panic needs the same lock.
        let line = Line::of(event);
        let mut repeats = self.repeats.lock().unwrap_or_else(PoisonError::into_inner);
        repeats.is_news(line, Instant::now(), &*self.say)
    }
}

#[derive(Default)]
struct Repeats {
    said: HashMap<Line, LoggedLine>,
}

struct LoggedLine {
    /// When the line or its count was last logged, and how often it has recurred since.
    told_at: Instant,
    repeated: u64,
    came_at: Instant,
    due_at: Instant,
    /// Whether the same module has logged a different line since this one.
    is_outdated: bool,
    returns: u32,
}

impl Repeats {
    fn is_news(&mut self, line: Line, now: Instant, say: &dyn Fn(Line)) -> bool {
        let mut returns = 0;
        if let Some(said) = self.said.get_mut(&line) {
            if !said.is_outdated || said.returns == RETURNS_MAX {
                said.repeated += 1;
                said.came_at = now;
                return false;
            }
            returns = said.returns + 1;
        }
        self.tell_counts(now, say);
        for (other, said) in &mut self.said {
            said.is_outdated |= other.target == line.target && other.message() != line.message();
        }
        if returns > 0 || self.said.len() < LINES_MAX {
            let said = LoggedLine {
                told_at: now,
                repeated: 0,
                came_at: now,
                due_at: now + FIRST_COUNT_AFTER,
                is_outdated: false,
                returns,
            };
            self.said.insert(line, said);
        }
        true
    }

    fn tell_due(&mut self, now: Instant, say: &dyn Fn(Line)) {
        self.said
            .retain(|_, said| said.repeated > 0 || now < said.due_at);
        if self.said.values().any(|said| said.due_at <= now) {
            self.tell_counts(now, say);
        }
    }

    /// Logs the counts, the most recent line last.
    fn tell_counts(&mut self, now: Instant, say: &dyn Fn(Line)) {
        let repeated = self.said.iter_mut().filter(|(_, said)| said.repeated > 0);
        let mut repeated: Vec<_> = repeated.collect();
        repeated.sort_by_key(|(_, said)| said.came_at);
        for (line, said) in repeated {
            let seconds = now.duration_since(said.told_at).as_secs().max(1);
            let line = line.clone().with("repeated", said.repeated);
            say(line.with("within_seconds", seconds));
            (said.told_at, said.repeated, said.due_at) = (now, 0, now + COUNT_EVERY);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    /// Returns the log output for `events`, given as (message, peer id), one per second. An empty message is a second without an event.
    fn written(events: &[(&str, u64)]) -> Vec<String> {
        let (mut repeats, mut now) = (Repeats::default(), Instant::now());
        let written = RefCell::new(Vec::new());
        let say = |line: Line| {
            let times = line
                .fields
                .get("repeated")
                .map(|times| format!(" x{times}"));
            let text = format!("{} {}", line.message(), line.fields["peer"]);
            written.borrow_mut().push(text + &times.unwrap_or_default());
        };
        for (message, peer) in events {
            let line = Line::of_losses(0)
                .with("message", *message)
                .with("peer", *peer);
            if !message.is_empty() && repeats.is_news(line.clone(), now, &say) {
                say(line);
            }
            repeats.tell_due(now, &say);
            now += Duration::from_secs(1);
        }
        written.into_inner()
    }

    #[test]
    fn a_line_is_said_once_then_counted_then_forgotten() {
        let events = [&[("away", 2); 80][..], &[("", 0); 120], &[("away", 2)]].concat();
        let expected = ["away 2", "away 2 x15", "away 2 x60", "away 2 x4", "away 2"];
        assert_eq!(written(&events), expected);
    }

    #[test]
    fn other_fields_and_a_change_back_are_news_in_their_order() {
        let events = [
            ("away", 2),
            ("away", 3),
            ("away", 2),
            ("back", 2),
            ("away", 2),
        ];
        let expected = ["away 2", "away 3", "away 2 x1", "back 2", "away 2"];
        assert_eq!(written(&events), expected);
    }

    #[test]
    fn lines_that_take_turns_for_long_are_counted_too() {
        let events = [("away", 2), ("back", 2)].repeat(100);
        assert!(written(&events).len() <= 20);
    }
}
