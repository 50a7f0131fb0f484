//! Parses and formats points in time. The time zone is this machine's; the current time always comes from the cluster.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jiff::civil::{DateTime, Time};
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{SignedDuration, ToSpan as _};
use prost_types::Timestamp;

const DAY: Duration = Duration::from_secs(86_400);
const EPOCH: DateTime = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);

/// A time as the user typed it, before it is resolved to an instant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeInput {
    /// A time with an explicit zone.
    Exact(Timestamp),
    /// A local date and time.
    Local(DateTime),
    /// A local time of day.
    Daily(Time),
}

/// Parses `2026-01-31T18:30:00Z`, or with `+01:00` for the zone; `2026-01-31 18:30` as local time; and `18:30` as the next
/// occurrence of that local time.
pub fn parse_time(text: &str) -> Result<TimeInput, String> {
    if let Some(time) = clock(text) {
        return Ok(TimeInput::Daily(time));
    }
    let local = |text: String| civil(text.parse().ok()?, Offset::UTC).map(TimeInput::Local);
    let clock = text.get(10..).unwrap_or_default();
    let time = match clock.matches(':').count() {
        _ if clock.contains(['Z', 'z', '+', '-']) => text.parse().ok().map(TimeInput::Exact),
        0 => None,
        1 => local(format!("{text}:00Z")),
        _ => local(format!("{text}Z")),
    };
    time.ok_or_else(|| {
        format!(
            "`{text}` is not a time: write 2026-01-31T18:30:00Z, 2026-01-31T18:30 in local time, or 18:30 for the next 18:30"
        )
    })
}

impl TimeInput {
    /// Resolves the time relative to `now`. A local time that occurs twice means the first occurrence still to come. A time that
    /// clocks skip is shifted by the jump: 02:30 is 03:30.
    pub fn meant(self, now: SystemTime) -> Timestamp {
        let now = now.duration_since(UNIX_EPOCH).unwrap_or_default();
        let now = i64::try_from(now.as_secs()).unwrap_or_default();
        self.in_zone(now, &system_zone())
    }

    /// Resolves the time into the past: `18:30` is the last 18:30, and a time that occurs twice means its first occurrence.
    pub fn meant_before(self, now: SystemTime) -> Timestamp {
        let yesterday = now.checked_sub(DAY);
        match self {
            Self::Daily(_) => self.meant(yesterday.unwrap_or(UNIX_EPOCH)),
            Self::Exact(_) | Self::Local(_) => self.meant(UNIX_EPOCH),
        }
    }

    fn in_zone(self, now: i64, zone: &TimeZone) -> Timestamp {
        match self {
            Self::Exact(time) => time,
            Self::Local(shown) => {
                let [first, last] = times_showing(shown, zone);
                let seconds = if first > now { first } else { last };
                Timestamp {
                    seconds,
                    nanos: shown.subsec_nanosecond(),
                }
            }
            Self::Daily(time) => Timestamp {
                seconds: next_showing(time, now, zone).unwrap_or(now),
                nanos: 0,
            },
        }
    }
}

/// Formats a local time with its offset, so that it can be parsed again: `2026-01-31T18:30:00+01:00`.
pub fn show_local(time: &Timestamp) -> Option<String> {
    with_offset(time, &system_zone())
}

/// As [`show_local`], in the zone with this IANA name. A name that this machine does not know gives UTC.
pub fn show_in_zone(time: &Timestamp, zone: &str) -> Option<String> {
    with_offset(time, &TimeZone::get(zone).unwrap_or(TimeZone::UTC))
}

fn with_offset(time: &Timestamp, zone: &TimeZone) -> Option<String> {
    let (shown, offset) = local(time.seconds, zone)?;
    let sign = if offset.is_negative() { '-' } else { '+' };
    let minutes = offset.seconds().abs() / 60;
    let (hours, minutes) = (minutes / 60, minutes % 60);
    Some(format!("{shown}{sign}{hours:02}:{minutes:02}"))
}

/// Formats a local time with the name of its zone: `2026-01-31 18:30:00 CET`.
pub fn show_with_zone(time: &Timestamp) -> Option<String> {
    let zone = system_zone();
    let (shown, _) = local(time.seconds, &zone)?;
    let info = zone.to_offset_info(instant(time.seconds));
    let (date, time) = (shown.date(), shown.time());
    Some(format!("{date} {time} {}", info.abbreviation()))
}

/// Parses a time of day: `18:30`.
fn clock(text: &str) -> Option<Time> {
    let (hour, minute) = text.split_once(':')?;
    let number = |text: &str| {
        let is_written_so =
            (1..=2).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_digit());
        text.parse().ok().filter(|_| is_written_so)
    };
    Time::new(number(hour)?, number(minute)?, 0, 0).ok()
}

/// The zone of `TZ` or of this machine; UTC if that cannot be found.
fn system_zone() -> TimeZone {
    // A `TZ` such as `CET-1CEST` has no dates for daylight saving time. Append the default dates that the C library assumes.
    let with_dates = || TimeZone::posix(&(std::env::var("TZ").ok()? + ",M3.2.0,M11.1.0")).ok();
    let zone = TimeZone::try_system().ok().or_else(with_dates);
    zone.unwrap_or(TimeZone::UTC)
}

/// The first time after `now` at which the clocks of a zone show this time of day.
fn next_showing(time: Time, now: i64, zone: &TimeZone) -> Option<i64> {
    let (shown_now, _) = local(now, zone)?;
    let days = shown_now.date().yesterday().ok()?.series(1.day());
    days.map(|day| day.to_datetime(time)).find_map(|shown| {
        // A local time that a daylight saving change has already skipped counts as past.
        let offset = zone.to_ambiguous_timestamp(shown).offset();
        let was_skipped = matches!(offset, AmbiguousOffset::Gap { .. }) && shown <= shown_now;
        let mut times = times_showing(shown, zone).into_iter();
        times.find(|then| *then > now && !was_skipped)
    })
}

/// The first and last Unix time at which the zone's clocks show `shown`. They differ only when clocks are set back.
fn times_showing(shown: DateTime, zone: &TimeZone) -> [i64; 2] {
    let offsets = match zone.to_ambiguous_timestamp(shown).offset() {
        AmbiguousOffset::Unambiguous { offset } => [offset; 2],
        AmbiguousOffset::Gap { before, .. } => [before; 2],
        AmbiguousOffset::Fold { before, after } => [before, after],
    };
    offsets.map(|offset| shown.duration_since(EPOCH).as_secs() - i64::from(offset.seconds()))
}

/// What the clocks of a zone show at a time, and their offset from UTC.
fn local(seconds: i64, zone: &TimeZone) -> Option<(DateTime, Offset)> {
    let offset = zone.to_offset(instant(seconds));
    Some((civil(Timestamp { seconds, nanos: 0 }, offset)?, offset))
}

/// The date and time at an offset from UTC. jiff's own timestamps end before 9999-12-31, which people write for "never".
fn civil(time: Timestamp, offset: Offset) -> Option<DateTime> {
    let seconds = time.seconds.checked_add(offset.seconds().into())?;
    EPOCH
        .checked_add(SignedDuration::new(seconds, time.nanos))
        .ok()
}

fn instant(seconds: i64) -> jiff::Timestamp {
    jiff::Timestamp::from_second(seconds).unwrap_or(jiff::Timestamp::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_has_its_zone() {
        let noon = Timestamp::date_time(2026, 1, 31, 12, 0, 0).unwrap();
        for text in ["2026-01-31T12:00:00Z", "2026-01-31T13:00:00+01:00"] {
            assert_eq!(parse_time(text), Ok(TimeInput::Exact(noon)), "{text}");
        }
        for text in [
            "",
            "tomorrow",
            "2026-01-31",
            "2026-02-30T12:00",
            "2026-01-31T12",
            "24:00",
            "12:60",
            "12:5x",
            "+1:30",
        ] {
            assert!(parse_time(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_time_without_a_zone_is_one_of_the_clock_here() {
        let noon = parse_time("2026-01-31T12:00").unwrap();
        for text in ["2026-01-31 12:00", "2026-01-31 12:00:00"] {
            assert_eq!(parse_time(text), Ok(noon), "{text}");
        }
        let noon = noon.meant(UNIX_EPOCH);
        let shown = show_local(&noon).unwrap();
        assert!(shown.starts_with("2026-01-31T12:00:00"), "{shown}");
        assert_eq!(parse_time(&shown), Ok(TimeInput::Exact(noon)));
    }

    #[test]
    fn looking_back_a_time_of_the_day_is_in_the_past() {
        let now = parse_time("2026-01-31 12:00").unwrap().meant(UNIX_EPOCH);
        for (written, meant) in [
            ("11:30", "2026-01-31 11:30:00 "),
            ("12:30", "2026-01-30 12:30:00 "),
        ] {
            let found = parse_time(written)
                .unwrap()
                .meant_before(now.try_into().unwrap());
            let shown = show_with_zone(&found).unwrap();
            assert!(
                shown.starts_with(meant) && shown.len() > meant.len(),
                "{shown}"
            );
        }
    }

    #[test]
    fn hours_that_are_repeated_or_skipped_are_no_surprise() {
        let at = |text: &str| text.parse::<Timestamp>().unwrap().seconds;
        // Clocks jump from 02:00 to 03:00 in March, and from 24:00 back to 23:00 in October.
        let zone = TimeZone::posix("CET-1CEST,M3.5.0/2,M10.5.0/0").unwrap();
        for (now, written, meant) in [
            ("07-01T12:00:00+02:00", "18:30", "07-01T18:30:00+02:00"),
            ("07-01T18:30:00+02:00", "18:30", "07-02T18:30:00+02:00"),
            ("07-01T00:10:00+02:00", "0:05", "07-02T00:05:00+02:00"),
            ("10-24T23:53:00+02:00", "23:58", "10-24T23:58:00+02:00"),
            ("10-24T23:53:00+02:00", "23:10", "10-24T23:10:00+01:00"),
            ("10-24T23:53:00+01:00", "23:58", "10-24T23:58:00+01:00"),
            ("10-24T23:53:00+01:00", "23:10", "10-25T23:10:00+01:00"),
            (
                "10-24T23:53:00+02:00",
                "2026-10-24 23:58",
                "10-24T23:58:00+02:00",
            ),
            (
                "10-24T23:53:00+01:00",
                "2026-10-24 23:58",
                "10-24T23:58:00+01:00",
            ),
            ("03-29T01:53:00+01:00", "02:30", "03-29T03:30:00+02:00"),
            ("03-29T03:10:00+02:00", "02:30", "03-30T02:30:00+02:00"),
            ("03-28T18:00:00+01:00", "09:00", "03-29T09:00:00+02:00"),
            (
                "01-01T00:00:00+01:00",
                "2026-03-29 02:30",
                "03-29T03:30:00+02:00",
            ),
        ] {
            let found = parse_time(written).unwrap();
            let found = found.in_zone(at(&format!("2026-{now}")), &zone);
            assert_eq!(
                found.seconds,
                at(&format!("2026-{meant}")),
                "{written} at {now}"
            );
        }
    }
}
