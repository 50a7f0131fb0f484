//! Parses and formats points in time. The time zone is this machine's; the current time always comes from the cluster.

use std::ffi::CStr;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use prost_types::Timestamp;

const DAY: i64 = 86_400;

/// A time as somebody wrote it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TimeInput {
    /// A time with an explicit zone.
    Exact(Timestamp),
    /// A local date and time, stored as if it were UTC.
    Local(Timestamp),
    /// A local time of day, in seconds from midnight.
    Daily(i64),
}

/// Parses `2026-01-31T18:30:00Z`, or with `+01:00` for the zone; `2026-01-31 18:30` as local time; and `18:30` as the next
/// occurrence of that local time.
pub fn parse_time(text: &str) -> Result<TimeInput, String> {
    if let Some((hour, minute)) = clock(text) {
        return Ok(TimeInput::Daily(i64::from(hour * 3_600 + minute * 60)));
    }
    let clock = text.get(10..).unwrap_or_default();
    let time = match clock.matches(':').count() {
        _ if clock.contains(['Z', 'z', '+', '-']) => text.parse().ok().map(TimeInput::Exact),
        0 => None,
        1 => format!("{text}:00Z").parse().ok().map(TimeInput::Local),
        _ => format!("{text}Z").parse().ok().map(TimeInput::Local),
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
        self.in_zone(now, |time| local(time).map_or(0, |shown| shown.tm_gmtoff))
    }

    /// Resolves the time into the past: `18:30` is the last 18:30, and a time that occurs twice means its first occurrence.
    pub fn meant_before(self, now: SystemTime) -> Timestamp {
        let yesterday = now.checked_sub(Duration::from_secs(DAY.unsigned_abs()));
        match self {
            Self::Daily(_) => self.meant(yesterday.unwrap_or(UNIX_EPOCH)),
            Self::Exact(_) | Self::Local(_) => self.meant(UNIX_EPOCH),
        }
    }

    /// `ahead` says by how many seconds the clocks of the zone are ahead of UTC at a time.
    fn in_zone(self, now: i64, ahead: impl Fn(i64) -> i64) -> Timestamp {
        match self {
            Self::Exact(time) => time,
            Self::Local(shown) => {
                let [first, last] = times_showing(shown.seconds, &ahead);
                let seconds = if first > now { first } else { last };
                Timestamp { seconds, ..shown }
            }
            Self::Daily(time) => {
                let shown_now = now + ahead(now);
                let today = shown_now - shown_now.rem_euclid(DAY) + time;
                // A time that the clocks have jumped over is past.
                let is_to_come = |shown: i64, then: i64| {
                    then > now && (then + ahead(then) == shown || shown > shown_now)
                };
                let next = (-1..=2).map(|days| today + days * DAY).find_map(|shown| {
                    let times = times_showing(shown, &ahead);
                    times.into_iter().find(|then| is_to_come(shown, *then))
                });
                let seconds = next.unwrap_or(now);
                Timestamp { seconds, nanos: 0 }
            }
        }
    }
}

/// The first and the last time at which the clocks of a zone show this. Mostly they are the same.
fn times_showing(shown: i64, ahead: impl Fn(i64) -> i64) -> [i64; 2] {
    let [before, after] = [-DAY, DAY].map(|apart| shown - ahead(shown + apart));
    let shows = |time: i64| time + ahead(time) == shown;
    match (shows(before), shows(after)) {
        (true, true) => [before, after],
        (false, true) => [after, after],
        (_, false) => [before, before],
    }
}

/// Formats a local time with its offset, so that it can be parsed again: `2026-01-31T18:30:00+01:00`.
pub fn show_local(time: &Timestamp) -> Option<String> {
    let shown = local(time.seconds)?;
    let minutes = shown.tm_gmtoff / 60;
    let sign = if minutes < 0 { '-' } else { '+' };
    Some(format!(
        "{:04}-{:02}-{:02}T{:02}:{:02}:{:02}{sign}{:02}:{:02}",
        shown.tm_year + 1_900,
        shown.tm_mon + 1,
        shown.tm_mday,
        shown.tm_hour,
        shown.tm_min,
        shown.tm_sec,
        minutes.abs() / 60,
        minutes.abs() % 60,
    ))
}

/// Formats a local time with the name of its zone: `2026-01-31 18:30:00 CET`.
pub fn show_with_zone(time: &Timestamp) -> Option<String> {
    let name = local(time.seconds)?.tm_zone;
    let shown = show_local(time)?.replace('T', " ");
    let (clock, ahead) = shown.split_at(shown.len() - "+01:00".len());
    // SAFETY: `localtime_r` has pointed it at a string of the C library, which stays because this program never changes its zone.
    let name = (!name.is_null()).then(|| unsafe { CStr::from_ptr(name) }.to_string_lossy());
    Some(format!("{clock} {}", name.as_deref().unwrap_or(ahead)))
}

/// Hour and minute of `18:30`.
fn clock(text: &str) -> Option<(i32, i32)> {
    let (hour, minute) = text.split_once(':')?;
    let number = |text: &str, below: i32| {
        let is_written_so =
            (1..=2).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_digit());
        let number: i32 = text.parse().ok().filter(|_| is_written_so)?;
        (number < below).then_some(number)
    };
    Some((number(hour, 24)?, number(minute, 60)?))
}

/// The local date and time.
fn local(seconds: i64) -> Option<libc::tm> {
    // SAFETY: a `tm` of zeros is a valid one, and the call writes only into it.
    unsafe {
        let mut shown: libc::tm = std::mem::zeroed();
        let found = libc::localtime_r(&raw const seconds, &raw mut shown);
        (!found.is_null()).then_some(shown)
    }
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
        let summer = at("2026-03-29T02:00:00+01:00")..at("2026-10-25T00:00:00+02:00");
        let ahead = |time| if summer.contains(&time) { 7_200 } else { 3_600 };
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
            let found = found.in_zone(at(&format!("2026-{now}")), ahead);
            assert_eq!(
                found.seconds,
                at(&format!("2026-{meant}")),
                "{written} at {now}"
            );
        }
    }
}
