//! Validates request fields, for all protocols. Each error names the invalid field, using the protocol's name for it.

use std::fmt::Display;
use std::ops::RangeInclusive;
use std::time::Duration;

use ticketrail_core::{ProducerId, SessionId, WallTime, limits as core};
use ticketrail_proto::error::Problem;

/// Nanoseconds of a second, and of a millisecond.
const NANOS: u64 = 1_000_000_000;
const NANOS_OF_MS: u64 = 1_000_000;

/// Refuses a request that sets a field which only a later release will support.
///
/// # Errors
/// The field is set.
pub fn not_yet(is_set: bool, field: &str) -> Result<(), Problem> {
    if is_set {
        Err(Problem::not_yet(field))
    } else {
        Ok(())
    }
}

/// Converts a duration, if it is given, to milliseconds within `bounds`. It is rounded, since programs calculate with
/// fractions, but a positive duration is never rounded to 0.
pub(crate) fn millis(
    span: Option<&prost_types::Duration>,
    bounds: RangeInclusive<u64>,
    field: &str,
) -> Result<Option<u64>, Problem> {
    let Some(&prost_types::Duration { seconds, nanos }) = span else {
        return Ok(None);
    };
    let millis = || {
        let (seconds, nanos) = (u64::try_from(seconds).ok()?, u64::try_from(nanos).ok()?);
        let millis = seconds.checked_mul(1_000)?;
        let rounded = millis.checked_add((nanos + NANOS_OF_MS / 2) / NANOS_OF_MS)?;
        let least = u64::from(seconds > 0 || nanos > 0);
        (nanos < NANOS).then_some(rounded.max(least))
    };
    let millis = millis().filter(|millis| bounds.contains(millis));
    millis.map(Some).ok_or_else(|| {
        let (first, last) = (in_words(*bounds.start()), in_words(*bounds.end()));
        Problem::invalid_field(field, format!("{first}..{last}"))
    })
}

/// Like [`millis`], for a wait of at most `max` that is zero by default.
pub(crate) fn duration(
    span: Option<&prost_types::Duration>,
    max: Duration,
    field: &str,
) -> Result<Duration, Problem> {
    let max = u64::try_from(max.as_millis()).unwrap_or(u64::MAX);
    let millis = millis(span, 0..=max, field)?;
    Ok(Duration::from_millis(millis.unwrap_or_default()))
}

/// Returns `number` if it is within `bounds`, or else an error that names the field.
pub(crate) fn within<T: PartialOrd + Display>(
    number: T,
    bounds: RangeInclusive<T>,
    field: &str,
) -> Result<T, Problem> {
    if !bounds.contains(&number) {
        let must = format!("{}..{}, it is {number}", bounds.start(), bounds.end());
        return Err(Problem::invalid_field(field, must));
    }
    Ok(number)
}

pub(crate) fn producer_id(bytes: &[u8], field: &str) -> Result<ProducerId, Problem> {
    id(bytes, field, "OpenProducer").map(ProducerId)
}

/// Parses a session id.
///
/// # Errors
/// The id is not 16 bytes long.
pub fn session_id(bytes: &[u8], field: &str) -> Result<SessionId, Problem> {
    id(bytes, field, "`opened.session_id`").map(SessionId)
}

fn id(bytes: &[u8], field: &str, origin: &str) -> Result<u128, Problem> {
    let bytes = <[u8; 16]>::try_from(bytes).map_err(|_| {
        let found = bytes.len();
        Problem::invalid_field(field, format!("the 16 bytes of {origin}, it has {found}"))
    })?;
    Ok(u128::from_be_bytes(bytes))
}

/// Formats a duration for error messages, in the largest unit that divides it evenly.
fn in_words(ms: u64) -> String {
    const UNITS: &[(u64, &str)] = &[
        (366 * 86_400_000, "year"),
        (86_400_000, "day"),
        (3_600_000, "h"),
        (60_000, "min"),
        (1_000, "s"),
    ];
    let fits = |(size, _): &&(u64, &str)| ms >= *size && ms.is_multiple_of(*size);
    match UNITS.iter().find(fits) {
        Some((size, unit @ ("year" | "day"))) if ms > *size => format!("{} {unit}s", ms / size),
        Some((size, unit)) => format!("{} {unit}", ms / size),
        None => format!("{ms} ms"),
    }
}

/// Converts a point in time (UTC), in seconds since 1970 and nanoseconds. It is rounded up to a millisecond, and a time before
/// 1970 becomes the beginning of that year.
///
/// # Errors
/// The nanoseconds are out of range.
pub fn wall_time((seconds, nanos): (i64, i32), field: &str) -> Result<WallTime, Problem> {
    let nanos = u64::try_from(nanos).ok().filter(|nanos| *nanos < NANOS);
    let Some(nanos) = nanos else {
        let must = "a point in time, with 0..999999999 nanoseconds";
        return Err(Problem::invalid_field(field, must));
    };
    let Ok(seconds) = u64::try_from(seconds) else {
        return Ok(WallTime(0));
    };
    let millis = seconds.saturating_mul(1_000);
    Ok(WallTime(millis).plus_ms(nanos.div_ceil(NANOS_OF_MS)))
}

/// Refuses a list that is too long. The error uses `field`, such as `headers`, as the word for its items.
pub(crate) fn count(items: usize, max: usize, field: &str) -> Result<(), Problem> {
    if items > max {
        let must = format!("up to {max} {field}, it has {items}");
        return Err(Problem::invalid_field(field, must));
    }
    Ok(())
}

/// Refuses text that is too long.
pub(crate) fn at_most(bytes: usize, max: usize, field: &str) -> Result<(), Problem> {
    if bytes > max {
        return Err(Problem::invalid_field(
            field,
            format!("up to {max} bytes, it has {bytes}"),
        ));
    }
    Ok(())
}

/// Checks a required name: 1..255 bytes without control characters.
///
/// # Errors
/// The text is not a valid name.
pub fn name(text: &str, field: &str) -> Result<(), Problem> {
    let wrong = if text.is_empty() {
        "it is empty"
    } else if text.len() > core::NAME_BYTES_MAX {
        "it is longer"
    } else if text.chars().any(char::is_control) {
        "it has control characters"
    } else {
        return Ok(());
    };
    let max = core::NAME_BYTES_MAX;
    let must = format!("1..{max} bytes of UTF-8 without control characters; {wrong}");
    Err(Problem::invalid_field(field, must))
}

/// Checks the name of something to be created, and refuses the reserved prefix. The state machine refuses that prefix too, but its
/// error cannot name the request's field.
pub(crate) fn new_name(text: &str, field: &str) -> Result<(), Problem> {
    name(text, field)?;
    if text.starts_with(core::RESERVED_PREFIX) {
        let must = format!(
            "a name without the reserved prefix `{}`",
            core::RESERVED_PREFIX
        );
        return Err(Problem::invalid_field(field, must));
    }
    Ok(())
}

/// Like [`new_name`], for a name that a program brings from another broker. Only the names that we use are refused.
pub(crate) fn foreign_name(text: &str, field: &str) -> Result<(), Problem> {
    match ticketrail_core::is_reserved(text) {
        true => new_name(text, field),
        false => name(text, field),
    }
}

/// Checks a request's namespace. Empty is allowed, and means the default namespace.
pub(crate) fn namespace(text: &str) -> Result<(), Problem> {
    if text.is_empty() {
        Ok(())
    } else {
        name(text, "namespace")
    }
}

/// Checks a request's namespace and queue name.
pub(crate) fn queue(in_namespace: &str, text: &str, field: &str) -> Result<(), Problem> {
    namespace(in_namespace)?;
    name(text, field)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_day_is_singular() {
        assert_eq!(in_words(86_400_000), "1 day");
        assert_eq!(in_words(7 * 86_400_000), "7 days");
    }

    #[test]
    fn ids_have_16_bytes() {
        let id = 7_u128.to_be_bytes();
        assert_eq!(producer_id(&id, "producer_id"), Ok(ProducerId(7)));
        assert!(producer_id(&id[..15], "producer_id").is_err());
        assert!(session_id(b"", "session_id").is_err());
    }

    #[test]
    fn names_of_other_systems_pass_and_bad_ones_are_told_why() {
        for good in [
            "a",
            "../../etc/passwd",
            "a/b.c#d@e f",
            "ünï",
            &"x".repeat(255),
        ] {
            assert_eq!(name(good, "name"), Ok(()), "{good}");
        }
        let table = [
            ("", "it is empty"),
            (&"x".repeat(256), "it is longer"),
            ("a\nb", "control characters"),
            ("a\0", "control characters"),
            ("\u{85}", "control characters"),
        ];
        for (bad, why) in table {
            let problem = name(bad, "queue").unwrap_err();
            assert!(
                problem
                    .message()
                    .starts_with("`queue` must be 1..255 bytes"),
                "{problem}"
            );
            assert!(problem.message().contains(why), "{problem}");
        }
        assert_eq!(name("tr.x", "name"), Ok(()), "it may be asked for");
        assert!(new_name("tr.x", "name").is_err() && new_name("tr", "name").is_ok());
        assert_eq!(namespace(""), Ok(()));
        assert!(namespace("\t").is_err());
    }

    #[test]
    fn spans_are_rounded_and_those_inside_the_bounds_pass() {
        let check = |(seconds, nanos)| {
            let span = prost_types::Duration { seconds, nanos };
            millis(Some(&span), 1..=core::LEASE_MS_MAX, "x").map(Option::unwrap)
        };
        assert_eq!(check((1, 500_000_000)), Ok(1_500));
        assert_eq!(check((0, 1_000_000)), Ok(1));
        // Floating-point errors, as in 0.1 + 0.2 seconds, are rounded away.
        assert_eq!(check((0, 300_000_001)), Ok(300));
        assert_eq!(check((0, 299_999_999)), Ok(300));
        assert_eq!(check((0, 1)), Ok(1));
        assert_eq!(check((43_200, 1)), Ok(43_200_000));
        assert_eq!(check((43_200, 0)), Ok(43_200_000));
        for span in [
            (-1, 0),
            (0, 0),
            (0, -1_000_000),
            (0, 1_000_000_000),
            (43_200, 1_000_000),
            (46_800, 0),
            (i64::MAX, 0),
            (i64::MIN, 0),
            (1, i32::MIN),
        ] {
            let problem = check(span).unwrap_err();
            let told = "`x` must be 1 ms..12 h";
            assert_eq!(problem.message(), told, "{span:?}");
        }
    }
}
