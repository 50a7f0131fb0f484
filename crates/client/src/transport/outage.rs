//! Decides when a disconnected producer or consumer logs: at the start of the outage, in occasional reminders, and at its end.

use std::time::Duration;

use tokio::time::Instant;

/// The time from an outage's first warning to its first reminder. The interval then doubles with each reminder.
const REMINDER_FIRST: Duration = Duration::from_secs(10);
/// The longest time between two reminders.
const REMINDER_MAX: Duration = Duration::from_secs(300);

/// Tracks an outage, and rate-limits the warnings about its failed attempts.
#[derive(Debug, Default)]
pub(crate) struct Outage {
    since: Option<Instant>,
    /// The warnings of this outage so far.
    warnings: u32,
    /// No warning is logged before this time. The value is kept when an outage ends, so that a flapping stream is rate-limited too.
    quiet_until: Option<Instant>,
}

/// The warning to log: an outage has begun, or has lasted for the given time.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Warning {
    Began,
    Lasts(Duration),
}

impl Outage {
    /// Records a failed attempt. Returns the warning to log, if one is due.
    pub(crate) fn failed(&mut self, now: Instant) -> Option<Warning> {
        let since = *self.since.get_or_insert(now);
        if self.quiet_until.is_some_and(|until| now < until) {
            return None;
        }
        let quiet = REMINDER_FIRST.saturating_mul(2_u32.saturating_pow(self.warnings));
        self.quiet_until = Some(now + quiet.min(REMINDER_MAX));
        self.warnings = self.warnings.saturating_add(1);
        Some(match self.warnings {
            1 => Warning::Began,
            _ => Warning::Lasts(now - since),
        })
    }

    /// Records the end of the outage. Returns its length, if there was a warning about it.
    pub(crate) fn ended(&mut self, now: Instant) -> Option<Duration> {
        let since = self.since.take()?;
        let has_warned = std::mem::take(&mut self.warnings) > 0;
        self.quiet_until = self.quiet_until.min(Some(now + REMINDER_FIRST));
        has_warned.then(|| now - since)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(start: Instant, seconds: u64) -> Instant {
        start + Duration::from_secs(seconds)
    }

    #[test]
    fn a_long_outage_has_few_lines_and_an_end() {
        let (start, mut outage) = (Instant::now(), Outage::default());
        assert_eq!(outage.ended(start), None);
        assert_eq!(outage.failed(start), Some(Warning::Began));
        let warns = |second: &u64| outage.failed(at(start, *second)).is_some();
        let reminders: Vec<_> = (0..1_000).filter(warns).collect();
        assert_eq!(reminders, [10, 30, 70, 150, 310, 610, 910]);
        let lasted = outage.ended(at(start, 1_000));
        assert_eq!(lasted, Some(Duration::from_secs(1_000)));
        assert_eq!(outage.failed(at(start, 1_010)), Some(Warning::Began));
    }

    #[test]
    fn a_stream_that_breaks_again_and_again_has_few_lines() {
        let (start, mut outage) = (Instant::now(), Outage::default());
        let mut lines = 0;
        for second in 0..60 {
            lines += u32::from(outage.failed(at(start, second)).is_some());
            lines += u32::from(outage.ended(at(start, second)).is_some());
        }
        assert_eq!(lines, 12);
    }
}
